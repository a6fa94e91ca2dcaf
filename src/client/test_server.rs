//! The fixture for users' tests.

use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader};
use std::process::{ChildStdin, Command, Stdio};
use std::time::Duration;
use std::{env, thread};

use super::queues::duration;
use super::{CallError, Client, ClientOptions, Endpoint, Job};
use crate::net::proto::listed_job::End;
use crate::net::proto::{self, AdvanceRequest, AdvanceResponse, ListJobsRequest};

/// A busy machine must not fail a test.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How often [`TestServer::idle`] looks whether a worker is done.
const LOOK_EVERY: Duration = Duration::from_millis(1);

/// One real replica for one test, with a clock that stands still until the test moves it. It stops when this is dropped.
///
/// `docs/reference/test-server.md` says how it differs from a cluster.
///
/// ```no_run
/// # async fn test() -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::Duration;
///
/// use ftqueue::{NewJob, TestServer, Worker};
///
/// let server = TestServer::start()?;
/// let hour = Duration::from_secs(3600);
/// server.client().send_jobs("mail", [NewJob::new("hello").delay(hour)]).await?;
///
/// let worker = Worker::new(server.client(), ["mail"]);
/// worker.run_jobs(async |_| Ok(()), server.idle(&["mail"], hour)).await?;
/// assert!(server.sent("mail").await?[0].is_done);
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct TestServer {
    client: Client,
    /// The server stops when this is closed.
    _input: Option<ChildStdin>,
}

/// A job that a [`TestServer`] has stored.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Sent {
    /// As it is now, or as it was when it left its queue.
    pub job: Job,
    /// Whether it was acked.
    pub is_done: bool,
}

impl TestServer {
    /// Starts the program that `FTQUEUE_BINARY` names, or else `ftqueue` in `PATH`. It blocks until that serves.
    ///
    /// # Errors
    /// If there is no such program, or it is older than this library.
    pub fn start() -> io::Result<Self> {
        let named = env::var_os("FTQUEUE_BINARY").filter(|it| !it.is_empty());
        Self::start_program(named.unwrap_or_else(|| "ftqueue".into()))
    }

    /// The same with this program.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_program(program: impl AsRef<OsStr>) -> io::Result<Self> {
        let name = program.as_ref().display();
        let mut command = Command::new(&program);
        command.args(["test-server", "--stop-with-stdin"]);
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = spawned.map_err(|error| {
            let cure = "install the program ftqueue into PATH, or set FTQUEUE_BINARY";
            io::Error::new(error.kind(), format!("{name}: {error}: {cure}"))
        })?;
        let (input, output) = (child.stdin.take(), child.stdout.take());
        thread::Builder::new().spawn(move || child.wait())?;
        let line = output.and_then(|it| BufReader::new(it).lines().next()).transpose()?;
        let endpoint = line.and_then(|it| it.parse::<Endpoint>().ok()).ok_or_else(|| {
            io::Error::other(format!("{name} has started no test server: it needs 0.7.0 or later"))
        })?;
        let client = Client::new([endpoint], ClientOptions::default().timeout(TIMEOUT));
        Ok(Self { client, _input: input })
    }

    /// A client of this server.
    #[must_use]
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Moves the clock, and waits for no job. Each schedule fires for up to its last 100 times.
    ///
    /// # Errors
    /// If the clock would move by more than 3,660 days in all.
    pub async fn advance(&self, by: Duration) -> Result<(), CallError> {
        self.advance_until(by, &[]).await.map(drop)
    }

    /// Ends once `time` has passed on the server's clock, and no job of these queues runs or is ready. Use it to stop a worker.
    ///
    /// The clock moves only while the worker has nothing to do. So a flow passes each of its waits on the way.
    ///
    /// # Panics
    /// For the errors of [`Self::advance`], and if the server is gone.
    pub async fn idle(&self, queues: &[&str], mut time: Duration) {
        let advance = async |by| {
            self.advance_until(by, queues).await.unwrap_or_else(|error| panic!("{error}"))
        };
        loop {
            let AdvanceResponse { ready, running, .. } = advance(Duration::ZERO).await;
            if ready || running {
                tokio::time::sleep(LOOK_EVERY).await;
            } else if time.is_zero() {
                return;
            } else {
                let passed = advance(time).await.passed.and_then(proto::length);
                time = time.saturating_sub(passed.unwrap_or(time));
            }
        }
    }

    /// All jobs that a queue has ever stored, in their order.
    ///
    /// # Errors
    /// After more than 100,000 jobs, or 256 MiB of them.
    pub async fn sent(&self, queue: &str) -> Result<Vec<Sent>, CallError> {
        let (mut sent, mut page_token) = (Vec::new(), String::new());
        loop {
            let page = self.client.call(ListJobsRequest { page_token }).await.typed(Some)?.answer;
            sent.extend(page.jobs.into_iter().filter_map(|listed| {
                let is_done = listed.end() == End::Done;
                Some(Sent { job: listed.item.filter(|it| it.queue == queue)?.into(), is_done })
            }));
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Ok(sent);
            }
        }
    }

    async fn advance_until(
        &self,
        by: Duration,
        queues: &[&str],
    ) -> Result<AdvanceResponse, CallError> {
        let by = Some(duration(by));
        let until_ready = queues.iter().map(|&name| name.to_owned()).collect();
        Ok(self.client.call(AdvanceRequest { by, until_ready }).await.typed(Some)?.answer)
    }
}
