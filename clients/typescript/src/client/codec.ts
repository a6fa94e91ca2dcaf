// Protobuf's JSON mapping, by the generated tables.

import { MESSAGES } from "../generated/tables.js";
import { type Duration, millis } from "../time.js";

export type Fields = Record<string, unknown>;

const FIELDS = new Map(Object.entries(MESSAGES).map(([name, fields]) => [name, Object.entries(fields)]));

export function encode(kind: string, value: unknown): unknown {
  if (value === undefined || value === null) return undefined;
  if (Array.isArray(value)) return value.map((each) => encode(kind, each));
  if (kind === "bigint") return String(value);
  if (kind === "bytes") return Buffer.from(value as Uint8Array).toString("base64");
  if (kind === "Duration") return `${(millis(value as Duration) / 1000).toFixed(3)}s`;
  if (kind === "Timestamp") return (value as Date).toISOString();
  // JSON would have null, which means that the field is not set.
  if (kind === "number" && !Number.isFinite(value)) return String(value);
  // `slice` can leave half a character, which the server would refuse. UTF-8 replaces it in the same way.
  if (kind === "string" && typeof value === "string") return value.toWellFormed();
  const fields = MESSAGES[kind];
  if (!fields) return value;
  const message: Fields = {};
  for (const [name, inner] of Object.entries(value)) {
    if (!fields[name]) throw new TypeError(`${kind} has no field '${name}'`);
    message[name] = encode(fields[name][0], inner);
  }
  return message;
}

/** Fills in the defaults that JSON leaves out, and ignores fields of later releases. */
export function decode(kind: string, value: unknown): unknown {
  if (kind === "string") return value ?? "";
  if (kind === "number") return value ?? 0;
  if (kind === "boolean") return value ?? false;
  if (kind === "bigint") return BigInt((value as string) ?? 0);
  if (kind === "map") return value ?? {};
  if (kind === "bytes") return Buffer.from((value as string) ?? "", "base64");
  if (kind === "Duration") return Math.round(Number.parseFloat(value as string) * 1000);
  if (kind === "Timestamp") return new Date(value as string);
  const message: Fields = {};
  for (const [name, [inner, form]] of FIELDS.get(kind) ?? []) {
    const found = (value as Fields)[name];
    if (form === "list") message[name] = ((found ?? []) as unknown[]).map((each) => decode(inner, each));
    else if (form === "plain" || found !== undefined) message[name] = decode(inner, found);
  }
  return message;
}
