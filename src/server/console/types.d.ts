// What the replica answers, as far as the page uses it. Only the type checker reads this file.

/** A value, or lists of them to any depth. */
type Nested<Value> = Value | Nested<Value>[];

/** status.json */
interface Status {
  time_ms: number;
  cluster: string;
  version: string;
  replica: number;
  serving: boolean;
  reason: string;
  why_not: string;
  serving_ms: number;
  majority: number;
  caller: { name: string; admin: boolean; push: boolean };
  warnings: string[];
  fullness: {
    memory_bytes: number;
    memory_limit_bytes: number;
    disk_size_bytes: number;
    disk_free_bytes: number;
    disk_reserve_bytes: number;
    full: string;
    seconds_until_full?: number;
  };
  replicas: Replica[];
  totals: Counts & { queues: number; partial: boolean };
  history: Series;
  queues: QueueRow[];
  more_queues: boolean;
  events: Happening[];
  findings: [ClusterFinding, ...ClusterFinding[]];
}

interface ClusterFinding {
  severity: "critical" | "warning" | "note" | "ok";
  kind: string;
  headline: string;
  advice: string;
}

interface Replica {
  id: number;
  state: string;
  state_ms: number;
  detail: string;
  behind: number;
  copy_percent?: number;

  disk_is_short: boolean;
}

type State = "ready" | "leased" | "delayed" | "dead";

interface Counts extends Record<State, number> {
  in_per_second: number;
  out_per_second: number;
  failed_per_second: number;
}

interface QueueRow extends Counts {
  name: string;
  bytes: number;
  paused: boolean;
  oldest_ms?: number;
  workers: number;
  asked_ms?: number;
  hindrance: string;
  at_limit: boolean;
  trend: number[];
  blocked_group?: { group: string; item_id: number; oldest_ms: number } | null;
  may: { push: boolean; read: boolean; manage: boolean };
}

interface Series {
  end_time_ms: number;
  step_ms: number;
  ready: number[];
  in_per_second: number[];
  out_per_second: number[];
  failed_per_second: number[];
  slowest_call_ms: number[];
}

interface Happening {
  time_ms: number;
  kind: string;
  text: string;
  queue: string;
}

/** queue.json */
interface QueueFacts {
  time_ms: number;
  queue: QueueRow;
  history: Series;
  errors: ErrorGroup[];
  dead_examined: number;
  events: Happening[];
}

interface ErrorGroup {
  error: string;
  pattern: string;
  count: number;
  /** Exact: the replicas give no id above 2^53. */
  ids: number[];
}

/** events.json */
interface JournalPage {
  events: JobEvent[];
  next_page_token: string;
  start_time_ms: number;
  gaps: { start_time_ms: number; end_time_ms: number }[];
  enabled: boolean;
  time_ms: number;
}

interface JobEvent {
  position: string;
  time_ms: number;
  late: boolean;
  kind: string;
  id: number;
  state: string;
  group: string;
  key: string;
  attempt: number;
  lease: number;
  worker: string;
  error: string;
  headers: Record<string, string>;
  body_start?: string;
  to_queue: string;
  to_id: number;
}

/** workers.json */
interface WorkerFacts {
  workers: WorkerRow[];
  partial: boolean;
}

interface WorkerRow {
  name: string;
  queues: string[];
  asked_ms?: number;
  leased: number;
  items: { queue: string; id: number; held_ms: number; attempts: number }[];
}

// The messages of queues.proto. Their JSON leaves out fields that have their default value.

interface Item {
  id: string;
  state: string;
  lease?: string;
  body?: string;
  bodyLost?: boolean;
  headers?: Record<string, string>;
  attempts?: number;
  lastError?: string;
  timeLeft?: string;
  pushTime?: string;
  dueTime?: string;
  expireTime?: string;
  group?: string;
  priority?: number;
  key?: string;
  worker?: string;
  waitsFor?: string;
  topic?: string;
  firstTime?: string;
  moveTime?: string;
  source?: { queue: string; id: string; attempts?: number };
}

interface Settings {
  name: string;
  leaseDuration?: string;
  maxAttempts?: number;
  annotations?: Record<string, string>;
  policy?: {
    maxItems?: string;
    maxBytes?: string;
    maxLeased?: number;
    maxPerHour?: number;
    rate?: { count: number; period: string };
    maxLeasedPerGroup?: number;
    retryDelay?: string;
    maxRetryDelay?: string;
    retryJitter?: boolean;
    keepKeys?: string;
    keepDead?: string;
    maxAge?: string;
    maxIdle?: string;
    keyWindow?: string;
    deadQueue?: string;
  };
}

interface Schedule {
  name: string;
  cron: string;
  timeZone?: string;
  item?: { body?: string };
  nextTime?: string;
  lastTime?: string;
  skipped?: string;
  lastSkippedTime?: string;
}

/** The answer of each call. */
interface Answers {
  Push: { ids: string[] };
  SetQueue: { queue: Settings };
  GetQueue: { queue: Settings };
  ListQueues: { queues?: Settings[] };
  FindItems: { items?: Item[]; ids?: string[]; nextPageToken?: string; nextLease?: string };
  ChangeItems: { changed?: number };
  GetKey: { holder?: string; keptFor?: string };
  FreeKey: { freed?: boolean; count?: number };
  GetItem: { item: Item };
  RemoveItems: { removed?: number };
  RetryItems: { retried?: number };
  ListSchedules: { schedules?: Schedule[]; nextPageToken?: string };
  Subscribe: { created?: boolean };
  Unsubscribe: { removed?: boolean };
  ListSubscriptions: { subscriptions?: { pattern: string; lossy?: boolean }[]; nextPageToken?: string };
}

/** The content of each file. */
interface Files {
  "status.json": Status;
  "queue.json": QueueFacts;
  "events.json": JournalPage;
  "workers.json": WorkerFacts;
}
