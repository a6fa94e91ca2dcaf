//! The caller that sends jobs. Its name travels in the log, so that each replica's journal has it. No job keeps it. It also
//! decides whose idempotency keys are forgotten first.
//!
//! ```text
//! sender  84 | length | caller        before the terms
//! ```

use super::Command;
use crate::model::codec::{Malformed, Reader, Writer};

pub(super) const TAG: u8 = 84;
/// No caller's name has more bytes.
const LONGEST: usize = 64;

/// A caller's name. It lies in place, so that it costs a push no allocation of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Sender {
    length: u8,
    bytes: [u8; LONGEST],
}

impl Sender {
    /// None if the name is empty or too long.
    pub(crate) fn new(name: &str) -> Option<Self> {
        let mut bytes = [0; LONGEST];
        bytes.get_mut(..name.len())?.copy_from_slice(name.as_bytes());
        let length = u8::try_from(name.len()).ok().filter(|length| *length > 0)?;
        Some(Self { length, bytes })
    }

    /// Whether a command pushes or publishes jobs. Only those can have a sender.
    pub(crate) fn suits(command: &Command) -> bool {
        matches!(command, Command::Job(work) if work.items().next().is_some())
    }

    /// Its bytes, which are UTF-8.
    pub(crate) fn name(&self) -> &[u8] {
        self.bytes.get(..usize::from(self.length)).unwrap_or_default()
    }

    /// How many bytes [`Self::encode`] appends.
    pub(super) fn encoded_len(&self) -> usize {
        2 + usize::from(self.length)
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.bytes(&[TAG, self.length]);
        writer.bytes(self.name());
    }

    /// Reads what follows the tag.
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let length = reader.count(LONGEST)?;
        let name = str::from_utf8(reader.take(length)?).ok();
        name.and_then(Self::new).ok_or(Malformed("a sender is empty, or not UTF-8"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::work::{Content, JobOp};
    use crate::model::operation::{Operation, decode_operations};
    use crate::model::types::Level;
    use crate::test_tools::{Random, unhex};

    #[test]
    fn a_sender_has_these_bytes_and_what_decodes_has_no_others() {
        let items = vec![Content::new(1, Vec::new(), b"b")];
        let mut push = Operation::new(JobOp::Push { queue: "q".into(), items }, None);
        push.set_sender(Sender::new("al"));
        let bytes = unhex("54 02616c  08 0171 01 03 010062");
        assert_eq!((push.level(), push.known_len()), (Level::V0_6, Some(bytes.len())));
        assert_eq!(decode_operations(&bytes), Ok(vec![push]));
        let long = format!("54 41 {} 08 0171 01 03 010062", "61".repeat(LONGEST + 1));
        for wrong in [
            "54 00  08 0171 01 03 010062",
            "54 01ff  08 0171 01 03 010062",
            &long,
            // An ack sends no job.
            "54 02616c  0a 01 ac02",
        ] {
            assert!(decode_operations(&unhex(wrong)).is_err(), "{wrong}");
        }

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
