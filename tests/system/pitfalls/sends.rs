//! Jobs that are sent, but would never run; and the scopes of keys.

use std::time::Duration;

use ftqueue::{Commit, NewJob, Target};

use super::*;

#[tokio::test]
async fn a_send_that_creates_a_queue_names_the_one_that_it_can_have_meant() {
    let (cluster, _) = start().await;
    quietly(
        &cluster,
        &[
            "send invoices x",
            "send shard-1 x",
            "send shard-2 x",
            "send mail.eu x",
            "send mail.ru x",
            "send voices x",
        ],
    );
    tells(
        &cluster,
        "send invocies y",
        0,
        &["created the queue invocies", "`ftqueue move invocies --to invoices`"],
    );
    tells(&cluster, "send Invoices y", 0, &["did you mean invoices?"]);
    quietly(&cluster, &["send invocies z", "move invocies --to invoices"]);
    assert_eq!(bodies(&cluster, "invoices"), json!(["x", "y", "z"]));
}

#[tokio::test]
async fn a_replace_that_is_skipped_says_that_the_holder_lacks_it() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["send q old --key k"]);
    let out = tells(
        &cluster,
        "send q new --key k --replace",
        0,
        &["job 1 holds it", "give both jobs that flag"],
    );
    assert_eq!(out, "0\n");
}

#[tokio::test]
async fn a_delay_beyond_the_max_age_is_refused() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set q --create --max-age 1h", "send q x --delay 59m"]);
    tells(
        &cluster,
        "send q x --delay 2h",
        1,
        &["removes its jobs after 1h", "`ftqueue set q --max-age`"],
    );
    tells(&cluster, "send q x --delay 2m --max-age 1m", 2, &["removed before it is due", "--ttl"]);
    tells(&cluster, "send q x --delay 2h --json", 1, &["nothing was sent"]);
    let minute = Duration::from_secs(60);
    let job = NewJob::task("t", json!({})).delay(2 * minute).max_age(minute);
    for error in [
        client.send_jobs("q", [job.clone()]).await.unwrap_err(),
        client.publish("t", [job.clone()]).await.unwrap_err(),
        client.commit(Commit::default().send("q", [job])).await.unwrap_err(),
    ] {
        has(error.message(), &["removed before it is due"]);
    }
    assert_eq!(bodies(&cluster, "q"), json!(["x"]));
}

#[tokio::test]
async fn the_wildcard_of_another_broker_is_refused() {
    let (cluster, _) = start().await;
    tells(&cluster, "subscribe q order.#", 2, &["Did you mean 'order.*'?"]);
    assert_eq!(json(&cluster, &["subscriptions"]), [""; 0]);
}

#[tokio::test]
async fn a_job_is_removed_at_its_own_max_age() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["send q stays --max-age 1h", "send q goes --max-age 1s"]);
    let job = record(&cluster, "peek q");
    assert_eq!(job["remove_time_ms"], job["push_time_ms"].as_u64().unwrap() + 3_600_000);
    has(&ok(&cluster, &words("peek q")), &["removed 2"]);
    until("it is removed", || bodies(&cluster, "q") == json!(["stays"]));
}

#[tokio::test]
async fn keys_of_different_scopes_do_not_skip_each_other() {
    let (cluster, client) = start().await;
    quietly(
        &cluster,
        &["send q a --key 7 --key-scope a", "subscribe q t", "publish t b --key 7 --key-scope b"],
    );
    tells(&cluster, "send q again --key 7 --key-scope a", 0, &["skipped"]);
    ok(&cluster, &["schedule", "set", "q", "s", "@yearly", "c", "--key", "7", "--key-scope", "c"]);
    quietly(&cluster, &["schedule fire q s"]);
    assert_eq!(bodies(&cluster, "q"), json!(["a", "b", "c"]));
    assert_eq!(record(&cluster, "schedule list")["key_scope"], "c");
    assert_eq!(record(&cluster, "peek q")["key_scope"], "a");
    has(&ok(&cluster, &words("peek q")), &["key scope b"]);

    let found =
        client.get_job("q", Target::ScopedKey { key: "7", scope: "b" }).await.unwrap().answer;
    assert_eq!((found.id, found.key_scope()), (2, Some("b")));
    assert_eq!(record(&cluster, "signal q --key 7 --key-scope a go")["id"], 1);
}

#[tokio::test]
async fn a_key_can_be_freed_for_one_task() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["set q --create --key-window 1d"]);
    for task in ["a", "b", "c"] {
        quietly(&cluster, &[&format!("send q x --key 7 --key-scope {task}")]);
    }
    quietly(&cluster, &["key q 7 --task a --free"]);
    let is_taken = |task| record(&cluster, &format!("key q 7 --task {task}"))["taken"] == true;
    assert_eq!(["a", "b", "c"].map(is_taken), [false, true, true]);

    let mistyped = tells(&cluster, "key q 7 --task bb --free", 0, &["check the name"]);
    has(&mistyped, &["is not taken by bb, but by another task"]);
    assert_eq!(record(&cluster, "key q 7 --task bb")["taken_in_other_scope"], true);
    assert_eq!(ok(&cluster, &words("key q 8 --task b")), "the key 8 of q is free\n");
    tells(&cluster, "key q 7 --free", 2, &["--task frees that of one", "pass --yes"]);
    assert_eq!(["a", "b", "c"].map(is_taken), [false, true, true]);
    has(&ok(&cluster, &words("key q 7 --free --yes")), &["for all 2 tasks"]);
    // A key without a scope is the same for all, so there is nothing to ask.
    quietly(&cluster, &["send q x --key 7", "key q 7 --free"]);
}

/// That is how 0.6.0 sent it.
#[tokio::test]
async fn a_named_send_with_options_repeats_a_commit() {
    let (cluster, client) = start().await;
    let name = ftqueue::RequestName { client: "c".into(), number: 1 };
    let commit = Commit::default().send("q", [NewJob::from("x").key("z")]);
    client.named(name).commit(commit).await.unwrap();
    assert_eq!(record(&cluster, "send q x --key z --client c --number 1")["duplicate"], true);
}
