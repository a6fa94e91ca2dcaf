//! How events are read: filters, pages, `--follow` and HTTP.

use serde_json::json;

use super::*;
use crate::http::port;

#[tokio::test]
async fn each_kind_of_event_is_noted_and_each_filter_finds_its_own() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    let keyed = NewJob::new("x").key("k").replace(true);
    for job in [keyed.clone(), NewJob::new("x").key("k"), keyed] {
        send(&client, "q", [job]).await;
    }
    ok(&cluster, &["release", &take(&client, "q", "w", 1).await[0].lease.to_string(), "--untried"]);
    bury(&client, "q", 1, "disk on fire").await;
    ok(&cluster, &["retry", "q"]);
    ok(&cluster, &["purge", "q", "--yes"]);
    send(&client, "q", [NewJob::new("x").ttl(Duration::from_millis(1))]).await;
    crate::cluster::work::until("it expires", || peek(&cluster, &["--state", "dead"]) != json!([]));

    let all = [
        "pushed 1",
        "skipped 1",
        "replaced 1",
        "pushed 2",
        "handed_out 2",
        "released 2",
        "handed_out 2",
        "failed 2",
        "dead 2",
        "retried 2",
        "removed 2",
        "pushed 3",
        "expired 3",
    ];
    assert_eq!(told(&journal_of(&cluster, 0).await), all);
    for (filter, kinds) in [
        (&["--id", "3"][..], json!(["pushed", "expired"])),
        (&["--key", "k", "--kind", "pushed"], json!(["pushed", "pushed"])),
        (&["--error", "on fire"], json!(["failed", "dead"])),
        (&["--state", "leased"], json!(["handed_out", "handed_out"])),
        (&["--since", "1h", "--kind", "removed"], json!(["removed"])),
        (&["--before", "1h"], json!([])),
    ] {
        let events = json(&cluster, &[&["events", "q"], filter].concat());
        assert_eq!(each(&events, "kind"), kinds, "{filter:?}");
    }
}

#[tokio::test]
async fn follow_prints_each_event_once_while_a_replica_fails() {
    let mut cluster = Cluster::start_with(3, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", ["a", "b"].map(NewJob::new)).await;
    journal_of(&cluster, 0).await;
    let words = ["events", "q", "--follow", "--json", "--limit", "1"];
    let follower = Running::start(command(&cluster, &words));
    let next_id = || serde_json::from_str::<Value>(&follower.line()).unwrap()["id"].clone();
    assert_eq!(next_id(), 2);
    // More than a page.
    send(&client, "q", vec![NewJob::new("x"); 1_500]).await;
    cluster.replicas[0].kill().await;
    send(&client, "other", [NewJob::new("x")]).await;
    send(&client, "q", [NewJob::new("x")]).await;
    (3..=1_503).for_each(|id| assert_eq!(next_id(), id));
    send(&client, "q", [NewJob::new("x")]).await;
    assert_eq!(next_id(), 1_504);
    assert_eq!(follower.end(Signal::INT), Some(0));

    let all = json(&cluster, &["events", "q", "--limit", "2000"]);
    assert_eq!(each(&all, "id"), json!(Vec::from_iter(1..=1_504)));
    let (_, out, err) = run(&cluster, &["events", "q"]);
    assert!(out.lines().count() == 100 && err.contains("see --limit"), "{err}");
}

#[tokio::test]
async fn http_gives_events_in_pages() {
    let (cluster, ports) = port::start(1, &[("FTQUEUE_JOURNAL_BODIES", "true")]).await;
    ok(&cluster, &["send", "q", "a", "b", "c", "--group", "a ü"]);
    ok(&cluster, &["send", "q", "d", "--header", "shop=7"]);
    let get = |query: &str| ports[0].get(&format!("/events.json?queue=q&{query}"));
    let bodies = |page: &Value| each(page["events"].as_array().unwrap(), "body_start");
    assert_eq!(bodies(&get("").ok()), json!(["d", "c", "b", "a"]));
    assert_eq!(bodies(&get("headers.shop=7").ok()), json!(["d"]));
    assert_eq!(bodies(&get("id=2").ok()), json!(["b"]));
    let query = "group=a+%C3%BC&oldest_first=true&page_size=2";
    let first = get(query).ok();
    let second = get(&format!("{query}&page_token={}", first["next_page_token"].as_str().unwrap()));
    assert_eq!([bodies(&first), bodies(&second.ok())], [json!(["a", "b"]), json!(["c"])]);
    assert_eq!(second.ok()["next_page_token"], "");
    for wrong in ["kind=eaten", "state=gone", "page_token=x", "page_size=1001", "id=-1"] {
        assert!(get(wrong).refusal().starts_with("400 "), "{wrong}");
    }
    assert_eq!(ports[0].get("/events.json?queue=none").refusal(), "404 QUEUE_NOT_FOUND");
}
