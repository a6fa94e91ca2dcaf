// Columns for lists of jobs. Each stacks several facts, because side by side none would have room to be read.

import { h } from "./dom.js";
import { none } from "./parts.js";
import { line } from "./text.js";

/** @typedef {{ task?: string, body?: import("./dom.js").Content, lastError?: string }} Work */
/** @typedef {{ key?: string, group?: string, worker?: string }} Names */

/**
 * The task, the body and the last error. The error is never cut to fit: it takes further lines.
 * @param {Work[]} jobs
 * @param {string} body what the title calls it
 * @param {(task: string) => string} linkOf
 * @returns {import("./parts.js").Column<Work> | false}
 */
export function jobColumn(jobs, body, linkOf) {
  const titles = Object.entries({ task: "task", body, lastError: "last error" }).flatMap(([field, title]) =>
    jobs.some((job) => job[/** @type {keyof Work} */ (field)]) ? [title] : [],
  );
  return (
    titles.length > 0 && {
      title: titles.join(", "),
      style: "fills",
      cell: ({ task, body, lastError }) => [
        task && h("div.task", {}, h("a", { href: linkOf(task) }, line(task, 100))),
        body && h("div.mono", { class: task && "soft" }, body),
        lastError && h("div.cause", {}, line(lastError, 300)),
      ],
    }
  );
}

/**
 * The key, the group and the worker, as far as any job has them.
 * @param {Names[]} jobs
 * @returns {import("./parts.js").Column<Names> | false}
 */
export function namesColumn(jobs) {
  const fields = /** @type {const} */ (["key", "group", "worker"]).filter((field) => jobs.some((job) => job[field]));
  /** @param {Names} job */
  const rows = (job) =>
    fields.flatMap((field) =>
      job[field] ? [h("div", {}, fields.length > 1 && h("span.soft", {}, `${field} `), line(job[field], 32))] : [],
    );
  return (
    fields.length > 0 && {
      title: fields.join(", "),
      style: "tight small wide",
      cell: (job) => (rows(job).length > 0 ? rows(job) : none()),
    }
  );
}
