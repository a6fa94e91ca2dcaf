//! A copy of another replica's storage while its pieces arrive.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::core::messages::wire::{CopyPosition, MAX_TRANSFER};
use crate::core::replica::backoff::Backoff;
use crate::model::types::{Instant, ReplicaId, in_words};

/// How many pieces and blocks are kept that came before their turn.
const MAX_AHEAD: usize = 64;

/// A file is transferred in blocks of `BLOCK` bytes, `BLOCKS` at a time. That is more than the largest window.
const BLOCK: u64 = MAX_TRANSFER as u64;
const BLOCKS: usize = 8;

/// The largest copy, in bytes: more than a full state and a log take.
const MOST: u64 = 16 << 30;

/// The least length of any segment but the last, in bytes.
const SHORTEST_SEGMENT: u64 = 56;

/// A copy that is being made.
#[derive(Debug)]
pub(crate) struct Copying {
    pub(super) source: ReplicaId,
    /// The position that comes next. Its snapshot is 0 before the first piece.
    pub(crate) next: CopyPosition,
    /// How many bytes came, by segment; 0 is the snapshot's file.
    files: BTreeMap<u64, u64>,
    /// The bytes that came in order, until they are given to storage.
    pub(super) to_keep: Vec<(CopyPosition, Bytes)>,
    /// The segment with which the copy ends so far, and how many segments were added when that end was last moved.
    end: Option<(u64, u64)>,
    /// How long the present file is, in bytes, and which segment was the last then. What is added to it later is not copied.
    pub(super) file: Option<(u64, u64)>,
    /// Pieces of the present file past the next one, by offset.
    ahead: BTreeMap<u64, Bytes>,
    /// Whether a file has ended since the last request, so that the next one must be asked for.
    pub(super) file_has_ended: bool,
    pub(crate) again: Backoff,
    /// When it began, shifted by all the time in which no piece was wanted.
    pub(super) begun: Instant,
    /// When the last new piece arrived, shifted by all the time in which none was wanted.
    pub(crate) progress: Instant,
    /// When `is_overdue` was last called.
    looked_at: Instant,
    /// Whether all has come, and is being read.
    pub(super) complete: bool,
}

impl Copying {
    pub(crate) fn new(source: ReplicaId, now: Instant) -> Self {
        Self {
            source,
            next: CopyPosition { snapshot: 0, segment: 0, offset: 0 },
            files: BTreeMap::new(),
            to_keep: Vec::new(),
            end: None,
            file: None,
            ahead: BTreeMap::new(),
            file_has_ended: false,
            again: Backoff::default(),
            begun: now,
            progress: now,
            looked_at: now,
            complete: false,
        }
    }

    /// The replica that is copied.
    pub(super) fn source(&self) -> ReplicaId {
        self.source
    }

    /// When something must be asked next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.again.due()
    }

    /// How much has come, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.values().map(|file| file + SHORTEST_SEGMENT).sum()
    }

    /// The segments of which something came.
    pub(super) fn segments(&self) -> Vec<u64> {
        self.files.iter().filter(|(_, bytes)| **bytes > 0).map(|(segment, _)| *segment).collect()
    }

    /// About how far it is, from 0 to 100. Each file counts the same, since the lengths of later ones are not known.
    pub(crate) fn percent(&self) -> u8 {
        let Some((last, _)) = self.end else { return 0 };
        let position = |segment: u64| (segment + 1).saturating_sub(self.next.snapshot.max(1));
        let of_file = u128::from(self.next.offset) * 100 / u128::from(self.length().max(1));
        let done = u128::from(position(self.next.segment)) * 100 + of_file;
        (done / u128::from(position(last) + 1)).min(100) as u8
    }

    /// When the last piece came.
    pub(crate) fn progress(&self) -> Instant {
        self.progress
    }

    /// Whether no piece arrived for longer than `timeout`. Only time in which none was wanted is left out. Otherwise, a
    /// replica that is tried as a member again and again would wait for ever.
    pub(crate) fn is_overdue(&mut self, now: Instant, wanted: bool, timeout: Duration) -> bool {
        let passed = now.since(self.looked_at);
        self.looked_at = now;
        if !wanted {
            // A piece may have come in that time, too.
            self.progress = (self.progress + passed).min(now);
            self.begun = (self.begun + passed).min(self.progress);
        }
        now.since(self.progress) > timeout
    }

    /// For people.
    pub(crate) fn describe(&self) -> String {
        let (from, came) = (in_words(&[self.source]), self.bytes());
        if self.complete {
            return format!("reading the copy from {from}");
        }
        // The snapshot comes first, and may be by far the most; how much follows it is not known.
        let known = came + self.length().saturating_sub(self.next.offset);
        format!("copying from {from}: {came} of at least {known} bytes")
    }

    fn length(&self) -> u64 {
        self.file.map_or(0, |(length, _)| length)
    }

    /// The next blocks of the present file that have not come, with their lengths in bytes.
    pub(super) fn blocks(&self) -> impl Iterator<Item = (CopyPosition, usize)> {
        let offsets = (self.next.offset / BLOCK * BLOCK..self.length()).step_by(MAX_TRANSFER);
        offsets.take(BLOCKS).filter(|offset| !self.ahead.contains_key(offset)).map(|offset| {
            (CopyPosition { offset, ..self.next }, (self.length() - offset).min(BLOCK) as usize)
        })
    }

    /// Accepts a piece or block. Returns whether the copy advanced.
    pub(crate) fn take(
        &mut self,
        now: Instant,
        at: CopyPosition,
        length: u64,
        last: u64,
        bytes: Bytes,
    ) -> bool {
        if at.snapshot != self.next.snapshot {
            if (at.segment, at.offset) != (0, 0) || at.snapshot < self.next.snapshot {
                return false;
            }
            // This is the very first piece, or the source has a newer snapshot. Complete segments after that snapshot stay
            // valid.
            let whole = at.snapshot.max(1)..self.next.segment;
            self.files.retain(|segment, _| whole.contains(segment));
            self.ahead.clear();
            self.next = CopyPosition { snapshot: at.snapshot, segment: 0, offset: 0 };
            self.end = None;
            self.file = None;
            self.file_has_ended = false;
        }
        let end = at.offset + bytes.len() as u64;
        let (end_segment, more_before) = *self.end.get_or_insert((last, u64::MAX));
        let is_last = self.next.segment >= end_segment;
        if end > length || self.next.segment > 0 && !is_last && length < SHORTEST_SEGMENT {
            return false;
        }
        let window = self.next.offset / BLOCK * BLOCK..self.next.offset + 2 * BLOCKS as u64 * BLOCK;
        if at.segment != self.next.segment || !window.contains(&at.offset) {
            return false;
        }
        let full = self.ahead.len() >= MAX_AHEAD && at.offset > self.next.offset;
        if full || self.bytes() + length.saturating_sub(self.next.offset) > MOST {
            return false;
        }
        // A file gets shorter if its source cuts a torn tail.
        let (length, last) =
            self.file.filter(|(first, _)| *first < length).unwrap_or((length, last));
        self.file = Some((length, last));
        self.ahead.insert(at.offset, bytes);
        let file = self.files.entry(self.next.segment).or_default();
        let before = (self.next.segment, self.next.offset);
        while let Some(entry) = self.ahead.first_entry()
            && *entry.key() <= self.next.offset
        {
            let (offset, bytes) = entry.remove_entry();
            let new = bytes.slice(bytes.len().min((self.next.offset - offset) as usize)..);
            let at = self.next;
            self.next.offset += new.len() as u64;
            *file = self.next.offset;
            if !new.is_empty() {
                self.to_keep.push((at, new));
            }
        }
        if self.next.offset >= length {
            // The file's end, as it was when this piece was sent.
            let mut segment =
                if self.next.segment == 0 { self.next.snapshot } else { self.next.segment + 1 };
            while self.files.contains_key(&segment) {
                segment += 1;
            }
            // The source's log grows meanwhile. The new segments are copied too, as long as there are fewer each time. The
            // rest is fetched from the members' memory.
            let more = last.saturating_sub(self.next.segment);
            let goes_on = 0 < more && more < more_before;
            self.complete = is_last && !goes_on;
            if is_last && goes_on {
                self.end = Some((last, more));
            }
            self.next = CopyPosition { segment, offset: 0, ..self.next };
            self.file = None;
            self.ahead.clear();
            self.file_has_ended = true;
        }
        let new = self.complete || before != (self.next.segment, self.next.offset);
        if new {
            self.progress = now;
        }
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn how_far_it_is_shows() {
        let mut copying = Copying::new(ReplicaId(1), Instant(1));
        let mut take = |segment, offset| {
            let at = CopyPosition { snapshot: 3, segment, offset };
            assert!(copying.take(Instant(2), at, 1_000, 3, vec![7; 500].into()));
            (copying.describe(), copying.percent())
        };
        assert_eq!(take(0, 0), ("copying from replica 1: 556 of at least 1056 bytes".into(), 25));
        assert_eq!(
            take(0, 500),
            ("copying from replica 1: 1056 of at least 1056 bytes".into(), 50)
        );
        assert_eq!(take(3, 0), ("copying from replica 1: 1612 of at least 2112 bytes".into(), 75));
        assert_eq!(take(3, 500), ("reading the copy from replica 1".into(), 100));
    }

    #[test]
    fn it_goes_on_while_less_is_left_and_ends_however_the_log_grows() {
        let mut copying = Copying::new(ReplicaId(1), Instant(1));
        // Each file that comes, and the last segment that there is then.
        for (segment, last) in
            [(0, 5), (3, 6), (4, 7), (5, 8), (6, 9), (7, 9), (8, 10), (9, 11), (10, 12)]
        {
            assert!(!copying.complete, "before segment {segment}");
            let at = CopyPosition { snapshot: 3, segment, offset: 0 };
            assert!(copying.take(Instant(2), at, 500, last, vec![7; 500].into()));
        }
        // Three were left after 5, two after 8, two after 10.
        assert!(copying.complete);
    }

    #[test]
    fn time_in_which_nothing_is_wanted_neither_counts_nor_hides_that_nothing_comes() {
        let second = |count: u64| Instant(count * 1_000_000_000);
        let mut copying = Copying::new(ReplicaId(1), second(100));
        let mut overdue =
            |at, wanted| copying.is_overdue(second(at), wanted, Duration::from_secs(5));
        // Wanted for 3 s, then a minute not, then again.
        assert!(!overdue(103, true));
        assert!(!overdue(130, false));
        assert!(!overdue(163, false));
        assert!(!overdue(165, true));
        assert!(overdue(166, true));
        // A piece that arrives while none is wanted does not extend the timeout into the future.
        copying.progress = second(176);
        assert!(!copying.is_overdue(second(176), false, Duration::from_secs(5)));
        assert!(!copying.is_overdue(second(181), true, Duration::from_secs(5)));
        assert!(copying.is_overdue(second(182), true, Duration::from_secs(5)));
    }
}
