//! The long bodies that the agreed order has, and which of them a disk really holds.

use std::collections::{BTreeMap, BTreeSet};

use ftqueue::testing::work::Content;
use ftqueue::testing::{
    BodyFiles, Command, Disk as _, Entry, Limits, Record, Replay as _, Salvage as _, Seq, Snapshot,
    Storage, Stub,
};

use super::answers::operations;
use crate::disk::SimDisk;

/// What must be kept, and what injected damage excuses.
pub(crate) struct Bodies {
    limits: Limits,
    /// The state that results from the agreed order. It has no files, so it keeps all live bodies.
    state: Snapshot,
    /// All that were ever live in it.
    seen: BTreeSet<Stub>,
    /// What producers have sent, by the stub that it would have with number 0.
    pushed: BTreeMap<Stub, Content>,
    /// For each body, the replicas that count as holding it although a fault took it from them.
    excused: BTreeMap<Stub, BTreeSet<usize>>,
}

impl Bodies {
    pub(crate) fn new(limits: Limits) -> Self {
        let state = Snapshot::new(limits, None);
        Self {
            limits,
            state,
            seen: BTreeSet::new(),
            pushed: BTreeMap::new(),
            excused: BTreeMap::new(),
        }
    }

    /// Goes on to the end of the agreed order.
    pub(crate) fn follow(&mut self, entries: &[Entry]) {
        for entry in &entries[self.state.delivered_through().0 as usize..] {
            let before = self.state.state().queues().bodies().last();
            self.state.record(Record::Append(entry.clone()));
            self.state.record(Record::Delivered(entry.seq));
            let bodies = self.state.state().queues().bodies();
            if bodies.last() > before {
                let stubs = bodies.all_loose().map(|(stub, _)| stub);
                self.seen.extend(stubs.filter(|stub| stub.number > before));
            }
        }
    }

    /// The bodies whose items have not left.
    pub(crate) fn live(&self) -> Vec<Stub> {
        self.state.state().queues().bodies().all_loose().map(|(stub, _)| stub).collect()
    }

    /// Whether a body's item has left.
    pub(crate) fn is_garbage(&self, stub: Stub) -> bool {
        self.state.state().queues().bodies().is_garbage(stub.number)
    }

    /// The bytes of the bodies of lost entries whose numbers were not given out again. No sweep can take them yet (B4).
    pub(crate) fn bytes_ahead(&self) -> u64 {
        let last = self.state.state().queues().bodies().last();
        self.seen.iter().filter(|stub| stub.number > last).map(|stub| u64::from(stub.length)).sum()
    }

    /// All that were ever live.
    pub(crate) fn all(&self) -> Vec<Stub> {
        self.seen.iter().copied().collect()
    }

    /// A producer sends these items.
    pub(crate) fn note_pushed<'a>(&mut self, items: impl Iterator<Item = &'a Content>) {
        self.pushed.extend(items.map(|item| (Stub::of(0, &item.shared()), item.clone())));
    }

    /// A worker sends these results. Each is stored with the name of its child's queue.
    pub(crate) fn note_results<'a>(&mut self, results: impl Iterator<Item = &'a Content>) {
        for result in results {
            let named = |queue| Content::new(0, vec![("queue", queue)], result.body());
            self.note_pushed(crate::flows::QUEUES.map(named).iter());
        }
    }

    /// What was pushed for a stub. Only its push time can be another, which a replica has put into the agreed order.
    pub(crate) fn content(&mut self, stub: Stub, entries: &[Entry]) -> &Content {
        let key = Stub { number: 0, ..stub };
        if !self.pushed.contains_key(&key) {
            let stamped = operations(entries).find_map(|(_, operation)| {
                let Command::Job(work) = operation.command else { return None };
                work.items().find(|item| Stub::of(0, &item.shared()) == key).cloned()
            });
            let is_pushed = |new: &Content| {
                let mut all = self.pushed.values().filter(|it| it.body() == new.body());
                all.any(|it| (it.options(), it.headers()) == (new.options(), new.headers()))
            };
            let stamped = stamped.filter(is_pushed);
            self.pushed.insert(key, stamped.unwrap_or_else(|| panic!("nobody pushed {stub:?}")));
        }
        &self.pushed[&key]
    }

    /// A fault took these bodies from a replica.
    pub(crate) fn excuse(&mut self, node: usize, stubs: impl IntoIterator<Item = Stub>) {
        for stub in stubs {
            self.excused.entry(stub).or_default().insert(node);
        }
    }

    /// A replica has recovered its lost disk. It could not fetch what faults took from the others.
    pub(crate) fn excuse_recovered(&mut self, node: usize) {
        for nodes in self.excused.values_mut() {
            nodes.insert(node);
        }
    }

    /// An operator has accepted a loss, and only these entries are left. Nothing is promised of the bodies so far.
    pub(crate) fn accept_loss(&mut self, replicas: usize, left: &[Entry]) {
        self.state = Snapshot::new(self.limits, None);
        self.follow(left);
        (0..replicas).for_each(|node| self.excuse(node, self.all()));
    }

    pub(crate) fn is_excused(&self, node: usize, stub: Stub) -> bool {
        self.excused.get(&stub).is_some_and(|nodes| nodes.contains(&node))
    }

    /// Whether a fault took a body from any replica.
    pub(crate) fn was_harmed(&self, stub: Stub) -> bool {
        self.excused.contains_key(&stub)
    }

    /// Whether a fault took any body.
    pub(crate) fn any_was_harmed(&self) -> bool {
        !self.excused.is_empty()
    }
}

/// Which of these bodies a start would not find in a disk's body files. It changes the disk as a start does.
fn in_no_file(disk: &SimDisk, stubs: &[Stub]) -> Vec<Stub> {
    let mut folder = disk.bodies();
    let files = BodyFiles::open(&mut folder).expect("the disk works");
    let read = files.read(&folder, stubs).expect("the disk works");
    let lacks = |(stub, body): (&Stub, Option<bytes::Bytes>)| {
        body.is_none_or(|body| !stub.matches(&body)).then_some(*stub)
    };
    stubs.iter().zip(read).filter_map(lacks).collect()
}

/// Which of these bodies a file lost to damage. Another file may still have one, but a running replica knows only one location
/// for each body.
pub(crate) fn harmed_between(before: &SimDisk, after: &SimDisk, stubs: &[Stub]) -> Vec<Stub> {
    let names = before.bodies().list().expect("the disk works");
    let not_in = |disk: &SimDisk, name: &String| {
        let alone = disk.durable();
        for other in names.iter().filter(|other| *other != name) {
            // The damage may have taken it.
            alone.bodies().remove(other).ok();
        }
        in_no_file(&alone, stubs)
    };
    let may_differ = |name: &&String| match (before.bodies().read(name), after.bodies().read(name))
    {
        (Ok(before), Ok(after)) => before != after,
        _ => true,
    };
    let harmed = |name| {
        let never_had = not_in(before, name);
        not_in(after, name).into_iter().filter(move |stub| !never_had.contains(stub))
    };
    names.iter().filter(may_differ).flat_map(harmed).collect()
}

/// Which of these live bodies the worst crash would leave neither in the files nor in the log of a replica's disk. Also returns
/// the last body that the log has reached. `entries` is the length of the agreed order.
pub(crate) fn on_no_disk(
    (node, disk): (usize, &SimDisk),
    limits: Limits,
    entries: u64,
    stubs: &[Stub],
) -> (Vec<Stub>, u64) {
    let disk = disk.durable();
    let mut lacking = in_no_file(&disk, stubs);
    if lacking.is_empty() {
        return (lacking, u64::MAX);
    }
    let mut state = Snapshot::new(limits, None);
    if let Err(error) = Storage::open(disk, node as u64, 1 << 20, &mut state) {
        panic!("r{node} could not start after a power cut: {error}");
    }
    if state.delivered_through().0 > entries {
        // It crashed in the turn in which it delivered more, so the world does not know of these acks yet.
        lacking.retain(|stub| !state.state().queues().bodies().is_garbage(stub.number));
    }
    // After each entry: the next one may be an ack that was never committed.
    for through in state.delivered_through().0..=state.end().1.0 {
        state.record(Record::Delivered(Seq(through)));
        lacking.retain(|stub| state.state().queues().bodies().loose(*stub).is_none());
    }
    (lacking, state.state().queues().bodies().last())
}
