//! What the rights of callers need to know about the queues. Nothing here changes the state or is in the order of operations.

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::RangeInclusive;

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::JobReply;
use crate::model::operation::{Name, integer};

/// What a replica knows of a queue's id, or of a lease.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Lookup<'a> {
    /// It belongs to this queue, and will never belong to another.
    Queue(&'a Name),
    /// It belongs to no queue, and never will.
    Gone,
    /// It was not given out in what this replica has executed.
    NotYet,
}

/// One name of a queue, or all that begin with a prefix.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Pattern<'a> {
    Name(&'a str),
    Prefix(&'a str),
}

impl Queues {
    /// The queue with this id.
    pub(crate) fn look_up_id(&self, id: QueueId) -> Lookup<'_> {
        match self.queues.get(&id) {
            Some(queue) => Lookup::Queue(&queue.name),
            None if id <= self.last_id => Lookup::Gone,
            None => Lookup::NotYet,
        }
    }

    /// The queue of the item with this lease.
    pub(crate) fn look_up_lease(&self, lease: u64) -> Lookup<'_> {
        match self.leases.get(lease) {
            Some((id, _)) => self.look_up_id(id),
            None if lease <= self.last_lease => Lookup::Gone,
            None => Lookup::NotYet,
        }
    }

    /// The leases that these tries of receives got, as far as they are known and still count.
    pub(crate) fn leases_of_tries(&self, ids: &[u64]) -> Vec<u64> {
        let leases = ids.iter().flat_map(|id| self.tries.leases_of(*id));
        leases.filter(|lease| !self.is_lost(*lease)).collect()
    }

    /// A page of up to `most` queues that match a pattern, begin with `prefix` and come after `after`. It visits no other
    /// queues, so neither a page's length nor its token tells of them.
    pub(crate) fn list_among<'a>(
        &self,
        patterns: impl Iterator<Item = Pattern<'a>>,
        prefix: &str,
        after: Option<&str>,
        most: u32,
    ) -> JobReply {
        let (after, most) = (after.map(Name::from), most as usize);
        // One more than a page shows whether another page follows.
        let mut first = BTreeSet::new();
        let mut offer = |ascending: &mut dyn Iterator<Item = (Name, QueueId)>| {
            for queue in ascending {
                first.insert(queue.clone());
                if first.len() > most + 1 && first.pop_last() == Some(queue) {
                    break;
                }
            }
        };
        for pattern in patterns {
            match pattern {
                Pattern::Name(name) if name.starts_with(prefix) => {
                    let found = self.find(name).map(|id| (Name::from(name), id));
                    offer(&mut found.into_iter().filter(|(name, _)| Some(name) > after.as_ref()));
                }
                Pattern::Prefix(own) if own.starts_with(prefix) || prefix.starts_with(own) => {
                    offer(&mut self.beginning_with(own.max(prefix), after.as_ref()));
                }
                Pattern::Name(_) | Pattern::Prefix(_) => {}
            }
        }
        let report = |(_, id): &(Name, QueueId)| Some(self.queues.get(id)?.report(*id));
        let page: Vec<_> = first.iter().take(most).filter_map(report).collect();
        let next = page.last().filter(|_| first.len() > most).map(|last| last.name.clone());
        JobReply::Queues(page, next)
    }

    /// The queues with this prefix that come after a name, in order.
    fn beginning_with(
        &self,
        prefix: &str,
        after: Option<&Name>,
    ) -> impl Iterator<Item = (Name, QueueId)> {
        let (from, after_label) = match after {
            Some(Name::Text(text)) if &**text >= prefix => (Excluded(&**text), None),
            Some(Name::Label(label)) => (Unbounded, Some(*label)),
            _ => (Included(prefix), None),
        };
        let texts = self.names.iter_from::<str>(from);
        let texts =
            texts.take_while(move |(text, _)| after_label.is_none() && text.starts_with(prefix));
        let labels = labels_beginning_with(prefix).into_iter().flat_map(move |range| {
            let within = after_label.filter(|after| after >= range.start());
            let from = within.map_or_else(|| Included(*range.start()), Excluded);
            self.labels.iter_from(from.as_ref()).take_while(move |(label, _)| *label <= range.end())
        });
        let texts = texts.map(|(text, id)| (Name::Text(text.clone()), *id));
        texts.chain(labels.map(|(label, id)| (Name::Label(*label), *id)))
    }
}

/// The labels whose digits begin with a prefix, in order: for `7` they are 7, 70 to 79, 700 to 799, and so on.
#[expect(clippy::single_range_in_vec_init, reason = "the ranges themselves are meant")]
fn labels_beginning_with(prefix: &str) -> Vec<RangeInclusive<i64>> {
    let label = match (prefix, integer(prefix.as_bytes())) {
        ("", _) => return vec![i64::MIN..=i64::MAX],
        ("-", _) => return vec![i64::MIN..=-1],
        (_, None) => return Vec::new(),
        (_, Some(0)) => return vec![0..=0],
        (_, Some(label)) => label,
    };
    let with_more_digits = |digits| {
        let scale = 10_i64.checked_pow(digits)?;
        let nearest = label.checked_mul(scale)?;
        let farthest = nearest.saturating_add(label.signum() * (scale - 1));
        Some(nearest.min(farthest)..=nearest.max(farthest))
    };
    let mut ranges: Vec<_> = (0..).map_while(with_more_digits).collect();
    if label < 0 {
        ranges.reverse();
    }
    ranges
}
