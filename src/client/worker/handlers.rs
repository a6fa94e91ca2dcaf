//! Turns on the failure handlers of a worker's tasks in its queues, and prepares their jobs.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::saver::{Saver, Stop, is_full};
use super::{PAUSE, Trouble, Worker};
use crate::client::{CallError, Job, Release};
use crate::net::proto::{GetQueueRequest, SetQueueRequest};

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
                Ok(()) => return None,
                Err(error) if is_outage(&error) => self.tell(Trouble::Failed(&error)),
                Err(error) => return Some(format!("{} ({})", error.message(), error.reason())),
            }
            sleep(PAUSE).await;
        }
    }

    /// If the queue lists them all already, this needs no permission to change it.
    async fn declare_in(&self, queue: &str) -> Result<(), CallError> {
        let present = self.client.call(GetQueueRequest { queue: queue.to_owned() }).await;
        if let Ok(Some(present)) = present.result.map(|it| it.answer.queue)
            && self.handled.iter().all(|task| present.on_failure.contains(task))
        {
            return Ok(());
        }
        let on_failure = self.handled.iter().map(|task| (task.clone(), true)).collect();
        let request = SetQueueRequest { queue: queue.to_owned(), on_failure, ..Default::default() };
        self.client.call(request).await.typed(Some).map(drop)
    }

    /// Fetches the dead job's archive for [`Job::failure_step`], if this is a handler and there is one.
    pub(super) fn read_dead_steps(
        &self,
        job: &Job,
    ) -> Option<impl Future<Output = Result<(), Stop>> + use<>> {
        let (bytes, archive) = job.failure_archive()?.clone();
        let saver = Saver::new(Arc::new(self.clone()), job);
        Some(Box::pin(
            async move { saver.archive(bytes, true).await.map(|it| drop(archive.set(it))) },
        ))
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
    let failure = error.failure();
    error.is_outage() && !failure.is_denial() && !failure.is_misconfigured && !is_full(error)
}
