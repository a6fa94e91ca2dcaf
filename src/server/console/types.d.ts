// The page's names for the types of proto.d.ts, which is generated. Only the type checker reads the two files.

/** A value, or lists of them to any depth. */
type Nested<Value> = Value | Nested<Value>[];

type State = "ready" | "leased" | "delayed" | "dead";
type Counts = Omit<Monitor.Totals, "queues" | "partial">;

type Status = Monitor.GetOverviewResponse;
type ClusterFinding = Monitor.Finding;
type QueueFinding = Monitor.QueueFinding;
type Replica = Monitor.ReplicaStatus;
type QueueRow = Monitor.QueueStatus;
type Series = Monitor.History;
type Happening = Monitor.Event;
type QueueFacts = Monitor.GetQueueReportResponse;
type ErrorGroup = Monitor.ErrorGroup;
type JournalPage = Monitor.ListEventsResponse;
type JobEvent = Monitor.JobEvent;
type TaskList = Monitor.ListTasksResponse;
type TaskRow = Monitor.TaskStatus;
type WorkerFacts = Monitor.ListWorkersResponse;
type WorkerRow = Monitor.WorkerStatus;
type Resource = Monitor.Resource;

type Item = Queues.Item;
type Settings = Queues.Queue;
type Schedule = Queues.Schedule;
type Answers = Queues.Responses;

/** The content of each file. */
interface Files {
  "status.json": Status;
  "actions.json": Monitor.ListActionsResponse;
  "search.json": Monitor.SearchQueuesResponse;
  "queue.json": QueueFacts;
  "events.json": JournalPage;
  "resources.json": Monitor.ListResourcesResponse;
  "tasks.json": TaskList;
  "workers.json": WorkerFacts;
}
