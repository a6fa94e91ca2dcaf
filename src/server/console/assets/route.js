// Every view has a link. It is all in the fragment, so the page works under any path of a proxy.

/** @typedef {{ view: string, name: string, query: URLSearchParams }} Route */

/** The route in the address bar: `#/VIEW/NAME?QUERY`. @returns {Route} */
export function currentRoute() {
  const [, view = "", name = "", query = ""] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  try {
    return { view, name: decodeURIComponent(name), query: new URLSearchParams(query) };
  } catch {
    return { view: "unknown", name: "", query: new URLSearchParams() };
  }
}

/**
 * A query string without the empty values, with its question mark.
 * @param {Record<string, string | undefined | null>} values
 */
export function queryString(values) {
  const query = new URLSearchParams(Object.entries(values).flatMap(([name, value]) => (value ? [[name, value]] : [])));
  return query.size ? `?${query}` : "";
}

/**
 * @param {"" | "queues" | "schedules" | "search" | "tasks" | "usage" | "workers"} view
 * @param {string} name of a queue, a task or a worker
 * @param {Record<string, string | undefined | null>} query
 */
export function link(view, name = "", query = {}) {
  return `#/${view}${name && `/${encodeURIComponent(name)}`}${queryString(query)}`;
}
