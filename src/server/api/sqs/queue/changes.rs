//! Checks the attributes that a caller gives, and turns them into settings and annotations.

use std::sync::Once;

use tracing::warn;

use super::policies::{self, Redrive};
use super::{
    CREATED, DELAY, KEY_REUSE, MODIFIED, PREFIX, Queue, RETENTION, SIZE, VISIBILITY, WAIT,
};
use crate::model::operation::work::limits::FIFO_WINDOW;
use crate::net::proto::{Policy, SetQueueRequest};
use crate::server::api::queues::times::now;
use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::names::Addresses;
use crate::server::api::sqs::requests::Texts;
use crate::server::api::sqs::wire::is_allowed;

const KMS_KEY: &str = "KmsMasterKeyId";
const MANAGED_KEY: &str = "SqsManagedSseEnabled";
const REDRIVE: &str = "RedrivePolicy";
const IGNORED: [&str; 2] = ["Policy", "RedriveAllowPolicy"];

/// Valid attributes, each in the form in which it is read back. An empty text unsets one.
pub(in crate::server::api::sqs) struct Changes {
    values: Texts,
    is_fifo: bool,
}

impl Changes {
    pub(in crate::server::api::sqs) fn read(
        mut values: Texts,
        is_fifo: bool,
        disks_are_encrypted: bool,
    ) -> Result<Self, Fault> {
        for (name, text) in &mut values {
            *text = checked(name, text, is_fifo)?;
        }
        let changes = Self { values, is_fifo };
        changes.check_encryption(disks_are_encrypted)?;
        Ok(changes)
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Which of the two attributes that turn encryption on do so.
    fn encrypts(&self) -> [bool; 2] {
        [
            self.get(KMS_KEY).is_some_and(|key| !key.is_empty()),
            self.get(MANAGED_KEY) == Some("true"),
        ]
    }

    fn check_encryption(&self, disks_are_encrypted: bool) -> Result<(), Fault> {
        match self.encrypts() {
            [true, true] => Err(Kind::InvalidAttributeName.because(
                "You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.",
            )),
            [by_kms, by_sqs] if (by_kms || by_sqs) && !disks_are_encrypted => {
                Err(Fault::invalid_attribute(
                    if by_kms { KMS_KEY } else { MANAGED_KEY },
                    "FTQueue does not encrypt what it stores. If its volumes are encrypted, start it with --sqs-disks-are-encrypted",
                ))
            }
            _ => Ok(()),
        }
    }

    /// The redrive policy that is set, and its text.
    pub(in crate::server::api::sqs) fn redrive(&self) -> Option<(Redrive, &str)> {
        let text = self.get(REDRIVE)?;
        Some((Redrive::read(text).ok()?, text))
    }

    /// The name of an attribute whose value the queue does not have.
    pub(in crate::server::api::sqs) fn difference(
        &self,
        queue: &Queue,
        addresses: &Addresses,
    ) -> Option<&str> {
        let differs = |(name, text): &(&String, &String)| match name.as_str() {
            REDRIVE => Redrive::read(text).ok() != queue.redrive(),
            name if name == KEY_REUSE.name => **text != queue.amount(&KEY_REUSE).to_string(),
            name => {
                !policies::are_alike(text, &queue.attribute(name, addresses).unwrap_or_default())
            }
        };
        self.values.iter().find(differs).map(|(name, _)| name.as_str())
    }

    /// The call that makes a new queue, with the defaults of SQS for what is not given.
    pub(in crate::server::api::sqs) fn of_new(&self, name: &str) -> SetQueueRequest {
        let policy = Policy {
            max_age: seconds(RETENTION.default),
            max_leased_per_group: Some(self.is_fifo.into()),
            key_window: seconds(FIFO_WINDOW).filter(|_| self.is_fifo),
            ..Policy::default()
        };
        let request = SetQueueRequest {
            queue: name.to_owned(),
            must_be_new: true,
            lease_duration: seconds(VISIBILITY.default),
            max_attempts: Some(0),
            policy: Some(policy),
            annotations: [(CREATED.to_owned(), now().to_string())].into(),
            ..SetQueueRequest::default()
        };
        self.added_to(request)
    }

    /// The call that changes a queue.
    pub(in crate::server::api::sqs) fn of_existing(&self, queue: &Queue) -> SetQueueRequest {
        let mut request = self.added_to(SetQueueRequest {
            queue: queue.name.clone(),
            must_exist: true,
            annotations: [(MODIFIED.to_owned(), now().to_string())].into(),
            ..SetQueueRequest::default()
        });
        // A queue that was made through gRPC can have `max_attempts` without a dead-letter queue. That stays.
        if self.get(REDRIVE) == Some("") && queue.redrive().is_some() {
            request.max_attempts = Some(0);
            request.policy.get_or_insert_default().dead_queue = Some(String::new());
        }
        // One kind of encryption replaces the other.
        for (is_on, other) in self.encrypts().into_iter().zip([MANAGED_KEY, KMS_KEY]) {
            if is_on && self.get(other).is_none() {
                request.remove_annotations.push([PREFIX, other].concat());
            }
        }
        request
    }

    fn added_to(&self, mut request: SetQueueRequest) -> SetQueueRequest {
        let policy = request.policy.get_or_insert_default();
        if let Some((Redrive { target, receives }, _)) = self.redrive() {
            // AWS lets a queue be its own dead-letter queue. Its messages then simply stay.
            let (target, receives) =
                if target == request.queue { (String::new(), 0) } else { (target, receives) };
            (policy.dead_queue, request.max_attempts) = (Some(target), Some(receives));
        }
        for (name, text) in &self.values {
            let (key, number) = ([PREFIX, name].concat(), text.parse::<u32>().unwrap_or_default());
            let is_kept = match name.as_str() {
                "MessageRetentionPeriod" => {
                    policy.max_age = seconds(number);
                    false
                }
                "VisibilityTimeout" => {
                    request.lease_duration = seconds(number.max(1));
                    number == 0
                }
                "FifoQueue" => false,
                // AWS shows the default only for a queue that has a key.
                "KmsDataKeyReusePeriodSeconds" => number != 300,
                _ => !text.is_empty(),
            };
            match is_kept {
                true => drop(request.annotations.insert(key, text.clone())),
                false => request.remove_annotations.push(key),
            }
        }
        request
    }

    /// Tells the operator, once, that a policy which was set has no effect.
    pub(in crate::server::api::sqs) fn warn_of_policies(&self) {
        static WARNING: Once = Once::new();
        if IGNORED.iter().any(|name| self.get(name).is_some_and(|text| !text.is_empty())) {
            WARNING.call_once(|| {
                warn!("an SQS client has set a Policy or a RedriveAllowPolicy: it is kept, but only --callers decides who may do what");
            });
        }
    }
}

pub(in crate::server::api::sqs) fn seconds(seconds: u32) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds: seconds.into(), nanos: 0 })
}

/// An attribute's value, in the form in which it is read back.
fn checked(name: &str, text: &str, is_fifo: bool) -> Result<String, Fault> {
    let amounts = [DELAY, SIZE, WAIT, VISIBILITY, RETENTION, KEY_REUSE];
    if let Some(amount) = amounts.iter().find(|amount| amount.name == name) {
        let (least, most) = (amount.range.start(), amount.range.end());
        let wrong =
            || Fault::invalid_attribute(name, format_args!("Must be from {least} to {most}"));
        return amount.read(text).map(|number| number.to_string()).ok_or_else(wrong);
    }
    let one_of = |words: [&str; 2]| {
        let word = words.into_iter().find(|word| word.eq_ignore_ascii_case(text));
        let wrong =
            || Fault::invalid_attribute(name, format_args!("Must be {}", words.join(" or ")));
        word.map(str::to_owned).ok_or_else(wrong)
    };
    match name {
        "DeduplicationScope" | "FifoThroughputLimit" if !is_fifo => Err(Kind::InvalidAttributeName
            .because(format!("You can specify the {name} only when FifoQueue is set to true."))),
        "DeduplicationScope" => one_of(["queue", "messageGroup"]),
        "FifoThroughputLimit" => one_of(["perQueue", "perMessageGroupId"]),
        "FifoQueue" if is_fifo && text.eq_ignore_ascii_case("false") => {
            Err(Fault::invalid_attribute(name, "Modifying queue type is not supported"))
        }
        "FifoQueue" | "ContentBasedDeduplication" if is_fifo => one_of(["true", "false"]),
        MANAGED_KEY => one_of(["true", "false"]),
        "Policy" | "RedriveAllowPolicy" | REDRIVE | KMS_KEY => {
            match name {
                _ if text.is_empty() => {}
                _ if !text.chars().all(is_allowed) => {
                    return Err(Fault::invalid_attribute(name, "It has a control character"));
                }
                "Policy" => policies::check_access(text)?,
                "RedriveAllowPolicy" => policies::check_redrive_allow(text)?,
                REDRIVE => return Redrive::checked(text),
                _ => {}
            }
            Ok(text.to_owned())
        }
        _ => Err(Fault::unknown_attribute(name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, text: &str, is_fifo: bool) -> Result<Changes, Kind> {
        Changes::read([(name.into(), text.into())].into(), is_fifo, false).map_err(|it| it.kind)
    }

    #[test]
    fn what_sqs_refuses_is_refused() {
        for (name, text, is_fifo, kind) in [
            ("DelaySeconds", "901", false, Kind::InvalidAttributeValue),
            ("VisibilityTimeout", "", false, Kind::InvalidAttributeValue),
            ("QueueArn", "a", false, Kind::InvalidAttributeName),
            ("ContentBasedDeduplication", "false", false, Kind::InvalidAttributeName),
            ("FifoQueue", "false", true, Kind::InvalidAttributeValue),
            (MANAGED_KEY, "True", false, Kind::InvalidAttributeValue),
            (KMS_KEY, "alias/a", false, Kind::InvalidAttributeValue),
            (REDRIVE, "{}", false, Kind::InvalidParameterValue),
        ] {
            assert_eq!(read(name, text, is_fifo).err(), Some(kind), "{name}");
        }
    }

    #[test]
    fn a_queue_that_is_its_own_dead_letter_queue_keeps_its_messages() {
        let text = r#"{"deadLetterTargetArn":"arn:aws:sqs:r:1:a","maxReceiveCount":"3"}"#;
        let changes = read(REDRIVE, text, false).unwrap();
        assert_eq!(
            [changes.of_new("a").max_attempts, changes.of_new("b").max_attempts],
            [Some(0), Some(3)]
        );
        assert_eq!(
            changes.of_new("a").annotations["aws.RedrivePolicy"],
            text.replace("\"3\"", "3")
        );
    }

    #[test]
    fn no_visibility_timeout_is_the_shortest_lease_and_an_annotation() {
        let request = read("VisibilityTimeout", "0", true).unwrap().of_new("a.fifo");
        assert_eq!(request.lease_duration, seconds(1));
        assert_eq!(request.annotations["aws.VisibilityTimeout"], "0");
        let policy = request.policy.unwrap();
        assert_eq!((policy.key_window, policy.max_leased_per_group), (seconds(300), Some(1)));
    }
}
