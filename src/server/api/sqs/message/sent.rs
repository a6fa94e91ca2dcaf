//! Checks a message, and turns it into an item.

use std::collections::{BTreeMap, HashMap};

use ring::digest::{SHA256, digest};

use super::attributes::Attributes;
use super::{DEDUPLICATION, GROUP, SEPARATOR, TRACE, celery, md5};
use crate::model::operation::work::limits::{MAX_NAME, MAX_PAYLOAD};
use crate::model::operation::work::task::SQS_TASK;
use crate::model::text::hex;
use crate::net::proto::NewItem;
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::ids;
use crate::server::api::sqs::queue::changes::seconds;
use crate::server::api::sqs::queue::{DELAY, Queue, SIZE};
use crate::server::api::sqs::requests::{AttributeValue, NewMessage, required, within};
use crate::server::api::sqs::wire::{Record, is_allowed};

/// The longest group id, and the longest deduplication id.
const LONGEST_ID: usize = 128;
/// The longest trace header, in bytes. It does not count towards a message's size.
const LONGEST_TRACE: usize = 1_024;
const NOT_FOR_THIS_KIND: &str =
    "The request include parameter that is not valid for this queue type";

/// The MD5s that the answer has of a message.
pub(in crate::server::api::sqs) struct Digests {
    body: String,
    attributes: Option<String>,
    system_attributes: Option<String>,
}

impl Digests {
    /// Adds the answer for a message that has become this item.
    pub(in crate::server::api::sqs) fn answer(
        self,
        record: Record,
        item: u64,
        queue: &Queue,
    ) -> Record {
        record
            .with("MessageId", ids::of_message(item, &queue.name, queue.created()))
            .with("MD5OfMessageBody", self.body)
            .maybe("MD5OfMessageAttributes", self.attributes)
            .maybe("MD5OfMessageSystemAttributes", self.system_attributes)
            .maybe("SequenceNumber", queue.is_fifo().then(|| ids::sequence_number(item)))
    }
}

/// The size of a message as SQS counts it, before it is checked.
pub(in crate::server::api::sqs) fn size(message: &NewMessage) -> usize {
    let attribute = |(name, value): (&String, &AttributeValue)| {
        let binary = value.binary_value.trim_end_matches('=').len() * 3 / 4;
        name.len() + value.data_type.len() + value.string_value.len() + binary
    };
    message.message_body.len() + message.message_attributes.iter().map(attribute).sum::<usize>()
}

/// Refuses a message that lacks an id which its queue needs.
pub(in crate::server::api::sqs) fn check_fifo_ids(
    message: &NewMessage,
    queue: &Queue,
) -> Result<(), Fault> {
    if !queue.is_fifo() {
        Ok(())
    } else if message.message_group_id.is_none() {
        Err(Fault::missing("MessageGroupId"))
    } else if message.message_deduplication_id.is_none() && !queue.deduplicates_by_content() {
        Err(Kind::InvalidParameterValue.because(
            "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly",
        ))
    } else {
        Ok(())
    }
}

/// `trace` is the request's own trace header. Only an entry of a batch has an id.
pub(in crate::server::api::sqs) fn item(
    message: NewMessage,
    queue: &Queue,
    trace: Option<&str>,
) -> Result<(NewItem, Digests), Fault> {
    required("MessageBody", &message.message_body)?;
    let delay = delay(&message, queue)?;
    check_ids(&message, queue)?;
    let (body, attributes) = (message.message_body, Attributes::read(message.message_attributes)?);
    let longest = queue.amount(&SIZE);
    if body.len() + attributes.size() > longest as usize {
        let verb = if message.id.is_empty() { "are invalid" } else { "cannot be validated" };
        return Err(Kind::InvalidParameterValue.because(format!(
            "One or more parameters {verb}. Reason: Message must be shorter than {longest} bytes."
        )));
    }
    if let Some(char) = body.chars().find(|char| !is_allowed(*char)) {
        return Err(Kind::InvalidMessageContents.because(format!(
            "Invalid binary character '#x{:X}' was found in the message body. Allowed are #x9, #xA, #xD, #x20 to #xD7FF, \
             #xE000 to #xFFFD, and #x10000 to #x10FFFF.",
            u32::from(char)
        )));
    }
    let own_trace = own_trace(message.message_system_attributes)?;
    let digests = Digests {
        body: md5(body.as_bytes()),
        attributes: attributes.md5(),
        system_attributes: own_trace.as_ref().and_then(|(_, md5)| md5.clone()),
    };
    let mut headers = attributes.into_headers();
    let trace = trace.filter(|it| (1..=LONGEST_TRACE).contains(&it.len())).map(str::to_owned);
    headers.extend(own_trace.map(|(it, _)| it).or(trace).map(|it| (TRACE.to_owned(), it)));
    let (group, mut key) = (message.message_group_id.unwrap_or_default(), String::new());
    if queue.is_fifo() {
        let id = message.message_deduplication_id.unwrap_or_else(|| sha256(&body));
        key = if queue.deduplicates_by_group() {
            format!("{group}{SEPARATOR}{id}")
        } else {
            id.clone()
        };
        key = fitted(key, (DEDUPLICATION, &id), &mut headers);
    }
    let group = fitted(group.clone(), (GROUP, &group), &mut headers);
    let size = body.len() + headers.iter().map(|(name, it)| name.len() + it.len()).sum::<usize>();
    if size > MAX_PAYLOAD {
        return Err(Kind::InvalidParameterValue.because(format!(
            "Message must be shorter than {MAX_PAYLOAD} bytes as FTQueue stores it, with binary attributes in base64."
        )));
    }
    let task = celery::task_of(&body).filter(|it| size + SQS_TASK.len() + it.len() <= MAX_PAYLOAD);
    headers.extend(task.map(|task| (SQS_TASK.to_owned(), task)));
    let delay = seconds(delay).filter(|_| delay > 0);
    Ok((NewItem { body: body.into(), headers, group, key, delay, ..NewItem::default() }, digests))
}

fn delay(message: &NewMessage, queue: &Queue) -> Result<u32, Fault> {
    match within("DelaySeconds", message.delay_seconds, DELAY.range)? {
        Some(own) if !queue.is_fifo() => Ok(own),
        Some(own @ 1..) => Err(Fault::invalid("DelaySeconds", own, NOT_FOR_THIS_KIND)),
        // Some frameworks always send a delay, and AWS takes 0 for none.
        Some(0) | None => Ok(queue.amount(&DELAY)),
    }
}

fn check_ids(message: &NewMessage, queue: &Queue) -> Result<(), Fault> {
    const OWN: &str = "MessageDeduplicationId";
    for (name, id) in
        [("MessageGroupId", &message.message_group_id), (OWN, &message.message_deduplication_id)]
    {
        let Some(id) = id else { continue };
        if !(1..=LONGEST_ID).contains(&id.len()) || !id.bytes().all(|it| it.is_ascii_graphic()) {
            let reason = format_args!(
                "{name} can only include alphanumeric and punctuation characters. 1 to {LONGEST_ID} in length"
            );
            return Err(Fault::invalid(name, id, reason));
        }
        if name == OWN && !queue.is_fifo() {
            return Err(Fault::invalid(name, id, NOT_FOR_THIS_KIND));
        }
    }
    check_fifo_ids(message, queue)
}

/// The trace header among a message's system attributes, and their MD5. SQS has no other system attribute.
fn own_trace(
    given: BTreeMap<String, AttributeValue>,
) -> Result<Option<(String, Option<String>)>, Fault> {
    let is_trace = |(name, value): (&String, &AttributeValue)| {
        name == "AWSTraceHeader"
            && value.data_type == "String"
            && value.string_value.len() <= LONGEST_TRACE
    };
    if !given.iter().all(is_trace) {
        return Err(Kind::InvalidParameterValue.because(format!(
            "The only message system attribute is AWSTraceHeader, a String of up to {LONGEST_TRACE} bytes."
        )));
    }
    let Some(trace) = given.values().next().map(|it| it.string_value.clone()) else {
        return Ok(None);
    };
    Ok(Some((trace, Attributes::read(given)?.md5())))
}

/// An item's group or key for this ASCII text. A long one is cut and ends with a hash, and a header keeps the original.
fn fitted(
    text: String,
    (header, original): (&str, &str),
    headers: &mut HashMap<String, String>,
) -> String {
    if text.len() <= MAX_NAME {
        return text;
    }
    headers.insert(header.to_owned(), original.to_owned());
    // No id has this ellipsis, so the result is no other id's.
    format!("{}…{}", &text[..MAX_NAME - 43], &sha256(&text)[..40])
}

fn sha256(text: &str) -> String {
    hex(digest(&SHA256, text.as_bytes()).as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_ids_fit_and_stay_apart() {
        let mut headers = HashMap::new();
        let mut fit = |id: &str| fitted(id.to_owned(), (GROUP, id), &mut headers);
        let [short, one, other] = [100, 127, 128].map(|length| "a".repeat(length));
        assert_eq!(fit(&short), short);
        let (cut_one, cut_other) = (fit(&one), fit(&other));
        assert!(cut_one != cut_other && cut_one.len() == MAX_NAME);
        assert_eq!(headers[GROUP], other);
    }
}
