// One job: the item if it is still in its queue, and its story.

import { removeItem, runNow } from "./actions.js";
import { attemptsOf, getItem, hasReason, stateOf } from "./api.js";
import { bodySection } from "./body.js";
import { h } from "./dom.js";
import { taskLink } from "./filter.js";
import { ancestry, flowFinding, flowSection, loadFlow } from "./flow.js";
import { cancelJob, retryJob, retryLetter } from "./flow-actions.js";
import { count, counted, moment, relative, seconds, span } from "./format.js";
import { itemSearch } from "./item-table.js";
import { reach } from "./journal.js";
import { jobLinks } from "./links.js";
import { button, empty, facts, itemLink, note, queueLink, reload, section, verdict } from "./parts.js";
import { blockage, childrenOf, isHeld, reportedProgress, signalWait } from "./progress.js";
import { loadResults, resultSection } from "./results.js";
import { link } from "./route.js";
import { loadSettings } from "./settings.js";
import { sendSignal, signalFinding, signalSection } from "./signals.js";
import { checkpointSection } from "./steps.js";
import { eventTime, isTooOld, loadStory, storySection, tracebackSection, wasStored, whither } from "./story.js";
import { block, line } from "./text.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./parts.js").Finding} Finding */
/** @typedef {import("./journal.js").Search} Search */
/** @typedef {import("./flow.js").Flow} Flow */
/** @typedef {Awaited<ReturnType<typeof loadJob>>} Job */

/** How a job has left its queue, by the kind of its last event. */
const ENDS = new Map([
  ["done", "is done"],
  ["removed", "was removed"],
  ["replaced", "was replaced by a later push"],
]);

/** What a dead job's page says of its failure handler. */
const HANDLERS = new Map([
  ["HANDLER_PENDING", "has not ended yet, and a retry waits for it"],
  ["HANDLER_SUCCEEDED", "has succeeded"],
  ["HANDLER_FAILED", "has failed, or was removed"],
]);

/** @param {string} text */
export function isId(text) {
  return /^[1-9]\d*$/.test(text) && BigInt(text) < 2n ** 64n;
}

/**
 * @param {string} queue
 * @param {string} id
 * @param {() => void} redraw
 */
export async function loadJob(queue, id, redraw) {
  // In this order, the story has the end of an item that is gone.
  const item = await getItem(queue, { id });
  // A dead letter has failed in its source, so its tracebacks and its logs are there.
  const source = item?.source;
  const [story, flow, earlier, settings] = await Promise.all([
    loadStory(queue, id),
    loadFlow(queue, item, redraw),
    source && loadStory(source.queue, source.id),
    loadSettings(source?.queue ?? queue).catch((error) => {
      if (!hasReason(error, "RIGHT_MISSING", "QUEUE_NOT_FOUND")) throw error;
      return undefined;
    }),
  ]);
  // A job history that is off or has gaps lacks the end of a job whose result is still there.
  const last = story.events.find(wasStored);
  const results = await loadResults(queue, !item && (!last || last.state || last.kind === "done") ? [id] : []);
  return { id, item, story, flow, events: [...story.events, ...(earlier?.events ?? [])], settings, results };
}

/**
 * @param {string} queue
 * @param {Job} job
 * @param {number} now
 */
function linksOf(queue, { id, item, events, settings }, now) {
  const [last, first] = [events.find(wasStored), events.findLast(wasStored)];
  const { task, key, group } = item ?? last ?? {};
  const { traceparent } = item?.headers ?? first?.headers ?? {};
  const from = item?.pushTime ? Date.parse(item.pushTime) : (first?.time_ms ?? now);
  const to = item || !last || last.state ? now : last.time_ms;
  return jobLinks(settings, {
    queue: item?.source?.queue ?? queue,
    id: item?.source?.id ?? id,
    task,
    key,
    group,
    traceparent,
    from,
    to,
  });
}

/**
 * @param {QueueRow} queue
 * @param {string} text
 * @param {Search | undefined} search of the journal
 */
export function noSuchJob(queue, text, search) {
  if (!queue.may.read) {
    const advice = ["To see jobs, you need the permission ", h("code", {}, "read"), "."];
    return verdict({ level: "note", headline: ["You cannot see the jobs of ", line(queue.name)], advice });
  }
  const headline = [line(queue.name), " has no job ", line(text, 100)];
  const advice = "It was never sent, or it finished at a time that the job history does not cover.";
  return verdict({ level: "note", headline, advice }, search && reach(queue.name, search), itemSearch(queue.name));
}

/**
 * @param {QueueRow} queue
 * @param {Job} job
 * @param {number} now when it was loaded
 * @param {Content} [first] what stands before the story
 */
export function jobView(queue, job, now, first) {
  const { id, item, story, flow, results } = job;
  const middle = [first, storySection(queue.name, story, now), tracebackSection(job.events)];
  const links = linksOf(queue.name, job, now);
  if (item) return itemView(queue, item, flow, middle, links, now);
  const last = story.events.find(wasStored);
  const result = (last?.kind === "done" || results.found.size > 0) && resultSection(id, results);
  if (!last && !result) return [noSuchJob(queue, id, story), first];
  if (!last || (last.state && result)) {
    const advice = "Its result is kept, but the job history of this replica lacks its end.";
    return [verdict({ level: "ok", headline: `Job ${id} is done`, advice }, links), result, middle];
  }
  const pushed = story.events.find(({ kind }) => kind === "pushed");
  const body = pushed?.body_start || last.body_start;
  const advice = last.state
    ? "The job history of this replica lacks its end."
    : `It left the queue ${last.late ? "" : "at "}${eventTime(last, now)}, ${last.late ? "over " : ""}${relative(last.time_ms, now)}.`;
  const end = isTooOld(last) ? "was removed because of its age" : (ENDS.get(last.kind) ?? "has left the queue");
  const headline = [`Job ${id} `, last.kind === "moved" ? ["was ", whither(last)] : end];
  return [
    verdict({ level: last.kind === "done" ? "ok" : "note", headline, advice }, links, h("div.buttons", {}, reload(now))),
    result,
    middle,
    body && section("body", ["Body ", note("up to 200 bytes")], undefined, block(body)),
    h(
      "div.columns",
      {},
      (last.task || last.key || last.group) && section("details", "Details", undefined, facts(names(queue.name, last))),
      pushed?.body_start !== undefined && headerSection(pushed.headers),
    ),
  ];
}

/**
 * A job's task, key and group. Each leads to the other jobs that have it.
 * @param {string} queue
 * @param {{ task?: string, key?: string, group?: string }} job
 * @returns {[Content, Content][]}
 */
function names(queue, { task, key, group }) {
  /** @param {string | undefined} find */
  const search = (find) => find && h("a", { href: link("queues", queue, { find }) }, line(find));
  return [
    ["Task", taskLink(queue, task)],
    ["Deduplication key", search(key)],
    ["Group", search(group)],
  ];
}

/** Where an item died. @param {NonNullable<Item["source"]>} source */
function origin({ queue, id, attempts = 0 }) {
  return [queueLink(queue), " as job ", itemLink(queue, id), `, after ${counted(attempts, "attempt")}`];
}

/** What a failure handler's job is for. @param {Queues.Failure} failure */
function failureSection({ queue = "", id = "", task, cause = "", attempts, error }) {
  const list = facts([
    ["Dead job", ["job ", itemLink(queue, id), " of ", queueLink(queue)]],
    ["Task", task && line(task)],
    ["Cause", cause.replace("CAUSE_", "").toLowerCase()],
    ["Attempts", count(attempts ?? 0)],
  ]);
  return section("failure", ["Failure ", note("that this job handles")], undefined, list, error && block(error));
}

/** @param {Record<string, string>} headers */
function headerSection(headers) {
  const sorted = Object.entries(headers).toSorted(([one], [other]) => one.localeCompare(other));
  const list = facts(sorted.map(([name, value]) => [line(name, 4096), line(value, 4096)]));
  return section("headers", "Headers", undefined, sorted.length > 0 ? list : empty("None."));
}

/**
 * @param {string} queue
 * @param {Item} item
 */
function handlerNote(queue, item) {
  const state = HANDLERS.get(item.handler ?? "");
  const which = stateOf(item) === "dead" && item.waitsFor && [" It waits for job ", itemLink(queue, item.waitsFor), "."];
  return state && h("p", { key: "handler", id: "handler" }, `Its failure handler ${state}.`, which);
}

/**
 * The top of the page of a job that waits for another one.
 * @param {string} queue
 * @param {Item} item
 * @returns {Finding | undefined}
 */
function blockFinding(queue, item) {
  const blocked = blockage(item);
  if (!blocked) return undefined;
  const other = item.waitsFor && [" See job ", itemLink(queue, item.waitsFor), "."];
  return {
    level: "note",
    headline: [`Job ${item.id} `, line(blocked, 100)],
    advice: ["It goes on by itself afterwards.", other],
  };
}

/**
 * @param {string} queue
 * @param {Item} item
 * @returns {Finding}
 */
function finding(queue, item) {
  if (item.outdated) {
    const advice = "A later job with its key has run since, so no retry takes it. Remove it, or free the key to retry it anyway.";
    return { level: "note", headline: `Job ${item.id} is dead and outdated`, advice };
  }
  const left = span(seconds(item.timeLeft));
  const attempts = counted(item.attempts ?? 0, "attempt");
  switch (stateOf(item)) {
    case "leased":
      return {
        level: "ok",
        headline: [`Job ${item.id} is leased`, item.worker && [" to ", line(item.worker)]],
        advice: `Its lease ends in ${left}, unless the worker renews it.`,
      };
    case "delayed":
      return {
        level: item.lastError ? "warning" : "note",
        headline: `Job ${item.id} is delayed for ${left}`,
        advice: item.lastError ? `It has had ${attempts}, and waits for the next one.` : "It waits for its due time.",
      };
    case "dead":
      if (item.lastError?.split("; last error: ")[0] === "cancelled") {
        return {
          level: "note",
          headline: `Job ${item.id} was cancelled`,
          advice: "It is kept as dead. Retry it, or remove it.",
        };
      }
      return {
        level: "warning",
        headline: `Job ${item.id} is dead after ${attempts}`,
        advice: "No worker gets it. Correct the cause and retry it, or remove it.",
      };
    default:
      if (item.source) {
        const headline = [`Job ${item.id} died in `, line(item.source.queue)];
        return { level: "warning", headline, advice: "Correct the cause and retry it, or remove it." };
      }
      if (item.waitsFor) {
        const advice = ["It waits for job ", itemLink(queue, item.waitsFor), ", which is ahead of it in its group."];
        return { level: "note", headline: `Job ${item.id} waits for its group`, advice };
      }
      return { level: "ok", headline: `Job ${item.id} is ready`, advice: "It waits for a worker." };
  }
}

/**
 * @param {string} queue
 * @param {Item} item
 * @param {Flow} flow
 */
function actions(queue, item, { tree }) {
  const state = stateOf(item);
  const { live, dead, stored } = childrenOf(item);
  const isDead = state === "dead";
  const mayRetry = isDead || (stored > 0 && (dead > 0 || tree.mayHave(["dead"])));
  const mayCancel = !isDead || (stored > 0 && (live > 0 || tree.mayHave(["ready", "leased", "delayed"])));
  return [
    mayRetry && button(stored > 0 ? "Retry the flow…" : "Retry", () => retryJob(queue, item)),
    state === "ready" && item.source && button("Retry", () => retryLetter(queue, item.id)),
    state === "delayed" && !isHeld(item) && button("Run now", () => runNow(queue, item.id)),
    mayCancel && button(stored > 0 ? "Cancel the flow…" : "Cancel…", () => cancelJob(queue, item)),
    button("Remove…", () => removeItem(queue, item)),
  ];
}

/**
 * @param {QueueRow} queue
 * @param {Item} item
 * @param {Flow} flow
 * @param {Content} story
 * @param {Content} links
 * @param {number} now when it was loaded
 */
function itemView(queue, item, flow, story, links, now) {
  /** @param {string | undefined} time */
  const when = (time) => time && [moment(Date.parse(time), now), h("span.soft", {}, `, ${relative(Date.parse(time), now)}`)];
  const signal = queue.may.signal && stateOf(item) !== "dead" && button("Send a signal…", () => sendSignal(queue.name, item));
  const changes = queue.may.manage && actions(queue.name, item, flow);
  const buttons = h("div.buttons", {}, signalWait(item)?.name ? [signal, changes] : [changes, signal], reload(now));
  return [
    verdict(
      blockFinding(queue.name, item) ?? signalFinding(item, now) ?? flowFinding(item, flow) ?? finding(queue.name, item),
      handlerNote(queue.name, item),
      ancestry(item, flow),
      links,
      buttons,
    ),
    signalSection(item, now),
    item.failure && failureSection(item.failure),
    item.lastError && !blockage(item) && section("error", "Last error", undefined, block(item.lastError)),
    item.saved?.progress &&
      section("progress", ["Progress ", note("as the job last reported it")], undefined, reportedProgress(item)),
    checkpointSection(item),
    flowSection(queue.name, item, flow),
    story,
    item.bodyLost
      ? section("body", "Body", undefined, empty("Body and headers are lost: they are damaged at all replicas."))
      : bodySection(item.body ?? "", `item-${item.id}.bin`),
    h(
      "div.columns",
      {},
      section(
        "details",
        "Details",
        undefined,
        facts([
          ["Attempts", count(attemptsOf(item))],
          [
            stateOf(item) === "leased" ? "Worker" : "Last worker",
            item.worker && h("a", { href: link("workers", item.worker) }, line(item.worker)),
          ],
          ["Lease number", item.lease],
          ["Died in", item.source && origin(item.source)],
          ["Topic", item.topic && line(item.topic)],
          ...names(queue.name, item),
          ["Scope of the key", item.keyScope && line(item.keyScope)],
          ["Priority", item.priority ? String(item.priority) : undefined],
          ["Pushed", when(item.pushTime)],
          ["First delivered", when(item.firstTime)],
          ["Moved", when(item.moveTime)],
          ["Due", when(item.dueTime)],
          ["Expires", when(item.expireTime)],
          ["Is removed", when(item.removeTime)],
        ]),
      ),
      headerSection(item.headers ?? {}),
    ),
  ];
}
