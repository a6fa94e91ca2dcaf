// Each entry imports this first. Without it, an old Node fails much later, with "undefined is not a function".

if (!("withResolvers" in Promise && "rawJSON" in JSON)) {
  throw new Error(`ftqueue needs Node 22.12 or later, but this is Node ${process.versions.node}`);
}

export {};
