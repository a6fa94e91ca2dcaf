//! The page token of `ChangeJobs`. It has the counts so far, so that no client must add them up.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use prost::Message;

use crate::net::proto::left_out::Why;
use crate::net::proto::{ChangeJobsResponse, LeftDead, LeftOut};

/// Counts in a token stay below this, so that no sum overflows.
const MOST: u64 = 1 << 56;
/// No list of a response is as long.
const MOST_ENTRIES: usize = 16;

/// How far the calls of one request have come. A forged one reaches only jobs that its caller may change.
#[derive(Clone, Message)]
pub(super) struct Cursor {
    /// The first lease after the first call; 0 before that.
    #[prost(uint64, tag = "1")]
    pub(super) before_lease: u64,
    /// For each place, the first id that has come after the first call.
    #[prost(uint64, repeated, tag = "2")]
    pub(super) ends: Vec<u64>,
    /// The place that is searched, and the id after which that goes on.
    #[prost(uint32, tag = "3")]
    pub(super) place: u32,
    #[prost(uint64, tag = "4")]
    pub(super) after: u64,
    /// The job whose flow is being changed by `ChangeFlow`, or 0; and the token of that call.
    #[prost(uint64, tag = "8")]
    pub(super) flow: u64,
    #[prost(string, tag = "5")]
    pub(super) within_flow: String,
    /// How many jobs were found or left out.
    #[prost(uint64, tag = "6")]
    pub(super) seen: u64,
    /// Which jobs its request means.
    #[prost(fixed64, tag = "9")]
    pub(super) request_hash: u64,
    /// The jobs that were running at the first call, if the request means no such job. They rise.
    #[prost(uint64, repeated, tag = "10")]
    pub(super) running: Vec<u64>,
    #[prost(message, required, tag = "7")]
    pub(super) sums: ChangeJobsResponse,
}

impl Cursor {
    pub(super) fn of_token(token: &str) -> Option<Self> {
        let cursor = Self::decode(&*BASE64_URL_SAFE_NO_PAD.decode(token).ok()?).ok()?;
        let ChangeJobsResponse { found, changed, skipped, parents, descendants, sleeping, .. } =
            cursor.sums;
        let left_out = cursor.sums.left_out.iter().map(|it| it.count);
        let counts = [
            found,
            changed,
            skipped,
            parents,
            descendants,
            sleeping,
            cursor.seen,
            cursor.place.into(),
        ];
        let mut counts = counts
            .into_iter()
            .chain([cursor.sums.letters])
            .chain(cursor.sums.freed_keys)
            .chain(left_out);
        let ChangeJobsResponse { left_out, left_dead, key_owners, .. } = &cursor.sums;
        let is_short = left_out.len().max(left_dead.len()).max(key_owners.len()) <= MOST_ENTRIES;
        (is_short && counts.all(|count| count < MOST)).then_some(cursor)
    }

    pub(super) fn token(&self) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(self.encode_to_vec())
    }

    /// The one that goes through the same jobs again.
    pub(super) fn start(&self) -> Self {
        let Self { before_lease, ends, request_hash, running, .. } = self.clone();
        Self { before_lease, ends, request_hash, running, ..Self::default() }
    }

    /// The first id of its place that it must not take.
    pub(super) fn end(&self) -> u64 {
        self.ends.get(self.place as usize).copied().unwrap_or(0)
    }

    /// It takes no job after this one, also in later places.
    pub(super) fn end_with(&mut self, id: u64) {
        self.ends.truncate(self.place as usize);
        self.ends.push(id.saturating_add(1));
    }

    /// How many jobs count towards a limit. Those that cannot change must not hide the ones behind them.
    pub(super) fn taken(&self) -> u64 {
        let unchanged = self.sums.left_out.iter().find(|it| it.why() == Why::Unchanged);
        self.sums.found.saturating_sub(self.sums.skipped + unchanged.map_or(0, |it| it.count))
    }

    /// A slice is done. The next one begins after this id, or in the next place.
    pub(super) fn go_on(&mut self, next: Option<u64>) {
        self.place += u32::from(next.is_none());
        self.after = next.unwrap_or(0);
    }

    pub(super) fn note(&mut self, why: Why, count: u64) {
        match self.sums.left_out.iter_mut().find(|it| it.why() == why) {
            Some(left) => left.count += count,
            None if count == 0 && why != Why::LettersHidden => {}
            None => {
                self.sums.left_out.push(LeftOut { why: why.into(), count, message: String::new() })
            }
        }
    }

    /// So many jobs stay dead. Each reason keeps its first example.
    pub(super) fn note_dead(&mut self, count: u64, reasons: Vec<LeftDead>) {
        self.sums.skipped += count;
        for new in reasons {
            match self.sums.left_dead.iter_mut().find(|it| it.reason == new.reason) {
                Some(left) => left.count = left.count.saturating_add(new.count),
                None => self.sums.left_dead.push(new),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn a_token_is_read_back_and_junk_is_refused_or_can_be_counted_on() {
        let mut cursor =
            Cursor { before_lease: 7, ends: vec![9, 3], after: 4, ..Cursor::default() };
        cursor.note(Why::Handler, 2);
        assert_eq!(Cursor::of_token(&cursor.token()).unwrap().token(), cursor.token());
        let mut random = Random::new(1);
        for _ in 0..20_000 {
            let token = BASE64_URL_SAFE_NO_PAD.encode(random.mutated(&cursor.encode_to_vec()));
            if let Some(mut read) = Cursor::of_token(&token) {
                read.note(Why::Handler, 1_000);
                read.note_dead(1_000, Vec::new());
                assert!(read.sums.left_out.iter().all(|it| it.count < 2 * MOST));
            }
        }
    }
}
