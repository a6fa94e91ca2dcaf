import type { Place, StatusResponse } from "../generated/api.js";
import { CALLS } from "../generated/tables.js";
import { CallError } from "./errors.js";
import { Link } from "./link.js";
import { isEndpoint, type Settings } from "./settings.js";

const LEARN_EVERY = 10_000;
// In this time, a client that finds no place tries each replica once.
const MOVE_EVERY = 30_000;

/** Which replica a client calls. All calls share one link, until a try on it fails. */
export class Replicas {
  /** How often each endpoint has failed. The one that failed last is at the end. */
  #failures: Map<string, number>;
  #link?: Link;
  #nextLearning = 0;
  /** How many more links it can leave for lack of a place, and until when that count holds. */
  #moves = { left: 0, until: 0 };
  #isClosed = false;

  constructor(readonly settings: Settings) {
    this.#failures = new Map(settings.endpoints.map((endpoint) => [endpoint, 0]));
  }

  get count(): number {
    return this.#failures.size;
  }

  link(): Link {
    if (this.#isClosed) throw new CallError("the client is closed", "FAILED_PRECONDITION", "CLOSED");
    if (this.#link?.isOpen) return this.#link;
    const [endpoint = "", failures] = [...this.#failures][0] ?? [];
    try {
      this.#link = new Link(endpoint, this.settings, failures);
      return this.#link;
    } catch (error) {
      // A file can be missing for a moment while it is replaced.
      throw new CallError((error as Error).message, "UNAVAILABLE", "NOT_CONNECTED");
    }
  }

  /** The next try goes to another replica. Calls that still wait on the link go on. */
  leave(link: Link): void {
    link.retire();
    if (link !== this.#link) return;
    this.#link = undefined;
    const failures = this.#failures.get(link.endpoint) ?? 0;
    if (this.#failures.delete(link.endpoint)) this.#failures.set(link.endpoint, failures + 1);
  }

  /** The next try goes to this replica. */
  prefer(endpoint: string): void {
    if (this.#link && this.#link.endpoint !== endpoint) this.leave(this.#link);
    this.#failures = new Map([[endpoint, 0], ...this.#failures]);
  }

  /** After a refusal for lack of a place. If all replicas have refused, further connections would only add load. */
  stays(link: Link): boolean {
    if (link !== this.#link) return false;
    if (performance.now() >= this.#moves.until) this.#moves = { left: this.count, until: performance.now() + MOVE_EVERY };
    return --this.#moves.left < 0;
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
  }

  /** Follows changes of the cluster's replicas, in the background. */
  learn(link: Link, isUrgent = false): void {
    if (!isUrgent && performance.now() < this.#nextLearning) return;
    this.#nextLearning = performance.now() + LEARN_EVERY;
    // The given endpoints may be proxies that encrypt. Any other would get the token unencrypted.
    if ((this.settings.token || this.settings.tokenFile) && !this.settings.tlsCa) return;
    this.#learn(link).catch(() => {});
  }

  async #learn(link: Link): Promise<void> {
    const { number = 0, places = [] } = (await this.#status(link)).configuration ?? {};
    if (number <= 1) return;
    const kept = [...this.settings.endpoints, ...places.map((place) => place.endpoint)];
    for (const known of this.#failures.keys()) if (!kept.includes(known)) this.#failures.delete(known);
    const unknown = places.filter(({ endpoint }) => isEndpoint(endpoint) && !this.#failures.has(endpoint));
    await Promise.all(unknown.map((place) => this.#verify(place)));
  }

  /** From here, an endpoint such as 127.0.0.1:7001 can lead to another cluster. */
  async #verify(place: Place): Promise<void> {
    const link = new Link(place.endpoint, this.settings);
    const { replica, incarnation } = await this.#status(link).finally(() => link.close());
    if (incarnation && incarnation === place.incarnation && replica === place.replica) this.#failures.set(place.endpoint, 0);
  }

  #status(link: Link): Promise<StatusResponse> {
    return link.call(CALLS.Status, "{}", this.settings.failoverAfter) as Promise<StatusResponse>;
  }
}
