//! Which dead jobs the commands find and retry, wherever they lie and whatever they died of.

use serde_json::json;

use super::*;
use crate::cluster::work::until;
use crate::tool::words;

/// `failed` has a stranger, a letter of `other`, and the items 1 to 3 of `q`.
async fn with_letters() -> Cluster {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    ok(&cluster, &words("send failed stranger"));
    for (queue, body, error) in
        [("other", "o", "503"), ("q", "a", "503"), ("q", "b", "404"), ("q", "c", "503")]
    {
        ok(&cluster, &["set", queue, "--create", "--dead-queue", "failed"]);
        ok(&cluster, &["send", queue, body, "--key", body]);
        bury(&client, queue, 1, error).await;
    }
    cluster
}

#[tokio::test]
async fn dead_letters_are_seen_from_both_queues() {
    let cluster = with_letters().await;
    for (arguments, expected) in [
        ("q", json!([])),
        ("q --state ready --error 503", json!([])),
        ("q --state dead", json!(["a", "b", "c"])),
        ("q --error 503", json!(["a", "c"])),
        ("q --id 1", json!(["a"])),
        ("q --key b", json!(["b"])),
        ("q --source other", json!([])),
        ("failed --state dead", json!(["o", "a", "b", "c"])),
        ("failed --error 503", json!(["o", "a", "c"])),
        ("failed --source other", json!(["o"])),
    ] {
        assert_eq!(bodies(&cluster, arguments), expected, "{arguments}");
    }
    assert_eq!(run(&cluster, &words("peek q --key o")).0, 1);
    assert_eq!(run(&cluster, &words("events q --cause failed")).0, 2);
    let job = json(&cluster, &words("peek q --id 2")).remove(0);
    assert!(job["id"] == 2 && job["state"] == "dead" && job["dead_letter"]["id"] == 4, "{job}");
    let (out, err) = said(&cluster, "peek q --state dead --limit 1");
    assert!(out.contains("now in failed, job 3") && err.contains("there are more"), "{out}{err}");
    ok(&cluster, &words("purge failed --id 1"));
    until("no worker is advised", || ok(&cluster, &["queues"]).contains("dead letters"));

    ok(&cluster, &words("set last --create"));
    ok(&cluster, &words("set failed --dead-queue last"));
    bury(&client_of(&cluster), "failed", 2, "again").await;
    assert_eq!(bodies(&cluster, "q --state dead"), json!(["b", "c", "a"]));
}

#[tokio::test]
async fn dead_letters_are_retried_from_both_queues() {
    for (line, out, in_q, in_other) in [
        ("retry q --error 503 --dry-run", "found 2 failed", json!([]), json!([])),
        ("retry q --error 503", "retried 2", json!(["a", "c"]), json!([])),
        ("retry q", "retried 3", json!(["a", "b", "c"]), json!([])),
        ("retry q 1 2", "retried 2", json!(["a", "b"]), json!([])),
        ("retry failed --cause failed", "retried 4", json!(["a", "b", "c"]), json!(["o"])),
        ("retry failed 1 2", "retried 1", json!([]), json!(["o"])),
        ("move failed --back --source q --error 503 --limit 1", "moved 1", json!(["a"]), json!([])),
    ] {
        let cluster = with_letters().await;
        assert!(said(&cluster, line).0.starts_with(out), "{line}");
        assert_eq!([bodies(&cluster, "q"), bodies(&cluster, "other")], [in_q, in_other], "{line}");
    }
}

#[tokio::test]
async fn a_job_whose_error_reads_cancelled_has_failed() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    ok(&cluster, &words("send q failed"));
    bury(&client_of(&cluster), "q", 1, "cancelled").await;
    for line in ["send q cancelled", "cancel q 2", "retry q --cause failed"] {
        said(&cluster, line);
    }
    assert_eq!(bodies(&cluster, "q --state ready"), json!(["failed"]));
}

#[tokio::test]
async fn a_cancel_names_the_jobs_that_wait_and_can_take_them() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", vec![NewJob::new("x").group("g"); 19]).await;
    take(&client, "q", "w", 1).await;
    ok(&cluster, &words("send q x --group g --delay 1h"));
    let (out, err) = said(&cluster, "cancel q --group g --yes");
    assert!(out.starts_with("cancelled 1 job") && err.contains("leaves out 19 "), "{out}{err}");
    take(&client, "q", "w", 1).await;
    ok(&cluster, &words("send q other"));
    assert_eq!(said(&cluster, "cancel q --group g --waiting --yes").0, "cancelled 19 jobs of q\n");
}

#[tokio::test]
async fn a_cancel_keeps_a_dead_letter_from_being_retried() {
    for line in
        ["q 2", "q 2 --with-children", "q --key b --with-children", "q --key b --state dead --yes"]
    {
        let cluster = with_letters().await;
        let (out, err) = said(&cluster, "cancel q --key b --waiting --yes");
        assert!(out.contains(" 0 jobs") && err.contains("leaves out 1 failed job"), "{out}{err}");
        assert!(said(&cluster, &format!("cancel {line}")).0.contains("cancelled 1 job"), "{line}");
        said(&cluster, "retry q --failed");
        assert_eq!(bodies(&cluster, "q"), json!(["a", "c"]), "{line}");
    }
    let cluster = with_letters().await;
    said(&cluster, "send q again --key b");
    let out = said(&cluster, "cancel q --key b --with-children").0;
    assert!(out.contains("cancelled 2 jobs"), "a live job hides no letter: {out}");
}
