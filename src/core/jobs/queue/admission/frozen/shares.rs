//! How prefixes share the reserve of the memory: the more one holds, the more of the reserve it must leave free.
//!
//! What frees memory leaves less than what fills it. So a prefix that takes no more pushes can still run its flows, and its small
//! queues come last. Release 0.5.0 kept the whole reserve for small queues and flows, whoever held them.

use super::flows::Stage;
use super::{FOR_ITEMS, FOR_LEASES, Frozen, LAST};
use crate::model::operation::{QueueId, Resource, most_for_all};
use crate::model::types::Level;

/// How many eighths of the reserve a lone prefix leaves free: with a push, with a push to a small queue, and with a commit
/// that acks and pushes to one. Each [`Stage`] lies between the first two.
const PUSH: u64 = 8;
const SMALL_QUEUE: u64 = 3;
const NEXT_STAGE: u64 = 2;
/// A prefix with a large queue counts as holding at least this part of the limit. So several such leave room for small queues.
const LEAST_OF_LARGE: u64 = 8;
/// Turns follow only this part of what is left beyond the end of a lone prefix. Longer ones would crowd out the senders of larger prefixes.
const TURNS_BEYOND: u64 = 4;

impl Frozen<'_> {
    fn has_shares(&self) -> bool {
        self.level >= Level::V0_6 && self.released.is_none()
    }

    /// What the state takes of its limit and the reserve, in bytes. Leases within their own share take nothing from other prefixes.
    pub(super) fn taken(&self) -> u64 {
        let of_leases = self.contents.size.leases.min(self.memory() / FOR_LEASES);
        self.used() - if self.has_shares() { of_leases } else { 0 }
    }

    /// Whether a queue that is not small can grow by so many bytes.
    pub(super) fn has_share(&self, more: u64, queue: QueueId) -> bool {
        let prefix = self.prefix_of(queue);
        self.has_shares()
            && self.held(prefix) + more <= self.limit()
            && self.taken() + more <= self.end_for_large(more, prefix, PUSH)
    }

    /// Whether a small queue of this prefix can.
    pub(super) fn has_share_for_small(&self, more: u64, prefix: &str) -> bool {
        !self.has_shares() || self.taken() + more <= self.end_for_small(more, prefix)
    }

    /// Whether it can by a commit that acks. Its pipeline must drain whatever others hold, so a queue whose workers are idle always can.
    pub(super) fn has_share_for_next_stage(&self, more: u64, queue: QueueId) -> bool {
        let is_idle =
            || self.contents.queues.get(&queue).is_none_or(|it| matches!(it.counts(), [0, 0, ..]));
        !self.has_shares()
            || self.taken() + more <= self.limit()
            || self.taken() + more <= self.end(self.held(self.prefix_of(queue)) + more, NEXT_STAGE)
            || is_idle()
    }

    /// Up to where the state can grow for a small queue of this prefix, in bytes.
    pub(super) fn end_for_small(&self, more: u64, prefix: &str) -> u64 {
        self.end(self.held(prefix) + more, if self.has_shares() { SMALL_QUEUE } else { 0 })
    }

    /// How many bytes are left for the flows of a large queue after so many more. None if those do not fit.
    pub(super) fn left_for_flows(&self, more: u64, queue: QueueId, stage: Stage) -> Option<u64> {
        let (lean, all) = (self.contents.size.lean, self.memory() / FOR_ITEMS);
        let of_lone = (self.limit() + all / LAST * stage as u64 / PUSH).checked_sub(lean + more);
        if !self.has_shares() {
            return of_lone;
        }
        let prefix = self.prefix_of(queue);
        let of_share =
            self.end_for_large(more, prefix, PUSH - stage as u64).checked_sub(lean + more);
        // Prefixes that hold less can push beyond that end. This one must still drain, so its flows always get a part of what is free.
        let of_free = all.saturating_sub(lean) * stage as u64 / PUSH;
        let beyond =
            of_share.max(of_free.checked_sub(self.contents.holdings.of(prefix).flows + more));
        of_lone.max(beyond.map(|left| left / TURNS_BEYOND))
    }

    /// Whether a prefix can have `more` of something that is counted, while all together have `total`.
    pub(super) fn counts_fit(
        &self,
        (prefix, resource): (&str, Resource),
        [total, more]: [u64; 2],
        limit: u64,
    ) -> bool {
        let most = || most_for_all(self.contents.holdings.of(prefix).of(resource) + more, limit);
        total + more <= limit
            || self.level >= Level::V0_6 && most().is_some_and(|most| total + more <= most)
    }

    fn held(&self, prefix: &str) -> u64 {
        self.contents.holdings.of(prefix).of(Resource::Memory)
    }

    fn end_for_large(&self, more: u64, prefix: &str, eighths: u64) -> u64 {
        let rest = self.limit().saturating_sub(self.held(prefix) + more);
        self.end(self.limit() - (rest - rest / LEAST_OF_LARGE), eighths)
    }

    /// Up to where the state can grow for a prefix that holds so much, in bytes.
    fn end(&self, held: u64, eighths: u64) -> u64 {
        let (all, limit) = (self.memory() / FOR_ITEMS, self.limit());
        let left = u128::from((all - limit) * eighths / PUSH) * u128::from(held.min(limit));
        all - left.checked_div(limit.into()).and_then(|it| it.try_into().ok()).unwrap_or(0)
    }
}
