//! `send --replace` and `ftqueue key`.

use serde_json::json;

use super::*;

#[tokio::test]
async fn a_push_replaces_only_a_waiting_item_that_allowed_it() {
    let cluster = Cluster::start(1).await;
    let replace = |body, key| ok(&cluster, &["send", "q", body, "--key", key, "--replace"]);
    let bodies = || each(&json(&cluster, &["peek", "q"]), "body");
    assert_eq!([replace("first", "k"), replace("second", "k")], ["1\n", "2\n"]);
    assert_eq!(bodies(), json!(["second"]));
    take(&client_of(&cluster), "q", "w", 1).await;
    assert_eq!(replace("third", "k"), "3\n");
    assert_eq!(bodies(), json!(["second", "third"]), "one that runs stays");

    ok(&cluster, &["send", "q", "fixed", "--key", "other"]);
    for (flags, holder) in [(&["--key", "other", "--replace"][..], 4), (&["--key", "k"], 3)] {
        let (exit, out, err) = run(&cluster, &[&["send", "q", "skipped"], flags].concat());
        assert_eq!((exit, &*out), (0, "0\n"), "{err}");
        assert!(err.contains(&format!("job {holder} holds it")), "{err}");
    }
    assert_eq!(run(&cluster, &["send", "q", "no key", "--replace"]).0, 2);
    assert_eq!(bodies(), json!(["second", "third", "fixed"]));
}

#[tokio::test]
async fn a_kept_key_shows_and_can_be_freed() {
    let cluster = Cluster::start(1).await;
    let client = client_of(&cluster);
    ok(&cluster, &["set", "q", "--create", "--keep-keys", "1h"]);
    let push = || run(&cluster, &["send", "q", "x", "--key", "k"]);
    assert_eq!(ok(&cluster, &["key", "q", "k"]), "the key k of q is free\n");
    assert_eq!(push().1, "1\n");
    let held = json!({ "taken": true, "holder": 1, "kept_for_ms": null, "freed": false });
    assert_eq!(json(&cluster, &["key", "q", "k", "--free"]), [held]);

    client.ack(&leases(&take(&client, "q", "w", 1).await)).await.unwrap();
    let kept = json(&cluster, &["key", "q", "k"]).remove(0);
    assert!(kept["taken"] == true && kept["holder"].is_null(), "{kept}");
    assert!((3_500_000..=3_600_000).contains(&kept["kept_for_ms"].as_u64().unwrap()), "{kept}");
    let (_, out, err) = push();
    assert!(out == "0\n" && err.contains("it is kept for"), "{out}{err}");
    assert_eq!(ok(&cluster, &["key", "q", "k", "--free"]), "the key k of q is free now\n");
    assert_eq!(push().1, "2\n");
    assert_eq!(run(&cluster, &["key", "none", "k"]).0, 1);
}

#[tokio::test]
async fn a_window_keeps_keys_until_a_purge_of_all_items() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    for (queue, flag) in [("q", "--key-window"), ("kept", "--keep-keys")] {
        ok(&cluster, &["set", queue, "--create", flag, "1h"]);
        send(&client, queue, (1..=1_001).map(|key| NewJob::new("x").key(key.to_string()))).await;
        client.ack(&leases(&take(&client, queue, "w", 1).await)).await.unwrap();
    }
    let push = |queue, key| run(&cluster, &["send", queue, "x", "--key", key]);
    let (_, out, err) = push("q", "1");
    assert!(out == "0\n" && err.contains("job 1 took it, and it is kept for"), "{out}{err}");
    let purge = |words: &[&str]| ok(&cluster, &[&["purge", "--yes"], words].concat());
    assert_eq!(purge(&["q", "--state", "ready"]), "removed 1000 jobs of q\n");
    assert_eq!(push("q", "1001").1, "0\n");
    assert_eq!(purge(&["q"]), "removed 0 jobs of q, and freed 1001 keys\n");
    assert_eq!(push("q", "1001").1, "1002\n");
    assert_eq!(purge(&["kept"]), "removed 1000 jobs of kept\n");
    assert_eq!(push("kept", "1").1, "0\n");
}
