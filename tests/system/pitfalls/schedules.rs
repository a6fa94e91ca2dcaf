//! Intervals.

use super::*;

#[tokio::test]
async fn an_interval_of_a_second_fires_each_second() {
    let cluster = Cluster::start_with(3, &[QUICK]).await;
    let set = json(&cluster, &["schedule", "set", "q", "s", "@every 1s", "x"]).remove(0);
    let next = set["next_time_ms"].as_u64().unwrap();
    assert_eq!(set["next_times_ms"], json!([next, next + 1_000, next + 2_000]));
    // A replica that stalls for a second skips a firing, as after any outage. So this waits for a stretch without that.
    until("six firings follow each other by a second", || {
        let jobs = json(&cluster, &words("peek q --limit 1000"));
        let times: Vec<_> = jobs.iter().map(|job| job["due_time_ms"].as_u64().unwrap()).collect();
        assert!(
            times.iter().all(|time| time.is_multiple_of(1_000)) && times.is_sorted_by(|a, b| a < b),
            "{times:?}"
        );
        times.windows(6).any(|six| six[5] - six[0] == 5_000)
    });
}

#[tokio::test]
async fn an_interval_is_shown_with_its_seconds_in_any_zone() {
    let (cluster, _) = start().await;
    // No warning of summer time: it does not matter to an interval.
    let set = ok(&cluster, &["schedule", "set", "q", "s", "@every 1m30s", "--time-zone", "EST"]);
    has(&set, &[":00 EST", ":30 EST"]);
    has(&ok(&cluster, &words("schedule list")), &["@every 1m30s"]);
}

#[tokio::test]
async fn other_ways_to_write_seconds_are_refused_with_the_interval() {
    let (cluster, _) = start().await;
    for (cron, cure) in [
        ("*/10 * * * * *", "'@every 10s'"),
        ("every 15 seconds", "'@every 15s'"),
        ("*/90 * * * *", "'@every 90m'"),
        ("@every 500ms", "from 1 s to 366 days"),
    ] {
        let (exit, _, err) = run(&cluster, &["schedule", "set", "q", "s", cron]);
        assert!(exit == 1 && err.contains(cure), "{cron}: {err}");
    }
}

#[tokio::test]
async fn an_interval_takes_days_and_the_help_says_so() {
    let (cluster, _) = start().await;
    has(&ok(&cluster, &words("schedule set --help")), &["300d"]);
    let set = json(&cluster, &["schedule", "set", "q", "s", "@every 300d"]).remove(0);
    let [first, second] = [0, 1].map(|at| set["next_times_ms"][at].as_u64().unwrap());
    assert_eq!(second - first, 300 * 86_400_000);
}

#[tokio::test]
async fn the_job_of_a_task_names_the_zone_of_its_schedule() {
    let (cluster, _) = start().await;
    let zone_of = |flags: &str| {
        let line = format!("schedule set q s @monthly {flags}");
        json(&cluster, &words(&line)).remove(0)["headers"]["ftqueue-time-zone"].take()
    };
    assert_eq!(zone_of("--header task=bill --time-zone Europe/Berlin"), "Europe/Berlin");
    assert!(zone_of("--header task=bill").is_null());
    assert!(zone_of("--time-zone Europe/Berlin").is_null());
}
