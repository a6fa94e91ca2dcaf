//! The actions of SQS.
//!
//! ```text
//! send      SendMessage
//! receive   ReceiveMessage
//! reports   DeleteMessage and ChangeMessageVisibility
//! batch     what the batches of those share
//! queues    makes, changes, purges and deletes a queue
//! tags      a queue's tags
//! lists     lists of queues
//! moves     starts, lists and cancels move tasks
//! move_task one such task
//! ```

mod batch;
mod lists;
mod move_task;
mod moves;
mod queues;
mod receive;
mod reports;
mod send;
mod tags;

use super::fault::{Fault, Kind, quoted};
use super::visit::Visit;
use super::wire::{Parameters, Record};

/// What an action gives. Some have no result.
type Outcome = Result<Option<Record>, Fault>;

/// Does what the request asks for. Each action is boxed, so that a request takes only the memory of its own.
pub(super) async fn act(visit: &Visit<'_>, given: Parameters) -> Outcome {
    let action: std::pin::Pin<Box<dyn Future<Output = Outcome> + Send + '_>> = match visit.action {
        "SendMessage" => Box::pin(send::one(visit, given.read()?)),
        "SendMessageBatch" => Box::pin(send::batch(visit, given.read()?)),
        "ReceiveMessage" => Box::pin(receive::receive(visit, given.read()?)),
        "DeleteMessage" => Box::pin(reports::one(visit, given.read()?, reports::Verb::Delete)),
        "DeleteMessageBatch" => {
            Box::pin(reports::batch(visit, given.read()?, reports::Verb::Delete))
        }
        "ChangeMessageVisibility" => {
            Box::pin(reports::one(visit, given.read()?, reports::Verb::Hide))
        }
        "ChangeMessageVisibilityBatch" => {
            Box::pin(reports::batch(visit, given.read()?, reports::Verb::Hide))
        }
        "CreateQueue" => Box::pin(queues::create(visit, given.read()?)),
        "GetQueueUrl" => Box::pin(queues::url(visit, given.read()?)),
        "GetQueueAttributes" => Box::pin(queues::attributes(visit, given.read()?)),
        "SetQueueAttributes" => Box::pin(queues::set(visit, given.read()?)),
        "PurgeQueue" => Box::pin(queues::purge(visit)),
        "DeleteQueue" => Box::pin(queues::delete(visit)),
        "TagQueue" => Box::pin(tags::add(visit, given.read()?)),
        "UntagQueue" => Box::pin(tags::remove(visit, given.read()?)),
        "ListQueueTags" => Box::pin(tags::list(visit)),
        "ListQueues" => Box::pin(lists::queues(visit, given.read()?)),
        "ListDeadLetterSourceQueues" => Box::pin(lists::sources(visit, given.read()?)),
        "StartMessageMoveTask" => Box::pin(moves::start(visit, given.read()?)),
        "ListMessageMoveTasks" => Box::pin(moves::list(visit, given.read()?)),
        "CancelMessageMoveTask" => Box::pin(moves::cancel(visit, given.read()?)),
        action @ ("AddPermission" | "RemovePermission") => {
            return Err(Kind::UnsupportedOperation.because(format!(
                "FTQueue does not support {action}: its callers file grants rights."
            )));
        }
        action => {
            return Err(Kind::InvalidAction.because(format!(
                "The action {} is not valid for this endpoint.",
                quoted(action)
            )));
        }
    };
    action.await
}
