//! Work on many items, on machines that are a hundred times too slow. Each kind of it takes far longer than a replica may be
//! silent, and the view must stay.

use ftqueue::testing::work::{
    Content, ItemAction, ItemOptions, JobOp, JobReply, Selection, State, Which,
};
use ftqueue::testing::{
    Body, Command, InternalOp, MAX_TRANSFER, PlantedBug, Reply, decode_operations,
};

use super::{Report, World};
use crate::options::{MICROSECOND, MILLISECOND, Options, SECOND};
use crate::workers::Workers;
use crate::workload::Outcome;

const ITEMS: u64 = 8_000;
/// How long a step of work takes, and how long the thousand of a slice or of the longest operation do.
pub(super) const STEP: u64 = 110 * MICROSECOND;
const SLICE: u64 = 1_000 * STEP;
/// After how many seconds items come due, and how many more they expire.
const DELAY: u64 = 4;
const LIMIT: u64 = 30 * SECOND;

/// Takes a queue through all kinds of such work. Panics when a check fails.
pub(crate) fn run_bulk(replicas: usize, planted: Option<PlantedBug>) -> Report {
    let options = Options {
        step_time: STEP,
        max_message: Some(MAX_TRANSFER),
        sync: vec![(MILLISECOND, MILLISECOND); replicas],
        segment: 1 << 30,
        ..Options::quiet(replicas)
    };
    let mut world = World::new(options, planted);
    (world.calm, world.is_scripted) = (false, true);
    world.workers = Some(Workers::of_story(replicas));
    world.step_within(LIMIT, "the cluster serves", |world| world.now > 2 * SECOND);
    let views = world.views.len();

    let ttl = Some(2 * DELAY * 1_000);
    world.push_all(ItemOptions { delay: Some(DELAY * 1_000), ttl, ..ItemOptions::default() });
    world.until_upkeep_ends("all items are due and have expired", |world| {
        world
            .nodes
            .iter()
            .flat_map(|node| &node.replica)
            .all(|it| it.service().queues().next_timer().is_none())
    });
    // Expired jobs return only by their ids.
    let mut ids = 1..;
    world.at_once(ITEMS / 1_000, || {
        let ids = ids.by_ref().take(1_000).collect();
        let selection = Selection { ids, states: Default::default(), before_lease: 0 };
        JobOp::Change { queue: "q".into(), action: ItemAction::Retry, selection }
    });
    world.at_once(ITEMS / 100, || JobOp::Receive {
        queues: vec!["q".into()],
        most: 100,
        lease: Some(2),
        extras: Default::default(),
    });
    world.until_upkeep_ends("all leases have ended", |world| {
        world
            .nodes
            .iter()
            .flat_map(|node| &node.replica)
            .all(|it| !it.service().queues().needs_clock())
    });
    world.at_once(ITEMS / 1_000, || JobOp::ListItems {
        queue: "q".into(),
        state: None,
        after: 0,
        most: 1_000,
    });
    let which = || Which::State(State::Ready);
    world.at_once(ITEMS / 1_000, || JobOp::Remove { queue: "q".into(), which: which() });

    world.push_all(ItemOptions { delay: Some(3_600_000), ..ItemOptions::default() });
    world.delete();
    assert_eq!(world.views.len(), views, "work on many items changes the view");
    world.report()
}

impl World {
    fn push_all(&mut self, options: ItemOptions) {
        let items = vec![Content::with_options(1, &options, Vec::new(), b"job"); 100];
        self.at_once(ITEMS / 100, || JobOp::Push { queue: "q".into(), items: items.clone() });
    }

    /// Makes so many calls, which share a message, and waits until all have succeeded. None may find nothing to change.
    fn at_once(&mut self, count: u64, mut work: impl FnMut() -> JobOp) {
        let workers = self.workers.as_mut().expect("they were made");
        let calls: Vec<_> = (0..count).map(|_| workers.tell(0, work(), None)).collect();
        calls.iter().for_each(|call| self.ask_work(*call));
        self.step_within(LIMIT, "the calls are answered", |world| {
            world.nodes[0].working.is_empty()
        });
        for call in calls {
            let outcome = &self.workers.as_ref().expect("they were made").calls[call].outcome;
            let is_idle = |reply: &Reply| matches!(reply, Reply::Job(JobReply::Changed(0)));
            let is_done = matches!(outcome, Outcome::Executed(it) if it.result.as_ref().is_ok_and(|it| !is_idle(it)));
            assert!(is_done, "work on many items fails: {}", outcome.told());
        }
    }

    /// Waits for the replicas' own operations. Calls queue behind those, so they must not pile up while earlier ones wait.
    fn until_upkeep_ends(&mut self, what: &str, done: impl Fn(&Self) -> bool) {
        let before = self.ledger.entries().len();
        self.step_within(LIMIT, what, done);
        let is_bulk = |command: &Command| matches!(command, Command::Internal(it) if matches!(**it, InternalOp::Due { .. } | InternalOp::Sweep { .. }));
        let has_bulk = |body: &Body| {
            let Body::Message { payload, .. } = body else { return false };
            decode_operations(payload)
                .expect("it was written")
                .iter()
                .any(|it| is_bulk(&it.command))
        };
        let sent = self.ledger.entries()[before..].iter().filter(|it| has_bulk(&it.body)).count();
        let most = ITEMS as usize / 1_000 + self.nodes.len();
        assert!(sent <= most, "it takes {sent} messages until {what}");
    }

    /// Nobody waits for a deleted queue to be freed: calls pass that work, and it leaves most of the time to others.
    fn delete(&mut self) {
        let steps = |world: &Self| world.nodes[0].replica.as_ref().expect("it runs").steps();
        self.at_once(1, || JobOp::Set {
            queue: "other".into(),
            changes: Default::default(),
            texts: Default::default(),
        });
        let (began, before) = (self.now, steps(self));
        self.at_once(1, || JobOp::Delete { queue: "q".into() });
        while steps(self) < before + ITEMS + 100 {
            let asked = self.now;
            self.at_once(1, || JobOp::Set {
                queue: "other".into(),
                changes: Default::default(),
                texts: Default::default(),
            });
            let took = self.now - asked;
            assert!(took < 4 * SLICE, "a call waits {} ms for a deleted queue", took / MILLISECOND);
            self.step_within(LIMIT, "time has passed", |world| world.now > asked + SLICE);
        }
        assert!(self.now - began > 3 * ITEMS * STEP, "freeing takes most of the processor");
    }
}
