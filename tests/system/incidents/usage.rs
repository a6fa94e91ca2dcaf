//! `ftqueue usage` and `quota`, and what `status` says of quotas.

use ftqueue::testing::proto::ReceiveRequest;
use ftqueue::testing::proto::queues_client::QueuesClient;
use serde_json::json;

use super::*;
use crate::tool::{status, wait_for, words};

/// The resource with this name, among those of a replica.
fn resource(replica: &Value, name: &str) -> Value {
    let mut all = replica["resources"].as_array().into_iter().flatten();
    all.find(|it| it["name"] == name).cloned().unwrap_or_default()
}

/// Waits until `usage --json` is as wanted, and gives its replicas.
fn until_usage(cluster: &Cluster, flags: &str, wanted: impl Fn(&Value) -> bool) -> Value {
    wait_for("the usage", || {
        let (exit, out, _) = run(cluster, &words(format!("usage --json {flags}").trim_end()));
        let replicas = serde_json::from_str::<Value>(&out).unwrap()["replicas"].clone();
        if exit == 0 && wanted(&replicas) { Ok(replicas) } else { Err(replicas) }
    })
}

#[tokio::test]
async fn the_largest_holder_comes_first_also_while_a_replica_is_down() {
    let mut cluster = Cluster::start_with(3, &[QUICK]).await;
    for line in ["send a.mail 1 2 3", "schedule set cron.a yearly @yearly job"] {
        said(&cluster, line);
    }
    cluster.replicas[2].kill().await;
    let replicas = until_usage(&cluster, "--limit 1", |all| {
        (0..2_usize).all(|id| resource(&all[id], "schedules")["used"] == 1)
    });
    let holder = json!({ "holder": "a", "hidden": false, "held": 3, "quota": 0 });
    assert_eq!(resource(&replicas[1], "jobs")["holders"], json!([holder]));
    assert_eq!(resource(&replicas[1], "queues")["holders"].as_array().unwrap().len(), 1);
    assert_eq!(resource(&replicas[1], "connections")["of_callers"], true);
    assert_eq!(each(replicas.as_array().unwrap(), "replica"), json!([0, 1, null]));
    assert!(replicas[2]["error"].is_string(), "{replicas}");

    // One schedule is a larger part of its limit than three jobs are of any.
    let (out, err) = said(&cluster, "usage");
    let names: Vec<_> = out.lines().filter_map(|line| line.split_whitespace().next()).collect();
    assert_eq!(names[..6], ["prefix", "cron", "a", "(all)", "(limit)", "caller"], "{out}");
    assert!(err.contains(&format!("{} does not answer", cluster.replicas[2].grpc)), "{err}");
    assert_eq!(crate::tool::run(&words("usage --endpoints 127.0.0.1:1")).exit, 3);
}

#[tokio::test]
async fn a_quota_is_set_shown_warned_of_raised_and_removed() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    said(cluster, "send billing.a job");
    said(cluster, "send billing.b job");
    let (out, err) = said(cluster, "quota billing.* --queues 1");
    assert_eq!(out, "prefix billing: queues quota 1 (was none), holds 2\n");
    assert!(err.contains("already over its queues quota"), "{err}");
    assert_eq!(run(cluster, &words("send billing.c job")).0, 1);

    // `status` still exits with 0, and its advice can be pasted.
    let advice = "quota billing --queues 4";
    let (told, _) = said(cluster, "status");
    assert!(told.contains("Prefix billing uses 200% of its quota of queues."), "{told}");
    assert!(told.contains(&format!("'ftqueue {advice}'")), "{told}");
    let queues = resource(&status(cluster).1["replicas"][0]["usage"], "queues");
    assert_eq!(queues["holders"][0]["quota"], 1);
    assert_eq!(ok(cluster, &words(advice)), "prefix billing: queues quota 4 (was 1), holds 2\n");
    said(cluster, "send billing.c job");

    let (_, err) = said(cluster, "quota biling --memory 1MiB");
    assert!(err.contains("no queue has the prefix biling"), "{err}");
    assert_eq!(each(&json(cluster, &["quota"]), "quota"), json!([1 << 20, 4]));
    assert_eq!(each(&json(cluster, &["quota", "billing"]), "held"), json!([3]));
    let removed = json(cluster, &words("quota billing --queues none"));
    assert_eq!(
        (each(&removed, "previous_quota"), each(&removed, "quota")),
        (json!([4]), json!([0]))
    );
    assert_eq!(each(&json(cluster, &["quota"]), "holder"), json!(["biling"]));
}

#[tokio::test]
async fn a_worker_that_is_refused_a_place_to_wait_still_counts_as_a_worker() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    said(cluster, "set mail --create");
    let _idle = Running::work(cluster, &["idle"], "true");
    let waits = |all: &Value| resource(&all[0], "waits");
    let all = until_usage(cluster, "", |all| waits(all)["used"].as_u64() > Some(0));
    let address = waits(&all)["holders"][0]["holder"].as_str().unwrap().to_owned();
    said(cluster, &format!("quota --caller {address} --waits 1"));
    until_usage(cluster, "", |all| waits(all)["holders"][0]["quota"] == 1);

    let request = ReceiveRequest {
        queues: vec!["mail".to_owned()],
        wait: Some(prost_types::Duration { seconds: 5, nanos: 0 }),
        worker: "late".to_owned(),
        ..Default::default()
    };
    let mut late = QueuesClient::new(cluster.replicas[0].channel().await);
    let refusal = late.receive(request).await.unwrap_err();
    assert!(refusal.message().contains("its quota is 1"), "{refusal}");
    until_usage(cluster, "", |all| waits(all)["refused"].as_u64() > Some(0));
    // A queue has the note "no worker" only if none has asked for it.
    assert_eq!(each(&json(cluster, &["workers", "mail"]), "name"), json!(["late"]));
}
