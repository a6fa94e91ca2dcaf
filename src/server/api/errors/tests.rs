use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::*;
use crate::model::operation::Resource;
use crate::model::types::ReplicaId;
use crate::server::callers::{Missing, Right};

/// A status as a client sees it: code, reason, sorted metadata, message.
fn seen(failure: Failure) -> (Code, String, String, String) {
    let status = Status::from(failure);
    let info = status.get_details_error_info().expect("every error carries an ErrorInfo");
    assert_eq!(info.domain, DOMAIN);
    let mut metadata: Vec<_> =
        info.metadata.iter().map(|(key, value)| format!("{key}={value}")).collect();
    metadata.sort();
    (status.code(), info.reason, metadata.join(" "), status.message().to_owned())
}

#[test]
fn a_checkpoint_beyond_a_quota_is_refused_like_one_in_a_full_memory() {
    let rejection = Rejection::OverQuota { batch: 0, resource: Resource::Disk, limit: 1 << 20 };
    let failure = Failure::Rejected { rejection, sequence: 12, duplicate: false };
    let info = failure.about(Some(("lease", "7".into())), None).get_details_error_info().unwrap();
    assert_eq!(
        [&info.reason, &info.metadata["quota"], &info.metadata["lease"]],
        ["ITEMS_FULL", "disk", "7"]
    );
}

/// Each kind of failure, and what a client sees of it: code, reason, metadata, message.
type Expected = (Failure, (Code, &'static str, &'static str), &'static str);

fn every_failure() -> Vec<Expected> {
    let repeated = |rejection, duplicate| Failure::Rejected { rejection, sequence: 12, duplicate };
    let rejected = |rejection| repeated(rejection, false);
    let unavailable = |reason, sent| {
        let detail = "r1 and r2 are silent".to_owned();
        Failure::Refused(Refusal::Unavailable { reason, sent, detail })
    };
    let no_space = |failure, queue: &str, queue_bytes| Failure::NoSpace {
        failure: Box::new(failure),
        holder: Box::new(Holder {
            queue: queue.to_owned(),
            state: "dead".to_owned(),
            queue_bytes,
            ..Holder::default()
        }),
        advice: "Do this.".to_owned(),
    };
    let disks_short =
        || Failure::Refused(Refusal::DisksShort { replicas: vec![ReplicaId(0), ReplicaId(2)] });
    let late = |sent| {
        Failure::Refused(Refusal::DeadlineExceeded {
            sent,
            waited: Duration::from_micros(90_540),
            waiting_for: "acks of r1".to_owned(),
        })
    };
    vec![
        (
            rejected(Rejection::QueueAtLimit { batch: 0, of_bytes: false, limit: 5 }),
            (Code::ResourceExhausted, "QUEUE_AT_LIMIT", "limit=5 sequence=12"),
            "the queue would exceed its max_items of 5, and dead jobs count against sends: add workers, purge jobs, set keep_dead, or raise the limit",
        ),
        (
            rejected(Rejection::QueueAtLimit { batch: 0, of_bytes: true, limit: 5 }),
            (Code::ResourceExhausted, "QUEUE_AT_LIMIT", "limit_bytes=5 sequence=12"),
            "the queue would exceed its max_bytes of 5, and dead jobs count against sends: add workers, purge jobs, set keep_dead, or raise the limit",
        ),
        (
            rejected(Rejection::LeaseLost { place: 0 }),
            (Code::Aborted, "LEASE_LOST", "sequence=12"),
            "the lease no longer counts, so nothing was acked or pushed",
        ),
        (
            rejected(Rejection::ItemNotFound),
            (Code::NotFound, "ITEM_NOT_FOUND", "sequence=12"),
            "the queue has no such job",
        ),
        (
            rejected(Rejection::SchedulesFull),
            (Code::ResourceExhausted, "SCHEDULES_FULL", "limit=10000 sequence=12"),
            "there are already 10000 schedules, the limit: 'ftqueue usage' shows which prefix holds the most",
        ),
        (
            rejected(Rejection::SubscriptionsFull),
            (Code::ResourceExhausted, "SUBSCRIPTIONS_FULL", "limit=10000 sequence=12"),
            "there are already 10000 subscriptions, the limit: 'ftqueue usage' shows which prefix holds the most",
        ),
        (
            rejected(Rejection::OverQuota { batch: 0, resource: Resource::Disk, limit: 1 << 20 }),
            (
                Code::ResourceExhausted,
                "QUEUE_AT_LIMIT",
                "limit_bytes=1048576 quota=disk sequence=12",
            ),
            "the quota of 1.0 MiB of disk would be exceeded: add workers, remove jobs, or have an admin raise it with 'ftqueue quota'",
        ),
        (
            rejected(Rejection::OverQuota { batch: 0, resource: Resource::Queues, limit: 5 }),
            (Code::ResourceExhausted, "QUEUES_FULL", "limit=5 quota=queues sequence=12"),
            "the quota of 5 queues would be exceeded: delete some, or have an admin raise it with 'ftqueue quota'",
        ),
        (
            rejected(Rejection::OverQuota { batch: 0, resource: Resource::Schedules, limit: 5 }),
            (Code::ResourceExhausted, "SCHEDULES_FULL", "limit=5 quota=schedules sequence=12"),
            "the quota of 5 schedules would be exceeded: delete some, or have an admin raise it with 'ftqueue quota'",
        ),
        (
            rejected(Rejection::QuotasFull),
            (Code::ResourceExhausted, "QUOTAS_FULL", "limit=1000 sequence=12"),
            "1000 prefixes and callers have quotas already, the limit: remove some",
        ),
        (
            rejected(Rejection::NameTaken),
            (Code::AlreadyExists, "QUEUE_EXISTS", "sequence=12"),
            "a queue has this name already",
        ),
        (
            rejected(Rejection::AnnotationsFull),
            (
                Code::ResourceExhausted,
                "ANNOTATIONS_FULL",
                "limit=200 limit_bytes=65536 sequence=12",
            ),
            "the queue would have more than 200 annotations, or more than 65536 bytes of them, or more than 200 failure handlers or tasks with max attempts: remove some",
        ),
        (
            rejected(Rejection::FlowsFull { batch: 0 }),
            (Code::ResourceExhausted, "QUEUE_AT_LIMIT", "sequence=12 setting=flows"),
            "flows hold much of the memory, so parents take turns: this one goes on when more children have ended",
        ),
        (
            rejected(Rejection::KeyAmbiguous),
            (Code::FailedPrecondition, "KEY_AMBIGUOUS", "sequence=12"),
            "several jobs have this key: name the job by its id, or give its task as the scope",
        ),
        (
            rejected(Rejection::JobDead),
            (Code::FailedPrecondition, "JOB_DEAD", "sequence=12"),
            "the job has failed, has expired or was cancelled, so it takes no signal: retry it first, unless a later job has done its work",
        ),
        (
            rejected(Rejection::ArchiveFull),
            (Code::InvalidArgument, "ARCHIVE_FULL", "limit_bytes=67108864 sequence=12"),
            "the job's saved steps would exceed 64 MiB, or 2,000 appends: let a new job take over the rest of its work",
        ),
        (
            Failure::ArchiveLost,
            (Code::DataLoss, "BODY_LOST", "outcome=unknown"),
            "no replica has an intact copy of the job's saved steps: see `ftqueue check-bodies`",
        ),
        (
            rejected(Rejection::SignalsFull),
            (Code::ResourceExhausted, "SIGNALS_FULL", "limit=32 limit_bytes=32768 sequence=12"),
            "the job would have more than 32 unread signals, or more than 32768 bytes of them: wait until it has read some",
        ),
        (
            rejected(Rejection::ChildrenLive { place: 0 }),
            (Code::FailedPrecondition, "CHILDREN_LIVE", "sequence=12"),
            "the job has live children, so it cannot finish: wait for them with Save",
        ),
        (
            rejected(Rejection::SiblingsNotAllowed),
            (Code::FailedPrecondition, "SIBLINGS_NOT_ALLOWED", "sequence=12"),
            "the job is no child, or its parent has not set allow_siblings",
        ),
        (
            rejected(Rejection::WrongVersion { saved: 3 }),
            (Code::FailedPrecondition, "WRONG_VERSION", "sequence=12 version=3"),
            "the job has version 3, and a Save must have the next one",
        ),
        (
            rejected(Rejection::TooManyCopies),
            (Code::FailedPrecondition, "TOO_MANY_COPIES", "limit=10000 sequence=12"),
            "the subscribed queues would get more than 10000 jobs together: publish fewer in one call",
        ),
        (
            Failure::Denied(Denial::RightMissing {
                caller: "shop".into(),
                missing: Missing::on("order.*", Right::Publish),
            }),
            (
                Code::PermissionDenied,
                "RIGHT_MISSING",
                "caller=shop outcome=not_executed right=publish topic=order.*",
            ),
            "caller shop lacks the right publish on topic order.*",
        ),
        (
            Failure::Denied(Denial::Busy),
            (Code::ResourceExhausted, "OVERLOADED", "outcome=not_executed"),
            "this replica has too many certificates to verify: try again",
        ),
        (
            Failure::Denied(Denial::TlsRequired { had_token: false }),
            (Code::Unauthenticated, "TLS_REQUIRED", "outcome=not_executed"),
            "this replica requires TLS: give the client its CA (FTQUEUE_TLS_CA, or --tls-ca)",
        ),
        (
            Failure::Denied(Denial::CredentialsMissing { advice: "send a token" }),
            (Code::Unauthenticated, "CREDENTIALS_MISSING", "outcome=not_executed"),
            "the caller is unknown: send a token",
        ),
        (
            Failure::Denied(Denial::TokenUnknown { hash: "9f86d081".to_owned() }),
            (Code::Unauthenticated, "TOKEN_INVALID", "outcome=not_executed"),
            "this replica's callers file does not have the token sha256:9f86d081…",
        ),
        (
            Failure::Denied(Denial::CertificateInvalid { why: "it is revoked" }),
            (Code::Unauthenticated, "CERTIFICATE_INVALID", "outcome=not_executed"),
            "the caller's certificate is refused: it is revoked",
        ),
        (
            Failure::Denied(Denial::RightMissing {
                caller: "billing".to_owned(),
                missing: Missing::on("invoices", Right::Work),
            }),
            (
                Code::PermissionDenied,
                "RIGHT_MISSING",
                "caller=billing outcome=not_executed queue=invoices right=work",
            ),
            "caller billing lacks the right work on queue invoices",
        ),
        (
            Failure::Denied(Denial::RightMissing {
                caller: "billing".to_owned(),
                missing: Missing::on("*", Right::Backup),
            }),
            (
                Code::PermissionDenied,
                "RIGHT_MISSING",
                "caller=billing outcome=not_executed queue=* right=backup",
            ),
            "caller billing lacks the right admin or backup",
        ),
        (
            Failure::Unread(Unread::TooLarge { limit: 4_096 }),
            (Code::InvalidArgument, "REQUEST_TOO_LARGE", "limit=4096 outcome=not_executed"),
            "the request has more than 4096 bytes",
        ),
        (
            Failure::Unread(Unread::Malformed { said: "no varint".to_owned() }),
            (Code::InvalidArgument, "REQUEST_MALFORMED", "outcome=not_executed"),
            "the request cannot be read: no varint",
        ),
        (
            Failure::Unread(Unread::Compressed),
            (Code::Unimplemented, "COMPRESSION_UNSUPPORTED", "outcome=not_executed"),
            "the request is compressed, which this server does not support",
        ),
        (
            Failure::Unread(Unread::UnknownMethod),
            (Code::Unimplemented, "METHOD_UNKNOWN", "outcome=not_executed"),
            "this server has no such service or method",
        ),
        (
            Failure::BodyUnavailable { is_late: true },
            (Code::Unavailable, "BODY_UNAVAILABLE", "outcome=unknown"),
            "this replica could not get a job's body in time: try again, or try another replica",
        ),
        (
            no_space(disks_short(), "mail", 8),
            (
                Code::ResourceExhausted,
                "STORAGE_FULL",
                "holder_bytes=8 holder_queue=mail holder_state=dead outcome=not_executed replicas=0,2",
            ),
            "the disks are nearly full at replicas 0 and 2, so pushes are refused. Do this",
        ),
        (
            no_space(disks_short(), "", 0),
            (Code::ResourceExhausted, "STORAGE_FULL", "outcome=not_executed replicas=0,2"),
            "the disks are nearly full at replicas 0 and 2, so pushes are refused. Do this",
        ),
        (
            Failure::ListInvalid { why: "replica 1 is listed twice".to_owned() },
            (Code::InvalidArgument, "LIST_INVALID", "outcome=not_executed"),
            "replica 1 is listed twice",
        ),
        (
            Failure::Objected { objection: Objection::Outdated { number: 3 } },
            (Code::FailedPrecondition, "CONFIGURATION_OUTDATED", "outcome=not_executed"),
            "the list has changed meanwhile: configuration 3 is the latest",
        ),
        (
            Failure::Objected { objection: Objection::UnderWay { number: 3 } },
            (Code::FailedPrecondition, "CHANGE_IN_PROGRESS", "outcome=not_executed"),
            "configuration 3 is not in force yet: wait until it is",
        ),
        (
            Failure::Objected { objection: Objection::TooFewStay },
            (Code::FailedPrecondition, "LIST_REFUSED", "outcome=not_executed"),
            "a working majority of the replicas must keep its addresses",
        ),
        (
            unavailable(Unavailable::Removed, false),
            (Code::Unavailable, "REMOVED", "outcome=not_executed"),
            "this replica cannot answer: r1 and r2 are silent; this try was not executed",
        ),
        (
            Failure::HandlerUnfinished { queue: "stock".into(), id: 7 },
            (Code::FailedPrecondition, "HANDLER_UNFINISHED", "outcome=unknown"),
            "the failure handler of a descendant has not finished, and could undo the new run: wait for it, retry it if it is dead, or purge it (job 7 of queue stock)",
        ),
        (
            Failure::BackupUnderWay,
            (Code::ResourceExhausted, "BACKUP_UNDER_WAY", "limit=1 outcome=not_executed"),
            "this replica is making another backup; it makes one at a time",
        ),
        (
            Failure::BackupFailed { why: "its log is damaged".to_owned() },
            (Code::Unavailable, "BACKUP_FAILED", "outcome=not_executed"),
            "this replica cannot make a backup: its log is damaged",
        ),
        (
            rejected(Rejection::QueueNotFound { queue: 7 }),
            (Code::NotFound, "QUEUE_NOT_FOUND", "queue_id=7 sequence=12"),
            "there is no queue 7",
        ),
        (
            rejected(Rejection::QueuesFull { limit: 9 }),
            (Code::ResourceExhausted, "QUEUES_FULL", "limit=9 sequence=12"),
            "there are already 9 queues, the limit",
        ),
        (
            rejected(Rejection::ItemsFull { limit: 9 }),
            (Code::ResourceExhausted, "ITEMS_FULL", "limit=9 sequence=12"),
            "all queues together have 9 items, the limit",
        ),
        (
            repeated(Rejection::QueueNotFound { queue: 7 }, true),
            (Code::NotFound, "QUEUE_NOT_FOUND", "duplicate=true queue_id=7 sequence=12"),
            "there is no queue 7",
        ),
        (
            rejected(Rejection::RequestReused),
            (Code::InvalidArgument, "REQUEST_REUSED", "sequence=12"),
            "the request's name was executed before, with another operation; \
                 this one was not executed",
        ),
        (
            rejected(Rejection::RequestForgotten { through: Some(3) }),
            (Code::FailedPrecondition, "REQUEST_FORGOTTEN", "forgotten_through=3 outcome=unknown"),
            "the client's requests up to 3 are forgotten; \
                 the operation may have been executed before",
        ),
        (
            rejected(Rejection::RequestForgotten { through: None }),
            (Code::FailedPrecondition, "REQUEST_FORGOTTEN", "outcome=unknown"),
            "nothing is known of the client, and a new one begins with number 1; \
                 the operation may have been executed before",
        ),
        (
            Failure::Refused(Refusal::Overloaded { limit: 9 }),
            (Code::ResourceExhausted, "OVERLOADED", "limit=9 outcome=not_executed"),
            "9 calls are already waiting at this replica, the limit: try another one",
        ),
        (
            Failure::Refused(Refusal::StorageFull),
            (Code::ResourceExhausted, "STORAGE_FULL", "outcome=not_executed"),
            "this replica's disk is full; this try was not executed",
        ),
        (
            crowded(false),
            (
                Code::ResourceExhausted,
                "OVERLOADED",
                "caller=shop held=8 limit=9 outcome=not_executed resource=waits",
            ),
            "this replica has room for 9 waiting receives, and caller shop has 8, which is its share now: try again, or try another \
             replica. 'ftqueue usage' shows who has the most",
        ),
        (
            crowded(true),
            (
                Code::ResourceExhausted,
                "OVERLOADED",
                "caller=shop held=8 limit=9 outcome=not_executed quota=waits resource=waits",
            ),
            "caller shop has 8 waiting receives at this replica, and its quota is 9: use fewer, or have an admin raise it with 'ftqueue quota'",
        ),
        (
            late(true),
            (
                Code::DeadlineExceeded,
                "DEADLINE_EXCEEDED",
                "outcome=unknown waited_ms=90 waiting_for=acks of r1",
            ),
            "the deadline came after 90.5ms of waiting for acks of r1; \
                 the operation may have been executed",
        ),
        (
            late(false),
            (
                Code::DeadlineExceeded,
                "DEADLINE_EXCEEDED",
                "outcome=not_executed waited_ms=90 waiting_for=acks of r1",
            ),
            "the deadline came after 90.5ms of waiting for acks of r1; \
                 this try was not executed",
        ),
        (
            unavailable(Unavailable::NoView, false),
            (Code::Unavailable, "NO_VIEW", "outcome=not_executed"),
            "this replica cannot answer: r1 and r2 are silent; this try was not executed",
        ),
        (
            unavailable(
                Unavailable::NoMajority { reachable: vec![ReplicaId(0), ReplicaId(2)] },
                true,
            ),
            (Code::Unavailable, "NO_MAJORITY", "outcome=unknown reachable=0,2"),
            "this replica cannot answer: r1 and r2 are silent; \
                 the operation may have been executed",
        ),
        (
            unavailable(Unavailable::ShuttingDown, true),
            (Code::Unavailable, "SHUTTING_DOWN", "outcome=unknown"),
            "this replica cannot answer: r1 and r2 are silent; \
                 the operation may have been executed",
        ),
        (
            rejected(Rejection::NameNotFound),
            (Code::NotFound, "QUEUE_NOT_FOUND", "sequence=12"),
            "no queue has this name",
        ),
        (
            no_space(rejected(Rejection::BytesFull { limit: 9 }), "mail", 8),
            (
                Code::ResourceExhausted,
                "ITEMS_FULL",
                "holder_bytes=8 holder_queue=mail holder_state=dead limit_bytes=9 sequence=12",
            ),
            "the queues take their share of the memory, 9 bytes. Do this",
        ),
        (
            no_space(rejected(Rejection::BytesFull { limit: 9 }), "", 8),
            (
                Code::ResourceExhausted,
                "ITEMS_FULL",
                "holder_bytes=8 holder_state=dead limit_bytes=9 sequence=12",
            ),
            "the queues take their share of the memory, 9 bytes. Do this",
        ),
        (
            rejected(Rejection::NotInteger { queue: 7 }),
            (Code::FailedPrecondition, "ITEM_NOT_INTEGER", "queue_id=7 sequence=12"),
            "the first item of queue 7 is no integer: receive it with the service Queues",
        ),
        (
            unavailable(
                Unavailable::UpgradeUnderWay { waiting_for: vec![ReplicaId(1)], is_held: true },
                false,
            ),
            (Code::FailedPrecondition, "UPGRADE_UNDER_WAY", "outcome=not_executed waiting_for=1"),
            "this replica cannot answer: r1 and r2 are silent; this try was not executed",
        ),
        (
            unavailable(
                Unavailable::UpgradeUnderWay { waiting_for: vec![ReplicaId(1)], is_held: false },
                false,
            ),
            (Code::Unavailable, "UPGRADE_UNDER_WAY", "outcome=not_executed waiting_for=1"),
            "this replica cannot answer: r1 and r2 are silent; this try was not executed",
        ),
        (
            unavailable(Unavailable::ClocksDiffer, false),
            (Code::Unavailable, "CLOCKS_DIFFER", "outcome=not_executed"),
            "this replica cannot answer: r1 and r2 are silent; this try was not executed",
        ),
        (
            Failure::Invalid(vec![Violation::OutOfRange {
                field: "leases".to_owned(),
                allowed: "has 0 numbers, but may have 1 to 100".to_owned(),
            }]),
            (Code::InvalidArgument, "FIELD_OUT_OF_RANGE", "outcome=not_executed"),
            "leases has 0 numbers, but may have 1 to 100",
        ),
        (
            Failure::Invalid(vec![Violation::QueueIdNotPositive { queue: -3 }]),
            (Code::InvalidArgument, "QUEUE_ID_NOT_POSITIVE", "outcome=not_executed"),
            "queue_id is -3, but queue ids are positive",
        ),
        (
            Failure::Invalid(vec![Violation::ClientLength { bytes: 65 }, Violation::NumberZero]),
            (Code::InvalidArgument, "REQUEST_NAME_INVALID", "outcome=not_executed"),
            "request.client has 65 bytes, but it must have 1 to 64; \
                 request.number is 0, but numbers rise from 1",
        ),
    ]
}

#[test]
fn every_failure_has_its_code_reason_and_details() {
    for (failure, (code, reason, metadata), message) in every_failure() {
        let expected = (code, reason.to_owned(), metadata.to_owned(), message.to_owned());
        assert_eq!(seen(failure), expected);
    }
}

/// The tables in docs/reference/errors.md have a row for each reason, with its code and the keys of its metadata, and no others.
fn crowded(is_quota: bool) -> Failure {
    let (resource, what) = ("waits", "waiting receives");
    Failure::Crowded(Crowded { resource, what, caller: "shop".into(), held: 8, limit: 9, is_quota })
}

#[test]
fn the_page_of_errors_lists_them_all() {
    let mut keys_of: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
    for (failure, ..) in every_failure() {
        let (code, reason, metadata, _) = seen(failure);
        let pairs = metadata.split(' ').filter_map(|word| word.split_once('='));
        // What a repeated answer has besides, the page says once for all.
        let keys = pairs.map(|(key, _)| key.to_owned()).filter(|key| key != "duplicate");
        keys_of.entry((format!("{code:?}").to_uppercase(), reason)).or_default().extend(keys);
    }
    // The service adds what these are about.
    for (reason, subject) in [
        ("LEASE_LOST", "lease"),
        ("CHILDREN_LIVE", "lease"),
        ("ITEMS_FULL", "lease"),
        ("ITEMS_FULL", "quota"),
        ("QUEUE_AT_LIMIT", "queue"),
        ("QUEUE_AT_LIMIT", "topic"),
        ("QUEUE_AT_LIMIT", "prefix"),
        ("QUEUE_AT_LIMIT", "fits"),
        ("QUEUES_FULL", "queue"),
        ("QUEUES_FULL", "prefix"),
        ("SCHEDULES_FULL", "queue"),
        ("SCHEDULES_FULL", "prefix"),
    ] {
        let (_, keys) = keys_of.iter_mut().find(|((_, its), _)| its == reason).unwrap();
        keys.insert(subject.to_owned());
    }
    let row = |((code, reason), keys)| format!("{code} {reason} {keys:?}");
    let expected: BTreeSet<String> = keys_of.into_iter().map(row).collect();

    let mut listed = BTreeSet::new();
    for line in include_str!("../../../../docs/reference/errors.md").lines() {
        let cells: Vec<String> = line.split('|').map(|cell| cell.trim().replace('`', "")).collect();
        let ["", code, reason, metadata, happened, advice, ""] =
            cells.iter().map(String::as_str).collect::<Vec<_>>()[..]
        else {
            continue;
        };
        if !["code", "---"].contains(&code) {
            assert!(!happened.is_empty() && !advice.is_empty(), "{line}");
            let keys = metadata.split(", ").map(str::to_owned).collect();
            let is_new = listed.insert(row(((code.replace('_', ""), reason.to_owned()), keys)));
            assert!(is_new, "{reason} has one row");
        }
    }
    let missing: Vec<_> = expected.difference(&listed).collect();
    let wrong: Vec<_> = listed.difference(&expected).collect();
    assert!(missing.is_empty() && wrong.is_empty(), "missing: {missing:?}; wrong: {wrong:?}");
}

#[test]
fn an_invalid_request_names_its_fields() {
    let violations = vec![
        Violation::QueueIdNotPositive { queue: 0 },
        Violation::ClientLength { bytes: 0 },
        Violation::NumberZero,
    ];
    let status = Status::from(Failure::Invalid(violations));
    let fields = status.get_details_bad_request().unwrap().field_violations;
    let names: Vec<_> = fields.iter().map(|field| field.field.as_str()).collect();
    assert_eq!(names, ["queue_id", "request.client", "request.number"]);
    assert!(fields.iter().all(|field| !field.description.is_empty()));
}

#[test]
fn a_refusal_says_what_to_do() {
    let rejection = Rejection::QueueAtLimit { batch: 0, of_bytes: false, limit: 5 };
    let full = |duplicate| Failure::Rejected { rejection, sequence: 12, duplicate };
    let topic = || Some(("topic", "news".to_owned()));
    for (status, cure) in [
        (
            full(false).into(),
            "dead jobs count against sends: add workers, purge jobs, set keep_dead",
        ),
        (full(true).into(), "try again with a new key"),
        (full(false).about(topic(), None), "with a lossy subscription"),
        (full(false).about(topic(), Some("small".into())), "the queue small that subscribes"),
        (Failure::Unread(Unread::TooLarge { limit: MAX_BODY + 9 }).into(), "object storage"),
    ] {
        let status: Status = status;
        assert!(status.message().contains(cure), "{status}");
    }
    assert!(!Status::from(full(false)).message().contains("new key"));
}
