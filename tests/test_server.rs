//! `ftqueue test-server`, through the Rust fixture.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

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
async fn a_schedule_fires_for_its_last_100_times_also_if_it_is_set_late() {
    let server = server();
    server.advance(DAY).await.unwrap();
    let schedule = NewSchedule::new("* * * * *", NewJob::new("x"));
    server.client().set_schedule("q", "minutely", schedule).await.unwrap();
    server.advance(150 * DAY).await.unwrap();
    let sent = server.sent("q").await.unwrap();
    let times = Vec::from_iter(sent.iter().map(|it| it.job.due_time().unwrap()));
    let gaps = Vec::from_iter(times.windows(2).map(|it| it[1].duration_since(it[0]).unwrap()));
    let minutes = [60 * SECOND; 99];
    assert_eq!(gaps, [&minutes[..], &[150 * DAY - 99 * 60 * SECOND], &minutes].concat());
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
