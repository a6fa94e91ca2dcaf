//! What operators watch: how much is in the queues.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::held::HeldSearch;
use super::turns::in_turns;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::{Name, QueueId};

/// How many queues [`QueueStats`] has by name for each measure: items, dead items, waiting time, holding time and blocked time. It
/// has as many empty ones.
pub const LONGEST: usize = 100;
/// How many prefixes have totals. Those with the oldest queues come first, so a flood of new names pushes none out.
const PREFIXES: usize = 2_000;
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
    /// All of them together.
    pub all: QueueLength,
    /// The same for each prefix.
    pub prefixes: BTreeMap<Box<str>, QueueLength>,
    /// How many of the delayed items wait for their children.
    pub waiting_parents: u64,
    /// How many of them wait for a signal, or sleep.
    pub waiting_for_signals: u64,
    /// How much memory queues and items count for, and from where on pushes are refused, in bytes.
    pub bytes: u64,
    /// See `bytes`.
    pub most_bytes: u64,
    /// The leading queues by each measure.
    leading: [Leading; 6],
}

/// Up to [`LONGEST`] queues that lead by some measure, and more while the look goes on. Prefixes take turns.
#[derive(Clone, Debug, Default)]
struct Leading(Vec<Leader>);

#[derive(Clone, Debug)]
struct Leader {
    /// The lowest is first: the greatest measure, and of equal ones the oldest queue.
    rank: (Reverse<u64>, QueueId),
    name: Name,
    length: QueueLength,
}

/// How long a queue is. Several together have the sum of their items, and the gravest of their times.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct QueueLength {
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

impl QueueLength {
    fn add(&mut self, other: &Self) {
        self.items.iter_mut().zip(other.items).for_each(|(sum, count)| *sum += count);
        self.pushed_at = self.pushed_at.into_iter().chain(other.pushed_at).min();
        self.held = self.held.max(other.held);
        self.blocked_since = self.blocked_since.into_iter().chain(other.blocked_since).min();
    }
}

impl Leading {
    fn offer(&mut self, leader: Leader) {
        self.0.push(leader);
        // A queue that is cut now would be cut in the end too: later ones can only push it back.
        if self.0.len() == 4 * LONGEST {
            self.cut();
        }
    }

    fn cut(&mut self) {
        self.0.sort_by_key(|it| it.rank);
        self.0 = in_turns(std::mem::take(&mut self.0), |it| it.name.prefix());
        self.0.truncate(LONGEST);
    }
}

impl QueueStats {
    /// The queues that lead by any measure, each once. So an alert can name its queue, however short that is.
    pub fn named(&self) -> Vec<(&Name, &QueueLength)> {
        let all = self.leading.iter().flat_map(|leading| &leading.0);
        let by_id: BTreeMap<_, _> = all.map(|it| (it.rank.1, (&it.name, &it.length))).collect();
        by_id.into_values().collect()
    }

    fn add(&mut self, id: QueueId, queue: &StoredQueue, held: u32) {
        let (items, pushed_at) = (queue.counts(), queue.next_pushed_at());
        let blocked_since =
            queue.blocked_group().map(|it| it.waits_since).filter(|it| *it >= FIRST_TIME);
        let length = QueueLength { items, pushed_at, held, blocked_since };
        self.queues += 1;
        if let Some(flows) = queue.flows() {
            self.waiting_parents += flows.waiting.len() - flows.timeouts.len();
            self.waiting_for_signals += flows.timeouts.len();
        }
        self.all.add(&length);
        let prefix = queue.name.prefix();
        if let Some(total) = self.prefixes.get_mut(prefix) {
            total.add(&length);
        } else if self.prefixes.len() < PREFIXES {
            self.prefixes.insert(prefix.into(), length);
        }
        let ([_, leased, _, dead], count) = (items, items.iter().sum::<u64>());
        let measures = [
            (count > 0).then_some(count),
            (dead > 0).then_some(dead),
            pushed_at.map(|time| u64::MAX - time),
            (leased > 0).then_some(held.into()),
            blocked_since.map(|time| u64::MAX - time),
            // A busy queue whose workers keep up is mostly empty.
            (count == 0).then_some(0),
        ];
        for (leading, measure) in self.leading.iter_mut().zip(measures) {
            let Some(measure) = measure else { continue };
            leading.offer(Leader {
                rank: (Reverse(measure), id),
                name: queue.name.clone(),
                length,
            });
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
    /// Looks at some more of the queues that are `wanted`; true once that were all. What changes meanwhile is seen or not.
    pub(crate) fn look(&self, stats: &mut QueueStats, wanted: &dyn Fn(&Name) -> bool) -> bool {
        (stats.bytes, stats.most_bytes) = self.fill();
        let mut budget = STEP;
        for (id, queue) in self.queues.after(stats.last) {
            let begun = stats.search.take().filter(|(of, _)| of == id);
            let mut search = begun.map(|(_, search)| search).unwrap_or_default();
            let is_wanted = wanted(&queue.name);
            let work = queue.work().filter(|_| is_wanted);
            let is_over = work.is_none_or(|it| search.go_on(it, self.clock, &mut budget));
            if !is_over || budget == 0 {
                stats.search = Some((*id, search));
                return false;
            }
            if is_wanted {
                stats.add(*id, queue, search.seconds);
            }
            stats.last = *id;
            budget -= 1;
        }
        stats.leading.iter_mut().for_each(Leading::cut);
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

    fn stats_of(queues: &Queues, wanted: &dyn Fn(&Name) -> bool) -> QueueStats {
        let mut stats = QueueStats::default();
        while !queues.look(&mut stats, wanted) {}
        stats
    }

    fn stats(queues: &Queues) -> QueueStats {
        stats_of(queues, &|_| true)
    }

    fn longest(stats: &QueueStats) -> impl Iterator<Item = &QueueLength> {
        stats.leading[0].0.iter().map(|it| &it.length)
    }

    #[test]
    fn a_prefix_with_many_long_queues_pushes_out_no_other_and_each_prefix_has_totals() {
        let mut queues = Queues::new(Limits::DEFAULT);
        push(&mut queues, "small.early", &[900]);
        (0..STEP).for_each(|number| push(&mut queues, &format!("large.{number}"), &[1, 2]));
        push(&mut queues, "small.late", &[800]);
        push(&mut queues, "small.empty", &[1]);
        let lease = receive(&mut queues, "small.empty", 60);
        work(&mut queues, JobOp::Ack { leases: vec![lease] });
        let is_small = |name: &Name| name.prefix() == "small";
        let (all, own) = (stats(&queues), stats_of(&queues, &is_small));
        let small = all.named().into_iter().filter(|(name, _)| is_small(name)).count();
        assert_eq!((small, all.named().len()), (3, LONGEST + 1));
        assert_eq!(all.prefixes["large"].items, [2 * STEP as u64, 0, 0, 0]);
        assert_eq!((own.queues, own.named().len(), own.prefixes.len()), (3, 3, 1));
        assert_eq!((own.all.items, own.all.pushed_at), ([2, 0, 0, 0], Some(FIRST_TIME + 800)));
        assert_eq!(all.prefixes["small"], own.all);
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
        assert_eq!((stats.queues, stats.all.items), (1_000, [49_500, 0, 0, 0]));
        assert_eq!(stats.all.pushed_at, Some(FIRST_TIME + 2));
        let lengths: Vec<_> = longest(&stats).map(|queue| queue.items[0]).collect();
        let expected: Vec<_> = (90..100).rev().flat_map(|length| [length; 10]).collect();
        assert_eq!(lengths, expected);
        assert!(longest(&stats).all(|queue| queue.pushed_at.is_some()));
    }

    #[test]
    fn the_time_is_that_of_the_item_that_is_next() {
        let mut queues = Queues::new(Limits::DEFAULT);
        let next = |queues: &Queues| {
            let pushed_at = longest(&stats(queues)).next().unwrap().pushed_at;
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
        assert_eq!([(); 3].map(|()| queues.look(&mut seen, &|_| true)), [false, false, true]);
        assert_eq!((seen.all.held, seen.queues, seen.named().len()), (7, 1, 1));
        // Its next worker starts from zero.
        let as_what = Released::Untried(0);
        work(&mut queues, JobOp::Release { leases: vec![first], as_what, error: "".into() });
        receive(&mut queues, "mail", 60);
        assert_eq!(stats(&queues).all.held, 2);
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
