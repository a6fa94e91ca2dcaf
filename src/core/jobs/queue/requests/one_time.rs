//! The answers of pushes and signals that had one-time names. Only the latest are kept, so a push whose name is unknown is executed.
//!
//! Nothing is kept of a push that was rejected: its retry is judged anew.

use super::owners::{Owner, Owners};
use crate::core::jobs::packed::Table;
use crate::core::jobs::queue::digest::Digest;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::{JobReply, NewIds};
use crate::model::operation::{Executed, Reply};

/// What an answer counts for, in bytes. Like the limits, this decides what is executed.
const ANSWER_BYTES: u64 = 84;

/// A hash of a name, mixed with one of its push.
pub(in crate::core::jobs::queue) type Key = (u64, u64);
/// A key, the first id of its push, and the bits of the skipped items. For a signal: the job's id, and whether it ended a wait.
type Answer = (Key, u64, (u64, u64));

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct OneTime {
    sequences: Table<Key, u64>,
    /// By sequence, so the oldest comes first.
    answers: Table<u64, (Answer, u32)>,
    /// The owner and the sequence of each answer that has an owner.
    by_owner: Table<(u32, u64)>,
    owners: Owners,
    /// The sequence of the last answer that this process has forgotten. No part of the state.
    pub(super) forgotten_through: u64,
}

impl OneTime {
    pub(super) fn len(&self) -> u64 {
        self.answers.len()
    }

    /// About how much memory it takes, in bytes.
    pub(super) fn memory(&self) -> u64 {
        self.len() * ANSWER_BYTES
    }

    /// The answer for a retry.
    pub(super) fn answer(&self, key: Key, is_signal: bool) -> Option<Executed> {
        let sequence = self.sequences.get(&key)?;
        let ((_, first, (high, low)), _) = self.answers.get(&sequence)?;
        let mut ids =
            NewIds { skipped: u128::from(high) << 64 | u128::from(low), ..NewIds::default() };
        ids.firsts[0] = first;
        let reply =
            if is_signal { JobReply::Signalled(first, low > 0) } else { JobReply::of_ids(ids, 1) };
        Some(Executed { sequence, duplicate: true, result: Ok(Reply::Job(reply)) })
    }

    pub(super) fn keep(&mut self, (key, owner): (Key, Owner), executed: &Executed) {
        let (first, skipped) = match &executed.result {
            Ok(Reply::Job(JobReply::Pushed { first })) => (*first, 0),
            Ok(Reply::Job(JobReply::Stored(ids))) => (ids.firsts[0], ids.skipped),
            Ok(Reply::Job(JobReply::Signalled(id, ends_wait))) => (*id, (*ends_wait).into()),
            _ => return,
        };
        let half = |bits: u128| u64::try_from(bits & u128::from(u64::MAX)).unwrap_or_default();
        let answer = (key, first, (half(skipped >> 64), half(skipped)));
        self.insert(executed.sequence, (answer, owner));
    }

    /// False if the key or the sequence was there before.
    fn insert(&mut self, sequence: u64, (answer, owner): (Answer, Owner)) -> bool {
        self.owners.shift(owner, [0, ANSWER_BYTES]);
        if owner != Owner::NONE {
            self.by_owner.insert(&(owner.0, sequence), &());
        }
        self.sequences.insert(&answer.0, &sequence)
            && self.answers.insert(&sequence, &(answer, owner.0))
    }

    /// Forgets the oldest answer: of the owner that must give way, if there is one.
    pub(super) fn forget(&mut self) {
        let Some((_, (_, oldest))) = self.answers.iter().next() else { return };
        let large = self.owners.giving_way(Owner(oldest));
        let its = large.and_then(|owner| self.by_owner.under(&owner.0).next());
        let oldest = self.answers.iter_from(&its.map_or(0, |(sequence, ())| sequence)).next();
        if let Some((sequence, ((key, ..), owner))) = oldest {
            self.answers.remove(&sequence);
            self.sequences.remove(&key);
            self.by_owner.remove(&(owner, sequence));
            self.owners.shift(Owner(owner), [ANSWER_BYTES, 0]);
            self.forgotten_through = sequence.max(self.forgotten_through);
        }
    }

    /// The numbers of each answer, the oldest first. Its owner comes last, if it has one.
    fn numbers(&self) -> impl Iterator<Item = ([u64; 6], Option<u64>)> {
        self.answers.iter().map(|(sequence, ((key, first, skipped), owner))| {
            let owner = (Owner(owner) != Owner::NONE).then_some(owner.into());
            ([sequence, key.0, key.1, first, skipped.0, skipped.1], owner)
        })
    }

    /// 0 if it is empty. It reads every answer.
    pub(super) fn digest(&self) -> u64 {
        let mut digest = Digest::new();
        for (numbers, owner) in self.numbers() {
            numbers.into_iter().chain(owner).for_each(|word| digest.add(word));
        }
        if self.len() == 0 { 0 } else { digest.finish() }
    }

    /// Gives the answers with owners, or those without, to `each`, in parts that begin with `tag` and end once they have `full` bytes.
    pub(in crate::core::jobs::queue) fn encode<E>(
        &self,
        (tag, full): (u8, usize),
        has_owners: bool,
        each: &mut dyn FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut part = vec![tag];
        for (numbers, owner) in self.numbers().filter(|(_, it)| it.is_some() == has_owners) {
            let mut writer = Writer::new(&mut part);
            numbers.into_iter().chain(owner).for_each(|number| writer.varint(number));
            if part.len() >= full {
                each(&part)?;
                part.truncate(1);
            }
        }
        if part.len() > 1 { each(&part) } else { Ok(()) }
    }

    /// Reads such a part after its tag, for a state that has executed through `last_sequence`.
    pub(super) fn take_part(
        &mut self,
        reader: &mut Reader<'_>,
        has_owners: bool,
        last_sequence: u64,
    ) -> Result<(), Malformed> {
        loop {
            let (sequence, key) = (reader.varint()?, (reader.varint()?, reader.varint()?));
            let answer = (key, reader.varint()?, (reader.varint()?, reader.varint()?));
            let owner = if has_owners { Owner::decode(reader)? } else { Owner::NONE };
            let is_possible = (1..=last_sequence).contains(&sequence) && answer.1 < 1 << 62;
            if !is_possible || !self.insert(sequence, (answer, owner)) {
                return Err(Malformed(
                    "the answer of a one-time name is impossible, or there twice",
                ));
            }
            if reader.is_empty() {
                return Ok(());
            }
        }
    }
}
