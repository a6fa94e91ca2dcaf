// Why a queue does not move, and what to do about it.

import { h } from "./dom.js";
import { counted, rate, span } from "./format.js";
import { command, gravestFirst, itemLink } from "./parts.js";
import { link } from "./route.js";
import { line } from "./text.js";

/** @typedef {import("./parts.js").Finding} Finding */
/** @typedef {import("./dom.js").Content} Content */
/** A finding about a queue, with a few words for its row. @typedef {Finding & { tag: string }} QueueFinding */

/** The share of failed attempts from which a queue is said to fail. */
const FAILING = 0.2;
/** A blocked group, or a limit that lets the queue grow, is worth a warning once items wait this long. */
const LATE_MS = 60_000;
const STALLS = new Map([
  ["other_code", "needs other code"],
  ["unknown_task", "unknown task"],
]);

/** Such as "3 items wait". @param {QueueRow} queue */
function waiting(queue) {
  return `${counted(queue.ready, "job")} ${queue.ready === 1 ? "waits" : "wait"}`;
}

/** Such as "310 items a second". @param {number} perSecond */
export function pace(perSecond) {
  const [amount, unit] = perSecond >= 1 ? [rate(perSecond), "second"] : [rate(60 * perSecond), "minute"];
  return `${amount} job${amount === "1" ? "" : "s"} a ${unit}`;
}

/** One sentence about what comes in and goes out. @param {Counts} counts */
export function flow({ in_per_second: pushed, out_per_second: done }) {
  if (!pushed && !done) return "Nothing came in or went out in the last minute.";
  return `Lately, ${pushed ? pace(pushed) : "nothing"} came in and ${done ? pace(done) : "nothing"} went out.`;
}

/** @param {QueueRow} queue */
export function grows(queue) {
  return queue.in_per_second > 1.05 * queue.out_per_second;
}

/**
 * @param {QueueRow} queue
 * @param {State} state
 */
function itemsLink(queue, state) {
  return h("a", { href: link("queues", queue.name, { state }) }, `${state} jobs`);
}

/**
 * Where the errors of a queue's failed attempts are.
 * @param {QueueRow} queue
 * @param {Settings} [settings]
 */
function errorsLink(queue, settings) {
  if (queue.dead > 0) return itemsLink(queue, "dead");
  if (queue.dead_letters > 0) {
    const place = settings?.policy?.deadQueue;
    return h("a", { href: place ? link("queues", place, { source: queue.name }) : link("queues", queue.name) }, "dead letters");
  }
  return queue.delayed > 0 ? itemsLink(queue, "delayed") : h("a", { href: link("tasks", "", { queue: queue.name }) }, "tasks");
}

/**
 * How to lift limits. A flag alone changes nothing while an override holds.
 * @param {Settings | undefined} settings
 * @param {string[]} names of the limits
 */
function raise(settings, ...names) {
  return names.map((name, index) => [
    index > 0 && ", or ",
    settings?.overrides?.settings?.includes(name) ? "clear or raise the override of " : "raise ",
    h("code", {}, `--${name.replaceAll("_", "-")}`),
  ]);
}

/** @param {QueueRow} queue @param {Settings} [settings] @returns {QueueFinding | undefined} */
function hindrance(queue, settings) {
  const name = line(queue.name);
  /** @type {(tag: string, headline: Content, advice: Content, level?: Finding["level"]) => QueueFinding} */
  const found = (tag, headline, advice, level = "warning") => ({
    tag,
    level,
    headline,
    advice: [advice, " ", flow(queue)],
    chart: "ready",
  });
  const limited = grows(queue) && (queue.oldest_ms ?? 0) > LATE_MS ? "warning" : "note";
  switch (queue.hindrance) {
    case "paused":
      return found(
        "paused",
        [name, " is paused", queue.ready > 0 && `: ${waiting(queue)}`],
        "No worker gets a job until you resume the queue.",
        queue.ready > 0 ? "warning" : "note",
      );
    case "no_worker": {
      const last = queue.asked_ms !== undefined && ` The last one asked ${span(queue.asked_ms / 1000)} ago.`;
      const start = ["Start a worker, such as ", command("work", queue.name, "--", "COMMAND"), "."];
      return found("no worker", ["No worker takes from ", name, `: ${waiting(queue)}`], [start, last]);
    }
    case "dead_letters":
      return found(
        "dead letters",
        [name, ` holds dead letters: ${waiting(queue)}`],
        "They died in other queues. Read their errors, correct the cause, and retry them.",
        "note",
      );
    case "next_queue_full":
      return found(
        "next queue full",
        ["Finished jobs of ", name, ` wait for space for their follow-ups: ${waiting(queue)}`],
        "More workers here do not help. Look at the queues that are at their limit, from the last stage backwards.",
        limited,
      );
    case "max_leased":
      return found(
        "lease limit",
        [name, ` is at its limit of leases: ${waiting(queue)}`],
        ["To run more jobs at once, ", raise(settings, "max_leased"), "."],
        limited,
      );
    case "rate":
      return found(
        "rate limit",
        [name, ` is at its rate limit: ${waiting(queue)}`],
        ["To go faster, ", raise(settings, "rate"), "."],
        limited,
      );
    case "rate_per_group":
      return found(
        "rate per group",
        ["Groups of ", name, ` are at their rate limit: ${waiting(queue)}`],
        ["They delay no other group. To go faster, ", raise(settings, "rate_per_group"), "."],
        "note",
      );
    case "groups": {
      if (queue.blocked_group) return undefined;
      const advice = [
        "Each group waits for an earlier job of its own. Find these among the ",
        itemsLink(queue, "leased"),
        " and the ",
        itemsLink(queue, "delayed"),
        ".",
      ];
      return found("blocked groups", ["The groups of ", name, ` are blocked: ${waiting(queue)}`], advice, limited);
    }
    case "workers_busy": {
      const gain = queue.out_per_second - queue.in_per_second;
      if (gain > 0)
        return found(
          "backlog",
          [name, ` works off a backlog: ${waiting(queue)}`],
          `At this rate it is done in about ${span(queue.ready / gain)}.`,
          "note",
        );
      const advice = [
        "All its workers are busy. Start more, or see ",
        h("a", { href: link("workers", "", { queue: queue.name }) }, "what they hold"),
        ".",
      ];
      return found("too few workers", ["Workers do not keep up with ", name, `: ${waiting(queue)}`], advice);
    }
    default:
      return undefined;
  }
}

/** @param {QueueRow} queue @returns {QueueFinding | undefined} */
function blockedGroup({ name, blocked_group: blocked, may }) {
  if (!blocked) return undefined;
  const id = String(blocked.item_id);
  const detail = ["Its jobs wait for the retry of job ", may.read ? itemLink(name, id) : id, ", which has failed."];
  const group = blocked.group ? ["The group ", line(blocked.group, 100)] : "A group";
  return {
    tag: "blocked group",
    level: blocked.oldest_ms > LATE_MS ? "warning" : "note",
    headline: [group, " of ", line(name), ` is blocked: its next job has waited ${span(blocked.oldest_ms / 1000)}`],
    advice: [detail, " Correct the cause and run that job now, or cancel it to let the others pass."],
    detail,
    chart: "ready",
  };
}

/** @param {QueueRow} queue @returns {QueueFinding | undefined} */
function stalled({ name, stall, may }) {
  if (!stall) return undefined;
  const id = String(stall.item_id);
  return {
    tag: STALLS.get(stall.cause) ?? "needs space",
    // Parents take turns in any large backlog of flows.
    level: stall.cause === "children_space" ? "note" : "warning",
    headline: ["Jobs of ", line(name), ` wait for ${stall.waits_for}`],
    advice: [stall.advice, " See the error of job ", may.read ? itemLink(name, id) : id, "."],
    chart: "rates",
  };
}

/** The gravest first. @param {QueueRow} queue @param {Settings} [settings] @returns {QueueFinding[]} */
export function queueFindings(queue, settings) {
  const name = line(queue.name);
  const failed = queue.failed_per_second / (queue.failed_per_second + queue.out_per_second);
  /** @type {(QueueFinding | false | undefined)[]} */
  const found = [
    queue.at_limit && {
      tag: "at its limit",
      level: "critical",
      headline: [name, " is at its limit; pushes are refused"],
      advice: [
        "Jobs count in all states, dead ones too. Start more workers, remove jobs, ",
        raise(settings, "max_items", "max_bytes"),
        ".",
      ],
      chart: "ready",
    },
    // Failing jobs come back, so they are the cause of a backlog, and come before it.
    failed >= FAILING &&
      !queue.paused && {
        tag: "jobs fail",
        level: "warning",
        headline: ["Jobs fail in ", name, `: ${Math.round(100 * failed)} % of recent attempts`],
        advice: [
          "Read the errors of the ",
          errorsLink(queue, settings),
          ", and correct the cause. Pause the queue meanwhile, so that no job uses up its attempts.",
        ],
        chart: "rates",
      },
    hindrance(queue, settings),
    stalled(queue),
    blockedGroup(queue),
    queue.dead > 0 && {
      tag: "",
      level: "note",
      headline: [name, ` has ${counted(queue.dead, "dead job")}`],
      advice: ["No worker gets them. Read the errors of the ", itemsLink(queue, "dead"), ", correct the cause, and retry them."],
      chart: "rates",
    },
  ];
  // All findings of a queue have the same harm, the number of jobs that suffer. So they keep their order, causes first.
  const comeBack = failed >= FAILING || queue.stall ? queue.delayed + 60 * queue.failed_per_second : 0;
  // Somebody has chosen a pause, so it ranks below trouble that nobody has.
  const about = { queue: queue.name, harm: queue.paused ? 0 : queue.ready + comeBack };
  return gravestFirst(found.filter((finding) => !!finding).map((finding) => ({ ...finding, ...about })));
}

/** What to say of a queue without findings. @param {QueueRow} queue @returns {Finding} */
export function queueIsWell(queue) {
  const busy = queue.ready + queue.leased > 0 || queue.in_per_second + queue.out_per_second > 0;
  const { waiting_parents: parents, waiting_for_signals: asleep } = queue;
  const timed = queue.delayed - parents - asleep;
  const held = [
    parents > 0 && counted(parents, "waiting flow"),
    asleep > 0 && `${counted(asleep, "job")} asleep or waiting for a signal`,
    timed > 0 && counted(timed, "delayed job"),
  ];
  const idle = queue.delayed > 0 ? ` has ${held.filter(Boolean).join(" and ")}` : " is empty";
  const workers = queue.workers > 0 && ` It has ${counted(queue.workers, "worker")}.`;
  return { level: "ok", headline: [line(queue.name), busy ? " keeps up" : idle], advice: [flow(queue), workers], chart: "rates" };
}
