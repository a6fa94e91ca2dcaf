//! Jobs that fail, and workers that cannot work.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use super::*;

fn write_script(path: &Path, text: &str) -> fs::File {
    let mut file = fs::File::options().write(true).create_new(true).mode(0o755).open(path).unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

fn attempts(cluster: &Cluster) -> u64 {
    peek(cluster).iter().map(|item| item["attempts"].as_u64().unwrap()).sum()
}

#[tokio::test]
async fn a_broken_worker_slows_down_if_it_is_asked_to() {
    let cluster = with_items(100).await;
    let begun = Instant::now();
    let worker = Running::work(&cluster, &["q", "--max-backoff", "10s"], "false");
    worker.complains("job 6 of q failed");
    assert!(begun.elapsed() >= Duration::from_millis(500 + 1_000 + 2_000));
    worker.complains("jobs keep failing: pausing for 4s");
    assert_eq!(worker.end(Signal::TERM), Some(0));
}

#[tokio::test]
async fn a_queue_that_fails_does_not_stall_the_others() {
    let cluster = with_items(100).await;
    let script = r#"[ "$FTQUEUE_ITEM_QUEUE" = mail ] && echo "$(cat)""#;
    let worker = Running::work(&cluster, &["q", "mail", "--max-backoff", "10s"], script);
    worker.complains("jobs keep failing");
    // The failing queue comes first, and its items would take a quarter of an hour.
    for body in ["one", "two", "three"] {
        ok(&cluster, &["send", "mail", body]);
        worker.says(body);
    }
    // It is still tried while the other queue is idle.
    worker.complains("jobs keep failing: pausing for 2s");
    assert_eq!(worker.end(Signal::TERM), Some(0));
}

#[tokio::test]
async fn a_worker_ends_when_its_output_is_closed() {
    let cluster = with_items(1).await;
    for (queue, redirection) in [("q", ""), ("q", "2>&1 >/dev/null"), ("idle", "")] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut work = shell(&cluster, &format!(r#"exec "$0" work {queue} -- cat {redirection}"#));
        work.stdout(writer);
        assert_eq!(Running::start(work).exit_code(), Some(3));
    }
    assert_eq!(peek(&cluster)[0]["attempts"], 0);
}

#[tokio::test]
async fn the_last_error_says_how_the_job_ended() {
    let cluster = with_items(1).await;
    let worker = Running::work(&cluster, &["q"], "echo loading >&2; kill -9 $$");
    worker.complains("failed, attempt 1");
    assert_eq!(worker.end(Signal::TERM), Some(0));
    assert_eq!(peek(&cluster)[0]["last_error"], "killed by signal 9 (SIGKILL): loading");
}

#[tokio::test]
async fn a_worker_with_few_descriptors_does_all_jobs() {
    let cluster = with_items(30).await;
    let script = r#"ulimit -Sn 42; exec "$0" work q --parallel 30 -- sh -c 'sleep 0.3; echo $FTQUEUE_ITEM_ATTEMPT'"#;
    let worker = Running::start(shell(&cluster, script));
    (0..30).for_each(|_| worker.says("1"));
    worker.complains("allows only --parallel 10");
    assert_eq!(worker.end(Signal::TERM), Some(0));
}

#[tokio::test]
async fn a_limit_of_file_sizes_is_named_and_costs_no_attempt() {
    let cluster = with_items(0).await;
    ok(&cluster, &["send", "q", &"x".repeat(2_000)]);
    let mut worker = Running::start(shell(&cluster, r#"ulimit -f 1; exec "$0" work q -- true"#));
    worker.complains("ulimit -f");
    assert_eq!((worker.exit_code(), attempts(&cluster)), (Some(3), 0));
}

/// Linux does not run a file that is being written.
#[cfg(linux_calls)]
#[tokio::test]
async fn a_job_that_cannot_start_now_starts_later() {
    let (cluster, folder) = (with_items(1).await, tempfile::tempdir().unwrap());
    let path = folder.path().join("job");
    let open = write_script(&path, "#!/bin/sh\necho $FTQUEUE_ITEM_ATTEMPT\n");
    let worker = Running::start(command(&cluster, &["work", "q", "--", path.to_str().unwrap()]));
    worker.complains("busy");
    drop(open);
    worker.says("1");
}

#[tokio::test]
async fn a_malformed_token_is_an_error_in_the_arguments() {
    let cluster = with_items(0).await;
    for words in [&["work", "q", "--", "true"][..], &["send", "q", "job"], &["status"]] {
        let mut call = command(&cluster, words);
        call.env("FTQUEUE_TOKEN", "Bearer ftq_secret");
        let mut call = Running::start(call);
        assert_eq!(call.exit_code(), Some(2));
        let said: String = call.err.iter().collect();
        assert!(
            said.contains("FTQUEUE_TOKEN: expected one token") && !said.contains("secret"),
            "{said}"
        );
    }
}

#[tokio::test]
async fn a_script_that_cannot_start_is_explained_and_costs_no_attempt() {
    let (cluster, folder) = (with_items(1).await, tempfile::tempdir().unwrap());
    for (number, (text, cause)) in (0..).zip([
        ("#!/bin/sh\r\ntrue\r\n", "CRLF"),
        ("#!/bin/sh -e\r\ntrue\r\n", "CRLF"),
        ("#!/usr/bin/env sh\r\ntrue\r\n", "CRLF"),
        ("true\n", "must begin with a line such as #!/bin/sh"),
        ("\u{feff}#!/bin/sh\ntrue\n", "byte order mark"),
        ("#!/no/python\n", "its interpreter does not exist: /no/python"),
    ]) {
        let path = folder.path().join(format!("job{number}"));
        write_script(&path, text);
        let mut worker =
            Running::start(command(&cluster, &["work", "q", "--", path.to_str().unwrap()]));
        worker.complains(cause);
        assert_eq!((worker.exit_code(), attempts(&cluster)), (Some(3), 0), "{text}");
    }
}
