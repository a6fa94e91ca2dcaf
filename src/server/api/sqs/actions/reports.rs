//! `DeleteMessage`, `ChangeMessageVisibility`, and their batches.
//!
//! In a standard queue they name the item, so an old handle still works, as it does at AWS. In a FIFO queue they name the lease.

use std::collections::{BTreeMap, BTreeSet};

use super::{Outcome, batch};
use crate::net::proto::{AckRequest, ReleaseRequest, RenewRequest};
use crate::server::api::errors::Failure;
use crate::server::api::sqs::fault::{Fault, Kind, quoted};
use crate::server::api::sqs::queue::changes::seconds;
use crate::server::api::sqs::queue::{Queue, VISIBILITY};
use crate::server::api::sqs::receipt::Receipt;
use crate::server::api::sqs::requests::{Report, ReportBatch, required, within};
use crate::server::api::sqs::visit::Visit;
use crate::server::callers::Right;

/// What an action does to its messages.
#[derive(Clone, Copy)]
pub(super) enum Verb {
    Delete,
    /// Changes for how long they are hidden.
    Hide,
}

/// What one call does to its items.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Ack,
    Release,
    Renew(u32),
}

pub(super) async fn one(visit: &Visit<'_>, entry: Report, verb: Verb) -> Outcome {
    let queue = visit.queue(Right::Work).await?;
    report(visit, queue, &[entry], verb).await?.remove(0).map(|()| None)
}

pub(super) async fn batch(
    visit: &Visit<'_>,
    ReportBatch { entries }: ReportBatch,
    verb: Verb,
) -> Outcome {
    let queue = visit.queue(Right::Work).await?;
    let ids: Vec<_> = entries.iter().map(|entry| entry.id.clone()).collect();
    batch::check(visit.action, &ids)?;
    let each = match verb {
        Verb::Delete => "DeleteMessageBatchResultEntry",
        Verb::Hide => "ChangeMessageVisibilityBatchResultEntry",
    };
    let outcomes = report(visit, queue, &entries, verb).await?;
    Ok(Some(batch::result(each, ids, outcomes, |entry, ()| entry)))
}

/// Gives the outcome of each entry.
async fn report(
    visit: &Visit<'_>,
    mut queue: Queue,
    entries: &[Report],
    verb: Verb,
) -> Result<Vec<Result<(), Fault>>, Fault> {
    let read = |queue: &Queue| Vec::from_iter(entries.iter().map(|it| checked(it, verb, queue)));
    let mut checked = read(&queue);
    // This replica may not know yet that the queue was deleted and made again.
    if checked.iter().any(|it| it.as_ref().is_err_and(|it| it.kind == Kind::ReceiptHandleIsInvalid))
    {
        queue = Box::pin(visit.latest(queue.name)).await?;
        checked = read(&queue);
    }
    let is_fifo = queue.is_fifo();
    let number = |receipt: &Receipt| if is_fifo { receipt.lease } else { receipt.item };
    let mut steps = BTreeMap::<Step, BTreeSet<u64>>::new();
    for (step, receipt) in checked.iter().flatten() {
        steps.entry(*step).or_default().insert(number(receipt));
    }
    let mut lost = Vec::new();
    for (step, numbers) in steps {
        lost.extend(take(visit, &queue, step, numbers).await?.into_iter().map(|it| (step, it)));
    }
    let mut outcomes = Vec::new();
    for (entry, checked) in entries.iter().zip(checked) {
        let refused = |reason| Err(Fault::invalid("ReceiptHandle", &entry.receipt_handle, reason));
        outcomes.push(match checked {
            Err(fault) => Err(fault),
            Ok((step, receipt)) if !lost.contains(&(step, number(&receipt))) => Ok(()),
            Ok((Step::Ack, receipt)) if has_live_children(visit, &queue, receipt.item).await? => {
                refused("The message is a job whose children have not finished")
            }
            Ok((_, receipt)) if is_fifo && is_there(visit, &queue, receipt.item).await? => {
                refused("The receipt handle has expired")
            }
            Ok((Step::Ack, _)) => Ok(()),
            Ok(_) => {
                refused("Message does not exist or is not available for visibility timeout change")
            }
        });
    }
    Ok(outcomes)
}

fn checked(entry: &Report, verb: Verb, queue: &Queue) -> Result<(Step, Receipt), Fault> {
    let handle = &entry.receipt_handle;
    required("ReceiptHandle", handle)?;
    let receipt = Receipt::read(handle, queue.issuer()).ok_or_else(|| {
        Kind::ReceiptHandleIsInvalid.because(format!(
            "The input receipt handle \"{}\" is not a valid receipt handle.",
            quoted(handle)
        ))
    })?;
    let step = match verb {
        Verb::Delete => Step::Ack,
        Verb::Hide => {
            match within("VisibilityTimeout", entry.visibility_timeout, VISIBILITY.range)? {
                None => return Err(Fault::missing("VisibilityTimeout")),
                Some(0) => Step::Release,
                Some(timeout) => Step::Renew(timeout),
            }
        }
    };
    Ok((step, receipt))
}

/// Takes a step with these leases, or with these ids in a standard queue. Gives those that are lost.
async fn take(
    visit: &Visit<'_>,
    queue: &Queue,
    step: Step,
    numbers: BTreeSet<u64>,
) -> Result<Vec<u64>, Fault> {
    let (leases, queue, ids) = match queue.is_fifo() {
        true => (Vec::from_iter(numbers), String::new(), Vec::new()),
        false => (Vec::new(), queue.name.clone(), Vec::from_iter(numbers)),
    };
    Ok(match step {
        Step::Ack => visit.call(&AckRequest { leases, queue, ids, request: None }).await?.lost,
        Step::Release => {
            let request =
                ReleaseRequest { leases, queue, ids, delay: seconds(0), ..Default::default() };
            visit.call(&request).await?.lost
        }
        Step::Renew(timeout) => {
            visit
                .call(&RenewRequest { leases, queue, ids, lease_duration: seconds(timeout) })
                .await?
                .lost
        }
    })
}

async fn has_live_children(visit: &Visit<'_>, queue: &Queue, item: u64) -> Result<bool, Fault> {
    let name = queue.name.clone();
    let read = visit.door.replica.read(move |queues| queues.has_live_children(&name, item));
    Ok(read.await.map_err(Failure::Refused)?)
}

/// Whether the queue still has an item that was handed out. `GetItem` would need the right `read`.
async fn is_there(visit: &Visit<'_>, queue: &Queue, item: u64) -> Result<bool, Fault> {
    let name = queue.name.clone();
    let read = visit.door.replica.read(move |queues| queues.has_record(&name, item));
    Ok(read.await.map_err(Failure::Refused)?)
}
