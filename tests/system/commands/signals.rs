//! Commands that get a signal, or lose their terminal.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::OpenOptionsExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Signal, kill_process};
use serde_json::Value;

use super::{DevCluster, children, ftqueue, outcome, run, signal, under, wait_for};

#[test]
fn a_cluster_stops_in_order_when_its_terminal_is_closed() {
    // The shell and the kernel each send a SIGHUP then. systemd ends a session with SIGTERM and SIGHUP.
    for also in [Signal::HUP, Signal::TERM] {
        // Under `nohup`, the tests would pass on an ignored SIGHUP.
        let heeding = ["env", "--default-signal=HUP"];
        let mut cluster = DevCluster::start_by(
            &heeding,
            &["--replicas", "3"],
            &[("FTQUEUE_DURABILITY", "async")],
        );
        let logs = (0..3).map(|id| cluster.directory().join(format!("replica-{id}.log")));
        // They outlive the directory.
        let logs: Vec<_> = logs.map(|log| std::fs::File::open(log).unwrap()).collect();
        signal(&cluster.process, also);
        wait_for("its end", || {
            signal(&cluster.process, Signal::HUP);
            cluster.process.try_wait().unwrap()
        });
        let (exit, told, complaints) = cluster.end_of_output();
        assert_eq!((exit, complaints.as_str()), (0, ""), "after {also:?}");
        assert!(told.starts_with("stopped all replicas; removed "), "{told}");
        for mut log in logs {
            let mut text = String::new();
            log.read_to_string(&mut text).unwrap();
            assert!(text.contains("replica stopped"), "after {also:?}: {text}");
        }
    }
}

#[test]
fn a_cluster_that_nohup_started_outlives_its_terminal() {
    let mut cluster = DevCluster::start_by(&["nohup"], &["--replicas", "1"], &[]);
    signal(&cluster.process, Signal::HUP);
    // Signals are heard in any order: this one alone would prove nothing.
    std::thread::sleep(Duration::from_millis(300));
    assert!(cluster.process.try_wait().unwrap().is_none());
    assert_eq!(run(&["health", "--endpoint", &cluster.endpoint(0)]).0, 0);
    assert_eq!(cluster.end(Signal::TERM).0, 0);
}

/// A process namespace of its own, whose process 1 is the command: what the words before a command must be.
const AS_PROCESS_ONE: [&str; 5] = ["unshare", "--pid", "--fork", "--kill-child", "--"];

#[test]
fn process_one_of_a_container_is_ended_by_signals() {
    let [unshare, arguments @ ..] = AS_PROCESS_ONE;
    let allowed = Command::new(unshare).args(arguments).arg("true").output();
    if !allowed.is_ok_and(|output| output.status.success()) {
        println!("SKIPPED: no process namespace can be made here");
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let pipe = directory.path().join("pipe");
    let made = Command::new("mkfifo").arg(&pipe).status().unwrap();
    assert!(made.success());
    let pipe_name = pipe.to_str().unwrap();
    let data = directory.path().join("data");
    let data = data.to_str().unwrap();
    // Each command blocks on the pipe, which gets no data.
    for words in [
        &["check-history", pipe_name][..],
        &["restore", pipe_name, "--id", "0", "--data", data, "--cluster-name", "new"],
        &[
            "serve",
            "--id",
            "0",
            "--cluster",
            "0=127.0.0.1:1",
            "--listen",
            "127.0.0.1:1",
            "--data",
            data,
            "--cluster-key-file",
            pipe_name,
        ],
    ] {
        for with in [Signal::INT, Signal::TERM] {
            let mut command = under(&AS_PROCESS_ONE, &ftqueue(words));
            let mut process = command.stderr(Stdio::null()).spawn().unwrap();
            let _writer = wait_for("a reader of the pipe", || {
                let nonblocking = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
                std::fs::File::options().write(true).custom_flags(nonblocking).open(&pipe).ok()
            });
            kill_process(children(process.id())[0], with).unwrap();
            let status = wait_for("its end", || process.try_wait().unwrap());
            assert_eq!(status.code(), Some(128 + with.as_raw()), "{words:?}");
        }
    }
    // And one that waits for the network, and has a runtime.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = listener.local_addr().unwrap().to_string();
    let words = ["health", "--endpoint", &endpoint, "--timeout", "1h"];
    let mut process = under(&AS_PROCESS_ONE, &ftqueue(&words)).spawn().unwrap();
    let _connection = listener.accept().unwrap();
    kill_process(children(process.id())[0], Signal::TERM).unwrap();
    let status = wait_for("its end", || process.try_wait().unwrap());
    assert_eq!(status.code(), Some(128 + Signal::TERM.as_raw()));
}

/// Reads until a call has begun: HTTP/2's preface, then frames, one of which has headers.
fn until_call(mut connection: &TcpStream) {
    connection.read_exact(&mut [0; 24]).unwrap();
    let mut head = [0; 9];
    while head[3] != 1 {
        connection.read_exact(&mut head).unwrap();
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        connection.read_exact(&mut vec![0; length as usize]).unwrap();
    }
}

/// A call to one who takes it and never answers, by a command with this input; then a signal: how the command ends.
fn interrupted(words: &[&str], input: &str, with: Signal) -> (i32, String, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let endpoint = listener.local_addr().unwrap().to_string();
    let further = ["--endpoints", &endpoint, "--timeout", "1h"];
    let mut command = ftqueue(&[words, &further].concat());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = command.spawn().unwrap();
    process.stdin.as_ref().unwrap().write_all(input.as_bytes()).unwrap();
    let connection = wait_for("a connection", || listener.accept().ok()).0;
    connection.set_nonblocking(false).unwrap();
    until_call(&connection);
    signal(&process, with);
    wait_for("its end", || process.try_wait().unwrap());
    outcome(&process.wait_with_output().unwrap())
}

#[test]
fn a_call_that_is_interrupted_says_how_it_is_repeated() {
    for with in [Signal::INT, Signal::TERM] {
        let (exit, out, err) = interrupted(&["push", "1", "5", "-6"], "", with);
        assert_eq!((exit, out.as_str()), (5, ""), "{err}");
        assert!(err.contains("  outcome  unknown: a try may have been executed"), "{err}");
        assert!(err.contains(" push 1 5 -6 --client "), "{err}");

        let (exit, out, err) = interrupted(&["pop", "1", "--json"], "", with);
        assert_eq!((exit, err.as_str()), (5, ""));
        let call: Value = serde_json::from_str(&out).unwrap();
        assert_eq!(call["error"]["reason"], "INTERRUPTED");
        assert_eq!(call["request"]["number"], 1);

        // What comes after it is not read.
        let (exit, out, err) = interrupted(&["shell"], "push 1 5\nnonsense\n", with);
        assert_eq!((exit, out.as_str()), (5, ""), "{err}");
        assert!(err.contains("  repeat   push 1 5 --client "), "{err}");
        assert!(!err.contains("nonsense"), "{err}");
    }
}

#[test]
fn a_shell_that_waits_for_a_line_is_ended_by_a_signal() {
    for with in [Signal::INT, Signal::TERM] {
        let mut shell = ftqueue(&["shell"]);
        let mut shell = shell.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        shell.stdin.as_ref().unwrap().write_all(b"nonsense\n").unwrap();
        let mut complaint = [0];
        shell.stderr.as_mut().unwrap().read_exact(&mut complaint).unwrap();
        signal(&shell, with);
        let status = wait_for("its end", || shell.try_wait().unwrap());
        assert_eq!(status.code(), Some(128 + with.as_raw()));
    }
}
