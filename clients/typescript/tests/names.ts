// What a package's declarations promise, one fact a line. An addition leaves all earlier lines as they are.

import { createRequire } from "node:module";

// The compiler is a tool beside Node, and no dependency, so its types are not at hand.
// biome-ignore lint/suspicious/noExplicitAny: see above
type Any = any;
const ts: Any = createRequire(process.execPath)("../lib/node_modules/typescript");

/** `entries` has a file of declarations for each name that users import. */
export function promises(entries: Record<string, string>): Set<string> {
  const options = { module: ts.ModuleKind.NodeNext, lib: ["lib.es2022.d.ts"], types: [], strict: true };
  const program = ts.createProgram(Object.values(entries), options);
  const checker = program.getTypeChecker();
  const [facts, seen] = [new Set<string>(), new Set<string>()];
  const resolved = (symbol: Any) => (symbol?.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
  const isOwn = (node: Any) => node && !program.isSourceFileDefaultLibrary(node.getSourceFile());
  const has = (node: Any, flag: string) => ts.getCombinedModifierFlags(node) & ts.ModifierFlags[flag];
  const isOptional = (node: Any) => node.questionToken || node.dotDotDotToken;

  // `isInput` says that users make such values. Those cannot gain a required field, and the others cannot gain a case.
  function type(path: string, node: Any, isInput: boolean): void {
    if (!node) return;
    if (ts.isParenthesizedTypeNode(node)) type(path, node.type, isInput);
    else if (ts.isFunctionTypeNode(node)) signature(path, node, isInput);
    else if (ts.isTypeLiteralNode(node)) members(path, checker.getTypeAtLocation(node), isInput);
    else if (ts.isArrayTypeNode(node)) type(`${path}[]`, node.elementType, isInput);
    else if (ts.isUnionTypeNode(node) || ts.isIntersectionTypeNode(node)) {
      for (const each of node.types) type(path, each, isInput);
    } else if (ts.isTypeReferenceNode(node)) {
      facts.add(`${path}: ${node.typeName.getText()}`);
      for (const [at, each] of (node.typeArguments ?? []).entries()) type(`${path}<${at}>`, each, isInput);
      named(resolved(checker.getSymbolAtLocation(node.typeName)), isInput);
    } else facts.add(`${path}: ${node.getText().replace(/\s+/g, " ")}`);
    if (node.parent.types) return;
    // Lists of names can grow.
    const cases = (node.types ?? [node]).filter((each: Any) => !each.literal || !ts.isStringLiteral(each.literal));
    if (!isInput) facts.add(`${path} has ${cases.length} cases`);
  }

  function generics(path: string, node: Any): void {
    const all = node.typeParameters ?? [];
    facts.add(`${path} needs ${all.filter((each: Any) => !each.default).length} type arguments`);
    for (const [at, each] of all.entries()) facts.add(`${path}<${at}> extends ${each.constraint?.getText() ?? "unknown"}`);
  }

  function signature(path: string, node: Any, isInput: boolean): void {
    generics(path, node);
    const needed = node.parameters.filter((each: Any) => !isOptional(each)).length;
    // The package can pass more to a user's function, but cannot ask for more.
    for (let count = needed; !isInput && count <= node.parameters.length; count++) facts.add(`${path} takes ${count} arguments`);
    for (const [at, each] of node.parameters.entries()) type(`${path}(${at})`, each.type, !isInput);
    type(`${path}()`, node.type, isInput);
  }

  function members(path: string, owner: Any, isInput: boolean): void {
    const required = [];
    for (const { name, flags, declarations = [] } of checker.getPropertiesOfType(owner)) {
      for (const node of declarations.filter((each: Any) => isOwn(each) && !has(each, "Private") && name !== "#private")) {
        if (!(flags & ts.SymbolFlags.Optional)) required.push(name);
        if (!has(node, "Readonly") && !ts.isGetAccessor(node)) facts.add(`${path}.${name} can be set`);
        if (node.parameters && !ts.isAccessor(node)) signature(`${path}.${name}`, node, isInput);
        else type(`${path}.${name}`, node.type, isInput);
      }
    }
    if (isInput) facts.add(`${path} needs only [${required.sort()}]`);
    else for (const name of required) facts.add(`${path}.${name} is always there`);
  }

  function named(symbol: Any, isInput: boolean): void {
    const [node] = symbol?.declarations ?? [];
    if (!isOwn(node) || ts.isTypeParameterDeclaration(node)) return;
    const { name } = symbol;
    // Users make no instance but by its constructor.
    if (ts.isClassDeclaration(node)) isInput = false;
    if (seen.has(name + isInput)) return;
    seen.add(name + isInput);
    generics(name, node);
    if (ts.isFunctionDeclaration(node)) for (const each of symbol.declarations) signature(name, each, false);
    else if (node.members) members(name, checker.getDeclaredTypeOfSymbol(symbol), isInput);
    else type(name, node.type, isInput);
    if (ts.isClassDeclaration(node) && node.heritageClauses) facts.add(`${name} ${node.heritageClauses[0].getText()}`);
  }

  function exported(path: string, module: Any): void {
    for (const each of checker.getExportsOfModule(module)) {
      const symbol = resolved(each);
      facts.add(`${path} exports ${each.name}`);
      if (symbol.flags & ts.SymbolFlags.Value && !ts.isTypeOnlyImportOrExportDeclaration(each.declarations[0])) {
        facts.add(`${path} exports the value ${each.name}`);
        const constructors = symbol.declarations[0].members?.filter(ts.isConstructorDeclaration) ?? [];
        for (const node of constructors) signature(`new ${each.name}`, node, false);
      }
      if (symbol.flags & ts.SymbolFlags.Module) exported(each.name, symbol);
      // Other types are reached through the signatures, which tell their direction.
      else if (symbol.flags & ts.SymbolFlags.Value) named(symbol, false);
      else if (path === "api") named(symbol, /(Request|Input)$/.test(each.name));
    }
  }

  for (const [name, file] of Object.entries(entries)) exported(name, checker.getSymbolAtLocation(program.getSourceFile(file)));
  return facts;
}
