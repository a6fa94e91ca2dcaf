import { createHash, randomUUID } from "node:crypto";
import { within } from "../time.js";
import { CallError } from "./errors.js";

// Further requests wait. Without a bound, a burst would make the replicas forget the names of other clients.
const MAX_NAMES = 128;

export interface Name {
  client: string;
  number: number;
}

export function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

export function newName(): Name {
  return { client: randomUUID(), number: 1 };
}

/** The same in every process. `part` counts the requests of one long send. */
export function chosenName(idempotencyKey: string | undefined, part = 0): Name | undefined {
  if (idempotencyKey === "") throw new TypeError("idempotencyKey cannot be empty");
  return idempotencyKey === undefined ? undefined : { client: sha256(`${part}:${idempotencyKey}`).slice(0, 32), number: 1 };
}

/** Request names, by which a retry counts once. Each has one request in flight, which meets the replicas' rules. */
export class Names {
  readonly #idle = Array.from({ length: MAX_NAMES }, newName);
  readonly #waiting = new Set<(name: Name) => void>();

  /** Whether `take` would return at once. */
  get hasFree(): boolean {
    return this.#idle.length > 0;
  }

  async take(timeout: number, signal?: AbortSignal): Promise<Name> {
    let name = this.#idle.pop();
    if (name) return name;
    const turn = Promise.withResolvers<Name>();
    this.#waiting.add(turn.resolve);
    try {
      name = await within(timeout, turn.promise, signal);
    } finally {
      if (!this.#waiting.delete(turn.resolve) && !name) this.give(await turn.promise);
    }
    if (name) return name;
    throw new CallError("the timeout passed behind other sends; sendMany is faster", "DEADLINE_EXCEEDED", "NOT_SENT");
  }

  give(name: Name): void {
    const [first] = this.#waiting;
    if (first && this.#waiting.delete(first)) first(name);
    else this.#idle.push(name);
  }
}
