//! What release 0.6.0 stored opens whole: signals, scopes, overrides, bursts, intervals and quotas.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    JobId, ListResultsRequest, NewItem, PushRequest, ReceiveRequest, SendSignalRequest,
    list_results_request, send_signal_request,
};
use serde_json::{Value, json};
use tonic::transport::Channel;

use super::contents::{assert_has, contents_of, queues};
use super::released::{
    RESTORED, Running, SETTINGS, assert_states_agree, objects, time_since,
    until_the_format_has_changed, with_backup, with_directories,
};
use crate::cluster::Cluster;
use crate::tool::resume_restored;

/// The replicas' clocks show this. Within a year, the schedules would fire, and the sleeps and keys would end.
const THEN: &str = "2027-01-08T17:00:00Z";

async fn start(cluster: &mut Cluster, settings: &[(&str, &str)]) {
    let behind = time_since(THEN);
    let own = [("FTQUEUE_MEMORY", "64MiB"), ("FTQ_CLOCK_BEHIND", &behind)];
    cluster.start_all_with(&[settings, &own].concat());
    assert!(cluster.all_serve().await, "a port is in use");
}

/// The users' queues, as `contents.json` has them.
async fn users_queues(client: &mut QueuesClient<Channel>) -> Vec<Value> {
    let mut all: Vec<Value> = serde_json::from_value(queues(client).await).unwrap();
    all.retain(|queue| !queue["name"].as_str().unwrap().starts_with("ftqueue."));
    for schedule in all.iter_mut().flat_map(|queue| queue["schedules"].as_array_mut().unwrap()) {
        *schedule = json!([schedule["name"], schedule["cron"]]);
    }
    all
}

/// Each replica has every queue, job, schedule and quota.
async fn holds_all(cluster: &Cluster) {
    let held = contents_of("format-7");
    let held = Value::from_iter(held["queues"].as_object().unwrap().values().cloned());
    let quota = |holder| json!({ "holder": holder, "resource": "queues", "quota": 40, "held": 1 });
    for (place, replica) in cluster.replicas.iter().enumerate() {
        let found = users_queues(&mut QueuesClient::new(replica.channel().await)).await;
        assert_has(&found.into(), &held, "queues");
        let quotas = objects(cluster, place, "quota");
        assert_has(&quotas.into(), &json!([quota("early"), quota("late")]), "quotas");
    }
    let mut client = QueuesClient::new(cluster.replicas[1].channel().await);
    for app in ["new", "old"] {
        keeps_its_key(&mut client, app).await;
        flows_go_on(&mut client, app).await;
    }
    assert_states_agree(cluster);
}

/// The application `new` gave its keys a scope. Those of `old` have none, so they block each task.
async fn keeps_its_key(client: &mut QueuesClient<Channel>, app: &str) {
    for (task, is_blocked) in [("invoice", true), ("other", app == "old")] {
        let item =
            NewItem { key: "invoice-7".into(), key_scope: task.into(), ..Default::default() };
        let (queue, items) = (format!("{app}.invoices"), vec![item]);
        let pushed = client.push(PushRequest { queue, items, ..Default::default() }).await;
        assert_eq!(pushed.unwrap().into_inner().ids == [0], is_blocked, "{task} of {app}");
    }
}

/// A parent has the results of its first children. A job that waits wakes at its signal, and still has the one that it has not read.
async fn flows_go_on(client: &mut QueuesClient<Channel>, app: &str) {
    let by = Some(list_results_request::By::Job(JobId { queue: app.into(), id: 1 }));
    let listed = client.list_results(ListResultsRequest { by, ..Default::default() }).await;
    assert_eq!(listed.unwrap().into_inner().results.len(), 2, "{app}");

    let all = ReceiveRequest { queues: vec![app.into()], max_items: 100, ..Default::default() };
    assert_eq!(client.receive(all.clone()).await.unwrap().into_inner().items, [], "{app}");
    let by = Some(send_signal_request::By::Key("order-7".into()));
    let (queue, name) = (app.into(), "approval".into());
    client.send_signal(SendSignalRequest { queue, by, name, ..Default::default() }).await.unwrap();
    let woken = client.receive(all).await.unwrap().into_inner().items;
    assert_eq!(Vec::from_iter(woken.iter().map(|job| job.id)), [2], "{app}");
    let saved = woken[0].saved.as_ref().unwrap();
    assert_eq!(Vec::from_iter(saved.signals.iter().map(|it| &it.name)), ["note", "approval"]);
    assert!(String::from_utf8_lossy(&saved.checkpoint).contains("asked"), "{saved:?}");
}

#[tokio::test]
async fn directories_open_whole() {
    for running in Running::BOTH {
        let mut cluster = with_directories("format-7", running);
        // The second start reads what this release has written, too.
        start(&mut cluster, &SETTINGS).await;
        until_the_format_has_changed(&cluster);
        cluster.kill_all().await;
        start(&mut cluster, &SETTINGS).await;
        holds_all(&cluster).await;
    }
}

#[tokio::test]
async fn the_backup_is_restored_whole() {
    let mut cluster = with_backup("format-7");
    start(&mut cluster, &RESTORED).await;
    resume_restored(&cluster);
    holds_all(&cluster).await;
}
