//! Options, policies, commits and riding acks through the Rust client.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use ftqueue::{
    CallError, Change, Client, ClientOptions, Commit, Job, NewJob, NewSchedule, Outcome,
    QueueUpdate, ReceiveOptions, Release, Target, Trouble, Worker,
};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tonic::Code;

use super::proxy::{Mode, Proxy};
use super::*;

const HOUR: Duration = Duration::from_secs(3_600);
const TOO_LONG: Duration = Duration::from_secs(367 * 86_400);

fn client_of(addresses: &[SocketAddr]) -> Client {
    let endpoints = addresses.iter().map(|address| (*address).into());
    Client::new(endpoints, ClientOptions::default().timeout(LIMIT))
}

fn direct(cluster: &Cluster) -> Client {
    client_of(&[cluster.replicas[0].grpc])
}

async fn jobs(client: &Client, queue: &str) -> Vec<Job> {
    client.list_jobs(queue, None, 1_000, None).await.unwrap().answer.entries
}

async fn take(client: &Client, options: ReceiveOptions) -> ftqueue::Received {
    client.receive_jobs(&["q"], options.wait(Duration::ZERO)).await.unwrap().answer
}

async fn until_empty(client: &Client) {
    while !jobs(client, "q").await.is_empty() {
        sleep(Duration::from_millis(20)).await;
    }
}

/// A worker on `q`, and the troubles that it has met.
fn watched(client: Client) -> (Worker, Arc<Mutex<Vec<String>>>) {
    let troubles = Arc::new(Mutex::new(Vec::new()));
    let same = troubles.clone();
    let tell = move |trouble: Trouble<'_>| same.lock().unwrap().push(format!("{trouble:?}"));
    (Worker::new(client, ["q"]).on_trouble(tell), troubles)
}

const UNUPGRADED: [(Code, &str); 2] =
    [(Code::Unimplemented, "METHOD_UNKNOWN"), (Code::Unavailable, "UPGRADE_UNDER_WAY")];

#[tokio::test]
async fn a_client_sends_nothing_until_the_upgrade_has_finished_but_the_commands_do() {
    let cluster = with_items(0).await;
    for (code, reason) in UNUPGRADED {
        let proxy = Proxy::start(&cluster, Mode::Unupgraded(usize::MAX, code, reason)).await;
        let options = ClientOptions::default().timeout(Duration::from_secs(3));
        let error =
            Client::new([proxy.address.into()], options).send_jobs("q", ["x"]).await.unwrap_err();
        assert_eq!((error.reason(), error.outcome()), (reason, Outcome::NotExecuted));
        assert!(error.message().contains("upgrade the replicas first"), "{error}");
        let checks = proxy.count("check_release");
        assert_eq!(proxy.count("push"), 0);

        let words = [
            "send",
            "q",
            "x",
            "--key",
            reason,
            "--replace",
            "--endpoints",
            &proxy.address.to_string(),
        ];
        let sent = tokio::process::Command::from(command(&cluster, &words)).output().await.unwrap();
        assert!(sent.status.success(), "{sent:?}");
        // A send with options is a `Commit`. The command makes no other call.
        assert_eq!(
            ["push", "commit", "get_key", "check_release"].map(|it| proxy.count(it)),
            [0, 1, 0, checks]
        );
    }
}

#[tokio::test]
async fn a_worker_waits_for_the_upgrade_and_its_client_checks_no_more_after_that() {
    let cluster = with_items(3).await;
    let (code, reason) = UNUPGRADED[0];
    let proxy = Proxy::start(&cluster, Mode::Unupgraded(2, code, reason)).await;
    let ((worker, troubles), client) = (watched(client_of(&[proxy.address])), direct(&cluster));
    let working = worker.run_jobs(async |_| Ok(()), until_empty(&client));
    timeout(LIMIT, working).await.unwrap().unwrap();
    let told = troubles.lock().unwrap();
    assert!(told.len() == 2 && told[0].contains("finished its upgrade"), "{told:?}");
    assert_eq!(proxy.count("check_release"), 3);
}

#[tokio::test]
async fn a_move_whose_answer_is_lost_is_repeated_only_without_a_limit() {
    let cluster = with_items(5).await;
    let client = direct(&cluster);
    client.update_queue("to", QueueUpdate::default()).await.unwrap();
    for (most, outcome, moved) in [(Some(2), Some(Outcome::Unknown), 2), (None, None, 5)] {
        let proxy = Proxy::start(&cluster, Mode::LosesFirst("move_items")).await;
        let ended = client_of(&[proxy.address]).move_jobs("q", Some("to"), most, drop).await;
        assert_eq!(ended.err().map(|error| error.outcome()), outcome);
        assert_eq!(jobs(&client, "to").await.len(), moved);
    }
}

#[tokio::test]
async fn conditions_runs_and_first_times_reach_the_replica() {
    let cluster = with_items(0).await;
    let client = direct(&cluster);
    let reason = async |queue, update| {
        client.update_queue(queue, update).await.unwrap_err().reason().to_owned()
    };
    assert_eq!(reason("q", QueueUpdate::default().must_be_new(true)).await, "QUEUE_EXISTS");
    assert_eq!(reason("new", QueueUpdate::default().must_exist(true)).await, "QUEUE_NOT_FOUND");
    client.send_jobs("q", vec![NewJob::new("x").group("g"); 3]).await.unwrap();
    let options = ReceiveOptions::default().lease(HOUR).max_items(9);
    let jobs = take(&client, options.runs(true).keep_first_time(true)).await.jobs;
    let seen: Vec<_> = jobs.iter().map(|job| (job.id, job.first_time().is_some())).collect();
    assert_eq!(seen, [(1, true), (2, true), (3, true)]);
}

#[tokio::test]
async fn bad_values_are_refused_by_field_name_and_change_nothing() {
    let cluster = with_items(1).await;
    let client = direct(&cluster);
    let lease = take(&client, ReceiveOptions::default().lease(HOUR)).await.jobs[0].lease;
    let before = queues(&cluster);
    let refused = |error: CallError, field: &str| {
        assert_eq!((error.reason(), error.outcome()), ("FIELD_OUT_OF_RANGE", Outcome::NotExecuted));
        assert!(error.message().contains(field), "{field}: {error}");
    };
    let (job, long) = (|| NewJob::new("x"), "x".repeat(101));
    for (bad, field) in [
        (job().group(&long), "group"),
        (job().key(&long), "key"),
        (job().priority(10), "priority"),
        (job().priority(i32::MIN), "priority"),
        (job().delay(TOO_LONG), "delay"),
        (job().delay(Duration::MAX), "delay"),
        (job().due_time(SystemTime::now() + TOO_LONG), "due_time"),
        (job().delay(HOUR).due_time(SystemTime::now()), "d"),
        (job().ttl(Duration::ZERO), "ttl"),
        (job().ttl(TOO_LONG), "ttl"),
    ] {
        let error = client.send_jobs("new", [job(), bad.clone()]).await.unwrap_err();
        assert!(!error.message().contains("pushes"), "{error}");
        refused(error, &format!("items[1].{field}"));
        let commit = Commit::default().ack(lease).send("new", ["x"]).send("q", [bad]);
        refused(client.commit(commit).await.unwrap_err(), &format!("pushes[1].items[0].{field}"));
    }
    let update = || QueueUpdate::default().max_attempts(3).max_leased(1);
    for (bad, field) in [
        (update().max_items(u64::MAX), "policy.max_items"),
        (update().max_bytes(u64::MAX), "policy.max_bytes"),
        (update().retry_delay(Duration::ZERO), "policy.retry_delay"),
        (update().max_retry_delay(13 * HOUR), "policy.max_retry_delay"),
        (update().keep_keys(TOO_LONG), "policy.keep_keys"),
        (update().keep_dead(Duration::MAX), "policy.keep_dead"),
        (update().max_age(TOO_LONG), "policy.max_age"),
        (update().max_idle(TOO_LONG), "policy.max_idle"),
        (update().lease(13 * HOUR), "lease_duration"),
    ] {
        refused(client.update_queue("q", bad.clone()).await.unwrap_err(), field);
        refused(client.update_queue("new", bad).await.unwrap_err(), field);
    }
    let hourly = |job| NewSchedule::new("0 * * * *", job);
    for (name, bad, field) in [
        ("", hourly(job()), "schedule.name"),
        ("s", NewSchedule::new("61 * * * *", ""), "schedule.cron"),
        ("s", NewSchedule::new("* * * * * *", ""), "schedule.cron"),
        ("s", NewSchedule::new("0 0 30 2 *", ""), "schedule.cron"),
        ("s", hourly(job()).time_zone("Europe/Nowhere"), "schedule.time_zone"),
        ("s", hourly(job().delay(HOUR)), "schedule.item"),
        ("s", hourly(NewJob::new(vec![0; 33 << 10])), "schedule.item"),
    ] {
        refused(client.set_schedule("new", name, bad).await.unwrap_err(), field);
    }
    let named = ReceiveOptions::default().acks([lease]).worker(&long);
    refused(client.receive_jobs(&["q"], named).await.unwrap_err(), "worker");
    refused(client.get_job("q", Target::Key(&long)).await.unwrap_err(), "key");
    assert_eq!(queues(&cluster), before);
}

#[tokio::test]
async fn a_refused_commit_says_why_and_keeps_its_leases() {
    let cluster = with_items(2).await;
    let client = direct(&cluster);
    client.update_queue("next", QueueUpdate::default().max_items(1)).await.unwrap();
    let leased = take(&client, ReceiveOptions::default().max_items(2)).await.jobs;
    let first = || Commit::default().ack(leased[0].lease);
    client
        .change_jobs("q", Change::Remove, &[leased[1].id].into_iter().collect(), drop)
        .await
        .unwrap();
    for (commit, reason) in [
        (first().send("other", ["a"]).send("next", ["b", "c"]), "QUEUE_AT_LIMIT"),
        (first().ack(leased[1].lease).send("other", ["a"]), "LEASE_LOST"),
    ] {
        let error = client.commit(commit).await.unwrap_err();
        assert!(error.reason() == reason && !error.is_temporary(), "{error}");
        assert!(matches!(error.outcome(), Outcome::Executed { .. }), "{error}");
    }
    let keyed = NewJob::new("a").key("k");
    let commit = first().send("other", [keyed.clone(), keyed]).send("next", ["b"]);
    assert_eq!(client.commit(commit).await.unwrap().answer, [1, 0, 1]);
    assert_eq!(client.get_job("q", leased[0].id).await.unwrap_err().reason(), "ITEM_NOT_FOUND");
    assert_eq!(client.get_job("other", Target::Key("k")).await.unwrap().answer.body, b"a");
}

#[tokio::test]
async fn acks_ride_on_a_receive_and_are_done_before_it_waits() {
    let cluster = with_items(2).await;
    let client = direct(&cluster);
    let first = take(&client, ReceiveOptions::default()).await.jobs[0].lease;
    let second = take(&client, ReceiveOptions::default().acks([first])).await;
    assert_eq!((second.jobs[0].id, second.lost.len()), (2, 0));
    let waiting = |lease| ReceiveOptions::default().acks([lease]).wait(HOUR);
    let again = timeout(LIMIT, client.receive_jobs(&["q"], waiting(first))).await;
    let again = again.unwrap().unwrap().answer;
    assert_eq!((again.lost, again.was_repeated), (vec![first], false));
    tokio::select! {
        ended = client.receive_jobs(&["q"], waiting(second.jobs[0].lease)) => panic!("{ended:?}"),
        acked = timeout(LIMIT / 2, until_empty(&client)) => acked.unwrap(),
    }
}

#[tokio::test]
async fn a_worker_acks_each_job_whatever_becomes_of_its_receives() {
    for mode in [Mode::Faithful, Mode::LosesAnswer, Mode::HoldsReceives] {
        // A lost answer would have the next item, and a receive that hangs keeps its job's place.
        let items = if mode == Mode::Faithful { 20 } else { 1 };
        let cluster = with_items(items).await;
        let proxy = Proxy::start(&cluster, mode).await;
        let ((worker, troubles), client) = (watched(client_of(&[proxy.address])), direct(&cluster));
        let done = Mutex::new(Vec::new());
        let job = |job: Job| {
            done.lock().unwrap().push((job.id, job.worker().unwrap().to_owned()));
            async { Ok(()) }
        };
        let working = worker.run_jobs(job, until_empty(&client));
        if mode == Mode::HoldsReceives {
            // Well within the first try of the receive.
            tokio::select! {
                ended = working => panic!("{ended:?}"),
                acked = timeout(LIMIT / 3, until_empty(&client)) => acked.unwrap(),
            }
        } else {
            timeout(LIMIT, working).await.unwrap().unwrap();
        }
        let (ids, names): (Vec<_>, Vec<_>) = done.lock().unwrap().iter().cloned().unzip();
        assert!(ids.into_iter().eq(1..=items as u64));
        assert!(names.iter().all(|name| name.ends_with(&format!(":{}", std::process::id()))));
        assert_eq!(*troubles.lock().unwrap(), [""; 0]);
        if mode == Mode::Faithful {
            assert_eq!(proxy.count("riding"), items);
            // On a busy machine, a slow receive is followed by an ack.
            assert!(proxy.count("ack") < items / 2);
        }
    }
}

#[tokio::test]
async fn a_worker_tells_of_a_lease_that_was_lost_before_its_ack_or_commit() {
    for follow_ups in [Commit::default(), Commit::default().send("next", ["x"])] {
        let cluster = with_items(1).await;
        let (client, lost) = (direct(&cluster), Arc::new(Notify::new()));
        let job = |job: Job| {
            let (client, follow_ups) = (client.clone(), follow_ups.clone());
            async move {
                client
                    .change_jobs("q", Change::Remove, &[job.id].into_iter().collect(), drop)
                    .await?;
                Ok(follow_ups)
            }
        };
        let same = lost.clone();
        let worker = Worker::new(client.clone(), ["q"]).on_trouble(move |trouble| {
            if matches!(trouble, Trouble::Lost(_)) {
                same.notify_one();
            }
        });
        timeout(LIMIT, worker.run_stage(job, lost.notified())).await.unwrap().unwrap();
        assert_eq!(queues(&cluster).len(), 1);
    }
}

#[tokio::test]
async fn follow_ups_that_are_refused_for_good_fail_the_attempt() {
    let (cluster, begun) = (with_items(1).await, Notify::new());
    let job = |_| {
        begun.notify_one();
        async { Ok::<_, Release>(Commit::default().send("next", [NewJob::new("x").priority(10)])) }
    };
    let worker = Worker::new(direct(&cluster), ["q"]);
    timeout(LIMIT, worker.run_stage(job, begun.notified())).await.unwrap().unwrap();
    let error = peek(&cluster)[0]["last_error"].as_str().unwrap().to_owned();
    assert!(
        error.starts_with("its follow-ups were refused") && error.contains("priority"),
        "{error}"
    );
}
