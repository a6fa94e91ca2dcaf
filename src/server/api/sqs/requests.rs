//! The parameters of the actions, in both protocols. `QueueUrl` is read apart from them.
//!
//! A text that is required is empty if it is missing. Unknown parameters are ignored, as AWS does.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::de::{Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::fault::Fault;

/// Attributes of a queue, or tags.
pub(super) type Texts = BTreeMap<String, String>;

macro_rules! requests {
    ($($(#[$about:meta])* $name:ident { $($(#[$how:meta])* $field:ident: $kind:ty),* $(,)? })*) => {$(
        $(#[$about])*
        #[derive(Deserialize, Default, Debug)]
        #[serde(rename_all = "PascalCase", default)]
        pub(super) struct $name {
            $($(#[$how])* pub $field: $kind),*
        }
    )*};
}

requests! {
    /// Of `CreateQueue` and `GetQueueUrl`.
    NamedQueue { queue_name: String, attributes: Texts, #[serde(alias = "tags")] tags: Texts }
    GetAttributes { attribute_names: Vec<String> }
    SetAttributes { attributes: Texts }
    Tag { tags: Texts }
    Untag { tag_keys: Vec<String> }
    /// Of `ListQueues` and `ListDeadLetterSourceQueues`.
    List { queue_name_prefix: String, max_results: Option<Integer>, next_token: String }
    /// Of `SendMessage`, or an entry of its batch.
    NewMessage {
        id: String,
        message_body: String,
        delay_seconds: Option<Integer>,
        message_attributes: BTreeMap<String, AttributeValue>,
        message_system_attributes: BTreeMap<String, AttributeValue>,
        message_deduplication_id: Option<String>,
        message_group_id: Option<String>,
    }
    AttributeValue {
        data_type: String,
        string_value: String,
        /// In base64.
        binary_value: String,
        string_list_values: Option<IgnoredAny>,
        binary_list_values: Option<IgnoredAny>,
    }
    SendBatch { entries: Vec<NewMessage> }
    Receive {
        attribute_names: Vec<String>,
        message_system_attribute_names: Vec<String>,
        message_attribute_names: Vec<String>,
        max_number_of_messages: Option<Integer>,
        visibility_timeout: Option<Integer>,
        wait_time_seconds: Option<Integer>,
    }
    /// Of `DeleteMessage` and `ChangeMessageVisibility`, or an entry of their batches.
    Report { id: String, receipt_handle: String, visibility_timeout: Option<Integer> }
    ReportBatch { entries: Vec<Report> }
    StartMove {
        source_arn: String,
        destination_arn: String,
        max_number_of_messages_per_second: Option<Integer>,
    }
    ListMoves { source_arn: String, max_results: Option<Integer> }
    CancelMove { task_handle: String }
}

/// A whole number. A form has it as a text, and a client that computes with floats writes `5.0`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Integer(pub i64);

impl<'de> Deserialize<'de> for Integer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let number = value.as_i64().or_else(|| {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            text.strip_suffix(".0").unwrap_or(&text).parse().ok()
        });
        number.map(Self).ok_or_else(|| D::Error::custom("a whole number is expected"))
    }
}

/// A parameter's number, if it is given. One that is out of its range is refused.
pub(super) fn within(
    parameter: &str,
    given: Option<Integer>,
    range: RangeInclusive<u32>,
) -> Result<Option<u32>, Fault> {
    let Some(Integer(given)) = given else { return Ok(None) };
    let number = u32::try_from(given).ok().filter(|number| range.contains(number));
    number.map(Some).ok_or_else(|| {
        let reason = match range.into_inner() {
            (0, most) => format!("Must be >= 0 and <= {most}, if provided"),
            (least, most) => format!("Must be between {least} and {most}, if provided"),
        };
        Fault::invalid(parameter, given, reason)
    })
}

/// Refuses a text that is missing.
pub(super) fn required(parameter: &str, text: &str) -> Result<(), Fault> {
    if text.is_empty() { Err(Fault::missing(parameter)) } else { Ok(()) }
}
