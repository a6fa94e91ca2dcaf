//! Exact delays, bursts, overrides and the cures in refusals, on real replicas.

use std::time::{Duration, Instant};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::*;
use tonic::Request;
use tonic::transport::Channel;

use crate::cluster::{Cluster, LIMIT};
use crate::support::backlog::calls::seconds;

type Client = QueuesClient<Channel>;

fn patient<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(LIMIT);
    request
}

async fn set(client: &mut Client, policy: Policy, as_override: bool) -> Queue {
    let request = SetQueueRequest {
        queue: "q".into(),
        policy: Some(policy),
        as_override,
        ..Default::default()
    };
    client.set_queue(patient(request)).await.unwrap().into_inner().queue.unwrap()
}

async fn push(client: &mut Client, count: usize) {
    let request = PushRequest {
        queue: "q".into(),
        items: vec![NewItem::default(); count],
        ..Default::default()
    };
    client.push(patient(request)).await.unwrap();
}

async fn receive(client: &mut Client, wait: i64) -> Vec<Item> {
    let (queues, lease_duration, wait) = (vec!["q".into()], seconds(3_600), seconds(wait));
    let request =
        ReceiveRequest { queues, max_items: 100, lease_duration, wait, ..Default::default() };
    client.receive(patient(request)).await.unwrap().into_inner().items
}

async fn snooze(client: &mut Client, job: &Item, delay: Duration) {
    let (leases, delay) = (vec![job.lease], Some(delay.try_into().unwrap()));
    let request =
        ReleaseRequest { leases, delay, untried: true, snooze: true, ..Default::default() };
    assert_eq!(client.release(patient(request)).await.unwrap().into_inner().lost, [0; 0]);
}

/// A busy machine can make any one round late. But ticks would make each take a second or more.
#[tokio::test]
async fn a_snooze_of_200_ms_ends_on_time_and_a_long_one_counts_through_a_restart() {
    let (mut cluster, delay) = (Cluster::start(3).await, Duration::from_millis(200));
    let mut client = QueuesClient::new(cluster.replicas[1].channel().await);
    push(&mut client, 1).await;
    let (mut job, begun) = (receive(&mut client, 50).await.remove(0), Instant::now());
    loop {
        let asked = Instant::now();
        snooze(&mut client, &job, delay).await;
        let released = Instant::now();
        job = receive(&mut client, 50).await.remove(0);
        assert!(asked.elapsed() >= delay, "it is back after {:?}", asked.elapsed());
        if released.elapsed() <= delay + Duration::from_millis(100) {
            break;
        }
        assert!(begun.elapsed() < LIMIT, "no round was on time");
    }

    let day = Duration::from_secs(86_400);
    let asked = Instant::now();
    snooze(&mut client, &job, day).await;
    let released = Instant::now();
    cluster.kill_all().await;
    cluster.start_all();
    assert!(cluster.all_serve().await);
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let by = Some(get_item_request::By::Id(job.id));
    let (request, least) =
        (GetItemRequest { queue: "q".into(), by, ..Default::default() }, released.elapsed());
    let job = client.get_item(patient(request)).await.unwrap().into_inner().item.unwrap();
    let left = Duration::try_from(job.time_left.unwrap()).unwrap();
    let slack = Duration::from_millis(100);
    assert!((day - asked.elapsed() - slack..day - least + slack).contains(&left), "{left:?}");
}

#[tokio::test]
async fn a_burst_goes_at_once_and_no_period_has_more_than_the_count() {
    let cluster = Cluster::start(1).await;
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let rate = |count, period, burst| Policy {
        rate: Some(Rate { count, period: seconds(period), burst }),
        ..Default::default()
    };
    for _ in 0..6 {
        push(&mut client, 100).await;
    }
    set(&mut client, rate(500, 86_400, 500), false).await;
    for count in [100, 100, 100, 100, 100, 0] {
        assert_eq!(receive(&mut client, 0).await.len(), count);
    }

    set(&mut client, rate(10, 4, 5), true).await;
    let queue = set(&mut client, rate(9_000, 1, 0), false).await;
    let overrides = queue.overrides.unwrap();
    assert_eq!(overrides.settings, ["rate"]);
    let rates = [queue.policy, overrides.policy].map(|it| it.unwrap().rate);
    assert_eq!(rates, [rate(10, 4, 5).rate, rate(9_000, 1, 0).rate]);
    let begun = Instant::now();
    for round in 0..3 {
        assert_eq!(receive(&mut client, 50).await.len(), 5);
        assert!(begun.elapsed() >= Duration::from_secs(2 * round), "round {round} is early");
    }
}

#[tokio::test]
async fn a_publisher_learns_which_queue_is_full_and_where_a_long_body_belongs() {
    let cluster = Cluster::start(1).await;
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    set(&mut client, Policy { max_items: Some(1), ..Default::default() }, false).await;
    let subscription =
        Some(Subscription { queue: "q".into(), pattern: "news".into(), lossy: false });
    client.subscribe(patient(SubscribeRequest { subscription })).await.unwrap();
    let long = |length| vec![NewItem { body: vec![0; length].into(), ..Default::default() }];
    for (items, cure) in [
        (
            vec![NewItem::default(); 2],
            "the queue q that subscribes is full, so no queue got the jobs; with a lossy",
        ),
        (long((1 << 20) + 1), "object storage"),
        (long(2 << 20), "object storage"),
    ] {
        let request = PublishRequest { topic: "news".into(), items, request: None };
        let refusal = client.publish(patient(request)).await.unwrap_err();
        assert!(refusal.message().contains(cure), "{refusal}");
    }
}
