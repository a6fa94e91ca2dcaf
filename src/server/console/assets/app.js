// The page starts here. It opens the view that the address names, and polls while the tab is visible.

import { Failure, read } from "./api.js";
import { part, patch } from "./dom.js";
import { ALL_FIELDS } from "./filter.js";
import { clusterName, footer, header, problemNote, restoreTheme, tokenForm } from "./frame.js";
import { itemOf, openJob } from "./job-page.js";
import { openOverview } from "./overview.js";
import { verdict } from "./parts.js";
import { openQueue } from "./queue.js";
import { currentRoute } from "./route.js";
import { openSchedules } from "./schedules.js";
import { openSearch } from "./search-all.js";
import { openTasks } from "./tasks.js";
import { setToken, shareToken, token } from "./token.js";
import { openUsage } from "./usage.js";
import { openWorkers } from "./workers.js";

/** @typedef {(status: Status) => import("./dom.js").Content} Drawing */

/**
 * @typedef {object} View
 * @property {string} limit how many queues it needs in status.json
 * @property {(status: Status) => Promise<Drawing>} poll reads what else it shows
 */

const POLL_MS = 2000;

let route = currentRoute();
/** @type {View} */
let view;
/** The last poll that succeeded. @type {{ status: Status, drawing: Drawing } | undefined} */
let shown;
/** Why the polls since then failed. @type {unknown} */
let problem;
/** Counts polls, so that the answer to an outdated one is ignored. */
let polls = 0;
let timer = 0;
/** Whether the user has asked for a change that is not drawn yet. */
let asked = false;
/** Whether that change leads to another page. */
let moved = false;
/** Whether it shows other items of a queue. */
let leafed = false;

/** @returns {View} */
function chooseView() {
  const redraw = () => asked || draw(false);
  if (route.view === "tasks") return openTasks(route);
  if (route.view === "schedules") return openSchedules(route, redraw);
  if (route.view === "workers") return openWorkers(route);
  if (route.view === "usage") return openUsage();
  if (route.view === "queues" && route.name) return itemOf(route) ? openJob(route, redraw) : openQueue(route, redraw);
  if (route.view === "search") return openSearch(route, redraw);
  if (route.view === "" || route.view === "queues") return openOverview(route, redraw);
  const unknown = verdict({ level: "note", headline: "There is no such page", advice: "Check the link, or go to the overview." });
  return { limit: "1", poll: async () => () => unknown };
}

function open() {
  const before = route;
  route = currentRoute();
  moved ||= route.view !== before.view || route.name !== before.name || itemOf(route) !== itemOf(before);
  leafed = ["state", "page", "pattern", "parent", "flows", ...ALL_FIELDS].some(
    (name) => route.query.get(name) !== before.query.get(name),
  );
  asked = true;
  view = chooseView();
  void poll();
}

/** Not if the replica wants TLS: the token would travel unencrypted. */
function needsToken() {
  return problem instanceof Failure && problem.status === 401 && problem.reason !== "TLS_REQUIRED";
}

async function poll() {
  clearTimeout(timer);
  const number = ++polls;
  const polled = view;
  try {
    const status = await read("status.json", { limit: polled.limit });
    const drawing = await polled.poll(status);
    if (number !== polls) return;
    shown = { status, drawing };
    problem = undefined;
  } catch (error) {
    if (number !== polls) return;
    problem = error;
    if (moved || needsToken()) shown = undefined;
  }
  if (!document.hidden && !needsToken()) timer = setTimeout(poll, POLL_MS);
  draw(!asked);
  if (asked) settle();
}

/** @param {boolean} gently */
function draw(gently) {
  const main = part("main");
  const status = shown?.status;
  if (moved) main.replaceChildren();
  patch(part("header"), header(route, status, signIn), gently);
  patch(part("alert"), problem !== undefined && !needsToken() && problemNote(problem, status), gently);
  patch(main, needsToken() ? tokenForm(token() !== "", signIn) : shown?.drawing(shown.status), gently);
  patch(part("footer"), status && footer(route, status), gently);
  document.body.classList.toggle("stale", problem !== undefined && shown !== undefined);
  // The tab says what is the matter, too.
  const matter = problem === undefined || needsToken() ? main.querySelector("h1")?.textContent : "No response";
  document.title = [matter, clusterName(status), "FTQueue"].filter(Boolean).join(" · ");
}

/** Puts focus and fields where the user expects them after a change that they asked for. */
function settle() {
  const main = part("main");
  for (const form of main.querySelectorAll("form")) {
    // The fields of a filter must not differ from the one in force, such as after the back button.
    if (!form.contains(document.activeElement) || (leafed && form.matches(".filter"))) form.reset();
  }
  if (needsToken()) main.querySelector("input")?.focus();
  else if (moved) {
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  } else if (leafed) document.querySelector("#items, #finished")?.scrollIntoView({ block: "nearest" });
  asked = false;
  moved = false;
}

/** @param {string} text the token; empty to sign out */
function signIn(text) {
  setToken(text);
  changeCaller();
}

/** Nothing that the last caller saw stays. */
function changeCaller() {
  moved = true;
  shown = undefined;
  open();
}

part("unloaded").remove();
restoreTheme();
await shareToken(() => shown !== undefined, changeCaller);

addEventListener("hashchange", open);
addEventListener("acted", open);
document.addEventListener("visibilitychange", () => {
  if (document.hidden) clearTimeout(timer);
  else if (!needsToken()) void poll();
});
addEventListener("keydown", (event) => {
  const search = document.querySelector("input[type=search]");
  const busy = document.querySelector("dialog, input:focus");
  if (event.key !== "/" || event.ctrlKey || event.metaKey || busy || !(search instanceof HTMLInputElement)) return;
  event.preventDefault();
  search.focus();
});
open();
