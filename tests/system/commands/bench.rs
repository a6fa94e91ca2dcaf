//! `ftqueue bench`, and `ftqueue check-history` on what it records.

use std::path::Path;
use std::process::{Command, Output, Stdio};

use rustix::process::Signal;
use serde_json::Value;

use super::{DevCluster, ftqueue, outcome, signal, wait_for};

fn bench(cluster: &DevCluster, history: &Path, further: &[&str]) -> Command {
    let mut command = ftqueue(&["bench", "--endpoints", &cluster.endpoints(3)]);
    command.args(["--clients", "6", "--json", "--history"]).arg(history).args(further);
    command
}

/// The run's report and the number of lines in its history.
fn bench_result(output: &Output, history: &Path) -> (Value, usize) {
    let (exit, out, err) = outcome(output);
    assert_eq!((exit, err.as_str()), (0, ""));
    (serde_json::from_str(&out).unwrap(), std::fs::read_to_string(history).unwrap().lines().count())
}

/// The result of the first run that did enough. Each run is twice as long as the one before.
fn bench_until(
    cluster: &DevCluster,
    history: &Path,
    further: &[&str],
    enough: impl Fn(&Value, usize) -> bool,
) -> (Value, usize) {
    let mut runs = (0..9).map(|doubled| {
        let mut bench = bench(cluster, history, further);
        bench.args(["--duration", &format!("{}ms", 300 << doubled)]);
        bench_result(&bench.output().unwrap(), history)
    });
    runs.find(|(report, lines)| enough(report, *lines)).expect("calls are answered")
}

#[test]
fn bench_prints_one_object_and_its_ratio_to_a_bare_echo() {
    let cluster = DevCluster::start(3, &[]);
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let further = ["--echo", "--warmup", "100ms", "--mix", "push=2,top=1"];
    let (report, lines) = bench_until(&cluster, &history, &further, |report, _| {
        [report, &report["echo"]].iter().all(|run| run["ops_per_second"].as_f64() > Some(0.0))
    });
    for field in
        ["ops_per_second", "p50_us", "p90_us", "p99_us", "p999_us", "max_us", "ratio_to_echo"]
    {
        assert!(report[field].as_f64().unwrap() > 0.0, "{field} of {report}");
    }
    assert!(report["echo"]["ops_per_second"].as_f64().unwrap() > 0.0, "{report}");
    assert_eq!(report["errors"], serde_json::json!({}));
    assert_eq!(report["settings"]["mix"], serde_json::json!({"push": 2, "top": 1}));
    assert_eq!(report["settings"]["clients"], 6);
    assert_eq!(report["history"]["complete"], true);
    assert_eq!(report["history"]["calls"], lines);
}

#[test]
fn a_history_is_right_until_it_is_changed() {
    let cluster = DevCluster::start(3, &[]);
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let (report, lines) = bench_until(&cluster, &history, &[], |_, lines| lines > 500);
    assert_eq!(report["errors"], serde_json::json!({}));
    let check = |history: &Path| {
        let output = ftqueue(&["check-history", "--json"]).arg(history).output().unwrap();
        let (exit, out, err) = outcome(&output);
        assert_eq!(err, "");
        (exit, serde_json::from_str::<Value>(&out).unwrap())
    };
    let (exit, verdict) = check(&history);
    assert_eq!((exit, verdict["calls"].as_u64()), (0, Some(lines as u64)), "{verdict}");

    // Two pops of one queue that got each other's item.
    let text = std::fs::read_to_string(&history).unwrap();
    let mut calls: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let got = |call: &Value| call["op"] == "pop" && call["result"]["item"].is_number();
    let first = calls.iter().position(got).unwrap();
    let same = |call: &Value| call["arguments"] == calls[first]["arguments"] && got(call);
    let second = calls.iter().rposition(same).unwrap();
    assert_ne!(first, second);
    let item = calls[first]["result"].clone();
    calls[first]["result"] = calls[second]["result"].clone();
    calls[second]["result"] = item;
    let changed: String = calls.iter().map(|call| format!("{call}\n")).collect();
    std::fs::write(&history, changed).unwrap();
    let (exit, verdict) = check(&history);
    assert_eq!(exit, 1, "{verdict}");
    assert!(
        verdict["checks"].as_array().unwrap().iter().all(|check| {
            ["lost", "duplicated", "unexpected", "reordered", "stale"]
                .iter()
                .any(|class| check[class].as_u64().unwrap() > 0)
        }),
        "{verdict}"
    );

    // No calls prove nothing.
    std::fs::write(&history, "").unwrap();
    let (exit, _, err) = outcome(&ftqueue(&["check-history"]).arg(&history).output().unwrap());
    assert_eq!(exit, 2);
    assert!(err.contains("no calls"), "{err}");

    // A line that is none.
    std::fs::write(&history, format!("{text}pop\n")).unwrap();
    let output = ftqueue(&["check-history"]).arg(&history).output().unwrap();
    let (exit, _, err) = outcome(&output);
    assert_eq!(exit, 2);
    assert!(err.contains(&format!("line {}: ", lines + 1)), "{err}");
}

#[test]
fn a_history_can_go_through_a_pipe() {
    let cluster = DevCluster::start(1, &[]);
    let words = ["--endpoints", &cluster.endpoint(0), "--duration", "200ms", "--history", "-"];
    let mut bench = ftqueue(&[&["bench", "--json"], &words[..]].concat());
    let mut bench = bench.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let check = ftqueue(&["check-history", "--json", "-"])
        .stdin(bench.stdout.take().unwrap())
        .output()
        .unwrap();
    let (exit, _, report) = outcome(&bench.wait_with_output().unwrap());
    assert_eq!(exit, 0, "{report}");
    let report: Value = serde_json::from_str(&report).unwrap();
    let (exit, verdict, err) = outcome(&check);
    assert_eq!(exit, 0, "{err}");
    let verdict: Value = serde_json::from_str(&verdict).unwrap();
    assert_eq!(verdict["calls"], report["history"]["calls"]);
}

#[test]
fn bench_that_is_interrupted_still_reports_and_its_history_is_complete() {
    let cluster = DevCluster::start(3, &[]);
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let mut command = bench(&cluster, &history, &["--duration", "1h", "--echo"]);
    let process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // What comes first makes the queues to work on.
    let pushes = || std::fs::read_to_string(&history).is_ok_and(|text| text.contains(r#""push""#));
    wait_for("a push in the history", || pushes().then_some(()));
    signal(&process, Signal::INT);
    let output = process.wait_with_output().unwrap();
    let (report, lines) = bench_result(&output, &history);
    assert_eq!(report["interrupted"], true);
    assert_eq!(
        report["history"],
        serde_json::json!({"file": history, "calls": lines, "complete": true})
    );
}
