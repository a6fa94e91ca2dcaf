//! Tasks as all languages send them: a name in the header `task`, and a JSON object of arguments.

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::BATCH;
use crate::client::worker::patience::{first_due, pass_on};
use crate::client::{Job, NewJob, Release};

impl NewJob {
    /// A job of this task, for a worker in any language. `arguments` must be a JSON object.
    pub fn task(name: impl Into<String>, mut arguments: Value) -> Self {
        // A repeat under the same request name must have the same bytes.
        arguments.sort_all_objects();
        Self::new(arguments.to_string()).header("task", name)
    }
}

impl Job {
    /// The arguments of its [task](NewJob::task). A failure handler gets those of the dead job; for a batch, those of its last task.
    ///
    /// # Errors
    /// The job is dead if its body is neither empty nor a JSON object. Arguments that do not fit `T` count as an
    /// [unknown task](Self::unknown_task).
    pub fn arguments<T: DeserializeOwned>(&self) -> Result<T, Release> {
        let mut object = object(&self.body).map_err(|why| Release::failed(why).dead())?;
        if self.failure().is_some() && self.headers.contains_key(BATCH) {
            object =
                object.get("arguments").and_then(Value::as_object).cloned().unwrap_or_default();
        }
        serde_json::from_value(object.into()).map_err(|error| {
            self.pass_on(format!("the arguments do not fit this worker's task: {error}"))
        })
    }

    /// What a worker returns if it lacks this job's task. During a deploy another worker can have it, so this costs no attempt
    /// for a day. If the job has a checkpoint, it never does.
    pub fn unknown_task(&self) -> Release {
        self.pass_on(format!("this worker has no task '{}'", self.task().unwrap_or_default()))
    }

    fn pass_on(&self, why: String) -> Release {
        pass_on(first_due(self), Release::not_begun(), why)
    }
}

pub(super) fn object(body: &[u8]) -> Result<Map<String, Value>, String> {
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| format!("the body of a task must be a JSON object: {error}"))
}
