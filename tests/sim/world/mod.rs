//! N replicas, a network and clients under one seed: events in the order of simulated time, one after the other.

mod accepted;
mod agenda;
mod answers;
mod backlog;
mod bulk;
mod calendar;
mod cascade;
mod clients;
mod comparing;
mod copies;
mod durable;
mod early_end;
mod faults;
mod first_start;
mod incarnation;
mod lost;
mod machines;
mod node;
mod operator;
mod report;
mod slow;
mod snapshots;
mod store;
mod telling;
mod turn;
mod upgrade;
mod votes;
mod work;

use std::cell::Cell;
use std::collections::BTreeMap;

use bytes::Bytes;
use ftqueue::testing::{Datagram, Event, Level, PlantedBug, ReplicaId, Snapshot, View, ViewNumber};

use self::agenda::Agenda;
pub(crate) use self::backlog::SCRIPTS;
pub(crate) use self::bulk::run_bulk;
pub(crate) use self::cascade::run_cascade;
use self::comparing::Difference;
pub(crate) use self::early_end::EarlyEnd;
use self::incarnation::RETRY;
pub(crate) use self::node::address;
use self::node::{Node, cluster_key};
use self::operator::Operator;
pub(crate) use self::report::Report;
use self::slow::OtherTurns;
use self::store::Chore;
use crate::carrier::Carrier;
use crate::check::{Bodies, Bounds, Ledger, Said, Spy, check_answers};
use crate::flows::Flows;
use crate::network::Network;
use crate::options::{
    Broken, CALLS_FROM, Fault, LifeCycle, MILLISECOND, ORDINARY_SYNC, Options, SECOND,
};
use crate::probes::Probes;
use crate::random::Random;
use crate::sqs::Sqs;
use crate::story::{Story, Told};
use crate::workers::Workers;
use crate::workload::{Again, Call, Outcome, Workload};

/// Within this time after the faults end, every call is answered and all replicas are level: they have caught up.
const RECOVERY: u64 = 10 * SECOND;
/// Slow syncs extend that by this time, plus this many of the longest syncs. Each change of view waits for several in a row.
const SLOW_RECOVERY: u64 = 10 * SECOND;
const SYNCS_TO_RECOVER: u64 = 20;
/// A hung disk extends it too, but by less than its replica takes to report it: the others must go on before that.
const FOUND_TO_HANG: u64 = 5 * SECOND;
/// Once all is answered and level, nothing but heartbeats is sent from this time on.
const QUIET_AFTER: u64 = SECOND;

/// With a permanently broken replica, the run continues this long after the others are level. This many views may follow.
const WATCHED_BESIDE_BROKEN: u64 = 10 * SECOND;
const VIEWS_BESIDE_BROKEN: usize = 2;
/// A replica that is reachable but unfit is tried as a member after waits that double, counted by each member. Such a run is
/// watched only once these waits are long.
const DOUBLED_AFTER: u64 = 20 * SECOND;
const WATCHED_BESIDE_TRIED: u64 = 20 * SECOND;
const VIEWS_BESIDE_TRIED: usize = 10;
/// How long a call may take if the ring can repair all faults by itself.
const CALM_ANSWER: u64 = SECOND;

thread_local! {
    /// The simulated time of the present step, for the lines that replicas log.
    pub(crate) static LOG_TIME: Cell<u64> = const { Cell::new(0) };
}

enum Happening {
    Arrive {
        node: usize,
        from: usize,
        bytes: Bytes,
        /// Its content; none if it was corrupted on its way.
        genuine: Option<Said>,
        /// Whether it tells an unwarned replica that its disk is outdated.
        warns: bool,
    },
    Synced {
        node: usize,
        incarnation: u64,
        through: usize,
    },
    /// The snapshot thread runs.
    Snapshot {
        node: usize,
        incarnation: u64,
        below: u64,
    },
    /// Something was read from a disk.
    Read {
        node: usize,
        incarnation: u64,
        event: Event,
    },
    /// What was copied of another replica was read.
    TakeOver {
        node: usize,
        incarnation: u64,
        state: Box<Snapshot>,
    },
    /// An image was hashed.
    Hashed {
        node: usize,
        incarnation: u64,
        hash: u64,
        took: u64,
    },
    /// A thread for bodies runs.
    Chore {
        node: usize,
        incarnation: u64,
        chore: Chore,
    },
    /// Storage retries after the disk was full.
    Retry {
        node: usize,
        incarnation: u64,
    },
    /// A datagram to a replica that is down came back.
    Refused {
        node: usize,
        by: ReplicaId,
    },
    Fault {
        node: usize,
        fault: Fault,
    },
    Invoke {
        caller: usize,
    },
    /// A client asks by the name of a call again.
    Again {
        call: usize,
        again: Again,
    },
    /// A producer or worker of `Queues` goes on.
    Work {
        actor: usize,
    },
    /// A story's call.
    Told {
        node: usize,
        call: usize,
    },
    /// Something else that a story says.
    Script {
        told: Told,
    },
    Restart {
        node: usize,
    },
    Heal,
    /// An operator checks the lost disks again.
    Operator {
        tries: u32,
        /// Whether a majority may be lost again.
        again: bool,
    },
    /// An operator looks after a first start that faults cut short.
    FirstStart,
    /// An operator looks after the list of replicas.
    LookAfterList,
}

/// A run.
pub(crate) struct World {
    options: Options,
    random: Random,
    /// For all that happens to body files, so that runs without any are not changed by it.
    body_random: Random,
    now: u64,
    happenings: Agenda,
    nodes: Vec<Node>,
    network: Network,
    carrier: Carrier,
    workload: Workload,
    workers: Option<Workers>,
    ledger: Ledger,
    list: Operator,
    bodies: Bodies,
    difference: Difference,
    /// When the world next checks whether the bodies have settled.
    next_settle_check: u64,
    /// Whether an accepted loss has taken calls of `Queues` back. The model cannot follow that.
    has_lost_work: bool,
    spy: Spy,
    /// The last datagram of each replica, and what it says.
    last_read: Vec<(Bytes, Option<Datagram>)>,
    story: Option<Story>,
    planted: Option<PlantedBug>,
    views: BTreeMap<ViewNumber, View>,
    /// Whether nothing happens that may change the view.
    calm: bool,
    /// Whether a script decides when replicas stop, and when the faults end.
    is_scripted: bool,
    only_planned_crashes: bool,
    /// How many views there were when all replicas were in one for the first time.
    views_at_first: Option<usize>,
    views_at_watch: usize,
    other_turns: OtherTurns,
    /// When everything was answered and level for the first time after the faults.
    level_at: Option<u64>,
    healed_at: Option<u64>,
    /// How long a sync takes from then on, on the slowest disk that is needed, if that is long.
    slow_sync: u64,
    /// Why nothing that follows can be judged.
    early_end: Option<EarlyEnd>,
    trace: u64,
    probes: Probes,
    /// The last number, where the SEQUENCE that told a replica of it was lost.
    tail_lost: Vec<Option<u64>>,
}

impl World {
    pub(crate) fn new(options: Options, planted: Option<PlantedBug>) -> Self {
        let mut random = Random::new(options.seed);
        let key = cluster_key();
        let nodes = (0..options.replicas)
            .map(|index| Node::new(index, &options, planted, &mut random))
            .collect();
        let mut world = Self {
            network: Network::new(&options, random.fork()),
            carrier: Carrier::new(&options, &key),
            workload: Workload::new(&options, random.fork()),
            workers: (options.pushes > 0).then(|| {
                Workers::new(options.seed, options.replicas, options.pushes, options.backlog)
                    .with_jobs(options.jobs.is_some())
                    .with_group_rates(options.group_rates)
                    .with_flows(options.flows.then(|| Flows::new(&options)))
                    .avoiding_life_cycle(options.life_cycle == LifeCycle::Avoided)
                    .with_snoozes(options.snoozes)
                    .with_sqs(options.sqs.then(|| Sqs::new(options.seed, options.jobs.is_some())))
            }),
            ledger: Ledger::new(options.first_replicas()),
            list: Operator::new(options.seed),
            bodies: Bodies::new(options.limits),
            difference: Difference::default(),
            next_settle_check: 0,
            has_lost_work: false,
            body_random: Random::new(options.seed ^ 0x626f_6469_6573_0000),
            spy: Spy::new(&key, options.replicas, Bounds::of(&options)),
            last_read: vec![(Bytes::new(), None); options.replicas],
            story: None,
            planted,
            views: BTreeMap::new(),
            calm: options.is_calm(),
            is_scripted: false,
            only_planned_crashes: false,
            views_at_first: None,
            views_at_watch: 0,
            other_turns: OtherTurns::default(),
            level_at: None,
            random,
            now: 0,
            happenings: Agenda::default(),
            nodes,
            healed_at: None,
            slow_sync: 0,
            early_end: None,
            trace: 0,
            probes: Probes::of_worlds(),
            tail_lost: vec![None; options.replicas],
            options,
        };
        for node in 0..world.options.first_replicas() {
            let at = world.random.below(100 * MILLISECOND);
            world.schedule(at, Happening::Restart { node });
        }
        for caller in 0..world.options.clients * world.options.pipeline {
            world.schedule(CALLS_FROM, Happening::Invoke { caller });
        }
        for actor in 0..world.workers.as_ref().map_or(0, Workers::count) {
            world.schedule(CALLS_FROM, Happening::Work { actor });
        }
        for (at, node, fault) in world.options.faults.clone() {
            world.schedule(at, Happening::Fault { node, fault });
        }
        if world.options.changes_from.is_some() {
            world.schedule(CALLS_FROM, Happening::LookAfterList);
        }
        world.schedule(world.options.faults_until(), Happening::Heal);
        world
    }

    /// Runs until everything is answered and level; panics when a check fails.
    pub(crate) fn run(mut self) -> Report {
        loop {
            self.step();
            if self.early_end.is_some() {
                return self.report();
            }
            let pushes = |workers: &Workers| workers.keep_faults_going();
            if self.workload.left == 0 && !self.workers.as_ref().is_some_and(pushes) {
                self.heal();
            }
            if let Some(level_at) = self.level_at {
                let (from, until) = self.watched();
                if self.now <= level_at + from {
                    self.views_at_watch = self.views.len();
                }
                if self.now > level_at + until {
                    break;
                }
            } else if let Some(healed_at) = self.healed_at {
                // Before the first call of `Queues`, every replica must have said that it knows them. A permanently broken one
                // may never have.
                let cannot = |workers: &Workers| !workers.began && !self.options.broken.is_empty();
                let worked = |workers: &Workers| workers.rest() || cannot(workers);
                let worked = self.workers.as_ref().is_none_or(worked);
                if self.workload.waiting == 0
                    && worked
                    && self.is_level()
                    && self.addresses_are_settled()
                    && self.has_raised()
                    && self.has_no_open_calls()
                    && self.bodies_are_settled()
                    && self.timers_are_settled()
                    && self.comparisons_are_settled()
                {
                    self.level_at = Some(self.now);
                    self.views_at_watch = self.views.len();
                }
                assert!(
                    self.now < healed_at + self.recovery(),
                    "{} calls wait {} ms after the faults have gone; {}",
                    self.workload.waiting,
                    (self.now - healed_at) / MILLISECOND,
                    self.describe()
                );
            }
        }
        // Even a calm run can have a replica that wakes slowly, or whose datagrams are held up.
        let is_even = self.other_turns.last().is_none();
        if let Some(views) = self.views_at_first.filter(|_| self.calm && is_even) {
            assert_eq!(self.views.len(), views, "the view changes though nothing calls for it");
        }
        let followed = self.views.len() - self.views_at_watch;
        let few = if self.is_tried_again() { VIEWS_BESIDE_TRIED } else { VIEWS_BESIDE_BROKEN };
        let few = few + self.check_turns_settle();
        assert!(
            followed <= few || !self.is_watched_for_long() && !self.options.broken.is_empty(),
            "{followed} views followed once all was level beside {:?}",
            self.options.broken
        );
        // With slow disks, a change of view costs more than it gains.
        let quick = self.options.sync.iter().all(|(_, most)| *most <= 10 * MILLISECOND);
        if quick && self.is_watched_for_long() {
            self.check_stutterers_take_no_turns();
        }
        if self.calm {
            let executed = |call: &&Call| matches!(call.outcome, Outcome::Executed { .. });
            let took = |call: &Call| call.returned - call.invoked;
            let longest = self.workload.calls.iter().filter(executed).map(took).max().unwrap_or(0);
            assert!(
                longest <= CALM_ANSWER,
                "a call took {} ms though nothing is amiss",
                longest / MILLISECOND
            );
        }
        (0..self.nodes.len()).for_each(|index| self.check_no_false_alarm(index));
        self.check_bodies_at_end();
        if self.has_lost_work {
            return self.report();
        }
        let work = self.workers.as_ref().map_or(&[][..], |workers| &workers.calls);
        let seen = check_answers(&self.workload.calls, work, &self.ledger, &self.options);
        seen.into_iter().for_each(|(name, count)| self.probes.add(name, count));
        self.report()
    }

    /// How long all may take to be level once the faults have gone.
    fn recovery(&self) -> u64 {
        let hung = self.options.broken.iter().any(|(_, broken)| matches!(broken, Broken::Hung));
        let found_out = if hung { FOUND_TO_HANG } else { 0 };
        let slow = if self.slow_sync > 0 { SLOW_RECOVERY } else { 0 };
        // Leases end by themselves, and so do delays, which double with each attempt.
        let worked = if self.options.pushes > 0 { 300 * SECOND } else { 0 };
        // Machines join, and two views follow.
        let rounds = if self.options.changes_from.is_some() { 2 } else { 1 };
        // One comparison is in progress, one finds a difference, and one follows the repair.
        let hashed = 3 * self.options.hashing.unwrap_or(0);
        hashed + rounds * (RECOVERY + SYNCS_TO_RECOVER * self.slow_sync) + found_out + slow + worked
    }

    /// How long after that the replicas must be quiet.
    fn quiet_after(&self) -> u64 {
        QUIET_AFTER + 2 * self.slow_sync
    }

    /// Whether the run lasts long enough to show that a permanently broken replica causes no endless view changes. That takes a
    /// seventh of all steps, so most seeds of hunts skip it.
    fn is_watched_for_long(&self) -> bool {
        !self.options.broken.is_empty()
            && (!self.options.short || self.options.seed.is_multiple_of(4))
    }

    /// When the watch begins and ends, once all replicas are level.
    fn watched(&self) -> (u64, u64) {
        let quiet = 2 * self.quiet_after();
        match self.is_watched_for_long() {
            // These runs are so short that the watch would take much of their time.
            false if self.options.flows && !self.options.seed.is_multiple_of(4) => (0, 0),
            false => (0, quiet),
            true if self.is_tried_again() => (DOUBLED_AFTER, DOUBLED_AFTER + WATCHED_BESIDE_TRIED),
            true => (0, quiet.max(WATCHED_BESIDE_BROKEN)),
        }
    }

    /// Whether a permanently broken replica seems healthy to the others until it is a member.
    fn is_tried_again(&self) -> bool {
        let seems_whole = |broken: &Broken| {
            matches!(
                broken,
                Broken::Slow
                    | Broken::Hung
                    | Broken::Unteachable
                    | Broken::Withholds
                    | Broken::Stutters { .. }
            )
        };
        self.options.broken.iter().any(|(_, broken)| seems_whole(broken))
    }

    /// How long a sync takes on the slowest disk that is needed, if that is long. If all disks are needed, any counts.
    fn slowest_sync(&self, all_are_needed: bool) -> u64 {
        let whole = self.whole();
        let needed = (0..self.options.replicas)
            .filter(|node| all_are_needed || whole.contains(node))
            .map(|node| self.options.sync[node].1);
        needed.max().filter(|takes| *takes > ORDINARY_SYNC).unwrap_or(0)
    }

    /// Runs the next step: an arrival or a fault, or else the turn of a replica that is due.
    fn step(&mut self) {
        let due = self.nodes.iter().enumerate().map(|(index, node)| (node.wake_at, index)).min();
        let (wake_at, index) = due.expect("there are replicas");
        match self.happenings.next_at() {
            Some(at) if at <= wake_at => {
                let happening = self.happenings.pop();
                self.now = at;
                LOG_TIME.set(at);
                self.take(happening);
            }
            _ => {
                assert_ne!(wake_at, u64::MAX, "something always happens");
                self.now = wake_at;
                LOG_TIME.set(wake_at);
                self.run_node(index);
            }
        }
    }

    /// When the next thing happens.
    fn next_at(&self) -> u64 {
        let due = self.nodes.iter().map(|node| node.wake_at).min().unwrap_or(u64::MAX);
        self.happenings.next_at().map_or(due, |at| at.min(due))
    }

    fn take(&mut self, happening: Happening) {
        match happening {
            Happening::Arrive { node, from, bytes, genuine, warns } => {
                self.note(&[1, node as u64, bytes.len() as u64]);
                if let Some(said) = genuine {
                    self.nodes[node].unwarned.take_if(|_| warns);
                    self.nodes[node].heard[from].add(said);
                    let seal = bytes.last_chunk().expect("a datagram has a seal");
                    self.nodes[node].genuine.insert(u64::from_le_bytes(*seal));
                }
                if self.nodes[node].replica.is_some() {
                    self.nodes[node].inbox.push(Event::Datagram { from: address(from), bytes });
                    self.wake_soon(node);
                }
            }
            Happening::Synced { node, incarnation, .. }
                if self.nodes[node].hangs && self.nodes[node].incarnation.0 == incarnation =>
            {
                // As long as it hangs.
                self.schedule(self.now + RETRY, happening);
            }
            Happening::Synced { node, incarnation, through } => {
                if self.nodes[node].replica.is_some()
                    && self.nodes[node].incarnation.0 == incarnation
                {
                    self.note(&[2, node as u64, through as u64]);
                    self.nodes[node].syncing = false;
                    if let Some(synced) = self.make_durable(node, through) {
                        self.nodes[node].inbox.push(synced);
                        self.sync(node);
                    }
                    self.wake_soon(node);
                }
            }
            Happening::Snapshot { node, incarnation, .. }
                if self.nodes[node].hangs && self.nodes[node].incarnation.0 == incarnation =>
            {
                self.schedule(self.now + RETRY, happening);
            }
            Happening::Snapshot { node, incarnation, below } => {
                self.make_snapshot(node, incarnation, below)
            }
            Happening::Read { node, incarnation, event } => {
                if self.nodes[node].replica.is_some()
                    && self.nodes[node].incarnation.0 == incarnation
                {
                    self.nodes[node].inbox.push(event);
                    self.wake_soon(node);
                }
            }
            Happening::TakeOver { node, incarnation, state } => {
                self.take_over(node, incarnation, *state)
            }
            Happening::Hashed { node, incarnation, hash, took } => {
                self.hashed(node, incarnation, hash, took)
            }
            Happening::Chore { node, incarnation, chore } => {
                self.do_chore(node, incarnation, chore)
            }
            Happening::Retry { node, incarnation } => {
                if self.nodes[node].replica.is_some()
                    && self.nodes[node].incarnation.0 == incarnation
                {
                    self.nodes[node].syncing = false;
                    self.sync(node);
                }
            }
            Happening::Refused { node, by } => {
                self.note(&[9, node as u64, by.0.into()]);
                self.nodes[node].inbox.push(Event::Refused(by));
                self.wake_soon(node);
            }
            Happening::Fault { node, fault: fault @ Fault::DiskSlows { .. } } => {
                self.fault(node, fault)
            }
            Happening::Fault { node, fault } => self.fault(self.in_use(node), fault),
            Happening::Invoke { caller } => self.invoke(caller),
            Happening::Again { call, again } => self.ask_again(call, again),
            Happening::Work { actor } => self.work(actor),
            // A story has its own end, and so has a script.
            Happening::Heal if self.story.is_some() || self.is_scripted => {}
            Happening::Heal => self.heal(),
            Happening::Restart { node } => self.start(node),
            Happening::Operator { tries, again } => self.operate(tries, again),
            Happening::FirstStart => self.help_first_start(),
            Happening::LookAfterList => self.look_after_list(),
            Happening::Told { node, call } => self.told(node, call),
            Happening::Script { told } => self.scripted(told),
        }
    }

    /// The machines of the list that are not permanently broken.
    fn whole(&self) -> Vec<usize> {
        let broken = |node: &usize| self.options.broken.iter().any(|(broken, _)| broken == node);
        self.wanted_machines().into_iter().filter(|node| !broken(node)).collect()
    }

    /// Whether all healthy replicas are members, and have delivered everything.
    fn is_level(&self) -> bool {
        self.list.seen.in_force
            && self.whole().into_iter().all(|node| {
                let node = &self.nodes[node];
                node.delivered == self.ledger.last()
                    && node.replica.as_ref().is_some_and(|replica| replica.view().is_some())
            })
    }

    /// Whether no replica still works on a call, even one whose caller has gone.
    fn has_no_open_calls(&self) -> bool {
        let is_idle = |index: usize| {
            self.nodes[index].replica.as_ref().is_none_or(|it| it.service().open_calls() == 0)
        };
        self.whole().into_iter().all(is_idle)
    }

    /// Whether the level of operations has risen and the memory is told, if they can be. That takes entries of their own, once
    /// all replicas are members.
    fn has_raised(&self) -> bool {
        if !self.options.opens || !self.options.broken.is_empty() {
            return true;
        }
        let mut memories =
            Vec::from_iter(self.whole().into_iter().map(|at| self.options.keeping.memory[at]));
        memories.sort_unstable();
        let of_majority = Some(memories[memories.len() / 2]);
        let mut replicas = self.whole().into_iter().flat_map(|at| &self.nodes[at].replica);
        let is_held = self.whole().into_iter().any(|at| self.nodes[at].holds_upgrade);
        self.levels().all(|level| level >= if is_held { Level::PREVIOUS } else { Level::HIGHEST })
            && replicas.all(|replica| replica.service().queues().memory_limit() == of_majority)
    }

    /// Runs until a condition holds, which must take no longer than `most`.
    fn step_within(&mut self, most: u64, what: &str, done: impl Fn(&Self) -> bool) {
        let limit = self.now + most;
        while !done(self) {
            assert!(self.now < limit, "it takes too long until {what}; {}", self.describe());
            self.step();
        }
    }

    fn wake_soon(&mut self, index: usize) {
        let (least, most) = self.options.wake[index];
        let at = self.now + self.random.between(least, most);
        self.wake(index, at);
    }

    fn wake(&mut self, index: usize, at: u64) {
        let wake_at = &mut self.nodes[index].wake_at;
        *wake_at = at.min(*wake_at);
    }

    fn schedule(&mut self, at: u64, happening: Happening) {
        self.happenings.push(at, happening);
    }
}
