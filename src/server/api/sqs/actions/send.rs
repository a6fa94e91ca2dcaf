//! `SendMessage` and `SendMessageBatch`.

use prost::Message as _;

use super::{Outcome, batch, queues};
use crate::model::operation::RequestName;
use crate::model::operation::work::limits::MAX_PUSH;
use crate::net::proto::{GetKeyRequest, NewItem, PushRequest};
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::message::sent::{self, Digests};
use crate::server::api::sqs::queue::{Queue, SIZE};
use crate::server::api::sqs::requests::{NewMessage, SendBatch};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::Record;
use crate::server::callers::Right;

/// How many bytes the items of one push can have. The rest is for the names and the items' lengths.
const ITEM_BYTES: usize = MAX_PUSH - 512;
/// How often a skipped item is pushed again because its key has become free meanwhile.
const PUSHES_AGAIN: usize = 3;

pub(super) async fn one(visit: &Visit<'_>, mut message: NewMessage) -> Outcome {
    let queue = visit.queue(Right::Push).await?;
    message.id.clear();
    let (digests, item) = send(visit, &queue, vec![message]).await?.remove(0)?;
    Ok(Some(digests.answer(Record::default(), item, &queue)))
}

pub(super) async fn batch(visit: &Visit<'_>, SendBatch { entries }: SendBatch) -> Outcome {
    let queue = visit.queue(Right::Push).await?;
    let ids: Vec<_> = entries.iter().map(|entry| entry.id.clone()).collect();
    batch::check(visit.action, &ids)?;
    let (size, longest) = (entries.iter().map(sent::size).sum::<usize>(), *SIZE.range.end());
    if size > longest as usize {
        return Err(Kind::BatchRequestTooLong.because(format!(
            "Batch requests cannot be longer than {longest} bytes. You have sent {size} bytes."
        )));
    }
    // For these, AWS refuses the whole batch.
    for entry in &entries {
        let checked = sent::check_fifo_ids(entry, &queue);
        checked.map_err(|fault| Kind::InvalidParameterValue.because(fault.message))?;
    }
    let outcomes = send(visit, &queue, entries).await?;
    let describe = |entry, (digests, item): (Digests, u64)| digests.answer(entry, item, &queue);
    Ok(Some(batch::result("SendMessageBatchResultEntry", ids, outcomes, describe)))
}

/// Pushes the valid messages. Gives for each its digests and its item's id, or why it is not valid.
async fn send(
    visit: &Visit<'_>,
    queue: &Queue,
    messages: Vec<NewMessage>,
) -> Result<Vec<Result<(Digests, u64), Fault>>, Fault> {
    let (its, trace) = (queue.clone(), visit.header("x-amzn-trace-id").map(str::to_owned));
    let size = messages.iter().map(sent::size).sum();
    let check = move || {
        let (mut items, mut checked) = (Vec::new(), Vec::new());
        for message in messages {
            checked.push(sent::item(message, &its, trace.as_deref()).map(|(item, digests)| {
                items.push(item);
                (digests, items.len() - 1)
            }));
        }
        Ok((items, checked))
    };
    let (mut items, checked) = visit.door.work_on(size, check).await?;
    queues::warn_without_deduplication(queue);
    let (mut ids, name) = (Vec::new(), one_time_name(visit, queue));
    // Headers and keys can make a full batch longer than one push.
    while !items.is_empty() {
        let mut bytes = 0;
        let fit = items.iter().take_while(|item| {
            bytes += item.encoded_len();
            bytes <= ITEM_BYTES
        });
        let count = fit.count().max(1);
        let rest = items.split_off(count);
        // Two parts can have the same items, and must not count as one.
        let name = name.as_ref().map(|name| format!("{name}{}", ids.len()));
        ids.extend(push(visit, queue, std::mem::replace(&mut items, rest), name).await?);
    }
    Ok(checked.into_iter().map(|it| it.map(|(digests, place)| (digests, ids[place]))).collect())
}

/// What makes a send count once, however often the SDK or this replica tries it. In a FIFO queue, its keys do that.
fn one_time_name(visit: &Visit<'_>, queue: &Queue) -> Option<String> {
    if queue.is_fifo() && queue.has_key_window() {
        return None;
    }
    // The second spelling is that of the SDK for PHP.
    let given =
        visit.header("amz-sdk-invocation-id").or_else(|| visit.header("aws-sdk-invocation-id"));
    let given = given.filter(|id| (1..RequestName::MAX_CLIENT_BYTES).contains(&id.len()));
    Some(given.map_or_else(|| visit.door.unique.next(), str::to_owned))
}

/// Gives each item's id. For a duplicate, that is the id of the first item with its key.
async fn push(
    visit: &Visit<'_>,
    queue: &Queue,
    items: Vec<NewItem>,
    name: Option<String>,
) -> Result<Vec<u64>, Fault> {
    let request = request(queue, items, name);
    let mut ids = visit.call(&request).await?.ids;
    for (id, item) in ids.iter_mut().zip(request.items).filter(|(id, _)| **id == 0) {
        *id = Box::pin(first_id(visit, queue, item)).await?;
    }
    Ok(ids)
}

fn request(queue: &Queue, items: Vec<NewItem>, name: Option<String>) -> PushRequest {
    let (queue, one_time_name) = (queue.name.clone(), name.unwrap_or_default());
    PushRequest { queue, items, must_exist: true, one_time_name, request: None }
}

/// The id of the item for which this one was skipped.
async fn first_id(visit: &Visit<'_>, queue: &Queue, item: NewItem) -> Result<u64, Fault> {
    let question =
        GetKeyRequest { queue: queue.name.clone(), key: item.key.clone(), ..Default::default() };
    for _ in 0..PUSHES_AGAIN {
        let key = visit.call(&question).await?;
        if key.taken {
            return Ok(key.holder);
        }
        let again = request(queue, vec![item.clone()], Some(visit.door.unique.next()));
        if let Some(id) = visit.call(&again).await?.ids.pop().filter(|id| *id > 0) {
            return Ok(id);
        }
    }
    Err(Kind::Unavailable.because("Other calls keep taking and freeing this deduplication id."))
}
