//! The rule: new work stops at a line, and running work can overdraw it by a fortieth (docs/reference/limits.md).
//!
//! What a job has paid ahead is no growth, so no line refuses it. An overdraft counts only what has grown while it was beyond its line.
//! So a prefix still drains after its line has fallen: by a quota, by less memory, or because others have grown.

use std::collections::BTreeMap;

use super::{FOR_LEASES, Rules};
use crate::core::jobs::queue::admission::questions::{Questions as _, Work};
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::tables::overdrafts::{Amounts, growth};
use crate::model::operation::{QueueId, Rejection, Resource};

/// A prefix can hold so many percent of what the others leave. Its large queues stop earlier.
const SHARE: u64 = 95;
pub(super) const SHARE_OF_LARGE: u64 = 90;
/// Large queues also leave so many percent of all. Otherwise three large prefixes would leave nothing to a fourth.
const FOR_SMALL: u64 = 2;
/// An overdraft can have this part of what is held.
const OVERDRAFT: u64 = 40;
/// That of all queues has at least so many bytes.
const LEAST_FOR_ALL: u64 = 16 << 10;
/// The same for a prefix, in memory and on disk. Half of each takes the longest commit.
const LEAST_MEMORY: u64 = 256 << 10;
const LEAST_DISK: u64 = 4 << 20;

/// One limit, and where its holder stands. All amounts are in bytes.
#[derive(Clone, Copy)]
pub(super) struct Line {
    at: u64,
    held: u64,
    /// What the holder has grown since it was last within the line.
    grown: u64,
    overdraft: u64,
    /// The quota from which it follows, if any.
    pub(super) quota: Option<(Resource, u64)>,
}

impl Line {
    pub(super) fn owed(self) -> u64 {
        self.grown.min(self.held.saturating_sub(self.at))
    }

    /// What is left for new work.
    pub(super) fn below(self) -> u64 {
        self.at.saturating_sub(self.held)
    }
}

/// What a call does to one queue.
#[derive(Clone, Copy, Default)]
pub(super) struct Change<'a> {
    pub(super) prefix: &'a str,
    /// None if it counts as small, whatever it holds.
    pub(super) queue: Option<QueueId>,
    pub(super) batch: u8,
    pub(super) comes: Size,
    pub(super) goes: Size,
    /// What the queue has of this kind already, and the backlog of the queue that it comes from. See [`Demand::room`].
    pub(super) of_its_kind: Size,
    pub(super) behind: Size,
}

/// What a call asks of one line, in bytes.
pub(super) struct Demand {
    pub(super) line: Line,
    pub(super) more: u64,
    of_its_kind: u64,
    behind: u64,
    batch: u8,
}

impl Demand {
    /// By how much this work can grow.
    ///
    /// Running work must leave some of the overdraft to the work that frees it: the more there is of its kind, the more. So however
    /// long a backlog is, its follow-ups leave room for the next stage, and its first saves for the flows that have begun.
    pub(super) fn room(&self, work: Work) -> u64 {
        let (line, owed) = (self.line, self.line.owed());
        let left = line.overdraft.saturating_sub(owed);
        let [of_its_kind, behind] = [self.of_its_kind, self.behind].map(|it| it.min(owed));
        line.below()
            + match work {
                Work::New => 0,
                Work::PassedOn => left.saturating_sub((2 * of_its_kind).max(behind / 2)) / 2,
                Work::Beginning => left.saturating_sub(of_its_kind) / 2,
                Work::Begun => left,
            }
    }

    pub(super) fn is_of_disk(&self) -> bool {
        matches!(self.line.quota, Some((Resource::Disk, _)))
    }
}

impl Rules<'_> {
    /// Refuses changes that do not fit.
    pub(super) fn admit(&self, work: Work, changes: &[Change<'_>]) -> Result<(), Rejection> {
        match self.is_far_from_lines(changes.iter().map(|it| it.comes.lean).sum()) {
            true => Ok(()),
            false => self.grant(work, &self.demands(changes)),
        }
    }

    /// Whether any prefix can add `more` bytes and stay below all lines. Most calls need no other check.
    pub(super) fn is_far_from_lines(&self, more: u64) -> bool {
        self.contents.quotas.is_empty() && self.used() + more <= self.limit()
    }

    pub(super) fn grant(&self, work: Work, demands: &[Demand]) -> Result<(), Rejection> {
        match demands.iter().find(|it| it.more > it.room(work)) {
            None => Ok(()),
            Some(&Demand { line: Line { quota: Some((resource, limit)), .. }, batch, .. }) => {
                Err(Rejection::OverQuota { batch, resource, limit })
            }
            Some(_) => Err(self.full()),
        }
    }

    /// What a call asks of the lines of each prefix, and of the line of all.
    pub(super) fn demands(&self, changes: &[Change<'_>]) -> Vec<Demand> {
        let mut demands = self.demands_of_prefixes(changes);
        let Change { comes, goes, of_its_kind, behind, batch, .. } = sum_of(changes);
        let (line, more) = (self.line_of_all(), comes.beyond(goes).lean);
        demands.push(Demand {
            line,
            more,
            of_its_kind: of_its_kind.lean,
            behind: behind.lean,
            batch,
        });
        demands
    }

    /// What a call frees counts only for its own prefix.
    pub(super) fn demands_of_prefixes(&self, changes: &[Change<'_>]) -> Vec<Demand> {
        let mut by_prefix = BTreeMap::<&str, Vec<Change<'_>>>::new();
        changes.iter().for_each(|it| by_prefix.entry(it.prefix).or_default().push(*it));
        let mut demands = Vec::new();
        for (prefix, mut changes) in by_prefix {
            let (sum, mut grown, mut has_large) = (sum_of(&changes), [0; 3], false);
            changes.sort_by_key(|it| it.queue);
            for same in changes.chunk_by(|one, next| one.queue == next.queue) {
                let Change { queue, comes, goes, .. } = sum_of(same);
                let before = queue.map(|id| self.size_of(id)).unwrap_or_default();
                let small = if queue.is_some() { self.small() } else { u64::MAX };
                let after = (before + comes).beyond(goes);
                let more = growth([before, after], small);
                grown.iter_mut().zip(more).for_each(|(sum, more)| *sum += more);
                has_large |= after.lean > small;
            }
            let [memory, large, disk] = self.lines_of(prefix);
            let sizes = [sum.of_its_kind, sum.behind];
            let (lean, payload) = (sizes.map(|it| it.lean), sizes.map(|it| it.payload));
            let lines = [(memory, lean), (large.filter(|_| has_large), lean), (disk, payload)];
            demands.extend(lines.into_iter().zip(grown).filter_map(
                |((line, [of_its_kind, behind]), more)| {
                    let more = more.try_into().unwrap_or(0);
                    Some(Demand { line: line?, more, of_its_kind, behind, batch: sum.batch })
                },
            ));
        }
        demands
    }

    pub(super) fn line_of_all(&self) -> Line {
        let overdraft = self.budget.overdraft;
        let grown =
            (overdraft.taken + self.contents.size.lean).saturating_sub(overdraft.size_before);
        Line { at: self.all(), held: self.taken(), grown, overdraft: self.overdraft(), quota: None }
    }

    /// The most that all queues together can overdraw, in bytes.
    pub(super) fn overdraft(&self) -> u64 {
        (self.all() / OVERDRAFT).max(LEAST_FOR_ALL)
    }

    /// In the order of [`Amounts`]. Only a quota puts a line on the disk.
    fn lines_of(&self, prefix: &str) -> [Option<Line>; 3] {
        let (held, [share, large]) = (self.contents.holdings.of(prefix), self.shares_of(prefix));
        let [grown, _, grown_on_disk] = self.contents.overdrafts.of(prefix);
        let quota = |resource, grown, least| {
            let at = self.contents.quotas.of(prefix, resource)?;
            let overdraft = (held.of(resource) / OVERDRAFT).max(least);
            Some(Line {
                at,
                held: held.of(resource),
                grown,
                overdraft,
                quota: Some((resource, at)),
            })
        };
        let is_lower = |quota: &Line| quota.at + share.held <= share.at + quota.held;
        let memory = quota(Resource::Memory, grown, LEAST_MEMORY).filter(is_lower);
        [memory.or(Some(share)), Some(large), quota(Resource::Disk, grown_on_disk, LEAST_DISK)]
    }

    /// The lines that other prefixes leave to this one, and to its large queues.
    pub(super) fn shares_of(&self, prefix: &str) -> [Line; 2] {
        let its = self.contents.holdings.of(prefix);
        let held = its.of(Resource::Memory) - its.leases.min(self.memory() / FOR_LEASES);
        let left = self.all().saturating_sub(self.taken().saturating_sub(held));
        let overdraft = (held / OVERDRAFT).max(LEAST_MEMORY).min(self.overdraft());
        let line = |at, grown| Line { at, held, grown, overdraft, quota: None };
        let of_large = percent(left, SHARE_OF_LARGE);
        let of_large = of_large.min(left.saturating_sub(percent(self.all(), FOR_SMALL)));
        let [grown, grown_in_large, _] = self.contents.overdrafts.of(prefix);
        [line(percent(left, SHARE), grown), line(of_large, grown_in_large)]
    }

    /// What a prefix has overdrawn, with what the present operation has added so far.
    pub(in crate::core::jobs::queue) fn owed_by(&self, prefix: &str) -> Amounts {
        self.lines_of(prefix).map(|line| line.map_or(0, Line::owed))
    }
}

pub(super) fn percent(amount: u64, percent: u64) -> u64 {
    amount / 100 * percent
}

/// It has the queue and the batch of the first change.
fn sum_of<'a>(changes: &[Change<'a>]) -> Change<'a> {
    let add = |sum: Change<'a>, next: Change<'a>| Change {
        comes: sum.comes + next.comes,
        goes: sum.goes + next.goes,
        of_its_kind: sum.of_its_kind + next.of_its_kind.beyond(sum.of_its_kind),
        behind: sum.behind + next.behind.beyond(sum.behind),
        ..sum
    };
    changes.iter().copied().reduce(add).unwrap_or_default()
}
