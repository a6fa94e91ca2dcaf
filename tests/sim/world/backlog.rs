//! Scripted backlogs: disks and memory run short, and files of bodies are slow. Random faults seldom last long enough for that.

use ftqueue::testing::work::{JobOp, JobReply};
use ftqueue::testing::{Event, Executed, Readiness, Reason, Reply};

use super::{Report, World};
use crate::options::{Loss, MILLISECOND, SECOND};
use crate::workers::{PUSHED_AT_ONCE, WorkCall, Workers};
use crate::workload::Outcome;

/// A script, which panics when a check fails.
pub(crate) type Script = fn(&mut World);

/// All of them, by name.
pub(crate) const SCRIPTS: [(&str, Script); 10] = [
    ("one_disk_is_short", World::one_disk_is_short),
    ("all_disks_are_short", World::all_disks_are_short),
    ("one_memory_is_small", World::one_memory_is_small),
    ("body_files_are_slow", World::body_files_are_slow),
    ("few_items_stay", World::few_items_stay),
    ("all_disks_are_replaced", World::all_disks_are_replaced),
    ("all_logs_are_rewritten", World::all_logs_are_rewritten),
    ("all_disks_decay_in_turn", World::all_disks_decay_in_turn),
    ("body_files_vanish", World::body_files_vanish),
    ("one_disk_is_full", World::one_disk_is_full),
];

/// The capacity of a small disk, in bytes.
const SMALL_DISK: u64 = 800 << 10;
/// How long a step of a script can take. Space comes back with snapshots, which are five seconds apart.
const STEP: u64 = 60 * SECOND;

impl World {
    /// Follows a script, then runs until all jobs are done. The workers are away at first.
    pub(crate) fn run_script(mut self, script: Script) -> Report {
        (self.calm, self.is_scripted) = (false, true);
        self.crew().are_away = true;
        script(&mut self);
        self.crew().are_away = false;
        self.heal();
        self.run()
    }

    /// A replica with a short disk steps aside before it is full, the others go on, and it is back after a drain.
    fn one_disk_is_short(&mut self) {
        self.nodes[0].disk.limit(Some(SMALL_DISK));
        self.step_aside_and_return(Reason::StorageFull);
    }

    /// The same with a replica that has less memory than the others.
    fn one_memory_is_small(&mut self) {
        self.options.keeping.memory[0] = 256 << 10;
        self.step_aside_and_return(Reason::MemoryFull);
    }

    fn step_aside_and_return(&mut self, why: Reason) {
        let count = self.nodes.len();
        self.step_within(STEP, "all are members", |world| world.members() == count);
        self.step_within(STEP, "r0 steps aside", |world| {
            let readiness = world.nodes[0].replica.as_ref().map(|replica| replica.readiness());
            matches!(readiness, Some(Readiness::NotReady(reason, _)) if *reason == why)
                && world.members() == count - 1
        });
        self.push(100);
        assert_eq!(self.probes.of("push_refused_for_disks"), 0, "a majority has room");
        self.check_none_was_full();
        self.drain();
        self.step_within(STEP, "r0 is back", |world| world.members() == count);
    }

    /// Pushes are refused before any disk is full. Workers go on, and then pushes return.
    fn all_disks_are_short(&mut self) {
        self.nodes.iter().for_each(|node| node.disk.limit(Some(SMALL_DISK)));
        // A snapshot can free space for a few more.
        let refused = |world: &Self| world.probes.of("push_refused_for_disks") > 1_000;
        self.step_within(STEP, "pushes are refused", refused);
        self.check_none_was_full();
        self.drain();
        let count = self.nodes.len();
        self.step_within(STEP, "all are members", |world| world.members() == count);
        self.push(100);
    }

    /// Bodies come faster than files are written, so pushes wait.
    fn body_files_are_slow(&mut self) {
        self.options.keeping.file_time = (190 * MILLISECOND, 200 * MILLISECOND);
        self.crew().backlog.iter_mut().for_each(|backlog| backlog.push_pause = MILLISECOND);
        // Syncs wait from twice the limit on. A minority can be a file behind the others, who then let more pushes through.
        let most = 4 * self.options.keeping.loose_bytes + 4 * PUSHED_AT_ONCE;
        self.step_within(STEP, "the bodies are pushed", |world| {
            for replica in world.nodes.iter().flat_map(|node| &node.replica) {
                let loose = replica.service().queues().bodies().loose_bytes();
                assert!(loose <= most, "{loose} bytes of bodies are in memory, of at most {most}");
            }
            world.crew_calls().len() > 200
        });
    }

    /// A few dead items are spread over all files. The run's end checks that they do not keep those.
    fn few_items_stay(&mut self) {
        self.crew().backlog.iter_mut().for_each(|backlog| backlog.dead = 100);
        // Little garbage is tolerated.
        self.options.keeping.log_bytes = 1 << 10;
        self.push(300);
    }

    /// Each disk is replaced as soon as the one before has recovered.
    fn all_disks_are_replaced(&mut self) {
        self.push(100);
        // Fetching the bodies then takes far longer than copying the state.
        self.options.keeping.file_time = (200 * MILLISECOND, 200 * MILLISECOND);
        self.end_pushes();
        for node in 0..self.nodes.len() {
            self.lose_disk(node, Loss::Wiped, MILLISECOND);
            assert!(self.nodes[node].log.is_lost(), "the other disks are sound");
            self.until_recovered(node);
        }
    }

    /// The same with disks whose log is damaged, and whose body files are still there, but damaged too.
    fn all_disks_decay_in_turn(&mut self) {
        self.push(100);
        self.end_pushes();
        for node in 0..self.nodes.len() {
            self.lose_disk(node, Loss::Rotten, MILLISECOND);
            let disk = &self.nodes[node].disk;
            // No flipped bit may miss the log. The checks do not excuse this damage, because the recovery must find it.
            for _ in 0..50 {
                disk.flip(&mut self.body_random);
                disk.bodies().flip(&mut self.body_random);
            }
            self.step_within(STEP, "the damage is found", |world| world.nodes[node].log.is_lost());
            self.until_recovered(node);
        }
    }

    fn until_recovered(&mut self, node: usize) {
        self.step_within(STEP, "the disk has recovered", |world| !world.nodes[node].log.is_lost());
        let live = self.live_bodies();
        let (lacking, _) = self.lacks(node, live.into_iter());
        assert!(lacking.is_empty(), "r{node} has recovered without {} bodies", lacking.len());
    }

    /// A replica starts without its body files, while its log still has the pushes. Each start checks its memory.
    fn body_files_vanish(&mut self) {
        self.options.segment = 1 << 20;
        self.restart(0);
        self.push(100);
        self.crash(0, true);
        self.harm_bodies(0, |folder, _| folder.clear());
        self.start(0);
        assert!(self.nodes[0].disk.bodies().used() > 0, "the start has written no bodies");
        self.push(20);
    }

    /// A disk is full to the last byte, and nobody else frees it. Its replica returns after a drain, even after a restart.
    fn one_disk_is_full(&mut self) {
        let count = self.nodes.len();
        self.push(200);
        self.nodes[0].disk.limit(Some(0));
        self.step_within(STEP, "r0 is left out", |world| world.members() == count - 1);
        self.push(20);
        if self.options.seed > SCRIPTS.len() as u64 {
            self.restart(0);
        }
        self.drain();
        self.step_within(STEP, "r0 is back", |world| world.members() == count);
        assert!(self.probes.of("garbage_discarded") > 0, "something else has made room");
    }

    pub(super) fn restart(&mut self, node: usize) {
        self.crash(node, false);
        self.start(node);
    }

    fn end_pushes(&mut self) {
        self.crew().left = 0;
        self.step_within(STEP, "the last pushes are delivered", |world| {
            let is_open = |call: &WorkCall| call.returned == u64::MAX;
            !world.crew_calls().iter().any(is_open) && world.is_level()
        });
    }

    /// Each replica finds its log unreadable, and writes it again from memory.
    fn all_logs_are_rewritten(&mut self) {
        self.push(20);
        for node in 0..self.nodes.len() {
            self.nodes[node].inbox.push(Event::LogUnreadable);
            self.wake_soon(node);
        }
        self.push(5);
        assert_eq!(self.probes.of("log_rewritten"), self.nodes.len() as u64);
    }

    pub(super) fn crew(&mut self) -> &mut Workers {
        self.workers.as_mut().expect("a backlog has producers and workers")
    }

    fn crew_calls(&self) -> &[WorkCall] {
        self.workers.as_ref().map_or(&[], |workers| &workers.calls)
    }

    /// How many members the view of the last replica has.
    pub(super) fn members(&self) -> usize {
        let view = self.nodes.last().and_then(|node| node.replica.as_ref()?.view());
        view.map_or(0, |view| view.members.len())
    }

    /// Goes on until so many more pushes were executed.
    fn push(&mut self, count: usize) {
        self.crew().are_away = true;
        let is_push = |call: &&WorkCall| {
            matches!(
                call.outcome,
                Outcome::Executed(Executed { result: Ok(Reply::Job(JobReply::Pushed { .. })), .. })
            )
        };
        let (from, until) = (self.crew_calls().len(), self.now + STEP);
        while self.crew_calls()[from..].iter().filter(is_push).count() < count {
            assert!(self.now < until, "pushes do not go on; {}", self.describe());
            let later = self.now + 100 * MILLISECOND;
            self.step_within(STEP, "time has passed", |world| world.now >= later);
        }
    }

    /// The workers come, and take jobs until one of them waits for the next push.
    fn drain(&mut self) {
        self.crew().are_away = false;
        self.step_within(STEP, "the queues are drained", |world| {
            let replica = world.nodes.last().and_then(|node| node.replica.as_ref());
            let asked = world.crew_calls().last().map(|call| &call.work);
            matches!(asked, Some(JobOp::Receive { .. }))
                && replica
                    .is_some_and(|it| it.service().queues().bodies().bytes() < SMALL_DISK / 10)
        });
    }

    fn check_none_was_full(&self) {
        for path in ["storage_full", "body_file_without_room", "snapshot_without_room"] {
            assert_eq!(self.probes.of(path), 0, "a disk ran full: {path}");
        }
    }
}
