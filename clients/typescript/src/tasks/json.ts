// JSON that arrives as it was sent, also from languages with 64-bit integers.

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };
const decoder = new TextDecoder("utf-8", { fatal: true });

/** Takes what `pack` or `read` has returned. A large `number` gets an exponent, so that it is not read as a `bigint`. */
export function write(value: unknown): Uint8Array {
  return bytes(JSON.stringify(value, spelt));
}

export function bytes(text: string): Uint8Array {
  return Buffer.from(text) as Uint8Array;
}

/** An integer that a `number` would round becomes a `bigint`. */
export function read(data: Uint8Array): unknown {
  const text = decoder.decode(data);
  return JSON.parse(text, /\d{16}/.test(text) ? exact : undefined);
}

/** Its numbers are only for `JSON.stringify`, which writes them as they were spelt. */
export function readVerbatim(data: Uint8Array): unknown {
  return JSON.parse(decoder.decode(data), (_, value, { source = "" } = {}) =>
    typeof value === "number" ? rawJSON(source) : value,
  );
}

/** `undefined` unless the data is a JSON object. */
export function readObject(data: Uint8Array): Record<string, unknown> | undefined {
  try {
    const value = read(data);
    return isPlain(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function isPlain(value: unknown): value is Record<string, unknown> {
  // This also holds for objects of another realm, as in Jest.
  return typeof value === "object" && value !== null && !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value);
}

export function isLarge(number: number | bigint): boolean {
  return Math.abs(Number(number)) > Number.MAX_SAFE_INTEGER;
}

function exact(_: string, value: unknown, { source = "" } = {}): unknown {
  return /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value;
}

function spelt(_: string, value: unknown): unknown {
  if (typeof value === "bigint") return rawJSON(String(value));
  return typeof value === "number" && isLarge(value) ? rawJSON(value.toExponential()) : value;
}
