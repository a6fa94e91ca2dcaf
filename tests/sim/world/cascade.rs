//! A flow with so many children that its cancel, its retry and its removal each take several operations. In the middle of each,
//! the replicas make snapshots and crash. The machines are as slow as in `bulk`.

use ftqueue::testing::work::{
    Batch, Content, Item, ItemAction, JobOp, JobReply, Save, Selection, TextChanges,
};
use ftqueue::testing::{Executed, Level, MAX_TRANSFER, Operation, Queues, Reply};

use super::bulk::STEP;
use super::{Report, World};
use crate::options::{LifeCycle, Loss, MILLISECOND, Options, SECOND};
use crate::workers::Workers;
use crate::workload::Outcome;

const CHILDREN: u64 = 3_000;
const PARENTS: &str = "books";
const PARTS: &str = "pages";
const LIMIT: u64 = 60 * SECOND;

/// An even seed begins at the previous level, which rises while a cancel and a retry wait. Panics when a check fails.
pub(crate) fn run_cascade(seed: u64) -> Report {
    let rises = seed.is_multiple_of(2);
    let options = Options {
        seed,
        step_time: STEP,
        max_message: Some(MAX_TRANSFER),
        sync: vec![(MILLISECOND, MILLISECOND); 3],
        segment: 1 << 30,
        handlers: true,
        life_cycle: LifeCycle::Rises { node: 0, at: if rises { u64::MAX } else { 0 } },
        ..Options::quiet(3)
    };
    let mut world = World::new(options, None);
    (world.calm, world.is_scripted) = (false, true);
    world.workers = Some(Workers::of_story(3));
    world.until_all_serve();
    let root = world.start_wide_flow();
    if rises {
        world.rise_during_retry(root);
    }
    for retry in [ItemAction::Resume, ItemAction::Restart] {
        world.interrupt(change(root, ItemAction::Cancel), [0, 0, 0, CHILDREN]);
        let handler = world.receive_parent();
        assert!(handler.dead_checkpoint.is_some(), "a handler follows the children: {handler:?}");
        world.call(JobOp::Ack { leases: vec![handler.lease] });
        let back = if retry == ItemAction::Resume { CHILDREN } else { 0 };
        world.interrupt(change(root, retry), [back, 0, 0, 0]);
    }
    let restarted = world.receive_parent();
    assert_eq!((restarted.id, restarted.contents().count()), (root, 1), "it has no checkpoint");
    world.start_children(&restarted);
    world.interrupt(JobOp::Delete { queue: PARENTS.into() }, [0; 4]);
    world.heal();
    world.run()
}

fn change(id: u64, action: ItemAction) -> JobOp {
    let selection = Selection { ids: vec![id], states: Default::default(), before_lease: 0 };
    JobOp::Change { queue: PARENTS.into(), action, selection }
}

/// How many children are ready, leased, delayed and dead.
fn counts(state: &Queues) -> [u64; 4] {
    let get = Operation::new(JobOp::GetQueue { queue: PARTS.into() }, None);
    match state.fork().apply(&get).result {
        Ok(Reply::Job(JobReply::Settings(queue))) => queue.counts,
        _ => [0; 4],
    }
}

impl World {
    /// Gives the id of a job with a failure handler, which waits for its children.
    fn start_wide_flow(&mut self) -> u64 {
        let texts =
            TextChanges { on_failure: [("book".into(), true)].into(), ..Default::default() };
        self.call(JobOp::Set { queue: PARENTS.into(), changes: Default::default(), texts });
        let items = vec![Content::new(self.time_of_day(), vec![("task", "book")], b"root")];
        self.call(JobOp::Push { queue: PARENTS.into(), items });
        let root = self.receive_parent();
        self.start_children(&root);
        root.id
    }

    fn start_children(&mut self, parent: &Item) {
        let before =
            parent.flow.as_ref().and_then(|it| it.saved.as_ref()).map_or(0, |it| it.version);
        let items = vec![Content::new(self.time_of_day(), Vec::new(), b"child"); 100];
        for number in 1..=CHILDREN / 100 {
            self.call(JobOp::Save(Save {
                lease: parent.lease,
                version: before + number,
                checkpoint: Some(Content::of_body(b"step")),
                children: vec![Batch { queue: PARTS.into(), items: items.clone() }],
                wait: (number == CHILDREN / 100).then_some(0),
                ..Save::default()
            }));
        }
    }

    /// Under the rules of 0.6.0 the children of a cancelled job go on. Its retry must still wait for its handler after the rise.
    fn rise_during_retry(&mut self, root: u64) {
        self.call(change(root, ItemAction::Cancel));
        self.call(change(root, ItemAction::Retry));
        assert!(self.levels().all(|level| level == Level::PREVIOUS), "the upgrade is held");
        self.options.life_cycle = LifeCycle::Rises { node: 0, at: 0 };
        self.restart(0);
        self.step_within(LIMIT, "the level is raised", |world| {
            world.levels().filter(|level| *level == Level::HIGHEST).count() == 3
        });
        let handler = self.receive_parent();
        self.call(JobOp::Ack { leases: vec![handler.lease] });
        let has_returned = |world: &Self| {
            let get = Operation::new(JobOp::GetQueue { queue: PARENTS.into() }, None);
            let result = world.states().next().map(|it| it.fork().apply(&get).result);
            matches!(result, Some(Ok(Reply::Job(JobReply::Settings(it)))) if it.waiting_parents == 1)
        };
        self.step_within(LIMIT, "the job waits for its children again", has_returned);
    }

    /// Makes a call. Faults meet its cascade, which must end with these counts of children.
    fn interrupt(&mut self, work: JobOp, end: [u64; 4]) {
        let start = counts(self.states().next().expect("all serve"));
        // By then the log says that the call was delivered.
        let is_halfway = |state: &Queues| {
            let now = counts(state);
            now != end && (0..4).any(|it| now[it].abs_diff(start[it]) > CHILDREN / 4)
        };
        self.begin_call(work);
        self.step_within(LIMIT, "the cascade has begun", |world| world.states().any(is_halfway));
        let node = self.states().position(is_halfway).expect("it has begun");
        self.snapshot_now(node);
        match self.random.below(3) {
            0 => (0..3).for_each(|node| self.restart(node)),
            1 => self.restart(node),
            _ => self.lose_disk((node + 1) % 3, Loss::Wiped, MILLISECOND),
        }
        self.until_all_serve();
        self.step_within(LIMIT, "the cascade has ended", |world| {
            world.states().filter(|state| counts(state) == end).count() == 3
        });
    }

    /// Makes a snapshot before the replica executes anything more.
    fn snapshot_now(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let (before, incarnation) = (node.snapshot, node.incarnation.0);
        node.paused_until = u64::MAX / 2;
        self.step_within(LIMIT, "its log is durable", |world| !world.nodes[index].syncing);
        self.nodes[index].snapshot_asked = Some(0);
        self.watch_snapshots(index);
        self.make_snapshot(index, incarnation, self.nodes[index].snapshot_wanted);
        assert!(self.nodes[index].snapshot > before, "r{index} makes no snapshot");
        self.nodes[index].paused_until = 0;
        self.wake_soon(index);
    }

    fn states(&self) -> impl Iterator<Item = &Queues> {
        self.nodes.iter().flat_map(|node| &node.replica).map(|it| it.service().queues())
    }

    fn until_all_serve(&mut self) {
        self.step_within(LIMIT, "all replicas serve", |world| {
            world.members() == 3 && world.is_level()
        });
    }

    fn receive_parent(&mut self) -> Item {
        let (queues, extras) = (vec![PARENTS.into()], Default::default());
        let reply = self.call(JobOp::Receive { queues, most: 1, lease: Some(600), extras });
        reply.handed_out().first().expect("a job is ready").clone()
    }

    fn begin_call(&mut self, work: JobOp) -> usize {
        let wait = matches!(work, JobOp::Receive { .. }).then_some(20 * SECOND);
        let call = self.crew().tell(1, work, wait);
        self.ask_work(call);
        call
    }

    fn call(&mut self, work: JobOp) -> JobReply {
        let call = self.begin_call(work);
        self.step_within(LIMIT, "the call is answered", |world| world.nodes[1].working.is_empty());
        match &self.crew().calls[call].outcome {
            Outcome::Executed(Executed { result: Ok(Reply::Job(reply)), .. }) => reply.clone(),
            other => panic!("a call of the flow fails: {}", other.told()),
        }
    }
}
