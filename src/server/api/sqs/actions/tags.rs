//! A queue's tags. Each is an annotation.

use std::collections::HashMap;

use super::Outcome;
use crate::net::proto::SetQueueRequest;
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::queue::{Queue, TAG};
use crate::server::api::sqs::requests::{Tag, Texts, Untag};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::{Record, is_allowed};
use crate::server::callers::Right;

const MOST: usize = 50;
/// In characters.
const LONGEST_KEY: usize = 128;
const LONGEST_VALUE: usize = 256;

pub(super) async fn add(visit: &Visit<'_>, Tag { tags }: Tag) -> Outcome {
    let queue = visit.latest(visit.queue_name(Right::Manage)?).await?;
    if tags.is_empty() {
        return Err(Fault::missing("Tags"));
    }
    let annotations = annotations(&queue.name, &tags, Some(&queue))?;
    visit.call(&SetQueueRequest { annotations, ..unchanged(queue.name) }).await?;
    Ok(None)
}

pub(super) async fn remove(visit: &Visit<'_>, Untag { tag_keys }: Untag) -> Outcome {
    let name = visit.queue_name(Right::Manage)?;
    if tag_keys.is_empty() {
        return Err(bad_key());
    }
    let remove_annotations =
        tag_keys.iter().map(|key| annotation_key(key)).collect::<Result<_, _>>()?;
    visit.call(&SetQueueRequest { remove_annotations, ..unchanged(name) }).await?;
    Ok(None)
}

pub(super) async fn list(visit: &Visit<'_>) -> Outcome {
    let queue = visit.latest(visit.queue_name(Right::Any)?).await?;
    Ok(Some(Record::default().map(["Tags", "Tag", "Key"], queue.tags())))
}

/// Checks the tags for the queue with this name, which is new unless it is given.
pub(super) fn annotations(
    name: &str,
    tags: &Texts,
    queue: Option<&Queue>,
) -> Result<HashMap<String, String>, Fault> {
    let others =
        queue.into_iter().flat_map(Queue::tags).filter(|(key, _)| !tags.contains_key(*key));
    if tags.len() + others.count() > MOST {
        return Err(
            Kind::InvalidParameterValue.because(format!("Too many tags added for queue {name}."))
        );
    }
    let annotation = |(key, value): (&String, &String)| match fits(value, LONGEST_VALUE) {
        true => Ok((annotation_key(key)?, value.clone())),
        false => Err(Kind::InvalidParameterValue
            .because(format!("Tag values must be text of up to {LONGEST_VALUE} characters."))),
    };
    tags.iter().map(annotation).collect()
}

fn annotation_key(key: &str) -> Result<String, Fault> {
    if key.is_empty() || !fits(key, LONGEST_KEY) { Err(bad_key()) } else { Ok([TAG, key].concat()) }
}

fn bad_key() -> Fault {
    Kind::InvalidParameterValue
        .because(format!("Tag keys must be between 1 and {LONGEST_KEY} characters in length."))
}

fn fits(text: &str, longest: usize) -> bool {
    text.chars().count() <= longest && text.chars().all(is_allowed)
}

fn unchanged(queue: String) -> SetQueueRequest {
    SetQueueRequest { queue, must_exist: true, ..SetQueueRequest::default() }
}
