//! Turns on the failure handlers of a worker's tasks in its queues.

use std::mem::take;
use std::time::Duration;

use tokio::time::sleep;

use super::saver::{is_full, needs_upgrade};
use super::{PAUSE, Trouble, Worker};
use crate::client::{CallError, Job, Release};
use crate::net::proto::{GetQueueRequest, Queue, SetQueueRequest};

/// The longest pause before a refused declaration is tried again.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

impl Worker {
    /// Outlasts an outage, so that the first jobs get their handlers. Gives the queues that have refused them.
    pub(super) async fn declare(&self) -> Vec<String> {
        let mut refused = Vec::new();
        for queue in &self.queues {
            if let Some(why) = self.refusal_of(queue).await {
                self.tell(Trouble::Undeclared { queue, why: &why });
                refused.push(queue.clone());
            }
        }
        refused
    }

    pub(super) async fn declare_later(self, mut queues: Vec<String>) {
        let mut pause = PAUSE;
        while !queues.is_empty() {
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(2 * pause);
            for queue in take(&mut queues) {
                if self.refusal_of(&queue).await.is_some() {
                    queues.push(queue);
                } else {
                    self.tell(Trouble::Declared(&queue));
                }
            }
        }
    }

    /// Tries until a replica answers. None if the queue has the handlers now.
    async fn refusal_of(&self, queue: &str) -> Option<String> {
        loop {
            match self.declare_in(queue).await {
                Ok(true) => return None,
                Ok(false) => return Some("finish the upgrade to 0.6.0".to_owned()),
                Err(error) if is_outage(&error) => self.tell(Trouble::Failed(&error)),
                Err(error) => return Some(format!("{} ({})", error.message(), error.reason())),
            }
            sleep(PAUSE).await;
        }
    }

    /// Whether the queue lists them all now. If it did before, that needs no permission to change it.
    async fn declare_in(&self, queue: &str) -> Result<bool, CallError> {
        let has_all = |queue: Option<Queue>| {
            queue.is_some_and(|it| self.handled.iter().all(|task| it.on_failure.contains(task)))
        };
        let present = self.client.call(GetQueueRequest { queue: queue.to_owned() }).await;
        if present.typed(Some).is_ok_and(|it| has_all(it.answer.queue)) {
            return Ok(true);
        }
        let on_failure = self.handled.iter().map(|task| (task.clone(), true)).collect();
        let request = SetQueueRequest { queue: queue.to_owned(), on_failure, ..Default::default() };
        Ok(has_all(self.client.call(request).await.typed(Some)?.answer.queue))
    }

    /// Any sender can name a handler's task, but only the cluster can set the failure.
    pub(super) fn refuse_forged(&self, job: &Job) -> Result<(), Release> {
        let handled = job.task().and_then(|task| task.strip_suffix(".on_failure"));
        if job.failure().is_none() && self.handled.iter().any(|it| handled == Some(it)) {
            let why = "no job has died: only the cluster can start a failure handler";
            return Err(Release::failed(why).dead());
        }
        Ok(())
    }
}

fn is_outage(error: &CallError) -> bool {
    error.is_temporary()
        && !error.failure().is_misconfigured
        && !is_full(error)
        && !needs_upgrade(error)
}
