//! Who asked for an operation that manages a queue. It travels in the log, for each replica's timeline and for the audit log.
//! No effect of the operation depends on it.
//!
//! ```text
//! actor  77 | time | length | caller | length | address        before the terms
//! ```

use super::work::JobOp;
use super::{Command, IntegerOp};
use crate::model::codec::{Malformed, Reader, Writer};

pub(super) const TAG: u8 = 77;
/// No caller's name and no IP address has more bytes.
const LONGEST: usize = 64;

/// Who called, and when.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Actor {
    /// Empty without a callers file.
    pub caller: String,
    /// The IP address of the connection.
    pub address: String,
    /// In milliseconds since 1970.
    pub time: u64,
}

impl Actor {
    /// Whether the timeline or the audit log shows what such commands change. Only those can have an actor.
    pub(crate) fn suits(command: &Command) -> bool {
        use JobOp::{Change, Delete, Move, Remove, Retry, Set};
        match command {
            _ if Self::is_of_0_6(command) => true,
            Command::Job(work) => matches!(
                **work,
                Set { .. }
                    | Delete { .. }
                    | Remove { .. }
                    | Retry { .. }
                    | Change { .. }
                    | Move { .. }
            ),
            other => matches!(other, Command::Integer(IntegerOp::Destroy { .. })),
        }
    }

    /// Whether release 0.5.0 knows such a command only without an actor.
    pub(super) fn is_of_0_6(command: &Command) -> bool {
        let Command::Job(work) = command else { return false };
        matches!(**work, JobOp::SetSchedule { .. } | JobOp::DeleteSchedule { .. })
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.u8(TAG);
        writer.varint(self.time);
        for text in [&self.caller, &self.address] {
            writer.count(text.len());
            writer.bytes(text.as_bytes());
        }
    }

    /// Reads what follows the tag.
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let time = reader.varint()?;
        let mut text = || {
            let bytes = reader.count(LONGEST).and_then(|length| reader.take(length))?;
            String::from_utf8(bytes.to_vec()).map_err(|_| Malformed("an actor is not UTF-8"))
        };
        Ok(Self { caller: text()?, address: text()?, time })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::{Operation, decode_operations};
    use crate::model::types::Level;
    use crate::test_tools::{Random, unhex};

    #[test]
    fn an_actor_has_these_bytes_and_what_decodes_has_no_others() {
        let mut destroy = Operation::new(IntegerOp::Destroy { queue: 1 }, None);
        destroy.set_actor(Some(Actor { caller: "al".into(), address: "::1".into(), time: 5 }));
        assert_eq!((destroy.level(), destroy.known_len()), (Level::V0_5, None));
        let bytes = unhex("4d 05 02616c 033a3a31  02 02");
        assert_eq!(decode_operations(&bytes), Ok(vec![destroy.with_unknown_at(0)]));
        assert!(decode_operations(&unhex("4d 05 00 00  05 02")).is_err(), "a pop has none");
        let bytes = [bytes, unhex("4d 05 00 00  18 0171 0173")].concat();
        let unschedule = decode_operations(&bytes).unwrap().remove(1);
        assert_eq!(unschedule.level(), Level::V0_6);

        let mut random = Random::new(1);
        for _ in 0..20_000 {
            let (junk, mut again) = (random.mutated(&bytes), Vec::new());
            if let Ok(operations) = decode_operations(&junk) {
                operations.iter().for_each(|it| it.encode(&mut again));
                assert_eq!(again, junk);
            }
        }
    }
}
