//! `ftqueue cluster`: what it prints, and what it does when replicas end.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};

use rustix::process::{Signal, kill_process};

use super::{DevCluster, ftqueue, outcome, run, runs, signal, under, wait_for};

#[test]
fn a_cluster_serves_what_it_says_and_stops_when_told() {
    let cluster = DevCluster::start(3, &[]);
    for id in 0..3 {
        let (exit, out, err) = run(&["health", "--endpoint", &cluster.endpoint(id)]);
        assert_eq!((exit, out.as_str(), err.as_str()), (0, "SERVING\n", ""));
    }

    let told = &cluster.introduction;
    assert!(told.lines().all(|line| line.chars().count() <= 80), "{told}");
    assert!(told.contains("\nSQS: http://127.0.0.1:"), "{told}");
    let lines = told.lines().skip_while(|line| !line.starts_with("Call ")).skip(1);
    let lines: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let &[send, work] = &lines[..] else { panic!("{told}") };
    let pasted = Command::new("sh").args(["-c", send]).stdin(Stdio::null()).output().unwrap();
    assert_eq!(outcome(&pasted), (0, "1\n".to_owned(), String::new()), "{told}");
    let mut worker = Command::new("sh");
    worker.args(["-c", &format!("exec {work}")]).stdin(Stdio::null()).stdout(Stdio::piped());
    let mut worker = worker.spawn().unwrap();
    let mut counted = String::new();
    BufReader::new(worker.stdout.take().unwrap()).read_line(&mut counted).unwrap();
    assert_eq!(counted.trim(), "6", "{told}");
    signal(&worker, Signal::INT);
    assert!(worker.wait().unwrap().success());

    let (directory, replicas) = (cluster.directory(), cluster.replicas());
    assert!(directory.join("replica-0.log").is_file());
    assert_eq!(replicas.len(), 3);
    let removed = format!("stopped all replicas; removed {}\n", directory.display());
    assert_eq!(cluster.end(Signal::INT), (0, removed, String::new()));
    assert!(!directory.exists(), "{} is still there", directory.display());
    assert!(!replicas.into_iter().any(runs));
}

#[test]
fn a_replica_that_ends_is_reported_and_started_again_and_the_rest_goes_on() {
    // A kill is deliberate. Only a crash gives exit code 1, and keeps the logs.
    for (signal, what, code) in [
        (Signal::KILL, "replica 1 was killed", 0),
        (Signal::TERM, "replica 1 was stopped", 0),
        (Signal::ABORT, "replica 1 failed (signal: 6 (SIGABRT)", 1),
    ] {
        ends_and_is_started_again(signal, what, code);
    }
}

fn ends_and_is_started_again(signal: Signal, what: &str, code: i32) {
    let mut cluster = DevCluster::start(3, &[]);
    let (directory, replicas) = (cluster.directory(), cluster.replicas());
    let line = cluster.introduction.lines().find(|line| line.contains("replica 1,")).unwrap();
    let (_, pid) = line.split_once("kill -9 ").unwrap();
    assert_eq!(pid, replicas[1].as_raw_nonzero().to_string());
    kill_process(replicas[1], signal).unwrap();
    let line = cluster.until_told(what);
    let (_, waited) = line.split_once("; 2 of 3 go on, and a call made then took ").expect(&line);
    assert!(waited.trim_end().strip_suffix(" ms").unwrap().parse::<u64>().is_ok(), "{line}");
    let line = cluster.until_told("replica 1 is back after ");
    let (_, pid) = line.trim_end().rsplit_once("process ").unwrap();
    assert_eq!(pid, cluster.replicas()[2].as_raw_nonzero().to_string(), "the youngest child");
    assert_eq!(run(&["health", "--endpoint", &cluster.endpoint(1)]).0, 0);
    assert!(runs(replicas[0]) && runs(replicas[2]));
    let (exit, told, complaints) = cluster.end(Signal::TERM);
    assert_eq!((exit, complaints.as_str()), (code, ""));
    assert_eq!(told.lines().count(), 1, "nothing else happened: {told}");
    assert_eq!(directory.is_dir(), code != 0, "the logs are kept if there is something in them");
    if code != 0 {
        std::fs::remove_dir_all(directory).unwrap();
    }
}

/// What a replica warns of is seen; what else it logs only when asked for.
#[test]
fn warnings_of_the_replicas_are_shown_and_all_they_log_on_demand() {
    for (further, served) in [(&[][..], false), (&["--log", "info"], true)] {
        let mut cluster = DevCluster::start(3, further);
        let replicas = cluster.replicas();
        replicas[1..].iter().for_each(|pid| kill_process(*pid, Signal::KILL).unwrap());
        let warning = cluster.until_told("no longer serving calls");
        assert!(warning.starts_with("replica 0: "), "{warning}");
        cluster.until_told("is back after ");
        cluster.until_told("is back after ");
        let (exit, told, complaints) = cluster.end(Signal::TERM);
        assert_eq!((exit, complaints.as_str()), (0, ""));
        assert_eq!(told.contains(" INFO "), served, "{told}");
    }
}

#[test]
fn each_replica_serves_metrics_on_a_port_of_its_own() {
    let ports = || 27_000 + u16::try_from(std::process::id() % 900).unwrap()..28_000;
    let free = |port: &u16| (0..3).all(|id| TcpListener::bind(("127.0.0.1", port + id)).is_ok());
    let first = ports().find(free).unwrap();
    let cluster = DevCluster::start(3, &["--metrics", &format!("127.0.0.1:{first}")]);
    let told = format!("http://127.0.0.1:{first}/metrics, and so on up to port {}\n", first + 2);
    assert!(cluster.introduction.contains(&told), "{}", cluster.introduction);
    for id in 0..3 {
        let mut stream = TcpStream::connect(("127.0.0.1", first + id)).unwrap();
        write!(stream, "GET /metrics HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        assert!(page.contains("\nftqueue_serving 1\n"), "{page}");
    }
    assert_eq!(cluster.end(Signal::TERM).0, 0);
}

#[test]
fn a_cluster_that_cannot_have_its_directory_says_so() {
    let data = tempfile::tempdir().unwrap();
    std::fs::write(data.path().join("replica-0"), "in the way").unwrap();
    let (exit, out, err) =
        run(&["cluster", "--base-port", "29000", "--data", data.path().to_str().unwrap()]);
    assert_eq!((exit, out.as_str()), (3, ""));
    assert!(err.contains("replica-0 cannot be used: Not a directory"), "{err}");
}

#[test]
fn no_replica_outlives_its_cluster() {
    let data = tempfile::tempdir().unwrap();
    let mut cluster = DevCluster::start(1, &["--data", data.path().to_str().unwrap()]);
    let replicas = cluster.replicas();
    cluster.process.kill().unwrap();
    cluster.process.wait().unwrap();
    wait_for("the end of the replica", || (!replicas.iter().copied().any(runs)).then_some(()));
    assert!(data.path().join("replica-0.log").is_file());
    assert!(data.path().join("replica-0").is_dir());
}

#[test]
fn a_port_that_is_taken_is_named() {
    // Which ports, and that each is looked at, is tested with the layout.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let base_port = (port - 1).to_string();
    let (exit, out, err) = run(&["cluster", "--replicas", "1", "--base-port", &base_port]);
    assert_eq!((exit, out.as_str()), (3, ""));
    assert!(err.contains(&format!("TCP 127.0.0.1:{port} for gRPC")), "{err}");
}

#[test]
fn only_a_secured_cluster_says_how_to_get_into_its_page() {
    for (flags, is_secured) in [(&["--secure"][..], true), (&[], false)] {
        let told = &DevCluster::start(1, flags).introduction;
        for words in ["sign in with the token", "FTQUEUE_TLS_CA=", "FTQUEUE_TOKEN_FILE="] {
            assert_eq!(told.contains(words), is_secured, "{words}: {told}");
        }
    }
}

#[test]
fn data_that_was_secured_is_not_served_to_everybody_by_mistake() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().to_str().unwrap();
    let base_port = DevCluster::start(1, &["--data", data, "--secure"]).base_port.to_string();
    let words = ["cluster", "--replicas", "1", "--base-port", &base_port, "--data", data];
    let mut open = under(&["timeout", "30"], &ftqueue(&words));
    let (exit, out, err) = outcome(&open.output().unwrap());
    assert!(exit == 3 && out.contains("`ftqueue cluster`: with --secure"), "{out}{err}");

    let cluster = DevCluster::start(1, &["--data", data, "--without-callers"]);
    assert_eq!(run(&["send", "q", "job", "--endpoints", &cluster.endpoint(0)]).0, 0);
}
