//! Leases while a worker's log stalls, the worker is paused, or the cluster is away.

use super::*;

#[tokio::test]
async fn renewals_and_signals_do_not_wait_for_the_log() {
    let cluster = with_items(1).await;
    let (_unread, log) = std::io::pipe().unwrap();
    let mut work =
        command(&cluster, &["work", "q", "--lease", "3s", "--", "sh", "-c", "echo $$; yes >&2"]);
    work.stderr(log);
    let worker = Running::start(work);
    let job = worker.line();
    // A longer lease that begins later measures the time as the replica does.
    ok(&cluster, &["send", "clock", "tick"]);
    ok(&cluster, &["receive", "clock", "--lease", "4s"]);
    assert_ne!(ok(&cluster, &["receive", "clock", "--wait", "30s"]), "");
    let item = &peek(&cluster)[0];
    assert!(item["state"] == "leased" && item["attempts"] == 1, "{item}");
    worker.signal(Signal::INT);
    assert_eq!(worker.end(Signal::TERM), Some(0));
    assert!(!runs(&job));
}

#[tokio::test]
async fn a_log_that_stalls_loses_nothing_of_a_job() {
    let cluster = with_items(1).await;
    said(&cluster, "set q --max-attempts 1");
    let (unread, log) = std::io::pipe().unwrap();
    let mut work = command(&cluster, &["work", "q", "--", "sh", "-c", "seq 50000 >&2; exit 1"]);
    work.stderr(log);
    let _worker = Running::start(work);
    until("it has failed", || peek(&cluster)[0]["state"] == "dead");
    let error = peek(&cluster)[0]["last_error"].as_str().unwrap().to_owned();
    assert!(error.starts_with("exit code 1: 49") && error.ends_with("\n50000"), "{error}");
    // The worker's own line can come in the middle of one of the job's.
    let log = lines(unread);
    (0..50_001).for_each(|_| drop(log.recv_timeout(LIMIT).unwrap()));
}

#[tokio::test]
async fn a_paused_worker_starts_no_job_that_another_has_finished() {
    let cluster = with_items(0).await;
    let worker = Running::work(&cluster, &["q", "--lease", "1s"], "cat; echo");
    // Between the pauses below it hardly runs, so a slow start would never end.
    until("the worker asks", || !json(&cluster, &["workers"]).is_empty());
    // It must be paused while its call waits at the replica, and only a leased item shows that.
    until("the paused worker gets an item", || {
        worker.signal(Signal::STOP);
        ok(&cluster, &["send", "q", "stale"]);
        let item = &json(&cluster, &["receive", "q", "--wait", "30s"])[0];
        ok(&cluster, &["ack", &item["lease"].to_string()]);
        worker.signal(Signal::CONT);
        item["attempts"] == 2
    });
    ok(&cluster, &["send", "q", "fresh"]);
    worker.says("fresh");
    worker.complains("no longer counts");
}

#[tokio::test]
async fn a_worker_that_cannot_renew_says_so_and_can_stop_the_job() {
    let cluster = with_items(2).await;
    let start = |stops| {
        let mut work = command(
            &cluster,
            &["work", "q", "--lease", "3s", "--", "sh", "-c", "echo $$; exec sleep 100"],
        );
        work.env("FTQUEUE_STOP_UNRENEWED", stops);
        let worker = Running::start(work);
        (worker.line(), worker)
    };
    let ((kept, patient), (stopped, strict)) = (start("no"), start("yes"));
    cluster.replicas[0].signal(Signal::STOP);
    patient.complains("cannot renew the lease of job 1 of q");
    strict.complains("stopping it");
    until("the job is stopped", || !runs(&stopped));
    assert!(runs(&kept));
}

/// `setpriv` and `prlimit` are Linux's.
#[cfg(linux_calls)]
#[tokio::test]
async fn a_worker_that_can_start_no_thread_still_reconnects() {
    let mut cluster = with_items(1).await;
    // Root has no limit of processes. Another user may not be able to search the folders above the program.
    let is_root = rustix::process::geteuid().is_root();
    let user = if is_root { "setpriv --reuid 65534 --regid 65534 --clear-groups" } else { "" };
    let script = format!(
        r#"cd "${{0%/*}}"; exec {user} "./${{0##*/}}" work q --parallel 2 --endpoints localhost:{} \
            -- sh -c 'echo begun; exec sleep 100'"#,
        cluster.replicas[0].grpc.port()
    );
    let worker = Running::start(shell(&cluster, &script));
    worker.says("begun");
    // By default, tokio ends a thread that has been idle for 10 s.
    thread::sleep(Duration::from_secs(11));
    let limit = format!("{user} prlimit --nproc=1 --pid {}", worker.child.id());
    assert!(shell(&cluster, &limit).status().unwrap().success());
    cluster.kill_all().await;
    cluster.start_all();
    assert!(cluster.all_serve().await);
    ok(&cluster, &["send", "q", "second"]);
    worker.complains("a job cannot start now");
}
