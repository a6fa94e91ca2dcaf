//! Every method, with every right, on the caller's own queue, a foreign one and a missing one. A method without a row fails.

use std::time::Duration;

use bytes::Bytes;
use ftqueue::testing::proto::*;
use ftqueue::{Client, ReceiveOptions};
use prost::Message as _;
use prost_types::FileDescriptorSet;
use tonic::Status;

use super::line::{Line, reason, tls};
use super::site::{Site, client};

/// The rights on queues, and then those on topics.
const RIGHTS: [&str; 8] =
    ["push", "work", "read", "manage", "signal", "monitor", "publish", "subscribe"];

/// How a request says which queue it means.
#[derive(Clone, Copy, PartialEq)]
enum By {
    Name,
    Id,
    Lease,
    Prefix,
    Nothing,
}

/// Callers have their right on the labels that begin with 1.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Whose {
    Own = 1,
    Foreign = 2,
    Missing = 3,
}

/// A queue with a leased item and a ready one.
#[derive(Clone, Copy, Default)]
struct Target {
    label: i64,
    queue_id: i64,
    lease: u64,
    item: u64,
}

/// The table: what a method needs, and a request for a queue.
#[allow(clippy::needless_update, reason = "one macro for all requests")]
fn row(path: &str, Target { label, queue_id, lease, item }: Target) -> (&'static str, By, Vec<u8>) {
    macro_rules! row {
        ($needs:literal, $by:ident, $request:ident { $($field:ident),* }) => {
            ($needs, By::$by, $request { $($field,)* ..Default::default() }.encode_to_vec())
        };
    }
    let (queue, prefix) = (label.to_string(), label.to_string());
    // The first queue is always allowed: each one must be checked.
    let queues = vec!["1".to_owned(), queue.clone()];
    let (leases, ids, items) = (vec![lease], vec![1], vec![NewItem::default()]);
    let (wait, paused) = (Some(Default::default()), Some(true));
    let (action, key) = (change_items_request::Action::Cancel.into(), "k".to_owned());
    let pushes = ["1", &queue]
        .map(|queue| Batch { queue: queue.to_owned(), items: items.clone(), ..Batch::default() })
        .into();
    let (by, name, cron) =
        (Some(get_item_request::By::Id(item)), "new year".to_owned(), "0 0 1 1 *".to_owned());
    let schedule =
        Some(Schedule { queue: queue.clone(), name: name.clone(), cron, ..Schedule::default() });
    let (topic, pattern) = (queue.clone(), queue.clone());
    let subscription =
        Some(Subscription { queue: queue.clone(), pattern: pattern.clone(), lossy: true });
    match path.trim_start_matches("ftqueue.v1.") {
        "FTQueue/QCreate" => row!("push", Name, QCreateRequest { label }),
        "FTQueue/QDestroy" => row!("manage", Id, QDestroyRequest { queue_id }),
        "FTQueue/QId" => row!("any", Name, QIdRequest { label }),
        "FTQueue/QPush" => row!("push", Id, QPushRequest { queue_id }),
        "FTQueue/QPop" => row!("work", Id, QPopRequest { queue_id }),
        "FTQueue/QTop" => row!("read", Id, QTopRequest { queue_id }),
        "FTQueue/QSize" => row!("read", Id, QSizeRequest { queue_id }),
        "Queues/Push" => row!("push", Name, PushRequest { queue, items }),
        "Queues/Receive" => row!("work", Name, ReceiveRequest { queues, wait }),
        "Queues/Ack" => row!("work", Lease, AckRequest { leases }),
        "Queues/Renew" => row!("work", Lease, RenewRequest { leases }),
        "Queues/Release" => row!("work", Lease, ReleaseRequest { leases }),
        "Queues/SetQueue" => row!("manage", Name, SetQueueRequest { queue, paused }),
        "Queues/DeleteQueue" => row!("manage", Name, DeleteQueueRequest { queue }),
        "Queues/GetQueue" => row!("any", Name, GetQueueRequest { queue }),
        // Each of its rights is tested in `moves`.
        "Queues/MoveItems" => row!("manage and work", Name, MoveItemsRequest { queue }),
        "Queues/MoveItemsById" => row!("manage and work", Name, MoveItemsByIdRequest { queue }),
        "Queues/ListQueues" => row!("any", Prefix, ListQueuesRequest { prefix }),
        "Queues/ListItems" => row!("read", Name, ListItemsRequest { queue }),
        "Queues/RemoveItems" => row!("manage", Name, RemoveItemsRequest { queue, ids }),
        "Queues/RetryItems" => row!("manage", Name, RetryItemsRequest { queue }),
        "Queues/Commit" => row!("push", Name, CommitRequest { pushes }),
        // The permissions on targets and on parents are tested in `flows`.
        "Queues/AddTracebacks" => {
            let tracebacks = vec![Traceback { leases, text: key, ..Traceback::default() }];
            row!("work", Name, AddTracebacksRequest { queue, tracebacks })
        }
        "Queues/Save" => {
            let version = 1;
            row!("work", Lease, SaveRequest { lease, version })
        }
        "Queues/ListResults" => {
            let by = Some(list_results_request::By::Lease(lease));
            row!("work", Lease, ListResultsRequest { by })
        }
        "Queues/ReadArchive" => row!("work", Lease, ReadArchiveRequest { lease }),
        "Queues/ChangeJobs" => {
            let change = change_jobs_request::Change::Retry.into();
            row!("manage", Name, ChangeJobsRequest { queue, change, ids })
        }
        "Queues/SendSignal" => {
            let by = Some(send_signal_request::By::Id(item));
            row!("signal", Name, SendSignalRequest { queue, by, name })
        }
        "Queues/ChangeFlow" => {
            let (by, action) = (
                Some(change_flow_request::By::Id(item)),
                change_flow_request::Action::Retry.into(),
            );
            row!("manage", Name, ChangeFlowRequest { queue, by, action })
        }
        "Queues/GetJob" => row!("read", Name, GetJobRequest { queue, key }),
        "Queues/GetItem" => row!("read", Name, GetItemRequest { queue, by }),
        "Queues/FindItems" => row!("read", Name, FindItemsRequest { queue }),
        "Queues/ChangeItems" => row!("manage", Name, ChangeItemsRequest { queue, action, ids }),
        "Queues/GetKey" => row!("any but monitor", Name, GetKeyRequest { queue, key }),
        "Queues/FreeKey" => row!("manage", Name, FreeKeyRequest { queue, key }),
        // What it tells to whom is tested in `incidents`.
        "Queues/CheckLeases" => row!("known", Nothing, CheckLeasesRequest { leases }),
        "Queues/CheckRelease" => {
            let release = "0.7.0".to_owned();
            row!("known", Nothing, CheckReleaseRequest { release })
        }
        // What a name and its notes allow is tested with the Python library.
        "Queues/Declare" => {
            let mode = declare_request::Mode::Store.into();
            let queues = vec![SetQueueRequest { queue, paused, ..Default::default() }];
            row!("manage", Name, DeclareRequest { mode, queues })
        }
        "Queues/SetSchedule" => row!("manage and push", Name, SetScheduleRequest { schedule }),
        "Queues/DeleteSchedule" => row!("manage", Name, DeleteScheduleRequest { queue, name }),
        "Queues/ListSchedules" => row!("read", Name, ListSchedulesRequest { queue }),
        "Queues/Publish" => row!("publish", Name, PublishRequest { topic, items }),
        // Each of its rights is tested in `topics`.
        "Queues/Subscribe" => {
            row!("manage, push and subscribe", Name, SubscribeRequest { subscription })
        }
        "Queues/Unsubscribe" => row!("manage", Name, UnsubscribeRequest { queue, pattern }),
        "Queues/ListSubscriptions" => row!("read", Name, ListSubscriptionsRequest { queue }),
        "Monitor/GetOverview" => row!("known", Nothing, GetOverviewRequest {}),
        "Monitor/ListQueueStatuses" => row!("any", Prefix, ListQueueStatusesRequest { prefix }),
        "Monitor/GetQueueReport" => {
            ("any", By::Name, GetQueueReportRequest { name: queue }.encode_to_vec())
        }
        "Monitor/ListTasks" => row!("monitor or read", Name, ListTasksRequest { queue }),
        "Monitor/ListActions" => row!("read", Name, ListActionsRequest { queue }),
        // What it finds for whom is tested in `incidents::search`.
        "Monitor/SearchQueues" => {
            let text = key;
            row!("known", Nothing, SearchQueuesRequest { text })
        }
        "Monitor/ListWorkers" => row!("read", Name, ListWorkersRequest { queue }),
        "Monitor/ListEvents" => row!("read", Name, ListEventsRequest { queue }),
        "Monitor/ListResources" => row!("known", Nothing, ListResourcesRequest {}),
        "FTQueueAdmin/SetQuota" => {
            let (resource, holder) = ("queues".to_owned(), "nobody".to_owned());
            row!("admin", Nothing, SetQuotaRequest { resource, holder })
        }
        "FTQueueAdmin/Status" => row!("known", Nothing, StatusRequest {}),
        "FTQueueAdmin/SetReplicas" => row!("admin", Nothing, SetReplicasRequest {}),
        "FTQueueAdmin/CheckBodies" => row!("admin", Nothing, CheckBodiesRequest {}),
        "FTQueueAdmin/CheckReplicas" => row!("admin", Nothing, CheckReplicasRequest {}),
        "FTQueueAdmin/Backup" => row!("backup", Nothing, BackupRequest {}),
        "FTQueueAdmin/ConfirmBackup" => row!("backup", Nothing, ConfirmBackupRequest {}),
        "grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
        | "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo" => {
            ("known", By::Nothing, Vec::new())
        }
        "grpc.health.v1.Health/Check" | "grpc.health.v1.Health/Watch" => {
            ("nothing", By::Nothing, Vec::new())
        }
        _ => panic!("{path} has no row: which right does it need?"),
    }
}

/// What a caller gets who is named after its only right.
fn expected(needs: &str, by: By, caller: &str, whose: Whose) -> &'static str {
    let knows = whose == Whose::Own && RIGHTS[..6].contains(&caller);
    let has = match needs {
        "any" => knows,
        "any but monitor" => knows && caller != "monitor",
        _ => whose == Whose::Own && needs.split(" or ").any(|right| right == caller),
    };
    match by {
        _ if (needs, caller) == ("backup", "backup") => "OK",
        _ if has || caller == "admin" || ["nothing", "known"].contains(&needs) => "OK",
        By::Id | By::Lease | By::Prefix if !knows => "hidden",
        _ => "RIGHT_MISSING",
    }
}

/// `OK`, a reason, or `hidden` for the answer that a queue gives which does not exist.
fn seen(by: By, target: Target, answer: Result<Bytes, Status>) -> String {
    let is_hidden = match (by, answer.clone()) {
        (By::Id, Err(status)) => {
            status.message() == format!("there is no queue {}", target.queue_id)
        }
        (By::Lease, Err(status)) => reason(&status) == "LEASE_LOST",
        // The answers of Ack, Renew and Release begin with the lost leases.
        (By::Lease, Ok(bytes)) => {
            AckResponse::decode(bytes).is_ok_and(|it| it.lost == [target.lease])
        }
        // Both answers begin with the queues and the next page.
        (By::Prefix, Ok(bytes)) => ListQueuesResponse::decode(bytes)
            .is_ok_and(|page| page.queues.is_empty() && page.next_page_token.is_empty()),
        _ => false,
    };
    match answer {
        _ if is_hidden => "hidden".to_owned(),
        Ok(_) => "OK".to_owned(),
        // The empty list of SetReplicas, from a caller that was let in.
        Err(status) if reason(&status) == "LIST_INVALID" => "OK".to_owned(),
        Err(status) => reason(&status),
    }
}

fn methods() -> Vec<String> {
    let sets = [
        DESCRIPTORS,
        tonic_health::pb::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
    ];
    let mut paths = Vec::new();
    for file in sets.into_iter().flat_map(|set| FileDescriptorSet::decode(set).unwrap().file) {
        for service in &file.service {
            let name = format!("{}.{}", file.package(), service.name());
            paths.extend(service.method.iter().map(|method| format!("{name}/{}", method.name())));
        }
    }
    assert!(paths.len() >= 24, "{paths:?}");
    paths
}

async fn target(admin: &Client, whose: Whose, number: i64) -> Target {
    let label = whose as i64 * 10_000 + number;
    if whose == Whose::Missing {
        return Target { label, queue_id: 1 << 40, lease: 1 << 60, item: 1 };
    }
    let (queue_id, name) = (admin.create(label).await.unwrap().answer, label.to_string());
    admin.send_jobs(&name, ["1", "2"]).await.unwrap();
    let long = ReceiveOptions::default().lease(Duration::from_secs(3_600));
    let item = admin.receive_jobs(&[&name], long).await.unwrap().answer.jobs.remove(0);
    Target { label, queue_id, lease: item.lease, item: item.id }
}

#[tokio::test]
async fn each_method_needs_its_right_and_no_other_will_do() {
    let site = Site::new();
    RIGHTS.iter().for_each(|right| site.add_caller(right, &format!("{right} = ['1*']")));
    site.add_caller("none", "");
    site.add_caller("backup", "backup = true");
    let cluster = site.start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let admin = client(&cluster, site.options("admin"));
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let all = [Whose::Own, Whose::Foreign, Whose::Missing];
    let callers = RIGHTS.into_iter().chain(["none"]);
    let cases = callers.flat_map(|caller| all.map(|whose| (caller, whose)));
    // For a caller without a right on queues, `none` has shown that a missing queue is like a foreign one.
    let cases =
        cases.filter(|(caller, whose)| *whose != Whose::Missing || !RIGHTS[6..].contains(caller));
    let mut numbers = 0..;
    for path in methods() {
        for (caller, whose) in
            cases.clone().chain(["backup", "admin"].map(|it| (it, Whose::Foreign)))
        {
            let target = target(&admin, whose, numbers.next().unwrap()).await;
            let name = target.label.to_string();
            let state = async || admin.describe_queues(&name, 1, None).await.unwrap().answer;
            let before = state().await;
            let (needs, by, request) = row(&path, target);
            // A replica makes one backup at a time, and that of the caller before may not have ended yet.
            let begun = std::time::Instant::now();
            let seen = loop {
                let answer = line.as_caller(&site, caller).call(&path, &request).await;
                let seen = seen(by, target, answer);
                let may_call = expected(needs, by, caller, whose) == "OK";
                if !may_call || seen != "BACKUP_UNDER_WAY" || begun.elapsed().as_secs() >= 10 {
                    break seen;
                }
            };
            assert_eq!(seen, expected(needs, by, caller, whose), "{path}, {caller}, {whose:?}");
            if seen != "OK" {
                assert_eq!(state().await, before, "{path}, {caller}, {whose:?}");
            }
        }
    }
}

/// Each method is in the row of the rights that it needs.
#[test]
fn the_page_has_the_same_table() {
    let page = include_str!("../../../docs/reference/permissions.md");
    let table = page.split("| permission | calls |").nth(1).unwrap().split("\n\n").next().unwrap();
    for path in methods().iter().filter(|path| path.starts_with("ftqueue.")) {
        let rights = match row(path, Target::default()).0 {
            "any" => "any permission on the queue",
            "known" => "any known caller",
            "admin" => "admin = true",
            "backup" => "backup = true",
            rights => rights,
        };
        let line =
            table.lines().find(|it| it.replace('`', "").starts_with(&format!("| {rights} |")));
        let method = format!("`{}`", path.rsplit('/').next().unwrap());
        assert!(line.is_some_and(|line| line.contains(&method)), "{method} needs {rights}");
    }
}

#[tokio::test]
async fn acks_in_a_commit_or_a_receive_need_the_right_to_work() {
    let site = Site::new();
    site.add_caller("stage", "work = ['1*']\npush = ['next']");
    site.add_caller("producer", "push = ['1*', 'next']");
    let cluster = site.start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let admin = client(&cluster, site.options("admin"));
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let own = target(&admin, Whose::Own, 0).await.lease;
    let foreign = target(&admin, Whose::Foreign, 0).await.lease;
    let commit = async |caller, acks: &[u64], queue: &str| {
        let pushes = vec![Batch {
            siblings: false,
            queue: queue.to_owned(),
            items: vec![NewItem::default()],
            topic: String::new(),
        }];
        let request =
            CommitRequest { acks: acks.to_vec(), pushes, request: None, ..Default::default() }
                .encode_to_vec();
        let answer = line.as_caller(&site, caller).call("ftqueue.v1.Queues/Commit", &request).await;
        seen(By::Name, Target::default(), answer)
    };
    let receive = async |acks: &[u64], queue: &str| {
        let (acks, queues, wait) =
            (acks.to_vec(), vec![queue.to_owned()], Some(Default::default()));
        let request = ReceiveRequest { acks, queues, wait, ..Default::default() }.encode_to_vec();
        let answer =
            line.as_caller(&site, "stage").call("ftqueue.v1.Queues/Receive", &request).await;
        answer.map(|bytes| ReceiveResponse::decode(bytes).unwrap().lost).map_err(|it| reason(&it))
    };
    assert_eq!(commit("producer", &[own], "next").await, "RIGHT_MISSING");
    assert_eq!(commit("stage", &[own], "other").await, "RIGHT_MISSING");
    assert_eq!(commit("stage", &[own, foreign], "next").await, "LEASE_LOST");
    assert_eq!(receive(&[own], "20000").await, Err("RIGHT_MISSING".to_owned()));
    assert_eq!(receive(&[foreign], "1").await, Ok(vec![foreign]));
    // Nothing above acked either of them.
    assert_eq!(commit("stage", &[own], "next").await, "OK");
    assert_eq!(commit("admin", &[foreign], "next").await, "OK");
}

#[tokio::test]
async fn strangers_get_nothing_but_health() {
    let site = Site::new();
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let plain = Line::open(cluster.replicas[0].grpc, &None).await.unwrap();
    for (line, refusal) in [
        (plain.as_caller(&site, "admin"), "TLS_REQUIRED"),
        (line.as_caller(&Site::new(), "admin"), "TOKEN_INVALID"),
        (line.clone(), "CREDENTIALS_MISSING"),
    ] {
        for path in methods() {
            let (needs, by, request) = row(&path, Target::default());
            let seen = seen(by, Target::default(), line.call(&path, &request).await);
            assert_eq!(seen, if needs == "nothing" { "OK" } else { refusal }, "{path}");
        }
    }
    for path in ["grpc.health.v1.Health/../", "grpc.health.v1.Health/", "/"] {
        let status = line.call(&format!("{path}ftqueue.v1.FTQueueAdmin/Backup"), &[]).await;
        assert_eq!(reason(&status.unwrap_err()), "CREDENTIALS_MISSING");
    }
}
