//! Kept results and `GetJob`, as a generated client sees them.

use std::time::{Duration, Instant};

use ftqueue::testing::proto::get_job_response::State;
use ftqueue::testing::proto::*;

use super::flows::{call, outcome, receive};
use super::line::{Line, tls};
use super::site::Site;

const RESULTS: &str = "ftqueue.results.q";

fn seconds(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

fn job(task: &str, key: &str) -> NewItem {
    let headers = [("task".to_owned(), task.to_owned())].into();
    NewItem { key: key.into(), headers, ..NewItem::default() }
}

/// Sends a job to `q`, and receives it.
async fn begin(line: &Line, item: NewItem) -> Item {
    let push = PushRequest { queue: "q".into(), items: vec![item], ..Default::default() };
    assert_eq!(outcome(line, "Push", push).await, "OK");
    receive(line, "q").await
}

fn finish(job: &Item, json: &str) -> CommitRequest {
    let (lease, json, keep) = (job.lease, json.into(), seconds(600));
    let results = vec![NewResult { lease, json, keep, ..NewResult::default() }];
    CommitRequest { acks: vec![lease], results, ..Default::default() }
}

fn by(id: u64, key: &str, task: &str) -> GetJobRequest {
    GetJobRequest {
        queue: "q".into(),
        id,
        key: key.into(),
        task: task.into(),
        ..Default::default()
    }
}

async fn look(line: &Line, request: GetJobRequest) -> (State, u64, String) {
    let found: GetJobResponse = call(line, "GetJob", request).await.unwrap();
    (found.state(), found.id, found.result.unwrap_or_default().json)
}

#[tokio::test]
async fn a_waiter_at_any_replica_gets_a_result_and_nobody_needs_a_second_permission() {
    let site = Site::new();
    site.add_caller("worker", "work = ['q']\npush = ['q']");
    site.add_caller("other", "work = ['other']");
    site.add_caller("reader", "read = ['q']");
    let cluster = site.start(3, &[]).await;
    let open = async |replica: usize, caller| {
        let line = Line::open(cluster.replicas[replica].grpc, &tls(&site)).await.unwrap();
        line.as_caller(&site, caller)
    };
    let (worker, reader) = (&open(0, "worker").await, &open(2, "reader").await);
    let (elsewhere, other) = (&open(1, "worker").await, &open(1, "other").await);
    let quote = begin(worker, job("quote", "7")).await;
    let wait = |time| GetJobRequest { wait: seconds(time), ..by(0, "7", "quote") };
    let begun = Instant::now();
    assert_eq!(look(reader, wait(1)).await.0, State::Running);
    assert!(begun.elapsed() >= Duration::from_secs(1));

    let json = r#"{"value": 18446744073709551616.0}"#;
    assert_eq!(outcome(other, "Commit", finish(&quote, json)).await, "LEASE_LOST");
    let forged =
        vec![Batch { queue: RESULTS.into(), items: vec![job("", "")], ..Batch::default() }];
    let forged = CommitRequest { pushes: forged, ..finish(&quote, json) };
    assert_eq!(outcome(worker, "Commit", forged).await, "RIGHT_MISSING");
    let pushes =
        vec![Batch { queue: "q".into(), items: vec![job("mail", "7")], ..Batch::default() }];
    let request = Some(RequestName { client: "c".into(), number: 1 });
    let commit = CommitRequest { pushes, request, must_exist: true, ..finish(&quote, json) };
    let (found, committed) = tokio::join!(
        look(reader, wait(60)),
        call::<CommitResponse>(elsewhere, "Commit", commit.clone())
    );
    let done = (State::Done, quote.id, json.to_owned());
    assert_eq!((found, committed.unwrap().ids), (done.clone(), vec![quote.id + 1]));
    assert_eq!(outcome(worker, "Commit", commit).await, "LEASE_LOST");

    assert_eq!(look(reader, by(quote.id, "", "")).await, done);
    assert_eq!(look(reader, by(quote.id, "", "mail")).await.0, State::Gone);
    assert_eq!(look(reader, by(0, "7", "mail")).await, (State::Ready, quote.id + 1, String::new()));
    assert_eq!(look(reader, by(quote.id + 9, "7", "quote")).await.0, State::Gone);
    assert_eq!(outcome(worker, "GetJob", wait(0)).await, "RIGHT_MISSING");
}

#[tokio::test]
async fn results_have_limits_and_only_an_override_cuts_their_time() {
    let site = Site::new();
    site.add_caller("all", "work = ['*']\npush = ['*']\nread = ['*']\nmanage = ['*']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let line = &line.as_caller(&site, "all");
    let first = begin(line, job("quote", "7")).await;
    let mut wrong =
        Vec::from(["", "1", "[1]", "{}", r#"{"value": 1"#].map(|it| finish(&first, it)));
    let valid = finish(&first, r#"{"value": 1}"#);
    let pushes =
        vec![Batch { queue: "q".into(), items: vec![job("", ""); 99], ..Batch::default() }];
    wrong.push(CommitRequest { pushes, ..valid.clone() });
    wrong.push(CommitRequest { acks: vec![first.lease + 1], ..valid.clone() });
    wrong.push(valid);
    wrong.last_mut().unwrap().results[0].keep = seconds(367 * 86_400);
    for request in wrong {
        assert_eq!(outcome(line, "Commit", request).await, "FIELD_OUT_OF_RANGE");
    }

    for (as_override, max_age) in [(false, 600), (true, 60)] {
        let policy = Some(Policy { max_age: seconds(60), ..Policy::default() });
        let set =
            SetQueueRequest { queue: RESULTS.into(), policy, as_override, ..Default::default() };
        assert_eq!(outcome(line, "SetQueue", set).await, "OK");
        let job = begin(line, job("quote", "")).await;
        assert_eq!(outcome(line, "Commit", finish(&job, r#"{"value": 1}"#)).await, "OK");
        let get = GetQueueRequest { queue: RESULTS.into() };
        let found: GetQueueResponse = call(line, "GetQueue", get).await.unwrap();
        assert_eq!(found.queue.unwrap().policy.unwrap().max_age, seconds(max_age));
    }

    // Its long body leaves the memory with its headers.
    let mut child = NewItem { text: "x".repeat(8_000), ..job("part", "") };
    child.headers.insert("ftqueue-child".into(), "0".into());
    let children = vec![Batch { queue: "q".into(), items: vec![child], ..Batch::default() }];
    let save = SaveRequest { lease: first.lease, version: 1, children, ..Default::default() };
    assert_eq!(outcome(line, "Save", save).await, "OK");
    let child = receive(line, "q").await;
    let long = format!(r#"{{"value": "{}"}}"#, "x".repeat(70_000));
    assert_eq!(outcome(line, "Commit", finish(&child, &long)).await, "FIELD_OUT_OF_RANGE");
    assert_eq!(outcome(line, "Commit", finish(&child, r#"{"value": 2}"#)).await, "OK");
    let by_lease = Some(list_results_request::By::Lease(first.lease));
    let list = ListResultsRequest { by: by_lease, ..Default::default() };
    let listed: ListResultsResponse = call(line, "ListResults", list).await.unwrap();
    assert_eq!(listed.results[0].body, br#"{"child":"0","value": 2}"#);
    assert_eq!(outcome(line, "Commit", finish(&first, r#"{"value": 3}"#)).await, "OK");
    for (id, task, progress) in [(child.id, "part", None), (first.id, "quote", Some(1))] {
        let found: GetJobResponse = call(line, "GetJob", by(id, "", task)).await.unwrap();
        assert_eq!(
            (&*found.result.unwrap().task, found.progress.map(|it| it.done)),
            (task, progress)
        );
    }
}
