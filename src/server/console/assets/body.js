// An item's body can be any bytes, up to 1 MiB. JSON carries it in base64.

import { h } from "./dom.js";
import { bytes as size } from "./format.js";
import { block, line } from "./text.js";

const TEXT_SHOWN = 16 * 1024;
const BINARY_SHOWN = 512;

/** @param {string} base64 */
function decode(base64) {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** The UTF-8 of a text, in base64. @param {string} text */
export function encode(text) {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
}

/** @param {string} base64 */
function lengthOf(base64) {
  return (base64.length / 4) * 3 - (base64.endsWith("==") ? 2 : Number(base64.endsWith("=")));
}

/**
 * The first bytes of a body, and their text if they are UTF-8.
 * @param {string} base64
 * @param {number} most bytes
 */
function beginning(base64, most) {
  const bytes = decode(base64.slice(0, Math.ceil(most / 3) * 4)).subarray(0, most);
  const cut = bytes.length < lengthOf(base64);
  try {
    // As a stream, so that a character which was cut in two is no error.
    return { bytes, cut, text: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut }) };
  } catch {
    return { bytes, cut, text: undefined };
  }
}

/** @param {Uint8Array} bytes */
function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** Rows as `hexdump -C` prints them. @param {Uint8Array} bytes */
function dump(bytes) {
  const rows = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const letters = Array.from(row, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    rows.push(`${at.toString(16).padStart(4, "0")}  ${hex(row).padEnd(47)}  ${letters}`);
  }
  return rows.join("\n");
}

/**
 * What `use` makes of a body that is a JSON object. Nothing if it is none, or is nested too deeply.
 * @template Value
 * @param {string} base64
 * @param {(whole: Record<string, unknown>) => Value} use
 */
export function jsonOf(base64, use) {
  const { rawJSON } = /** @type {{ rawJSON?: (text: string) => unknown }} */ (JSON);
  /** An integer of 64 bits keeps its digits, if the browser can do that. @type {(key: string, value: unknown, context?: { source?: string }) => unknown} */
  const exact = (_, value, { source } = {}) =>
    rawJSON && source && typeof value === "number" && String(value) !== source ? rawJSON(source) : value;
  try {
    return use(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(decode(base64)), exact));
  } catch {
    return undefined;
  }
}

/** One line for a table. @param {string} base64 */
export function preview(base64) {
  if (!base64) return h("span.soft", {}, "empty");
  const { bytes, text } = beginning(base64, 600);
  return text === undefined ? [h("span.soft", {}, "binary "), hex(bytes.subarray(0, 24))] : line(text, 120);
}

/**
 * As much of a body as a person reads, and a button that saves all of it.
 * @param {string} base64
 * @param {string} file the name to save it under
 * @param {string} [nicer] what is shown in its place, unless that is long
 */
export function bodySection(base64, file, title = "Body", nicer = undefined) {
  const { bytes, cut, text: plain } = beginning(base64, TEXT_SHOWN);
  const text = nicer !== undefined && !cut && nicer.length <= 4 * TEXT_SHOWN ? nicer : plain;
  const length = lengthOf(base64);
  const shown = text === undefined ? BINARY_SHOWN : TEXT_SHOWN;
  const about = `${size(length)}${text === undefined ? ", binary" : ""}`;
  return h(
    "section",
    { key: title.toLowerCase(), id: title.toLowerCase() },
    h(
      "div.bar",
      {},
      h("h2", {}, `${title} `, h("span.note", {}, about, (cut || length > shown) && `; the first ${size(shown)} are shown`)),
      length > 0 && download(base64, file),
    ),
    length > 0 && (text === undefined ? h("pre.dump", { tabindex: 0 }, dump(bytes.subarray(0, shown))) : block(text)),
  );
}

/**
 * @param {string} base64
 * @param {string} file
 */
export function download(base64, file) {
  return h("button", { type: "button", onclick: () => save(base64, file) }, "Download");
}

/**
 * @param {string} base64
 * @param {string} file
 */
function save(base64, file) {
  const link = document.createElement("a");
  // With this type, no browser shows the body as a page.
  link.href = URL.createObjectURL(new Blob([decode(base64)], { type: "application/octet-stream" }));
  link.download = file;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
