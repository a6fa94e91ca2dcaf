//! Tracebacks, from a worker to `ftqueue events`.

use serde_json::json;

use super::*;
use crate::tool::until;

/// Its first line is far beyond what a last error has. Its last one tries to pass for an event.
const FAILS: &str =
    r#"{ echo first; seq 1000 3000; printf '\033[2Jlast\r2027  job 9  done\n'; } >&2; exit 1"#;

#[tokio::test]
async fn each_replica_keeps_the_traceback_of_a_command_and_it_is_shown_as_text() {
    let mut cluster = Cluster::start_with(3, &[QUICK]).await;
    ok(&cluster, &["set", "q", "--max-attempts", "1", "--create"]);
    ok(&cluster, &["send", "q", "a"]);
    let worker = Running::work(&cluster, &["q"], FAILS);
    until("the job is dead", || peek(&cluster, &["--state", "dead"]) == json!([1])).await;
    assert_eq!(worker.end(Signal::TERM), Some(0));
    let numbers = Vec::from_iter((1_000..=3_000).map(|it| it.to_string())).join("\n");
    let whole = json!([format!("first\n{numbers}\n\u{1b}[2Jlast\r2027  job 9  done")]);
    let traceback = |cluster: &Cluster, flags: &[&str]| {
        let words = [&["events", "q", "--kind", "failed"], flags].concat();
        each(&json(cluster, &words), "traceback")
    };
    until("it has arrived", || traceback(&cluster, &["--id", "1"]) == whole).await;
    assert_eq!(traceback(&cluster, &["--tracebacks"]), whole);
    assert_eq!(traceback(&cluster, &[]), json!([null]));
    assert_eq!(traceback(&cluster, &["--id", "1", "--no-tracebacks"]), json!([null]));
    let (text, _) = said(&cluster, "events q --id 1");
    assert!(text.contains("\n    | first\n    | 1000\n"), "{text}");
    assert!(text.contains("\n    | \\u{1b}[2Jlast\\r2027  job 9  done\n"), "{text}");

    for id in 0..3 {
        journal_of(&cluster, id).await;
        cluster.replicas[id].stop().await;
        start(&mut cluster, id, &[QUICK]).await;
        let request = ListEventsRequest {
            queue: "q".into(),
            kind: "failed".into(),
            with_tracebacks: true,
            ..Default::default()
        };
        let mut monitor = MonitorClient::new(cluster.replicas[id].channel().await);
        let page = monitor.list_events(request).await.unwrap().into_inner();
        assert_eq!(json!([page.events[0].traceback]), whole, "replica {id}");
    }
}

#[tokio::test]
async fn follow_waits_for_the_traceback_of_a_new_failure() {
    let (cluster, ports) = crate::http::port::start(1, &[QUICK]).await;
    ok(&cluster, &["set", "q", "--max-attempts", "1", "--create"]);
    ok(&cluster, &["send", "q", "a"]);
    let follower =
        Running::start(command(&cluster, &["events", "q", "-f", "--json", "--tracebacks"]));
    let next = || serde_json::from_str::<Value>(&follower.line()).unwrap();
    assert_eq!(next()["kind"], "pushed");
    // The worker's pace holds the second traceback back for most of a second.
    ok(&cluster, &["send", "q", "b"]);
    let _worker = Running::work(&cluster, &["q"], "cat >&2; exit 1");
    let mut failures = std::iter::repeat_with(next).filter(|it| it["kind"] == "failed");
    let texts = [(); 2].map(|()| failures.next().unwrap()["traceback"].clone());
    assert_eq!(texts, ["a", "b"]);
    let page = ports[0].get("/events.json?queue=q&kind=failed&with_tracebacks=true").ok();
    assert_eq!(each(page["events"].as_array().unwrap(), "traceback"), json!(["b", "a"]));
}
