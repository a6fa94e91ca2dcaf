// Requests to the replica that served the page.

import { queryString } from "./route.js";
import { token } from "./token.js";

const READ_MS = 8000;
// Longer than the replica's own deadline, so that its answer comes first.
const CALL_MS = 15_000;

/** A request that failed. */
export class Failure extends Error {
  /**
   * @param {string} message
   * @param {number} status of HTTP; 0 if there was no answer
   * @param {string} reason one of docs/reference/errors.md, or empty
   */
  constructor(message, status, reason) {
    super(message);
    this.status = status;
    this.reason = reason;
  }
}

/**
 * @param {string} url
 * @param {object | undefined} message sent by POST, if there is one
 * @returns {Promise<unknown>}
 */
async function request(url, message) {
  const headers = new Headers(message && { "Content-Type": "application/json" });
  if (token()) headers.set("Authorization", `Bearer ${token()}`);
  const signal = AbortSignal.timeout(message ? CALL_MS : READ_MS);
  const method = message ? "POST" : "GET";
  const response = await fetch(url, { method, headers, signal, cache: "no-store", body: JSON.stringify(message) }).catch(() => {
    throw new Failure("the replica does not answer", 0, "");
  });
  const answer = await response.json().catch(() => undefined);
  if (response.ok && answer) return answer;
  throw new Failure(answer?.message ?? `unexpected response (HTTP ${response.status})`, response.status, answer?.reason ?? "");
}

/**
 * Reads what this replica knows. That costs little, and works without a majority.
 * @template {keyof Files} Name
 * @param {Name} file
 * @param {Record<string, string>} query
 */
export function read(file, query = {}) {
  return /** @type {Promise<Files[Name]>} */ (request(file + queryString(query), undefined));
}

/**
 * Calls the service Queues. Each call is written to the disks of a majority, so no call is polled.
 * @template {keyof Answers} Name
 * @param {Name} method
 * @param {object} message
 */
export function call(method, message) {
  return /** @type {Promise<Answers[Name]>} */ (request(`ftqueue.v1.Queues/${method}`, message));
}

/**
 * The pages of a list. Each is asked for when it is needed.
 * @template {"ChangeJobs" | "FindItems" | "ListQueues"} Name
 * @param {Name} method
 * @param {object} message
 */
export async function* pages(method, message) {
  let pageToken = "";
  do {
    const page = await call(method, { ...message, pageToken });
    yield page;
    pageToken = page.nextPageToken ?? "";
  } while (pageToken);
}

/**
 * @param {string} queue
 * @param {{ id: string } | { key: string }} by
 */
export function getItem(queue, by) {
  return call("GetItem", { queue, ...by }).then(
    ({ item }) => item,
    (error) => {
      if (hasReason(error, "ITEM_NOT_FOUND")) return undefined;
      throw error;
    },
  );
}

/**
 * @param {unknown} error
 * @param {string[]} reasons
 */
export function hasReason(error, ...reasons) {
  return error instanceof Failure && reasons.includes(error.reason);
}

/** @type {State[]} */
export const STATES = ["ready", "leased", "delayed", "dead"];

/** A state as calls name it. @param {State} state */
export function stateName(state) {
  return `STATE_${state.toUpperCase()}`;
}

/** @param {Item} item */
export function stateOf(item) {
  return STATES.find((state) => stateName(state) === item.state);
}

/** A dead letter begins again at 0. Until it runs there, the attempts that it died of say more. @param {Item} item */
export function attemptsOf({ attempts, source }) {
  return attempts || source?.attempts || 0;
}
