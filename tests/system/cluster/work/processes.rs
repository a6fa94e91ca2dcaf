//! The processes of a job, and the signals that end a worker.

use super::*;

/// Prints the ids of three processes that ignore SIGTERM. The first is in the job's process group, and the others have left it.
/// The last one is an orphan, where the system lets those be found.
fn family() -> String {
    let child = r#"sh -c 'trap "" TERM; echo $$; exec sleep 100'"#;
    let leaver = format!("perl -MPOSIX -e 'setsid; exec @ARGV' {child} &");
    let orphan = if cfg!(linux_calls) { format!("({leaver});") } else { leaver.clone() };
    format!("trap 'echo cleaned up; exit 0' TERM; {child} & {leaver} {orphan} wait")
}

#[tokio::test]
async fn a_stopped_job_takes_its_descendants_along() {
    for cause in ["kill -9", "second signal", "lost lease"] {
        let cluster = with_items(1).await;
        let words = ["work", "q", "--lease", "6s", "--", "sh", "-c", &family()];
        let mut work = command(&cluster, &words);
        work.env("FTQUEUE_GRACE_PERIOD", "1h");
        let mut worker = Running::start(work);
        let family = [(); 3].map(|()| worker.line());
        match cause {
            "kill -9" => worker.signal(Signal::KILL),
            "lost lease" => drop(ok(&cluster, &["purge", "q", "--yes"])),
            _ => {
                worker.signal(Signal::TERM);
                worker.complains("finishing");
                worker.signal(Signal::TERM);
            }
        }
        if cause == "second signal" {
            worker.says("cleaned up");
            assert!(family.iter().all(|process| runs(process)), "they had no grace period");
            assert_eq!(peek(&cluster)[0]["state"], "leased", "a retry could overlap");
            worker.signal(Signal::TERM);
            assert_eq!(worker.exit_code(), Some(0));
            assert!(!family.iter().any(|process| runs(process)));
            assert_eq!(peek(&cluster)[0]["last_error"], "the worker was stopped");
        } else {
            until(&format!("{cause} ends them"), || !family.iter().any(|process| runs(process)));
            worker.says("cleaned up");
        }
    }
}

#[tokio::test]
async fn the_descendants_of_a_killed_job_end_before_its_retry() {
    let cluster = with_items(1).await;
    // Only Linux finds an orphan that has left the process group.
    let leaver = if cfg!(linux_calls) { "setsid" } else { "" };
    let script = format!(
        "[ $FTQUEUE_ITEM_ATTEMPT = 1 ] || exec echo retry
        trap '' TERM; {leaver} sleep 100 & echo $!; sleep 100 & echo $!; kill -9 $$"
    );
    let worker = Running::work(&cluster, &["q", "--grace-period", "100ms"], &script);
    let children = [(); 2].map(|()| worker.line());
    worker.says("retry");
    assert!(!children.iter().any(|process| runs(process)));
    worker.complains("killed by signal 9");
}

#[tokio::test]
async fn a_job_that_hangs_fails_at_the_time_limit_and_others_go_on() {
    let cluster = with_items(2).await;
    said(&cluster, "set q --max-attempts 1");
    let script = "trap '' TERM; echo $$; [ $(cat) = 2 ] || { echo stuck >&2; sleep 100; }";
    let worker =
        Running::work(&cluster, &["q", "--time-limit", "2s", "--grace-period", "100ms"], script);
    let hanging = worker.line();
    worker.line();
    assert!(!runs(&hanging));
    assert_eq!(peek(&cluster)[0]["last_error"], "stopped at the time limit of 2s: stuck");
}

#[tokio::test]
async fn a_job_ends_with_its_guard_and_the_worker_goes_on() {
    let cluster = with_items(2).await;
    // The guard passes on standard error only after it has told the worker of the job.
    let worker = Running::work(&cluster, &["q"], "echo $$; echo $PPID; echo begun >&2; sleep 100");
    let (job, guard) = (worker.line(), worker.line());
    worker.complains("begun");
    kill_process(Pid::from_raw(guard.parse().unwrap()).unwrap(), Signal::KILL).unwrap();
    worker.line();
    assert!(!runs(&job));
    assert_eq!(peek(&cluster)[0]["last_error"], "its guard process was killed");
}

#[tokio::test]
async fn the_child_of_a_finished_job_outlives_the_next_job_and_the_worker() {
    let cluster = with_items(2).await;
    let gate = tempfile::NamedTempFile::new().unwrap();
    let script = format!(
        "[ $(cat) = 2 ] && echo second && exec sleep 100
        (while [ -e '{}' ]; do sleep 0.1; done; echo late >&2; echo alive) &",
        gate.path().display()
    );
    let mut worker = Running::work(&cluster, &["q"], &script);
    worker.says("second");
    worker.signal(Signal::TERM);
    worker.complains("finishing");
    worker.signal(Signal::TERM);
    assert_eq!(worker.exit_code(), Some(0));
    drop(gate);
    worker.says("alive");
    worker.complains("late");
}

#[tokio::test]
async fn a_hangup_lets_jobs_finish_however_often_it_comes() {
    let cluster = with_items(2).await;
    let gate = tempfile::NamedTempFile::new().unwrap();
    let script =
        format!("echo begun; while [ -e '{}' ]; do sleep 0.1; done", gate.path().display());
    // Under `nohup`, the tests would pass on an ignored SIGHUP.
    let mut heeding = shell(&cluster, r#"exec env --default-signal=HUP "$0" work q -- sh -c "$1""#);
    heeding.arg(script);
    let mut worker = Running::start(heeding);
    worker.says("begun");
    for _ in 0..2 {
        worker.signal(Signal::HUP);
        worker.complains("finishing");
    }
    drop(gate);
    assert_eq!(worker.exit_code(), Some(0));
    let left = peek(&cluster);
    assert!(left.len() == 1 && left[0]["attempts"] == 0, "{left:?}");
}

#[tokio::test]
async fn under_nohup_a_hangup_changes_nothing() {
    let cluster = with_items(3).await;
    let script = r#"exec nohup "$0" work q -- sh -c 'kill -HUP $0 $$; cat; echo' $$"#;
    let worker = Running::start(shell(&cluster, script));
    ["1", "2", "3"].into_iter().for_each(|body| worker.says(body));
}

/// `script` has other arguments elsewhere.
#[cfg(linux_calls)]
#[tokio::test]
async fn a_job_that_reads_the_terminal_fails() {
    let cluster = with_items(1).await;
    let mut terminal =
        shell(&cluster, r#"exec script -qc "exec '$0' work q -- cat /dev/tty" /dev/null"#);
    terminal.stdin(Stdio::piped());
    let mut terminal = Running::start(terminal);
    while !terminal.line().contains("failed, attempt 1: cat: /dev/tty") {}
    // Ctrl-C. Killing the terminal would leave the worker waiting for a cluster that is gone.
    std::io::Write::write_all(terminal.child.stdin.as_mut().unwrap(), b"\x03").unwrap();
    assert_eq!(terminal.exit_code(), Some(0));
}

#[cfg(linux_calls)]
#[tokio::test]
async fn process_one_leaves_no_zombies() {
    let cluster = with_items(2).await;
    let unshare = "unshare --map-root-user --pid --mount-proc --kill-child";
    if !shell(&cluster, &format!("{unshare} true")).output().unwrap().status.success() {
        return eprintln!("skipped: this user cannot make namespaces");
    }
    // The second job ends the orphan of the first. A zombie would still take signals.
    let job = "if [ $(cat) = 1 ]; then sleep 100 2>/dev/null & echo $! > orphan; exit; fi
        while kill $(cat orphan); do sleep 0.1; done; echo reaped";
    let folder = tempfile::tempdir().unwrap();
    let mut first = shell(&cluster, &format!(r#"exec {unshare} "$0" work q -- sh -c '{job}'"#));
    first.current_dir(&folder);
    Running::start(first).says("reaped");
}
