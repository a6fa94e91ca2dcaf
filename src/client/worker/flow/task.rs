//! Tasks as all languages send them: a name in the header `task`, and a JSON object of arguments.

use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::client::{Job, NewJob, Release};

/// How long a job waits for a worker that knows its task, or for space in its children's queue.
const PATIENCE: Duration = Duration::from_secs(86_400);

impl NewJob {
    /// A job of this task, for a worker in any language. `arguments` must be a JSON object.
    pub fn task(name: impl Into<String>, mut arguments: Value) -> Self {
        // A spawn compares the bodies between runs.
        arguments.sort_all_objects();
        Self::new(arguments.to_string()).header("task", name)
    }
}

impl Job {
    /// The arguments of its [task](NewJob::task).
    ///
    /// # Errors
    /// The job is dead if its body is neither empty nor a JSON object. Arguments that do not fit `T` count as an
    /// [unknown task](Self::unknown_task).
    pub fn arguments<T: DeserializeOwned>(&self) -> Result<T, Release> {
        let object = object(&self.body).map_err(|why| Release::failed(why).dead())?;
        serde_json::from_value(object.into()).map_err(|error| {
            self.pass_on(format!("the arguments do not fit this worker's task: {error}"))
        })
    }

    /// What a worker returns if it lacks this job's task. During a deploy another worker can have it, so this costs no attempt
    /// for a day.
    pub fn unknown_task(&self) -> Release {
        self.pass_on(format!("this worker has no task '{}'", self.task().unwrap_or_default()))
    }

    fn pass_on(&self, why: String) -> Release {
        match next_offer(self.first_due()) {
            Some(delay) => Release::untried().because(why).delay(delay),
            None => Release::failed(why),
        }
    }

    pub(super) fn first_due(&self) -> Option<SystemTime> {
        self.due_time().max(self.push_time)
    }
}

/// How soon a job that cannot run yet is tried again. None if its attempts must count by now.
pub(super) fn next_offer(due: Option<SystemTime>) -> Option<Duration> {
    let age = due?.elapsed().unwrap_or_default();
    (age < PATIENCE).then(|| Duration::from_secs((age.as_secs() / 10).clamp(1, 60)))
}

pub(super) fn object(body: &[u8]) -> Result<Map<String, Value>, String> {
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| format!("the body of a task must be a JSON object: {error}"))
}
