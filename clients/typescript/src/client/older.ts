// In JSON, a replica refuses a field that it does not know. So this client must leave out what protobuf would drop.

import { MESSAGES } from "../generated/tables.js";
import { MINUTE } from "../time.js";
import { CallError, is } from "./errors.js";

/** The fields with IF_UNKNOWN_HARMLESS that release 0.5.0 lacks. */
const HARMLESS = [
  "CommitRequest.exceedLimits",
  "FreeKeyRequest.keyScope",
  "GetItemRequest.keyScope",
  "GetKeyRequest.keyScope",
  "NewItem.keyScope",
  "NewItem.maxAge",
  "ReceiveRequest.tryId",
  "ReceiveRequest.unanswered",
  "ReleaseRequest.notBegun",
  "SaveRequest.finishedStep",
  "SaveRequest.readSignal",
  "SetQueueRequest.clearOverrides",
  "SetQueueRequest.defaultAttempts",
];

export class OlderReplicas {
  /** Until when each field is left out. The replicas can be upgraded at any time. */
  readonly #unknown = new Map<string, number>();

  /** The fields to leave out of a new call, as `Message.field`. */
  get leftOut(): string[] {
    for (const [field, until] of this.#unknown) if (performance.now() > until) this.#unknown.delete(field);
    return [...this.#unknown.keys()];
  }

  /** Whether the error refuses a harmless field of this kind of request. It then adds that to `leftOut`, for the next try. */
  learns(kind: string, error: unknown, leftOut: string[]): boolean {
    const names =
      unknownPath(error)
        ?.replace(/\[\d+\]/g, "")
        .split(".") ?? [];
    const owner = names.slice(0, -1).reduce((outer, name) => MESSAGES[outer]?.[name]?.[0] ?? "", kind);
    const field = `${owner}.${names.at(-1)}`;
    if (!HARMLESS.includes(field) || leftOut.includes(field)) return false;
    this.#unknown.set(field, performance.now() + MINUTE);
    leftOut.push(field);
    return true;
  }
}

/** The refusal of any other unknown field becomes `UNIMPLEMENTED`. */
export function explained(error: CallError): CallError {
  const path = unknownPath(error);
  return path ? new CallError(`a replica is too old for ${path}: finish the upgrade`, "UNIMPLEMENTED", "REPLICA_TOO_OLD") : error;
}

/** Such as `pushes[0].items[1].maxAge`. */
function unknownPath(error: unknown): string | undefined {
  return is(error, "INVALID_ARGUMENT") ? /cannot be read: (\S+) is unknown:/.exec(String(error))?.[1] : undefined;
}
