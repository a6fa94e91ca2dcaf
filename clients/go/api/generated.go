// Code generated from proto/ by clients/python/tools/generate.py. DO NOT EDIT.

package api

import (
	"context"
	"log/slog"
	"time"
)

// Returns the state of this replica, and what it knows of the others. A replica that cannot serve answers this too.
func (c Client) Status(ctx context.Context, request StatusRequest) (*StatusResponse, error) {
	call := Call{Path: "/ftqueue.v1.FTQueueAdmin/Status", Request: &request, Repeatable: true}
	return invoke[StatusResponse](ctx, c, call)
}

// Adds items to a queue, all or none. Creates the queue if there is none.
//
// Errors: RESOURCE_EXHAUSTED (reasons QUEUE_AT_LIMIT, QUEUES_FULL, ITEMS_FULL, STORAGE_FULL), UNAVAILABLE (reason
// CLOCKS_DIFFER), NOT_FOUND (reason QUEUE_NOT_FOUND) with must_exist, and those of every call.
func (c Client) Push(ctx context.Context, request PushRequest) (*PushResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Push", Request: &request, Repeatable: true, Name: &request.Request}
	return invoke[PushResponse](ctx, c, call)
}

// Adds items to every queue that subscribes to a topic, all or none. Only a lossy subscription can go without them. If no
// queue subscribes, the call succeeds and stores nothing.
//
// Errors: FAILED_PRECONDITION (reason TOO_MANY_COPIES), and those of Push.
func (c Client) Publish(ctx context.Context, request PublishRequest) (*PublishResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Publish", Request: &request, Repeatable: true, Name: &request.Request}
	return invoke[PublishResponse](ctx, c, call)
}

// Acks leases and pushes items to any queues or topics, all or nothing. So a pipeline neither loses nor doubles a stage.
//
// Errors: ABORTED (reason LEASE_LOST), FAILED_PRECONDITION (reasons CHILDREN_LIVE, SIBLINGS_NOT_ALLOWED), and those of Push
// and Publish. After a refusal the other leases still count.
func (c Client) Commit(ctx context.Context, request CommitRequest) (*CommitResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Commit", Request: &request, Repeatable: true, Name: &request.Request}
	return invoke[CommitResponse](ctx, c, call)
}

// Leases ready items to the caller. Waits if there are none, also for queues that do not exist yet. If the answer has no
// items, the wait is over: call again.
//
// If the caller is gone when its answer is ready, the items go to other workers at once, and the attempt does not count.
func (c Client) Receive(ctx context.Context, request ReceiveRequest) (*ReceiveResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Receive", Request: &request, Repeatable: true}
	return invoke[ReceiveResponse](ctx, c, call)
}

// Removes items that are done.
func (c Client) Ack(ctx context.Context, request AckRequest) (*AckResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Ack", Request: &request, Repeatable: true, Name: &request.Request}
	return invoke[AckResponse](ctx, c, call)
}

// Starts leases again, for workers that need longer.
func (c Client) Renew(ctx context.Context, request RenewRequest) (*RenewResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Renew", Request: &request, Repeatable: true}
	return invoke[RenewResponse](ctx, c, call)
}

// Tells which of some leases no longer count, as after a cancel. A worker can ask each second while its jobs run: the
// replica answers from its own state, and writes nothing.
func (c Client) CheckLeases(ctx context.Context, request CheckLeasesRequest) (*CheckLeasesResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/CheckLeases", Request: &request, Repeatable: true}
	return invoke[CheckLeasesResponse](ctx, c, call)
}

// Gives leased items back, for another attempt or as dead.
func (c Client) Release(ctx context.Context, request ReleaseRequest) (*ReleaseResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Release", Request: &request, Repeatable: true}
	if isSet(request.IDs) {
		call.Repeatable = false
	}
	return invoke[ReleaseResponse](ctx, c, call)
}

// Adds the tracebacks of failed attempts to the job history. Call it after Release, and let no job wait for it. It is best
// effort: the replicas drop what exceeds their limits. It needs the permission `work`.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) AddTracebacks(ctx context.Context, request AddTracebacksRequest) (*AddTracebacksResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/AddTracebacks", Request: &request, Repeatable: true}
	return invoke[AddTracebacksResponse](ctx, c, call)
}

// Stores a running job's checkpoint and progress, and starts its children, all or nothing. With `wait`, it also ends the
// lease: the job is delivered again once enough children have ended.
//
// While flows hold much of the memory, children get QUEUE_AT_LIMIT too. A refusal for lack of room has the metadata `fits`:
// how many of the first children would fit now. The job can save those, and must then end its attempt.
//
// Errors: ABORTED (reason LEASE_LOST), FAILED_PRECONDITION (reason WRONG_VERSION), and those of Push.
func (c Client) Save(ctx context.Context, request SaveRequest) (*SaveResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Save", Request: &request, Repeatable: true}
	return invoke[SaveResponse](ctx, c, call)
}

// Reads what SaveRequest.archive has stored. Changes nothing. It needs the permission `work`.
//
// Errors: ABORTED (reason LEASE_LOST), DATA_LOSS (reason BODY_LOST), and those of every call.
func (c Client) ReadArchive(ctx context.Context, request ReadArchiveRequest) (*ReadArchiveResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ReadArchive", Request: &request, Repeatable: true}
	return invoke[ReadArchiveResponse](ctx, c, call)
}

// Lists the results that a job's children have returned, by arrival. Changes nothing. A child's result needs the permission
// `read` or `work` on that child's queue. Without it the call gets PERMISSION_DENIED, and the results stay.
//
// Errors: ABORTED (reason LEASE_LOST), NOT_FOUND (reasons QUEUE_NOT_FOUND, ITEM_NOT_FOUND), and those of every call.
func (c Client) ListResults(ctx context.Context, request ListResultsRequest) (*ListResultsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ListResults", Request: &request, Repeatable: true}
	return invoke[ListResultsResponse](ctx, c, call)
}

// Sends a named value to one job. If the job waits for that name, it is delivered again. Otherwise it keeps the signal for a
// later wait. It needs the permission `signal`.
//
// Errors: NOT_FOUND (reasons QUEUE_NOT_FOUND, ITEM_NOT_FOUND), FAILED_PRECONDITION (reason JOB_DEAD),
// RESOURCE_EXHAUSTED (reasons SIGNALS_FULL, ITEMS_FULL), and those of every call.
func (c Client) SendSignal(ctx context.Context, request SendSignalRequest) (*SendSignalResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/SendSignal", Request: &request, Repeatable: false}
	if isSet(request.DryRun) {
		call.Repeatable = true
	}
	if isSet(request.OneTimeName) {
		call.Repeatable = true
	}
	return invoke[SendSignalResponse](ctx, c, call)
}

// Cancels or retries a job by its id or key, also as a dead letter. Its descendants follow in all queues, without the caller.
// Repeat it with its next_page_token until that is empty. It needs the permission `manage` on the queue that has the job.
//
// Errors: NOT_FOUND (reasons QUEUE_NOT_FOUND, ITEM_NOT_FOUND), and those of every call.
func (c Client) ChangeFlow(ctx context.Context, request ChangeFlowRequest) (*ChangeFlowResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ChangeFlow", Request: &request, Repeatable: false}
	if isSet(request.DryRun) {
		call.Repeatable = true
	}
	if isSet(request.PageToken) {
		call.Repeatable = true
	}
	if request.Action == 1 {
		call.Repeatable = true
	}
	return invoke[ChangeFlowResponse](ctx, c, call)
}

// Changes the settings that are given. Creates the queue if there is none.
//
// Errors: RESOURCE_EXHAUSTED (reasons QUEUES_FULL, ITEMS_FULL, ANNOTATIONS_FULL), NOT_FOUND (reason QUEUE_NOT_FOUND) with
// must_exist, ALREADY_EXISTS (reason QUEUE_EXISTS) with must_be_new, and those of every call.
func (c Client) SetQueue(ctx context.Context, request SetQueueRequest) (*SetQueueResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/SetQueue", Request: &request, Repeatable: true}
	if isSet(request.MustBeNew) {
		call.Repeatable = false
	}
	return invoke[SetQueueResponse](ctx, c, call)
}

// Gives one queue, with its annotations. Changes nothing.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) GetQueue(ctx context.Context, request GetQueueRequest) (*GetQueueResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/GetQueue", Request: &request, Repeatable: true}
	return invoke[GetQueueResponse](ctx, c, call)
}

// Deletes a queue with its schedules, its subscriptions and all its items, leased ones too.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) DeleteQueue(ctx context.Context, request DeleteQueueRequest) (*DeleteQueueResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/DeleteQueue", Request: &request, Repeatable: false}
	return invoke[DeleteQueueResponse](ctx, c, call)
}

// Lists queues by name, with their counts.
func (c Client) ListQueues(ctx context.Context, request ListQueuesRequest) (*ListQueuesResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ListQueues", Request: &request, Repeatable: true}
	return invoke[ListQueuesResponse](ctx, c, call)
}

// Lists items by id, in any state. Changes nothing.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) ListItems(ctx context.Context, request ListItemsRequest) (*ListItemsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ListItems", Request: &request, Repeatable: true}
	return invoke[ListItemsResponse](ctx, c, call)
}

// Tells what has become of a job: its state and progress, its result, or why it is dead. It can wait for the job's end.
// Changes nothing. It needs the permission read on the job's queue.
//
// Errors: those of every call. A job or a queue that does not exist is STATE_GONE.
func (c Client) GetJob(ctx context.Context, request GetJobRequest) (*GetJobResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/GetJob", Request: &request, Repeatable: true}
	return invoke[GetJobResponse](ctx, c, call)
}

// Finds one item by its id or its key. Changes nothing.
//
// Errors: NOT_FOUND (reasons QUEUE_NOT_FOUND, ITEM_NOT_FOUND), and those of every call.
func (c Client) GetItem(ctx context.Context, request GetItemRequest) (*GetItemResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/GetItem", Request: &request, Repeatable: true}
	return invoke[GetItemResponse](ctx, c, call)
}

// Lists the items that match a filter, by id. Changes nothing. The called replica searches its own state, while other calls
// go on. It sees all that was answered before the call.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) FindItems(ctx context.Context, request FindItemsRequest) (*FindItemsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/FindItems", Request: &request, Repeatable: true}
	return invoke[FindItemsResponse](ctx, c, call)
}

// Retries, cancels, removes or moves the jobs of a filter, also as dead letters. Their descendants follow in all queues.
// Repeat it with its next_page_token until that is empty. The last response says what it has done, and what it has left out.
//
// It needs the permission `manage`, and for a move those of MoveItems. A filter on more than states, key and cause needs `read`.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), those of MoveItems, and those of every call. What earlier calls did stays.
func (c Client) ChangeJobs(ctx context.Context, request ChangeJobsRequest) (*ChangeJobsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ChangeJobs", Request: &request, Repeatable: false}
	if isSet(request.PageToken) {
		call.Repeatable = true
	}
	if isSet(request.DryRun) {
		call.Repeatable = true
	}
	if request.Change == 4 {
		call.Repeatable = true
	}
	if request.Change == 3 {
		call.Repeatable = true
	}
	return invoke[ChangeJobsResponse](ctx, c, call)
}

// Retries, cancels or removes up to 1,000 items, such as those that FindItems gave.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) ChangeItems(ctx context.Context, request ChangeItemsRequest) (*ChangeItemsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ChangeItems", Request: &request, Repeatable: false}
	if isSet(request.BeforeLease) {
		call.Repeatable = true
	}
	if request.Action == 4 {
		call.Repeatable = true
	}
	if request.Action == 3 {
		call.Repeatable = true
	}
	return invoke[ChangeItemsResponse](ctx, c, call)
}

// Tells whether a key is taken, and by what. Changes nothing.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) GetKey(ctx context.Context, request GetKeyRequest) (*GetKeyResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/GetKey", Request: &request, Repeatable: true}
	return invoke[GetKeyResponse](ctx, c, call)
}

// Frees a key that is kept by Policy.keep_keys or Policy.key_window. Without key_window, an item that still has the key
// goes on holding it.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) FreeKey(ctx context.Context, request FreeKeyRequest) (*FreeKeyResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/FreeKey", Request: &request, Repeatable: false}
	return invoke[FreeKeyResponse](ctx, c, call)
}

// Removes items. One that others wait for is cancelled, and leaves once it is settled. Its descendants leave with it.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) RemoveItems(ctx context.Context, request RemoveItemsRequest) (*RemoveItemsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/RemoveItems", Request: &request, Repeatable: false}
	return invoke[RemoveItemsResponse](ctx, c, call)
}

// Retries dead jobs, each with its whole flow, once that is settled. Their attempts count from 0, and they no longer expire.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) RetryItems(ctx context.Context, request RetryItemsRequest) (*RetryItemsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/RetryItems", Request: &request, Repeatable: false}
	return invoke[RetryItemsResponse](ctx, c, call)
}

// Moves a page of ready items to another queue, or back to the queues in which they died. They become new items there,
// with new ids and no attempts. Integers of QPush stay. A group that runs in order keeps its order: its items stay while
// one of them is leased, or waits for its retry and does not move. A key skips only a dead letter that goes back.
//
// All items for one target move, or none. After an error, those for other targets can have moved.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), RESOURCE_EXHAUSTED (reasons QUEUE_AT_LIMIT, ITEMS_FULL), and those of every
// call.
func (c Client) MoveItems(ctx context.Context, request MoveItemsRequest) (*MoveItemsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/MoveItems", Request: &request, Repeatable: false}
	return invoke[MoveItemsResponse](ctx, c, call)
}

// The same for up to 1,000 ready or delayed items, such as those that FindItems gave. This retries chosen dead letters.
//
// Errors: those of MoveItems.
func (c Client) MoveItemsByID(ctx context.Context, request MoveItemsByIDRequest) (*MoveItemsByIDResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/MoveItemsById", Request: &request, Repeatable: true}
	return invoke[MoveItemsByIDResponse](ctx, c, call)
}

// Creates or replaces a schedule. Creates the queue if there is none. With the same cron and time zone as before, the
// next time stays, so every deployment can repeat this call.
//
// Errors: RESOURCE_EXHAUSTED (reasons SCHEDULES_FULL, QUEUES_FULL, ITEMS_FULL), UNAVAILABLE (reason CLOCKS_DIFFER), and
// those of every call.
func (c Client) SetSchedule(ctx context.Context, request SetScheduleRequest) (*SetScheduleResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/SetSchedule", Request: &request, Repeatable: true}
	return invoke[SetScheduleResponse](ctx, c, call)
}

// Deletes a schedule. Succeeds if there is none.
func (c Client) DeleteSchedule(ctx context.Context, request DeleteScheduleRequest) (*DeleteScheduleResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/DeleteSchedule", Request: &request, Repeatable: true}
	return invoke[DeleteScheduleResponse](ctx, c, call)
}

// Lists the schedules of a queue by name.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) ListSchedules(ctx context.Context, request ListSchedulesRequest) (*ListSchedulesResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ListSchedules", Request: &request, Repeatable: true}
	return invoke[ListSchedulesResponse](ctx, c, call)
}

// Creates or changes a subscription. Creates the queue if there is none. The queue gets what is published from then on.
//
// Errors: RESOURCE_EXHAUSTED (reasons SUBSCRIPTIONS_FULL, QUEUES_FULL, ITEMS_FULL), and those of every call.
func (c Client) Subscribe(ctx context.Context, request SubscribeRequest) (*SubscribeResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Subscribe", Request: &request, Repeatable: true}
	return invoke[SubscribeResponse](ctx, c, call)
}

// Deletes a subscription. The queue keeps its items. Succeeds if there is none.
func (c Client) Unsubscribe(ctx context.Context, request UnsubscribeRequest) (*UnsubscribeResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Unsubscribe", Request: &request, Repeatable: true}
	return invoke[UnsubscribeResponse](ctx, c, call)
}

// Lists the subscriptions of one queue, or of all.
//
// Errors: NOT_FOUND (reason QUEUE_NOT_FOUND), and those of every call.
func (c Client) ListSubscriptions(ctx context.Context, request ListSubscriptionsRequest) (*ListSubscriptionsResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/ListSubscriptions", Request: &request, Repeatable: true}
	return invoke[ListSubscriptionsResponse](ctx, c, call)
}

// Stores the settings, schedules, subscriptions and failure handlers of an app's code, or compares them with the cluster.
// Each queue gets those of the newest release that has a running worker: docs/reference/python-deploys.md has the rules.
//
// It needs the permissions of SetQueue, SetSchedule and Subscribe for what it declares, and changes nothing without them.
// After another error, some of it can be stored. A repeat stores the rest.
//
// Errors: those of these three calls. MODE_WORK gets a notice for a lack of room, instead of an error.
func (c Client) Declare(ctx context.Context, request DeclareRequest) (*DeclareResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/Declare", Request: &request, Repeatable: true}
	return invoke[DeclareResponse](ctx, c, call)
}

// Succeeds if the cluster has finished its upgrade to a release. A library calls it once, before its first other call.
// It needs no permission. The replica answers from its own state, and writes nothing.
//
// Errors: FAILED_PRECONDITION (reason UPGRADE_UNDER_WAY), UNIMPLEMENTED if the replica is older, and those of every call.
func (c Client) CheckRelease(ctx context.Context, request CheckReleaseRequest) (*CheckReleaseResponse, error) {
	call := Call{Path: "/ftqueue.v1.Queues/CheckRelease", Request: &request, Repeatable: true}
	return invoke[CheckReleaseResponse](ctx, c, call)
}

// The request of Status.
type StatusRequest struct {
}

// The state of a replica.
type StatusResponse struct {
	// The replica's id.
	Replica uint32 `wire:"1"`
	// Its incarnation: the number of this run. It rises with every start.
	Incarnation uint64 `wire:"2"`
	// Its state: `new`, `recovering`, `outside`, `catching up`, `changing view`, `installing`, `member`, `leaving`,
	// `left`, `joining` or `removed`.
	Status string `wire:"3"`
	// How long it has been in this state, in milliseconds.
	StatusMs uint64 `wire:"4"`
	// The view that it is a member of, if any.
	View *View `wire:"5"`
	// The highest view number that it promised, as ROUND.PROPOSER; empty for none.
	Promised string `wire:"6"`
	// Whether it can answer calls.
	Serving bool `wire:"7"`
	// If it cannot, why, for people: lower case, no full stop.
	WhyNot string `wire:"8"`
	// How long `serving` has had this value, in milliseconds.
	ServingMs uint64 `wire:"9"`
	// The number of the last log entry that it has applied to its queues. 0 for none, as in the next three fields.
	Delivered uint64 `wire:"10"`
	// The last log entry that a majority has made durable in this view, as far as this replica knows.
	Committed uint64 `wire:"11"`
	// The last log entry that is durable at this replica.
	Durable uint64 `wire:"12"`
	// The last entry of its log.
	Ordered uint64 `wire:"13"`
	// The `sequence` of the last call that it executed.
	Sequence uint64 `wire:"14"`
	// How many calls wait for their answers.
	OpenCalls uint64 `wire:"15"`
	// When a write counts as durable: `fsync` or `async`.
	Durability string `wire:"16"`
	// What it knows about the other replicas, in the order of their ids.
	Peers []Peer `wire:"17"`
	// If it cannot answer calls, why, in a word that programs can rely on: `STARTING`, `SHUTTING_DOWN`, `STORAGE_FULL`,
	// `DISK_STALLED`, `FIRST_START`, `RECOVERING`, `NO_MAJORITY`, `CHANGING_VIEW`, `CATCHING_UP`, `NO_VIEW`,
	// `DIVERGED`, `STATE_DIFFERS`, `ID_IN_USE`, `MEMORY_FULL`, `JOINING` or `REMOVED`.
	Reason string `wire:"18"`
	// Why it recently dropped datagrams, if the cause may be a replica with other settings: `unknown_version`,
	// `foreign_cluster`, `unknown_key`, `bad_tag` (another key), `unknown_sender` (not in its --cluster list) or `own_sender`
	// (two replicas have one id). Empty if it dropped none.
	Rejects string `wire:"19"`
	// How it is protected. Replicas without support for TLS do not set it.
	Security *Security `wire:"20"`
	// How full it is. Replicas that keep all bodies in memory do not set it.
	Usage *Usage `wire:"21"`
	// The list of replicas, as far as it knows. A replica that waits to be added does not set it.
	Configuration *Configuration `wire:"22"`
	// Whether the replicas have the same state, as far as it knows.
	Comparison *Comparison `wire:"23"`
	// How far the upgrade to its release is.
	Upgrade *Upgrade `wire:"24"`
	// Its --cluster-name.
	ClusterName string `wire:"25"`
}

// A view: the replicas that take part.
type View struct {
	// Its number, as ROUND.PROPOSER.
	Number string `wire:"1"`
	// Its members, in the order of their ids.
	Members []Member `wire:"2"`
	// The number of its first log entry.
	Start uint64 `wire:"3"`
	// The ids of the members that are slow. They store and ack, but take no turns at ordering calls.
	Passive []uint32 `wire:"4"`
}

// A replica of a view.
type Member struct {
	// The replica's id.
	Replica uint32 `wire:"1"`
	// The incarnation in which it takes part.
	Incarnation uint64 `wire:"2"`
}

// What a replica knows about another one.
type Peer struct {
	// The other replica's id.
	Replica uint32 `wire:"1"`
	// Its incarnation; 0 if it was never heard.
	Incarnation uint64 `wire:"2"`
	// How long ago it was heard, in milliseconds; not set if it never was.
	UnheardMs *uint64 `wire:"3"`
	// The replicas that it says it hears.
	Hears []uint32 `wire:"4"`
	// Why it is suspected; empty if it is not.
	Suspected string `wire:"5"`
	// The number of the last log entry that it has applied to its queues, as it says.
	Delivered uint64 `wire:"6"`
	// How long a datagram to it and back takes, in microseconds.
	RoundTripUs uint64 `wire:"7"`
	// How far its wall clock is ahead of this replica's, in milliseconds; negative if it is behind. Not set while it is not
	// heard.
	ClockOffsetMs *int64 `wire:"8,zigzag"`
	// The largest datagram that this replica sends to it, in bytes. Set only while the network drops datagrams of
	// --max-datagram on that path.
	DatagramLimitBytes *uint32 `wire:"9"`
	// Whether UDP segmentation offload loses datagrams to it, so that this replica sends them one by one.
	OffloadFails bool `wire:"10"`
	// Whether it said last that its disk is short.
	DiskIsShort bool `wire:"11"`
}

// How a replica is protected.
type Security struct {
	// Whether callers use TLS: `off`, `optional` or `required`.
	TLS string `wire:"1"`
	// When its certificate expires, in seconds since 1970; 0 without TLS.
	CertificateExpires uint64 `wire:"2"`
	// The first 16 hexadecimal digits of the SHA-256 of the callers file in force; empty without one.
	CallersHash string `wire:"3"`
	// A fingerprint of each cluster key; the first key seals. Empty for the well-known key.
	ClusterKeys []string `wire:"4"`
	// What is left open or expires soon, for people.
	Warnings []string `wire:"5"`
	// Why changes of its certificates, callers or cluster key are not in force, for people.
	FileErrors []string `wire:"6"`
}

// How full a replica's memory and disk are, and how far its long tasks are.
type Usage struct {
	// The memory that it may use: its --memory, or the default.
	MemoryBytes uint64 `wire:"1"`
	// The memory that all queues and their items take, without long bodies.
	ItemsMemoryBytes uint64 `wire:"2"`
	// When `items_memory_bytes` reaches this, the prefix that holds the most is refused with ITEMS_FULL. Other prefixes and
	// small queues can raise it by another ninth.
	ItemsMemoryLimitBytes uint64 `wire:"3"`
	// The size of its data directory's file system, or its --disk-quota if that has less room left. 0 until it is known, as in
	// the next two fields.
	DiskSizeBytes uint64 `wire:"4"`
	// The space that is free there.
	DiskFreeBytes uint64 `wire:"5"`
	// When `disk_free_bytes` falls below this, the disk is short.
	DiskReserveBytes uint64 `wire:"6"`
	// Whether the disk is short, or takes no more writes. The replica then leaves the view, or pushes are refused with
	// STORAGE_FULL.
	DiskIsShort bool `wire:"7"`
	// The size of all long bodies: those that are kept in files.
	BodyBytes uint64 `wire:"8"`
	// The part of `body_bytes` that is in memory and in no such file yet.
	LooseBytes uint64 `wire:"9"`
	// How many bodies it lacks, after a copy or damage. It fetches them from the other replicas.
	MissingBodies uint64 `wire:"10"`
	// The size of the missing bodies.
	MissingBytes uint64 `wire:"11"`
	// How many of the missing bodies no replica has.
	LostBodies uint64 `wire:"12"`
	// How far it has copied the queues, and then the missing bodies, from 0 to 100. Not set unless that is in progress, as
	// the next two fields.
	CopyPercent *uint32 `wire:"13"`
	// How far the snapshot is that it writes.
	SnapshotPercent *uint32 `wire:"14"`
	// How far the backup is that it sends.
	BackupPercent *uint32 `wire:"15"`
	// How far a check of all its bodies is, from 0 to 100. Not set unless one is in progress.
	CheckPercent *uint32 `wire:"16"`
	// How many bodies it has found damaged since it started.
	DamagedBodies uint64 `wire:"17"`
	// Whether it refuses pushes, at least to large queues, because no majority has room on its disks.
	DisksRefusePushes *bool `wire:"18"`
	// Which queue takes the most of `items_memory_bytes`.
	MemoryHolder *Holder `wire:"19"`
	// Which queue takes the most of the disk, by the length of its bodies and headers.
	DiskHolder *Holder `wire:"20"`
	// Whether `items_memory_limit_bytes` follows from the disks, which have no room for the snapshots of larger queues.
	DisksLowerLimit bool `wire:"21"`
	// What can run short. Each has its three largest holders, and up to ten others that hold 80 % of their quotas or more.
	// ListResources gives more.
	Resources *[]Resource `wire:"22"`
	// For about how long idempotency keys are remembered: the age of the newest that was forgotten. Not set if the replica
	// remembers all that were used since it began to serve.
	IdempotencyWindowMs *uint64 `wire:"23"`
}

// Which queue holds the most of the memory, or of the disk.
type Holder struct {
	// What all queues hold together.
	TotalBytes uint64 `wire:"1"`
	// What that queue holds. 0 if no queue holds a tenth of `total_bytes` and 64 KiB; the next three fields are then not set.
	QueueBytes uint64 `wire:"2"`
	// Its name. Empty if the caller has no right on it.
	Queue string `wire:"3"`
	// The state that has the most of its items: `ready`, `leased`, `delayed` or `dead`. Empty if it has no items.
	State string `wire:"4"`
	// Whether it is paused.
	Paused bool `wire:"5"`
	// Whether there is space for pushes to small queues, even if those to large ones are refused.
	SmallQueuesFit bool `wire:"6"`
	// The common prefix of queues that together hold a tenth of `total_bytes`, and twice `queue_bytes`. Empty if there is none, if
	// less than half of the space is taken, or if the caller has no right on some queues.
	Prefix string `wire:"7"`
	// What those queues hold. Among more than 1,000 queues it is an estimate.
	PrefixBytes uint64 `wire:"8"`
	// The id of a job in that queue whose children's results take a tenth of its memory or more. 0 if there is none, or if the
	// caller cannot read the queue.
	ParentID uint64 `wire:"9"`
	// What those results take.
	ParentBytes uint64 `wire:"10"`
	// What most of that queue is held for: `dead_letters`, or for the memory one of these. `flows`: children, waiting parents, results and checkpoints;
	// `signals`: jobs that wait for a signal, or sleep; `group_rate`: what `rate_per_group` remembers of each group; `kept_keys` and
	// `key_window`: the keys that `keep_keys` or `key_window` keeps; `annotations`. Empty for none of these. More words can be added.
	HeldFor string `wire:"11"`
}

// Something that can run short, and who holds it. Whoever holds the most is refused first.
type Resource struct {
	// For prefixes: `memory` and `disk`, in bytes; `queues`, `schedules`, `jobs` and `subscriptions`. For callers: `connections`,
	// `calls`, `waits` and `streams`. More words can be added.
	Name string `wire:"1"`
	// Whether callers hold it, at this replica. Otherwise prefixes hold it, in the whole cluster.
	OfCallers bool `wire:"2"`
	// What all hold together. It can exceed `limit` by a ninth, which is the reserve.
	Used uint64 `wire:"3"`
	// What a lone holder can have. For the disk: `used`, and what is free at this replica above its reserve. 0 if it is not known.
	Limit uint64 `wire:"4"`
	// Only with `of_callers`: how many calls this replica has refused, and how many connections it has closed, for a share or a
	// quota since it started.
	Refused uint64 `wire:"5"`
	// Some of its holders, the largest first.
	Holders []Holding `wire:"6"`
}

// What a prefix or a caller holds of a resource.
type Holding struct {
	// The prefix, which is empty for queues that have none, such as those of labels. Or the caller's name, or else its IP address.
	Holder string `wire:"1"`
	// Whether the name is left out, because the caller may not know it.
	Hidden bool `wire:"2"`
	// How much it holds.
	Held uint64 `wire:"3"`
	// Its quota; 0 for none.
	Quota uint64 `wire:"4"`
}

// A cluster's list of replicas.
type Configuration struct {
	// 1 after the first start. It rises with each change.
	Number uint64 `wire:"1"`
	// Whether the change is complete. The machines of removed replicas can then be destroyed.
	InForce bool `wire:"2"`
	// The replicas, in the order of their ids. Those that are removed stay until the change is complete.
	Places []Place `wire:"3"`
}

// A replica of the list.
type Place struct {
	// Its id.
	Replica uint32 `wire:"1"`
	// Its UDP address, as HOST:PORT.
	Address string `wire:"2"`
	// Where it serves gRPC, as HOST:PORT; empty until it was heard. From where a client is, this address may lead to another
	// cluster: before using it, check that Status there has this `replica` and `incarnation`.
	Endpoint string `wire:"3"`
	// `voter`; `joining` if it does not vote yet; `leaving` if it is being removed.
	Role string `wire:"4"`
	// Its incarnation; 0 if it was never heard.
	Incarnation uint64 `wire:"5"`
	// How far it is: `unheard`, `unable` (such as for lack of room), `recovering`, `catching_up`, `fetching_bodies`, `ready`
	// (it waits for a view) or `member`.
	State string `wire:"6"`
	// How much it has copied in this state, from 0 to 100. Not set unless it copies.
	Percent *uint32 `wire:"7"`
}

// What a replica knows of the comparisons of all replicas' states.
type Comparison struct {
	// Why it does not compare, for people: lower case, no full stop. Empty if it does.
	WhyNot string `wire:"1"`
	// How many comparisons of the whole state have begun.
	Begun uint64 `wire:"2"`
	// How many of them have ended.
	Ended uint64 `wire:"3"`
	// Whether replicas differ, and no majority agrees. Nothing is repaired then.
	NoMajority bool `wire:"4"`
	// The voters, in the order of their ids.
	Standings []Standing `wire:"5"`
}

// How a replica has fared in comparisons.
type Standing struct {
	// Its id.
	Replica uint32 `wire:"1"`
	// The last comparison of the whole state in which it agreed with a majority, counted from 1; 0 for none.
	AgreedIn uint64 `wire:"2"`
	// In how many comparisons it has ever differed from a majority.
	Differences uint64 `wire:"3"`
	// Whether it has differed since its last start.
	DifferedSinceStart bool `wire:"4"`
}

// How far an upgrade is, as one replica knows it.
type Upgrade struct {
	// The release whose features and file format the cluster uses, such as `0.7.0`. Empty while the replica has no state yet.
	ActiveVersion string `wire:"1"`
	// The same once the upgrade has finished.
	TargetVersion string `wire:"2"`
	// Whether the replica was started with --hold-upgrade. That has no effect once the two versions are equal.
	Holds bool `wire:"3"`
	// The replicas that run an earlier release, hold the upgrade, or were not heard yet. Empty once it has finished.
	WaitingFor []uint32 `wire:"4"`
}

// The request of Push.
type PushRequest struct {
	// The queue's name: 1 to 100 bytes.
	Queue string `wire:"1"`
	// 1 to 100 items.
	Items []NewItem `wire:"2"`
	// The request's name, for retries; optional.
	Request *RequestName `wire:"3"`
	// Whether the push is refused if the queue does not exist.
	MustExist bool `wire:"4"`
	// Instead of request, for a caller that cannot number its requests: up to 64 bytes, such as a UUID. A push with the same
	// name, queue and bodies counts once. The replicas keep only the latest of these names, and a push whose name is forgotten
	// is executed again.
	OneTimeName string `wire:"5"`
}

// An item to push.
type NewItem struct {
	// What the worker gets: at most 1 MiB. In JSON it is base64, so use text for plain text.
	Body []byte `wire:"1"`
	// The body as text, instead of body. Its UTF-8 is stored as the body.
	//
	Text string `wire:"9"`
	// For the worker, such as a content type or a trace id: at most 16. Headers and body can have 1 MiB and 4 KiB together.
	Headers map[string]string `wire:"2"`
	// Up to 100 bytes, such as a customer. Groups take turns. By default a group runs one item at a time, in order.
	Group string `wire:"3"`
	// It is handed out no sooner than this after the push: up to 366 days. Not together with due_time.
	Delay *time.Duration `wire:"4"`
	// It is handed out no sooner than this: up to 366 days ahead. A past time means now.
	DueTime time.Time `wire:"5"`
	// -9 to 9. Higher priorities are handed out first.
	Priority int32 `wire:"6,zigzag"`
	// Up to 100 bytes. The item is skipped if another one with this key waits in the queue. See also Policy.keep_keys.
	Key string `wire:"7"`
	// It is dead if no worker has it this long after it is due: 1 ms to 366 days.
	TTL *time.Duration `wire:"8"`
	// Debounce: if the item that waits with this key was pushed with `replace` too, that one is removed, and this one is
	// stored. One that runs can finish, but gets no further attempt. A published item replaces only those of its topic. It
	// needs a key.
	Replace bool `wire:"10"`
	// Whose key it is: up to 100 bytes. Jobs of two different scopes neither skip nor replace each other. If it is not set, it is
	// the job's topic, or else its header `task`. A job with none of these shares its key with all scopes. It needs a key.
	KeyScope string `wire:"11"`
	// It is removed this long after its push, unless a worker has it then: 1 s to 366 days. Not together with ttl. The queue's
	// Policy.max_age holds too.
	MaxAge *time.Duration `wire:"12"`
	// Its task's Policy.keep_keys. It counts only in a queue that has neither keep_keys nor key_window.
	KeepKey *time.Duration `wire:"13"`
	// Likewise its task's Policy.key_window, which wins over keep_key.
	KeyWindow *time.Duration `wire:"14"`
	// Whether its task has a failure handler. It then gets one also before the queue knows that: see SetQueueRequest.on_failure.
	OnFailure bool `wire:"15"`
	// With replace: it is due at most this long after the push of the first item that it replaces, also through others. So a
	// stream of pushes cannot delay the work for ever: 1 ms to 366 days.
	MaxDelay *time.Duration `wire:"16"`
}

// Names a request that changes something, so that retries count once. Requests with the same name are executed once, at
// whichever replica they arrive. Each retry gets the first answer, with `duplicate` set. If the first answer was an error,
// the retry gets the same error, with the metadata key `duplicate`.
//
// Wait for the answer to request 1 before you send another one. After that, the numbers of requests in flight may span at
// most 32. The replicas keep the last 32 answers of each client, and 1,000,000 in all. Beyond that, they forget the client
// that has been idle for longest.
//
// Errors:
// - FAILED_PRECONDITION (reason REQUEST_FORGOTTEN): the replicas no longer know whether the request was executed, and did
// not execute it now. Continue with another client name.
// - INVALID_ARGUMENT (reason REQUEST_REUSED): another request was executed with this name.
type RequestName struct {
	// The client: 1 to 64 bytes that no other client ever uses, such as 128 random bits.
	Client string `wire:"1"`
	// The number of the request: 1 for the client's first, then rising. A retry has the same number.
	Number uint64 `wire:"2"`
}

// The answer of Push.
type PushResponse struct {
	// The items' ids, in the order of the request; 0 for an item that was skipped because of its key. GetKey tells what
	// holds that key.
	IDs []uint64 `wire:"1"`
	// The call's place in the order of all calls, from 1. A duplicate has the place of the first execution.
	Sequence uint64 `wire:"2"`
	// True if the request was executed before: this is the answer to its first execution.
	Duplicate bool `wire:"3"`
}

// The request of Publish.
type PublishRequest struct {
	// The topic's name: 1 to 100 bytes, without "*".
	Topic string `wire:"1"`
	// 1 to 100 items. Their options hold in each queue. The topic counts towards the request's size once for each item.
	Items []NewItem `wire:"2"`
	// The request's name, for retries; optional.
	Request *RequestName `wire:"3"`
}

// The answer of Publish. An item counts once for each queue. One that a queue skipped because of its key does not count.
type PublishResponse struct {
	// How many items the queues have stored.
	Stored uint32 `wire:"1"`
	// The call's place in the order of all calls, from 1. A duplicate has the place of the first execution.
	Sequence uint64 `wire:"2"`
	// True if the request was executed before: this is the answer to its first execution.
	Duplicate bool `wire:"3"`
	// How many items lossy subscriptions have lost.
	Dropped uint32 `wire:"4"`
}

// The request of Commit. It must have a lease or an item.
type CommitRequest struct {
	// Up to 100 leases of items that are done.
	Acks []uint64 `wire:"1"`
	// Up to 8 batches. Together they can have as much as one Push: 100 items and 1 MiB.
	Pushes []Batch `wire:"2"`
	// The request's name, for retries; optional. Without one, a retry with acks gets LEASE_LOST and pushes nothing.
	Request *RequestName `wire:"3"`
	// Whether the commit is refused if the queue of a batch does not exist.
	MustExist bool `wire:"4"`
	// What the acked jobs return: at most one for each ack. They count towards the 1 MiB. The repeat of a named commit that has
	// kept a result gets LEASE_LOST.
	Results []NewResult `wire:"5"`
	// With acks, for a worker that is stopping and cannot wait: a queue takes the items up to 1,000 above its max_items,
	// and 16 MiB above its max_bytes.
	ExceedLimits bool `wire:"6"`
}

// Items for one queue, or for one topic.
type Batch struct {
	// The queue's name: 1 to 100 bytes. Empty if the items are published.
	Queue string `wire:"1"`
	// At least one item.
	Items []NewItem `wire:"2"`
	// Publishes the items instead, as PublishRequest says. Batches for topics are stored after those for queues.
	//
	// With a queue as well, it is a batch for that queue, whose items have this topic. No other queue gets them. That needs
	// the permissions push and publish.
	Topic string `wire:"3"`
	// Only in a Commit that acks one job, a child: the items become children of the same parent. They count before the ack
	// does. The parent must allow it: see SaveRequest.allow_siblings. Not with a topic.
	Siblings bool `wire:"4"`
}

// What a job returns. It goes to the job's parent, if there is one. With `keep`, GetJob gives it to any caller.
type NewResult struct {
	// The job's lease: one of the acks.
	Lease uint64 `wire:"1"`
	// Only for the parent, which gets exactly these bytes: up to 64 KiB. If it is empty, a child with the header
	// `ftqueue-child` returns `json`, in the form that the libraries' joins read.
	Body []byte `wire:"2"`
	// A JSON object with the field `value`, such as {"value": 2048}. A parent takes up to 64 KiB.
	JSON string `wire:"3"`
	// For how long `json` is kept: 1 s to 366 days. It then counts as one of the commit's items, or two if the job has a key,
	// in one of its batches. That needs no further permission.
	Keep *time.Duration `wire:"4"`
	// The task that has returned it. By default, the job's header `task`.
	Task string `wire:"5"`
	// The types in `value`, as the header `ftqueue-typed` has them; optional.
	Typed string `wire:"6"`
	// The job's last progress, which is kept too. By default it is the saved one, or else counts the job's children.
	Progress *Progress `wire:"7"`
}

// How far a job is, in a unit of its choice.
type Progress struct {
	// How much is done.
	Done uint64 `wire:"1"`
	// How much there is; 0 if that is unknown.
	Total uint64 `wire:"2"`
}

// The answer of Commit.
type CommitResponse struct {
	// How many items of the batches for queues were skipped because of their keys.
	Skipped uint32 `wire:"1"`
	// True if the request was executed before: this is the answer to its first execution.
	Duplicate bool `wire:"2"`
	// The call's place in the order of all calls, from 1. A duplicate has the place of the first execution.
	Sequence uint64 `wire:"3"`
	// The ids of the items of all batches for queues, in the order of the request; 0 for an item that was skipped.
	IDs []uint64 `wire:"4"`
	// For the batches for topics together: see PublishResponse.stored.
	Stored uint32 `wire:"5"`
	// Likewise, see PublishResponse.dropped.
	Dropped uint32 `wire:"6"`
}

// The request of Receive.
type ReceiveRequest struct {
	// 1 to 8 names of queues. Items of earlier ones are taken first.
	Queues []string `wire:"1"`
	// The most items: 1 to 100; 1 if not set. All get leases of the same length, which begin now. So ask only for as many as
	// the caller can finish, or renew, in that time.
	MaxItems uint32 `wire:"2"`
	// How long the caller has the items: 1 s to 12 h, rounded up to seconds. If not set, the queue's setting.
	LeaseDuration *time.Duration `wire:"3"`
	// How long to wait for the first item. If not set, as long as the deadline allows; 0 for not at all.
	Wait *time.Duration `wire:"4"`
	// Up to 100 leases that are acked first, which saves a call. If one of them is lost, the call does not wait.
	Acks []uint64 `wire:"5"`
	// The worker's name, for operators: up to 100 bytes. It is not verified.
	Worker string `wire:"6"`
	// Whether bodies that are UTF-8 come in the field text, instead of body.
	AsText bool `wire:"7"`
	// Whether the call is refused, with QUEUE_NOT_FOUND, if one of the queues does not exist.
	MustExist bool `wire:"8"`
	// Whether a group that has no lease gives a run: as many of its first items as fit, in their order. They all count
	// towards Policy.max_leased_per_group afterwards. So by default the group waits until all their leases are over.
	Runs bool `wire:"9"`
	// Whether the items keep the time of their first hand-out, as Item.first_time.
	KeepFirstTime bool `wire:"10"`
	// A random number that names this try; 0 for none. A retry needs a new one. See unanswered.
	TryID uint64 `wire:"11"`
	// Up to 16 earlier tries whose responses the caller has not got, and no longer waits for. Their items are first given
	// back, at no cost of an attempt. Without this, they return only when their leases end. It is best effort: a replica
	// remembers the last 16,384 tries that got items.
	Unanswered []uint64 `wire:"12"`
}

// The answer of Receive.
type ReceiveResponse struct {
	// The items; none if the wait is over.
	Items []Item `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// The leases among the acks that no longer count. If this call is a retry, its first try may have acked them.
	Lost []uint64 `wire:"3"`
	// True if the call had acks.
	AcksDone bool `wire:"4"`
}

// An item in a queue.
type Item struct {
	// Its id: unique in its queue, and higher than those of all items before it.
	ID uint64 `wire:"1"`
	// For Ack, Renew and Release. It rises with every hand-out, so a store can refuse writes of an older one.
	Lease uint64 `wire:"2"`
	// The name of its queue.
	Queue string `wire:"3"`
	// What was pushed; empty if text is set.
	Body []byte `wire:"4"`
	// The body as text. It is set if the request has as_text and the body is UTF-8, however it was pushed.
	Text *string `wire:"18"`
	// What was pushed with it.
	Headers map[string]string `wire:"5"`
	// How often it was handed out, including this time. Hand-outs that were released as untried do not count.
	Attempts uint32 `wire:"6"`
	// Why the last attempt failed: what the worker said, "lease ended", "cancelled" or "expired". An item that expired
	// after a failed attempt has both: "expired; last error: ...". While it is delayed for another job, this says so instead.
	LastError string `wire:"7"`
	// How long its lease or delay lasts at least, from when the replica answered. The time that the call took is subtracted.
	TimeLeft *time.Duration `wire:"8"`
	// When it was pushed, by the clock of the replica that was called; not set for items of FTQueue's QPush.
	PushTime time.Time `wire:"9"`
	// Its state.
	State State `wire:"10"`
	// Only in ListItems, FindItems and GetItem: body and headers are empty, because they are damaged at all replicas.
	BodyLost bool `wire:"17"`
	// Its group, if it has one.
	Group string `wire:"11"`
	// When it is or was due; not set if it was pushed without a delay or a due time.
	DueTime time.Time `wire:"12"`
	// Its priority.
	Priority int32 `wire:"13,zigzag"`
	// Its key, if it has one.
	Key string `wire:"14"`
	// Whether it was pushed with NewItem.replace.
	Replace bool `wire:"27"`
	// When it expires; not set if never.
	ExpireTime time.Time `wire:"15"`
	// The name of the worker that got it last, as that worker gave it.
	Worker string `wire:"16"`
	// Not in Receive: the id of the item in its queue that it waits for. For a ready item, that one takes its group's capacity.
	// For a delayed or dead one, it has the turn of its key, or is its failure handler.
	WaitsFor uint64 `wire:"19"`
	// The topic to which it was published; empty if it is no event.
	Topic string `wire:"20"`
	// When a Receive with keep_first_time first handed it out. Like an error, it is dropped if the memory is short. The next
	// such Receive then sets it again.
	FirstTime time.Time `wire:"21"`
	// Where it died, if Policy.dead_queue has brought it here.
	Source *Source `wire:"22"`
	// When MoveItems last moved it; not set if never. Policy.max_age then counts from this time.
	MoveTime time.Time `wire:"23"`
	// Whether its last two attempts both ended with their leases. It may be what crashes its workers, so run it alone.
	Suspect bool `wire:"24"`
	// Only in Receive: its queue's max_attempts; 0 for no limit.
	MaxAttempts *uint32 `wire:"25"`
	// Only in ListItems, FindItems and GetItem: its header `task`, or else Celery's name for it. Empty if it has neither.
	Task string `wire:"26"`
	// What Save has stored; not set if the job has never saved.
	Saved *Saved `wire:"28"`
	// Whether another job has started it as a child.
	Child bool `wire:"29"`
	// Only in ListItems, FindItems and GetItem: that job. Not set if its queue is gone, or if the caller cannot read that queue.
	Parent *JobID `wire:"30"`
	// Only in a failure handler's job: the death that it is for. See SetQueueRequest.on_failure.
	Failure *Failure `wire:"31"`
	// The scope of its key, if it has one.
	KeyScope string `wire:"32"`
	// When NewItem.max_age removes it; not set if never.
	RemoveTime time.Time `wire:"33"`
	// For a dead job or a dead letter: how far its failure handler is.
	Handler Handler `wire:"34"`
	// Whether it is dead, and a later job with its key has ended since. No retry takes it until FreeKey frees that key.
	Outdated bool `wire:"35"`
}

// The state of an item.
type State int32

const (
	// No state is given.
	StateUnspecified State = 0
	// It waits for a worker.
	StateReady State = 1
	// A worker has it.
	StateLeased State = 2
	// It waits for its due time, for the time of its next attempt, for its children, for a signal, or for another job.
	StateDelayed State = 3
	// Its last attempt failed, it expired, or it was cancelled. It stays until it is retried or removed.
	StateDead State = 4
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v State) String() string {
	return word(v, map[State]string{0: "unspecified", 1: "ready", 2: "leased", 3: "delayed", 4: "dead"})
}

// LogValue gives a log in JSON the word too.
func (v State) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The state of a dead job's failure handler.
type Handler int32

const (
	// It gets none, or it died before release 0.7.0.
	HandlerUnspecified Handler = 0
	// The handler has not ended.
	HandlerPending Handler = 1
	// It was acked.
	HandlerSucceeded Handler = 2
	// It is dead, or was removed.
	HandlerFailed Handler = 3
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Handler) String() string {
	return word(v, map[Handler]string{0: "unspecified", 1: "pending", 2: "succeeded", 3: "failed"})
}

// LogValue gives a log in JSON the word too.
func (v Handler) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The queue in which an item died. If it has died in several, this is the first one.
type Source struct {
	// That queue's name.
	Queue string `wire:"1"`
	// The id that the item had there.
	ID uint64 `wire:"2"`
	// How often it was handed out before it came to its present queue.
	Attempts uint32 `wire:"3"`
}

// What a job has saved.
type Saved struct {
	// The version of its last Save, from 1. It is 0 if the job has only got signals.
	Version uint64 `wire:"1"`
	// Only in Receive and GetItem: its checkpoint.
	Checkpoint []byte `wire:"2"`
	// Its progress; not set if it has reported none.
	Progress *Progress `wire:"3"`
	// Its children; not set if it has never started any.
	Children *Children `wire:"4"`
	// The `wait` of its last Save. It is not delivered while more children than this are live.
	Wait *uint64 `wire:"5"`
	// The signals that it has not read, by arrival. Only Receive and GetItem give their bodies.
	Signals []Signal `wire:"6"`
	// What SaveRequest.wait_for has begun. It stays until the job saves a checkpoint.
	WaitFor *SignalWait `wire:"7"`
	// The length of its archive: see SaveRequest.archive.
	ArchiveBytes uint64 `wire:"8"`
}

// All children that a job has ever started. Each counts in exactly one field.
type Children struct {
	// They are ready, leased or delayed, or dead and not settled yet.
	Live uint64 `wire:"1"`
	// They were acked.
	Done uint64 `wire:"2"`
	// They are dead. A retry makes them live again.
	Dead uint64 `wire:"3"`
	// They were removed without an ack, for example by a purge.
	Removed uint64 `wire:"4"`
	// Their keys were kept.
	Skipped uint64 `wire:"5"`
}

// A named value that was sent to a job.
type Signal struct {
	// It rises with each signal to one job, from 1.
	Number uint64 `wire:"1"`
	// See SendSignalRequest.name.
	Name string `wire:"2"`
	// See SendSignalRequest.body.
	Body []byte `wire:"3"`
	// The name of the caller that sent it; empty without a callers file.
	Sender string `wire:"4"`
	// When it was sent.
	SendTime time.Time `wire:"5"`
}

// A job's wait for a signal, or for a time.
type SignalWait struct {
	// The signal's name: up to 100 bytes. Empty for a sleep, which needs a timeout or an end_time.
	Name string `wire:"1"`
	// Only in requests: 0 s to 366 days from now. If not set, there is no limit.
	Timeout *time.Duration `wire:"2"`
	// When the timeout ends. A request can have this instead of timeout: up to 366 days ahead. A past time means now.
	EndTime time.Time `wire:"3"`
	// Output only.
	State WaitState `wire:"4"`
	// With name: up to 7 further names. A signal with any of them ends the wait too.
	OtherNames []string `wire:"5"`
}

// What has become of a wait. Only the first of a signal and the timeout counts.
type WaitState int32

const (
	// No state is given.
	WaitStateUnspecified WaitState = 0
	// The job is not delivered.
	WaitStateWaiting WaitState = 1
	// The first of Saved.signals with one of its names has ended it.
	WaitStateSignalled WaitState = 2
	// Its time is over. A signal with this name has come later, and is for the next wait.
	WaitStateTimedOut WaitState = 3
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v WaitState) String() string {
	return word(v, map[WaitState]string{0: "unspecified", 1: "waiting", 2: "signalled", 3: "timed_out"})
}

// LogValue gives a log in JSON the word too.
func (v WaitState) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// Names one job.
type JobID struct {
	// The name of its queue.
	Queue string `wire:"1"`
	// Its id there.
	ID uint64 `wire:"2"`
}

// The death of a job.
type Failure struct {
	// The queue in which it died.
	Queue string `wire:"1"`
	// Its id there.
	ID uint64 `wire:"2"`
	// Its task; empty if it has none.
	Task string `wire:"3"`
	// Why it died.
	Cause Cause `wire:"4"`
	// Its last error.
	Error string `wire:"5"`
	// How many attempts it had.
	Attempts uint32 `wire:"6"`
	// Its key; empty if it has none.
	Key string `wire:"7"`
	// Only in Receive, for a failure handler: the checkpoint of the dead job, which has its saved steps.
	Checkpoint *[]byte `wire:"8"`
	// Likewise its Saved.archive_bytes.
	ArchiveBytes uint64 `wire:"9"`
}

// The request of Ack.
type AckRequest struct {
	// 1 to 100 leases.
	Leases []uint64 `wire:"1"`
	// The request's name, for retries; optional.
	Request *RequestName `wire:"2"`
	// With ids: their queue.
	Queue string `wire:"3"`
	// Instead of leases: 1 to 100 ids of items that have an attempt that counts, and are not dead. They are removed, whoever
	// has them now, also after a release. But a released item with a key stays, unless its queue has keep_keys or key_window:
	// a push can have been skipped for it. The answer then has ids as lost.
	IDs []uint64 `wire:"4"`
}

// The answer of Ack.
type AckResponse struct {
	// The leases that no longer count: the item was handed out again, released or removed, or is dead. A lease that has
	// merely ended still counts.
	Lost []uint64 `wire:"1"`
	// The call's place in the order of all calls, from 1. A duplicate has the place of the first execution.
	Sequence uint64 `wire:"2"`
	// True if the request was executed before: this is the answer to its first execution.
	Duplicate bool `wire:"3"`
}

// The request of Renew.
type RenewRequest struct {
	// 1 to 100 leases.
	Leases []uint64 `wire:"1"`
	// How long they last from now on: 1 s to 12 h, rounded up to seconds. If not set, as long as when they were handed out.
	LeaseDuration *time.Duration `wire:"2"`
	// With ids: their queue.
	Queue string `wire:"3"`
	// Instead of leases: 1 to 100 ids of items, as in AckRequest. Their latest leases start again, whoever
	// has them, also after a release without a delay. The answer then has ids as lost.
	IDs []uint64 `wire:"4"`
}

// The answer of Renew.
type RenewResponse struct {
	// The leases that no longer count: stop these jobs.
	Lost []uint64 `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of CheckLeases.
type CheckLeasesRequest struct {
	// 1 to 100 leases.
	Leases []uint64 `wire:"1"`
}

// The answer of CheckLeases.
type CheckLeasesResponse struct {
	// The leases whose items were cancelled: stop these jobs.
	Cancelled []uint64 `wire:"1"`
	// The other leases that no longer count: stop these jobs too. Their items were retried, removed or handed out again.
	Lost []uint64 `wire:"2"`
}

// The request of Release.
type ReleaseRequest struct {
	// 1 to 100 leases.
	Leases []uint64 `wire:"1"`
	// What went wrong. It is kept as the items' last_error, its first 1,000 bytes.
	Error string `wire:"2"`
	// When the next attempt may begin: up to 366 days from now. If not set, as the queue's Policy says; for untried items at
	// once. It is exact to 100 ms while the replicas' clocks agree. Otherwise it is rounded up to seconds.
	Delay *time.Duration `wire:"3"`
	// The job was not begun: this does not count as an attempt, and the items get their old place in the queue.
	Untried bool `wire:"4"`
	// Another attempt would not help: the items are dead at once.
	Dead bool `wire:"5"`
	// With ids: their queue.
	Queue string `wire:"6"`
	// Instead of leases: 1 to 100 ids of items, as in AckRequest. Their latest leases end, whoever has them.
	// One that was released before stays as it is, and is not lost. The answer then has ids as lost.
	IDs []uint64 `wire:"7"`
	// With untried: the job itself asks to run later. After the delay it joins the end of the queue, so it holds up no
	// other job. In a group it keeps its place.
	Snooze bool `wire:"8"`
	// With untried, and without snooze: this delivery ran none of the jobs' work. So it does not count against a rate either.
	// With a delay, in a queue whose rate has a burst, a job without a group then joins the end.
	NotBegun bool `wire:"9"`
	// Instead of delay, untried, dead, snooze and not_begun. It costs no attempt, and the cluster chooses the delay. Only with leases.
	Misfit Misfit `wire:"10"`
}

// Why a worker cannot run a job now.
type Misfit int32

const (
	// It can.
	MisfitUnspecified Misfit = 0
	// It lacks the task, or the job's arguments or saved work do not fit its code. A worker of another release may run it.
	// A day after it was due, the attempts of a job without a checkpoint count again.
	MisfitCode Misfit = 1
	// The cluster has no room for what the job must save or send.
	MisfitRoom Misfit = 2
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Misfit) String() string {
	return word(v, map[Misfit]string{0: "unspecified", 1: "code", 2: "room"})
}

// LogValue gives a log in JSON the word too.
func (v Misfit) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The answer of Release.
type ReleaseResponse struct {
	// The leases that no longer count.
	Lost []uint64 `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of AddTracebacks.
type AddTracebacksRequest struct {
	// The name of the jobs' queue.
	Queue string `wire:"1"`
	// 1 to 100, with up to 64 KiB of text and 1,000 leases in all.
	Tracebacks []Traceback `wire:"2"`
}

// Where some attempts have failed.
type Traceback struct {
	// The leases of these attempts: at least one.
	Leases []uint64 `wire:"1"`
	// Up to 16,000 bytes. Leave it out if a call for this queue has had it within the last 10 minutes.
	Text string `wire:"2"`
	// Only without text: the first 8 bytes of the SHA-256 of that text.
	Digest []byte `wire:"3"`
}

// The response of AddTracebacks.
type AddTracebacksResponse struct {
	// The call's place in the order of all calls, from 1. It is 0 if the replica has dropped the call: send its texts again with
	// later failures.
	Sequence uint64 `wire:"1"`
}

// The request of Save.
type SaveRequest struct {
	// The job's lease.
	Lease uint64 `wire:"1"`
	// One more than Saved.version; 1 for the first time. A repeat of the last version on the same lease changes nothing and
	// succeeds, even if it has ended the lease. Once the job is delivered again, the repeat gets LEASE_LOST.
	// After a try with an unknown outcome, send no different request on this lease, unless the attempt ends right after it.
	Version uint64 `wire:"2"`
	// What the next attempt gets: up to 64 KiB. If not set, the checkpoint stays.
	Checkpoint *[]byte `wire:"3"`
	// If not set, the progress stays.
	Progress *Progress `wire:"4"`
	// Up to 8 batches for queues, with 100 items in all. With the checkpoint they can have 1 MiB.
	Children []Batch `wire:"5"`
	// Removes the results whose numbers are at most this, the first 1,000 of them.
	DropResultsThrough uint64 `wire:"6"`
	// Ends the lease, and resets the attempts. Until its next Save, the job is not delivered while more children than this are
	// live. 0 waits for all.
	Wait *uint64 `wire:"7"`
	// From now on, its children can add children to this job: see Batch.siblings.
	AllowSiblings bool `wire:"8"`
	// The checkpoint has a newly finished step. The present attempt becomes the first, and the job is no suspect.
	FinishedStep bool `wire:"9"`
	// Ends the lease, and resets the attempts. The job is not delivered until it has this signal, or the timeout ends. If
	// Saved.wait_for has the same `name` and this call has no checkpoint, that wait keeps its timeout.
	WaitFor *SignalWait `wire:"10"`
	// Removes the signal with this number; 0 for none. Keep its value in the same call's checkpoint.
	ReadSignal uint64 `wire:"11"`
	// Appends these bytes to the job's archive: up to 1 MiB and 4 KiB. It needs a checkpoint, and can have no children. The
	// archive holds what has outgrown the checkpoint, on disk: up to 64 MiB from up to 2,000 calls. See ReadArchive.
	Archive []byte `wire:"12"`
	// The jobs of `children` are plain jobs, without a parent. They are still stored with the checkpoint, or not at all.
	Detached bool `wire:"13"`
	// The job goes on after a step's final error, and may undo its earlier steps. So a retry needs SetQueueRequest.undoes.
	Recovers bool `wire:"14"`
}

// The response of Save.
type SaveResponse struct {
	// The job's children, as they are now.
	Children *Children `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// True if this version was saved before.
	Duplicate bool `wire:"3"`
	// True if the request had wait_for. If it is false then, the replica is too old, and the lease goes on.
	Waits bool `wire:"4"`
}

// The request of ReadArchive.
type ReadArchiveRequest struct {
	// The job's lease.
	Lease uint64 `wire:"1"`
	// How many bytes the caller has read before; 0 for the first call.
	Offset uint64 `wire:"2"`
	// For a failure handler: the archive of the dead job, instead of its own.
	OfFailure bool `wire:"3"`
}

// The response of ReadArchive.
type ReadArchiveResponse struct {
	// The next bytes: up to 1 MiB. Empty only at the end.
	Data []byte `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of ListResults.
type ListResultsRequest struct {
	// The job with this lease. That needs the permission `work`.
	Lease *uint64 `wire:"1"`
	// This job. That needs the permission `read`.
	Job *JobID `wire:"2"`
	// Only results with higher numbers; 0 for the first page.
	After uint64 `wire:"3"`
	// The most results: up to 1,000; 100 if not set.
	PageSize int32 `wire:"4"`
	// Asks for a verdict. Send it after the last page, unless no result is missing and all children are done.
	Join *Join `wire:"5"`
}

// What a parent has found among its results.
type Join struct {
	// How many results it lacks.
	Missing uint64 `wire:"1"`
	// How many of those its function relies on.
	Needed uint64 `wire:"2"`
	// How many of those had an empty body.
	Lost uint64 `wire:"3"`
	// Whether it goes on after failures.
	AllowFailures bool `wire:"4"`
	// Verdict.bad of its join before this one; 0 for the first.
	BadBefore uint64 `wire:"5"`
	// The same for Verdict.skipped.
	SkippedBefore uint64 `wire:"6"`
	// Whether `needed` includes siblings. A skipped one is then excused: that is how a crawl avoids repeats.
	HasSiblings bool `wire:"7"`
}

// The response of ListResults.
type ListResultsResponse struct {
	// The results by number. Long ones make a page shorter.
	Results []ChildResult `wire:"1"`
	// Whether more follow.
	More bool `wire:"2"`
	// The job's children, as they are now.
	Children *Children `wire:"3"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"4"`
	// Only on the last page: its first dead child, unless the caller can neither read that one's queue nor work on it.
	FirstFailure *Failure `wire:"5"`
	// The answer to `join`. It is not set if children are live, or further results have come: wait for 0 then.
	Verdict *Verdict `wire:"6"`
}

// What a child has returned.
type ChildResult struct {
	// It rises with each result of one parent, from 1.
	Number uint64 `wire:"1"`
	// See NewResult.body. A child that was skipped gives the kept result of its key, or else `{}`.
	Body []byte `wire:"2"`
	// Whether no replica has an intact copy. `body` is then empty.
	BodyLost bool `wire:"3"`
}

// How a join has gone. A parent keeps the counts in its checkpoint.
type Verdict struct {
	// How many of all its children so far are dead, removed or skipped.
	Bad uint64 `wire:"1"`
	// How many of those were skipped.
	Skipped uint64 `wire:"2"`
	// How many children of this join have failed or have no result. If a later run lacks more results, those are lost.
	Failed uint64 `wire:"3"`
	// How many of those are no failures, because nobody relies on their results.
	Excused uint64 `wire:"4"`
	// If set, the parent must be released as dead, with this error.
	Error string `wire:"5"`
}

// The request of SendSignal.
type SendSignalRequest struct {
	// The name of the job's queue.
	Queue string `wire:"1"`
	// The job with this id.
	ID *uint64 `wire:"2"`
	// The oldest live job with this key, or else the dead one that a plain retry would take.
	Key *string `wire:"3"`
	// What the job waits for, such as "approval": 1 to 100 bytes.
	Name string `wire:"4"`
	// The value: up to 16 KiB. The libraries read it as JSON, and an empty one as null. A job keeps up to 32 signals that it has
	// not read, with 32 KiB in all.
	Body []byte `wire:"5"`
	// The value as text, instead of body.
	Text string `wire:"6"`
	// An idempotency key, as in PushRequest: a signal with the same one, job and name counts once, whatever its value.
	OneTimeName string `wire:"7"`
	// With key: jobs of other scopes are left out. See NewItem.key_scope.
	KeyScope string `wire:"8"`
	// With id: a job of another task is not found.
	Task string `wire:"9"`
	// With key and key_scope: up to 200 patterns of topics. Their events are found too, whatever their scopes.
	Topics []string `wire:"10"`
	// Sends nothing, and only gives the id of the job that would get the signal.
	DryRun bool `wire:"11"`
}

// The response of SendSignal.
type SendSignalResponse struct {
	// The job's id.
	ID uint64 `wire:"1"`
	// True if it has ended a wait. Otherwise it is early or late, and counts only if the job waits for that name afterwards.
	EndedWait bool `wire:"2"`
	// The call's place in the order of all calls, from 1. A duplicate has the place of the first execution.
	Sequence uint64 `wire:"3"`
	// True if the request was executed before: this is the response to its first execution.
	Duplicate bool `wire:"4"`
}

// The request of ChangeFlow.
type ChangeFlowRequest struct {
	// The name of the job's queue.
	Queue string `wire:"1"`
	// The job with this id.
	ID *uint64 `wire:"2"`
	// For a cancel, all jobs with this key. Otherwise the newest one.
	Key *string `wire:"3"`
	// What is done.
	Action FlowAction `wire:"4"`
	// The next_page_token of the call before; empty for the first call.
	PageToken string `wire:"5"`
	// With key: jobs of other scopes are left out. See NewItem.key_scope.
	KeyScope string `wire:"6"`
	// With id: a job of another task is not found.
	Task string `wire:"7"`
	// With key and key_scope: up to 200 patterns of topics. Their events are found too, whatever their scopes.
	Topics []string `wire:"8"`
	// Changes nothing, and only gives the ids of the jobs that it would take.
	DryRun bool `wire:"9"`
}

// What is done to the flow.
type FlowAction int32

const (
	// No action is given.
	FlowActionUnspecified FlowAction = 0
	// Cancels the job. Its descendants end with it.
	FlowActionCancel FlowAction = 1
	// Retries the job's flow, as ChangeItems does. Of a live job, it retries the descendants that have failed.
	FlowActionRetry FlowAction = 2
	// The same with RETRY_MODE_RESTART, and only for a dead job.
	FlowActionRestart FlowAction = 3
	// The same with RETRY_MODE_RESUME.
	FlowActionResume FlowAction = 4
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v FlowAction) String() string {
	return word(v, map[FlowAction]string{0: "unspecified", 1: "cancel", 2: "retry", 3: "restart", 4: "resume"})
}

// LogValue gives a log in JSON the word too.
func (v FlowAction) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The response of ChangeFlow. Add up the counts of all calls.
type ChangeFlowResponse struct {
	// How many of the named jobs have changed.
	Jobs uint64 `wire:"1"`
	// How many of their descendants change with them, counted up to about 100,000.
	Descendants uint64 `wire:"2"`
	// Only for the retry of a live job: how many failed descendants stay, because the caller cannot manage their queues.
	Unreached uint64 `wire:"3"`
	// How many descendants cannot be retried, because they were removed.
	Gone uint64 `wire:"4"`
	// For the next call; empty if all is done.
	NextPageToken string `wire:"5"`
	// The place of its last step in the order of all calls, from 1.
	Sequence uint64 `wire:"6"`
	// As in RetryItemsResponse.
	Skipped uint64 `wire:"7"`
	// Why jobs were skipped: one entry for each reason.
	LeftDead *[]LeftDead `wire:"8"`
	// Only in a dry run: the ids, newest first. A dead letter has the one with which it died.
	IDs *[]uint64 `wire:"9"`
}

// Jobs that a retry leaves dead for one reason.
type LeftDead struct {
	// Why they stay dead.
	Reason Reason `wire:"1"`
	// How many of the call's jobs do.
	Count uint32 `wire:"2"`
	// The id of the first one.
	ID uint64 `wire:"3"`
	// For people: why that one stays dead, and the cure.
	Message string `wire:"4"`
}

// Why.
type Reason int32

const (
	// No reason is given.
	ReasonUnspecified Reason = 0
	// An ancestor was cancelled or has expired, and the call does not name it.
	ReasonFlowEnded Reason = 1
	// A later job with the flow's key has run since.
	ReasonOutdated Reason = 2
	// Its key is kept, or another job has it.
	ReasonKeyUsed Reason = 3
	// A failure handler has begun, and its task does not say whether that undoes the saved work.
	ReasonUndoesNotSet Reason = 4
	// The saved work was not wholly undone: a handler has failed, or a child was cancelled or removed.
	ReasonNotUndone Reason = 5
	// It is being removed, or it is a failure handler whose job is gone.
	ReasonGone Reason = 6
	// Its flow begins in a queue that the caller cannot manage, or over 100 jobs above it.
	ReasonOutOfReach Reason = 7
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Reason) String() string {
	return word(v, map[Reason]string{0: "unspecified", 1: "flow_ended", 2: "outdated", 3: "key_used", 4: "undoes_not_set", 5: "not_undone", 6: "gone", 7: "out_of_reach"})
}

// LogValue gives a log in JSON the word too.
func (v Reason) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The request of SetQueue.
type SetQueueRequest struct {
	// The queue's name: 1 to 100 bytes.
	Queue string `wire:"1"`
	// Whether the queue hands out nothing.
	Paused *bool `wire:"2"`
	// The lease of a Receive that names none: 1 s to 12 h, rounded up to seconds; 60 s in a new queue.
	LeaseDuration *time.Duration `wire:"3"`
	// After how many failed attempts an item is dead; 0 for never; 20 in a new queue.
	MaxAttempts *uint32 `wire:"4"`
	// Limits, retry delays, and how long things are kept.
	Policy *Policy `wire:"5"`
	// Whether the call is refused if the queue does not exist.
	MustExist bool `wire:"6"`
	// Whether the call is refused if the queue exists.
	MustBeNew bool `wire:"7"`
	// Annotations to add or replace. The others stay. See Queue.annotations.
	Annotations map[string]string `wire:"8"`
	// The keys of annotations to remove.
	RemoveAnnotations []string `wire:"9"`
	// Turns the failure handlers of tasks on or off. The others stay. A queue can have 200, for names of up to 89 bytes.
	//
	// Each death of such a task's job adds one job to the queue. That has the dead job's body and headers, no options,
	// Item.failure, and the task's name with ".on_failure" as its header `task`.
	OnFailure map[string]bool `wire:"10"`
	// The settings of this request become overrides. Each holds until it is cleared: a call without this flag then changes only
	// the value that returns afterwards. Annotations, on_failure and task_attempts cannot be overrides.
	AsOverride bool `wire:"11"`
	// Ends the overrides with these names, before anything else: see Overrides.settings. "*" ends all.
	ClearOverrides []string `wire:"12"`
	// The max attempts of tasks: up to 1,000,000, or 0 to remove one. The others stay. A queue can have 200, for names of up to
	// 89 bytes. For its task's jobs, it replaces the queue's default of 20. A max_attempts that was set still caps it.
	TaskAttempts map[string]uint32 `wire:"13"`
	// Makes max_attempts the default again, as if nobody had set it: see Queue.default_attempts.
	DefaultAttempts bool `wire:"14"`
	// For an operator's change: each of its settings that an app declares becomes an override, so that no worker undoes it. The
	// declared value ends that override instead. A full memory takes no override, and the change is then a plain one.
	OverrideDeclared bool `wire:"15"`
	// Whether the failure handler of each of these tasks undoes the saved steps and the children of its job. The others stay. A queue
	// can have 200. A retry needs this once such a handler has begun: with true the job starts again, and with false it resumes.
	Undoes map[string]bool `wire:"16"`
	// The tasks whose entries in undoes are removed.
	RemoveUndoes []string `wire:"17"`
}

// A queue's limits, retry delays, and how long it keeps things. In a request, a field that is not set stays as it is.
// Unless a field says otherwise, 0 turns it off and is the default. Durations are rounded up to seconds.
type Policy struct {
	// The most items, in all states. Pushes beyond it are refused with QUEUE_AT_LIMIT. Lowering it removes nothing.
	// Dead items do not count for a Commit with acks, or for a Save. And a parent without live children can
	// start one child in its own queue, even if that is full.
	MaxItems *uint64 `wire:"1"`
	// The same for Queue.bytes.
	MaxBytes *uint64 `wire:"2"`
	// The most items that are leased at once.
	MaxLeased *uint32 `wire:"3"`
	// The most hand-outs in an hour. They are spread evenly: with 36,000, no second has more than 10. Setting it replaces
	// `rate`. In an answer that has `rate`, it is that rate for an hour, rounded up.
	MaxPerHour *uint32 `wire:"4"`
	// The most items of one group that are leased at once. The default is 1, which keeps each group in order.
	MaxLeasedPerGroup *uint32 `wire:"5"`
	// The delay after the first failed attempt: 1 s to 12 h; 1 s by default. It doubles with each further attempt.
	RetryDelay *time.Duration `wire:"6"`
	// Where the doubling stops: 1 s to 12 h; 10 min by default.
	MaxRetryDelay *time.Duration `wire:"7"`
	// Whether each retry delay grows by a random part, up to half.
	RetryJitter *bool `wire:"8"`
	// A key is also taken while its item runs, and for this long after its ack: up to 366 days.
	KeepKeys *time.Duration `wire:"9"`
	// Dead items are removed after this time: up to 366 days. With 0 they stay.
	KeepDead *time.Duration `wire:"10"`
	// The same limit as max_per_hour, for any period. A request can have both only if they agree. An answer has it only if
	// there is a limit, and its period is not an hour.
	Rate *Rate `wire:"25"`
	// Items are removed this long after their push, in any state: up to 366 days. It also applies to items that already
	// wait. It is exact to about a second while the replicas' clocks agree.
	MaxAge *time.Duration `wire:"11"`
	// The queue is deleted once no worker has used it for this long, and no item is leased: up to 366 days. A Receive uses
	// it, also while it waits. So does an ack, a renewal or a release that counts. SetQueue starts the time again.
	MaxIdle *time.Duration `wire:"12"`
	// A key is taken for this long after its push, whatever becomes of the item, and no longer: up to 366 days. Acks keep
	// no keys meanwhile, and those that keep_keys has kept last as long as the window.
	KeyWindow *time.Duration `wire:"13"`
	// An item that dies of its attempts, or of a Release, moves to this queue in the same step, and is ready there. It keeps
	// its content, push time, group and last error. It stays dead if it has expired, or if that queue is missing or full.
	// Empty turns it off.
	DeadQueue *string `wire:"14"`
	// The same limit as `rate`, for each group. Jobs without a group are exempt. A group that waits for its rate delays no
	// other, and emptying it does not reset its count. A change of this setting does. A response has it only if there is a
	// limit. It takes memory for each group, so turning it on can be refused like a push.
	RatePerGroup *Rate `wire:"15"`
	// Whether a job that wakes from a wait is exempt from rate_per_group. A response has it only if it is true.
	ExemptWakes *bool `wire:"16"`
	// Whether the job history keeps the first 200 bytes of each finished job's body. A response has it only if it is true.
	KeepArguments *bool `wire:"18"`
}

// A limit on hand-outs, such as 500 a day. No span of the period's length has more.
type Rate struct {
	// The most hand-outs; 0 for no limit.
	Count uint32 `wire:"1"`
	// Whole seconds, from 1 s to 366 days.
	Period *time.Duration `wire:"2"`
	// How many deliveries can follow each other at once, after enough idle time: up to count. With 0 they are spread evenly.
	Burst uint32 `wire:"3"`
}

// The answer of SetQueue.
type SetQueueResponse struct {
	// The queue as it is now.
	Queue Queue `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// A queue's settings and counts.
type Queue struct {
	// Its name.
	Name string `wire:"1"`
	// Its id, for the calls of FTQueue.
	QueueID int64 `wire:"2"`
	// Whether it hands out nothing.
	Paused bool `wire:"3"`
	// The lease of a Receive that names none.
	LeaseDuration *time.Duration `wire:"4"`
	// After how many failed attempts an item is dead; 0 for never.
	MaxAttempts uint32 `wire:"5"`
	// How many items wait for a worker, also behind others of their group.
	Ready uint64 `wire:"6"`
	// How many items a worker has.
	Leased uint64 `wire:"7"`
	// How many items wait for their due time, or for the time of their next attempt.
	Delayed uint64 `wire:"8"`
	// How many items failed their last attempt, expired, or were cancelled.
	Dead uint64 `wire:"9"`
	// Its policy, with every field set, except perhaps `rate`.
	Policy *Policy `wire:"10"`
	// The bytes of the bodies and headers of its items, in all states. A header counts 2 to 6 more, and an integer 8.
	Bytes uint64 `wire:"11"`
	// Only in GetQueue and SetQueue: texts for people and programs, such as an owner. They change nothing that the queue does.
	// At most 200, with keys of 1 to 1,000 bytes, and 64 KiB in all. Any caller with a right on the queue can read them.
	Annotations map[string]string `wire:"12"`
	// How many of its jobs, in all states, are children of other jobs.
	Children uint64 `wire:"13"`
	// How many of its delayed jobs wait for their children.
	WaitingParents uint64 `wire:"14"`
	// How many of its delayed jobs wait for a signal, or sleep.
	WaitingForSignals uint64 `wire:"15"`
	// Only in GetQueue and SetQueue: the tasks that have a failure handler.
	OnFailure []string `wire:"16"`
	// Its overrides; not set if it has none. The fields above have the values that hold.
	Overrides *Overrides `wire:"17"`
	// Only in GetQueue and SetQueue: see SetQueueRequest.task_attempts.
	TaskAttempts map[string]uint32 `wire:"18"`
	// Whether max_attempts is only the default, so that task_attempts can exceed it.
	DefaultAttempts bool `wire:"19"`
	// Only in GetQueue and SetQueue: see SetQueueRequest.undoes.
	Undoes map[string]bool `wire:"20"`
}

// The settings of a queue that are overridden, and the values that return when they are cleared.
type Overrides struct {
	// Their names, in alphabetical order: `paused`, `lease_duration`, `max_attempts`, or a field of Policy. `rate` also stands
	// for max_per_hour.
	Settings []string `wire:"1"`
	// What Queue.paused would be without overrides.
	Paused bool `wire:"2"`
	// Likewise Queue.lease_duration.
	LeaseDuration *time.Duration `wire:"3"`
	// Likewise Queue.max_attempts.
	MaxAttempts uint32 `wire:"4"`
	// Likewise Queue.policy.
	Policy *Policy `wire:"5"`
}

// The request of GetQueue.
type GetQueueRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
}

// The answer of GetQueue.
type GetQueueResponse struct {
	// The queue.
	Queue Queue `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of DeleteQueue.
type DeleteQueueRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
}

// The answer of DeleteQueue.
type DeleteQueueResponse struct {
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"1"`
}

// The request of ListQueues.
type ListQueuesRequest struct {
	// What the names begin with.
	Prefix string `wire:"1"`
	// The most queues: up to 1,000; 100 if not set.
	PageSize int32 `wire:"2"`
	// The next_page_token of the page before; empty for the first page.
	PageToken string `wire:"3"`
}

// The answer of ListQueues.
type ListQueuesResponse struct {
	// The queues by name; those whose names are integers come last, by value.
	Queues []Queue `wire:"1"`
	// For the next page; empty on the last one.
	NextPageToken string `wire:"2"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"3"`
}

// The request of ListItems.
type ListItemsRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// Only items in this state; if not set, in any.
	State State `wire:"2"`
	// The most items: up to 1,000; 100 if not set.
	PageSize int32 `wire:"3"`
	// The next_page_token of the page before; empty for the first page.
	PageToken string `wire:"4"`
	// Whether bodies that are UTF-8 come in the field text, instead of body.
	AsText bool `wire:"5"`
}

// The answer of ListItems.
type ListItemsResponse struct {
	// The items by id. There may be fewer than asked for, or none, though more pages follow.
	Items []Item `wire:"1"`
	// For the next page; empty on the last one.
	NextPageToken string `wire:"2"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"3"`
}

// The request of GetJob. It needs an id, a key, or both.
type GetJobRequest struct {
	// The queue to which the job was sent.
	Queue string `wire:"1"`
	// The id that the job got there.
	ID uint64 `wire:"2"`
	// Finds the newest job with this key. With an id, that is done only if the id leads nowhere, and finds no earlier job.
	Key string `wire:"3"`
	// With key: jobs of other scopes are left out. By default, it is `task`. See NewItem.key_scope.
	KeyScope string `wire:"4"`
	// If set, the jobs of other tasks are left out, unless they have the key and its scope.
	Task string `wire:"5"`
	// With key: up to 200 patterns of topics. Their events are found too, whatever their scopes.
	Topics []string `wire:"6"`
	// How long the call may wait until the job is dead, done or gone; by default not at all. It ends before the call's deadline.
	// It can end early, as when many callers wait. Then pause, and call again with the id of the response too.
	Wait *time.Duration `wire:"7"`
	// Whether a body that is UTF-8 comes in the field Item.text.
	AsText bool `wire:"8"`
}

// The response of GetJob.
type GetJobResponse struct {
	// The job's state.
	State JobState `wire:"1"`
	// Its id in the request's queue; 0 if it is gone.
	ID uint64 `wire:"2"`
	// The job, unless it is done or gone. A dead letter has the queue, the id and the attempts with which it died.
	Item *Item `wire:"3"`
	// Only if it is done.
	Result *JobResult `wire:"4"`
	// Its own progress. While it waits for children, or has reported none, this counts its children. One that is dead or
	// removed is done only once a join has let it pass.
	Progress *Progress `wire:"5"`
	// Why its last attempt failed. It is empty while the job waits or sleeps, because it has got past that.
	Error string `wire:"6"`
	// The call's place in the order of all calls, from 1. The response is at least that new.
	Sequence uint64 `wire:"7"`
}

// How far a job is.
type JobState int32

const (
	// It is never sent.
	JobStateUnspecified JobState = 0
	// It waits for a worker.
	JobStateReady JobState = 1
	// A worker has it.
	JobStateRunning JobState = 2
	// It waits for a time: its due time, its next attempt, or the end of a sleep.
	JobStateDelayed JobState = 3
	// It waits for its children, or for a signal.
	JobStateWaiting JobState = 4
	// It has failed, has expired, or was cancelled. It can be in a dead-letter queue that the caller may read.
	JobStateDead JobState = 5
	// It has succeeded, and its result is kept.
	JobStateDone JobState = 6
	// It has succeeded and no result is kept, or it was removed, moved or never sent.
	JobStateGone JobState = 7
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v JobState) String() string {
	return word(v, map[JobState]string{0: "unspecified", 1: "ready", 2: "running", 3: "delayed", 4: "waiting", 5: "dead", 6: "done", 7: "gone"})
}

// LogValue gives a log in JSON the word too.
func (v JobState) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// A kept result. NewResult explains the fields.
type JobResult struct {
	// An object with the field `value`. Ignore other fields.
	JSON string `wire:"1"`
	// The task that has returned it, if that is known.
	Task string `wire:"2"`
	// The types in `value`, if any.
	Typed string `wire:"3"`
	// Whether no replica has an intact copy. The other fields are then empty.
	Lost bool `wire:"4"`
}

// The request of GetItem.
type GetItemRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// The item with this id.
	ID *uint64 `wire:"2"`
	// The newest item with this key.
	Key *string `wire:"3"`
	// Whether bodies that are UTF-8 come in the field text, instead of body.
	AsText bool `wire:"4"`
	// With key: jobs of other scopes are left out. So are dead jobs and dead letters once a later job of this scope has
	// succeeded with the key. See NewItem.key_scope.
	KeyScope string `wire:"5"`
}

// The answer of GetItem.
type GetItemResponse struct {
	// The item.
	Item Item `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of FindItems.
type FindItemsRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// Which items; all if not set.
	Filter *ItemFilter `wire:"2"`
	// The most items: up to 1,000; 100 if not set. With ids_only, a page has up to 10,000, whatever this says.
	PageSize int32 `wire:"3"`
	// The next_page_token of the page before; empty for the first page.
	PageToken string `wire:"4"`
	// Whether bodies that are UTF-8 come in the field text, instead of body.
	AsText bool `wire:"5"`
	// Whether the answer has only ids, to count items or to change them.
	IDsOnly bool `wire:"6"`
	// Whether the answer has `places`. They can make it 25 KiB longer.
	WithPlaces bool `wire:"7"`
}

// Which items are meant. An item must match all fields that are set.
type ItemFilter struct {
	// It is in one of these states.
	States []State `wire:"1"`
	// It has this group.
	Group string `wire:"2"`
	// It has this key.
	Key string `wire:"3"`
	// Its last error contains this text, in the same case.
	Error string `wire:"4"`
	// Its last error has this pattern: see ErrorGroup in monitor.proto. If it is set and empty, it has no error.
	ErrorPattern *string `wire:"5"`
	// It has these headers. Long items keep theirs on disk, so this makes a search slower.
	Headers map[string]string `wire:"6"`
	// It was pushed at this time or later.
	SinceTime time.Time `wire:"7"`
	// It was pushed before this time.
	BeforeTime time.Time `wire:"8"`
	// It died of this: it is dead, or has a source.
	Cause Cause `wire:"9"`
	// It is a dead letter whose Item.source names this queue. If it is set and empty, any queue.
	SourceQueue *string `wire:"10"`
	// It is a dead letter that had one of these ids in its source: up to 1,000.
	SourceIDs []uint64 `wire:"11"`
	// It has this task: see Item.task. `(other)` finds the jobs that their queue counts under that name.
	Task string `wire:"12"`
	// Its body contains this text, in the same case: up to 1,000 bytes. Long bodies are read from disk.
	Body string `wire:"13"`
	// It is a child of this job. That needs the permission `read` on the parent's queue too.
	Parent *JobID `wire:"14"`
	// It has started children.
	HasChildren bool `wire:"15"`
}

// Why an item died.
type Cause int32

const (
	// No cause is given.
	CauseUnspecified Cause = 0
	// Its last attempt failed, or its worker gave it up.
	CauseFailed Cause = 1
	// Its time to live ended.
	CauseExpired Cause = 2
	// It was cancelled.
	CauseCancelled Cause = 3
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Cause) String() string {
	return word(v, map[Cause]string{0: "unspecified", 1: "failed", 2: "expired", 3: "cancelled"})
}

// LogValue gives a log in JSON the word too.
func (v Cause) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The answer of FindItems. A search ends after about half a second, so a page can be short or empty though more follow.
type FindItemsResponse struct {
	// The items by id; none with ids_only.
	Items []Item `wire:"1"`
	// For the next page; empty on the last one.
	NextPageToken string `wire:"2"`
	// The place in the order of all calls after which the search began, from 1.
	Sequence uint64 `wire:"3"`
	// The ids of the items, with ids_only.
	IDs []uint64 `wire:"4"`
	// For ChangeItemsRequest.before_lease: every later hand-out has this lease or a higher one.
	NextLease uint64 `wire:"5"`
	// With with_places, one for each of `items`.
	Places []GroupPlace `wire:"6"`
}

// Where an item stands among those of its group and priority. Both numbers are 0 if it has no group, is not due yet, or is dead.
type GroupPlace struct {
	// The queue's highest id when the item joined the line. The lowest one is first.
	Behind uint64 `wire:"1"`
	// Among equals in that, the lowest one is first.
	Turn uint64 `wire:"2"`
}

// The request of ChangeJobs. It takes no job that is sent after its first call. A retry takes none that has run since.
type ChangeJobsRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// What is done.
	Change Change `wire:"2"`
	// Which jobs; all that the change applies to if it is not set. One that takes dead jobs also takes the queue's dead letters.
	// A cancel or a removal refuses one that is set and empty.
	Filter *ItemFilter `wire:"3"`
	// Only the jobs with these ids: up to 10,000. A job keeps its id as a dead letter. The filter can then have only states.
	IDs []uint64 `wire:"4"`
	// Changes nothing, and tells what the same request would find and leave out.
	DryRun bool `wire:"5"`
	// The next_page_token of the call before, or the start_token of a dry run; empty for the first call. It is refused
	// with another queue, change, filter, ids or to_queue.
	PageToken string `wire:"6"`
	// For a move: the queue that gets the jobs. If empty, each dead letter goes back to its source, which is a retry.
	ToQueue string `wire:"7"`
	// For a retry or a move back: how jobs with saved work go on.
	Mode RetryMode `wire:"8"`
	// For a retry: leaves out cancelled and expired jobs, even if ids or a key name them.
	FailedOnly bool `wire:"9"`
	// For a retry or a cancel: counts the descendants. If ids or a key name a live job, a retry takes its failed descendants.
	WithDescendants bool `wire:"10"`
	// Takes no dead letters for dead jobs.
	WithoutLetters bool `wire:"11"`
	// The most jobs that it changes, by rising id; all if not set. To make that exact across failovers, begin with a dry run.
	Limit uint64 `wire:"12"`
}

// What is done to the jobs.
type Change int32

const (
	// No change is given.
	ChangeUnspecified Change = 0
	// Dead jobs return, each with its whole flow, and dead letters go back. A cancelled or expired job returns only if
	// its id, its key or its cause is given.
	ChangeRetry Change = 1
	// The same, and delayed jobs become ready at once.
	ChangeRetryNow Change = 2
	// Jobs become dead. Without states, ids or a key, it takes the live ones. A filter takes failure handlers only by their task.
	ChangeCancel Change = 3
	// Jobs are removed. Without a filter or ids, that frees the keys of Policy.key_window too. A filter on bodies or headers
	// takes failure handlers only by their task.
	ChangeRemove Change = 4
	// Ready and delayed jobs go to to_queue, as many as fit. See MoveItems.
	ChangeMove Change = 5
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Change) String() string {
	return word(v, map[Change]string{0: "unspecified", 1: "retry", 2: "retry_now", 3: "cancel", 4: "remove", 5: "move"})
}

// LogValue gives a log in JSON the word too.
func (v Change) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The response of ChangeJobs. All its counts include the calls before, apart from one whose response was lost.
type ChangeJobsResponse struct {
	// How many jobs the change applies to.
	Found uint64 `wire:"1"`
	// How many of them have changed.
	Changed uint64 `wire:"2"`
	// What it has not changed, and why: one entry for each reason.
	LeftOut []LeftOut `wire:"3"`
	// How many jobs a retry leaves dead.
	Skipped uint64 `wire:"4"`
	// Why: one entry for each reason.
	LeftDead []LeftDead `wire:"5"`
	// For the next call; empty if all is done.
	NextPageToken string `wire:"6"`
	// Only in a dry run: as the page_token of the real request, it leaves out the jobs that have come since.
	StartToken string `wire:"7"`
	// How many of those found have started children.
	Parents uint64 `wire:"8"`
	// With with_descendants: how many change with them, counted up to about 100,000 for each.
	Descendants uint64 `wire:"9"`
	// For CHANGE_RETRY_NOW: how many of those found sleep. Nothing undoes the end of a sleep.
	Sleeping uint64 `wire:"10"`
	// For a filter with a key: up to 8 tasks or topics whose jobs it has found. Each has its own keys, so ask before you change
	// those of several. Without the permission `read`, each job counts as that of another, with a made-up name.
	KeyOwners []string `wire:"11"`
	// How many keys a removal of all jobs has freed; not set if the queue has no key window.
	FreedKeys *uint64 `wire:"12"`
	// The place of its last step in the order of all calls, from 1.
	Sequence uint64 `wire:"13"`
	// How many of those found are dead letters that it takes for dead jobs.
	Letters uint64 `wire:"14"`
}

// Jobs that ChangeJobs has not changed, although its caller may mean them.
type LeftOut struct {
	// Why.
	Why Why `wire:"1"`
	// How many jobs.
	Count uint64 `wire:"2"`
	// For people: the count, the reason and the cure, in one line in which names are escaped.
	Message string `wire:"3"`
}

// Why.
type Why int32

const (
	// It is never sent.
	WhyUnspecified Why = 0
	// They were cancelled, and the retry does not ask for that.
	WhyCancelled Why = 1
	// Likewise, they have expired.
	WhyExpired Why = 2
	// The filter is on the error, and a full memory has dropped theirs.
	WhyErrorNotKept Why = 3
	// They are failure handlers, and the filter does not name their task.
	WhyHandler Why = 4
	// They wait for children, a signal or another job.
	WhyWaiting Why = 5
	// They are parents or children, which never move.
	WhyInFlow Why = 6
	// They are no dead letters, so they cannot go back.
	WhyNoSource Why = 7
	// No job has their id, or the change does not apply to their state.
	WhyNoSuchJob Why = 8
	// They were found, but the change had no effect on them.
	WhyUnchanged Why = 9
	// They are dead letters in a queue for which the caller lacks a permission.
	WhyNotAllowed Why = 10
	// The dead-letter queue is missing, or the caller cannot read it. The count is 0.
	WhyLettersHidden Why = 11
	// They are descendants that were removed, so no retry brings them back.
	WhyRemoved Why = 12
	// They are removed, but stay visible as dead until they are settled.
	WhySettling Why = 13
	// They are descendants in a queue that the caller cannot manage.
	WhyOutOfReach Why = 14
	// They are dead letters whose saved steps may have been undone. They can only go back, which asks SetQueueRequest.undoes.
	WhyMustGoBack Why = 15
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Why) String() string {
	return word(v, map[Why]string{0: "unspecified", 1: "cancelled", 2: "expired", 3: "error_not_kept", 4: "handler", 5: "waiting", 6: "in_flow", 7: "no_source", 8: "no_such_job", 9: "unchanged", 10: "not_allowed", 11: "letters_hidden", 12: "removed", 13: "settling", 14: "out_of_reach", 15: "must_go_back"})
}

// LogValue gives a log in JSON the word too.
func (v Why) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The request of ChangeItems. An item that is gone, or that does not meet the conditions, is left out.
type ChangeItemsRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// What is done.
	Action Action `wire:"2"`
	// 1 to 1,000 ids.
	IDs []uint64 `wire:"3"`
	// Only items that are in one of these states when the call is executed; in any if there are none.
	States []State `wire:"4"`
	// Only items whose last lease is lower; all if not set. With the next_lease of FindItems, an item that has run since the
	// search is left alone. So a retry can be repeated safely.
	BeforeLease uint64 `wire:"5"`
	// For a retry: how jobs with saved work go on.
	Mode RetryMode `wire:"6"`
	// For a retry: leaves out cancelled and expired jobs, and failure handlers whose jobs are gone. Set it unless a person has named
	// the jobs, or their cause.
	FailedOnly bool `wire:"7"`
}

// What is done to the items.
type Action int32

const (
	// No action is given.
	ActionUnspecified Action = 0
	// Dead jobs are retried, as by RetryItems.
	ActionRetry Action = 1
	// The same, and delayed items become ready at once. Those keep their count of attempts.
	ActionRetryNow Action = 2
	// Items become dead, with the error "cancelled". Their leases no longer count. An integer of QPush can be cancelled only
	// once it was handed out. A dead item that has failed gets that word before its error, and no second handler.
	ActionCancel Action = 3
	// Items are removed.
	ActionRemove Action = 4
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Action) String() string {
	return word(v, map[Action]string{0: "unspecified", 1: "retry", 2: "retry_now", 3: "cancel", 4: "remove"})
}

// LogValue gives a log in JSON the word too.
func (v Action) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The answer of ChangeItems.
type ChangeItemsResponse struct {
	// How many items were changed.
	Changed uint32 `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// As in RetryItemsResponse.
	Skipped uint32 `wire:"3"`
	// Why jobs were skipped: one entry for each reason.
	LeftDead *[]LeftDead `wire:"4"`
}

// The request of GetKey.
type GetKeyRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// The key: 1 to 100 bytes.
	Key string `wire:"2"`
	// With key: other scopes are left out. See NewItem.key_scope.
	KeyScope string `wire:"3"`
}

// The answer of GetKey.
type GetKeyResponse struct {
	// Whether a push with this key is skipped, unless it replaces the holder.
	Taken bool `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// The id of the item that holds the key; 0 if none does. With Policy.key_window, that item can be gone.
	Holder uint64 `wire:"3"`
	// For how much longer the key is kept, at least; not set if it is not kept. See Policy.keep_keys and Policy.key_window.
	KeptFor *time.Duration `wire:"4"`
}

// The request of FreeKey.
type FreeKeyRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// The key: 1 to 100 bytes.
	Key string `wire:"2"`
	// Instead of key: the 1,000 keys that were kept longest.
	Oldest bool `wire:"3"`
	// With key: other scopes are left out. See NewItem.key_scope.
	KeyScope string `wire:"4"`
}

// The answer of FreeKey.
type FreeKeyResponse struct {
	// Whether the key was kept.
	Freed bool `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// How many keys were freed. If it is 1,000, there may be more: call again.
	Count uint32 `wire:"3"`
}

// The request of RemoveItems.
type RemoveItemsRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// Up to 100 ids. Exactly one of ids, state and key is set.
	IDs []uint64 `wire:"2"`
	// The first 1,000 items in this state.
	State State `wire:"3"`
	// The first 1,000 items with this key.
	Key string `wire:"4"`
}

// The answer of RemoveItems.
type RemoveItemsResponse struct {
	// How many were removed. If a state or a key was given and 1,000 were removed, there may be more: call again.
	Removed uint32 `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of RetryItems.
type RetryItemsRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// Up to 100 ids; none for the first 1,000 jobs that have failed and can return.
	IDs []uint64 `wire:"2"`
}

// The answer of RetryItems.
type RetryItemsResponse struct {
	// How many were retried.
	Retried uint32 `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// How many stay dead, for the reasons in left_dead.
	Skipped uint32 `wire:"3"`
	// Why jobs were skipped: one entry for each reason.
	LeftDead *[]LeftDead `wire:"4"`
}

// The request of MoveItems.
type MoveItemsRequest struct {
	// The name of the queue that has the items.
	Queue string `wire:"1"`
	// The name of the queue that gets them. It must exist. If empty, each item goes back to the queue of its Item.source.
	ToQueue string `wire:"2"`
	// The most items, by rising id: up to 1,000; 100 if not set.
	PageSize int32 `wire:"3"`
	// The next_page_token of the page before; empty for the first page.
	PageToken string `wire:"4"`
	// Whether delayed items move too. They keep the time until which they wait.
	WithDelayed bool `wire:"5"`
}

// The answer of MoveItems. A page can be short or empty, though more follow.
type MoveItemsResponse struct {
	// How many items have moved.
	Moved uint32 `wire:"1"`
	// The place of its last step in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// How many items of the page have not: they have no source, that queue is gone, a worker has just got them, or their
	// group holds them back.
	Stayed uint32 `wire:"3"`
	// For the next page; empty on the last one.
	NextPageToken string `wire:"4"`
	// How many of those that stayed are dead letters that cannot return, for the reasons in left_dead.
	Skipped uint32 `wire:"5"`
	// Why jobs were skipped: one entry for each reason.
	LeftDead *[]LeftDead `wire:"6"`
}

// The request of MoveItemsById.
type MoveItemsByIDRequest struct {
	// The name of the queue that has the items.
	Queue string `wire:"1"`
	// As in MoveItemsRequest.
	ToQueue string `wire:"2"`
	// Up to 1,000 ids. An item that is gone, leased or dead is left out.
	IDs []uint64 `wire:"3"`
	// For dead letters that go back: how those with saved work go on.
	Mode RetryMode `wire:"4"`
}

// The answer of MoveItemsById.
type MoveItemsByIDResponse struct {
	// How many items have moved.
	Moved uint32 `wire:"1"`
	// The place of its last step in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// As in MoveItemsResponse.
	Skipped uint32 `wire:"3"`
	// Why jobs were skipped: one entry for each reason.
	LeftDead *[]LeftDead `wire:"4"`
}

// The request of SetSchedule.
type SetScheduleRequest struct {
	// The schedule.
	Schedule *Schedule `wire:"1"`
}

// An item that the cluster pushes at fixed times, once each time.
type Schedule struct {
	// The queue that gets the item.
	Queue string `wire:"1"`
	// Its name in that queue: 1 to 100 bytes.
	Name string `wire:"2"`
	// Minute, hour, day of month, month and day of week, such as "30 2 * * MON-FRI": up to 200 bytes. Other spellings, such
	// as "@daily" or a leading "CRON_TZ=", are rewritten: responses have five fields and time_zone. An interval, such as
	// "@every 10s", stays one. docs/reference/jobs.md has the rules.
	Cron string `wire:"3"`
	// A name of the IANA database, such as "Europe/Berlin"; UTC if empty.
	TimeZone string `wire:"4"`
	// What is pushed: up to 32 KiB, without delay or due_time.
	Item *NewItem `wire:"5"`
	// Output only: when it fires next.
	NextTime time.Time `wire:"6"`
	// Output only: the time for which it last pushed its item; not set if never.
	LastTime time.Time `wire:"7"`
	// Output only: how many firings pushed nothing, because the item's key was taken.
	Skipped uint64 `wire:"25"`
	// Output only: the time of the last of those; not set if there was none.
	LastSkippedTime time.Time `wire:"26"`
}

// The answer of SetSchedule.
type SetScheduleResponse struct {
	// The schedule as it is now. Its item has text if that of the request has.
	Schedule *Schedule `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of DeleteSchedule.
type DeleteScheduleRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// The schedule's name.
	Name string `wire:"2"`
}

// The answer of DeleteSchedule.
type DeleteScheduleResponse struct {
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"1"`
}

// The request of ListSchedules.
type ListSchedulesRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// The most schedules: up to 1,000; 100 if not set.
	PageSize int32 `wire:"2"`
	// The next_page_token of the page before; empty for the first page.
	PageToken string `wire:"3"`
	// Whether bodies that are UTF-8 come in the field text, instead of body.
	AsText bool `wire:"4"`
}

// The answer of ListSchedules.
type ListSchedulesResponse struct {
	// The schedules by name. There may be fewer than asked for, though more pages follow.
	Schedules []Schedule `wire:"1"`
	// For the next page; empty on the last one.
	NextPageToken string `wire:"2"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"3"`
}

// The request of Subscribe.
type SubscribeRequest struct {
	// The subscription.
	Subscription *Subscription `wire:"1"`
}

// A queue gets the items of the topics that match a pattern. It gets each item once, however many of its patterns match.
type Subscription struct {
	// The queue's name: 1 to 100 bytes.
	Queue string `wire:"1"`
	// A topic's name, or what names begin with followed by "*", such as "order.*": 1 to 100 bytes.
	Pattern string `wire:"2"`
	// Whether the queue loses items that do not fit into it. Otherwise their publisher is refused, and no queue gets them.
	Lossy bool `wire:"3"`
}

// The answer of Subscribe.
type SubscribeResponse struct {
	// Whether the queue did not have this pattern before.
	Created bool `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
	// For people: why the pattern is probably a mistake, such as "order.#"; empty if it looks right.
	Warning string `wire:"3"`
}

// The request of Unsubscribe.
type UnsubscribeRequest struct {
	// The queue's name.
	Queue string `wire:"1"`
	// The pattern, as it was given to Subscribe.
	Pattern string `wire:"2"`
}

// The answer of Unsubscribe.
type UnsubscribeResponse struct {
	// Whether there was such a subscription.
	Removed bool `wire:"1"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"2"`
}

// The request of ListSubscriptions.
type ListSubscriptionsRequest struct {
	// Only those of this queue; if empty, those of all queues.
	Queue string `wire:"1"`
	// Only those that match this topic; if empty, any.
	Topic string `wire:"2"`
	// The most subscriptions: up to 1,000; 100 if not set.
	PageSize int32 `wire:"3"`
	// The next_page_token of the page before; empty for the first page.
	PageToken string `wire:"4"`
}

// The answer of ListSubscriptions.
type ListSubscriptionsResponse struct {
	// The subscriptions: those of the oldest queue first, and then by pattern.
	Subscriptions []Subscription `wire:"1"`
	// For the next page; empty on the last one.
	NextPageToken string `wire:"2"`
	// The call's place in the order of all calls, from 1.
	Sequence uint64 `wire:"3"`
}

// The request of Declare. It can have 1 MiB, and 20,000 entries in all its lists.
type DeclareRequest struct {
	// The app's name: up to 1,000 bytes. Schedules and subscriptions need one. Without one, nothing is ever undone.
	App string `wire:"1"`
	// Up to 16 letters from a to z, such as "py". Releases in two languages count as two programs.
	Language string `wire:"2"`
	// What the call does.
	Mode Mode `wire:"3"`
	// The settings, once for each queue. Only queue, paused, lease_duration, max_attempts and policy can be set.
	Queues []SetQueueRequest `wire:"4"`
	// The schedules. Their jobs get the header `declared-in-code`, and outside UTC also `ftqueue-time-zone`.
	Schedules []Schedule `wire:"5"`
	// The subscriptions.
	Subscriptions []Subscription `wire:"6"`
	// The app's tasks, without their failure handlers.
	Tasks []DeclaredTask `wire:"7"`
	// The queues from which the worker takes jobs. A worker needs the permission `work` on them.
	Serves []string `wire:"8"`
	// For MODE_WORK and MODE_LEAVE: a random text of 1 to 40 bytes, which a worker keeps until it stops.
	Worker string `wire:"9"`
	// The `renewal` of this worker's last response; empty when it starts.
	Renewal string `wire:"10"`
}

// What the call does.
type Mode int32

const (
	// No mode is given.
	ModeUnspecified Mode = 0
	// A deploy step: stores all, whichever releases run. It also turns off the failure handlers and max attempts that its tasks
	// no longer have, and accepts renamed tasks.
	ModeStore Mode = 1
	// The same, and deletes the declared schedules of its queues that neither it nor another app's last release has.
	ModePrune Mode = 2
	// A dry run: changes nothing, and gives the differences. It needs only the permission `read`.
	ModeCheck Mode = 3
	// A worker starts, or still runs. It repeats the call after `renew_after`. After 60 s without one, it counts as gone.
	ModeWork Mode = 4
	// The same for a worker that stores nothing, and counts for no release. It only gets the notices about its tasks.
	ModeWatch Mode = 5
	// A worker of MODE_WORK stops, so an older release can take over at once. Only app and worker count. Wait for its last call first.
	ModeLeave Mode = 6
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Mode) String() string {
	return word(v, map[Mode]string{0: "unspecified", 1: "store", 2: "prune", 3: "check", 4: "work", 5: "watch", 6: "leave"})
}

// LogValue gives a log in JSON the word too.
func (v Mode) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// A task of an app.
type DeclaredTask struct {
	// What its jobs have as the header `task`.
	Name string `wire:"1"`
	// The queue to which it is sent.
	Queue string `wire:"2"`
	// Whether it has a failure handler. Its name can then have up to 89 bytes.
	OnFailure bool `wire:"3"`
	// How many attempts it asks for; 0 for those of its queue.
	MaxAttempts uint32 `wire:"4"`
	// Whether it handles the events of topics.
	HandlesEvents bool `wire:"5"`
	// Whether another program runs it. This app then turns off nothing for it.
	OnlySent bool `wire:"6"`
	// See SetQueueRequest.undoes. If it is not set, what the queue has stays.
	Undoes *bool `wire:"7"`
}

// The response of Declare.
type DeclareResponse struct {
	// What the caller should log: up to 100 lines. A worker gets each trouble once, while it lasts.
	Notices []Notice `wire:"1"`
	// Only for MODE_CHECK: up to 1,000, drift first.
	Differences []Difference `wire:"2"`
	// The queues whose limits found no room. Take no jobs from them until the next response.
	Held []string `wire:"3"`
	// For the worker's next call.
	Renewal string `wire:"4"`
	// When the worker calls again; not set if it need not.
	RenewAfter *time.Duration `wire:"5"`
	// The place of its last step in the order of all calls, from 1.
	Sequence uint64 `wire:"6"`
}

// A line for a worker's log.
type Notice struct {
	// How grave it is.
	Level Level `wire:"1"`
	// One line, in which names are escaped.
	Text string `wire:"2"`
}

// How grave it is.
type Level int32

const (
	// It is never sent.
	LevelUnspecified Level = 0
	// Something has changed as it should.
	LevelInfo Level = 1
	// Something may be wrong.
	LevelWarning Level = 2
	// Jobs are affected.
	LevelError Level = 3
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Level) String() string {
	return word(v, map[Level]string{0: "unspecified", 1: "info", 2: "warning", 3: "error"})
}

// LogValue gives a log in JSON the word too.
func (v Level) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// One difference between an app's code and the cluster.
type Difference struct {
	// The name of the queue that it is about.
	Queue string `wire:"1"`
	// Which side has what.
	Kind Kind `wire:"2"`
	// Whether it needs mending, by MODE_PRUNE unless the text says how.
	Drift bool `wire:"3"`
	// One line that begins with the queue, and in which names are escaped.
	Text string `wire:"4"`
}

// Which side has what.
type Kind int32

const (
	// It is never sent.
	KindUnspecified Kind = 0
	// Only the code has it.
	KindMissing Kind = 1
	// The two disagree.
	KindDiffers Kind = 2
	// An override holds.
	KindOverridden Kind = 3
	// Only the cluster has it.
	KindUndeclared Kind = 4
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v Kind) String() string {
	return word(v, map[Kind]string{0: "unspecified", 1: "missing", 2: "differs", 3: "overridden", 4: "undeclared"})
}

// LogValue gives a log in JSON the word too.
func (v Kind) LogValue() slog.Value {
	return slog.StringValue(v.String())
}

// The request of CheckRelease.
type CheckReleaseRequest struct {
	// The release that the caller needs, such as "0.7.0". Its third number does not count.
	Release string `wire:"1"`
}

// The response of CheckRelease.
type CheckReleaseResponse struct {
}

// How a retried job goes on if it has saved work.
type RetryMode int32

const (
	// It resumes, unless its failure handler has begun. Then SetQueueRequest.undoes decides.
	RetryModeUnspecified RetryMode = 0
	// It resumes after its saved steps, and so do its descendants.
	RetryModeResume RetryMode = 1
	// It starts again, without its checkpoint, descendants, results and signals.
	RetryModeRestart RetryMode = 2
)

// String returns the value as a word, or as a number if it is of a newer release.
func (v RetryMode) String() string {
	return word(v, map[RetryMode]string{0: "unspecified", 1: "resume", 2: "restart"})
}

// LogValue gives a log in JSON the word too.
func (v RetryMode) LogValue() slog.Value {
	return slog.StringValue(v.String())
}
