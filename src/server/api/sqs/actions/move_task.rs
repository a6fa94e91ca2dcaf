//! One move task. Annotations of its queue hold its state, so every replica can list and cancel it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::OwnedSemaphorePermit;

use crate::model::operation::work::State;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::{MoveItemsRequest, SetQueueRequest};
use crate::server::api::queues::times::now;
use crate::server::api::sqs::fault::Fault;
use crate::server::api::sqs::queue::Queue;
use crate::server::api::sqs::visit::{Detached, Visit};

/// The annotation in which a queue keeps the last [`Task`] that moved its messages.
const LAST_TASK: &str = "aws.move";
/// The one with the id of a cancelled task. It is apart, so that a step in flight cannot overwrite it.
const CANCELLED: &str = "aws.move.cancelled";
/// A task that takes no step for so many milliseconds has lost its replica, or its caller's rights.
const ABANDONED_AFTER: u64 = 60_000;

/// Times are in milliseconds since 1970.
#[derive(Serialize, Deserialize, Default)]
#[serde(default)]
pub(super) struct Task {
    pub id: String,
    pub started: u64,
    /// None if each message goes back to its source.
    pub destination: Option<String>,
    /// Messages a second.
    pub rate: Option<u32>,
    pub to_move: u64,
    pub moved: u64,
    pub failure: Option<String>,
    /// The time of its last step, if another one follows.
    stepped: Option<u64>,
    #[serde(skip)]
    is_cancelled: bool,
    #[serde(skip)]
    stayed: u64,
    #[serde(skip)]
    page_token: String,
}

impl Task {
    /// It looks at as many messages as are ready now. So one that dies again at once does not go round for ever.
    pub(super) fn new(
        id: String,
        source: &Queue,
        destination: Option<String>,
        rate: Option<u32>,
    ) -> Self {
        let (started, to_move) = (now(), source.count(State::Ready));
        let stepped = (to_move > 0).then_some(started);
        Self { id, started, destination, rate, to_move, stepped, ..Self::default() }
    }

    pub(super) fn last_of(source: &Queue) -> Option<Self> {
        let mut task: Self = serde_json::from_str(source.annotation(LAST_TASK)?).ok()?;
        task.is_cancelled = source.annotation(CANCELLED) == Some(&*task.id);
        if task.is_running()
            && task.stepped.is_some_and(|time| now().abs_diff(time) > ABANDONED_AFTER)
        {
            task.fail("TaskInterrupted");
        }
        Some(task)
    }

    pub(super) fn is_running(&self) -> bool {
        self.stepped.is_some() && !self.is_cancelled
    }

    pub(super) fn status(&self) -> &'static str {
        match (self.stepped, &self.failure) {
            (Some(_), _) if self.is_cancelled => "CANCELLED",
            (Some(_), _) => "RUNNING",
            (None, Some(_)) => "FAILED",
            (None, None) => "COMPLETED",
        }
    }

    /// Moves all messages, or those of one second, and notes that.
    pub(super) async fn advance(&mut self, visit: &Visit<'_>, source: &str) -> Result<(), Fault> {
        let (is_first, mut ended) = (self.page_token.is_empty(), Ok(()));
        while self.is_running() {
            ended =
                self.step(visit, source).await.inspect_err(|fault| self.fail(fault.kind.row().2));
            if self.rate.is_some() {
                break;
            }
        }
        if ended.is_err() && is_first && self.moved == 0 {
            return ended;
        }
        ended.and(annotate(visit, source, LAST_TASK, as_json(self)).await)
    }

    /// Advances once a second, until it ends, is cancelled, or another task has taken its place.
    pub(super) async fn go_on(
        mut self,
        request: Detached,
        source: String,
        _turn: OwnedSemaphorePermit,
    ) -> Result<(), Fault> {
        while self.is_running() {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let visit = request.resume()?;
            let noted = Self::last_of(&visit.latest(source.clone()).await?);
            if !noted.is_some_and(|it| it.id == self.id && it.is_running()) {
                break;
            }
            self.advance(&visit, &source).await?;
        }
        Ok(())
    }

    pub(super) async fn cancel(&self, visit: &Visit<'_>, source: &str) -> Result<(), Fault> {
        annotate(visit, source, CANCELLED, self.id.clone()).await
    }

    async fn step(&mut self, visit: &Visit<'_>, source: &str) -> Result<(), Fault> {
        let request = MoveItemsRequest {
            queue: source.to_owned(),
            to_queue: self.destination.clone().unwrap_or_default(),
            page_size: self.left().min(self.rate.map_or(MAX_TOUCHED as u64, u64::from)) as i32,
            page_token: self.page_token.clone(),
            with_delayed: false,
        };
        let page = visit.call(&request).await?;
        self.moved += u64::from(page.moved);
        self.stayed += u64::from(page.stayed);
        if page.stayed > 0 {
            let why = if self.destination.is_some() {
                "MessagesInFlight"
            } else {
                "CouldNotDetermineMessageSource"
            };
            self.failure = Some(why.to_owned());
        }
        self.page_token = page.next_page_token;
        self.stepped = (self.left() > 0 && !self.page_token.is_empty()).then(now);
        Ok(())
    }

    fn left(&self) -> u64 {
        self.to_move.saturating_sub(self.moved + self.stayed)
    }

    fn fail(&mut self, why: &str) {
        (self.stepped, self.failure) = (None, Some(why.to_owned()));
    }
}

async fn annotate(visit: &Visit<'_>, queue: &str, key: &str, text: String) -> Result<(), Fault> {
    let (queue, annotations) = (queue.to_owned(), [(key.to_owned(), text)].into());
    let request = SetQueueRequest { queue, must_exist: true, annotations, ..Default::default() };
    visit.call(&request).await.map(drop)
}

pub(super) fn as_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("it has only texts and numbers")
}
