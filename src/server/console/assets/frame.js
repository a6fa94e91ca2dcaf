// What is around every view: the header, the footer, and what is shown if the replica refuses or does not answer.

import { Failure } from "./api.js";
import { ask, failure } from "./dialog.js";
import { h } from "./dom.js";
import { clock, zonedClock } from "./format.js";
import { command, entered, verdict } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";
import { token } from "./token.js";

/** @typedef {import("./route.js").Route} Route */

const THEME = "ftqueue-theme";

/** Empty for the default name, which says nothing. @param {Status | undefined} status */
export function clusterName(status) {
  return status && status.cluster !== "ftqueue" ? status.cluster : "";
}

/**
 * @param {Route} route
 * @param {Status | undefined} status
 * @param {(token: string) => void} signIn
 */
export function header(route, status, signIn) {
  const caller = status?.caller.name;
  const name = clusterName(status);
  const askForToken = () =>
    ask({ title: "Sign in", content: tokenField(), verb: "Sign in" }, async ({ form }) => {
      signIn(entered(form, "token").trim());
      return "The console now uses this token.";
    });
  return [
    h(
      "nav",
      { "aria-label": "Views" },
      h("span", {}, h("b", {}, "FTQueue"), name && [" · ", line(name)]),
      h("a", { href: link(""), "aria-current": route.view === "" && "page" }, "Overview"),
      h("a", { href: link("tasks"), "aria-current": route.view === "tasks" && "page" }, "Tasks"),
      h("a", { href: link("schedules"), "aria-current": route.view === "schedules" && "page" }, "Schedules"),
      h("a", { href: link("workers"), "aria-current": route.view === "workers" && "page" }, "Workers"),
      h("a", { href: link("usage"), "aria-current": route.view === "usage" && "page" }, "Usage"),
      h("a", { href: link("search"), "aria-current": route.view === "search" && "page" }, "Search"),
    ),
    h(
      "div.seen",
      {},
      status && h("span", { key: "seen" }, `seen by replica ${status.replica} · `, zonedClock(status.time_ms)),
      caller && h("span", { id: "caller" }, "as ", line(caller)),
      token()
        ? h("button.quiet", { onclick: () => signIn("") }, "Sign out")
        : caller && h("button.quiet", { onclick: askForToken }, "Sign in"),
    ),
  ];
}

/**
 * @param {Route} route
 * @param {Status} status
 */
export function footer(route, status) {
  /** @type {Record<string, string[]>} */
  const commands = {
    tasks: ["tasks"],
    schedules: ["schedule", "list"],
    workers: ["workers"],
    usage: ["usage"],
    search: ["search", route.name || "TEXT"],
    queues: route.name ? ["peek", route.name] : ["queues"],
  };
  const words = Object.hasOwn(commands, route.view) ? commands[route.view] : undefined;
  return [
    h(
      "span.seen",
      {},
      h("span", {}, "In a terminal: ", command(...(words ?? ["queues", "--watch"]))),
      h("span", {}, "For scripts: ", h("code", {}, "/status.json")),
    ),
    h(
      "span.seen",
      {},
      h("button.quiet", { onclick: switchTheme }, "Light or dark"),
      h("span", {}, "version ", line(status.version)),
    ),
  ];
}

/**
 * @param {unknown} problem why the last poll failed
 * @param {Status | undefined} status of the last one that did not
 */
export function problemNote(problem, status) {
  const silent = problem instanceof Failure && problem.status === 0;
  const who = status ? `Replica ${status.replica}` : "This replica";
  return h(
    "p",
    {},
    silent
      ? [h("b", {}, `${who} does not answer.`), " Start it, or open the console of another replica."]
      : [h("b", {}, "The console cannot be updated: "), failure(problem), "."],
    status && ` What you see is from ${clock(status.time_ms)}.`,
    " The console keeps trying.",
  );
}

function tokenField() {
  // Only such characters fit into a header.
  const pattern = "\\s*[!-~]+\\s*";
  return h("label", {}, "Token", h("input", { name: "token", type: "password", required: true, pattern, autocomplete: "off" }));
}

/**
 * @param {boolean} refused whether a token was tried
 * @param {(token: string) => void} signIn
 */
export function tokenForm(refused, signIn) {
  /** @param {Event} event */
  function submit(event) {
    event.preventDefault();
    signIn(entered(new FormData(/** @type {HTMLFormElement} */ (event.target)), "token").trim());
  }
  return [
    verdict({
      level: refused ? "warning" : "note",
      headline: refused ? "The cluster does not know this token" : "This cluster needs a token",
      advice: [
        "Paste the content of a token file, such as ",
        h("code", {}, "admin.token"),
        ". You will see the queues that its caller has permissions on. Only open tabs of this console keep the token.",
      ],
    }),
    h("form.token", { onsubmit: submit }, tokenField(), h("p", {}, h("button.primary", {}, "Sign in"))),
  ];
}

/** Switches between the system's theme and the other one. */
function switchTheme() {
  const root = document.documentElement;
  const other = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  root.dataset.theme = root.dataset.theme === other ? "" : other;
  localStorage.setItem(THEME, root.dataset.theme);
}

export function restoreTheme() {
  try {
    document.documentElement.dataset.theme = localStorage.getItem(THEME) ?? "";
  } catch {
    // The browser blocks storage, so the system's theme applies.
  }
}
