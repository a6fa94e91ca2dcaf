// Links from a job to the team's log search or traces. They come from the queue's annotations `link.LABEL`.

import { h } from "./dom.js";
import { line } from "./text.js";

/** @typedef {{ queue: string, id: string, task?: string, key?: string, group?: string }} Names */
/** A job, and the time in which it lived, in ms since 1970. @typedef {Names & { traceparent?: string, from: number, to: number }} Subject */

export const LINK = "link.";
export const PLACEHOLDERS = ["queue", "id", "task", "key", "group", "trace_id", "from", "to", "from_ms", "to_ms"];
// Other braces stay, because the links of Grafana and others have JSON in them.
const PLACEHOLDER = new RegExp(`\\{(${PLACEHOLDERS.join("|")})\\}`, "g");
/** The clocks of workers and replicas differ, and logs arrive late. */
const MARGIN_MS = 60_000;
const MOST = 20;

/** The labels and templates of a queue's links. @param {Settings | undefined} settings @returns {[string, string][]} */
export function templatesOf(settings) {
  return Object.entries(settings?.annotations ?? {})
    .filter(([key]) => key.startsWith(LINK))
    .map(([key, template]) => /** @type {[string, string]} */ ([key.slice(LINK.length), template]))
    .toSorted(([one], [other]) => one.localeCompare(other));
}

/** What is wrong with a template, if anything. @param {string} template */
export function flawOf(template) {
  const [, host] = /^https?:\/\/([^/?#\\\s]+)(?:[/?#]|$)/i.exec(template) ?? [];
  if (!host) return "it must begin with http:// or https:// and a host";
  // Otherwise the sender of a job would choose the site.
  if (/[{@]/.test(host)) return "its host can have no placeholder and no user";
  return URL.canParse(template) ? undefined : "it is not a URL";
}

/** @param {Subject} job @returns {Record<string, string | undefined>} */
function valuesOf({ traceparent = "", from, to, ...names }) {
  const [start, end] = [from - MARGIN_MS, to + MARGIN_MS];
  return {
    ...names,
    trace_id: /^[\da-f]{2}-([\da-f]{32})-[\da-f]{16}-[\da-f]{2}/.exec(traceparent)?.[1],
    from: new Date(start).toISOString(),
    to: new Date(end).toISOString(),
    from_ms: String(start),
    to_ms: String(end),
  };
}

/** Also what `encodeURIComponent` leaves, since the query languages of Kibana and others give it a meaning. @param {string} text */
function encoded(text) {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

/**
 * @param {Settings | undefined} settings of the job's queue
 * @param {Subject} job
 */
export function jobLinks(settings, job) {
  const values = valuesOf(job);
  const links = templatesOf(settings).map(([label, template]) => {
    const missing = [...template.matchAll(PLACEHOLDER)].find(([, name = ""]) => !values[name]);
    const flaw = flawOf(template) ?? (missing && `no ${missing[0]} is known of this job`);
    if (flaw) return h("li", {}, line(label, 40), `: no link, because ${flaw}`);
    const url = new URL(template.replace(PLACEHOLDER, (_, name) => encoded(values[name] ?? "")));
    // The label can say anything, so the host stands beside it.
    return h(
      "li",
      {},
      h("a.name", { href: url.href, target: "_blank", rel: "noopener noreferrer" }, line(label, 40)),
      " ",
      url.host,
    );
  });
  return links.length > 0 && h("ul.links", { id: "links", "aria-label": "Links to other sites" }, links.slice(0, MOST));
}
