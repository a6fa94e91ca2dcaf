//! A queue as SQS sees it. What the state machine has no setting for is in annotations that begin with `aws.`.
//!
//! A caller of gRPC can write anything into those, so a value that makes no sense counts as not set.
//!
//! ```text
//! changes   checks the attributes that a caller gives, and turns them into settings
//! policies  the attributes that are JSON
//! ```

pub(super) mod changes;
pub(super) mod policies;

use std::ops::RangeInclusive;

use self::policies::Redrive;
use super::names::{self, Addresses};
use super::receipt::Issuer;
use crate::model::operation::work::{QueueSummary, State};

/// What the keys of all annotations begin with. For an attribute, its name follows.
const PREFIX: &str = "aws.";
/// The same for tags.
pub(super) const TAG: &str = "aws.tag.";
/// In milliseconds since 1970. It never changes, because message ids and receipt handles depend on it.
const CREATED: &str = "aws.created";
const MODIFIED: &str = "aws.modified";

/// An attribute that is a number.
pub(super) struct Amount {
    name: &'static str,
    pub range: RangeInclusive<u32>,
    default: u32,
}

pub(super) const DELAY: Amount = Amount { name: "DelaySeconds", range: 0..=900, default: 0 };
pub(super) const SIZE: Amount =
    Amount { name: "MaximumMessageSize", range: 1_024..=1 << 20, default: 1 << 20 };
pub(super) const WAIT: Amount =
    Amount { name: "ReceiveMessageWaitTimeSeconds", range: 0..=20, default: 0 };
pub(super) const VISIBILITY: Amount =
    Amount { name: "VisibilityTimeout", range: 0..=43_200, default: 30 };
const RETENTION: Amount =
    Amount { name: "MessageRetentionPeriod", range: 60..=1_209_600, default: 345_600 };
const KEY_REUSE: Amount =
    Amount { name: "KmsDataKeyReusePeriodSeconds", range: 60..=86_400, default: 300 };

/// The names of all attributes.
pub(super) const ATTRIBUTES: [&str; 21] = [
    "QueueArn",
    "ApproximateNumberOfMessages",
    "ApproximateNumberOfMessagesNotVisible",
    "ApproximateNumberOfMessagesDelayed",
    "CreatedTimestamp",
    "LastModifiedTimestamp",
    VISIBILITY.name,
    SIZE.name,
    RETENTION.name,
    DELAY.name,
    WAIT.name,
    "Policy",
    "RedrivePolicy",
    "RedriveAllowPolicy",
    "KmsMasterKeyId",
    KEY_REUSE.name,
    "SqsManagedSseEnabled",
    "FifoQueue",
    "ContentBasedDeduplication",
    "DeduplicationScope",
    "FifoThroughputLimit",
];

impl Amount {
    fn read(&self, text: &str) -> Option<u32> {
        text.parse().ok().filter(|number| self.range.contains(number))
    }
}

#[derive(Clone)]
pub(super) struct Queue {
    pub name: String,
    summary: QueueSummary,
}

impl Queue {
    pub(super) fn new(name: String, summary: QueueSummary) -> Self {
        Self { name, summary }
    }

    pub(super) fn is_fifo(&self) -> bool {
        names::is_fifo(&self.name)
    }

    pub(super) fn count(&self, state: State) -> u64 {
        self.summary.count(state)
    }

    /// Whether a key is taken for some time after its push.
    pub(super) fn has_key_window(&self) -> bool {
        self.summary.settings.key_window > 0
    }

    /// Whether it is a FIFO queue by its name alone: it was made through gRPC, and forgets a key once its item runs.
    pub(super) fn lacks_deduplication(&self) -> bool {
        self.is_fifo() && self.summary.settings.key_time() == 0 && self.created() == 0
    }

    pub(super) fn annotation(&self, key: &str) -> Option<&str> {
        self.summary.texts.as_ref()?.annotations.get(key).map(|text| &**text)
    }

    /// The annotation of an attribute.
    fn kept(&self, name: &str) -> Option<&str> {
        self.annotation(&[PREFIX, name].concat())
    }

    pub(super) fn tags(&self) -> impl Iterator<Item = (&str, &str)> {
        let annotations = self.summary.texts.iter().flat_map(|texts| &texts.annotations);
        annotations.filter_map(|(key, value)| Some((key.strip_prefix(TAG)?, &**value)))
    }

    /// In milliseconds since 1970; 0 for a queue that was made through gRPC.
    pub(super) fn created(&self) -> u64 {
        self.time(CREATED).unwrap_or(0)
    }

    fn time(&self, key: &str) -> Option<u64> {
        self.annotation(key)?.parse().ok()
    }

    pub(super) fn issuer(&self) -> Issuer {
        (self.summary.id.cast_unsigned(), self.created())
    }

    /// The value of an attribute that only an annotation has.
    pub(super) fn amount(&self, amount: &Amount) -> u32 {
        self.kept(amount.name).and_then(|text| amount.read(text)).unwrap_or(amount.default)
    }

    /// In seconds. No lease is shorter than a second, so an annotation tells 0 from 1.
    pub(super) fn visibility_timeout(&self) -> u32 {
        match self.summary.settings.lease {
            1 if self.kept(VISIBILITY.name) == Some("0") => 0,
            lease => lease,
        }
    }

    pub(super) fn deduplicates_by_content(&self) -> bool {
        self.kept("ContentBasedDeduplication") == Some("true")
    }

    pub(super) fn deduplicates_by_group(&self) -> bool {
        self.kept("DeduplicationScope") == Some("messageGroup")
    }

    fn redrive(&self) -> Option<Redrive> {
        let Some(target) = self.summary.texts.as_ref()?.dead_queue.as_deref().map(str::to_owned)
        else {
            // Only the annotation can say that a queue is its own dead-letter queue.
            return Redrive::read(self.kept("RedrivePolicy")?)
                .ok()
                .filter(|it| it.target == self.name);
        };
        let receives = self.summary.settings.max_attempts;
        (receives > 0).then_some(Redrive { target, receives })
    }

    /// The value of one of [`ATTRIBUTES`]; none if the queue does not have it.
    pub(super) fn attribute(&self, name: &str, addresses: &Addresses) -> Option<String> {
        let kept_or = |default| self.kept(name).unwrap_or(default).to_owned();
        Some(match name {
            "QueueArn" => addresses.arn(&self.name),
            "ApproximateNumberOfMessages" => self.count(State::Ready).to_string(),
            "ApproximateNumberOfMessagesNotVisible" => self.count(State::Leased).to_string(),
            "ApproximateNumberOfMessagesDelayed" => self.count(State::Delayed).to_string(),
            "CreatedTimestamp" => (self.created() / 1_000).to_string(),
            "LastModifiedTimestamp" => {
                (self.time(MODIFIED).unwrap_or_else(|| self.created()) / 1_000).to_string()
            }
            "VisibilityTimeout" => self.visibility_timeout().to_string(),
            "MaximumMessageSize" => self.amount(&SIZE).to_string(),
            "MessageRetentionPeriod" => match self.summary.settings.max_age {
                0 => RETENTION.range.end().to_string(),
                seconds => seconds.to_string(),
            },
            "DelaySeconds" => self.amount(&DELAY).to_string(),
            "ReceiveMessageWaitTimeSeconds" => self.amount(&WAIT).to_string(),
            "RedrivePolicy" => self.redrive()?.text(self.kept(name), addresses),
            "KmsDataKeyReusePeriodSeconds" => {
                self.kept(name).or_else(|| self.kept("KmsMasterKeyId"))?;
                self.amount(&KEY_REUSE).to_string()
            }
            "SqsManagedSseEnabled" => kept_or("false"),
            "Policy" | "RedriveAllowPolicy" | "KmsMasterKeyId" => self.kept(name)?.to_owned(),
            _ if !self.is_fifo() => return None,
            "FifoQueue" => true.to_string(),
            "ContentBasedDeduplication" => kept_or("false"),
            "DeduplicationScope" => kept_or("queue"),
            "FifoThroughputLimit" => kept_or("perQueue"),
            _ => return None,
        })
    }
}
