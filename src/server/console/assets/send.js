// The dialog that sends an item.

import { call } from "./api.js";
import { encode } from "./body.js";
import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { entered, itemLink, queueLink } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

/**
 * @param {string} label
 * @param {import("./dom.js").Props} props
 */
function field(label, props) {
  return h("label", {}, label, h("input", { autocapitalize: "none", autocomplete: "off", ...props }));
}

/** @param {string} text a header on each line */
function parseHeaders(text) {
  const lines = text.split("\n").filter((one) => one.trim());
  return Object.fromEntries(
    lines.map((one) => {
      const colon = one.indexOf(":");
      if (colon < 1) throw new Error(`write each header as name: value, not as ${one}`);
      return [one.slice(0, colon).trim(), one.slice(colon + 1).trim()];
    }),
  );
}

/** @param {FormData} form */
function newItem(form) {
  const delay = Number(entered(form, "delay"));
  return {
    body: encode(entered(form, "body")),
    headers: parseHeaders(entered(form, "headers")),
    key: entered(form, "key") || undefined,
    replace: form.has("replace") || undefined,
    group: entered(form, "group") || undefined,
    priority: Number(entered(form, "priority")) || undefined,
    delay: delay ? `${delay}s` : undefined,
  };
}

/** @param {string} known the queue; empty to ask for it */
export function send(known) {
  const content = [
    !known && field("Queue", { name: "queue", required: true, maxlength: 100 }),
    h("label", {}, "Body", h("textarea", { name: "body", rows: 5, spellcheck: "false" })),
    h(
      "details",
      {},
      h("summary", {}, "Headers and options"),
      h("label", {}, "Headers", h("textarea", { name: "headers", rows: 2, spellcheck: "false", placeholder: "name: value" })),
      h(
        "div.fields",
        {},
        field("Deduplication key", { name: "key", maxlength: 100 }),
        field("Group", { name: "group", maxlength: 100 }),
        field("Delay in seconds", { name: "delay", type: "number", min: 0 }),
        field("Priority, -9 to 9", { name: "priority", type: "number", min: -9, max: 9 }),
      ),
      h(
        "label.check",
        {},
        h("input", { type: "checkbox", name: "replace" }),
        "Replace a waiting job that was sent this way with the same key",
      ),
    ),
  ];
  // A second try of the same item has the same request name. So it counts once, even if only the first answer was lost.
  let last = { push: "", client: "" };
  ask({ title: ["Send a job", known && [" to ", line(known)]], content, verb: "Send" }, async ({ form }) => {
    const queue = known || entered(form, "queue");
    const push = { queue, items: [newItem(form)] };
    if (last.push !== JSON.stringify(push))
      last = { push: JSON.stringify(push), client: `page-${crypto.getRandomValues(new Uint32Array(4)).join("-")}` };
    const { ids } = await call("Push", { ...push, request: { client: last.client, number: "1" } });
    const [id = "0"] = ids;
    return id === "0"
      ? whySkipped(queue, entered(form, "key"))
      : ["Sent job ", itemLink(queue, id), " to ", queueLink(queue), "."];
  });
}

/**
 * @param {string} queue
 * @param {string} key
 */
async function whySkipped(queue, key) {
  // The push has its answer, whether this call gets one or not.
  const taken = await call("GetKey", { queue, key }).catch(() => undefined);
  if (taken?.holder) return ["Not sent: job ", itemLink(queue, taken.holder), " of ", queueLink(queue), " holds its key."];
  const state = taken?.keptFor ? h("a", { href: link("queues", queue, { find: key }) }, "kept") : "taken";
  return ["Not sent: its key is ", state, " in ", queueLink(queue), "."];
}
