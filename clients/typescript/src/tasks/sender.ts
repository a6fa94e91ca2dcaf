import type { Caller } from "../client/client.js";
import type { QueueSettings } from "./settings.js";

/** `console`, pino and winston all fit. */
export type Logger = Record<"info" | "warn" | "error", (message: string) => void>;

/** A job or an event that is about to be sent. */
export interface Send {
  readonly task?: string;
  readonly queue?: string;
  readonly topic?: string;
  readonly headers: Record<string, string>;
}

/** What sends and flows need of their `App`. */
export interface Sender {
  readonly client: Caller;
  readonly logger: Logger;
  readonly hooks: readonly { onSend?(send: Send): void }[];
  readonly settings: ReadonlyMap<string, QueueSettings>;
  tasks(): { readonly queue: string; handles(topic: string): boolean }[];
}
