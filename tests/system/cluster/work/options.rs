//! The commands for options, policies, pipelines and schedules.

use serde_json::json;

use super::*;
use crate::tool::words;

/// Text that would clear a terminal and reverse a line.
const HOSTILE: &str = "a\x1b[2J\u{202e}b";

#[tokio::test]
async fn options_reach_the_item_and_its_job() {
    let cluster = Cluster::start(1).await;
    let send = "send q x --group g --key k --priority -3 --ttl 1h --delay 2h";
    assert_eq!(ok(&cluster, &words(send)), "1\n");
    let why = "skipped: the key k is taken in q\n  job 1 holds it\n";
    let skipped = (0, "0\n".to_owned(), why.to_owned());
    assert_eq!(run(&cluster, &words("send q y --key k")), skipped);
    let item = &json(&cluster, &words("peek q --key k"))[0];
    assert_eq!(
        json!([item["state"], item["group"], item["key"], item["priority"], item["body"]]),
        json!(["delayed", "g", "k", -3, "x"])
    );
    let time = |key: &str| item[key].as_u64().unwrap() - item["push_time_ms"].as_u64().unwrap();
    assert_eq!((time("due_time_ms"), time("expire_time_ms")), (7_200_000, 10_800_000));
    assert_eq!(ok(&cluster, &words("purge q --key k")), "removed 1 job of q\n");
    let (exit, _, said) = run(&cluster, &words("peek q --id 1"));
    assert!(exit == 1 && said.contains("ITEM_NOT_FOUND"), "{said}");

    ok(&cluster, &words("send q x --group g --key k --priority 2 --at 2020-01-01T01:00:00+01:00"));
    ok(&cluster, &words("send q y --priority -1 --group h"));
    let script = r#"echo "$FTQUEUE_ITEM_GROUP ${FTQUEUE_ITEM_KEY-none} $FTQUEUE_ITEM_PRIORITY ${FTQUEUE_ITEM_DUE_TIME-none}"
        "$0" peek q --id "$FTQUEUE_ITEM_ID" | grep -o 'worker .*[^ ]'"#;
    until("both are ready", || peek(&cluster).iter().all(|item| item["state"] == "ready"));
    let path = format!("PATH={}; {script}", std::env::var("PATH").unwrap());
    let worker = Running::work(&cluster, &words("q --worker ada"), &path);
    for line in ["g k 2 2020-01-01T00:00:00Z", "worker ada", "h none -1 none", "worker ada"] {
        worker.says(line);
    }
}

#[tokio::test]
async fn a_policy_is_set_shown_and_reset() {
    let cluster = Cluster::start(1).await;
    let set = "set q --create --max-items 1 --max-bytes 2KiB --max-leased 3 --max-leased-per-group 4 --rate 5/m \
        --retry-delay 6s --max-retry-delay 7m --retry-jitter --keep-keys 8h --key-window 12h --keep-dead 9d --max-age 10d --max-idle 11d";
    let all = "q: lease 1m, 20 attempts, at most 1 job, at most 2.0 KiB, 3 at a time, 4 at a time per group, rate 5/m, \
        retries after 6s to 7m with jitter, keys kept for 8h, key window 12h, dead jobs kept for 9d, jobs removed after 10d, deleted if idle for 11d\n";
    assert_eq!(said(&cluster, set).0, all);
    assert_eq!(ok(&cluster, &words("set q")), all);
    ok(&cluster, &words("send q abc"));
    let queue = &json(&cluster, &["queues"])[0];
    let policy = json!({
        "max_items": 1, "max_bytes": 2_048, "max_leased": 3, "max_leased_per_group": 4, "max_per_hour": 300,
        "retry_delay_ms": 6_000, "max_retry_delay_ms": 420_000, "retry_jitter": true,
        "keep_keys_ms": 28_800_000, "keep_dead_ms": 777_600_000, "max_age_ms": 864_000_000, "max_idle_ms": 950_400_000,
        "key_window_ms": 43_200_000,
    });
    assert_eq!((&queue["policy"], &queue["bytes"]), (&policy, &json!(3)));

    let import = words("send q more --client import --number 1");
    let (exit, _, said) = run(&cluster, &import);
    assert!(exit == 1 && said.contains("QUEUE_AT_LIMIT"), "{said}");
    let reset = "set q --max-items 0 --max-bytes 0 --max-leased 0 --max-leased-per-group 1 --rate 0 \
        --retry-delay 1s --max-retry-delay 10m --no-retry-jitter --keep-keys 0s --key-window 0s --keep-dead 0s --max-age 0s --max-idle 0s";
    assert_eq!(super::said(&cluster, reset).0, "q: lease 1m, 20 attempts\n");
    assert_eq!(ok(&cluster, &import), "2\n");
}

#[tokio::test]
async fn annotations_and_a_dead_queue_are_set_shown_and_removed() {
    let cluster = with_items(0).await;
    let set = |flags: &str| ok(&cluster, &words(&format!("set a --create {flags}")));
    let shown =
        "a: lease 1m, 20 attempts, dead-letter queue q\n  owner = ada\n  raw = a=\\u{1b}[2J\n";
    assert_eq!(set("--dead-queue q --annotation owner=ada --annotation raw=a=\x1b[2J"), shown);
    let queue = json(&cluster, &["set", "a"]).remove(0);
    assert_eq!(queue["annotations"], json!({ "owner": "ada", "raw": "a=\x1b[2J" }));
    assert_eq!(queue["policy"]["dead_queue"], "q");
    let shown = set("--no-dead-queue --remove-annotation raw --annotation b=");
    assert_eq!(shown, "a: lease 1m, 20 attempts\n  b = \n  owner = ada\n");

    let long = |key| format!("--annotation={key}={}", "v".repeat(40_000));
    set(&long("first"));
    let (exit, _, said) = run(&cluster, &["set", "a", &long("second")]);
    assert!(exit == 1 && said.contains("ANNOTATIONS_FULL"), "{said}");
}

#[tokio::test]
async fn bad_flags_are_named_and_change_nothing() {
    let cluster = with_items(1).await;
    let before = queues(&cluster);
    for (line, expected, named) in [
        ("send q x --priority 10", 2, "--priority"),
        ("publish order.* x", 2, "a topic has no *"),
        ("publish order x --batch 0", 2, "--batch"),
        ("subscribe new *.paid", 2, "only at the end"),
        ("send q x --delay 5", 2, "--delay"),
        ("send q x --delay 5m --at 2020-01-01T00:00:00Z", 2, "--at"),
        ("send q x --at 2020-01-01T00:00:00", 2, "offset"),
        ("send q x --at 2999-01-01T00:00:00Z", 1, "due_time"),
        ("send q x --ttl 0s", 2, "--ttl"),
        ("send q x --key=", 2, "--key"),
        ("send q x --group=", 2, "--group"),
        ("send q x y --key k", 2, "--key"),
        ("send q --lines --key k", 2, "--key"),
        ("set q --max-attempts 3 --rate 10", 2, "--rate"),
        ("set q --max-attempts 3 --retry-delay 13h", 1, "retry_delay"),
        ("purge q --key=", 2, "--key"),
        ("purge q --id 1 --state ready", 2, "--state"),
        ("schedule set new s daily", 1, "cron"),
    ] {
        let (exit, out, said) = run(&cluster, &words(line));
        assert!(
            exit == expected && out.is_empty() && said.contains(named),
            "{line}: {exit} {said}"
        );
    }
    assert_eq!(queues(&cluster), before);
}

#[tokio::test]
async fn the_line_that_repeats_a_send_has_its_options() {
    let mut cluster = with_items(0).await;
    cluster.replicas[0].kill().await;
    let send = "send q x --client me --number 1 --timeout 200ms --group=-g --key k --priority -3 --ttl 90s --delay 1.5s";
    let (exit, _, said) = run(&cluster, &words(send));
    let line = said.lines().find_map(|line| line.strip_prefix("  repeat   ")).expect(&said);
    cluster.start_all();
    assert!(exit == 5 && cluster.all_serve().await);
    assert!(shell(&cluster, line).output().unwrap().status.success(), "{line}");
    let (exit, _, said) = run(&cluster, &words(&send.replace("200ms", "30s")));
    assert!(exit == 0 && said.starts_with("duplicate: 1 job"), "{line}: {said}");
}

#[tokio::test]
async fn the_text_of_users_stays_text() {
    let cluster = Cluster::start(1).await;
    let options = ["--group", HOSTILE, "--key", HOSTILE];
    let send = [&["send", "q", "x"][..], &options].concat();
    ok(&cluster, &send);
    let mut printed = vec![run(&cluster, &send).2];
    let set = [&["schedule", "set", "q", HOSTILE, "0 0 1 1 *", HOSTILE][..], &options].concat();
    for line in [
        &["receive", "q", "--worker", HOSTILE, "--json"][..],
        &["peek", "q"],
        &["peek", "q", "--key", HOSTILE, "--json"],
        &set,
        &["schedule", "list", "q"],
        &["schedule", "list", "q", "--json"],
        &["schedule", "delete", "q", HOSTILE],
    ] {
        printed.push(ok(&cluster, line));
    }
    for text in printed {
        assert!(text.contains("[2J") && !text.contains(['\x1b', '\u{202e}']), "{text:?}");
    }
}

#[tokio::test]
async fn schedules_are_set_listed_and_deleted() {
    let cluster = Cluster::start(1).await;
    let options = words("body --time-zone Asia/Tokyo --key k --ttl 1h --header a=b");
    let set = [&["schedule", "set", "q", "yearly", "0 0 1 1 *"][..], &options].concat();
    let said = ok(&cluster, &set);
    assert!(
        said.starts_with("yearly of q: next 2") && said.matches("-01-01 00:00 JST\n").count() == 3,
        "{said}"
    );
    let mut listed = json(&cluster, &words("schedule list q"));
    let next = listed[0].as_object_mut().unwrap().remove("next_time_ms").unwrap();
    assert_eq!(next.as_u64().unwrap() % 86_400_000, 15 * 3_600_000);
    let expected = json!({
        "queue": "q", "name": "yearly", "cron": "0 0 1 1 *", "time_zone": "Asia/Tokyo", "ttl_ms": 3_600_000,
        "key": "k", "priority": 0, "headers": { "a": "b" }, "body": "body",
    });
    assert_eq!(listed, [expected]);
    // An empty variable is not set, for the commands of a command too.
    let mut list = command(&cluster, &words("schedule list q"));
    assert!(list.env("FTQUEUE_TIMEOUT", "").output().unwrap().status.success());

    let (exit, _, said) = run(&cluster, &words("delete q"));
    assert!(exit == 2 && said.starts_with("Delete q, its schedule and its 0 jobs"), "{said}");
    assert_eq!(ok(&cluster, &words("schedule delete q yaerly")), "q has no schedule yaerly\n");
    assert_eq!(
        ok(&cluster, &words("schedule delete q yearly")),
        "deleted the schedule yearly of q\n"
    );
    assert!(json(&cluster, &words("schedule list q")).is_empty());
}

#[tokio::test]
async fn only_the_whole_output_of_a_job_that_succeeded_goes_on() {
    let cluster = with_items(0).await;
    said(&cluster, "set q --max-attempts 1");
    let send =
        "send q bytes silent failing longest endless filtered --group g --priority 2 --header a=b";
    ok(&cluster, &words(send));
    let script = r#"case $(cat) in
        bytes) printf '\377\n' ;;
        failing) echo half; exit 3 ;;
        longest) head -c 1048576 /dev/zero | tr '\0' x ;;
        endless) yes ;;
        filtered) (sleep 0.3; printf late) & printf 'early ' ;;
    esac"#;
    let worker = Running::work(&cluster, &words("q --then next"), script);
    until("all have ended", || peek(&cluster).iter().all(|item| item["state"] == "dead"));
    assert!(worker.out.try_recv().is_err());
    let errors: Vec<_> = peek(&cluster).iter().map(|item| item["last_error"].to_string()).collect();
    assert!(errors.len() == 2 && errors[0].contains("exit code 3"), "{errors:?}");
    assert!(errors[1].contains("its output has more than 1048576 bytes"), "{errors:?}");
    let next = json(&cluster, &words("peek next"));
    assert_eq!(next.len(), 3);
    assert_eq!(
        json!([next[0]["body_base64"], next[0]["group"], next[0]["priority"], next[0]["headers"]]),
        json!(["/wo=", "g", 2, { "a": "b" }])
    );
    assert_eq!(next[1]["body"].as_str().unwrap().len(), 1 << 20);
    assert_eq!(next[2]["body"], "early late");
}

#[tokio::test]
async fn a_worker_keeps_its_lease_while_the_next_queue_is_full() {
    let cluster = with_items(3).await;
    ok(&cluster, &words("set next --create --max-items 1"));
    let worker = Running::work(&cluster, &words("q --then next --lease 3s"), "cat");
    worker.complains("the output of job 2 of q waits for room");
    // A lease that began later, and is longer, has ended.
    ok(&cluster, &words("send clock x"));
    ok(&cluster, &words("receive clock --lease 4s"));
    until("time has passed", || json(&cluster, &words("peek clock"))[0]["state"] != "leased");
    let held = &peek(&cluster)[0];
    assert_eq!(json!([held["id"], held["state"], held["attempts"]]), json!([2, "leased", 1]));

    ok(&cluster, &words("purge next --id 1"));
    worker.complains("the output of job 3 of q waits for room");
    assert_eq!(worker.end(Signal::TERM), Some(0));
    assert!(peek(&cluster).is_empty(), "a stopping worker's follow-up exceeds the limit");
    let next = json(&cluster, &words("peek next"));
    assert_eq!(Vec::from_iter(next.iter().map(|it| &it["body"])), ["2", "3"]);
}

#[tokio::test]
async fn a_restore_keeps_options_policies_kept_keys_and_schedules() {
    let (old, folder) = (Cluster::start(1).await, tempfile::tempdir().unwrap());
    for line in [
        "set q --create --keep-keys 1d --max-items 9 --rate 100/s --retry-delay 5s --keep-dead 1h",
        "send q done --key once",
        "send q later --delay 1h --ttl 1h --key later --group g --priority 4",
    ] {
        ok(&old, &words(line));
    }
    let lease = json(&old, &words("receive q"))[0]["lease"].to_string();
    ok(&old, &["ack", &lease]);
    ok(&old, &words("send q held blocked --group h"));
    ok(&old, &words("receive q --lease 1h --worker ada"));
    let schedule = ["schedule", "set", "q", "s", "0 0 1 1 *", "x", "--time-zone", "Asia/Tokyo"];
    ok(&old, &[&schedule[..], &words("--key s --ttl 1m")].concat());

    let mut new = Cluster::start_some(1, &[]);
    let (file, data) = (folder.path().join("backup"), new.replicas[0].data.clone());
    let (file, data) = (file.to_str().unwrap(), data.to_str().unwrap());
    ok(&old, &["backup", file]);
    ok(&old, &["restore", file, "--id", "0", "--data", data, "--cluster-name", "after"]);
    new.start_all_with(&[("FTQUEUE_CLUSTER_NAME", "after")]);
    assert!(new.all_serve().await);
    crate::tool::resume_restored(&new);
    let contents = |cluster: &Cluster| {
        let mut items = peek(cluster);
        items.iter_mut().for_each(|item| item["time_left_ms"] = Value::Null);
        (json(cluster, &words("set q")), items, json(cluster, &words("schedule list q")))
    };
    assert_eq!(contents(&new), contents(&old));
    for key in ["once", "later"] {
        assert_eq!(json(&new, &["send", "q", "x", "--key", key])[0]["ids"], json!([0]));
    }
    assert_eq!(ok(&new, &words("receive q")), "", "one is delayed, and one waits for its group");
}
