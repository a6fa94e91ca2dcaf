import "./runtime.js";

export { App, type AppOptions, type QueueSettings } from "./app.js";
export { type Caller, type CallOptions, Client } from "./client/client.js";
export { CallError, type Outcome } from "./client/errors.js";
export type { ClientOptions } from "./client/settings.js";
export type * as api from "./generated/api.js";
export { Outbox, type OutboxOptions, type OutboxSendOptions, type Query, type Transaction } from "./outbox.js";
export type { Inputs, Joined, JoinOptions, SpawnOptions } from "./tasks/children.js";
export { isWait, Reject, Retry, Snooze } from "./tasks/endings.js";
export type { Failure, FailureHandler } from "./tasks/failure.js";
export type { JobOptions, SendOptions } from "./tasks/items.js";
export type { Job } from "./tasks/job.js";
export type { Hook, Logger, Send } from "./tasks/registry.js";
export { JobFailed, type JobRef, NoResult, type ResultOptions, type Status } from "./tasks/results.js";
export { Signal, type SignalOptions, type WaitOptions, WaitTimeout } from "./tasks/signal.js";
export type { Handler, Task, TaskOptions } from "./tasks/task.js";
export type { Duration } from "./time.js";
export type { WorkOptions } from "./worker/worker.js";
