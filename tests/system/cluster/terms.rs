//! Conditions, one-time names, reports by id, runs and long headers, over gRPC.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::*;
use ftqueue::testing::work::limits::{MAX_BODY, MAX_HEADER_BYTES};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use tonic_types::StatusExt as _;

use crate::cluster::{Cluster, LIMIT};
use crate::support::backlog::calls::seconds;

type Client = QueuesClient<Channel>;

async fn at(cluster: &Cluster, id: usize) -> Client {
    QueuesClient::new(cluster.replicas[id].channel().await)
}

/// A request without a deadline would get one of 10 s, which a busy machine can miss.
fn patient<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(LIMIT);
    request
}

/// The answer of a call, or the reason of its refusal.
macro_rules! call {
    ($client:expr, $method:ident, $request:expr) => {
        answer($client.$method(patient($request)).await)
    };
}

fn answer<T>(result: Result<Response<T>, Status>) -> Result<T, String> {
    result.map(Response::into_inner).map_err(|it| it.get_details_error_info().unwrap().reason)
}

/// A push to `q` with an item of each of these groups.
fn push(groups: &[&str]) -> PushRequest {
    let item = |group: &&str| NewItem { group: (*group).into(), ..Default::default() };
    PushRequest {
        queue: "q".into(),
        items: groups.iter().map(item).collect(),
        ..Default::default()
    }
}

/// It takes items of `q` for an hour, and does not wait.
fn receive(max_items: u32) -> ReceiveRequest {
    let (queues, lease_duration, wait) = (vec!["q".into()], seconds(3_600), seconds(0));
    ReceiveRequest { queues, max_items, lease_duration, wait, ..Default::default() }
}

/// How many items of `q` are ready, leased and dead.
async fn counts(client: &mut Client) -> [u64; 3] {
    let answer = call!(client, get_queue, GetQueueRequest { queue: "q".into() });
    answer.unwrap().queue.map(|it| [it.ready, it.leased, it.dead]).unwrap()
}

fn ids(items: &[Item]) -> Vec<u64> {
    items.iter().map(|item| item.id).collect()
}

#[tokio::test]
async fn a_call_whose_condition_fails_changes_nothing() {
    let cluster = Cluster::start(1).await;
    let mut client = at(&cluster, 0).await;
    let set = |must_exist, attempts| SetQueueRequest {
        queue: "q".into(),
        max_attempts: Some(attempts),
        must_exist,
        must_be_new: !must_exist,
        ..Default::default()
    };
    let conditional = async |client: &mut Client| {
        let batch = Batch { queue: "q".into(), items: push(&[""]).items, ..Default::default() };
        let commit = CommitRequest { pushes: vec![batch], must_exist: true, ..Default::default() };
        [
            call!(client, push, PushRequest { must_exist: true, ..push(&[""]) }).err(),
            call!(client, commit, commit).err(),
            call!(client, receive, ReceiveRequest { must_exist: true, ..receive(1) }).err(),
            call!(client, set_queue, set(true, 3)).err(),
        ]
    };
    let refusals = conditional(&mut client).await;
    assert_eq!(refusals.each_ref().map(Option::as_deref), [Some("QUEUE_NOT_FOUND"); 4]);
    // So none of them has made the queue.
    call!(client, set_queue, set(false, 2)).unwrap();
    assert_eq!(conditional(&mut client).await, [None, None, None, None]);
    assert_eq!(call!(client, set_queue, set(false, 4)).unwrap_err(), "QUEUE_EXISTS");
    let queue = call!(client, get_queue, GetQueueRequest { queue: "q".into() }).unwrap().queue;
    assert_eq!(queue.map(|it| (it.max_attempts, it.ready, it.leased)), Some((3, 1, 1)));
}

#[tokio::test]
async fn a_one_time_name_counts_once_at_all_replicas() {
    let cluster = Cluster::start(3).await;
    let mut client = at(&cluster, 0).await;
    let named = |name: &str, groups| PushRequest { one_time_name: name.into(), ..push(groups) };
    // A refusal is not remembered.
    let early = PushRequest { must_exist: true, ..named("a", &["g", "h"]) };
    assert_eq!(call!(client, push, early).unwrap_err(), "QUEUE_NOT_FOUND");
    let first = call!(client, push, named("a", &["g", "h"])).unwrap();
    assert_eq!((&first.ids[..], first.duplicate), (&[1, 2][..], false));
    for id in cluster.all() {
        let again = call!(at(&cluster, id).await, push, named("a", &["g", "h"])).unwrap();
        assert_eq!(again, PushResponse { duplicate: true, ..first.clone() }, "at r{id}");
    }
    assert_eq!(call!(client, push, named("b", &["g", "h"])).unwrap().ids, [3, 4]);
    assert_eq!(call!(client, push, named("a", &["other"])).unwrap().ids, [5]);
    assert_eq!(counts(&mut client).await, [5, 0, 0]);
}

#[tokio::test]
async fn a_report_by_id_acts_on_the_latest_hand_out() {
    let cluster = Cluster::start(1).await;
    let mut client = at(&cluster, 0).await;
    call!(client, push, push(&[""; 4])).unwrap();
    assert_eq!(ids(&call!(client, receive, receive(3)).unwrap().items), [1, 2, 3]);
    let release = |ids: &[u64], dead: bool| ReleaseRequest {
        queue: "q".into(),
        ids: ids.into(),
        delay: seconds(0).filter(|_| !dead),
        dead,
        ..Default::default()
    };
    // Item 4 was never handed out, and there is no item 9.
    assert_eq!(call!(client, release, release(&[1, 2, 4, 9], false)).unwrap().lost, [4, 9]);
    assert_eq!(call!(client, release, release(&[3], true)).unwrap().lost, [0; 0]);
    assert_eq!(counts(&mut client).await, [3, 0, 1]);

    let (queue, lease_duration) = ("q".into(), seconds(3_600));
    let renew = RenewRequest { queue, ids: vec![1, 3, 4], lease_duration, ..Default::default() };
    assert_eq!(call!(client, renew, renew).unwrap().lost, [3, 4]);
    assert_eq!(counts(&mut client).await, [2, 1, 1]);

    let ack = AckRequest { queue: "q".into(), ids: vec![1, 2, 3, 4], ..Default::default() };
    let both = AckRequest { leases: vec![1], ..ack.clone() };
    assert_eq!(call!(client, ack, both).unwrap_err(), "FIELD_OUT_OF_RANGE");
    assert_eq!(call!(client, ack, ack).unwrap().lost, [3, 4]);
    assert_eq!(counts(&mut client).await, [1, 0, 1]);
}

#[tokio::test]
async fn a_receive_that_waits_gets_the_next_run_once_the_last_is_over() {
    let cluster = Cluster::start(1).await;
    let mut client = at(&cluster, 0).await;
    let runs = |most| ReceiveRequest { runs: true, ..receive(most) };
    call!(client, push, push(&["a", "b", "a", "a", "a", "a", "b"])).unwrap();
    let first = call!(client, receive, runs(3)).unwrap().items;
    assert_eq!(ids(&first), [1, 3, 4]);
    assert_eq!(ids(&call!(client, receive, runs(9)).unwrap().items), [2, 7]);

    let mut waiter = client.clone();
    let waiting = async {
        loop {
            let answer = call!(waiter, receive, ReceiveRequest { wait: seconds(10), ..runs(9) });
            if let Some(answer) = Some(answer.unwrap()).filter(|it| !it.items.is_empty()) {
                return answer;
            }
        }
    };
    let acks = async {
        let mut last = 0;
        for item in &first {
            let ack = AckRequest { leases: vec![item.lease], ..Default::default() };
            last = call!(client, ack, ack).unwrap().sequence;
        }
        last
    };
    let (next, last_ack) = tokio::join!(tokio::time::timeout(2 * LIMIT, waiting), acks);
    let next = next.expect("the next run");
    assert_eq!(ids(&next.items), [5, 6]);
    assert!(next.sequence > last_ack, "{} is before the last ack, {last_ack}", next.sequence);
}

#[tokio::test]
async fn headers_can_take_the_room_of_the_body() {
    let cluster = Cluster::start(3).await;
    let mut client = at(&cluster, 0).await;
    let headers = [("k".to_owned(), "v".repeat(MAX_BODY + MAX_HEADER_BYTES - 2))];
    let with_body = |body: &'static str| {
        let item =
            NewItem { body: body.into(), headers: headers.clone().into(), ..Default::default() };
        PushRequest { items: vec![item], ..push(&[]) }
    };
    assert_eq!(call!(client, push, with_body("12")).unwrap_err(), "FIELD_OUT_OF_RANGE");
    call!(client, push, with_body("1")).unwrap();
    let items = call!(at(&cluster, 2).await, receive, receive(9)).unwrap().items;
    assert!(items.len() == 1 && items[0].body == "1" && items[0].headers == headers.into());
}
