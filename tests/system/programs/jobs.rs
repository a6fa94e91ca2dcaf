//! Sends, receives and settings, on a real replica.

use std::time::Duration;

use ftqueue::{
    Client, ClientOptions, Job, NewJob, QueueUpdate, ReceiveOptions, RequestName, Worker,
};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::cluster::{Cluster, LIMIT};

const HOUR: Duration = Duration::from_secs(3_600);

async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start(1).await;
    let options = ClientOptions::default().timeout(LIMIT);
    let client = Client::new([cluster.replicas[0].grpc.into()], options);
    (cluster, client)
}

#[tokio::test]
async fn jobs_are_sent_once_and_listed_and_received() {
    let (_cluster, client) = start().await;
    let name = RequestName { client: "me".into(), number: 1 };
    client.send_jobs("q", [NewJob::new("a").header("k", "v")]).await.unwrap();
    let first = client.named(name.clone()).send_jobs("q", ["b", "c"]).await.unwrap();
    let again = client.named(name).send_jobs("q", ["b", "c"]).await.unwrap();
    assert_eq!((again.answer, again.duplicate), (first.answer, true));

    let jobs = client.list_jobs("q", None, 2, None).await.unwrap().answer;
    assert!(jobs.next.is_some() && jobs.entries.iter().map(|job| job.id).eq([1, 2]));

    let options = ReceiveOptions::default().max_items(2).lease(HOUR).wait(Duration::ZERO);
    let jobs = client.receive_jobs(&["q"], options).await.unwrap().answer.jobs;
    assert_eq!((jobs.len(), &*jobs[0].body, &*jobs[0].headers["k"]), (2, &b"a"[..], "v"));
    assert!(jobs[0].time_left > HOUR / 2);
}

#[tokio::test]
async fn a_worker_hands_out_jobs_and_acks_them() {
    let ((_cluster, client), begun) = (start().await, Notify::new());
    client.send_jobs("q", [NewJob::new("a").header("k", "v")]).await.unwrap();
    let job = |job: Job| {
        assert_eq!((&*job.body, &*job.headers["k"]), (&b"a"[..], "v"));
        begun.notify_one();
        async { Ok(()) }
    };
    let worker = Worker::new(client.clone(), ["q"]);
    timeout(LIMIT, worker.run_jobs(job, begun.notified())).await.unwrap().unwrap();
    assert_eq!(client.list_jobs("q", None, 1, None).await.unwrap().answer.entries, []);
}

#[tokio::test]
async fn an_update_changes_what_it_names_or_is_refused_as_a_whole() {
    let (_cluster, client) = start().await;
    let update = QueueUpdate::default().paused(true).lease(HOUR).max_attempts(3);
    let info = client.update_queue("q", update).await.unwrap().answer;
    assert_eq!((info.paused, info.lease, info.max_attempts), (true, HOUR, 3));

    let resume = QueueUpdate::default().paused(false);
    for (update, words) in [
        (resume.clone().lease(Duration::ZERO), "1 s to 12 h"),
        (resume.clone().lease(Duration::MAX), "1 s to 12 h"),
        (resume.max_attempts(1_000_001), "more than 1000000"),
    ] {
        let error = client.update_queue("q", update).await.unwrap_err();
        assert!(error.code() == "INVALID_ARGUMENT" && error.message().contains(words), "{error}");
    }
    assert_eq!(client.describe_queues("", 9, None).await.unwrap().answer.entries, [info]);

    let queue =
        client.update_queue("q", QueueUpdate::default().max_attempts(0)).await.unwrap().answer;
    assert_eq!((queue.paused, queue.lease, queue.max_attempts), (true, HOUR, 0));
    assert_eq!(client.describe_queues("", 9, None).await.unwrap().answer.entries, [queue]);
}
