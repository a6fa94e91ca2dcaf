//! The whole state, and what keeps its parts in step. It has no operation of callers.
//!
//! ```text
//! mod      its parts; how queues are found, made and deleted
//! totals   the one way to change a queue, and the sums that follow from it
//! budget   how much memory it takes, and the way to `admission`
//! numbers  leases and ids are never given out twice
//! bodies   which long bodies its items have
//! freeing  the memory of deleted queues
//! watch    what happened, for the journal and the monitor
//! ```
//!
//! `invariants` says what holds between two operations.

mod bodies;
mod budget;
mod freeing;
mod invariants;
mod numbers;
pub(super) mod totals;
mod watch;

use std::sync::Arc;

use self::totals::Tally;
use super::admission::Budget;
use super::bodies::Bodies;
use super::digest::Digest;
use super::events::activity::{ItemEvents, Noted};
use super::events::recorder::Recorder;
use super::items::leases::Leases;
use super::items::life::news::News;
use super::items::slots::Taken;
use super::items::{Now, StoredQueue};
use super::limits::Limits;
use super::requests::Requests;
use super::size::Size;
use super::tables::agenda::Agenda;
use super::tables::holdings::Holdings;
use super::tables::overdrafts::Overdrafts;
use super::tables::queues::QueueTable;
use super::tables::quotas::Quotas;
use super::tables::rankings::{Ranking, Rankings};
use super::tables::schedules::Schedules;
use super::tables::subscriptions::Subscriptions;
use super::tables::tries::Tries;
use super::tables::untold::Untold;
use super::tables::uploads::Uploads;
use crate::core::jobs::queue::frozen::implies_level;
use crate::core::jobs::tree::Tree;
use crate::core::planted::PlantedBug;
use crate::model::codec::Malformed;
use crate::model::operation::work::Link;
use crate::model::operation::{Name, Operation, QueueId, Rejection, RequestName, integer};
use crate::model::types::{Level, Member, ViewNumber};

/// All queues, how many calls were executed on them, and what named ones were answered.
#[derive(Debug)]
pub struct Queues {
    pub(super) limits: Limits,
    /// The sequence of the last executed call; 0 before the first.
    pub(super) sequence: u64,
    /// The id of the queue made last; 0 before the first. Ids rise and are never used again.
    pub(super) last_id: QueueId,
    /// How many items there are in all queues together, the memory of their records, and what they count for.
    pub(super) items: u64,
    pub(super) records: u64,
    pub(super) size: Size,
    pub(super) budget: Budget,
    pub(super) bodies: Bodies,
    pub(super) queues: QueueTable,
    /// The queue of each name: the inverse of `StoredQueue::name`. Those that are labels, and the others.
    pub(super) labels: Tree<i64, QueueId>,
    pub(super) names: Tree<Arc<str>, QueueId>,

    /// The replicated clock, in seconds. It stands still while nothing waits for a tick.
    pub(super) clock: u64,
    /// The number of the last hand-out.
    pub(super) last_lease: u64,
    /// The leases up to this one were given out before the cluster was restored; 0 if it never was.
    pub(super) restored_lease: u64,
    /// See [`Self::cluster_id`].
    pub(super) cluster_id: u64,
    /// The leases of a deleted queue go in steps.
    pub(super) leases: Leases,
    /// The next tick that each queue waits for, its next time of the calendar, and when `max_age` removes its next item.
    pub(super) due: Ranking,
    pub(super) timers: Ranking,
    pub(super) removals: Ranking,
    /// The tick of each queue's next cleaning, which `due` leaves out.
    pub(super) cleanings: Ranking,
    /// The queues with dead letters that wait for memory, all with the number 0.
    pub(super) letters: Ranking,
    pub(super) rankings: Rankings,
    pub(super) holdings: Holdings,
    pub(super) overdrafts: Overdrafts,
    pub(super) quotas: Quotas,
    pub(super) schedules: Schedules,
    pub(super) subscriptions: Subscriptions,
    pub(super) untold: Untold,
    pub(super) agenda: Agenda,
    /// What changes mean for other jobs, until that is on the agenda. Empty between operations.
    pub(super) news: Vec<(QueueId, News)>,
    /// The items of a new queue have ids from here on: no deleted queue had these. And those of any queue, from here on:
    /// the cluster that a backup is of may have given out all below since.
    pub(super) first_id: u64,
    pub(super) least_id: u64,

    /// The highest level that was executed: replicas that do not know it cannot take part any more.
    pub(super) level: Level,
    /// Whether a call of `Queues` was ever executed: from then on callers see items' ids.
    pub(super) has_worked: bool,
    /// The round of the view of what was delivered last. No part of the state: the log has it.
    pub(super) round: u64,

    /// Operations that are longer than a message, in pieces.
    pub(super) uploads: Uploads,
    pub(super) unreadable: Option<Malformed>,
    /// Deleted queues whose memory is given back in steps. No part of the state.
    pub(super) deleted: QueueTable,
    /// See [`Self::steps`]. No part of the state.
    pub(super) steps: u64,
    /// The queues that may have more to hand out than before, for whoever asks. No part of the state.
    pub(super) woken: Option<Vec<QueueId>>,
    /// What happened to items, until somebody asks. No part of the state.
    pub(super) events: ItemEvents,
    /// The same by queue, once the monitor has asked. No part of the state.
    pub(super) noted: Option<Noted>,
    /// The same item by item, once the journal has asked. No part of the state.
    pub(super) recorder: Recorder,
    /// The slots of rates that the last call took. No part of the state.
    pub(super) taken: Vec<Taken>,
    /// The queue whose rate has changed, until somebody asks. No part of the state.
    pub(super) new_rate: Option<QueueId>,
    /// No part of the state.
    pub(super) tries: Tries,
    /// How many of all items are ready, leased, delayed and dead.
    pub(super) by_state: [u64; 4],

    /// How many queues, items, clients and uploads there are to be, while the state is read from parts.
    pub(super) announced: [u64; 4],
    pub(super) requests: Requests,
    pub(super) planted: Option<PlantedBug>,
}

impl Queues {
    /// No queues; no operation executed yet.
    pub fn new(limits: Limits) -> Self {
        Self {
            limits,
            sequence: 0,
            last_id: 0,
            items: 0,
            records: 0,
            size: Size::default(),
            budget: Budget::default(),
            bodies: Bodies::default(),
            queues: QueueTable::default(),
            labels: Tree::default(),
            names: Tree::default(),
            clock: 0,
            last_lease: 0,
            restored_lease: 0,
            cluster_id: 0,
            leases: Leases::default(),
            due: Ranking::default(),
            timers: Ranking::default(),
            removals: Ranking::default(),
            cleanings: Ranking::default(),
            letters: Ranking::default(),
            rankings: Rankings::default(),
            holdings: Holdings::default(),
            overdrafts: Overdrafts::default(),
            quotas: Quotas::default(),
            schedules: Schedules::default(),
            subscriptions: Subscriptions::default(),
            untold: Untold::default(),
            agenda: Agenda::default(),
            news: Vec::new(),
            first_id: 1,
            least_id: 1,
            level: Level::V0_1,
            has_worked: false,
            round: 0,
            uploads: Uploads::default(),
            unreadable: None,
            deleted: QueueTable::default(),
            steps: 0,
            woken: None,
            events: ItemEvents::default(),
            noted: None,
            recorder: Recorder::default(),
            taken: Vec::new(),
            new_rate: None,
            tries: Tries::default(),
            by_state: [0; 4],
            announced: [0; 4],
            requests: Requests::new(limits),
            planted: None,
        }
    }

    /// A second state that goes on from here. The two share their memory until either changes a part of it.
    ///
    /// Calls wait for this. So each table that can grow must be a `Tree` or a packed `Table`, whose clones copy no entries.
    pub fn fork(&self) -> Self {
        Self {
            bodies: self.bodies.fork(),
            queues: self.queues.clone(),
            labels: self.labels.clone(),
            names: self.names.clone(),
            leases: self.leases.clone(),
            due: self.due.clone(),
            timers: self.timers.clone(),
            removals: self.removals.clone(),
            cleanings: self.cleanings.clone(),
            letters: self.letters.clone(),
            rankings: self.rankings.clone(),
            holdings: self.holdings.clone(),
            overdrafts: self.overdrafts.clone(),
            quotas: self.quotas.clone(),
            schedules: self.schedules.clone(),
            subscriptions: self.subscriptions.clone(),
            untold: self.untold.clone(),
            agenda: self.agenda.clone(),
            news: Vec::new(),
            uploads: self.uploads.clone(),
            deleted: self.deleted.clone(),
            requests: self.requests.clone(),
            woken: None,
            noted: None,
            recorder: Recorder::default(),
            taken: Vec::new(),
            new_rate: None,
            tries: Tries::default(),
            ..*self
        }
    }

    /// Plants a bug, if it is one of the state machine's.
    pub fn plant(&mut self, bug: Option<PlantedBug>) {
        (self.planted, self.bodies.planted) = (bug, bug);
        self.requests.plant(bug);
    }

    /// Changes the state in a way that no response shows, unless there are schedules.
    #[cfg(feature = "planted-bugs")]
    pub(crate) fn plant_difference(&mut self) {
        self.schedules.last_version += 1;
    }

    /// Why an operation that came in pieces cannot be read, if there was one: this state lacks what the others execute.
    pub(crate) fn unreadable(&self) -> Option<Malformed> {
        self.unreadable
    }

    /// A view begins with these members: what others had begun to send never becomes whole.
    pub fn begin_view(&mut self, view: ViewNumber, members: &[Member]) {
        self.uploads.keep_only(members);
        self.enter_view(view);
    }

    /// Says in an operation, when it is asked, whether its client is known by now: so that it can be told, when it comes late,
    /// whether it was executed and forgotten meanwhile.
    pub fn mark(&self, operation: &mut Operation) {
        let begins = |name: &RequestName| name.number == 1 && !self.requests.knows(&name.client);
        let begins = operation.request.as_ref().is_some_and(begins);
        operation.set_unknown_at(if begins { self.sequence } else { 0 });
    }

    /// The first call of `Queues` is executed: from here on callers see items' ids. Snapshots of format 2 have none, so
    /// replicas that began with different ones would number the same integers differently; hence all renumber here.
    pub(super) fn begin_work(&mut self) {
        self.has_worked = true;
        self.level = self.level.max(Level::V0_2);
        self.first_id = 1;
        self.queues.change_all(StoredQueue::renumber);
        self.begin_numbers();
    }

    /// The highest level that was executed.
    pub fn level(&self) -> Level {
        self.level
    }

    pub(super) fn now(&self) -> Now {
        Now { clock: self.clock, level: self.level, is_test: self.is_test() }
    }

    /// See [`Now::is_frozen`].
    pub(crate) fn is_frozen(&self) -> bool {
        self.now().is_frozen()
    }

    /// Whether this is the state of a test server.
    pub(super) fn is_test(&self) -> bool {
        self.recorder.ledger.is_some()
    }

    /// The sequence of the last executed call; 0 before the first.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The latest sequence at which an idempotency key was used that is now forgotten; 0 for none.
    pub(crate) fn keys_forgotten_through(&self) -> u64 {
        self.requests.any_forgotten_through()
    }

    /// How much work was done so far: one step for each operation, and for each item that was changed, listed or freed.
    pub(crate) fn steps(&self) -> u64 {
        self.steps
    }

    /// How many queues there are, and how many items in all of them together.
    pub(crate) fn counts(&self) -> (u64, u64) {
        (self.queues.len() as u64, self.items)
    }

    /// A hash of the whole state: equal at all replicas that executed the same operations. It reads every item.
    ///
    /// Replicas of two releases compare it. So the hash of a state can only change with a new level.
    pub fn digest(&self) -> u64 {
        let mut digest = Digest::new();
        digest.add(self.sequence);
        digest.add(self.last_id.cast_unsigned());
        for (id, queue) in self.queues.iter() {
            digest.add(id.cast_unsigned());
            queue.add_to(&mut digest, self.has_worked);
        }
        digest.add(self.requests.digest());
        let first_id = if self.has_worked { self.first_id - 1 } else { 0 };
        let more = [self.clock, self.last_lease, first_id, self.least_id - 1];
        if self.has_worked || more != [0; 4] || self.uploads.len() > 0 {
            more.into_iter().for_each(|word| digest.add(word));
            self.uploads.add_to(&mut digest);
        }
        if !implies_level(self.level) {
            digest.add(self.level.0.into());
        }
        if let Some(memory) = self.budget.memory {
            [memory, self.bodies.last()].into_iter().for_each(|word| digest.add(word));
        }
        self.room_numbers().into_iter().flatten().for_each(|word| digest.add(word));
        let origin = [self.cluster_id, self.restored_lease];
        origin.into_iter().filter(|word| *word > 0).for_each(|word| digest.add(word));
        self.schedules.add_to(&mut digest);
        self.subscriptions.add_to(&mut digest);
        self.untold.add_to(&mut digest);
        self.agenda.add_to(&mut digest);
        self.quotas.add_to(&mut digest);
        self.overdrafts.add_to(&mut digest);
        digest.finish()
    }

    /// The name and a hash of each queue, to find where two states differ.
    pub(crate) fn digests(&self) -> impl Iterator<Item = (String, u64)> {
        self.queues.iter().map(|(_, queue)| {
            let mut digest = Digest::new();
            queue.add_to(&mut digest, self.has_worked);
            (queue.name.to_string(), digest.finish())
        })
    }

    /// The queue of a name.
    pub(crate) fn find(&self, name: &str) -> Option<QueueId> {
        match integer(name.as_bytes()) {
            Some(label) => self.labels.get(&label).copied(),
            None => self.names.get(name).copied(),
        }
    }

    pub(super) fn id_of(&self, name: &Name) -> Option<QueueId> {
        match name {
            Name::Label(label) => self.labels.get(label).copied(),
            Name::Text(text) => self.names.get(text).copied(),
        }
    }

    pub(super) fn named(&self, name: &Name) -> Option<&StoredQueue> {
        self.queues.get(&self.id_of(name)?)
    }

    pub(super) fn named_queue(&self, name: &str) -> Result<(QueueId, &StoredQueue), Rejection> {
        let found = self.find(name).and_then(|id| Some((id, self.queues.get(&id)?)));
        found.ok_or(Rejection::NameNotFound)
    }

    /// The queue of a name, made if there is none.
    pub(super) fn find_or_make(&mut self, name: Name) -> Result<QueueId, Rejection> {
        if let Some(id) = self.id_of(&name) {
            return Ok(id);
        }
        self.admission().admit_queue(&name.to_string(), Size::default())?;
        Ok(self.make(name))
    }

    /// Makes a queue that was admitted.
    pub(super) fn make(&mut self, name: Name) -> QueueId {
        self.last_id += 1;
        self.enter(self.last_id, &name);
        let queue = StoredQueue::new(name, self.first_id.max(self.least_id));
        self.settle((self.last_id, &queue.name), Tally::default(), Tally::of(&queue));
        self.queues.insert(self.last_id, queue);
        self.last_id
    }

    /// Notes a queue's name. False where another one has it.
    pub(super) fn enter(&mut self, id: QueueId, name: &Name) -> bool {
        match name {
            Name::Label(label) => self.labels.insert(*label, id).is_none(),
            Name::Text(text) => self.names.insert(Arc::clone(text), id).is_none(),
        }
    }

    /// Deletes a queue with all that is in it. False where there is none.
    pub(super) fn delete(&mut self, id: QueueId) -> bool {
        let Some(queue) = self.queues.remove(&id) else {
            return false;
        };
        let named = match &queue.name {
            Name::Label(label) => self.labels.remove(label),
            Name::Text(text) => self.names.remove(text),
        };
        assert_eq!(named, Some(id), "{} named another queue", queue.name);
        // Its items count as steps only when they are freed.
        let steps = self.steps;
        self.settle((id, &queue.name), Tally::of(&queue), Tally::default());
        let rules = self.change_rules(&queue.name, |schedules, subscriptions| {
            schedules.remove_all_of(id) + subscriptions.remove_all_of(id)
        });
        self.steps = steps + rules;
        self.first_id = self.first_id.max(queue.ready().next_id());
        self.untold.add_deleted(id, &queue);
        if queue.flows().is_some_and(|flows| !flows.saved.is_empty()) {
            let parents = Link { queue: id, id: 0 };
            self.agenda.pause_walk(parents, parents);
        }
        self.deleted.insert(id, queue);
        true
    }
}
