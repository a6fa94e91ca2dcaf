//! Overrides, bursts, and what `set` says of surprising limits.

use ftqueue::{QueueUpdate, ReceiveOptions, Release};

use super::*;

#[tokio::test]
async fn an_override_outlasts_a_starting_worker_until_it_is_cleared() {
    let (cluster, client) = start().await;
    let declare = async |most| {
        let declared = QueueUpdate::default().max_leased(most).max_per_hour(3_600);
        client.update_queue("q", declared).await.unwrap().answer
    };
    declare(10).await;
    let set = ok(&cluster, &words("set q --max-leased 2 --rate 5/day --override"));
    has(
        &set,
        &[
            "2 at a time",
            "\n  override max-leased = 2 (once cleared: 10)",
            "rate = 5/d (once cleared: 1/s)",
        ],
    );

    let queue = declare(12).await;
    let beneath = queue.overrides().unwrap();
    assert_eq!((queue.policy().max_leased, beneath.policy.max_leased), (2, 12));
    has(&ok(&cluster, &["queues"]), &["\nq: override max-leased = 2 (once cleared: 12)\n"]);
    for shown in [record(&cluster, "queues"), record(&cluster, "set q")] {
        let (held, overrides) = (&shown["policy"]["max_leased"], &shown["overrides"]);
        assert_eq!(
            json!([held, overrides["settings"], overrides["policy"]["max_leased"]]),
            json!([2, ["max_leased", "rate"], 12])
        );
    }
    tells(
        &cluster,
        "set q --max-leased 7",
        0,
        &["hides this change", "set q --clear-override max-leased"],
    );

    let set = ok(&cluster, &words("set q --clear-override max-leased"));
    assert_eq!(
        set,
        "q: lease 1m, 20 attempts, 7 at a time, rate 5/d\n  override rate = 5/d (once cleared: 1/s)\n"
    );
    let set = ok(&cluster, &words("set q --clear-overrides"));
    assert_eq!(set, "q: lease 1m, 20 attempts, 7 at a time, rate 1/s\n");
}

#[tokio::test]
async fn each_setting_can_be_overridden_and_is_shown_by_its_flag() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["set d --create"]);
    let plain = ok(&cluster, &words("set q --create"));
    let flags = "lease=5m max-attempts=3 max-items=9 max-bytes=1KiB max-leased=2 max-leased-per-group=1 rate=5/s rate-per-group=2/d \
        exempt-wakes keep-arguments retry-delay=2s max-retry-delay=1h retry-jitter keep-keys=1d key-window=2d \
        dead-queue=d keep-dead=3d max-age=4d max-idle=5d";
    for flag in flags.split(' ') {
        let (name, value) = flag.split_once('=').unwrap_or((flag, "on"));
        let set = said(&cluster, &format!("set q --{flag} --override")).0;
        has(&set, &[&format!("override {name} = {} (once", value.replace("KiB", ".0 KiB"))]);
        tells(&cluster, &format!("set q --clear-override {name}"), 0, &[]);
        assert_eq!(ok(&cluster, &words("set q")), plain, "{flag}");
    }
    tells(&cluster, "set q --override", 2, &["needs a setting"]);
    tells(&cluster, "set q --override --annotation a=b", 2, &["cannot be used with"]);
    tells(&cluster, "set q --clear-override leased", 2, &["such as max-leased"]);
}

#[tokio::test]
async fn a_setting_that_no_app_declares_becomes_no_override() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["set q --create --max-leased 10"]);
    assert_eq!(
        tells(&cluster, "set q --max-leased 2", 0, &[]),
        "q: lease 1m, 20 attempts, 2 at a time\n"
    );
}

#[tokio::test]
async fn a_resume_that_an_override_hides_fails_with_the_cure() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set q --create", "pause q --override"]);
    // As a starting worker would.
    client.update_queue("q", QueueUpdate::default().paused(false)).await.unwrap();
    assert_eq!(tells(&cluster, "resume q", 1, &["set q --clear-override paused"]), "");
    assert_eq!(record(&cluster, "set q --clear-override paused")["paused"], false);
}

#[tokio::test]
async fn a_burst_starts_jobs_at_once_and_no_more() {
    let (cluster, client) = start().await;
    for (queue, flags, shown) in [
        ("a", "--rate 500/day --burst 3", "rate 500/d (burst 3)"),
        ("b", "--rate 6/hour --burst 3", "rate 6/h (burst 3)"),
        ("c", "--rate-per-group 9/day --burst-per-group 3", "rate 9/d (burst 3) per group"),
    ] {
        has(
            &said(&cluster, &format!("set {queue} --create --max-leased-per-group 0 {flags}")).0,
            &[shown],
        );
        quietly(&cluster, &[&format!("send {queue} --group g 1 2 3 4 5")]);
        take(&client, queue, "w", 3).await;
        let at_once = ReceiveOptions::default().wait(std::time::Duration::ZERO);
        assert_eq!(client.receive_jobs(&[queue], at_once).await.unwrap().answer.jobs, []);
    }
    assert_eq!(record(&cluster, "set a")["policy"]["rate"]["burst"], 3);
    tells(&cluster, "set a --burst 3", 2, &["--rate"]);
}

#[tokio::test]
async fn a_task_gets_more_attempts_than_the_default_unless_a_limit_was_set() {
    let (cluster, client) = start().await;
    let note = ["if a task's code has lower max attempts"];
    let set = tells(&cluster, "set q --create --task-attempts mail=25 --keep-arguments", 0, &note);
    assert_eq!(set, "q: lease 1m, 20 attempts, arguments kept\n  max attempts of mail: 25\n");
    quietly(&cluster, &["send q x --header task=mail"]);
    for _ in 0..25 {
        let held = leases(&take(&client, "q", "w", 1).await);
        client
            .release(&held, Release::failed("no").delay(std::time::Duration::ZERO))
            .await
            .unwrap();
    }
    assert_eq!(record(&cluster, "peek q --state dead")["attempts"], 25);
    tells(
        &cluster,
        "set q --max-attempts 20 --task-attempts mail=30",
        0,
        &["raise --max-attempts to 30"],
    );
    tells(&cluster, "set q --create --default-attempts --task-attempts mail=30", 0, &note);
    assert_eq!(record(&cluster, "set q")["task_attempts"], json!({ "mail": 30 }));
    assert_eq!(record(&cluster, "set q --task-attempts mail=0")["task_attempts"], Value::Null);
}

#[tokio::test]
async fn limits_of_groups_say_what_they_do_to_order_and_speed() {
    let (cluster, _) = start().await;
    tells(
        &cluster,
        "set a --create --max-leased-per-group 2",
        0,
        &["lose their order", "--max-leased-per-group 1"],
    );
    tells(
        &cluster,
        "set b --create --rate-per-group 9/s",
        0,
        &["one job at a time", "raise --max-leased-per-group"],
    );
    quietly(
        &cluster,
        &[
            "set a --create --rate-per-group 9/s",
            "set c --create --rate-per-group 9/s --max-leased-per-group 1",
        ],
    );
}

#[tokio::test]
async fn a_new_rate_keeps_its_burst() {
    let (cluster, _) = start().await;
    said(
        &cluster,
        "set q --create --rate 500/day --burst 100 --rate-per-group 9/h --burst-per-group 3",
    );
    for (flags, shown) in [
        ("--rate 600/day --rate-per-group 8/h", "rate 600/d (burst 100), rate 8/h (burst 3) per"),
        ("--rate 5/h --override", "rate = 5/h (burst 5) (once cleared: 600/d (burst 100))"),
        ("--rate 700/day", "rate = 5/h (burst 5) (once cleared: 700/d (burst 100))"),
        ("--clear-overrides --rate 800/day --burst 0", "rate 800/d, rate 8/h (burst 3) per group"),
    ] {
        has(&said(&cluster, &format!("set q {flags}")).0, &[shown]);
    }
}
