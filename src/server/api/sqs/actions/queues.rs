//! The actions that make, read, change, purge and delete a queue.

use std::sync::Once;

use tracing::warn;

use super::{Outcome, tags};
use crate::model::operation::work::State;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::text::shown;
use crate::net::proto::{DeleteQueueRequest, FreeKeyRequest, RemoveItemsRequest, item};
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::names;
use crate::server::api::sqs::queue::changes::Changes;
use crate::server::api::sqs::queue::policies::Redrive;
use crate::server::api::sqs::queue::{ATTRIBUTES, Queue};
use crate::server::api::sqs::requests::{
    GetAttributes, NamedQueue, SetAttributes, Texts, required,
};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::Record;
use crate::server::callers::Right;

/// How often `CreateQueue` tries while others make and delete the same queue.
const CREATIONS: usize = 3;
/// The most calls by which a purge frees keys. Senders could keep it busy for ever.
const FREEINGS: usize = 20_000;

/// Only a new queue needs the right `manage`, because frameworks call this at each start.
pub(super) async fn create(visit: &Visit<'_>, given: NamedQueue) -> Outcome {
    let NamedQueue { queue_name: name, attributes, tags } = given;
    let is_fifo = attributes.get("FifoQueue").is_some_and(|it| it.eq_ignore_ascii_case("true"));
    names::check_new(&name, is_fifo)?;
    visit.require(Right::Any, &name)?;
    let changes = Changes::read(attributes, is_fifo, visit.door.disks_are_encrypted)?;
    let mut request = changes.of_new(&name);
    request.annotations.extend(tags::annotations(&name, &tags, None)?);
    for _ in 0..CREATIONS {
        match visit.latest(name.clone()).await {
            Ok(queue) => {
                compare(visit, &queue, &changes, &tags)?;
                return Ok(url_of(visit, &name));
            }
            Err(fault) if fault.kind == Kind::QueueDoesNotExist => {}
            Err(fault) => return Err(fault),
        }
        visit.require(Right::Manage, &name)?;
        check_target(visit, &name, &changes).await?;
        match visit.call(&request).await {
            Ok(_) => {
                changes.warn_of_policies();
                return Ok(url_of(visit, &name));
            }
            Err(fault) if fault.kind == Kind::QueueNameExists => {}
            Err(fault) => return Err(fault),
        }
    }
    Err(Kind::Unavailable.because("Other calls keep making and deleting this queue."))
}

/// A FIFO queue that was made through gRPC can lack a key window. Only its owner may add one: that changes what native keys do.
pub(super) fn warn_without_deduplication(queue: &Queue) {
    static WARNING: Once = Once::new();
    if queue.lacks_deduplication() {
        WARNING.call_once(|| {
            warn!(queue = %shown(&queue.name), "an SQS client uses a FIFO queue that does not deduplicate: run `ftqueue set QUEUE --key-window 5m`");
        });
    }
}

/// Refuses attributes and tags that an existing queue does not have.
fn compare(visit: &Visit<'_>, queue: &Queue, changes: &Changes, tags: &Texts) -> Result<(), Fault> {
    let has = |(key, value): (&String, &String)| {
        queue.tags().any(|it| it == (key.as_str(), value.as_str()))
    };
    let difference = match changes.difference(queue, &visit.addresses()) {
        Some(name) => format!("a different value for attribute {name}"),
        None if tags.iter().all(has) => return Ok(()),
        None => "different tags".to_owned(),
    };
    Err(Kind::QueueNameExists
        .because(format!("A queue already exists with the same name and {difference}")))
}

/// Checks the dead-letter queue that the changes name, if they name one.
async fn check_target(visit: &Visit<'_>, name: &str, changes: &Changes) -> Result<(), Fault> {
    let Some((Redrive { target, .. }, text)) = changes.redrive() else { return Ok(()) };
    let reason = if target == name {
        return Ok(());
    } else if names::is_fifo(&target) != names::is_fifo(name) {
        "Dead-letter queue must be same type of queue as the source"
    } else {
        let found = async {
            visit.require(Right::Push, &target)?;
            visit.latest(target).await
        };
        match found.await {
            Err(fault) if fault.kind == Kind::QueueDoesNotExist => {
                "Dead letter target does not exist"
            }
            found => return found.map(drop),
        }
    };
    Err(Redrive::refusal(text, reason))
}

fn url_of(visit: &Visit<'_>, name: &str) -> Option<Record> {
    Some(Record::default().with("QueueUrl", visit.addresses().url(name)))
}

pub(super) async fn url(visit: &Visit<'_>, given: NamedQueue) -> Outcome {
    required("QueueName", &given.queue_name)?;
    visit.require(Right::Any, &given.queue_name)?;
    Ok(url_of(visit, &visit.latest(given.queue_name).await?.name))
}

pub(super) async fn attributes(visit: &Visit<'_>, given: GetAttributes) -> Outcome {
    let (queue, names) =
        (visit.latest(visit.queue_name(Right::Any)?).await?, given.attribute_names);
    if let Some(name) = names.iter().find(|it| *it != "All" && !ATTRIBUTES.contains(&it.as_str())) {
        return Err(Fault::unknown_attribute(name));
    }
    let addresses = visit.addresses();
    let wanted =
        ATTRIBUTES.into_iter().filter(|name| names.iter().any(|it| it == "All" || it == name));
    let attributes = wanted.filter_map(|name| Some((name, queue.attribute(name, &addresses)?)));
    Ok(Some(Record::default().map(["Attributes", "Attribute", "Name"], attributes)))
}

pub(super) async fn set(visit: &Visit<'_>, SetAttributes { attributes }: SetAttributes) -> Outcome {
    let queue = visit.latest(visit.queue_name(Right::Manage)?).await?;
    if attributes.is_empty() {
        return Err(Fault::missing("Attribute.Name"));
    }
    let changes = Changes::read(attributes, queue.is_fifo(), visit.door.disks_are_encrypted)?;
    check_target(visit, &queue.name, &changes).await?;
    visit.call(&changes.of_existing(&queue)).await?;
    changes.warn_of_policies();
    Ok(None)
}

/// In each state, it removes about as many items as the queue had at the start. So it ends however fast others send, and
/// their new items cannot use up the turns of old ones in another state.
pub(super) async fn purge(visit: &Visit<'_>) -> Outcome {
    use item::State::{Dead, Delayed, Leased, Ready};
    let queue = visit.latest(visit.queue_name(Right::Manage)?).await?;
    let states = [State::Ready, State::Leased, State::Delayed, State::Dead];
    let at_start: u64 = states.into_iter().map(|state| queue.count(state)).sum();
    // Items change their states meanwhile: any can become ready, and a ready one can be handed out.
    for state in [Dead, Delayed, Leased, Ready, Leased] {
        let request = RemoveItemsRequest {
            queue: queue.name.clone(),
            state: state.into(),
            ..Default::default()
        };
        let mut left = at_start;
        while left > 0 {
            let removed = visit.call(&request).await?.removed;
            left = left.saturating_sub(removed.into());
            if (removed as usize) < MAX_TOUCHED {
                break;
            }
        }
    }
    if queue.has_key_window() {
        let request = FreeKeyRequest { queue: queue.name, oldest: true, ..Default::default() };
        for _ in 0..FREEINGS {
            if (visit.call(&request).await?.count as usize) < MAX_TOUCHED {
                break;
            }
        }
    }
    Ok(None)
}

pub(super) async fn delete(visit: &Visit<'_>) -> Outcome {
    visit.call(&DeleteQueueRequest { queue: visit.queue_name(Right::Manage)? }).await?;
    Ok(None)
}
