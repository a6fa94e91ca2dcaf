// Users' text stays text. What could hide or reorder it is shown as an escape, as in the terminal.

import { h } from "./dom.js";

// Controls, invisible characters and unusual blanks, but not the joiner and the selector within an emoji.
const HIDDEN = /(?!(?<=\p{ExtPict}[\ufe0f\p{EMod}]?)(?:\u200d|\ufe0f))(?! )[\p{C}\p{Z}\p{DI}]/u.source;
const IN_A_LINE = new RegExp(`(${HIDDEN}|^ | $)`, "u");
const IN_A_BLOCK = new RegExp(`((?![\\n\\t])${HIDDEN})`, "u");

/** @type {Record<string, string>} */
const ESCAPES = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\0": "\\0", " ": "␣" };

/** @param {string} character */
function escaped(character) {
  return ESCAPES[character] ?? `\\u{${character.codePointAt(0)?.toString(16)}}`;
}

/**
 * @param {string} text
 * @param {RegExp} hidden
 */
function marked(text, hidden) {
  return text.split(hidden).map((piece, index) => (index % 2 ? h("span.escape", {}, escaped(piece)) : piece));
}

/**
 * What is escaped in a line. Unicode can write "é" as one character or as two, which gives two names that look the same.
 * So text that is not in the usual form (NFC) also shows the characters that can differ.
 * @param {string} text
 */
function hiddenIn(text) {
  if (text.normalize() === text) return IN_A_LINE;
  const replaced = [...text].filter((character) => character.normalize() !== character).join("");
  return new RegExp(`(${HIDDEN}|^ | $|[\\p{M}\\u1160-\\u11ff${replaced}])`, "u");
}

/**
 * Text on one line. Its direction cannot affect what is around it.
 * @param {string} text
 * @param {number} most characters; the rest is cut off
 */
export function line(text, most = 200) {
  const characters = [...text.slice(0, 2 * most + 2)];
  const shown = characters.slice(0, most).join("");
  return h("bdi", {}, marked(shown, hiddenIn(shown)), characters.length > most && "…");
}

/** A name. If it is too long for its line, it breaks after a separator. @param {string} text */
export function longName(text) {
  const whole = line(text);
  /** @param {string} piece */
  const breakable = (piece) => piece.split(/(?<=[._:/-])(?=[\p{L}\p{N}])/u).map((part, place) => [place > 0 && h("wbr"), part]);
  return h(
    "bdi",
    {},
    whole.children.map((piece) => (typeof piece === "string" ? breakable(piece) : piece)),
  );
}

/** Text with its line breaks. @param {string} text */
export function block(text) {
  return h("pre", {}, marked(text, IN_A_BLOCK));
}

/** A word that a shell reads as this text. @param {string} text */
export function shellWord(text) {
  return /^\w[\w.:/@-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
