//! `Queues` on real replicas: jobs of any length, workers that wait, die, fail and come back.

use std::time::{Duration, Instant};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    AckRequest, ListItemsRequest, NewItem, PushRequest, QPushRequest, ReceiveRequest,
    ReleaseRequest, item::State,
};
use tonic::transport::Channel;
use tonic::{Code, Request};
use tonic_types::StatusExt as _;

use crate::cluster::Cluster;
use crate::support::backlog::calls::seconds;

type Client = QueuesClient<Channel>;

async fn clients(cluster: &Cluster) -> Vec<Client> {
    let mut clients = Vec::new();
    for replica in &cluster.replicas {
        clients.push(QueuesClient::new(replica.channel().await));
    }
    clients
}

fn items(bodies: &[Vec<u8>]) -> Vec<NewItem> {
    let headers = [("kind".to_owned(), "test".to_owned())];
    let new = |body: &Vec<u8>| NewItem {
        body: body.clone().into(),
        headers: headers.clone().into(),
        ..Default::default()
    };
    bodies.iter().map(new).collect()
}

async fn push(client: &mut Client, queue: &str, bodies: &[Vec<u8>]) -> Vec<u64> {
    let request = PushRequest {
        queue: queue.to_owned(),
        items: items(bodies),
        request: None,
        ..Default::default()
    };
    client.push(request).await.unwrap().into_inner().ids
}

fn receive(queue: &str, lease: i64, wait: i64) -> ReceiveRequest {
    let queues = vec![queue.to_owned()];
    ReceiveRequest {
        queues,
        max_items: 10,
        lease_duration: seconds(lease),
        wait: seconds(wait),
        ..Default::default()
    }
}

#[tokio::test]
async fn jobs_of_any_length_are_done_once() {
    let cluster = Cluster::start(3).await;
    let mut clients = clients(&cluster).await;
    let bodies: Vec<Vec<u8>> = [0, 1, 1_500, 30_000].map(|length| vec![7; length]).to_vec();
    assert_eq!(push(&mut clients[0], "mail", &bodies).await, [1, 2, 3, 4]);
    assert_eq!(push(&mut clients[1], "mail", &[vec![8; 60_000]]).await, [5]);

    let received = clients[2].receive(receive("mail", 60, 0)).await.unwrap().into_inner();
    let got: Vec<_> = received.items.iter().map(|item| item.body.clone()).collect();
    assert_eq!(got, [bodies, vec![vec![8; 60_000]]].concat());
    let first = &received.items[0];
    assert_eq!((first.queue.as_str(), first.attempts, first.state()), ("mail", 1, State::Leased));
    assert_eq!(first.headers["kind"], "test");
    let leases: Vec<u64> = received.items.iter().map(|item| item.lease).collect();
    let ack = AckRequest { leases: leases.clone(), request: None, ..Default::default() };
    assert_eq!(clients[0].ack(ack.clone()).await.unwrap().into_inner().lost, [0; 0]);
    assert_eq!(clients[1].ack(ack).await.unwrap().into_inner().lost, leases);

    let long = PushRequest {
        queue: "mail".to_owned(),
        items: items(&[vec![0; (1 << 20) + 1]]),
        request: None,
        ..Default::default()
    };
    let refused = clients[0].push(long).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert_eq!(refused.get_details_error_info().unwrap().reason, "FIELD_OUT_OF_RANGE");
    let fields = refused.get_details_bad_request().unwrap().field_violations;
    assert_eq!(fields[0].field, "items[0].body");
}

#[tokio::test]
async fn a_worker_that_waits_has_the_item_at_once_and_its_successor_when_it_dies() {
    let cluster = Cluster::start(3).await;
    let mut clients = clients(&cluster).await;
    let mut waiting = clients[1].clone();
    let worker = tokio::spawn(async move { waiting.receive(receive("mail", 1, 20)).await });
    // It is parked once its receive was executed: after that another one is later in the order.
    clients[1].receive(receive("other", 1, 0)).await.unwrap();
    let pushed = Instant::now();
    push(&mut clients[0], "mail", &[b"job".to_vec()]).await;
    let received = worker.await.unwrap().unwrap().into_inner();
    assert_eq!(received.items[0].body[..], *b"job");
    assert!(pushed.elapsed() < Duration::from_secs(10), "it waited for the end of its wait");

    // It never says anything again.
    let successor = clients[2].receive(receive("mail", 60, 20)).await.unwrap().into_inner();
    let item = &successor.items[0];
    assert_eq!((item.attempts, item.last_error.as_str()), (2, "lease ended"));
    assert!(pushed.elapsed() >= Duration::from_secs(1), "a lease of 1 s ended early");
    let release = ReleaseRequest {
        leases: vec![item.lease],
        error: "no such address".to_owned(),
        dead: true,
        ..ReleaseRequest::default()
    };
    clients[0].release(release).await.unwrap();
    let list = ListItemsRequest { queue: "mail".to_owned(), ..ListItemsRequest::default() };
    let listed = clients[1].list_items(list).await.unwrap().into_inner().items;
    assert_eq!(
        (listed[0].state(), listed[0].last_error.as_str()),
        (State::Dead, "no such address")
    );
}

#[tokio::test]
async fn a_job_is_suspect_once_two_workers_have_died_with_it() {
    let cluster = Cluster::start(1).await;
    let mut client = clients(&cluster).await.remove(0);
    push(&mut client, "mail", &[b"job".to_vec()]).await;
    for suspect in [false, false, true] {
        let items = client.receive(receive("mail", 1, 30)).await.unwrap().into_inner().items;
        assert_eq!((items[0].suspect, items[0].max_attempts), (suspect, Some(20)));
    }
}

#[tokio::test]
async fn a_job_snoozes_behind_the_others_for_up_to_366_days() {
    const DAY: i64 = 24 * 3_600;
    let mut cluster = Cluster::start(1).await;
    let mut client = clients(&cluster).await.remove(0);
    let snooze = |lease, delay| ReleaseRequest {
        leases: vec![lease],
        delay: seconds(delay),
        untried: true,
        snooze: true,
        ..ReleaseRequest::default()
    };
    push(&mut client, "mail", &[b"first".to_vec()]).await;
    let lease = client.receive(receive("mail", 600, 0)).await.unwrap().into_inner().items[0].lease;
    push(&mut client, "mail", &[b"second".to_vec()]).await;
    for (wrong, field) in [
        (ReleaseRequest { untried: false, ..snooze(lease, 0) }, "snooze"),
        (snooze(lease, 366 * DAY + 1), "delay"),
    ] {
        let refused = client.release(wrong).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument);
        assert_eq!(refused.get_details_bad_request().unwrap().field_violations[0].field, field);
    }
    client.release(snooze(lease, 0)).await.unwrap();
    let items = client.receive(receive("mail", 600, 0)).await.unwrap().into_inner().items;
    assert_eq!(Vec::from_iter(items.iter().map(|it| (it.id, it.attempts))), [(2, 1), (1, 1)]);
    client.release(snooze(items[1].lease, 366 * DAY)).await.unwrap();

    cluster.kill_all().await;
    cluster.start_all();
    assert!(cluster.all_serve().await, "a port is in use");
    let list = ListItemsRequest { queue: "mail".to_owned(), ..ListItemsRequest::default() };
    let item =
        clients(&cluster).await[0].list_items(list).await.unwrap().into_inner().items.remove(0);
    assert_eq!((item.state(), item.attempts, item.max_attempts), (State::Delayed, 0, None));
    assert!((365 * DAY..=366 * DAY).contains(&item.time_left.unwrap().seconds), "{item:?}");
}

#[tokio::test]
async fn an_item_for_a_worker_that_has_hung_up_goes_to_another_at_once() {
    let cluster = Cluster::start(1).await;
    let mut client = clients(&cluster).await.remove(0);
    let mut request = Request::new(receive("mail", 600, 30));
    request.set_timeout(Duration::from_secs(40));
    let mut waiting = client.clone();
    let gone = tokio::time::timeout(Duration::from_millis(300), waiting.receive(request)).await;
    assert!(gone.is_err(), "there was nothing to receive");
    push(&mut client, "mail", &[b"job".to_vec()]).await;
    let received = client.receive(receive("mail", 60, 20)).await.unwrap().into_inner();
    assert_eq!((received.items[0].attempts, received.items[0].last_error.as_str()), (1, ""));
}

#[tokio::test]
async fn both_services_have_the_same_queues() {
    let cluster = Cluster::start(1).await;
    let mut client = clients(&cluster).await.remove(0);
    let mut seven = cluster.client(0).await;
    push(&mut client, "7", &[b"-5".to_vec(), b"text".to_vec()]).await;
    let create = ftqueue::testing::proto::QCreateRequest { label: 7, request: None };
    let queue_id = seven.q_create(create).await.unwrap().into_inner().queue_id;
    seven.q_push(QPushRequest { queue_id, item: 42, request: None }).await.unwrap();
    let pop = ftqueue::testing::proto::QPopRequest { queue_id, request: None };
    assert_eq!(seven.q_pop(pop.clone()).await.unwrap().into_inner().item, Some(-5));
    let refused = seven.q_pop(pop).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert_eq!(refused.get_details_error_info().unwrap().reason, "ITEM_NOT_INTEGER");
    let received = client.receive(receive("7", 60, 0)).await.unwrap().into_inner();
    let bodies: Vec<_> = received.items.into_iter().map(|item| item.body).collect();
    assert_eq!(bodies, [b"text".to_vec(), b"42".to_vec()]);
}
