//! Signals: named values for one job, and its waits for them.

use std::time::SystemTime;

use super::{Target, given, time};
use crate::client::{Answered, CallError, Client, random};
use crate::net::proto::send_signal_request::By;
use crate::net::proto::{self, SendSignalRequest, signal_wait};

/// A signal to send with [`Client::send_signal`]. A name alone converts to one.
#[derive(Clone, PartialEq, Debug)]
pub struct NewSignal(SendSignalRequest);

impl NewSignal {
    /// A signal without a value. `name` is what the job waits for: 1 to 100 bytes.
    pub fn new(name: impl Into<String>) -> Self {
        Self(SendSignalRequest { name: name.into(), ..SendSignalRequest::default() })
    }

    /// Its value: up to 16 KiB. The libraries read it as JSON, and an empty one as null.
    #[must_use]
    pub fn body(mut self, body: impl Into<Vec<u8>>) -> Self {
        self.0.body = body.into();
        self
    }

    /// A signal with the same key, job and name counts once, also if another program sends it: up to 100 bytes. By
    /// default each call has a random one, for its own retries.
    #[must_use]
    pub fn idempotency_key(mut self, key: impl Into<String>) -> Self {
        self.0.one_time_name = key.into();
        self
    }
}

impl From<&str> for NewSignal {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}

/// The answer of [`Client::send_signal`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Signalled {
    /// The job's id.
    pub id: u64,
    /// Whether the signal has ended a wait. Otherwise the job keeps it for its next wait for that name.
    pub ended_wait: bool,
}

/// A signal that a job has not read yet.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Signal {
    /// It rises with each signal to one job, from 1.
    pub number: u64,
    /// Its name.
    pub name: String,
    /// Its value. It is empty in a list of jobs.
    pub body: Vec<u8>,
    /// The caller that sent it. None in a cluster without a callers file.
    pub sender: Option<String>,
    /// When it was sent.
    pub send_time: Option<SystemTime>,
}

/// A job's wait for a signal, or its sleep.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct SignalWait {
    /// The signal's name. None for a sleep.
    pub name: Option<String>,
    /// The further signals that end it.
    pub other_names: Vec<String>,
    /// When its timeout ends, if it has one.
    pub end_time: Option<SystemTime>,
    /// What has become of it.
    pub state: WaitState,
}

/// What has become of a wait. Only the first of a signal and the timeout counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum WaitState {
    /// The job is not delivered.
    Waiting,
    /// The first of the job's signals with one of its names has ended it.
    Signalled,
    /// Its time is over.
    TimedOut,
    /// One that this version of the client does not know.
    Unknown,
}

impl Client {
    /// Sends a signal to one job. If the job waits for that name, it runs again. Otherwise it keeps the signal for a later
    /// wait. A key means its oldest live job, or else the dead one that a plain retry would take. An id also finds a dead
    /// letter. Counts once, however often it is tried. The caller needs the permission `signal`.
    ///
    /// ```no_run
    /// # async fn run(client: ftqueue::Client) -> Result<(), ftqueue::CallError> {
    /// use ftqueue::{NewSignal, Target};
    ///
    /// let approval = NewSignal::new("approval").body("true");
    /// client.send_signal("orders", Target::Key("order-17"), approval).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// A [`CallError`]. Its reason is `QUEUE_NOT_FOUND`, `ITEM_NOT_FOUND` or `JOB_DEAD` if there is no such
    /// job, and `SIGNALS_FULL` if the job has 32 unread signals, or 32 KiB of them.
    pub async fn send_signal<'a>(
        &self,
        queue: &str,
        job: impl Into<Target<'a>>,
        signal: impl Into<NewSignal>,
    ) -> Result<Answered<Signalled>, CallError> {
        let (by, key_scope, task) = job.into().fields(By::Id, By::Key);
        let mut request =
            SendSignalRequest { queue: queue.to_owned(), by, key_scope, task, ..signal.into().0 };
        if request.one_time_name.is_empty() {
            request.one_time_name = random::name();
        }
        self.call(request)
            .await
            .typed(|it| Some(Signalled { id: it.id, ended_wait: it.ended_wait }))
    }
}

impl From<proto::Signal> for Signal {
    fn from(proto::Signal { number, name, body, sender, send_time }: proto::Signal) -> Self {
        Self { number, name, body, sender: given(sender), send_time: time(send_time) }
    }
}

impl From<proto::SignalWait> for SignalWait {
    fn from(wait: proto::SignalWait) -> Self {
        let state = match wait.state() {
            signal_wait::State::Waiting => WaitState::Waiting,
            signal_wait::State::Signalled => WaitState::Signalled,
            signal_wait::State::TimedOut => WaitState::TimedOut,
            signal_wait::State::Unspecified => WaitState::Unknown,
        };
        Self {
            name: given(wait.name),
            other_names: wait.other_names,
            end_time: time(wait.end_time),
            state,
        }
    }
}
