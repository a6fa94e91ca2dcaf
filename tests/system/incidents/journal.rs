//! What a replica's journal keeps, and for how long.

use std::fs;

use serde_json::json;

use super::*;
use crate::support::files::files_in;

#[tokio::test]
async fn a_restart_leaves_no_gap_and_doubles_no_event() {
    let mut cluster = Cluster::start(1).await;
    ok(&cluster, &["send", "q", "a", "b"]);
    let client = client_of(&cluster);
    client.ack(&leases(&take(&client, "q", "w", 1).await)).await.unwrap();
    let before = journal_of(&cluster, 0).await.events;
    // No search writes this one out. Only the stop does.
    client.send_jobs("q", ["c"]).await.unwrap();
    for _ in 0..2 {
        cluster.replicas[0].stop().await;
        start(&mut cluster, 0, &[]).await;
    }
    ok(&cluster, &["send", "q", "d"]);

    let after = journal_of(&cluster, 0).await;
    let all = ["pushed 1", "pushed 2", "handed_out 1", "done 1", "pushed 3", "pushed 4"];
    assert_eq!(told(&after), all);
    assert_eq!(after.events[..4], before, "they keep their times");
    assert_eq!(after.gaps, []);
    assert!(after.events.iter().all(|event| !event.late), "{after:?}");
}

#[tokio::test]
async fn the_other_replicas_fill_the_gap_of_a_wiped_one() {
    // A snapshot then replaces the log from which the events could be made again.
    let short = [QUICK, ("FTQUEUE_SEGMENT_LENGTH", "65536")];
    let mut cluster = Cluster::start_with(3, &short).await;
    let client = client_of(&cluster);
    send(&client, "q", ["a", "b"].map(NewJob::new)).await;
    let is_trimmed = |cluster: &Cluster, id: usize| {
        let names = fs::read_dir(&cluster.replicas[id].data).unwrap().flatten();
        let number = |name: &str| name.strip_prefix("log-")?.parse::<u64>().ok();
        names.filter_map(|file| number(file.file_name().to_str()?)).min() > Some(2)
    };
    for round in 0.. {
        if (1..3).all(|id| is_trimmed(&cluster, id)) {
            break;
        }
        assert!(round < 1_000, "the log is never trimmed");
        send(&client, "filler", [NewJob::new(vec![0; 30_000])]).await;
        client.delete_queue("filler").await.unwrap();
    }
    cluster.replicas[0].kill().await;
    fs::remove_dir_all(&cluster.replicas[0].data).unwrap();
    start(&mut cluster, 0, &short).await;
    ok(&cluster, &["send", "q", "c"]);

    let (wiped, whole) = (journal_of(&cluster, 0).await, journal_of(&cluster, 1).await);
    assert_eq!(told(&wiped), ["pushed 3"]);
    assert_eq!(wiped.events[0].position, whole.events[2].position);
    let missing = whole.events[0].position.clone();
    let gaps = wiped.gaps.iter().map(|gap| &gap.start_position..&gap.end_position);
    assert_eq!(gaps.filter(|gap| gap.contains(&&missing)).count(), 1, "{wiped:?}");
    let alone = ["events", "q", "--endpoints", &cluster.replicas[0].grpc.to_string()];
    let (exit, out, err) = run(&cluster, &alone);
    assert!(exit == 0 && out.lines().count() == 1 && err.contains("reaches back to"), "{out}{err}");
    // It also says nothing of a gap.
    assert_eq!(each(&json(&cluster, &["events", "q"]), "id"), json!([1, 2, 3]));
}

#[tokio::test]
async fn a_queue_that_is_created_again_has_no_events() {
    let cluster = Cluster::start(1).await;
    ok(&cluster, &["send", "q", "a", "b", "--group", "old"]);
    assert_eq!(json(&cluster, &["events", "q"]).len(), 2);
    ok(&cluster, &["delete", "q", "--yes"]);
    assert_eq!(run(&cluster, &["events", "q"]).0, 1);
    ok(&cluster, &["send", "q", "c", "--group", "new"]);
    assert_eq!(each(&json(&cluster, &["events", "q"]), "group"), json!(["new"]));
    assert_eq!(json(&cluster, &["events", "q", "--group", "old"]).len(), 0);
}

#[tokio::test]
async fn bodies_and_headers_are_kept_only_if_a_flag_asks_for_them() {
    let mut cluster = Cluster::start(1).await;
    let on_disk = |cluster: &Cluster, text: &str| {
        let files = files_in(&cluster.replicas[0].data.join("journal"));
        files.iter().any(|file| String::from_utf8_lossy(&fs::read(file).unwrap()).contains(text))
    };
    ok(&cluster, &["send", "q", "secret body", "--header", "token=secret", "--group", "named"]);
    let (exit, out, err) = run(&cluster, &["events", "q", "--header", "token=secret"]);
    assert!(exit == 0 && out.is_empty() && err.contains("--journal-bodies"), "{out}{err}");

    cluster.replicas[0].stop().await;
    start(&mut cluster, 0, &[("FTQUEUE_JOURNAL_BODIES", "true")]).await;
    let beginning = "b".repeat(200);
    ok(&cluster, &["send", "q", &format!("{beginning}secret end"), "--header", "shop=7"]);
    let events = json(&cluster, &["events", "q"]);
    assert_eq!(each(&events, "body_start"), json!([null, beginning]));
    assert_eq!(each(&events, "headers"), json!([null, { "shop": "7" }]));
    assert_eq!(json(&cluster, &["events", "q", "--header", "shop=7"]), events[1..]);
    assert_eq!(json(&cluster, &["events", "q", "--header", "shop=8"]).len(), 0);
    assert!(on_disk(&cluster, "named") && on_disk(&cluster, &beginning));
    assert!(!on_disk(&cluster, "secret"));
}

#[tokio::test]
async fn a_journal_that_is_turned_off_is_deleted_and_the_command_says_so() {
    let mut cluster = Cluster::start(1).await;
    let folder = cluster.replicas[0].data.join("journal");
    ok(&cluster, &["send", "q", "a"]);
    cluster.replicas[0].stop().await;
    assert!(folder.exists());
    start(&mut cluster, 0, &[("FTQUEUE_JOURNAL_KEEP", "0s")]).await;
    crate::tool::until("the folder is gone", || !folder.exists()).await;
    ok(&cluster, &["send", "q", "b"]);

    let page = journal_of(&cluster, 0).await;
    assert!(!page.enabled && page.events.is_empty(), "{page:?}");
    let (exit, out, err) = run(&cluster, &["events", "q"]);
    assert!(exit == 1 && out.is_empty() && err.contains("--journal-keep"), "{exit} {out}{err}");
    assert_eq!(peek(&cluster, &[]), json!([1, 2]));
    cluster.replicas[0].stop().await;
    assert!(!folder.exists());
}

#[tokio::test]
async fn old_events_are_deleted_and_the_command_says_how_far_back_it_reaches() {
    let cluster = Cluster::start_with(1, &[("FTQUEUE_JOURNAL_KEEP", "1s")]).await;
    ok(&cluster, &["send", "q", "a"]);
    let err = crate::tool::wait_for("the event goes", || match run(&cluster, &["events", "q"]) {
        (0, out, err) if out.is_empty() => Ok(err),
        other => Err(other),
    });
    assert!(err.contains("the job history reaches back to"), "{err}");
}
