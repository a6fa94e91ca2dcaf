//! The commands for integers, and `ftqueue shell`.

use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Signal, kill_process};

use super::{DevCluster, PROGRAM, ftqueue, outcome, run, under};

#[test]
fn the_shell_reads_a_pipe() {
    let cluster = DevCluster::start(1, &[]);
    let script = "create -7\npush 1 5\nsize 1\n";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), script).unwrap();
    let output = ftqueue(&["shell", "--endpoints", &cluster.endpoint(0)])
        .stdin(std::fs::File::open(file.path()).unwrap())
        .output()
        .unwrap();
    let (exit, out, err) = outcome(&output);
    assert_eq!((exit, err.as_str()), (0, ""));
    let from = cluster.endpoint(0);
    let expected: String = ["1", "ok", "1"]
        .iter()
        .enumerate()
        .map(|(before, answer)| format!("{answer}  (sequence {}, from {from})\n", before + 1))
        .collect();
    assert_eq!(out, expected);
}

#[test]
fn examples_use_the_queue_that_they_make() {
    let cluster = DevCluster::start(1, &[]);
    // So that the example's queue is not number 1.
    assert_eq!(run(&["create", "6", "--endpoints", &cluster.endpoint(0)]).1, "1\n");
    for help in [&["--help"][..], &["shell", "--help"]] {
        let text = run(help).1;
        // What follows a line's words explains them.
        let lines = text.lines().skip_while(|line| !line.contains("$(ftqueue create 7)")).take(3);
        let lines: Vec<_> = lines.map(|line| line.trim().split("   ").next().unwrap()).collect();
        assert!(!lines.is_empty(), "{text}");
        let folder = Path::new(PROGRAM).parent().unwrap().display();
        let script = format!("PATH='{folder}':$PATH\n{}", lines.join("\n"));
        let mut shell = under(&["sh", "-c", &script], &ftqueue(&[]));
        let output = shell.env("FTQUEUE_ENDPOINTS", cluster.endpoint(0)).output().unwrap();
        let (exit, out, err) = outcome(&output);
        assert_eq!((exit, err.as_str()), (0, ""), "{script}");
        assert!(out.lines().last().unwrap().starts_with("17"), "{script}: {out}");
        // The next example begins with an empty queue.
        let (_, id, _) = run(&["id", "7", "--endpoints", &cluster.endpoint(0)]);
        assert_eq!(run(&["destroy", id.trim(), "--endpoints", &cluster.endpoint(0)]).0, 0);
    }
}

#[test]
fn a_push_of_unknown_outcome_is_repeated_by_the_line_that_is_printed() {
    let cluster = DevCluster::start(1, &[]);
    let (endpoint, replica) = (cluster.endpoint(0), cluster.replicas()[0]);
    assert_eq!(run(&["create", "7", "--endpoints", &endpoint]).0, 0);
    kill_process(replica, Signal::STOP).unwrap();
    let push = ["push", "1", "5", "-6", "--endpoints", &endpoint, "--timeout", "300ms"];
    let (exit, out, err) = run(&push);
    kill_process(replica, Signal::CONT).unwrap();
    assert_eq!((exit, out.as_str()), (5, ""), "{err}");
    let line = err.lines().last().and_then(|line| line.trim().strip_prefix("repeat ")).unwrap();
    let pasted = Command::new("sh").args(["-c", line]).stdin(Stdio::null()).output().unwrap();
    let (exit, out, err) = outcome(&pasted);
    assert_eq!((exit, out.as_str()), (0, "ok\n"), "{line}: {err}");
    assert_eq!(run(&["pop", "1", "--endpoints", &endpoint]).1, "5\n");
}
