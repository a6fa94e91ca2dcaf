//! Rates, and expiry after a failure.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{Policy, Rate, ReceiveRequest, SetQueueRequest};
use serde_json::json;

use super::*;
use crate::tool::words;

#[tokio::test]
async fn no_second_has_more_hand_outs_than_the_rate_after_an_idle_time() {
    let cluster = Cluster::start(3).await;
    // Such a rate waits until the level has risen.
    run(&cluster, &words("set q --create --rate 1/day"));
    ok(&cluster, &words("set q --create --rate 5/s"));
    ok(&cluster, &words("send q 1 2 3 4 5 6 7 8 9 10 11 12"));
    // Each hand-out happened between these two times, however busy the machine is.
    let mut spans = Vec::new();
    let mut clients = Vec::new();
    for replica in &cluster.replicas {
        clients.push(QueuesClient::new(replica.channel().await));
    }
    for turn in 0..12 {
        let wait = Some(Duration::from_secs(50).try_into().unwrap());
        let request = ReceiveRequest { queues: vec!["q".into()], wait, ..Default::default() };
        let asked = Instant::now();
        assert_eq!(clients[turn % 3].receive(request).await.unwrap().into_inner().items.len(), 1);
        spans.push((asked, Instant::now()));
    }
    for six in spans.windows(6) {
        let took = six[5].1 - six[0].0;
        assert!(took >= Duration::from_secs(1), "six hand-outs in {took:?}");
    }
}

#[tokio::test]
async fn each_group_has_its_rate_and_waiting_workers_are_woken() {
    let mut cluster = Cluster::start(1).await;
    let said = said(&cluster, "set q --create --max-leased-per-group 0 --rate-per-group 1/day").0;
    assert!(said.ends_with("rate 1/d per group\n"), "{said}");
    let rate =
        |cluster: &Cluster| json(cluster, &words("set q"))[0]["policy"]["rate_per_group"].clone();
    assert_eq!(rate(&cluster), json!({ "count": 1, "period_ms": 86_400_000 }));
    ok(&cluster, &words("send q 1 2 3 4 5 6 --group ann"));
    ok(&cluster, &words("send q 7 --group bob"));
    let receive = |cluster: &Cluster| json(cluster, &words("receive q --lease 1h")).len();
    assert_eq!([(); 3].map(|()| receive(&cluster)), [1, 1, 0]);
    cluster.kill_all().await;
    cluster.start_all();
    assert!(cluster.all_serve().await);
    assert_eq!(receive(&cluster), 0);
    assert!(ok(&cluster, &["queues"]).contains("rate per group"));

    super::said(&cluster, "set q --rate-per-group 2/s");
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let begun = Instant::now();
    for turn in 0..5 {
        let wait = Some(Duration::from_secs(50).try_into().unwrap());
        let request = ReceiveRequest { queues: vec!["q".into()], wait, ..Default::default() };
        assert_eq!(client.receive(request).await.unwrap().into_inner().items.len(), 1);
        assert!(begun.elapsed() >= Duration::from_secs(turn / 2), "job {turn} is early");
    }
    super::said(&cluster, "set q --rate-per-group 0");
    assert_eq!(rate(&cluster), Value::Null);
}

#[tokio::test]
async fn a_rate_has_any_period() {
    let cluster = with_items(2).await;
    for (typed, shown, per_hour, rate) in [
        ("100/min", "100/m", 6_000, Value::Null),
        ("1/10s", "1/10s", 360, json!({ "count": 1, "period_ms": 10_000 })),
        ("2/hour", "2/h", 2, Value::Null),
        ("500/day", "500/d", 21, json!({ "count": 500, "period_ms": 86_400_000 })),
    ] {
        let said = said(&cluster, &format!("set q --rate {typed}")).0;
        assert_eq!(said, format!("q: lease 1m, 20 attempts, rate {shown}\n"));
        let policy = &json(&cluster, &words("set q"))[0]["policy"];
        assert_eq!((&policy["max_per_hour"], &policy["rate"]), (&json!(per_hour), &rate));
    }
    let received = [(); 2].map(|()| json(&cluster, &words("receive q")).len());
    assert_eq!(received, [1, 0], "the next one is due in 173 s");

    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let mut set = async |max_per_hour, count, period: Option<Duration>| {
        let rate = Some(Rate { count, period: period.map(|it| it.try_into().unwrap()), burst: 0 });
        let policy = Some(Policy { max_per_hour, rate, ..Default::default() });
        let request = SetQueueRequest { queue: "q".into(), policy, ..Default::default() };
        let answer = client.set_queue(request).await.map_err(|it| it.message().to_owned())?;
        let policy = answer.into_inner().queue.unwrap().policy.unwrap();
        Ok::<_, String>((policy.max_per_hour(), policy.rate.is_some()))
    };
    let day = Duration::from_secs(86_400);
    assert_eq!(set(Some(21), 500, Some(day)).await, Ok((21, true)), "an answer can be sent back");
    assert!(set(Some(5), 500, Some(day)).await.unwrap_err().contains("give only one"));
    for period in [None, Some(Duration::from_millis(1_500)), Some(367 * day)] {
        assert!(set(None, 1, period).await.unwrap_err().contains("policy.rate.period"));
    }
    assert_eq!(set(None, 0, None).await, Ok((0, false)));
}

#[tokio::test]
async fn an_item_that_expires_keeps_its_last_error() {
    let cluster = with_items(0).await;
    // On a busy machine it can expire before it is handed out.
    let mut ttl = 1;
    let item = loop {
        ok(&cluster, &words(&format!("send q x --ttl {ttl}s")));
        if let Some(item) = json(&cluster, &words("receive q --lease 1h")).pop() {
            break item;
        }
        ttl *= 2;
    };
    ok(&cluster, &["release", &item["lease"].to_string(), "--error", "no route"]);
    until("it is dead", || peek(&cluster).iter().all(|item| item["state"] == "dead"));
    assert_eq!(peek(&cluster).pop().unwrap()["last_error"], "expired; last error: no route");
}
