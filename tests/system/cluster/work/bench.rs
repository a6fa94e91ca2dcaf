//! `ftqueue bench --jobs`.

use std::collections::BTreeSet;

use serde_json::json;

use super::*;

/// Starts a run that lasts until it is interrupted. Gives its queue, once that has a delayed job.
fn start(cluster: &Cluster, flags: &str) -> (Running, String) {
    let mut bench =
        command(cluster, &["bench", "--jobs", "--json", "--warmup=0s", "--duration=1h"]);
    bench.args(flags.split(' '));
    let bench = Running::start(bench);
    let queue = wait_for("the queue", || json(cluster, &["queues"]).pop().ok_or(()));
    let queue = queue["name"].as_str().unwrap().to_owned();
    until("it has a job", || !first_jobs(cluster, &queue, "delayed").is_empty());
    (bench, queue)
}

/// Up to 100 jobs in this state.
fn first_jobs(cluster: &Cluster, queue: &str, state: &str) -> Vec<Value> {
    let (exit, out, err) =
        run(cluster, &["peek", queue, "--state", state, "--limit=100", "--json"]);
    assert_eq!(exit, 0, "{err}");
    out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The exit code and the report of a run, which must leave no queue.
fn result(cluster: &Cluster, bench: &mut Running) -> (Option<i32>, Value) {
    let ended = (bench.exit_code(), serde_json::from_str(&bench.line()).unwrap());
    assert_eq!(json(cluster, &["queues"]), [] as [Value; 0]);
    ended
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap()
}

#[tokio::test]
async fn jobs_are_counted_and_timed() {
    let cluster = Cluster::start(3).await;
    let flags = "bench --jobs --size 2kB --batch 5 --producers 4 --workers 4 --keys --warmup 0s";
    let mut runs = (0..8).map(|doubled| {
        let duration = format!("--duration={}ms", 300 << doubled);
        let words: Vec<_> = flags.split(' ').chain([duration.as_str()]).collect();
        json(&cluster, &words).remove(0)
    });
    let is_enough =
        |report: &Value| ["jobs", "samples"].iter().all(|key| number(&report[key]) > 0.0);
    let report = runs.find(is_enough).expect("jobs are finished");
    let [jobs, rate, seconds, received] =
        ["jobs", "jobs_per_second", "measured_seconds", "received"].map(|key| number(&report[key]));
    assert!((jobs / seconds - rate).abs() < 0.1, "{report}");
    assert!(jobs <= received && received % 5.0 == 0.0, "{report}");
    for times in [&report, &report["push"]] {
        let times = ["p50_us", "p99_us", "p999_us", "max_us"].map(|key| number(&times[key]));
        assert!(times[0] > 0.0 && times.is_sorted(), "{report}");
    }
    for key in ["lost", "changed", "not_pushed"] {
        assert_eq!(report[key], 0, "{key} of {report}");
    }
    assert_eq!((&report["errors"], &report["interrupted"]), (&json!({}), &json!(false)));
    assert_eq!(report["settings"]["size_bytes"], 2_000);
    assert_eq!(json(&cluster, &["queues"]), [] as [Value; 0]);
}

#[tokio::test]
async fn at_a_fixed_rate_a_stall_counts_for_every_job_that_was_due() {
    let (cluster, begun) = (Cluster::start(1).await, Instant::now());
    let (mut bench, _) = start(&cluster, "--rate 100 --producers 1 --workers 4 --delay 200ms");
    cluster.replicas[0].signal(Signal::STOP);
    // This is the stall. Only one push is in flight during it, and the measurement ends before it does.
    thread::sleep(Duration::from_secs(1));
    bench.signal(Signal::INT);
    bench.complains("finishing the jobs");
    let longest = begun.elapsed().as_secs_f64();
    cluster.replicas[0].signal(Signal::CONT);

    let (exit, report) = result(&cluster, &mut bench);
    assert_eq!((exit, &report["lost"], &report["interrupted"]), (Some(0), &json!(0), &json!(true)));
    for times in [&report, &report["push"]] {
        assert!(number(&times["p99_us"]) > 500_000.0, "{report}");
    }
    let due = number(&report["measured_seconds"]) * 100.0..=longest * 100.0 + 1.0;
    assert!(due.contains(&number(&report["received"])), "{due:?}: {report}");
}

#[tokio::test]
async fn a_job_that_never_comes_fails_the_run() {
    let cluster = Cluster::start(1).await;
    let (mut bench, queue) = start(&cluster, "--rate 50 --workers 2 --delay 200ms");
    ok(&cluster, &["pause", &queue]);
    let ready = || first_jobs(&cluster, &queue, "ready").pop().ok_or(());
    let id = wait_for("a job that no worker has had", ready)["id"].to_string();
    ok(&cluster, &["purge", &queue, "--id", &id]);
    ok(&cluster, &["resume", &queue]);
    bench.signal(Signal::INT);
    let (exit, report) = result(&cluster, &mut bench);
    assert_eq!((exit, &report["lost"]), (Some(1), &json!(1)), "{report}");
    bench.complains("LOST");
}

#[tokio::test]
async fn jobs_have_their_options_and_a_second_signal_skips_the_check() {
    let cluster = Cluster::start(1).await;
    let flags = "--rate 100 --batch 100 --priorities 3 --groups 4 --keys --delay 1h";
    let (mut bench, queue) = start(&cluster, flags);
    let jobs = first_jobs(&cluster, &queue, "delayed");
    let different =
        |key| jobs.iter().map(|job| job[key].to_string()).collect::<BTreeSet<_>>().len();
    assert_eq!(["priority", "group", "key"].map(different), [3, 4, 100]);

    bench.signal(Signal::INT);
    bench.complains("finishing the jobs");
    bench.signal(Signal::INT);
    let (exit, report) = result(&cluster, &mut bench);
    assert_eq!((exit, &report["lost"]), (Some(1), &Value::Null), "{report}");
}
