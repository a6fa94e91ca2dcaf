// The topics that a queue gets.

import { call } from "./api.js";
import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { button, command, entered, section, table } from "./parts.js";
import { line } from "./text.js";

const SUBSCRIPTIONS = 100;

/** @param {string} queue */
export function loadSubscriptions(queue) {
  return call("ListSubscriptions", { queue, pageSize: SUBSCRIPTIONS });
}

/** @param {string} queue */
export function subscribe(queue) {
  const input = { name: "pattern", required: true, maxlength: 100, autocapitalize: "none", autocomplete: "off" };
  const content = [
    h("label", {}, "Topic, or what topics begin with followed by *", h("input", input)),
    h(
      "label.check",
      {},
      h("input", { type: "checkbox", name: "lossy" }),
      "Lossy: if the queue is full, drop jobs instead of refusing their publisher",
    ),
  ];
  ask({ title: ["Subscribe ", line(queue), " to topics"], content, verb: "Subscribe" }, async ({ form }) => {
    const pattern = entered(form, "pattern");
    const { warning } = await call("Subscribe", { subscription: { queue, pattern, lossy: form.has("lossy") } });
    return [line(queue), " subscribes to ", line(pattern), warning ? `. But ${warning}` : "."];
  });
}

/**
 * @param {string} queue
 * @param {string} pattern
 */
function unsubscribe(queue, pattern) {
  const title = ["Unsubscribe ", line(queue), " from ", line(pattern), "?"];
  const content = h("p", {}, "The queue keeps its jobs, but misses those that are published from now on.");
  ask({ title, content, verb: "Unsubscribe", destroys: true }, async () => {
    await call("Unsubscribe", { queue, pattern });
    return [line(queue), " no longer subscribes to ", line(pattern), "."];
  });
}

/**
 * @param {QueueRow} queue
 * @param {import("./loaded.js").Loaded<Answers["ListSubscriptions"]>} loaded
 */
export function subscriptionSection({ name, may, at_limit: isFull }, loaded) {
  const content = loaded.show(
    ({ subscriptions, nextPageToken }) =>
      subscriptions && [
        table(subscriptions, ({ pattern }) => pattern, [
          { title: "topics", style: "wraps", cell: ({ pattern }) => h("code", {}, line(pattern)) },
          {
            title: "while the queue is full",
            style: "wraps",
            tone: () => isFull && "warning",
            cell: ({ lossy }) => (lossy ? "jobs are dropped" : "publishers are refused"),
          },
          may.manage && {
            title: "actions",
            style: "number",
            cell: ({ pattern }) =>
              h(
                "div.buttons",
                {},
                button("Unsubscribe…", () => unsubscribe(name, pattern)),
              ),
          },
        ]),
        nextPageToken && h("p.pages", {}, h("span", {}, "There are more. See all with ", command("subscriptions", name), ".")),
      ],
  );
  return content && section("subscriptions", "Subscriptions", undefined, content);
}
