/** Over all tries of a call. Unless it is `unknown`, the failed call has changed nothing. */
export type Outcome = "executed" | "not_executed" | "unknown";

/** A call has failed. Decide by `code` and `reason`, which docs/reference/errors.md lists. */
export class CallError extends Error {
  override name = "CallError";
  /** After `sendMany`: the ids of the first jobs, which were stored before the failure. */
  declare ids?: (bigint | null)[];
  /** @internal At most half of the replicas have refused the caller. Those that were unavailable may accept it. */
  declare isInDoubt?: boolean;

  constructor(
    message: string,
    /** Such as `UNAVAILABLE` or `RESOURCE_EXHAUSTED`. */
    readonly code: string,
    /** Such as `NO_MAJORITY` or `QUEUE_AT_LIMIT`. */
    readonly reason: string,
    public outcome: Outcome = "not_executed",
    readonly metadata: Record<string, string> = {},
  ) {
    super(message);
  }
}

const NEVER_EXECUTED = ["INVALID_ARGUMENT", "UNIMPLEMENTED", "UNAUTHENTICATED", "PERMISSION_DENIED"];
// With these statuses, a proxy has not passed the request on.
const HTTP_REFUSALS = [401, 403, 404, 405, 415];
export const PROXIES = "see docs/operations/proxies.md";

/** Whether the error has one of these codes or reasons. */
export function is(error: unknown, ...names: string[]): boolean {
  return error instanceof CallError && (names.includes(error.code) || names.includes(error.reason));
}

/** Whether another replica, or the same one later, may answer. */
export function isOutage(error: unknown): boolean {
  if (is(error, "STORAGE_FULL")) return !(error as CallError).metadata.replicas;
  return is(error, "UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELED", "OVERLOADED", "REPLICA_TOO_OLD");
}

/** Whether a replica has refused the caller, by its own callers file. */
export function isDenial(error: unknown): boolean {
  return is(error, "UNAUTHENTICATED", "PERMISSION_DENIED");
}

/** For a worker that has begun, a refusal of the worker itself is an outage too. A job is not to blame, and a file can be mended. */
export function isWorkerOutage(error: unknown): boolean {
  if (!isDenial(error)) return isOutage(error);
  const { code, metadata, isInDoubt = false } = error as CallError;
  return code === "UNAUTHENTICATED" || metadata.right === "work" || isInDoubt;
}

/** Whether the caller has its share or its quota of one of these at a replica. */
export function lacksPlace(error: unknown, ...resources: ("waits" | "connections")[]): boolean {
  return is(error, "OVERLOADED") && resources.some((it) => it === (error as CallError).metadata.resource);
}

export function ofResponse(endpoint: string, status: number, body: unknown): CallError {
  const sent: Partial<CallError> = Object(body);
  const { reason, metadata = {} } = sent;
  // Without a reason it comes from a proxy, or from a replica that is too busy to explain.
  if (typeof reason !== "string" || typeof sent.code !== "string") return ofProxy(endpoint, status);
  const code = sent.code.toUpperCase();
  const isRefused = metadata.outcome === "not_executed" || NEVER_EXECUTED.includes(code);
  // That reason is about earlier tries, which the client knows of.
  if (reason === "REQUEST_FORGOTTEN") return new CallError(String(sent.message), code, reason, "not_executed", metadata);
  const outcome = metadata.sequence ? "executed" : isRefused ? "not_executed" : "unknown";
  return new CallError(String(sent.message), code, reason, outcome, metadata);
}

/** A proxy answers for a replica that is away, and can do so with any status. Only 413 is final. */
function ofProxy(endpoint: string, status: number): CallError {
  const metadata = { http_status: `${status}` };
  if (status === 413) {
    const what = "a proxy refused the request as too large (HTTP 413): raise its limit to 2 MiB, or send less at once";
    return new CallError(`${endpoint}: ${what}; ${PROXIES}`, "INVALID_ARGUMENT", "REQUEST_TOO_LARGE", "not_executed", metadata);
  }
  const what = `the response is not a replica's (HTTP ${status}): check that the proxy leads to a ready replica`;
  const outcome = HTTP_REFUSALS.includes(status) ? "not_executed" : "unknown";
  return new CallError(`${endpoint}: ${what}; ${PROXIES}`, "UNAVAILABLE", "BAD_RESPONSE", outcome, metadata);
}
