//! `ReceiveMessage`.

use super::Outcome;
use crate::net::proto::{Item, ReceiveRequest, ReleaseRequest};
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::ids;
use crate::server::api::sqs::message::received::{self, Wanted};
use crate::server::api::sqs::queue::changes::seconds;
use crate::server::api::sqs::queue::{Queue, VISIBILITY, WAIT};
use crate::server::api::sqs::requests::{Receive, within};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::Record;
use crate::server::callers::Right;
use crate::server::runtime::Handle;

const MOST_MESSAGES: u32 = 10;
/// The most names of attributes that a receive can ask for. They stay in memory while it waits.
const MOST_NAMES: usize = 200;

pub(super) async fn receive(visit: &Visit<'_>, given: Receive) -> Outcome {
    let queue = visit.queue(Right::Work).await?;
    let most = within("MaxNumberOfMessages", given.max_number_of_messages, 1..=MOST_MESSAGES)?;
    let timeout = within("VisibilityTimeout", given.visibility_timeout, VISIBILITY.range)?;
    let wait = within("WaitTimeSeconds", given.wait_time_seconds, WAIT.range)?;
    let mut system = given.attribute_names;
    system.extend(given.message_system_attribute_names);
    let wanted = Wanted { system, of_message: given.message_attribute_names };
    if wanted.system.len() + wanted.of_message.len() > MOST_NAMES {
        return Err(Kind::InvalidParameterValue
            .because(format!("A request can name up to {MOST_NAMES} attributes.")));
    }
    let request = ReceiveRequest {
        queues: vec![queue.name.clone()],
        max_items: most.unwrap_or(1),
        lease_duration: timeout.and_then(|timeout| seconds(timeout.max(1))),
        wait: seconds(wait.unwrap_or_else(|| queue.amount(&WAIT))),
        must_exist: true,
        runs: queue.is_fifo(),
        keep_first_time: true,
        ..ReceiveRequest::default()
    };
    let items = visit.call(&request).await?.items;
    if items.is_empty() {
        return Ok(Some(Record::default()));
    }
    let leases = items.iter().map(|item| item.lease).collect();
    let mut unheard = Unheard { replica: &visit.door.replica, leases };
    let stays_visible = timeout.unwrap_or_else(|| queue.visibility_timeout()) == 0;
    let ids = message_ids(visit, &queue, &items).await?;
    let size = items.iter().map(prost::Message::encoded_len).sum();
    let addresses = visit.addresses();
    let write = move || {
        let message = |item| received::message(item, &queue, &wanted, &addresses);
        Ok(Record::default().list(["Messages", "Message"], items.into_iter().zip(ids).map(message)))
    };
    let result = visit.door.work_on(size, write).await?;
    let leases = std::mem::take(&mut unheard.leases);
    if stays_visible {
        let held = visit.take_held();
        // If this fails, the leases end within a second.
        drop(visit.call(&ReleaseRequest { leases, delay: seconds(0), ..Default::default() }).await);
        visit.hold(held);
    }
    Ok(Some(result))
}

/// A dead letter keeps the id that it had in its first queue.
async fn message_ids(
    visit: &Visit<'_>,
    queue: &Queue,
    items: &[Item],
) -> Result<Vec<String>, Fault> {
    let mut ids = Vec::new();
    for item in items {
        ids.push(match &item.source {
            None => ids::of_message(item.id, &queue.name, queue.created()),
            Some(source) => {
                // The caller needs no right on that queue: it gets only a hash.
                let summary = visit.door.summaries.get(&source.queue).await?;
                let created =
                    summary.map_or(0, |it| Queue::new(source.queue.clone(), it).created());
                ids::of_message(source.id, &source.queue, created)
            }
        });
    }
    Ok(ids)
}

/// Gives items back if their request ends before its answer is ready.
struct Unheard<'a> {
    replica: &'a Handle,
    leases: Vec<u64>,
}

impl Drop for Unheard<'_> {
    fn drop(&mut self) {
        if !self.leases.is_empty() {
            self.replica.give_back(std::mem::take(&mut self.leases));
        }
    }
}
