//! `pause`, `resume` and `delete` with `--prefix`.

use serde_json::json;
use tokio::task::JoinSet;

use super::*;
use crate::tool::{until, words};

const RESULTS: &str = "ftqueue.results.billing.0";
const NEIGHBOURS: [&str; 2] = ["billing2.mail", "ftqueue.results.billing2.mail"];

#[tokio::test]
async fn a_prefix_takes_more_than_a_page_of_queues_and_no_neighbour() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let (client, mut sending) = (client_of(cluster), JoinSet::new());
    let own = (0..1_001).map(|number| format!("billing.{number}"));
    let all: Vec<_> = own.chain(NEIGHBOURS.map(String::from)).chain([RESULTS.to_owned()]).collect();
    for some in all.chunks(100) {
        let (client, some) = (client.clone(), some.to_vec());
        sending.spawn(async move {
            for queue in some {
                client.send_jobs(&queue, ["job"]).await.unwrap();
            }
        });
    }
    sending.join_all().await;
    let names = |paused: bool| {
        let mut queues = json(cluster, &["queues"]);
        queues.retain(|it| it["paused"] == paused);
        each(&queues, "name")
    };

    let paused = ok(cluster, &words("pause --prefix billing"));
    assert_eq!(paused, "paused 1001 queues with the prefix billing, with 1001 jobs\n");
    assert_eq!(names(false), json!([NEIGHBOURS[0], RESULTS, NEIGHBOURS[1]]));
    let resumed = json(cluster, &words("resume --prefix billing.100"));
    assert_eq!(resumed, [json!({ "resumed_queues": 2, "jobs": 2 })]);
    assert_eq!(names(true).as_array().unwrap().len(), 999);

    let (exit, _, err) = run(cluster, &words("delete --prefix billing"));
    assert!(exit == 2 && err.contains("1002 queues") && err.contains("1002 jobs"), "{err}");
    let deleted = json(cluster, &words("delete --prefix billing --yes"));
    assert_eq!(deleted, [json!({ "deleted_queues": 1_002, "jobs": 1_002 })]);

    let (exit, _, err) = run(cluster, &words("pause --prefix billing"));
    assert!(exit == 1 && err.contains("no queue with the prefix billing"), "{err}");
    assert_eq!((names(false), names(true)), (json!(NEIGHBOURS), json!([])));
}

#[tokio::test]
async fn a_pause_of_a_prefix_names_earlier_pauses() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    for line in ["send team.broken a", "send team.sound a", "pause team.broken"] {
        ok(cluster, &words(line));
    }
    let (exit, _, err) = run(cluster, &words("pause --prefix team"));
    assert!(exit == 0 && err.contains("team.broken is paused already"), "{err}");
    assert!(!err.contains("team.sound"), "{err}");
}

#[tokio::test]
async fn status_names_full_queues_and_pauses_that_hold_jobs_back() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    for line in ["send full a", "send held a", "send sound a", "set idle --create"] {
        ok(cluster, &words(line));
    }
    let named = || {
        let status = json(cluster, &["status"]).remove(0);
        json!([status["full_queues"], status["paused_queues"]])
    };
    assert_eq!(named(), json!([[], []]));
    for line in ["set full --create --max-items 1", "pause held", "pause idle"] {
        ok(cluster, &words(line));
    }
    assert_eq!(named(), json!([["full"], ["held"]]));
    let text = ok(cluster, &["status"]).replace('\n', " ");
    for told in ["full is at its limit", "held is paused: 1 job waits"] {
        assert!(text.contains(told), "{text}");
    }
}

#[tokio::test]
async fn status_names_the_command_that_ends_each_kind_of_pause() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    for line in ["send both a", "send forced a", "send plain a", "pause plain", "pause both"] {
        ok(cluster, &words(line));
    }
    for line in
        ["pause both --override", "pause forced --override", "set plain --override --max-leased 1"]
    {
        said(cluster, line);
    }
    let text = ok(cluster, &["status"]).replace('\n', " ");
    let advice = text.split('\'').filter_map(|it| it.strip_prefix("ftqueue resume "));
    let advice = Vec::from_iter(advice);
    assert_eq!(advice, ["both --restored", "both", "forced --restored", "plain"], "{text}");
    for arguments in advice {
        said(cluster, &format!("resume {arguments}"));
    }
    assert_eq!(json(cluster, &["status"])[0]["paused_queues"], json!([]));
}

#[tokio::test]
async fn status_and_queues_name_jobs_that_fail_or_are_dead() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let client = &client_of(cluster);
    for (queue, count) in [("broken", 9), ("mostly", 50), ("sound", 1)] {
        send(client, queue, (0..count).map(|_| NewJob::new("job"))).await;
    }
    bury(client, "broken", 9, "HTTP 503").await;
    bury(client, "mostly", 5, "HTTP 404").await;
    client.ack(&leases(&take(client, "mostly", "w", 45).await)).await.unwrap();
    let named = || {
        let status = json(cluster, &["status"]).remove(0);
        json!([status["failing_queues"], status["queues_with_dead_jobs"]])
    };
    until("the rates are known", || named() == json!([["broken"], ["broken", "mostly"]])).await;
    let text = ok(cluster, &["status"]).replace('\n', " ");
    for told in
        ["Jobs fail in broken: 100 %", "broken has 9 dead jobs.", "The same holds for mostly."]
    {
        assert!(text.contains(told), "{text}");
    }
    let table = ok(cluster, &["queues"]);
    let noted: Vec<_> = table.lines().filter(|line| line.contains("jobs fail")).collect();
    assert!(matches!(noted[..], [line] if line.contains("broken")), "{table}");
}

#[tokio::test]
async fn a_pause_holds_the_first_job_of_a_queue_that_only_has_a_worker() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(cluster);
    let options = ReceiveOptions::default().wait(LIMIT).worker("ada");
    let queues = ["billing.charge", "billing.over_quota", "billing2.mail", "sms"];
    let _waits = tokio::spawn(async move { client.receive_jobs(&queues, options).await });
    until("the worker is listed", || !json(cluster, &["workers"]).is_empty()).await;
    assert_eq!(run(cluster, &words("quota billing --queues 1")).0, 0);

    let (exit, out, err) = run(cluster, &words("pause --prefix billing"));
    assert_eq!((exit, &*out), (0, "paused 1 queue with the prefix billing, with 0 jobs\n"));
    assert!(err.contains("billing.over_quota has a worker, but cannot be created"), "{err}");
    assert_eq!(ok(cluster, &words("pause sms")), "paused sms: 0 ready, 0 leased\n");
    assert_eq!(run(cluster, &words("pause smss")).0, 1);
    let queues = json(cluster, &["queues"]);
    assert_eq!(each(&queues, "name"), json!(["billing.charge", "sms"]));
    assert_eq!(each(&queues, "paused"), json!([true, true]));
}
