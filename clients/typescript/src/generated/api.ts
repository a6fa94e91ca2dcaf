// Generated from proto/ by clients/python/tools/generate.py. Do not edit.
import type { Duration } from "../time.js";

export interface Calls {
  Status: [StatusRequest, StatusResponse];
  Push: [PushRequest, PushResponse];
  Publish: [PublishRequest, PublishResponse];
  Commit: [CommitRequest, CommitResponse];
  Receive: [ReceiveRequest, ReceiveResponse];
  Ack: [AckRequest, AckResponse];
  Renew: [RenewRequest, RenewResponse];
  CheckLeases: [CheckLeasesRequest, CheckLeasesResponse];
  Release: [ReleaseRequest, ReleaseResponse];
  AddTracebacks: [AddTracebacksRequest, AddTracebacksResponse];
  Save: [SaveRequest, SaveResponse];
  ReadArchive: [ReadArchiveRequest, ReadArchiveResponse];
  ListResults: [ListResultsRequest, ListResultsResponse];
  SendSignal: [SendSignalRequest, SendSignalResponse];
  ChangeFlow: [ChangeFlowRequest, ChangeFlowResponse];
  SetQueue: [SetQueueRequest, SetQueueResponse];
  GetQueue: [GetQueueRequest, GetQueueResponse];
  DeleteQueue: [DeleteQueueRequest, DeleteQueueResponse];
  ListQueues: [ListQueuesRequest, ListQueuesResponse];
  ListItems: [ListItemsRequest, ListItemsResponse];
  GetJob: [GetJobRequest, GetJobResponse];
  GetItem: [GetItemRequest, GetItemResponse];
  FindItems: [FindItemsRequest, FindItemsResponse];
  ChangeJobs: [ChangeJobsRequest, ChangeJobsResponse];
  ChangeItems: [ChangeItemsRequest, ChangeItemsResponse];
  GetKey: [GetKeyRequest, GetKeyResponse];
  FreeKey: [FreeKeyRequest, FreeKeyResponse];
  RemoveItems: [RemoveItemsRequest, RemoveItemsResponse];
  RetryItems: [RetryItemsRequest, RetryItemsResponse];
  MoveItems: [MoveItemsRequest, MoveItemsResponse];
  MoveItemsById: [MoveItemsByIdRequest, MoveItemsByIdResponse];
  SetSchedule: [SetScheduleRequest, SetScheduleResponse];
  DeleteSchedule: [DeleteScheduleRequest, DeleteScheduleResponse];
  ListSchedules: [ListSchedulesRequest, ListSchedulesResponse];
  Subscribe: [SubscribeRequest, SubscribeResponse];
  Unsubscribe: [UnsubscribeRequest, UnsubscribeResponse];
  ListSubscriptions: [ListSubscriptionsRequest, ListSubscriptionsResponse];
  Declare: [DeclareRequest, DeclareResponse];
  CheckRelease: [CheckReleaseRequest, CheckReleaseResponse];
}

export interface StatusRequest {
}

export interface PushRequest {
  queue?: string;
  items?: NewItemInput[];
  request?: RequestNameInput;
  mustExist?: boolean;
  oneTimeName?: string;
}

export interface NewItemInput {
  body?: Uint8Array;
  text?: string;
  headers?: Record<string, string>;
  group?: string;
  delay?: Duration;
  dueTime?: Date;
  priority?: number;
  key?: string;
  ttl?: Duration;
  replace?: boolean;
  keyScope?: string;
  maxAge?: Duration;
  keepKey?: Duration;
  keyWindow?: Duration;
  onFailure?: boolean;
  maxDelay?: Duration;
}

export interface RequestNameInput {
  client?: string;
  number?: bigint | number;
}

export interface PublishRequest {
  topic?: string;
  items?: NewItemInput[];
  request?: RequestNameInput;
}

export interface CommitRequest {
  acks?: (bigint | number)[];
  pushes?: BatchInput[];
  request?: RequestNameInput;
  mustExist?: boolean;
  results?: NewResultInput[];
  exceedLimits?: boolean;
}

export interface BatchInput {
  queue?: string;
  items?: NewItemInput[];
  topic?: string;
  siblings?: boolean;
}

export interface NewResultInput {
  lease?: bigint | number;
  body?: Uint8Array;
  json?: string;
  keep?: Duration;
  task?: string;
  typed?: string;
  progress?: ProgressInput;
}

export interface ProgressInput {
  done?: bigint | number;
  total?: bigint | number;
}

export interface ReceiveRequest {
  queues?: string[];
  maxItems?: number;
  leaseDuration?: Duration;
  wait?: Duration;
  acks?: (bigint | number)[];
  worker?: string;
  asText?: boolean;
  mustExist?: boolean;
  runs?: boolean;
  keepFirstTime?: boolean;
  tryId?: bigint | number;
  unanswered?: (bigint | number)[];
}

export interface AckRequest {
  leases?: (bigint | number)[];
  request?: RequestNameInput;
  queue?: string;
  ids?: (bigint | number)[];
}

export interface RenewRequest {
  leases?: (bigint | number)[];
  leaseDuration?: Duration;
  queue?: string;
  ids?: (bigint | number)[];
}

export interface CheckLeasesRequest {
  leases?: (bigint | number)[];
}

export interface ReleaseRequest {
  leases?: (bigint | number)[];
  error?: string;
  delay?: Duration;
  untried?: boolean;
  dead?: boolean;
  queue?: string;
  ids?: (bigint | number)[];
  snooze?: boolean;
  notBegun?: boolean;
  misfit?: "MISFIT_CODE" | "MISFIT_ROOM";
}

export interface AddTracebacksRequest {
  queue?: string;
  tracebacks?: TracebackInput[];
}

export interface TracebackInput {
  leases?: (bigint | number)[];
  text?: string;
  digest?: Uint8Array;
}

export interface SaveRequest {
  lease?: bigint | number;
  version?: bigint | number;
  checkpoint?: Uint8Array;
  progress?: ProgressInput;
  children?: BatchInput[];
  dropResultsThrough?: bigint | number;
  wait?: bigint | number;
  allowSiblings?: boolean;
  finishedStep?: boolean;
  waitFor?: SignalWaitInput;
  readSignal?: bigint | number;
  archive?: Uint8Array;
  detached?: boolean;
  recovers?: boolean;
}

export interface SignalWaitInput {
  name?: string;
  timeout?: Duration;
  endTime?: Date;
  state?: "STATE_WAITING" | "STATE_SIGNALLED" | "STATE_TIMED_OUT";
  otherNames?: string[];
}

export interface ReadArchiveRequest {
  lease?: bigint | number;
  offset?: bigint | number;
  ofFailure?: boolean;
}

export interface ListResultsRequest {
  lease?: bigint | number;
  job?: JobIdInput;
  after?: bigint | number;
  pageSize?: number;
  join?: JoinInput;
}

export interface JobIdInput {
  queue?: string;
  id?: bigint | number;
}

export interface JoinInput {
  missing?: bigint | number;
  needed?: bigint | number;
  lost?: bigint | number;
  allowFailures?: boolean;
  badBefore?: bigint | number;
  skippedBefore?: bigint | number;
  hasSiblings?: boolean;
}

export interface SendSignalRequest {
  queue?: string;
  id?: bigint | number;
  key?: string;
  name?: string;
  body?: Uint8Array;
  text?: string;
  oneTimeName?: string;
  keyScope?: string;
  task?: string;
  topics?: string[];
  dryRun?: boolean;
}

export interface ChangeFlowRequest {
  queue?: string;
  id?: bigint | number;
  key?: string;
  action?: "ACTION_CANCEL" | "ACTION_RETRY" | "ACTION_RESTART" | "ACTION_RESUME";
  pageToken?: string;
  keyScope?: string;
  task?: string;
  topics?: string[];
  dryRun?: boolean;
}

export interface SetQueueRequest {
  queue?: string;
  paused?: boolean;
  leaseDuration?: Duration;
  maxAttempts?: number;
  policy?: PolicyInput;
  mustExist?: boolean;
  mustBeNew?: boolean;
  annotations?: Record<string, string>;
  removeAnnotations?: string[];
  onFailure?: Record<string, boolean>;
  asOverride?: boolean;
  clearOverrides?: string[];
  taskAttempts?: Record<string, number>;
  defaultAttempts?: boolean;
  overrideDeclared?: boolean;
  undoes?: Record<string, boolean>;
  removeUndoes?: string[];
}

export interface PolicyInput {
  maxItems?: bigint | number;
  maxBytes?: bigint | number;
  maxLeased?: number;
  maxPerHour?: number;
  maxLeasedPerGroup?: number;
  retryDelay?: Duration;
  maxRetryDelay?: Duration;
  retryJitter?: boolean;
  keepKeys?: Duration;
  keepDead?: Duration;
  rate?: RateInput;
  maxAge?: Duration;
  maxIdle?: Duration;
  keyWindow?: Duration;
  deadQueue?: string;
  ratePerGroup?: RateInput;
  exemptWakes?: boolean;
  keepArguments?: boolean;
}

export interface RateInput {
  count?: number;
  period?: Duration;
  burst?: number;
}

export interface GetQueueRequest {
  queue?: string;
}

export interface DeleteQueueRequest {
  queue?: string;
}

export interface ListQueuesRequest {
  prefix?: string;
  pageSize?: number;
  pageToken?: string;
}

export interface ListItemsRequest {
  queue?: string;
  state?: "STATE_READY" | "STATE_LEASED" | "STATE_DELAYED" | "STATE_DEAD";
  pageSize?: number;
  pageToken?: string;
  asText?: boolean;
}

export interface GetJobRequest {
  queue?: string;
  id?: bigint | number;
  key?: string;
  keyScope?: string;
  task?: string;
  topics?: string[];
  wait?: Duration;
  asText?: boolean;
}

export interface GetItemRequest {
  queue?: string;
  id?: bigint | number;
  key?: string;
  asText?: boolean;
  keyScope?: string;
}

export interface FindItemsRequest {
  queue?: string;
  filter?: ItemFilterInput;
  pageSize?: number;
  pageToken?: string;
  asText?: boolean;
  idsOnly?: boolean;
  withPlaces?: boolean;
}

export interface ItemFilterInput {
  states?: ("STATE_READY" | "STATE_LEASED" | "STATE_DELAYED" | "STATE_DEAD")[];
  group?: string;
  key?: string;
  error?: string;
  errorPattern?: string;
  headers?: Record<string, string>;
  sinceTime?: Date;
  beforeTime?: Date;
  cause?: "CAUSE_FAILED" | "CAUSE_EXPIRED" | "CAUSE_CANCELLED";
  sourceQueue?: string;
  sourceIds?: (bigint | number)[];
  task?: string;
  body?: string;
  parent?: JobIdInput;
  hasChildren?: boolean;
}

export interface ChangeJobsRequest {
  queue?: string;
  change?: "CHANGE_RETRY" | "CHANGE_RETRY_NOW" | "CHANGE_CANCEL" | "CHANGE_REMOVE" | "CHANGE_MOVE";
  filter?: ItemFilterInput;
  ids?: (bigint | number)[];
  dryRun?: boolean;
  pageToken?: string;
  toQueue?: string;
  mode?: "RETRY_MODE_RESUME" | "RETRY_MODE_RESTART";
  failedOnly?: boolean;
  withDescendants?: boolean;
  withoutLetters?: boolean;
  limit?: bigint | number;
}

export interface ChangeItemsRequest {
  queue?: string;
  action?: "ACTION_RETRY" | "ACTION_RETRY_NOW" | "ACTION_CANCEL" | "ACTION_REMOVE";
  ids?: (bigint | number)[];
  states?: ("STATE_READY" | "STATE_LEASED" | "STATE_DELAYED" | "STATE_DEAD")[];
  beforeLease?: bigint | number;
  mode?: "RETRY_MODE_RESUME" | "RETRY_MODE_RESTART";
  failedOnly?: boolean;
}

export interface GetKeyRequest {
  queue?: string;
  key?: string;
  keyScope?: string;
}

export interface FreeKeyRequest {
  queue?: string;
  key?: string;
  oldest?: boolean;
  keyScope?: string;
}

export interface RemoveItemsRequest {
  queue?: string;
  ids?: (bigint | number)[];
  state?: "STATE_READY" | "STATE_LEASED" | "STATE_DELAYED" | "STATE_DEAD";
  key?: string;
}

export interface RetryItemsRequest {
  queue?: string;
  ids?: (bigint | number)[];
}

export interface MoveItemsRequest {
  queue?: string;
  toQueue?: string;
  pageSize?: number;
  pageToken?: string;
  withDelayed?: boolean;
}

export interface MoveItemsByIdRequest {
  queue?: string;
  toQueue?: string;
  ids?: (bigint | number)[];
  mode?: "RETRY_MODE_RESUME" | "RETRY_MODE_RESTART";
}

export interface SetScheduleRequest {
  schedule?: ScheduleInput;
}

export interface ScheduleInput {
  queue?: string;
  name?: string;
  cron?: string;
  timeZone?: string;
  item?: NewItemInput;
  nextTime?: Date;
  lastTime?: Date;
  skipped?: bigint | number;
  lastSkippedTime?: Date;
}

export interface DeleteScheduleRequest {
  queue?: string;
  name?: string;
}

export interface ListSchedulesRequest {
  queue?: string;
  pageSize?: number;
  pageToken?: string;
  asText?: boolean;
}

export interface SubscribeRequest {
  subscription?: SubscriptionInput;
}

export interface SubscriptionInput {
  queue?: string;
  pattern?: string;
  lossy?: boolean;
}

export interface UnsubscribeRequest {
  queue?: string;
  pattern?: string;
}

export interface ListSubscriptionsRequest {
  queue?: string;
  topic?: string;
  pageSize?: number;
  pageToken?: string;
}

export interface DeclareRequest {
  app?: string;
  language?: string;
  mode?: "MODE_STORE" | "MODE_PRUNE" | "MODE_CHECK" | "MODE_WORK" | "MODE_WATCH" | "MODE_LEAVE";
  queues?: SetQueueRequest[];
  schedules?: ScheduleInput[];
  subscriptions?: SubscriptionInput[];
  tasks?: DeclaredTaskInput[];
  serves?: string[];
  worker?: string;
  renewal?: string;
}

export interface DeclaredTaskInput {
  name?: string;
  queue?: string;
  onFailure?: boolean;
  maxAttempts?: number;
  handlesEvents?: boolean;
  onlySent?: boolean;
  undoes?: boolean;
}

export interface CheckReleaseRequest {
  release?: string;
}

export interface StatusResponse {
  replica: number;
  incarnation: bigint;
  status: string;
  statusMs: bigint;
  view?: View;
  promised: string;
  serving: boolean;
  whyNot: string;
  servingMs: bigint;
  delivered: bigint;
  committed: bigint;
  durable: bigint;
  ordered: bigint;
  sequence: bigint;
  openCalls: bigint;
  durability: string;
  peers: Peer[];
  reason: string;
  rejects: string;
  security?: Security;
  usage?: Usage;
  configuration?: Configuration;
  comparison?: Comparison;
  upgrade?: Upgrade;
  clusterName: string;
}

export interface View {
  number: string;
  members: Member[];
  start: bigint;
  passive: number[];
}

export interface Member {
  replica: number;
  incarnation: bigint;
}

export interface Peer {
  replica: number;
  incarnation: bigint;
  unheardMs?: bigint;
  hears: number[];
  suspected: string;
  delivered: bigint;
  roundTripUs: bigint;
  clockOffsetMs?: bigint;
  datagramLimitBytes?: number;
  offloadFails: boolean;
  diskIsShort: boolean;
}

export interface Security {
  tls: string;
  certificateExpires: bigint;
  callersHash: string;
  clusterKeys: string[];
  warnings: string[];
  fileErrors: string[];
}

export interface Usage {
  memoryBytes: bigint;
  itemsMemoryBytes: bigint;
  itemsMemoryLimitBytes: bigint;
  diskSizeBytes: bigint;
  diskFreeBytes: bigint;
  diskReserveBytes: bigint;
  diskIsShort: boolean;
  bodyBytes: bigint;
  looseBytes: bigint;
  missingBodies: bigint;
  missingBytes: bigint;
  lostBodies: bigint;
  copyPercent?: number;
  snapshotPercent?: number;
  backupPercent?: number;
  checkPercent?: number;
  damagedBodies: bigint;
  disksRefusePushes?: boolean;
  memoryHolder?: Holder;
  diskHolder?: Holder;
  disksLowerLimit: boolean;
  resources: Resource[];
  idempotencyWindowMs?: bigint;
}

export interface Holder {
  totalBytes: bigint;
  queueBytes: bigint;
  queue: string;
  state: string;
  paused: boolean;
  smallQueuesFit: boolean;
  prefix: string;
  prefixBytes: bigint;
  parentId: bigint;
  parentBytes: bigint;
  heldFor: string;
}

export interface Resource {
  name: string;
  ofCallers: boolean;
  used: bigint;
  limit: bigint;
  refused: bigint;
  holders: Holding[];
}

export interface Holding {
  holder: string;
  hidden: boolean;
  held: bigint;
  quota: bigint;
}

export interface Configuration {
  number: bigint;
  inForce: boolean;
  places: Place[];
}

export interface Place {
  replica: number;
  address: string;
  endpoint: string;
  role: string;
  incarnation: bigint;
  state: string;
  percent?: number;
}

export interface Comparison {
  whyNot: string;
  begun: bigint;
  ended: bigint;
  noMajority: boolean;
  standings: Standing[];
}

export interface Standing {
  replica: number;
  agreedIn: bigint;
  differences: bigint;
  differedSinceStart: boolean;
}

export interface Upgrade {
  activeVersion: string;
  targetVersion: string;
  holds: boolean;
  waitingFor: number[];
}

export interface PushResponse {
  ids: bigint[];
  sequence: bigint;
  duplicate: boolean;
}

export interface PublishResponse {
  stored: number;
  sequence: bigint;
  duplicate: boolean;
  dropped: number;
}

export interface CommitResponse {
  skipped: number;
  duplicate: boolean;
  sequence: bigint;
  ids: bigint[];
  stored: number;
  dropped: number;
}

export interface ReceiveResponse {
  items: Item[];
  sequence: bigint;
  lost: bigint[];
  acksDone: boolean;
}

export interface Item {
  id: bigint;
  lease: bigint;
  queue: string;
  body: Uint8Array;
  text?: string;
  headers: Record<string, string>;
  attempts: number;
  lastError: string;
  timeLeft?: number;
  pushTime?: Date;
  state: "STATE_READY" | "STATE_LEASED" | "STATE_DELAYED" | "STATE_DEAD";
  bodyLost: boolean;
  group: string;
  dueTime?: Date;
  priority: number;
  key: string;
  replace: boolean;
  expireTime?: Date;
  worker: string;
  waitsFor: bigint;
  topic: string;
  firstTime?: Date;
  source?: Source;
  moveTime?: Date;
  suspect: boolean;
  maxAttempts?: number;
  task: string;
  saved?: Saved;
  child: boolean;
  parent?: JobId;
  failure?: Failure;
  keyScope: string;
  removeTime?: Date;
  handler?: "HANDLER_PENDING" | "HANDLER_SUCCEEDED" | "HANDLER_FAILED";
  outdated: boolean;
}

export interface Source {
  queue: string;
  id: bigint;
  attempts: number;
}

export interface Saved {
  version: bigint;
  checkpoint: Uint8Array;
  progress?: Progress;
  children?: Children;
  wait?: bigint;
  signals: Signal[];
  waitFor?: SignalWait;
  archiveBytes: bigint;
}

export interface Progress {
  done: bigint;
  total: bigint;
}

export interface Children {
  live: bigint;
  done: bigint;
  dead: bigint;
  removed: bigint;
  skipped: bigint;
}

export interface Signal {
  number: bigint;
  name: string;
  body: Uint8Array;
  sender: string;
  sendTime?: Date;
}

export interface SignalWait {
  name: string;
  timeout?: number;
  endTime?: Date;
  state?: "STATE_WAITING" | "STATE_SIGNALLED" | "STATE_TIMED_OUT";
  otherNames: string[];
}

export interface JobId {
  queue: string;
  id: bigint;
}

export interface Failure {
  queue: string;
  id: bigint;
  task: string;
  cause?: "CAUSE_FAILED" | "CAUSE_EXPIRED" | "CAUSE_CANCELLED";
  error: string;
  attempts: number;
  key: string;
  checkpoint: Uint8Array;
  archiveBytes: bigint;
}

export interface AckResponse {
  lost: bigint[];
  sequence: bigint;
  duplicate: boolean;
}

export interface RenewResponse {
  lost: bigint[];
  sequence: bigint;
}

export interface CheckLeasesResponse {
  cancelled: bigint[];
  lost: bigint[];
}

export interface ReleaseResponse {
  lost: bigint[];
  sequence: bigint;
}

export interface AddTracebacksResponse {
  sequence: bigint;
}

export interface SaveResponse {
  children?: Children;
  sequence: bigint;
  duplicate: boolean;
  waits: boolean;
}

export interface ReadArchiveResponse {
  data: Uint8Array;
  sequence: bigint;
}

export interface ListResultsResponse {
  results: ChildResult[];
  more: boolean;
  children?: Children;
  sequence: bigint;
  firstFailure?: Failure;
  verdict?: Verdict;
}

export interface ChildResult {
  number: bigint;
  body: Uint8Array;
  bodyLost: boolean;
}

export interface Verdict {
  bad: bigint;
  skipped: bigint;
  failed: bigint;
  excused: bigint;
  error: string;
}

export interface SendSignalResponse {
  id: bigint;
  endedWait: boolean;
  sequence: bigint;
  duplicate: boolean;
}

export interface ChangeFlowResponse {
  jobs: bigint;
  descendants: bigint;
  unreached: bigint;
  gone: bigint;
  nextPageToken: string;
  sequence: bigint;
  skipped: bigint;
  leftDead: LeftDead[];
  ids: bigint[];
}

export interface LeftDead {
  reason?: "REASON_FLOW_ENDED" | "REASON_OUTDATED" | "REASON_KEY_USED" | "REASON_UNDOES_NOT_SET" | "REASON_NOT_UNDONE" | "REASON_GONE" | "REASON_OUT_OF_REACH";
  count: number;
  id: bigint;
  message: string;
}

export interface SetQueueResponse {
  queue: Queue;
  sequence: bigint;
}

export interface Queue {
  name: string;
  queueId: bigint;
  paused: boolean;
  leaseDuration?: number;
  maxAttempts: number;
  ready: bigint;
  leased: bigint;
  delayed: bigint;
  dead: bigint;
  policy?: Policy;
  bytes: bigint;
  annotations: Record<string, string>;
  children: bigint;
  waitingParents: bigint;
  waitingForSignals: bigint;
  onFailure: string[];
  overrides?: Overrides;
  taskAttempts: Record<string, number>;
  defaultAttempts: boolean;
  undoes: Record<string, boolean>;
}

export interface Policy {
  maxItems?: bigint;
  maxBytes?: bigint;
  maxLeased?: number;
  maxPerHour?: number;
  maxLeasedPerGroup?: number;
  retryDelay?: number;
  maxRetryDelay?: number;
  retryJitter?: boolean;
  keepKeys?: number;
  keepDead?: number;
  rate?: Rate;
  maxAge?: number;
  maxIdle?: number;
  keyWindow?: number;
  deadQueue?: string;
  ratePerGroup?: Rate;
  exemptWakes?: boolean;
  keepArguments?: boolean;
}

export interface Rate {
  count: number;
  period: number;
  burst: number;
}

export interface Overrides {
  settings: string[];
  paused: boolean;
  leaseDuration?: number;
  maxAttempts: number;
  policy?: Policy;
}

export interface GetQueueResponse {
  queue: Queue;
  sequence: bigint;
}

export interface DeleteQueueResponse {
  sequence: bigint;
}

export interface ListQueuesResponse {
  queues: Queue[];
  nextPageToken: string;
  sequence: bigint;
}

export interface ListItemsResponse {
  items: Item[];
  nextPageToken: string;
  sequence: bigint;
}

export interface GetJobResponse {
  state: "STATE_READY" | "STATE_RUNNING" | "STATE_DELAYED" | "STATE_WAITING" | "STATE_DEAD" | "STATE_DONE" | "STATE_GONE";
  id: bigint;
  item?: Item;
  result?: JobResult;
  progress?: Progress;
  error: string;
  sequence: bigint;
}

export interface JobResult {
  json: string;
  task: string;
  typed: string;
  lost: boolean;
}

export interface GetItemResponse {
  item: Item;
  sequence: bigint;
}

export interface FindItemsResponse {
  items: Item[];
  nextPageToken: string;
  sequence: bigint;
  ids: bigint[];
  nextLease: bigint;
  places: GroupPlace[];
}

export interface GroupPlace {
  behind: bigint;
  turn: bigint;
}

export interface ChangeJobsResponse {
  found: bigint;
  changed: bigint;
  leftOut: LeftOut[];
  skipped: bigint;
  leftDead: LeftDead[];
  nextPageToken: string;
  startToken: string;
  parents: bigint;
  descendants: bigint;
  sleeping: bigint;
  keyOwners: string[];
  freedKeys?: bigint;
  sequence: bigint;
  letters: bigint;
}

export interface LeftOut {
  why: "WHY_CANCELLED" | "WHY_EXPIRED" | "WHY_ERROR_NOT_KEPT" | "WHY_HANDLER" | "WHY_WAITING" | "WHY_IN_FLOW" | "WHY_NO_SOURCE" | "WHY_NO_SUCH_JOB" | "WHY_UNCHANGED" | "WHY_NOT_ALLOWED" | "WHY_LETTERS_HIDDEN" | "WHY_REMOVED" | "WHY_SETTLING" | "WHY_OUT_OF_REACH" | "WHY_MUST_GO_BACK";
  count: bigint;
  message: string;
}

export interface ChangeItemsResponse {
  changed: number;
  sequence: bigint;
  skipped: number;
  leftDead: LeftDead[];
}

export interface GetKeyResponse {
  taken: boolean;
  sequence: bigint;
  holder: bigint;
  keptFor?: number;
}

export interface FreeKeyResponse {
  freed: boolean;
  sequence: bigint;
  count: number;
}

export interface RemoveItemsResponse {
  removed: number;
  sequence: bigint;
}

export interface RetryItemsResponse {
  retried: number;
  sequence: bigint;
  skipped: number;
  leftDead: LeftDead[];
}

export interface MoveItemsResponse {
  moved: number;
  sequence: bigint;
  stayed: number;
  nextPageToken: string;
  skipped: number;
  leftDead: LeftDead[];
}

export interface MoveItemsByIdResponse {
  moved: number;
  sequence: bigint;
  skipped: number;
  leftDead: LeftDead[];
}

export interface SetScheduleResponse {
  schedule?: Schedule;
  sequence: bigint;
}

export interface Schedule {
  queue: string;
  name: string;
  cron: string;
  timeZone: string;
  item?: NewItem;
  nextTime?: Date;
  lastTime?: Date;
  skipped: bigint;
  lastSkippedTime?: Date;
}

export interface NewItem {
  body: Uint8Array;
  text: string;
  headers: Record<string, string>;
  group: string;
  delay?: number;
  dueTime?: Date;
  priority: number;
  key: string;
  ttl?: number;
  replace: boolean;
  keyScope: string;
  maxAge?: number;
  keepKey?: number;
  keyWindow?: number;
  onFailure: boolean;
  maxDelay?: number;
}

export interface DeleteScheduleResponse {
  sequence: bigint;
}

export interface ListSchedulesResponse {
  schedules: Schedule[];
  nextPageToken: string;
  sequence: bigint;
}

export interface SubscribeResponse {
  created: boolean;
  sequence: bigint;
  warning: string;
}

export interface UnsubscribeResponse {
  removed: boolean;
  sequence: bigint;
}

export interface ListSubscriptionsResponse {
  subscriptions: Subscription[];
  nextPageToken: string;
  sequence: bigint;
}

export interface Subscription {
  queue: string;
  pattern: string;
  lossy: boolean;
}

export interface DeclareResponse {
  notices: Notice[];
  differences: Difference[];
  held: string[];
  renewal: string;
  renewAfter?: number;
  sequence: bigint;
}

export interface Notice {
  level: "LEVEL_INFO" | "LEVEL_WARNING" | "LEVEL_ERROR";
  text: string;
}

export interface Difference {
  queue: string;
  kind: "KIND_MISSING" | "KIND_DIFFERS" | "KIND_OVERRIDDEN" | "KIND_UNDECLARED";
  drift: boolean;
  text: string;
}

export interface CheckReleaseResponse {
}
