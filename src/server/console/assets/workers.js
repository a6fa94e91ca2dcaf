// The workers: their queues, what each holds, and for how long.

import { read } from "./api.js";
import { notServing } from "./cluster-findings.js";
import { h } from "./dom.js";
import { count, counted, span } from "./format.js";
import { also, command, empty, figure, itemLink, none, note, queueLink, section, table, verdict } from "./parts.js";
import { drawn } from "./queue-findings.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */

const HELD_SHOWN = 3;

/** @param {import("./route.js").Route} route @returns {import("./app.js").View} */
export function openWorkers(route) {
  const queue = route.query.get("queue") ?? "";
  return {
    limit: "50",
    async poll(status) {
      const known = await read("workers.json", { queue });
      const workers = known.workers.filter(({ name }) => !route.name || name === route.name);
      const unserved = status.queue_findings
        .filter((found) => found.kind.startsWith("no_worker") && !route.name && (!queue || found.queue === queue))
        .map((found) =>
          drawn(
            found,
            status.queues.find(({ name }) => name === found.queue),
          ),
        )
        .map((found) => ({ ...found, headline: h("a", { href: link("queues", found.queue) }, found.headline) }));
      const own = finding(workers, route.name, queue);
      const [first = own, ...further] = unserved.slice(0, 3);
      const lines = [...further.map(({ headline }) => headline), ...(first === own ? [] : [[own.headline, ". ", own.advice]])];
      const scope = route.name || queue;
      return () => [
        scope &&
          h(
            "p.crumbs",
            {},
            h("a", { href: link("workers") }, "Workers"),
            " / ",
            route.name ? line(route.name) : ["of ", queueLink(queue)],
          ),
        status.serving ? verdict(first, also(lines)) : verdict(notServing(status)),
        section(
          "workers",
          ["Workers ", known.partial && note("there are more than are shown")],
          undefined,
          workers.length > 0
            ? workerTable(workers, route.name !== "")
            : empty("A worker is listed while it asks for jobs or holds some."),
        ),
      ];
    },
  };
}

/** @param {string} name */
function workerName(name) {
  return name ? line(name) : "workers without a name";
}

/**
 * @param {WorkerRow[]} workers
 * @param {string} name of the only worker that is shown, or empty
 * @param {string} queue of the only queue that is shown, or empty
 * @returns {import("./parts.js").Finding}
 */
function finding(workers, name, queue) {
  const of = queue && [" of ", line(queue)];
  if (workers.length === 0) {
    if (name)
      return {
        level: "note",
        headline: [line(name), " is gone"],
        advice: "It holds no job, and has not asked for one in the last minute.",
      };
    return {
      level: "note",
      headline: ["No worker", of, " is there"],
      advice: ["Start one, such as ", command("work", queue || "QUEUE", "--", "COMMAND"), "."],
    };
  }
  const leased = workers.reduce((sum, worker) => sum + worker.leased, 0);
  const held = workers.flatMap((worker) => worker.items.map((item) => ({ ...item, worker: worker.name })));
  const [longest] = held.toSorted((one, other) => other.held_ms - one.held_ms);
  // One row stands for all workers without a name.
  const who = name ? line(name) : [workers.some((worker) => !worker.name) && "At least ", counted(workers.length, "worker"), of];
  const s = workers.length === 1 ? "s" : "";
  if (!longest) return { level: "ok", headline: [who, ` wait${s} for jobs`], advice: "No job is running." };
  const advice = [
    "The longest running is job ",
    itemLink(longest.queue, String(longest.id)),
    " of ",
    queueLink(longest.queue),
    `, held for ${span(longest.held_ms / 1000)} by `,
    workerName(longest.worker),
    ".",
  ];
  return { level: "ok", headline: [who, ` hold${s} ${counted(leased, "job")}`], advice };
}

/**
 * @param {WorkerRow[]} workers
 * @param {boolean} whole whether to show all items that the replica names
 */
function workerTable(workers, whole) {
  /** @param {WorkerRow} worker @returns {Content} */
  const holds = ({ items, leased, queues }) => {
    const shown = whole ? items : items.slice(0, HELD_SHOWN);
    const rows = shown.map(({ queue, id, held_ms, attempts }) =>
      h(
        "div",
        { key: `${id} ${queue}` },
        "job ",
        itemLink(queue, String(id)),
        queues.length > 1 && [" of ", line(queue)],
        ` for ${span(held_ms / 1000)}`,
        attempts > 1 && h("span.soft", {}, `, attempt ${count(attempts)}`),
      ),
    );
    return leased > 0
      ? [rows, leased > shown.length && h("div.soft", {}, `and ${count(leased - shown.length)} more`)]
      : h("span.soft", {}, "waits for jobs");
  };
  return table(workers, (worker) => worker.name, [
    {
      title: "name",
      style: "names",
      cell: ({ name }) =>
        name ? h("a.name", { href: link("workers", name) }, line(name)) : h("span.soft", {}, workerName(name)),
    },
    {
      title: "queues",
      style: "wraps",
      cell: ({ queues }) =>
        queues.map((queue, index) => [h("span.whole", {}, queueLink(queue), index < queues.length - 1 && ","), " "]),
    },
    { title: "holds", style: "names", cell: holds },
    { title: "leased", style: "number medium", cell: (worker) => figure(worker.leased) },
    {
      title: "last asked",
      style: "number medium",
      cell: ({ asked_ms }) => (asked_ms === undefined ? none() : `${span(asked_ms / 1000)} ago`),
    },
  ]);
}
