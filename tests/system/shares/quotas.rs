//! Quotas, as `SetQuota` sets them.

use std::time::Duration;

use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{PushRequest, RequestName, SetQuotaRequest};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::Status;
use tonic_types::StatusExt as _;

use super::stage::{LONG_POLL, SHORT, Stage, schedule};
use crate::cluster::LIMIT;
use crate::secure::line::reason;
use crate::support::connection::push_of;
use crate::tool::until;

/// Sets a quota of the prefix or the caller `hog`, and gives the one before.
async fn set(stage: &Stage, caller: &str, resource: &str, limit: u64) -> tonic::Result<u64> {
    let request = SetQuotaRequest { resource: resource.into(), holder: "hog".into(), limit };
    let mut admin = FtQueueAdminClient::new(stage.connect(caller).await);
    admin.set_quota(request).await.map(|answer| answer.into_inner().previous_limit)
}

/// A refusal's reason, and these keys of its metadata.
fn told(refusal: &Status, keys: &[&str]) -> String {
    let info = refusal.get_details_error_info().unwrap_or_else(|| panic!("no reason: {refusal}"));
    let value =
        |key: &&str| format!(" {key}={}", info.metadata.get(*key).map_or("", String::as_str));
    format!("{}{}", info.reason, keys.iter().map(value).collect::<String>())
}

#[tokio::test]
async fn only_an_admin_sets_the_quotas_of_a_prefix_and_they_outlast_a_restart() {
    let mut stage = Stage::start(1).await;
    for (resource, limit) in [("memory", 10_000), ("disk", 50_000), ("queues", 1), ("schedules", 1)]
    {
        assert_eq!(set(&stage, "admin", resource, limit).await.unwrap(), 0);
        assert_eq!(reason(&set(&stage, "hog", resource, 0).await.unwrap_err()), "RIGHT_MISSING");
    }
    let hog = stage.connect("hog").await;
    hog.push("hog.jobs", 1, SHORT).await.unwrap();
    hog.queues().set_schedule(schedule("hog.jobs", 0)).await.unwrap();
    drop(hog);

    for is_restarted in [false, true] {
        if is_restarted {
            stage.restart().await;
        }
        let hog = stage.connect("hog").await;
        let scheduled = hog.queues().set_schedule(schedule("hog.jobs", 1)).await.map(drop);
        for (outcome, expected) in [
            (hog.push("hog.jobs", 100, SHORT).await, "QUEUE_AT_LIMIT quota=memory prefix=hog"),
            (hog.push("hog.jobs", 1, 60_000).await, "QUEUE_AT_LIMIT quota=disk prefix=hog"),
            (hog.push("hog.more", 1, SHORT).await, "QUEUES_FULL quota=queues prefix=hog"),
            (scheduled, "SCHEDULES_FULL quota=schedules prefix=hog"),
        ] {
            let refusal = outcome.expect_err(expected);
            assert_eq!(told(&refusal, &["quota", "prefix"]), expected);
            assert!(refusal.message().contains("prefix hog: the quota of"), "{refusal}");
        }
    }
    stage.others_go_on(60_000).await;
    stage.shop_declares().await;
    let jobs = stage.connect("hog").await.receive("hog.jobs", Duration::ZERO).await.unwrap();
    assert_eq!(jobs.len(), 1, "a refusal stores nothing, and loses nothing");
}

#[tokio::test]
async fn a_retry_gets_the_same_refusal_also_once_the_quota_is_gone() {
    let stage = Stage::start(1).await;
    set(&stage, "admin", "disk", 1_000).await.unwrap();
    let hog = stage.connect("hog").await;
    let push = |number: u64| PushRequest {
        request: Some(RequestName { client: "producer".to_owned(), number }),
        ..push_of("hog.jobs", 1, 2_000)
    };
    let keys = ["quota", "prefix", "limit_bytes", "sequence"];
    let first = told(&hog.queues().push(push(1)).await.unwrap_err(), &keys);
    assert!(first.starts_with("QUEUE_AT_LIMIT quota=disk prefix=hog limit_bytes=1000 "), "{first}");
    assert_eq!(set(&stage, "admin", "disk", 0).await.unwrap(), 1_000);
    assert_eq!(told(&hog.queues().push(push(1)).await.unwrap_err(), &keys), first);
    hog.queues().push(push(2)).await.unwrap();
}

#[tokio::test]
async fn a_caller_has_only_its_quotas_of_connections_and_waits() {
    const KEYS: [&str; 3] = ["quota", "caller", "limit"];
    let stage = Stage::start(1).await;
    let mut hogs = Vec::new();
    for _ in 0..3 {
        let hog = stage.connect("hog").await;
        hog.push("hog.jobs", 1, SHORT).await.unwrap();
        hogs.push(hog);
    }
    // A replica takes up quotas once a second. When a connection closes, it has both.
    set(&stage, "admin", "waits", 4).await.unwrap();
    set(&stage, "admin", "connections", 2).await.unwrap();
    until("one connection closes", || hogs.iter().any(|hog| hog.is_closed())).await;
    hogs.retain(|hog| !hog.is_closed());
    assert_eq!(hogs.len(), 2);

    let mut polls: JoinSet<_> =
        (0..5).map(|number: usize| hogs[number % 2].receive("hog.none", LONG_POLL)).collect();
    let ended = timeout(LIMIT, polls.join_next()).await.expect("no wait is refused");
    let refusal = ended.unwrap().unwrap().unwrap_err();
    assert_eq!(told(&refusal, &KEYS), "OVERLOADED quota=waits caller=hog limit=4");
    // A receive that finds jobs needs no place to wait.
    assert_eq!(hogs[0].receive("hog.jobs", LONG_POLL).await.unwrap().len(), 3);

    // Both connections have polls, so neither is idle and gives way.
    let refusal = stage.connect("hog").await.push("hog.jobs", 1, SHORT).await.unwrap_err();
    assert_eq!(told(&refusal, &KEYS), "OVERLOADED quota=connections caller=hog limit=2");
    stage.others_go_on(SHORT).await;
    assert!(polls.try_join_next().is_none(), "the other four still wait");
}
