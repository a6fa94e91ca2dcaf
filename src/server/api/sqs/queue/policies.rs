//! The attributes that are JSON. Only `RedrivePolicy` has an effect.

use serde_json::{Value, json};

use crate::server::api::sqs::fault::Fault;
use crate::server::api::sqs::names::{self, Addresses};

/// The longest policy, in bytes. That also bounds the memory of its values.
const LONGEST: usize = 20 << 10;
const MOST_RECEIVES: u32 = 1_000;

/// What a `RedrivePolicy` says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::server::api::sqs) struct Redrive {
    /// The name of the dead-letter queue.
    pub target: String,
    pub receives: u32,
}

impl Redrive {
    pub(super) fn read(text: &str) -> Result<Self, Fault> {
        let wrong = |reason| Self::refusal(text, reason);
        let policy = object(text).ok_or_else(|| wrong("Redrive policy is not a valid JSON map"))?;
        let (arn, count) = (&policy["deadLetterTargetArn"], &policy["maxReceiveCount"]);
        let target = arn.as_str().and_then(names::in_arn);
        let target =
            target.ok_or_else(|| wrong("deadLetterTargetArn must be the ARN of a queue"))?;
        let receives = count.as_u64().or_else(|| count.as_str()?.parse().ok());
        let receives = receives.and_then(|it| u32::try_from(it).ok());
        let receives = receives.filter(|it| (1..=MOST_RECEIVES).contains(it));
        let receives = receives.ok_or_else(|| wrong("maxReceiveCount must be from 1 to 1000"))?;
        Ok(Self { target, receives })
    }

    /// A valid policy as it is read back. AWS turns a count that is a text into a number.
    pub(super) fn checked(text: &str) -> Result<String, Fault> {
        let Self { receives, .. } = Self::read(text)?;
        Ok(match object(text) {
            Some(mut policy) if policy["maxReceiveCount"].is_string() => {
                policy["maxReceiveCount"] = receives.into();
                policy.to_string()
            }
            _ => text.to_owned(),
        })
    }

    pub(in crate::server::api::sqs) fn refusal(text: &str, reason: &str) -> Fault {
        Fault::invalid("RedrivePolicy", text, reason)
    }

    /// The text as it was set, unless a caller of gRPC has changed the settings since.
    pub(super) fn text(&self, as_set: Option<&str>, addresses: &Addresses) -> String {
        match as_set.filter(|text| Self::read(text).is_ok_and(|it| it == *self)) {
            Some(text) => text.to_owned(),
            None => {
                let arn = addresses.arn(&self.target);
                json!({ "deadLetterTargetArn": arn, "maxReceiveCount": self.receives }).to_string()
            }
        }
    }
}

/// Checks a `Policy`. One that denies something is refused, because its owner would believe that it protects the queue.
pub(super) fn check_access(text: &str) -> Result<(), Fault> {
    let policy = object(text).ok_or_else(|| no_object("Policy"))?;
    let statement = &policy["Statement"];
    let statements =
        statement.as_array().map_or_else(|| std::slice::from_ref(statement), Vec::as_slice);
    let denies =
        |it: &Value| it["Effect"].as_str().is_some_and(|it| it.eq_ignore_ascii_case("Deny"));
    if statements.iter().any(denies) {
        let reason = "FTQueue does not enforce policies, so a Deny would protect nothing. The callers file grants rights";
        return Err(Fault::invalid_attribute("Policy", reason));
    }
    Ok(())
}

/// Checks a `RedriveAllowPolicy`.
pub(super) fn check_redrive_allow(text: &str) -> Result<(), Fault> {
    const NAME: &str = "RedriveAllowPolicy";
    match object(text).ok_or_else(|| no_object(NAME))?["redrivePermission"].as_str() {
        Some("allowAll" | "denyAll" | "byQueue") => Ok(()),
        _ => Err(Fault::invalid_attribute(
            NAME,
            "redrivePermission must be allowAll, denyAll or byQueue",
        )),
    }
}

/// Whether two policies differ only in their spelling.
pub(super) fn are_alike(one: &str, other: &str) -> bool {
    one == other || object(one).is_some_and(|one| Some(one) == object(other))
}

fn object(text: &str) -> Option<Value> {
    (text.len() <= LONGEST).then(|| serde_json::from_str(text).ok())?.filter(Value::is_object)
}

fn no_object(name: &str) -> Fault {
    Fault::invalid_attribute(
        name,
        format_args!("It must be a JSON object of up to {LONGEST} bytes"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_that_denies_is_refused() {
        assert!(check_access(r#"{"Statement": [{"Effect": "Allow", "Sid": "Deny"}]}"#).is_ok());
        for text in [
            r#"{"Statement": [{}, {"Effect": "Deny"}]}"#,
            r#"{"Statement": {"Effect": "Deny"}}"#,
            "[]",
        ] {
            assert!(check_access(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_redrive_policy_keeps_its_spelling_while_it_is_true() {
        let text = r#"{"maxReceiveCount": "3", "deadLetterTargetArn": "arn:aws:sqs:r:1:dead"}"#;
        let (redrive, addresses) =
            (Redrive::read(text).unwrap(), Addresses::new(String::new(), None));
        assert_eq!(redrive.text(Some(text), &addresses), text);
        let changed = Redrive { receives: 4, ..redrive };
        assert_eq!(Redrive::read(&changed.text(Some(text), &addresses)).unwrap(), changed);
        for count in ["0", "1001", "x"] {
            assert!(Redrive::read(&text.replace('3', count)).is_err(), "{count}");
        }
    }
}
