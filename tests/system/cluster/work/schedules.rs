//! `ftqueue schedule`, with what people type.

use serde_json::json;

use super::*;

/// Runs a script to its end: exit code and standard error.
fn script(cluster: &Cluster, script: &str) -> (i32, String) {
    let output = shell(cluster, script).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[tokio::test]
async fn set_prints_three_times_which_follow_the_rule_of_crontab() {
    let cluster = Cluster::start(1).await;
    let set = ["schedule", "set", "q", "s", "0 0 1-7 * */7"];
    let said = ok(&cluster, &set);
    let lines: Vec<_> = said.lines().collect();
    assert!(lines.len() == 3 && lines[0].starts_with("s of q: next 2"), "{said}");
    assert!(lines[1..].iter().all(|line| line.starts_with("  then 2")), "{said}");
    let record = json(&cluster, &set).remove(0);
    let times = record["next_times_ms"].as_array().unwrap();
    assert_eq!((times.len(), &times[0]), (3, &record["next_time_ms"]));
    let days: Vec<_> = times.iter().map(|time| time.as_u64().unwrap() / 86_400_000).collect();
    // Day 3 was a Sunday.
    assert!(days.iter().all(|day| day % 7 == 3), "{said}");
    assert!(days.windows(2).all(|days| [28, 35].contains(&(days[1] - days[0]))), "{said}");
}

#[tokio::test]
async fn other_spellings_are_stored_plainly_and_a_phrase_gets_its_cron() {
    let cluster = Cluster::start(1).await;
    for (typed, cron, zone) in [
        ("@yearly", "0 0 1 1 *", "UTC"),
        ("CRON_TZ=Asia/Tokyo 0/5 3 L * ?", "0-59/5 3 L * *", "Asia/Tokyo"),
        ("0 9 * * MON#1", "0 9 * * MON#1", "UTC"),
    ] {
        let set = json(&cluster, &["schedule", "set", "q", "s", typed]).remove(0);
        assert_eq!(json!([set["cron"], set["time_zone"]]), json!([cron, zone]));
    }
    let (exit, _, said) = run(&cluster, &["schedule", "set", "q", "s", "every hour"]);
    assert!(exit == 1 && said.contains("'0 * * * *'"), "{said}");
}

#[tokio::test]
async fn an_abbreviated_zone_gets_a_city() {
    let cluster = Cluster::start(1).await;
    for (typed, expected, words) in [
        (&["0 9 * * *", "--time-zone", "EST"][..], 0, ["no summer time", "America/New_York"]),
        (&["TZ=mst 0 9 * * *"], 0, ["no summer time", "America/Denver"]),
        (&["0 9 * * *", "--time-zone", "Etc/GMT+5"], 0, ["no summer time", "behind UTC"]),
        (&["0 9 * * *", "--time-zone", "PST"], 1, ["time_zone", "America/Los_Angeles"]),
    ] {
        let (exit, _, said) = run(&cluster, &[&["schedule", "set", "q", "s"], typed].concat());
        assert!(exit == expected && words.iter().all(|it| said.contains(it)), "{typed:?}: {said}");
    }
    for zone in ["UTC", "Etc/GMT", "EST5EDT", "CET"] {
        ok(&cluster, &["schedule", "set", "q", "s", "0 9 * * *", "--time-zone", zone]);
    }
}

#[tokio::test]
async fn the_body_comes_from_a_file_but_not_from_the_input_of_a_loop() {
    let (cluster, file) = (Cluster::start(1).await, tempfile::NamedTempFile::new().unwrap());
    fs::write(&file, "a\nb\n").unwrap();
    let (set, path) = ("\"$0\" schedule set q $name '0 0 1 1 *'", file.path().display());
    for line in [format!("name=file; {set} < {path}"), format!("name=pipe; echo x | {set} --stdin")]
    {
        assert_eq!(script(&cluster, &line), (0, String::new()), "{line}");
    }
    for line in [
        format!("while read name; do {set}; done < {path}"),
        format!("printf 'c\\nd\\n' | while read name; do {set}; done"),
    ] {
        let (exit, said) = script(&cluster, &line);
        assert!(exit == 0 && said.contains("pass --stdin"), "{line}: {said}");
    }
    for (input, why) in [("true", "is empty"), ("head -c 40000 /dev/zero", "more than 32768")] {
        let (exit, said) = script(&cluster, &format!("name=file; {input} | {set} --stdin"));
        assert!(exit == 2 && said.contains(why), "{input}: {said}");
    }
    let listed = json(&cluster, &["schedule", "list", "q"]);
    let bodies: Vec<_> = listed.iter().map(|it| json!([it["name"], it["body"]])).collect();
    let expected =
        json!([["a", ""], ["b", ""], ["c", ""], ["d", ""], ["file", "a\nb\n"], ["pipe", "x\n"]]);
    assert_eq!(json!(bodies), expected);
}

#[tokio::test]
async fn the_schedules_of_all_queues_are_listed() {
    let cluster = with_items(0).await;
    assert_eq!(run(&cluster, &["schedule", "list"]).2, "there are no schedules\n");
    let client = ftqueue::Client::new(
        [cluster.replicas[0].grpc.into()],
        ftqueue::ClientOptions::default().timeout(LIMIT),
    );
    let queues: Vec<_> = (10..50).map(|number| format!("queue{number}")).collect();
    for queue in &queues {
        client.set_schedule(queue, "s", ftqueue::NewSchedule::new("0 0 1 1 *", "")).await.unwrap();
    }
    let listed = json(&cluster, &["schedule", "list"]);
    assert_eq!(listed.iter().map(|it| it["queue"].as_str().unwrap()).collect::<Vec<_>>(), queues);
    let table = ok(&cluster, &["schedule", "list"]);
    assert!(table.starts_with(" queue ") && table.contains("\n queue49  s "), "{table}");
}

#[tokio::test]
async fn a_schedule_is_fired_by_hand_and_keeps_its_times() {
    let cluster = Cluster::start(1).await;
    let options = "body --key k --group g --priority 3 --ttl 1h --header a=b".split(' ');
    let set = ["schedule", "set", "q", "s", "0 0 29 2 *"].into_iter().chain(options);
    ok(&cluster, &set.collect::<Vec<_>>());
    let before = json(&cluster, &["schedule", "list", "q"]);
    let fire = ["schedule", "fire", "q", "s"];
    assert_eq!(ok(&cluster, &fire), "1\n");
    let skipped = (0, "0\n".to_owned(), "skipped: the key k is taken in q\n".to_owned());
    assert_eq!(run(&cluster, &fire), skipped);
    let item = json(&cluster, &["receive", "q", "--wait", "30s"]).remove(0);
    for field in ["body", "key", "group", "priority", "headers"] {
        assert_eq!(item[field], before[0][field], "{field}");
    }
    let time = |key: &str| item[key].as_u64().unwrap();
    assert_eq!(time("expire_time_ms") - time("due_time_ms"), 3_600_000);
    assert_eq!(json(&cluster, &["schedule", "list", "q"]), before);
    ok(&cluster, &["set", "q", "--keep-keys", "1d"]);
    ok(&cluster, &["ack", &item["lease"].to_string()]);
    assert_eq!(ok(&cluster, &fire), "2\n");
    let missing = (1, String::new(), "q has no schedule t\n".to_owned());
    assert_eq!(run(&cluster, &["schedule", "fire", "q", "t"]), missing);
}
