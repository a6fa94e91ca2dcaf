//! "Send these jobs, then run this task with their results", as one job of that task.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::run::Run;
use super::spawn::Spawn;
use super::task::object;
use crate::client::worker::results::is_default;
use crate::client::{Job, NewJob, Release, Worker};
use crate::model::operation::work::limits::MAX_BODY;
use crate::net::proto;

/// The header of such a job, and the name of its spawn.
pub(crate) const BATCH: &str = "ftqueue-batch";

/// Jobs, and a last job that gets their results. One push stores it all, so a sender that dies leaves all or nothing.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use ftqueue::{Batch, NewJob};
/// use serde_json::json;
///
/// let pages = (0..500).map(|page| NewJob::task("render", json!({ "page": page })));
/// let bind = NewJob::task("bind", json!({ "book": "atlas" }));
/// client.send_jobs("books", [Batch::new("pages", pages).then(bind)?]).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Batch {
    jobs: Vec<(String, NewJob)>,
    allow_failures: bool,
}

/// Why jobs cannot form a [`Batch`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InvalidBatch(String);

#[derive(Serialize, Deserialize)]
struct Body {
    #[serde(default)]
    arguments: Map<String, Value>,
    #[serde(default)]
    allow_failures: bool,
    jobs: Vec<Part>,
}

/// Jobs in a row that have the same options.
#[derive(Serialize, Deserialize, Default)]
struct Part {
    #[serde(flatten)]
    options: Options,
    bodies: Vec<Value>,
    #[serde(default, skip_serializing_if = "are_empty")]
    keys: Vec<String>,
    #[serde(default, skip_serializing_if = "are_empty")]
    groups: Vec<String>,
}

/// Times are in seconds.
#[derive(Serialize, Deserialize, PartialEq, Default)]
struct Options {
    queue: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "is_default")]
    priority: i32,
    #[serde(skip_serializing_if = "is_default")]
    delay: Option<f64>,
    #[serde(skip_serializing_if = "is_default")]
    ttl: Option<f64>,
    #[serde(default, skip_serializing_if = "is_default")]
    key_scope: String,
    #[serde(skip_serializing_if = "is_default")]
    keep_key: Option<f64>,
    #[serde(skip_serializing_if = "is_default")]
    key_window: Option<f64>,
    #[serde(default, skip_serializing_if = "is_default")]
    on_failure: bool,
}

fn are_empty(texts: &[String]) -> bool {
    texts.iter().all(String::is_empty)
}

impl Batch {
    /// These [tasks](NewJob::task) in this queue.
    pub fn new(queue: &str, jobs: impl IntoIterator<Item = NewJob>) -> Self {
        Self::default().and(queue, jobs)
    }

    /// Adds more.
    #[must_use]
    pub fn and(mut self, queue: &str, jobs: impl IntoIterator<Item = NewJob>) -> Self {
        self.jobs.extend(jobs.into_iter().map(|job| (queue.to_owned(), job)));
        self
    }

    /// The last job runs even if others have failed. Their results are `null`.
    #[must_use]
    pub fn allow_failures(self) -> Self {
        Self { allow_failures: true, ..self }
    }

    /// Gives the one job to send. Its worker starts the others as its children, and then runs `last` with their results as
    /// the further argument `results`. For jobs in other queues, a worker in Rust needs [`Worker::batch_queues`].
    ///
    /// # Errors
    /// If all arguments together have over 1 MiB, a body is no JSON object, or a child has `due_time`, `max_age` or `replace`.
    pub fn then(self, last: NewJob) -> Result<NewJob, InvalidBatch> {
        Ok(last.with_body(self.body(&last).map_err(InvalidBatch)?).header(BATCH, "1"))
    }

    fn body(self, NewJob(last): &NewJob) -> Result<Vec<u8>, String> {
        let mut body = Body {
            arguments: object(&last.body)?,
            allow_failures: self.allow_failures,
            jobs: Vec::new(),
        };
        if body.arguments.contains_key("results") || last.headers.contains_key(BATCH) {
            return Err("the last job of a batch cannot have `results` already".into());
        }
        for (queue, NewJob(job)) in self.jobs {
            if job.due_time.is_some() || job.max_age.is_some() || job.replace {
                return Err(
                    "a job in a batch cannot have max_age, due_time or replace: use Flow::spawn"
                        .into(),
                );
            }
            let [delay, ttl, keep_key, key_window] =
                [job.delay, job.ttl, job.keep_key, job.key_window]
                    .map(|time| Some(proto::length(time?)?.as_secs_f64()));
            let options = Options {
                queue,
                headers: job.headers.into_iter().collect(),
                priority: job.priority,
                delay,
                ttl,
                key_scope: job.key_scope,
                keep_key,
                key_window,
                on_failure: job.on_failure,
            };
            let mut part = body
                .jobs
                .pop_if(|part| part.options == options)
                .unwrap_or_else(|| Part { options, ..Part::default() });
            part.bodies.push(object(&job.body)?.into());
            part.keys.push(job.key);
            part.groups.push(job.group);
            body.jobs.push(part);
        }
        match serde_json::to_vec(&body).map_err(|error| error.to_string())? {
            body if body.len() <= MAX_BODY => Ok(body),
            body => Err(format!(
                "the batch has {} bytes, but the limit is 1 MiB: send one job that calls Flow::spawn",
                body.len()
            )),
        }
    }
}

impl Part {
    fn job(&self, index: usize) -> (String, NewJob) {
        let Options {
            queue,
            headers,
            priority,
            delay,
            ttl,
            key_scope,
            keep_key,
            key_window,
            on_failure,
        } = &self.options;
        let text = |texts: &[String]| texts.get(index).cloned().unwrap_or_default();
        // The cluster refuses the longest one, and names the field.
        let time = |seconds: &f64| Duration::try_from_secs_f64(*seconds).unwrap_or(Duration::MAX);
        let mut job = NewJob::new(self.bodies[index].to_string());
        job.0.headers.extend(headers.clone());
        let mut job = job.priority(*priority).key(text(&self.keys)).group(text(&self.groups));
        if !job.0.key.is_empty() {
            key_scope.clone_into(&mut job.0.key_scope);
            job = keep_key.iter().map(time).fold(job, NewJob::keep_key);
            job = key_window.iter().map(time).fold(job, NewJob::key_window);
        }
        let job = delay.iter().map(time).fold(job.on_failure(*on_failure), NewJob::delay);
        (queue.clone(), ttl.iter().map(time).fold(job, NewJob::ttl))
    }
}

/// An event of a topic never is one, nor is a failure handler. A worker without `batch_queues` gets a dead letter as it is.
pub(in crate::client::worker) fn is_batch(job: &Job, worker: &Worker) -> bool {
    job.headers.contains_key(BATCH)
        && job.topic().is_none()
        && job.failure().is_none()
        && (job.source().is_none() || !worker.batch_queues.is_empty())
}

/// Runs the jobs in the body of a batch. Gives the body for its function.
pub(super) async fn run(run: &Run, job: &Job) -> Result<Vec<u8>, Release> {
    let Body { mut arguments, allow_failures, jobs } = serde_json::from_slice(&job.body)
        .map_err(|error| run.die(format!("its body is not a batch: {error}")))?;
    // The sender can already push to the batch's queue.
    let own = job.source().map_or(&job.queue, |source| &source.queue);
    let mut queues = jobs.iter().map(|part| &part.options.queue);
    if let Some(queue) = queues.find(|it| *it != own && !run.saver.worker.batch_queues.contains(it))
    {
        return Err(run.die(format!("this worker lets no batch start jobs in '{queue:.100}': see --batch-queue, or Worker::batch_queues")));
    }
    let places: Vec<_> = jobs
        .iter()
        .enumerate()
        .flat_map(|(part, it)| (0..it.bodies.len()).map(move |index| (part, index)))
        .collect();
    run.spawn(&Spawn::new(BATCH, "").allow_siblings(), places.into_iter(), |(part, index)| {
        jobs[part].job(index)
    })
    .await?;
    arguments.insert("results".to_owned(), run.join::<Value>(allow_failures).await?.value.into());
    Ok(Value::from(arguments).to_string().into())
}

impl fmt::Display for InvalidBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for InvalidBatch {}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_child_keeps_the_options_of_its_key_and_its_handler_and_cannot_have_max_age() {
        let (last, mut job) =
            (NewJob::task("all", json!({})), NewJob::task("one", json!({})).key("k"));
        let minutes = Duration::from_mins;
        job = job.key_scope("one").keep_key(minutes(1)).key_window(minutes(2)).on_failure(true);
        let body = Batch::new("q", [job.clone()]).body(&last).unwrap();
        assert_eq!(serde_json::from_slice::<Body>(&body).unwrap().jobs[0].job(0).1, job);
        job.0.max_age = Some(Default::default());
        assert!(Batch::new("q", [job]).body(&last).unwrap_err().contains("max_age"));
    }
}
