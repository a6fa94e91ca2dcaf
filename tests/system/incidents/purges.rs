//! "Somebody purged the wrong queue": the timeline, and the past of deleted queues.

use ftqueue::testing::proto::change_items_request::Action;
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{ChangeItemsRequest, ListActionsRequest};
use prost::Message as _;
use serde_json::json;

use super::*;
use crate::http::sqs;
use crate::secure::line::{Line, reason, tls};
use crate::secure::site::{Site, client};
use crate::tool::{wait_for, words};

/// The lines of `timeline`, without their times.
fn untimed(out: &str) -> Vec<&str> {
    out.lines().map(|line| line.split_once(" UTC  ").unwrap().1).collect()
}

/// Makes a call at each replica but the first, which is down. They have then executed all earlier ones.
async fn bring_up_to_date(site: &Site, cluster: &Cluster) {
    for replica in &cluster.replicas[1..] {
        let own = Client::new([replica.grpc.into()], site.options("admin").timeout(LIMIT));
        own.describe_queues("", 1, None).await.unwrap();
    }
}

#[tokio::test]
async fn who_purged_is_known_without_the_replica_that_took_the_call_and_after_restarts() {
    let site = Site::new();
    site.add_caller("dana", "manage = ['*']");
    let mut cluster = site.start(3, &[]).await;
    let admin = client(&cluster, site.options("admin"));
    send(&admin, "mail", (0..2_100).map(|number| NewJob::new(number.to_string()))).await;
    let dana = Client::new([cluster.replicas[0].grpc.into()], site.options("dana").timeout(LIMIT));
    let all = (1..=2_100).collect();
    dana.change_jobs("mail", ftqueue::Change::Remove, &all, drop).await.unwrap();
    cluster.replicas[0].kill().await;
    let check = async |cluster: &Cluster| {
        bring_up_to_date(&site, cluster).await;
        let seen = site.run(cluster, "admin", &["timeline"]);
        assert_eq!(untimed(&seen.out), ["mail  2100 jobs purged by dana (127.0.0.1)"], "{seen:?}");
        assert!(seen.err.contains("ftqueue export mail --backup FILE --purged"), "{seen:?}");
        seen.out
    };
    let before = check(&cluster).await;
    for replica in &mut cluster.replicas[1..] {
        replica.kill().await;
        // As if the crash had come before the file was written.
        std::fs::write(replica.data.join("journal/timeline"), "").unwrap();
    }
    cluster.replicas[1..].iter_mut().for_each(|replica| replica.start_with(&site.settings(&[])));
    assert_eq!(check(&cluster).await, before);
}

#[tokio::test]
async fn each_action_is_a_line_by_whichever_port_it_came() {
    let (cluster, http, port) = sqs::start().await;
    send(&client_of(&cluster), "q", (0..1_100).map(|_| NewJob::new("x"))).await;
    for line in [
        "set q --lease 5m --max-attempts 3",
        "set q --lease 5m",
        "cancel q --waiting --yes",
        "retry q --cause cancelled",
        "retry q --cause cancelled",
        "purge q --id 1",
        "move q --to mail",
        "set ftqueue.results.q --create --lease 5m",
    ] {
        said(&cluster, line);
    }
    sqs::call(&port, "PurgeQueue", json!({})).ok();
    http.call("Queues/SetQueue", json!({ "queue": "q", "paused": true }));
    sqs::call(&port, "DeleteQueue", json!({})).ok();
    let id = ok(&cluster, &["create", "7"]);
    ok(&cluster, &["push", id.trim(), "5"]);
    said(&cluster, &format!("destroy {}", id.trim()));

    let out = said(&cluster, "timeline").0.replace("by 127.0.0.1", "here");
    let expected = [
        "q  settings changed here: lease from 1m to 5m, max-attempts from 20 to 3",
        "q  1100 jobs cancelled here",
        "q  1100 jobs retried here",
        "q  1 job purged here: by id",
        "q  1099 jobs moved here: to mail",
        "mail  1099 jobs purged here",
        "q  settings changed here: paused",
        "mail  deleted with 0 jobs here",
        "7  deleted with 1 job here",
    ];
    assert_eq!(untimed(&out)[1..], expected, "the first line is the creation of mail");
    let last = http.get("/actions.json?limit=1").ok();
    assert_eq!(each(last["losses"].as_array().unwrap(), "queue"), json!(["7", "mail"]));
    assert_eq!(json(&cluster, &["timeline", "ftqueue.results.q"]).len(), 1);
}

#[tokio::test]
async fn what_a_setting_removes_is_no_purge() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    for line in [
        "send q a b c d",
        "send idle a",
        "set idle --max-idle 1s",
        "set q --keep-dead 1s",
        "purge q --id 3",
        "cancel q 1",
    ] {
        ok(&cluster, &words(line));
    }
    let two = |line| {
        wait_for(line, || Some(json(&cluster, &words(line))).filter(|it| it.len() == 2).ok_or(()))
    };
    assert_eq!(each(&two("events q --kind removed"), "error"), json!([null, "keep_dead"]));
    two("timeline idle");
    let (out, err) = said(&cluster, "timeline idle");
    assert_eq!((untimed(&out)[1], &*err), ("idle  deleted with 1 job: max-idle", ""));

    for line in ["set reply --create --max-idle 1h", "send reply a", "delete reply --yes"] {
        ok(&cluster, &words(line));
    }
    two("timeline reply");
    assert_eq!(said(&cluster, "timeline").0.matches("reply").count(), 1, "only the deletion");

    take(&client_of(&cluster), "q", "w", 1).await;
    ok(&cluster, &words("delete q --yes"));
    let mut monitor = MonitorClient::new(cluster.replicas[0].channel().await);
    let list = monitor.list_actions(ListActionsRequest::default()).await.unwrap().into_inner();
    assert_eq!(
        Vec::from_iter(list.losses.iter().map(|it| (it.count, it.first_id..it.next_id))),
        [(2, 2..5)]
    );
}

#[tokio::test]
async fn a_deleted_queue_stays_readable_but_not_for_the_owner_of_a_new_one() {
    let site = Site::new();
    for caller in ["old", "new"] {
        site.add_caller(caller, "push = ['q']\nread = ['q']\nmanage = ['q']");
    }
    site.add_caller("blind", "manage = ['*']\nread = ['other']");
    let cluster = site.start(1, &[QUICK]).await;
    let run = |caller, line| site.run(&cluster, caller, &words(line));
    let sees_old = |caller| {
        [
            run(caller, "timeline").out.contains("by old"),
            run(caller, "events q --deleted").out.contains("secret"),
        ]
    };
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let by_id = async |caller, queue: &str| {
        let request = ListEventsRequest { queue: queue.into(), queue_id: 1, ..Default::default() };
        let answer = line
            .as_caller(&site, caller)
            .call("ftqueue.v1.Monitor/ListEvents", &request.encode_to_vec())
            .await;
        answer
            .map(|it| ListEventsResponse::decode(it).unwrap().events.len())
            .map_err(|it| reason(&it))
    };
    run("old", "send q a --group secret");
    run("old", "delete q --yes");
    assert_eq!(["old", "new", "blind"].map(sees_old), [[true; 2], [false; 2], [false; 2]]);
    assert_eq!(by_id("new", "q").await, Err("QUEUE_NOT_FOUND".into()));
    assert_eq!(by_id("blind", "other").await, Err("QUEUE_NOT_FOUND".into()));
    let missing = run("old", "peek q").err;
    assert!(
        missing.contains("deleted with 1 job by old") && missing.contains("--deleted"),
        "{missing}"
    );

    for step in ["send q b", "delete q --yes"] {
        assert_eq!(run("new", step).exit, 0);
        assert_eq!(sees_old("new"), [false; 2], "{step}");
        assert_eq!(by_id("new", "q").await, Err("QUEUE_NOT_FOUND".into()), "{step}");
        assert_eq!([by_id("old", "q").await, by_id("admin", "q").await], [Ok(1), Ok(1)], "{step}");
    }
}

#[tokio::test]
async fn purged_jobs_are_back_in_three_steps_with_a_replica_down() {
    let site = Site::new();
    site.add_caller("dana", "manage = ['*']");
    let mut cluster = site.start(3, &[]).await;
    let admin = client(&cluster, site.options("admin"));
    let run = |cluster: &Cluster, caller, line: &str| {
        let ran = site.run(cluster, caller, &words(line));
        assert_eq!(ran.exit, 0, "{line}: {ran:?}");
        ran.out
    };
    let [backup, file] = ["backup", "jobs.jsonl"].map(|name| site.path(name));
    send(&admin, "mail", (0..1_200).map(|number| NewJob::new(format!("to {number}")))).await;
    run(&cluster, "admin", &format!("backup {backup}"));
    // The backup has these too, but they must not run again.
    admin.ack(&leases(&take(&admin, "mail", "w", 100).await)).await.unwrap();
    run(&cluster, "dana", "purge mail --yes");
    cluster.replicas[0].kill().await;
    bring_up_to_date(&site, &cluster).await;

    let step = |line: &str| run(&cluster, "admin", line);
    assert_eq!(untimed(&step("timeline")), ["mail  1100 jobs purged by dana (127.0.0.1)"]);
    site.write("jobs.jsonl", &step(&format!("export mail --backup {backup} --purged")));
    step(&format!("import mail {file}"));

    let body = |line: &str| serde_json::from_str::<Value>(line).unwrap()["body"].clone();
    let back = Vec::from_iter(step("peek mail --limit 2000 --json").lines().map(body));
    assert_eq!(back, Vec::from_iter((100..1_200).map(|number| format!("to {number}"))));
}

#[tokio::test]
async fn the_way_back_from_a_deletion_includes_the_settings() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    for (line, lacks_settings) in [("purge a --yes", false), ("delete b --yes", true)] {
        let queue = words(line)[1];
        ok(&cluster, &["send", queue, "job"]);
        ok(&cluster, &words(line));
        let hint = wait_for(line, || {
            let (_, err) = said(&cluster, &format!("timeline {queue}"));
            if err.contains("back from a backup") { Ok(err) } else { Err(err) }
        });
        assert_eq!(hint.contains("first restart a worker"), lacks_settings, "{hint}");
    }
}

#[tokio::test]
async fn an_export_that_removes_its_jobs_is_no_loss() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    send(&client_of(&cluster), "q", (0..1_100).map(|_| NewJob::new("x"))).await;
    let (folder, backup) = (folder.path().display(), folder.path().join("backup"));
    said(&cluster, &format!("backup {}", backup.display()));
    said(&cluster, &format!("export q --remove --output {folder}/jobs"));
    let (out, err) = said(&cluster, "timeline q");
    let line = "q  1100 jobs purged by 127.0.0.1: saved by export --remove";
    assert_eq!((untimed(&out), &*err), (vec![line], ""));

    // The web console purges under the same conditions as an export, but saves nothing.
    ok(&cluster, &words("send q a b"));
    let request = ChangeItemsRequest {
        queue: "q".to_owned(),
        action: Action::Remove.into(),
        ids: vec![1_101, 1_102],
        before_lease: u64::from(u32::MAX),
        ..Default::default()
    };
    QueuesClient::new(cluster.replicas[0].channel().await).change_items(request).await.unwrap();
    let (out, err) = said(&cluster, "timeline q");
    assert_eq!(untimed(&out), [line, "q  2 jobs purged by 127.0.0.1"]);
    assert!(err.contains("back from a backup"), "{err}");

    // The exported jobs may have run in another cluster.
    let (out, err) = said(&cluster, &format!("export q --backup {} --purged", backup.display()));
    assert_eq!(out, "");
    assert!(
        err.contains("shows 2 jobs as purged") && err.contains("leaves out 1100 jobs"),
        "{err}"
    );
}

#[tokio::test]
async fn a_purge_of_dead_letters_is_shown_for_their_source_with_a_way_back() {
    let (cluster, folder) = (Cluster::start_with(1, &[QUICK]).await, tempfile::tempdir().unwrap());
    let [backup, file] =
        ["backup", "jobs"].map(|name| folder.path().join(name).display().to_string());
    for line in ["send letters stranger", "send other a", "set q --create --dead-queue letters"] {
        ok(&cluster, &words(line));
    }
    ok(&cluster, &words("send q letter"));
    bury(&client_of(&cluster), "q", 1, "no").await;
    for line in [&format!("backup {backup}"), "purge letters --yes", "purge other --yes"] {
        said(&cluster, line);
    }
    let (out, err) = said(&cluster, "timeline q");
    assert_eq!(untimed(&out)[1..], ["letters  2 jobs purged by 127.0.0.1"]);
    assert_eq!(each(&json(&cluster, &words("timeline q")), "queue"), json!(["q", "letters"]));

    let [export, import] =
        ["export letters --source q --backup FILE --purged", "import q jobs.jsonl --dead"];
    assert!(err.contains(export) && err.contains(import), "{err}");
    std::fs::write(&file, said(&cluster, &export.replace("FILE", &backup)).0).unwrap();
    said(&cluster, &import.replace("jobs.jsonl", &file));
    assert_eq!(bodies(&cluster, "q"), json!(["letter"]));
}
