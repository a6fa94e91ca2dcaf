//! Move tasks. A task runs within the request that starts it, so nobody ever sees one running.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::{Outcome, lists};
use crate::model::operation::work::State;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::{MoveItemsRequest, SetQueueRequest};
use crate::server::api::queues::times::now;
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::names;
use crate::server::api::sqs::queue::Queue;
use crate::server::api::sqs::requests::{CancelMove, ListMoves, StartMove, required, within};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::Record;
use crate::server::callers::Right;

/// The annotation in which a queue keeps the last [`Task`] that moved its messages.
const LAST_TASK: &str = "aws.move";

#[derive(Serialize, Deserialize)]
struct Task {
    /// In milliseconds since 1970.
    started: u64,
    /// None if each message goes back to its source.
    destination: Option<String>,
    to_move: u64,
    moved: u64,
    failure: Option<String>,
}

/// A task handle is this, as JSON in base64. Those of AWS are the same.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct TaskHandle {
    task_id: String,
    source_arn: String,
}

pub(super) async fn start(visit: &Visit<'_>, given: StartMove) -> Outcome {
    if given.max_number_of_messages_per_second.is_some() {
        return Err(Kind::UnsupportedOperation.because(
            "FTQueue moves all messages at once: leave MaxNumberOfMessagesPerSecond out.",
        ));
    }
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
    let to_move = source.count(State::Ready);
    let mut task = Task { started: now(), destination, to_move, moved: 0, failure: None };
    let ended = run(visit, &source.name, &mut task).await;
    match &ended {
        Err(fault) if task.moved == 0 => return Err(fault.clone()),
        Err(fault) => task.failure = Some(fault.kind.row().2.to_owned()),
        Ok(()) => {}
    }
    let annotations = [(LAST_TASK.to_owned(), as_json(&task))].into();
    let request =
        SetQueueRequest { queue: source.name, must_exist: true, annotations, ..Default::default() };
    let noted = visit.call(&request).await;
    ended.and(noted)?;
    let handle = TaskHandle { task_id: visit.door.unique.next(), source_arn: given.source_arn };
    Ok(Some(Record::default().with("TaskHandle", STANDARD.encode(as_json(&handle)))))
}

/// Looks at as many messages as were ready at the start. So one that dies again at once does not go round for ever.
async fn run(visit: &Visit<'_>, source: &str, task: &mut Task) -> Result<(), Fault> {
    let to_queue = task.destination.clone().unwrap_or_default();
    let mut request = MoveItemsRequest { queue: source.to_owned(), to_queue, ..Default::default() };
    let mut left = task.to_move;
    while left > 0 {
        request.page_size = left.min(MAX_TOUCHED as u64) as i32;
        let page = visit.call(&request).await?;
        task.moved += u64::from(page.moved);
        left = left.saturating_sub(u64::from(page.moved) + u64::from(page.stayed));
        if page.stayed > 0 && task.destination.is_none() {
            task.failure = Some("CouldNotDetermineMessageSource".to_owned());
        }
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    Ok(())
}

pub(super) async fn list(visit: &Visit<'_>, given: ListMoves) -> Outcome {
    within("MaxResults", given.max_results, 1..=10)?;
    let source = find(visit, "SourceArn", &given.source_arn, Right::Any).await?;
    let task = source.annotation(LAST_TASK).and_then(|it| serde_json::from_str::<Task>(it).ok());
    let result = task.map(|task| {
        Record::default()
            .with("Status", if task.failure.is_some() { "FAILED" } else { "COMPLETED" })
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
    let TaskHandle { source_arn, .. } = handle.ok_or_else(|| {
        Kind::InvalidParameterValue.because("Value for parameter TaskHandle is invalid.")
    })?;
    find(visit, "SourceArn", &source_arn, Right::Manage).await?;
    Err(Kind::ResourceNotFound.because("Task does not exist."))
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

fn as_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("it has only texts and numbers")
}
