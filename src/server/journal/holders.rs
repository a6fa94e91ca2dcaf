//! Which prefixes have the events of a segment. The journal knows prefixes only by their hashes.
//!
//! ```text
//! holders  how many are large | hash 8 and bytes of each | how many it has lost | hash 8 of each
//! queues   id | hash 8; of each, to the end of the frame
//! ```

use std::collections::{BTreeSet, HashMap};

use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::JobEvent;

/// A prefix is large while it has more than this part of the events' bytes.
pub(super) const LARGE: u64 = 4;
/// A segment can lose the events of so many prefixes, and then only goes as a whole.
const MOST_LOST: usize = 16;
/// A file takes whole blocks of so many bytes.
pub(super) const BLOCK: u64 = 4 << 10;
/// About how many bytes an event takes besides its texts.
const EVENT: usize = 16;

/// What memory keeps of a segment's prefixes. It is empty if the segment has lost its index, or is from an earlier release.
#[derive(Clone, Debug, Default)]
pub(super) struct Holders {
    /// Those that are large in it, and about how many of its bytes they have.
    pub(super) large: Vec<(u64, u64)>,
    /// Those whose events were taken out of it.
    pub(super) lost: BTreeSet<u64>,
}

impl Holders {
    /// Whether taking out the events of this prefix is worth writing the segment again.
    pub(super) fn can_lose(&self, prefix: u64) -> bool {
        self.lost.len() < MOST_LOST
            && self.large.iter().any(|(its, bytes)| *its == prefix && *bytes >= BLOCK)
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.count(self.large.len());
        for (prefix, bytes) in &self.large {
            writer.u64(*prefix);
            writer.varint(*bytes);
        }
        writer.count(self.lost.len());
        self.lost.iter().for_each(|prefix| writer.u64(*prefix));
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut holders = Self::default();
        for _ in 0..reader.count(MOST_LOST)? {
            holders.large.push((reader.u64()?, reader.varint()?.min(u32::MAX.into())));
        }
        for _ in 0..reader.count(MOST_LOST)? {
            holders.lost.insert(reader.u64()?);
        }
        Ok(holders)
    }
}

/// The queues of one segment: the prefix of each, if that is known, and about how many bytes its events take.
#[derive(Default)]
pub(super) struct QueueShares(HashMap<QueueId, (Option<u64>, u64)>);

impl QueueShares {
    pub(super) fn name(&mut self, prefixes: impl IntoIterator<Item = (QueueId, u64)>) {
        for (queue, prefix) in prefixes {
            self.0.entry(queue).or_default().0 = Some(prefix);
        }
    }

    pub(super) fn count(&mut self, queue: QueueId, event: &JobEvent<'_>) {
        let JobEvent { group, key, worker, error, preview, .. } = *event;
        let texts: usize = [group, key, worker, error, preview].iter().map(|it| it.len()).sum();
        self.0.entry(queue).or_default().1 += (EVENT + texts) as u64;
    }

    /// The large prefixes, with their parts of a segment of this length.
    pub(super) fn large(&self, length: u64) -> Vec<(u64, u64)> {
        let (mut sums, mut all) = (HashMap::<u64, u64>::new(), 0);
        for (prefix, bytes) in self.0.values() {
            all += bytes;
            prefix.iter().for_each(|it| *sums.entry(*it).or_default() += bytes);
        }
        let large = sums.into_iter().filter(|(_, bytes)| *bytes > all / LARGE);
        large.map(|(prefix, bytes)| (prefix, length * bytes / all)).collect()
    }

    /// It leaves out the queues without events.
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        for (queue, share) in &self.0 {
            if let (Some(prefix), 1..) = share {
                writer.zigzag(*queue);
                writer.u64(*prefix);
            }
        }
    }

    /// The prefix of each queue.
    pub(super) fn decode(bytes: &[u8]) -> HashMap<QueueId, u64> {
        let mut reader = Reader::new(bytes);
        std::iter::from_fn(|| Some((reader.zigzag().ok()?, reader.u64().ok()?))).collect()
    }
}
