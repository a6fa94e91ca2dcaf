//! `ftqueue test-server`, through the Rust fixture.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use ftqueue::{
    Flow, ItemState, NewJob, NewSchedule, QueueUpdate, ReceiveOptions, Release, TestServer, Worker,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_ftqueue");
const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(86_400);

fn server() -> TestServer {
    TestServer::start_program(PROGRAM).unwrap()
}

async fn states(server: &TestServer) -> Vec<ItemState> {
    server.sent("q").await.unwrap().iter().map(|it| it.job.state).collect()
}

#[tokio::test]
async fn a_flow_passes_each_wait_on_the_way() {
    async fn dunning(flow: Flow) -> Result<(), Release> {
        for days in [3, 4, 5] {
            flow.sleep(days * DAY).await?;
        }
        Ok(())
    }

    let server = server();
    server.client().send_jobs("q", ["{}"]).await.unwrap();
    let worker = Worker::new(server.client(), ["q"]);
    for (time, is_done) in [(12 * DAY - SECOND, false), (SECOND, true)] {
        worker.run_flows(dunning, server.idle(&["q"], time)).await.unwrap();
        assert_eq!(server.sent("q").await.unwrap()[0].is_done, is_done);
    }
}

#[tokio::test]
async fn a_lease_never_ends_and_a_retry_has_no_jitter() {
    let server = server();
    let client = server.client();
    let update = QueueUpdate::default().retry_delay(100 * SECOND).retry_jitter(true);
    client.update_queue("q", update).await.unwrap();
    client.send_jobs("q", ["x"; 10]).await.unwrap();
    let received = client.receive_jobs(&["q"], ReceiveOptions::default().max_items(10)).await;
    let leases = Vec::from_iter(received.unwrap().answer.jobs.iter().map(|job| job.lease));
    server.advance(300 * DAY).await.unwrap();
    assert_eq!(states(&server).await, [ItemState::Leased; 10]);

    client.release(&leases, Release::failed("no")).await.unwrap();
    for (time, state) in [(99 * SECOND, ItemState::Delayed), (SECOND, ItemState::Ready)] {
        server.advance(time).await.unwrap();
        assert_eq!(states(&server).await, [state; 10]);
    }
}

#[tokio::test]
async fn a_schedule_fires_for_its_last_100_times_and_a_declared_one_from_the_start() {
    let server = server();
    server.advance(DAY).await.unwrap();
    let declared = NewJob::new("x").header("declared-in-code", "1");
    for (queue, job) in [("q", declared), ("by hand", NewJob::new("x"))] {
        let schedule = NewSchedule::new("* * * * *", job);
        server.client().set_schedule(queue, "minutely", schedule).await.unwrap();
    }
    assert!(server.sent("by hand").await.unwrap().is_empty());
    server.advance(150 * DAY).await.unwrap();
    let sent = server.sent("q").await.unwrap();
    let times = Vec::from_iter(sent.iter().map(|it| it.job.due_time().unwrap()));
    let gaps = Vec::from_iter(times.windows(2).map(|it| it[1].duration_since(it[0]).unwrap()));
    let minutes = [60 * SECOND; 99];
    assert_eq!(gaps, [&minutes[..], &[150 * DAY - 99 * 60 * SECOND], &minutes].concat());
}

#[tokio::test]
async fn a_schedule_that_no_worker_serves_neither_floods_nor_slows_a_long_run() {
    let server = server();
    let client = server.client();
    client.update_queue("full", QueueUpdate::default().max_items(1)).await.unwrap();
    for (queue, cron) in [("full", "@monthly"), ("unserved", "* * * * *")] {
        client.set_schedule(queue, "s", NewSchedule::new(cron, "x")).await.unwrap();
    }
    server.idle(&["q"], 3_000 * DAY).await;
    for (queue, jobs) in [("full", 1), ("unserved", 100)] {
        assert_eq!(server.sent(queue).await.unwrap().len(), jobs);
    }
}

#[tokio::test]
async fn a_due_time_is_a_date_however_far_the_clock_has_moved() {
    for ahead in [Duration::ZERO, 400 * DAY] {
        let server = server();
        server.advance(ahead).await.unwrap();
        let job = NewJob::new("x").due_time(SystemTime::now() + ahead + DAY).ttl(DAY);
        server.client().send_jobs("q", [job]).await.unwrap();
        for state in [ItemState::Delayed, ItemState::Ready, ItemState::Dead] {
            assert_eq!(states(&server).await, [state]);
            server.advance(DAY).await.unwrap();
        }
    }
}

#[tokio::test]
async fn jobs_with_the_same_due_time_keep_their_order() {
    let (server, due) = (server(), SystemTime::now() + DAY);
    for _ in 0..20 {
        server.client().send_jobs("q", [NewJob::new("x").due_time(due)]).await.unwrap();
    }
    server.advance(DAY).await.unwrap();
    let all = server.client().receive_jobs(&["q"], ReceiveOptions::default().max_items(20)).await;
    assert!(all.unwrap().answer.jobs.iter().map(|job| job.id).eq(1..=20));
}

#[tokio::test]
async fn only_the_first_declaration_of_a_schedule_holds_from_the_start() {
    let server = server();
    server.advance(3 * DAY).await.unwrap();
    for cron in ["@daily", "@hourly"] {
        let schedule = NewSchedule::new(cron, NewJob::new("x").header("declared-in-code", "1"));
        server.client().set_schedule("q", "s", schedule).await.unwrap();
        assert_eq!(server.sent("q").await.unwrap().len(), 3);
        server.client().delete_schedule("q", "s").await.unwrap();
    }
}

#[tokio::test]
async fn the_clock_has_a_limit_and_a_missing_program_is_named() {
    let error = server().advance(3_661 * DAY).await.unwrap_err();
    assert!(error.message().contains("3,660 days"), "{error}");
    let error = TestServer::start_program("no-such-program").unwrap_err();
    assert!(error.to_string().contains("set FTQUEUE_BINARY"), "{error}");
}

#[test]
fn it_ignores_the_settings_of_a_cluster_and_leaves_nothing_behind() {
    let (temporary, data) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut command = Command::new(PROGRAM);
    command.args(["test-server", "--stop-with-stdin"]).env("TMPDIR", temporary.path());
    command.env("FTQUEUE_DATA", data.path()).env("FTQUEUE_CALLERS", data.path().join("missing"));
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    assert!(line.starts_with("127.0.0.1:"), "{line}");
    let entries = || [&temporary, &data].map(|it| it.path().read_dir().unwrap().count());
    assert_eq!(entries(), [1, 0]);
    // This closes its standard input.
    assert!(server.wait().unwrap().success());
    assert_eq!(entries(), [0, 0]);
}
