//! What shows an incident: the times of jobs, and groups that are blocked.

use serde_json::json;

use super::*;
use crate::operator::metrics::{ask, start as start_with_metrics, value};
use crate::tool::wait_for;

#[tokio::test]
async fn histograms_say_how_long_jobs_wait_and_run() {
    let (cluster, addresses) = start_with_metrics(1, &[]).await;
    let (client, begun) = (client_of(&cluster), next_millisecond());
    // These times are what is measured.
    let (waits, runs) = (Duration::from_millis(300), Duration::from_millis(60));
    send(&client, "q", ["a", "b"].map(NewJob::new)).await;
    tokio::time::sleep(waits).await;
    let held = leases(&take(&client, "q", "w", 2).await);
    tokio::time::sleep(runs).await;
    client.ack(&held[..1]).await.unwrap();
    client.release(&held[1..], Release::failed("no").delay(Duration::ZERO)).await.unwrap();
    client.ack(&leases(&take(&client, "q", "w", 1).await)).await.unwrap();
    journal_of(&cluster, 0).await;

    let (page, all) = (ask(&addresses[0], "GET /metrics").1, next_millisecond() - begun);
    let of = |name: &str, part: &str| {
        value(&page, &format!("ftqueue_job_{name}_seconds_{part}{{queue=\"q\"}}"))
    };
    let up_to = |name: &str, bound: &str| {
        let is_bucket = |line: &&str| {
            line.starts_with(&format!("ftqueue_job_{name}_seconds_bucket"))
                && line.contains("queue=\"q\"")
                && line.contains(&format!("le=\"{bound}\""))
        };
        page.lines().find(is_bucket).expect(bound).rsplit_once(' ').unwrap().1
    };
    // Only a first attempt has waited.
    assert_eq!([of("wait", "count"), of("run", "count")], [2.0, 3.0]);
    assert_eq!([up_to("wait", "0.25"), up_to("wait", "+Inf")], ["0", "2"]);
    assert!(["0", "1"].contains(&up_to("run", "0.01")) && up_to("run", "+Inf") == "3", "{page}");
    let sum = of("wait", "sum") + of("run", "sum");
    assert!(sum >= 0.7 && sum <= 2.0 * all as f64 / 1e3, "{sum} s in {all} ms");
}

#[tokio::test]
async fn a_blocked_group_has_an_age_and_its_items_say_what_they_wait_for() {
    let (cluster, addresses) = start_with_metrics(1, &[]).await;
    let client = client_of(&cluster);
    let ages = || {
        let page = ask(&addresses[0], "GET /metrics").1;
        let by_queue = "ftqueue_queue_blocked_group_age_seconds{queue=\"q\"}";
        ["ftqueue_blocked_group_age_seconds", by_queue].map(|name| value(&page, name))
    };
    let waits_for =
        |filter: &[&str]| each(&json(&cluster, &[&["peek", "q"], filter].concat()), "waits_for");
    send(&client, "q", ["g", "g", "other"].map(|group| NewJob::new("x").group(group))).await;
    assert_eq!(waits_for(&[]), json!([null, null, null]));
    let held = leases(&take(&client, "q", "w", 1).await);
    assert_eq!(waits_for(&[]), json!([null, 1, null]));
    assert_eq!(ages(), [0.0; 2], "a group whose job runs is not blocked");

    let release = Release::failed("no").delay(Duration::from_secs(3_600));
    client.release(&held, release).await.unwrap();
    let first = ages();
    wait_for("both ages rise", || match ages() {
        [all, own] if all > first[0] && own > first[1] && all < 600.0 => Ok(()),
        other => Err(other),
    });
    assert_eq!(waits_for(&["--group", "g"]), json!([null, 1]));
    assert_eq!(waits_for(&["--id", "2"]), json!([1]));
    assert!(ok(&cluster, &["peek", "q"]).contains("waits for job 1"));
    let blocked = wait_for("the queue names the group", || {
        let blocked = json(&cluster, &["queues"]).remove(0)["blocked_group"].take();
        if blocked.is_null() { Err(()) } else { Ok(blocked) }
    });
    assert!(blocked["group"] == "g" && blocked["item_id"] == 1, "{blocked}");

    ok(&cluster, &["cancel", "q", "1"]);
    assert_eq!((ages(), waits_for(&[])), ([0.0; 2], json!([null, null, null])));
}
