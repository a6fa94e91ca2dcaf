// In JSON, a replica refuses a field that it does not know. So this client must leave out what protobuf would drop.

import { MINUTE } from "../time.js";
import type { Fields } from "./codec.js";
import { CallError, is } from "./errors.js";

/** The fields with IF_UNKNOWN_HARMLESS that release 0.5.0 lacks. */
const HARMLESS = ["finishedStep", "notBegun", "readSignal"];

export class OlderReplicas {
  /** Until when each field is left out. The replicas can be upgraded at any time. */
  readonly #unknown = new Map<string, number>();

  /** Repeats the call without a harmless field that is refused. Any other such field gives `UNIMPLEMENTED`. */
  async call<T>(request: Fields, send: (request: Fields) => Promise<T>): Promise<T> {
    for (const [field, until] of this.#unknown) {
      if (performance.now() > until) this.#unknown.delete(field);
      else if (request[field] !== undefined) request = { ...request, [field]: undefined };
    }
    try {
      return await send(request);
    } catch (error) {
      const [, field] = (is(error, "INVALID_ARGUMENT") && /cannot be read: (\S+) is unknown:/.exec(String(error))) || [];
      if (!field) throw error;
      if (!HARMLESS.includes(field) || request[field] === undefined) {
        throw new CallError(`a replica is too old for ${field}: finish the upgrade`, "UNIMPLEMENTED", "REPLICA_TOO_OLD");
      }
      this.#unknown.set(field, performance.now() + MINUTE);
      return this.call(request, send);
    }
  }
}
