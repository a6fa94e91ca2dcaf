// JSON that arrives as it was sent, also from languages with 64-bit integers.

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };
const decoder = new TextDecoder("utf-8", { fatal: true });

/** Throws `TypeError` for a value that would arrive as something else. */
export function write(value: unknown): Uint8Array {
  return bytes(JSON.stringify(value, checked));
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

function exact(_: string, value: unknown, { source = "" } = {}): unknown {
  return /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value;
}

function checked(this: Record<string, unknown>, key: string): unknown {
  // The second argument has been through `toJSON`.
  const value = this[key];
  const isLarge = (number: number | bigint) => Math.abs(Number(number)) > Number.MAX_SAFE_INTEGER;
  if (typeof value === "number" && Number.isFinite(value)) return isLarge(value) ? rawJSON(value.toExponential()) : value;
  if (typeof value === "bigint" && isLarge(value)) return rawJSON(String(value));
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (Array.isArray(value) || isPlain(value) || (value === undefined && !Array.isArray(this))) return value;
  const what = typeof value === "number" || value === undefined ? value : `a ${Object(value).constructor?.name}`;
  throw new TypeError(`'${key}' is ${what}, which JSON would change: convert it to a string, a number or a plain object`);
}
