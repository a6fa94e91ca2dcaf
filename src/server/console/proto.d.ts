// Generated from proto/ by clients/python/tools/generate.py. Do not edit.

declare namespace Queues {
  interface Responses { Push: PushResponse; Publish: PublishResponse; Commit: CommitResponse; Receive: ReceiveResponse; Ack: AckResponse; Renew: RenewResponse; CheckLeases: CheckLeasesResponse; Release: ReleaseResponse; AddTracebacks: AddTracebacksResponse; Save: SaveResponse; ReadArchive: ReadArchiveResponse; ListResults: ListResultsResponse; SendSignal: SendSignalResponse; ChangeFlow: ChangeFlowResponse; SetQueue: SetQueueResponse; GetQueue: GetQueueResponse; DeleteQueue: DeleteQueueResponse; ListQueues: ListQueuesResponse; ListItems: ListItemsResponse; GetJob: GetJobResponse; GetItem: GetItemResponse; FindItems: FindItemsResponse; ChangeJobs: ChangeJobsResponse; ChangeItems: ChangeItemsResponse; GetKey: GetKeyResponse; FreeKey: FreeKeyResponse; RemoveItems: RemoveItemsResponse; RetryItems: RetryItemsResponse; MoveItems: MoveItemsResponse; MoveItemsById: MoveItemsByIdResponse; SetSchedule: SetScheduleResponse; DeleteSchedule: DeleteScheduleResponse; ListSchedules: ListSchedulesResponse; Subscribe: SubscribeResponse; Unsubscribe: UnsubscribeResponse; ListSubscriptions: ListSubscriptionsResponse; Declare: DeclareResponse; CheckRelease: CheckReleaseResponse }
  interface PushResponse { ids: [string, ...string[]]; sequence?: string; duplicate?: boolean }
  interface PublishResponse { stored?: number; sequence?: string; duplicate?: boolean; dropped?: number }
  interface CommitResponse { skipped?: number; duplicate?: boolean; sequence?: string; ids?: string[]; stored?: number; dropped?: number }
  interface ReceiveResponse { items?: Item[]; sequence?: string; lost?: string[]; acksDone?: boolean }
  interface Item { id: string; lease?: string; queue?: string; body?: string; text?: string; headers?: Record<string, string>; attempts?: number; lastError?: string; timeLeft?: string; pushTime?: string; state: string; bodyLost?: boolean; group?: string; dueTime?: string; priority?: number; key?: string; replace?: boolean; expireTime?: string; worker?: string; waitsFor?: string; topic?: string; firstTime?: string; source?: Source; moveTime?: string; suspect?: boolean; maxAttempts?: number; task?: string; saved?: Saved; child?: boolean; parent?: JobId; failure?: Failure; keyScope?: string; removeTime?: string; handler?: string; outdated?: boolean }
  interface Source { queue: string; id: string; attempts?: number }
  interface Saved { version?: string; checkpoint?: string; progress?: Progress; children?: Children; wait?: string; signals?: Signal[]; waitFor?: SignalWait; archiveBytes?: string }
  interface Progress { done?: string; total?: string }
  interface Children { live?: string; done?: string; dead?: string; removed?: string; skipped?: string }
  interface Signal { number: string; name: string; body?: string; sender?: string; sendTime?: string }
  interface SignalWait { name?: string; timeout?: string; endTime?: string; state?: string; otherNames?: string[] }
  interface JobId { queue: string; id: string }
  interface Failure { queue?: string; id?: string; task?: string; cause?: string; error?: string; attempts?: number; key?: string; checkpoint?: string; archiveBytes?: string }
  interface AckResponse { lost?: string[]; sequence?: string; duplicate?: boolean }
  interface RenewResponse { lost?: string[]; sequence?: string }
  interface CheckLeasesResponse { cancelled?: string[]; lost?: string[] }
  interface ReleaseResponse { lost?: string[]; sequence?: string }
  interface AddTracebacksResponse { sequence?: string }
  interface SaveResponse { children?: Children; sequence?: string; duplicate?: boolean; waits?: boolean }
  interface ReadArchiveResponse { data?: string; sequence?: string }
  interface ListResultsResponse { results?: ChildResult[]; more?: boolean; children?: Children; sequence?: string; firstFailure?: Failure; verdict?: Verdict }
  interface ChildResult { number: string; body?: string; bodyLost?: boolean }
  interface Verdict { bad?: string; skipped?: string; failed?: string; excused?: string; error?: string }
  interface SendSignalResponse { id: string; endedWait?: boolean; sequence?: string; duplicate?: boolean }
  interface ChangeFlowResponse { jobs?: string; descendants?: string; unreached?: string; gone?: string; nextPageToken?: string; sequence?: string; skipped?: string; leftDead?: LeftDead[]; ids?: string[] }
  interface LeftDead { reason?: string; count?: number; id?: string; message?: string }
  interface SetQueueResponse { queue: Queue; sequence?: string }
  interface Queue { name: string; queueId?: string; paused?: boolean; leaseDuration?: string; maxAttempts?: number; ready?: string; leased?: string; delayed?: string; dead?: string; policy?: Policy; bytes?: string; annotations?: Record<string, string>; children?: string; waitingParents?: string; waitingForSignals?: string; onFailure?: string[]; overrides?: Overrides; taskAttempts?: Record<string, number>; defaultAttempts?: boolean; undoes?: Record<string, boolean> }
  interface Policy { maxItems?: string; maxBytes?: string; maxLeased?: number; maxPerHour?: number; maxLeasedPerGroup?: number; retryDelay?: string; maxRetryDelay?: string; retryJitter?: boolean; keepKeys?: string; keepDead?: string; rate?: Rate; maxAge?: string; maxIdle?: string; keyWindow?: string; deadQueue?: string; ratePerGroup?: Rate; exemptWakes?: boolean; keepArguments?: boolean }
  interface Rate { count: number; period: string; burst?: number }
  interface Overrides { settings?: string[]; paused?: boolean; leaseDuration?: string; maxAttempts?: number; policy?: Policy }
  interface GetQueueResponse { queue: Queue; sequence?: string }
  interface DeleteQueueResponse { sequence?: string }
  interface ListQueuesResponse { queues?: Queue[]; nextPageToken?: string; sequence?: string }
  interface ListItemsResponse { items?: Item[]; nextPageToken?: string; sequence?: string }
  interface GetJobResponse { state: string; id?: string; item?: Item; result?: JobResult; progress?: Progress; error?: string; sequence?: string }
  interface JobResult { json?: string; task?: string; typed?: string; lost?: boolean }
  interface GetItemResponse { item: Item; sequence?: string }
  interface FindItemsResponse { items?: Item[]; nextPageToken?: string; sequence?: string; ids?: string[]; nextLease?: string; places?: GroupPlace[] }
  interface GroupPlace { behind?: string; turn?: string }
  interface ChangeJobsResponse { found?: string; changed?: string; leftOut?: LeftOut[]; skipped?: string; leftDead?: LeftDead[]; nextPageToken?: string; startToken?: string; parents?: string; descendants?: string; sleeping?: string; keyOwners?: string[]; freedKeys?: string; sequence?: string; letters?: string }
  interface LeftOut { why: string; count?: string; message: string }
  interface ChangeItemsResponse { changed?: number; sequence?: string; skipped?: number; leftDead?: LeftDead[] }
  interface GetKeyResponse { taken?: boolean; sequence?: string; holder?: string; keptFor?: string }
  interface FreeKeyResponse { freed?: boolean; sequence?: string; count?: number }
  interface RemoveItemsResponse { removed?: number; sequence?: string }
  interface RetryItemsResponse { retried?: number; sequence?: string; skipped?: number; leftDead?: LeftDead[] }
  interface MoveItemsResponse { moved?: number; sequence?: string; stayed?: number; nextPageToken?: string; skipped?: number; leftDead?: LeftDead[] }
  interface MoveItemsByIdResponse { moved?: number; sequence?: string; skipped?: number; leftDead?: LeftDead[] }
  interface SetScheduleResponse { schedule?: Schedule; sequence?: string }
  interface Schedule { queue?: string; name: string; cron: string; timeZone?: string; item?: NewItem; nextTime?: string; lastTime?: string; skipped?: string; lastSkippedTime?: string }
  interface NewItem { body?: string; text?: string; headers?: Record<string, string>; group?: string; delay?: string; dueTime?: string; priority?: number; key?: string; ttl?: string; replace?: boolean; keyScope?: string; maxAge?: string; keepKey?: string; keyWindow?: string; onFailure?: boolean; maxDelay?: string }
  interface DeleteScheduleResponse { sequence?: string }
  interface ListSchedulesResponse { schedules?: Schedule[]; nextPageToken?: string; sequence?: string }
  interface SubscribeResponse { created?: boolean; sequence?: string; warning?: string }
  interface UnsubscribeResponse { removed?: boolean; sequence?: string }
  interface ListSubscriptionsResponse { subscriptions?: Subscription[]; nextPageToken?: string; sequence?: string }
  interface Subscription { queue?: string; pattern: string; lossy?: boolean }
  interface DeclareResponse { notices?: Notice[]; differences?: Difference[]; held?: string[]; renewal?: string; renewAfter?: string; sequence?: string }
  interface Notice { level: string; text: string }
  interface Difference { queue: string; kind: string; drift?: boolean; text: string }
  interface CheckReleaseResponse {  }
}

declare namespace Monitor {
  interface Responses { GetOverview: GetOverviewResponse; ListQueueStatuses: ListQueueStatusesResponse; GetQueueReport: GetQueueReportResponse; ListWorkers: ListWorkersResponse; ListTasks: ListTasksResponse; ListActions: ListActionsResponse; SearchQueues: SearchQueuesResponse; ListEvents: ListEventsResponse; ListResources: ListResourcesResponse }
  interface GetOverviewResponse { time_ms: number; cluster: string; version: string; replica: number; serving: boolean; reason: string; why_not: string; serving_ms: number; majority: number; caller: CallerInfo; warnings: string[]; fullness: Fullness; replicas: ReplicaStatus[]; totals: Totals; history: History; queues: QueueStatus[]; more_queues: boolean; events: Event[]; findings: [Finding, ...Finding[]]; queue_findings: QueueFinding[] }
  interface CallerInfo { name: string; admin: boolean; push: boolean }
  interface Fullness { memory_bytes: number; memory_limit_bytes: number; disk_size_bytes: number; disk_free_bytes: number; disk_reserve_bytes: number; full: string; seconds_until_full?: number; idempotency_window_ms?: number }
  interface ReplicaStatus { id: number; state: string; state_ms: number; detail: string; behind: number; copy_percent?: number; disk_free_bytes?: number; disk_is_short: boolean }
  interface Totals { queues: number; ready: number; leased: number; delayed: number; dead: number; in_per_second: number; out_per_second: number; failed_per_second: number; partial: boolean }
  interface History { end_time_ms: number; step_ms: number; ready: number[]; in_per_second: number[]; out_per_second: number[]; failed_per_second: number[]; slowest_call_ms: number[] }
  interface QueueStatus { name: string; ready: number; leased: number; delayed: number; dead: number; bytes: number; paused: boolean; oldest_ms?: number; in_per_second: number; out_per_second: number; failed_per_second: number; workers: number; asked_ms?: number; hindrance: string; at_limit: boolean; trend: number[]; may: QueueRights; blocked_group?: BlockedGroup; waiting_parents: number; waiting_for_signals: number; stall?: Stall; demand: number; dead_letters: number }
  interface QueueRights { push: boolean; read: boolean; manage: boolean; signal: boolean }
  interface BlockedGroup { group: string; item_id: number; oldest_ms: number }
  interface Stall { cause: string; item_id: number; waits_for: string; advice: string }
  interface Event { time_ms: number; kind: string; text: string; queue: string; replica?: number }
  interface Finding { severity: string; kind: string; headline: string; advice: string }
  interface QueueFinding { severity: string; kind: string; headline: string; advice: string; queue: string; note: string; rank: number; item_id: number; schedule: string }
  interface ListQueueStatusesResponse { queues: QueueStatus[]; next_after: string; serving: boolean; findings: QueueFinding[] }
  interface GetQueueReportResponse { time_ms: number; serving: boolean; queue: QueueStatus; history: History; errors: ErrorGroup[]; dead_examined: number; events: Event[]; available: number; dead_letters: DeadLetters[]; findings: QueueFinding[] }
  interface ErrorGroup { error: string; count: number; ids: number[]; pattern: string }
  interface DeadLetters { queue: string; source_queue: string; count: number; errors: ErrorGroup[]; may_retry: boolean }
  interface ListWorkersResponse { time_ms: number; serving: boolean; workers: WorkerStatus[]; partial: boolean }
  interface WorkerStatus { name: string; queues: string[]; asked_ms?: number; leased: number; items: HeldItem[] }
  interface HeldItem { queue: string; id: number; held_ms: number; attempts: number }
  interface ListTasksResponse { time_ms: number; serving: boolean; enabled: boolean; tasks: TaskStatus[]; partial: boolean; since_time_ms: number; before_time_ms: number; history_start_time_ms: number; step_ms: number; gaps: TaskGap[]; may_list_subscriptions: boolean }
  interface TaskStatus { queue: string; task: string; ready: number; leased: number; delayed: number; dead: number; figures: TaskFigures; history: TaskHistory; changes: TaskChange[]; dead_letters: number; failing: boolean }
  interface TaskFigures { done: number; failed: number; died: number; wait_median_ms?: number; wait_p99_ms?: number; run_median_ms?: number; run_p99_ms?: number; error: string; error_count: number }
  interface TaskHistory { done: number[]; failed: number[]; wait_median_ms: number[]; wait_p99_ms: number[]; run_median_ms: number[]; run_p99_ms: number[] }
  interface TaskChange { kind: string; time_ms: number; before: TaskFigures; after: TaskFigures }
  interface TaskGap { start_time_ms: number; end_time_ms: number; late: boolean }
  interface ListActionsResponse { actions: QueueAction[]; losses: QueueAction[]; more: boolean; enabled: boolean; deletion?: QueueFinding }
  interface QueueAction { kind: string; queue: string; queue_id: number; count: number; detail: string; caller: string; address: string; time_ms: number; late: boolean; sequence: number; first_position: string; last_position: string; first_id: number; next_id: number; loss: boolean }
  interface SearchQueuesResponse { hits: SearchHit[]; next_page_token: string; partial: boolean; history_time_ms: number; serving: boolean }
  interface SearchHit { queue: string; field: string; stored: number; id: number; state: string; time_ms: number }
  interface ListEventsResponse { events: JobEvent[]; next_page_token: string; end_position: string; start_time_ms: number; gaps: JournalGap[]; enabled: boolean; has_bodies: boolean; serving: boolean; time_ms: number }
  interface JobEvent { position: string; sequence: number; time_ms: number; late: boolean; kind: string; queue: string; id: number; state: string; group: string; key: string; attempt: number; lease: number; worker: string; error: string; headers: Record<string, string>; body_start?: string; to_queue: string; to_id: number; task: string; waited_ms?: number; ran_ms?: number; sender: string; traceback: string }
  interface JournalGap { start_position: string; end_position: string; start_time_ms: number; end_time_ms: number }
  interface ListResourcesResponse { replica: number; resources: Resource[] }
  interface Resource { name: string; of_callers: boolean; used: number; limit: number; refused: number; holders: Holding[] }
  interface Holding { holder: string; hidden: boolean; held: number; quota: number }
}
