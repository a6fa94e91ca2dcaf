//! What operators watch: how much is in the queues.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::held::HeldSearch;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::{Name, QueueId};

/// How many queues [`QueueStats`] has by name for each measure: items, dead items, waiting time, holding time and blocked time.
pub const LONGEST: usize = 100;
/// How many queues and leases one step looks at: calls wait for that.
const STEP: usize = 500;
/// How many woken parents at the head of a line are passed, to find an item whose waiting time is known.
const WOKEN: usize = 16;

/// In milliseconds since 1970: the year 2020. A clock that shows an earlier time was never set.
const FIRST_TIME: u64 = 1_577_836_800_000;

/// What is in the queues, as far as they were looked at: `Queues::look` does that in steps.
#[derive(Clone, Debug, Default)]
pub struct QueueStats {
    /// The last queue that was looked at.
    last: QueueId,
    /// The queue in which the last step ended, and how far it got.
    search: Option<(QueueId, HeldSearch)>,
    /// How many queues there are.
    pub queues: u64,
    /// How many items of all queues are ready, leased, delayed and dead.
    pub items: [u64; 4],
    /// How many of the delayed ones wait for their children.
    pub waiting_parents: u64,
    /// How many of them wait for a signal, or sleep.
    pub waiting_for_signals: u64,
    /// How much memory queues and items count for, and from where on pushes are refused, in bytes.
    pub bytes: u64,
    /// See `bytes`.
    pub most_bytes: u64,
    /// See [`QueueLength::pushed_at`]: the earliest of all queues.
    pub pushed_at: Option<u64>,
    /// See [`QueueLength::held`]: the longest of all queues.
    pub held: u32,
    /// See [`QueueLength::blocked_since`]: the earliest of all queues.
    pub blocked_since: Option<u64>,
    /// The leading queues by each measure. Of equal ones the oldest queues are kept.
    leading: Box<[Leading; 5]>,
}

/// Up to [`LONGEST`] queues, in the order of some measure.
type Leading = BTreeMap<(u64, Reverse<QueueId>), QueueLength>;

/// How long a queue is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueLength {
    /// Its name.
    pub name: Name,
    /// How many items are ready, leased, delayed and dead.
    pub items: [u64; 4],
    /// When the item was pushed, or due, that is handed out next, in milliseconds since 1970 by the clock of the replica that was
    /// called. None where no item is ready, or nobody knows: `QPush` notes no time, and that clock may never have been set.
    pub pushed_at: Option<u64>,
    /// The longest time for which a worker has held one of the leased items, in seconds. An item that was read from a
    /// snapshot counts from that snapshot on.
    pub held: u32,
    /// Since when items wait behind a failed one of their group, in the unit of `pushed_at`. None if no group is blocked.
    pub blocked_since: Option<u64>,
}

impl QueueStats {
    /// The longest queues, at most [`LONGEST`], the longest first.
    pub fn longest(&self) -> impl Iterator<Item = &QueueLength> {
        let [longest, ..] = &*self.leading;
        longest.values().rev()
    }

    /// The queues that lead by any measure, each once. So an alert can name its queue, however short that is.
    pub fn named(&self) -> impl Iterator<Item = &QueueLength> {
        let all = self.leading.iter().flatten().map(|((_, Reverse(id)), queue)| (id, queue));
        all.collect::<BTreeMap<_, _>>().into_values()
    }

    fn add(&mut self, id: QueueId, queue: &StoredQueue, held: u32) {
        let (items, pushed_at) = (queue.counts(), queue.next_pushed_at());
        self.last = id;
        self.queues += 1;
        if let Some(flows) = queue.flows() {
            self.waiting_parents += flows.waiting.len() - flows.timeouts.len();
            self.waiting_for_signals += flows.timeouts.len();
        }
        self.items.iter_mut().zip(items).for_each(|(sum, count)| *sum += count);
        self.pushed_at = self.pushed_at.into_iter().chain(pushed_at).min();
        self.held = self.held.max(held);
        let blocked_since =
            queue.blocked_group().map(|it| it.waits_since).filter(|it| *it >= FIRST_TIME);
        self.blocked_since = self.blocked_since.into_iter().chain(blocked_since).min();
        let [_, leased, _, dead] = items;
        let measures = [
            Some(items.iter().sum()),
            (dead > 0).then_some(dead),
            pushed_at.map(|time| u64::MAX - time),
            (leased > 0).then_some(held.into()),
            blocked_since.map(|time| u64::MAX - time),
        ];
        for (leading, measure) in self.leading.iter_mut().zip(measures) {
            let Some(rank) = measure.map(|measure| (measure, Reverse(id))) else { continue };
            if leading.len() == LONGEST {
                if leading.first_key_value().is_some_and(|(lowest, _)| rank < *lowest) {
                    continue;
                }
                leading.pop_first();
            }
            leading.insert(
                rank,
                QueueLength { name: queue.name.clone(), items, pushed_at, held, blocked_since },
            );
        }
    }
}

impl StoredQueue {
    /// See [`QueueLength::pushed_at`].
    pub(in crate::core::jobs::queue) fn next_pushed_at(&self) -> Option<u64> {
        let value =
            |id| self.ready().plain_runs().get(id).or_else(|| self.work()?.records.value(id));
        let behind =
            || self.ready().ids().take(WOKEN).find_map(|(_, id)| self.waits_since(id, &value(id)?));
        let (id, first) = self.first()?;
        self.waits_since(id, &first).or_else(behind).filter(|time| *time >= FIRST_TIME)
    }

    /// Since when a ready item waits, in milliseconds since 1970; 0 for an integer. None for a parent: since its push, it has waited
    /// for its children, not for a worker. If no job runs, it counts all the same, so that missing workers raise an alert.
    pub(super) fn waits_since(&self, id: u64, value: &Value) -> Option<u64> {
        let [_, leased, ..] = self.counts();
        (leased == 0 || self.if_saved(id, ItemRecord::children).is_none()).then(|| match value {
            Value::Integer(_) => 0,
            Value::Content(it) => it.waits_since(),
        })
    }
}

impl Queues {
    /// Looks at some more queues; true once that were all. What changes meanwhile is seen or not.
    pub(crate) fn look(&self, stats: &mut QueueStats) -> bool {
        (stats.bytes, stats.most_bytes) = self.fill();
        let mut budget = STEP;
        for (id, queue) in self.queues.after(stats.last) {
            let begun = stats.search.take().filter(|(of, _)| of == id);
            let mut search = begun.map(|(_, search)| search).unwrap_or_default();
            let is_over = queue.work().is_none_or(|it| search.go_on(it, self.clock, &mut budget));
            if !is_over || budget == 0 {
                stats.search = Some((*id, search));
                return false;
            }
            stats.add(*id, queue, search.seconds);
            budget -= 1;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::jobs::queue::{ItemEvents, Limits};
    use crate::model::operation::work::{Content, JobOp, JobReply, Released, SettingChanges};
    use crate::model::operation::{IntegerOp, Operation, Reply};

    fn work(queues: &mut Queues, work: JobOp) -> JobReply {
        match queues.apply(&Operation::new(work, None)).result {
            Ok(Reply::Job(done)) => done,
            other => panic!("{other:?}"),
        }
    }

    fn push(queues: &mut Queues, queue: &str, times: &[u64]) {
        let item = |time: &u64| Content::new(FIRST_TIME + time, Vec::new(), b"x");
        let items = times.iter().map(item).collect();
        work(queues, JobOp::Push { queue: queue.into(), items });
    }

    fn receive(queues: &mut Queues, queue: &str, lease: u32) -> u64 {
        let receive = JobOp::Receive {
            queues: vec![queue.into()],
            most: 1,
            lease: Some(lease),
            extras: Default::default(),
        };
        match work(queues, receive) {
            JobReply::Received(items) => items[0].lease,
            other => panic!("{other:?}"),
        }
    }

    fn stats(queues: &Queues) -> QueueStats {
        let mut stats = QueueStats::default();
        while !queues.look(&mut stats) {}
        stats
    }

    #[test]
    fn the_longest_queues_are_named_and_all_are_counted() {
        let mut queues = Queues::new(Limits::DEFAULT);
        for queue in 0..2 * STEP {
            // Scattered, so that long ones come early and late.
            let length = queue * 7 % (2 * STEP) / 10;
            for _ in 0..length {
                push(&mut queues, &format!("q{queue}"), &[queue as u64]);
            }
            if length == 0 {
                queues.apply(&Operation::new(IntegerOp::Create { label: queue as i64 }, None));
            }
        }
        let stats = stats(&queues);
        assert_eq!((stats.queues, stats.items), (1_000, [49_500, 0, 0, 0]));
        assert_eq!(stats.pushed_at, Some(FIRST_TIME + 2));
        let lengths: Vec<_> = stats.longest().map(|queue| queue.items[0]).collect();
        let expected: Vec<_> = (90..100).rev().flat_map(|length| [length; 10]).collect();
        assert_eq!(lengths, expected);
        assert!(stats.longest().all(|queue| queue.pushed_at.is_some()));
    }

    #[test]
    fn the_time_is_that_of_the_item_that_is_next() {
        let mut queues = Queues::new(Limits::DEFAULT);
        let next = |queues: &Queues| {
            let pushed_at = stats(queues).longest().next().unwrap().pushed_at;
            pushed_at.map(|time| time - FIRST_TIME)
        };
        push(&mut queues, "mail", &[10, 20]);
        assert_eq!(next(&queues), Some(10));
        let lease = receive(&mut queues, "mail", 60);
        assert_eq!(next(&queues), Some(20));
        let again =
            JobOp::Release { leases: vec![lease], as_what: Released::Untried(0), error: "".into() };
        work(&mut queues, again);
        assert_eq!(next(&queues), Some(10));
        // Nobody knows when integers were pushed, or what was pushed while a clock was not set.
        let mut queues = Queues::new(Limits::DEFAULT);
        let item = Content::new(FIRST_TIME - 1, Vec::new(), b"x");
        work(&mut queues, JobOp::Push { queue: "mail".into(), items: vec![item] });
        assert_eq!(next(&queues), None);
        let mut queues = Queues::new(Limits::DEFAULT);
        queues.apply(&Operation::new(IntegerOp::Create { label: 7 }, None));
        queues.apply(&Operation::new(IntegerOp::Push { queue: 1, item: 5 }, None));
        assert_eq!(next(&queues), None);
    }

    #[test]
    fn the_longest_held_item_is_found_in_steps_and_renewals_do_not_hide_it() {
        let mut queues = Queues::new(Limits::DEFAULT);
        let take = |queues: &mut Queues| {
            push(queues, "mail", &[1]);
            receive(queues, "mail", 60)
        };
        let first = take(&mut queues);
        (0..5).for_each(|from| queues.tick(from));
        for _ in 0..2 * STEP {
            take(&mut queues);
        }
        (5..7).for_each(|from| queues.tick(from));
        work(&mut queues, JobOp::Renew { leases: vec![first], lease: None });
        let mut seen = QueueStats::default();
        assert_eq!([(); 3].map(|()| queues.look(&mut seen)), [false, false, true]);
        assert_eq!((seen.held, seen.queues, seen.named().count()), (7, 1, 1));
        // Its next worker starts from zero.
        let as_what = Released::Untried(0);
        work(&mut queues, JobOp::Release { leases: vec![first], as_what, error: "".into() });
        receive(&mut queues, "mail", 60);
        assert_eq!(stats(&queues).held, 2);
    }

    #[test]
    fn what_happens_to_items_is_counted_once() {
        let mut queues = Queues::new(Limits::DEFAULT);
        let set = JobOp::Set {
            queue: "mail".into(),
            changes: SettingChanges { max_attempts: Some(2), ..Default::default() },
            texts: Default::default(),
        };
        work(&mut queues, set);
        push(&mut queues, "mail", &[1, 2, 3]);
        let leases = [60, 60, 1].map(|lease| receive(&mut queues, "mail", lease));
        work(&mut queues, JobOp::Ack { leases: vec![leases[0], leases[0], 99] });
        let release =
            |lease, as_what| JobOp::Release { leases: vec![lease], as_what, error: "".into() };
        work(&mut queues, release(leases[1], Released::Untried(0)));
        let second = receive(&mut queues, "mail", 60);
        work(&mut queues, release(second, Released::Dead));
        work(&mut queues, release(second, Released::Dead));
        // The third one's lease ends, and its second and last one, too.
        (0..2).for_each(|from| queues.tick(from));
        receive(&mut queues, "mail", 1);
        (2..4).for_each(|from| queues.tick(from));
        let expected = ItemEvents {
            pushed: 3,
            done: 1,
            failed: 1,
            leases_ended: 2,
            died: 2,
            ..ItemEvents::default()
        };
        assert_eq!(queues.take_events(), expected);
        assert_eq!(queues.take_events(), ItemEvents::default());

        queues.apply(&Operation::new(IntegerOp::Create { label: 7 }, None));
        let pop = |queues: &mut Queues| {
            drop(queues.apply(&Operation::new(IntegerOp::Pop { queue: 2 }, None)))
        };
        queues.apply(&Operation::new(IntegerOp::Push { queue: 2, item: 5 }, None));
        (0..2).for_each(|_| pop(&mut queues));
        let expected = ItemEvents { pushed: 1, done: 1, ..ItemEvents::default() };
        assert_eq!(queues.take_events(), expected);
    }
}
