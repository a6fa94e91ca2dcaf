//! The actions on move tasks. A task without a rate runs within the request that starts it.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::move_task::{Task, as_json};
use super::{Outcome, lists};
use crate::net::tasks;
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::names;
use crate::server::api::sqs::queue::Queue;
use crate::server::api::sqs::requests::{CancelMove, ListMoves, StartMove, required, within};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::Record;
use crate::server::callers::Right;

/// A task handle is this, as JSON in base64. Those of AWS are the same.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct TaskHandle {
    task_id: String,
    source_arn: String,
}

pub(super) async fn start(visit: &Visit<'_>, given: StartMove) -> Outcome {
    let rate =
        within("MaxNumberOfMessagesPerSecond", given.max_number_of_messages_per_second, 1..=500)?;
    let source = find(visit, "SourceArn", &given.source_arn, Right::Manage).await?;
    if !lists::has_source(visit, &source.name).await? {
        return Err(Kind::InvalidParameterValue
            .because("Source queue must be configured as a Dead Letter Queue."));
    }
    let mut destination = None;
    if !given.destination_arn.is_empty() {
        let queue = find(visit, "DestinationArn", &given.destination_arn, Right::Push).await?;
        if queue.is_fifo() != source.is_fifo() || queue.name == source.name {
            let reason = "It must be another queue of the same type as the source";
            return Err(Fault::invalid("DestinationArn", given.destination_arn, reason));
        }
        destination = Some(queue.name);
    }
    if Task::last_of(&source).is_some_and(|it| it.is_running()) {
        return Err(Kind::InvalidParameterValue
            .because("There is already a task running for this source queue."));
    }
    let turn = rate.map(|_| Arc::clone(&visit.door.move_tasks).try_acquire_owned()).transpose();
    let turn =
        turn.map_err(|_| Kind::Unavailable.because("This replica runs too many move tasks."))?;
    let mut task = Task::new(visit.door.unique.next(), &source, destination, rate);
    task.advance(visit, &source.name).await?;
    let result = Record::default().with("TaskHandle", handle_of(&task, &given.source_arn));
    if let Some(turn) = turn {
        let moving = task.go_on(visit.detach(), source.name, turn);
        tasks::spawn(async { drop(moving.await) });
    }
    Ok(Some(result))
}

fn handle_of(task: &Task, source_arn: &str) -> String {
    STANDARD.encode(as_json(&TaskHandle {
        task_id: task.id.clone(),
        source_arn: source_arn.to_owned(),
    }))
}

pub(super) async fn list(visit: &Visit<'_>, given: ListMoves) -> Outcome {
    within("MaxResults", given.max_results, 1..=10)?;
    let source = find(visit, "SourceArn", &given.source_arn, Right::Any).await?;
    let result = Task::last_of(&source).map(|task| {
        Record::default()
            .maybe("TaskHandle", task.is_running().then(|| handle_of(&task, &given.source_arn)))
            .with("Status", task.status())
            .maybe("MaxNumberOfMessagesPerSecond", task.rate.map(u64::from))
            .with("SourceArn", given.source_arn)
            .maybe("DestinationArn", task.destination.map(|name| visit.addresses().arn(&name)))
            .with("ApproximateNumberOfMessagesMoved", task.moved)
            .with("ApproximateNumberOfMessagesToMove", task.to_move)
            .maybe("FailureReason", task.failure)
            .with("StartedTimestamp", task.started)
    });
    Ok(Some(Record::default().list(["Results", "ListMessageMoveTasksResultEntry"], result)))
}

pub(super) async fn cancel(visit: &Visit<'_>, CancelMove { task_handle }: CancelMove) -> Outcome {
    required("TaskHandle", &task_handle)?;
    let handle = STANDARD.decode(task_handle).ok().and_then(|it| serde_json::from_slice(&it).ok());
    let TaskHandle { source_arn, task_id } = handle.ok_or_else(|| {
        Kind::InvalidParameterValue.because("Value for parameter TaskHandle is invalid.")
    })?;
    let source = find(visit, "SourceArn", &source_arn, Right::Manage).await?;
    let task = Task::last_of(&source).filter(|it| it.id == task_id && it.is_running());
    let task = task.ok_or_else(|| Kind::ResourceNotFound.because("Task does not exist."))?;
    task.cancel(visit, &source.name).await?;
    Ok(Some(Record::default().with("ApproximateNumberOfMessagesMoved", task.moved)))
}

/// The queue whose ARN a parameter has.
async fn find(visit: &Visit<'_>, parameter: &str, arn: &str, right: Right) -> Result<Queue, Fault> {
    required(parameter, arn)?;
    let name = names::in_arn(arn)
        .ok_or_else(|| Fault::invalid(parameter, arn, "It must be the ARN of a queue"))?;
    let found = async {
        visit.require(right, &name)?;
        visit.latest(name).await
    };
    found.await.map_err(|fault| match fault.kind {
        Kind::QueueDoesNotExist => Kind::ResourceNotFound.because(format!(
            "The resource that you specified for the {parameter} parameter doesn't exist."
        )),
        _ => fault,
    })
}
