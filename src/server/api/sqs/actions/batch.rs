//! What all batches share: the rules for their entries, and the shape of their results.

use crate::server::api::sqs::fault::{Fault, Kind};
use crate::server::api::sqs::names;
use crate::server::api::sqs::wire::Record;

const MOST_ENTRIES: usize = 10;

/// Checks the ids of a batch's entries. A fault here refuses the whole batch.
pub(super) fn check(action: &str, ids: &[String]) -> Result<(), Fault> {
    let repeated = || ids.iter().enumerate().find(|(place, id)| ids[..*place].contains(id));
    Err(match ids.len() {
        0 => Kind::EmptyBatchRequest
            .because(format!("There should be at least one {action}RequestEntry in the request.")),
        count if count > MOST_ENTRIES => Kind::TooManyEntriesInBatchRequest.because(format!(
            "Maximum number of entries per request are {MOST_ENTRIES}. You have sent {count}."
        )),
        _ if !ids.iter().all(|id| names::is_plain(id)) => Kind::InvalidBatchEntryId.because(
            "A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.",
        ),
        _ => match repeated() {
            Some((_, id)) => Kind::BatchEntryIdsNotDistinct.because(format!("Id {id} repeated.")),
            None => return Ok(()),
        },
    })
}

/// The result of a batch. `each` is the name in XML of an entry that succeeded, and `describe` adds what is said of it.
pub(super) fn result<T>(
    each: &'static str,
    ids: Vec<String>,
    outcomes: Vec<Result<T, Fault>>,
    describe: impl Fn(Record, T) -> Record,
) -> Record {
    let (mut successful, mut failed) = (Vec::new(), Vec::new());
    for (id, outcome) in ids.into_iter().zip(outcomes) {
        let entry = Record::default().with("Id", id);
        match outcome {
            Ok(done) => successful.push(describe(entry, done)),
            Err(Fault { kind, message }) => {
                let entry = entry.with("SenderFault", kind.is_of_sender());
                failed.push(entry.with("Code", kind.row().2).with("Message", message));
            }
        }
    }
    Record::default()
        .list(["Successful", each], successful)
        .list(["Failed", "BatchResultErrorEntry"], failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_has_up_to_ten_distinct_plain_ids() {
        let kind = |ids: &str| {
            check("A", &Vec::from_iter(ids.chars().map(String::from))).err().map(|it| it.kind)
        };
        assert_eq!(kind("0123456789"), None);
        assert_eq!(kind(""), Some(Kind::EmptyBatchRequest));
        assert_eq!(kind("0123456789a"), Some(Kind::TooManyEntriesInBatchRequest));
        assert_eq!(kind("a."), Some(Kind::InvalidBatchEntryId));
        assert_eq!(kind("aba"), Some(Kind::BatchEntryIdsNotDistinct));
    }
}
