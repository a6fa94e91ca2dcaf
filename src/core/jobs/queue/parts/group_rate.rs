//! The slots that the groups of a queue hold.

use super::queues::counted;
use super::{Each, FULL, GROUP_RATE, unsigned};
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::group_slots::Held;
use crate::core::jobs::queue::items::slots::Slots;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::core::jobs::queue::state::Queues;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::RatedGroup;

const IMPOSSIBLE: Malformed = Malformed("the slots of a group contradict the rest of its queue");

/// This bit of a group's `left` says that the slots of a burst follow its others.
const HAS_BOTH: u64 = 1 << 32;

pub(super) fn encode<E>(
    queue: &StoredQueue,
    part: &mut Vec<u8>,
    each: Each<'_, E>,
) -> Result<(), E> {
    let Some(work @ WorkState { group_rate: Some(rate), .. }) = queue.work() else {
        return Ok(());
    };
    part.clear();
    unsigned(GROUP_RATE, rate.era, &mut Writer::new(part));
    let head = part.len();
    for (name, Held { era, left, slots }) in work.held_by_groups() {
        if part.len() >= FULL {
            each(part)?;
            part.truncate(head);
        }
        let mut writer = Writer::new(part);
        RatedGroup { era, name }.encode(&mut writer);
        writer.varint(u64::from(left) | if slots.has_both() { HAS_BOTH } else { 0 });
        slots.numbers().for_each(|number| writer.varint(number));
    }
    each(part)
}

fn decode(work: &mut WorkState, reader: &mut Reader<'_>) -> Result<(), Malformed> {
    let present = counted(reader)?;
    let known = std::mem::replace(&mut work.group_rate.get_or_insert_default().era, present);
    if present == 0 || ![0, present].contains(&known) {
        return Err(IMPOSSIBLE);
    }
    let last_with_limit = present - u64::from(work.settings.max_per_group == 0);
    while !reader.is_empty() {
        let (RatedGroup { era, name }, left) = (RatedGroup::decode(reader)?, reader.varint()?);
        let mut slots = Slots::restored(|| counted(reader))?;
        if left & HAS_BOTH != 0 {
            slots.restore_burst(|| counted(reader))?;
        }
        let left = u32::try_from(left & !HAS_BOTH).map_err(|_| IMPOSSIBLE)?;
        if era > last_with_limit
            || slots.next_end().is_none()
            || work.hold(&name, Some(Held { era, left, slots })).is_some()
        {
            return Err(IMPOSSIBLE);
        }
    }
    Ok(())
}

impl Queues {
    pub(super) fn take_group_rate(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        self.fill_last(|_, queue, _| {
            queue.with_work(|work, _| decode(work, reader)).ok_or(IMPOSSIBLE)?
        })
    }
}
