//! What only the snapshots of earlier releases have, and what they cannot have.
//!
//! Format 2 had other queues, of labels and integers alone, and shorter counts:
//!
//! ```text
//! queue     2 | id | label | integers        more    3 | further integers of the queue before
//! ```

use super::{
    AGED, AGENDA, CLUSTER_ID, DELETED_CHILDREN, GROUP_RATE, OWED, RESTORED_LEASE, RESULTS, TASK,
};
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::state::Queues;
use crate::model::codec::{Malformed, Reader};
use crate::model::operation::Name;
use crate::model::types::Level;

const OLD_QUEUE: u8 = 2;
const OLD_MORE: u8 = 3;

impl Queues {
    /// Gives whether it has taken the part with this tag.
    pub(super) fn take_part_frozen(
        &mut self,
        tag: u8,
        reader: &mut Reader<'_>,
    ) -> Result<bool, Malformed> {
        const TOO_NEW: Malformed = Malformed("a part of the state is unknown, or out of order");
        match tag {
            OLD_QUEUE => {
                let (id, label) = (reader.zigzag()?, reader.zigzag()?);
                self.add_queue(id, StoredQueue::new(Name::Label(label), 1))?;
                self.take_old_integers(reader).map(|()| true)
            }
            OLD_MORE => self.take_old_integers(reader).map(|()| true),
            TASK | RESULTS | DELETED_CHILDREN | GROUP_RATE if self.level < Level::V0_5 => {
                Err(TOO_NEW)
            }
            AGED | AGENDA | CLUSTER_ID | RESTORED_LEASE | OWED if self.is_frozen() => Err(TOO_NEW),
            _ => Ok(false),
        }
    }

    fn take_old_integers(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        self.fill_last(|_, queue, _| {
            while !reader.is_empty() {
                queue.push(Value::Integer(reader.zigzag()?), 1);
            }
            Ok(())
        })
    }
}
