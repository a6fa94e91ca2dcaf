// The dialogs that change a queue's settings. They send only what the user has changed.

import { call } from "./api.js";
import { announce, ask, failure } from "./dialog.js";
import { h } from "./dom.js";
import { seconds } from "./format.js";
import { flawOf, LINK, PLACEHOLDERS, templatesOf } from "./links.js";
import { entered } from "./parts.js";
import { SETTINGS } from "./setting-table.js";
import { labelOf, loadSettings, settingValue } from "./settings.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

/**
 * How a setting is entered. Each input has a label, a text, and what its empty text means.
 * @typedef {object} Editor
 * @property {{ label: string, text: string, hint: string }[]} inputs
 * @property {(texts: string[]) => unknown} parse gives the value for SetQueue
 */

const UNITS = new Map(Object.entries({ d: 86400, h: 3600, m: 60, min: 60, s: 1 }));

/** @param {string} text */
function parseCount(text) {
  if (!/^\d{0,15}$/.test(text)) throw new Error(`write a whole number, not ${text}`);
  return Number(text);
}

/** @param {string} text */
function parseTime(text) {
  const [, amount, unit = ""] = /^(\d{1,9}) ?([a-z]+)$/.exec(text) ?? [];
  const factor = UNITS.get(unit);
  if (!factor) throw new Error(`write a time as 30s, 5m, 2h or 1d${text && `, not as ${text}`}`);
  return `${Number(amount) * factor}s`;
}

/** @param {string | undefined} duration */
function timeText(duration) {
  const [unit, factor] = [...UNITS].find(([, factor]) => seconds(duration) % factor === 0) ?? ["s", 1];
  return duration ? `${seconds(duration) / factor}${unit}` : "";
}

/**
 * @param {import("./setting-table.js").Setting} setting a number, a time or a rate
 * @param {Settings} settings
 * @returns {Editor}
 */
function editor(setting, settings) {
  const { label, kind } = setting;
  const value = settingValue(setting, settings);
  if (kind === "time" || kind === "delay") {
    return { inputs: [{ label, text: timeText(value), hint: "30s, 5m, 2h" }], parse: ([text = ""]) => parseTime(text) };
  }
  if (kind !== "rate") {
    return { inputs: [{ label, text: String(Number(value) || ""), hint: "no limit" }], parse: ([text = ""]) => parseCount(text) };
  }
  const of = label.match(/ per .*/)?.[0] ?? "";
  return {
    inputs: [
      { label, text: String(value?.count ?? ""), hint: "no limit" },
      { label: `Period${of}`, text: timeText(value?.period ?? "1s"), hint: "1s, 1m, 1h, 1d" },
      { label: `Burst${of}`, text: String(value?.burst || ""), hint: "spread evenly" },
    ],
    parse: ([count = "", period = "", burst = ""]) =>
      parseCount(count) > 0
        ? { count: parseCount(count), period: parseTime(period), burst: parseCount(burst) || undefined }
        : { count: 0, period: "1s" },
  };
}

/**
 * Opens a dialog with the settings as they are now: those of the view can be hours old.
 * @param {string} queue
 * @param {(settings: Settings) => void} open
 */
function withSettings(queue, open) {
  loadSettings(queue).then(open, (error) => announce(failure(error)));
}

/**
 * @param {string} queue
 * @param {string[]} names of the settings that change
 * @param {{ asOverride?: boolean } & Record<string, unknown>} request
 * @returns {Promise<Content>}
 */
async function store(queue, names, request) {
  const { overrides } = (await call("SetQueue", { queue, mustExist: true, ...request })).queue;
  if (request.asOverride) return `Overridden until you clear it: ${names.map(labelOf).join(", ")}.`;
  const hidden = names.filter((name) => overrides?.settings?.includes(name));
  const still =
    hidden.length > 0 && ` An override still holds for: ${hidden.map(labelOf).join(", ")}. Clear it to use the new value.`;
  return ["Changed the settings of ", line(queue), ".", still];
}

/** @param {string} queue */
export function editLimits(queue) {
  withSettings(queue, (settings) => {
    const all = SETTINGS.filter(({ is_limit }) => is_limit).map((setting) => ({ ...setting, ...editor(setting, settings) }));
    const fields = all.flatMap(({ name, inputs }) =>
      inputs.map(({ label, text, hint }) =>
        h("label", {}, label, h("input", { name, value: text, placeholder: hint, autocapitalize: "none", autocomplete: "off" })),
      ),
    );
    const content = [
      h("div.fields.three", {}, fields),
      h("label.check", {}, h("input", { type: "checkbox", name: "override", checked: true }), "Store the changes as overrides"),
      h("p.reach", {}, "An override holds until you clear it. Without one, a worker that starts can set its own value again."),
    ];
    ask({ title: ["Change the limits of ", line(queue)], content, verb: "Save" }, async ({ form }) => {
      const changes = all.flatMap(({ name, inputs, parse }) => {
        const texts = form.getAll(name).map((text) => String(text).trim());
        try {
          return inputs.some(({ text }, place) => text !== texts[place]) ? [/** @type {const} */ ([name, parse(texts)])] : [];
        } catch (error) {
          throw new Error(`${labelOf(name)}: ${error instanceof Error ? error.message : error}`);
        }
      });
      if (changes.length === 0) return "Nothing was changed.";
      // Protobuf's JSON also takes the names of the fields as they are declared.
      const those = (/** @type {boolean} */ inPolicy) =>
        Object.fromEntries(changes.filter(([name]) => all.some((it) => it.name === name && it.in_policy === inPolicy)));
      const names = changes.map(([name]) => name);
      return store(queue, names, { ...those(false), policy: those(true), asOverride: form.has("override") || undefined });
    });
  });
}

/** @param {string} row such as `Logs=https://logs.example.org/?q={id}` @returns {[string, string]} */
function parseLink(row) {
  const [, label, template] = /^([^=]+?)\s*=\s*(.+)$/.exec(row) ?? [];
  if (!label || !template || /^https?:/i.test(label)) throw new Error(`write each link as LABEL=URL, not as ${row}`);
  const flaw = flawOf(template);
  if (flaw) throw new Error(`the link ${label}: ${flaw}`);
  return [LINK + label, template];
}

/** What the job history keeps, and the links of jobs. Neither is a matter of an incident, so neither becomes an override. @param {string} queue */
export function editHistory(queue) {
  withSettings(queue, (settings) => {
    const keeps = !!settings.policy?.keepArguments;
    // A link that this text cannot hold stays as it is.
    const links = templatesOf(settings).filter(([label, template]) => !label.includes("=") && !/[\r\n]/.test(label + template));
    const before = new Map(links.map(([label, template]) => [`${label}=${template}`.trim(), LINK + label]));
    const example = "Logs=https://logs.example.org/?q={queue}+{id}";
    const content = [
      h(
        "label.check",
        {},
        h("input", { type: "checkbox", name: "arguments", checked: keeps }),
        "Keep the arguments of finished jobs",
      ),
      h(
        "p.reach",
        {},
        "The job history then has their first 200 bytes. Each caller that can read the queue sees them, also after a purge.",
      ),
      h(
        "label",
        {},
        "Links on each job's page, one on a line",
        h("textarea", { name: "links", rows: 5, spellcheck: "false", placeholder: example }, [...before.keys()].join("\n")),
      ),
      h(
        "p.reach",
        {},
        "Placeholders:",
        PLACEHOLDERS.map((name) => [" ", h("code", {}, `{${name}}`)]),
      ),
    ];
    ask({ title: ["Job history and links of ", line(queue)], content, verb: "Save" }, async ({ form }) => {
      const rows = entered(form, "links")
        .split("\n")
        .map((row) => row.trim())
        .filter(Boolean);
      const added = new Map(rows.filter((row) => !before.has(row)).map(parseLink));
      const removeAnnotations = [...before].flatMap(([row, key]) => (rows.includes(row) || added.has(key) ? [] : [key]));
      const policy = form.has("arguments") === keeps ? undefined : { keepArguments: !keeps };
      if (!policy && added.size + removeAnnotations.length === 0) return "Nothing was changed.";
      return store(queue, policy ? ["keep_arguments"] : [], {
        policy,
        annotations: Object.fromEntries(added),
        removeAnnotations,
      });
    });
  });
}
