//! A real state machine writes into a journal. What searches find is compared with a plain list of all its events.

#![allow(clippy::cast_possible_truncation, reason = "the numbers here are small")]

mod events;
mod gaps;
mod neighbours;
mod times;
mod tracebacks;

use std::collections::BTreeSet;
use std::fs;

use tempfile::TempDir;

use super::*;
use crate::core::jobs::queue::{Limits, Queues, Recording};
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::job_event::{EventKind, QueueTag, events_in};
use crate::model::operation::work::{
    Batch, Content, ItemAction, ItemOptions, JobOp, Publication, ReceiveExtras, Released, Save,
    Selection, SettingChanges, State, StateSet, TopicPattern,
};
use crate::model::operation::{InternalOp, Name, Operation};
use crate::model::types::{Incarnation, Level, Member, ReplicaId};
use crate::net::proto::{JobEvent, JournalGap};
use crate::test_tools::Random;

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };
const QUEUES: [&str; 2] = ["mail", "hooks"];
/// When a test begins, and how far apart its entries are, in milliseconds.
const START: u64 = 1_000_000;
const STEP: u64 = 10;
/// A segment ends after ten entries.
const KEEP: Retention = Retention { time: Duration::from_millis(160 * STEP), size: None };
/// A journal that is told this time finds nothing too old.
const TIMELESS: u64 = 0;
const DISK: u64 = 1 << 30;

type Entry = Vec<Operation>;

/// One replica's state and journal.
struct Rig {
    folder: TempDir,
    settings: Settings,
    recording: Recording,
    /// The journal's size, as it tells the replica. Nothing else is on the disk.
    taken: Arc<AtomicU64>,
    journal: Journal,
    queues: Queues,
    entry: u64,
    stamp: Stamp,
    /// Every event that the state gave, and the id of its queue.
    given: Vec<(QueueId, JobEvent)>,
}

impl Rig {
    fn new(retention: Retention) -> Self {
        let (folder, taken) = (TempDir::new().unwrap(), Arc::default());
        let settings = Settings { retention, has_bodies: true, is_new: false };
        let mut rig = Self {
            journal: open(&folder, settings, &taken),
            recording: Recording { has_bodies: true, most_bytes: usize::MAX },
            queues: Queues::new(Limits::DEFAULT),
            entry: 0,
            stamp: Stamp { time: START, is_late: false },
            given: Vec::new(),
            folder,
            settings,
            taken,
        };
        rig.forget_state();
        rig
    }

    /// The log can be executed again from its beginning.
    fn forget_state(&mut self) {
        (self.queues, self.entry) = (Queues::new(Limits::DEFAULT), 0);
        self.queues.deliver(ORIGIN, &internal(InternalOp::Raise { level: Level::V0_4 }));
        self.given.clear();
        self.drain();
    }

    /// What was not flushed is lost.
    fn reopen(&mut self) {
        self.journal = open(&self.folder, self.settings, &self.taken);
    }

    fn drain(&mut self) {
        self.queues.drain_events(self.recording, self.entry, |covered, bytes, prefixes| {
            self.given.extend(plain_list(bytes, self.stamp));
            self.journal.add(covered, self.stamp, bytes, prefixes);
        });
        self.queues.take_tracebacks().into_iter().for_each(|it| self.journal.add_tracebacks(it));
    }

    /// Executes an entry. `after_each` comes after each operation.
    fn execute(&mut self, entry: &[Operation], mut after_each: impl FnMut(&mut Self)) {
        (self.entry, self.stamp.time) = (self.entry + 1, self.stamp.time + STEP);
        self.queues.begin_entry(self.entry);
        for operation in entry {
            self.queues.deliver(ORIGIN, operation);
            after_each(self);
        }
        self.queues.end_entry();
    }

    /// Executes and drains entries, and flushes after every third.
    fn run(&mut self, entries: &[Entry]) {
        for entry in entries {
            self.execute(entry, |_| {});
            self.drain();
            if self.entry.is_multiple_of(3) {
                self.journal.flush(TIMELESS);
            }
        }
    }

    /// A job of the queue `flows` waits for a child, which is then cancelled.
    fn run_a_flow(&mut self) {
        self.one(internal(InternalOp::Raise { level: Level::V0_5 }));
        self.one(push("flows", &ItemOptions::default()));
        self.one(receive("flows", 1));
        let lease = self.given.last().unwrap().1.lease;
        let items = vec![Content::with_options(START, &keyed("part"), Vec::new(), b"")];
        let children = vec![Batch { queue: "parts".into(), items }];
        let save = Save { lease, version: 1, children, wait: Some(0), ..Save::default() };
        self.one(call(JobOp::Save(save)));
        self.one(change("parts", ItemAction::Cancel, 1));
    }

    fn one(&mut self, operation: Operation) {
        self.run(&[vec![operation]]);
    }

    fn tag(&self, queue: &str) -> QueueTag {
        self.queues.tag_of(&Name::from(queue)).unwrap()
    }

    /// A search for all events of a queue, oldest first.
    fn everything(&self, queue: &str) -> Search {
        Search {
            queue: self.tag(queue),
            name: queue.to_owned(),
            id: None,
            kind: None,
            filter: Filter::default(),
            oldest_first: true,
            with_tracebacks: false,
            token: None,
            most: 1_000,
        }
    }

    /// The events and the gaps of all pages.
    fn pages(&self, mut search: Search) -> (Vec<JobEvent>, Vec<JournalGap>) {
        let (mut events, mut gaps) = (Vec::new(), Vec::new());
        loop {
            let page = self.journal.search(&search, TIMELESS);
            assert!(page.events.len() <= search.most);
            // Durations depend on other events, and have a test of their own.
            let plain = |event| JobEvent { waited_ms: None, ran_ms: None, ..event };
            events.extend(page.events.into_iter().map(plain));
            gaps.extend(page.gaps);
            gaps.dedup();
            if page.next_page_token.is_empty() {
                return (events, gaps);
            }
            let before = search.token.replace(page.next_page_token.parse().unwrap());
            assert_ne!(before, search.token, "the search stands still");
        }
    }

    /// What a search must find if nothing is missing.
    fn expected(&self, search: &Search) -> Vec<JobEvent> {
        let of_queue = self.given.iter().filter(|(queue, _)| *queue == search.queue.id);
        let named = of_queue.map(|(_, it)| JobEvent { queue: search.name.clone(), ..it.clone() });
        let mut events: Vec<_> = named.filter(|event| is_wanted(search, event)).collect();
        if !search.oldest_first {
            events.reverse();
        }
        events
    }

    /// Checks that a search finds only true events, in order, and that a gap has each other one. Gives those others.
    fn missing_of(&self, search: Search) -> Vec<JobEvent> {
        let mut expected = self.expected(&search);
        let (found, gaps) = self.pages(search);
        let mut found = found.into_iter().peekable();
        expected.retain(|event| found.next_if_eq(event).is_none());
        assert_eq!(found.next(), None, "this event is wrong, doubled or out of order");
        for JobEvent { position, .. } in &expected {
            let has =
                |gap: &JournalGap| (&gap.start_position..&gap.end_position).contains(&position);
            assert!(gaps.iter().any(has), "{position} is missing, but the gaps are {gaps:?}");
        }
        expected
    }

    /// The same for all events, in their order.
    fn missing(&self) -> Vec<JobEvent> {
        let mut missing = QUEUES.map(|queue| self.missing_of(self.everything(queue))).concat();
        missing.sort_by(|one, other| one.position.cmp(&other.position));
        missing
    }

    /// How many events are missing. They must be the oldest of their queues.
    fn missing_oldest(&self) -> usize {
        let of_queue = |queue| {
            let missing = self.missing_of(self.everything(queue));
            assert!(self.expected(&self.everything(queue)).starts_with(&missing));
            missing.len()
        };
        QUEUES.map(of_queue).iter().sum()
    }

    fn gaps(&self) -> Vec<JournalGap> {
        self.journal.search(&self.everything("mail"), TIMELESS).gaps
    }

    fn files(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.folder.path().join(FOLDER)).into_iter().flatten();
        BTreeSet::from_iter(entries.map(|entry| entry.unwrap().path())).into_iter().collect()
    }

    fn bytes_on_disk(&self) -> u64 {
        self.files().iter().map(|file| fs::metadata(file).unwrap().len()).sum()
    }
}

fn open(folder: &TempDir, settings: Settings, taken: &Arc<AtomicU64>) -> Journal {
    let used = Arc::clone(taken);
    let look = Box::new(move || (DISK, DISK - used.load(Relaxed)));
    let disk = DiskSpace { look, taken: Arc::clone(taken) };
    Journal::new(folder.path().join(FOLDER), settings, 0, disk)
}

/// The events in drained bytes, without their queues' names.
fn plain_list(bytes: &[u8], stamp: Stamp) -> impl Iterator<Item = (QueueId, JobEvent)> {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    events_in(bytes).map(move |(_, subject, event)| {
        let preview = (!event.preview.is_empty()).then(|| Content::read(event.preview).unwrap());
        let headers = preview.iter().flat_map(Content::headers);
        let plain = JobEvent {
            position: subject.position.to_string(),
            sequence: subject.sequence,
            time_ms: stamp.time,
            late: stamp.is_late,
            kind: event.kind.name().to_owned(),
            queue: String::new(),
            id: event.id,
            state: event.state.map_or("", State::name).to_owned(),
            task: text(event.task),
            group: text(event.group),
            key: text(event.key),
            attempt: event.attempt as u32,
            lease: event.lease,
            waited_ms: None,
            ran_ms: None,
            worker: text(event.worker),
            error: text(event.error),
            headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            body_start: preview.as_ref().map(|content| text(content.body())),
            to_queue: text(event.target.1),
            to_id: event.target.0,
            sender: text(event.sender),
            traceback: String::new(),
        };
        (subject.queue.id, plain)
    })
}

fn is_wanted(Search { id, kind, filter, .. }: &Search, event: &JobEvent) -> bool {
    id.is_none_or(|id| id == event.id)
        && kind.is_none_or(|kind| kind.name() == event.kind)
        && filter.states.single().is_none_or(|state| state.name() == event.state)
        && filter.group.as_deref().is_none_or(|group| group == event.group)
        && filter.key.as_deref().is_none_or(|key| key == event.key)
        && filter.error.as_deref().is_none_or(|part| event.error.contains(part))
        && filter.headers.iter().all(|(name, value)| event.headers.get(name) == Some(value))
        && filter.since.is_none_or(|since| event.time_ms >= since)
        && filter.before.is_none_or(|before| event.time_ms < before)
}

fn call(work: JobOp) -> Operation {
    Operation::new(work, None)
}

fn internal(internal: InternalOp) -> Operation {
    Operation::new(internal, None)
}

fn push(queue: &str, options: &ItemOptions) -> Operation {
    let items = vec![Content::with_options(START, options, Vec::new(), b"body")];
    call(JobOp::Push { queue: queue.into(), items })
}

/// Makes a queue lose what [`publish`] sends.
fn subscribe_without_space(queue: &str) -> [Operation; 2] {
    let changes = SettingChanges { max_bytes: Some(1 << 20), ..SettingChanges::default() };
    let pattern = TopicPattern::new("*").unwrap();
    [
        JobOp::Set { queue: queue.into(), changes, texts: Default::default() },
        JobOp::Subscribe { queue: queue.into(), pattern, lossy: true },
    ]
    .map(call)
}

/// An item that is too long for such a queue.
fn publish(options: &ItemOptions) -> Operation {
    let options = ItemOptions { topic: Some("news".into()), ..options.clone() };
    let items = vec![Content::with_options(START, &options, vec![("to", "a")], &vec![0; 1 << 20])];
    let publications = vec![Publication { topic: "news".into(), items }];
    call(JobOp::Publish { acks: Vec::new(), pushes: Vec::new(), publications })
}

fn receive(queue: &str, most: u32) -> Operation {
    let extras =
        ReceiveExtras { acks: Vec::new(), worker: Some("ann".into()), ..Default::default() };
    call(JobOp::Receive { queues: vec![queue.into()], most, lease: Some(1), extras })
}

fn ack(lease: u64) -> Operation {
    call(JobOp::Ack { leases: vec![lease] })
}

fn release(lease: u64, as_what: Released, error: &str) -> Operation {
    call(JobOp::Release { leases: vec![lease], as_what, error: error.into() })
}

fn change(queue: &str, action: ItemAction, id: u64) -> Operation {
    let selection = Selection { ids: vec![id], states: StateSet::default(), before_lease: 0 };
    call(JobOp::Change { queue: queue.into(), action, selection })
}

fn move_to(to: &str, queue: &str, id: u64) -> Operation {
    call(JobOp::Move {
        queue: queue.into(),
        to: Some(to.into()),
        ids: vec![id],
        time: START,
        is_trusted: true,
        way: Default::default(),
    })
}

fn keyed(key: &str) -> ItemOptions {
    ItemOptions { key: Some(key.into()), ..ItemOptions::default() }
}

fn pick<T: Copy>(random: &mut Random, among: &[T]) -> T {
    among[random.index(among.len())]
}

/// Entries with all that can happen to items. The first one makes the queues.
fn random_log(seed: u64, entries: u64) -> Vec<Entry> {
    let (random, mut rig) = (&mut Random::new(seed), Rig::new(KEEP));
    let mut log = vec![Vec::from(QUEUES.map(|queue| push(queue, &ItemOptions::default())))];
    log[0].extend(subscribe_without_space(QUEUES[1]).into_iter().chain([publish(&keyed("k1"))]));
    for _ in 1..entries {
        rig.execute(log.last().unwrap(), |_| {});
        rig.drain();
        log.push((0..random.below(6)).map(|_| random_operation(random, &rig)).collect());
    }
    log
}

fn random_operation(random: &mut Random, rig: &Rig) -> Operation {
    use ItemAction::{Cancel, Remove, Retry, RetryNow};
    let queue = pick(random, &QUEUES);
    let lease = rig.queues.next_lease().saturating_sub(1 + random.below(4));
    let (_, recent) = &rig.given[rig.given.len() - 1 - random.index(rig.given.len().min(20))];
    match random.below(13) {
        12 => move_to(pick(random, &QUEUES), queue, recent.id),
        0..3 => {
            let items = (0..=random.below(4)).map(|_| random_item(random, rig.stamp.time));
            call(JobOp::Push { queue: queue.into(), items: items.collect() })
        }
        3..6 => receive(queue, 1 + random.below(4) as u32),
        6 => ack(lease),
        7 | 8 => {
            let ways = [Released::Failed(None), Released::Untried(0), Released::Dead];
            release(lease, pick(random, &ways), pick(random, &["HTTP 503", "HTTP 404", ""]))
        }
        9 => change(queue, pick(random, &[Cancel, Remove, Retry, RetryNow]), recent.id),
        10 => internal(InternalOp::Tick { from: rig.queues.clock() }),
        _ => internal(InternalOp::Due { now: rig.stamp.time }),
    }
}

fn random_item(random: &mut Random, now: u64) -> Content {
    let key = (random.below(2) == 0).then(|| format!("k{}", random.below(12)).into());
    let options = ItemOptions {
        replace: (key.is_some() && random.below(2) == 0).then_some(true),
        group: (random.below(3) == 0).then(|| format!("g{}", random.below(12)).into()),
        delay: (random.below(6) == 0).then_some(5 * STEP),
        ttl: (random.below(6) == 0).then_some(STEP),
        key,
        ..ItemOptions::default()
    };
    Content::with_options(now, &options, vec![("to", pick(random, &["a", "b"]))], b"body")
}

/// It mostly asks for what some event has.
fn random_search(random: &mut Random, rig: &Rig) -> Search {
    let all = rig.everything(pick(random, &QUEUES));
    let (_, event) = &rig.given[random.index(rig.given.len())];
    let [id, kind, state, group, key, error, header, since, before] =
        [(); 9].map(|()| random.below(6) == 0);
    let name = |is_asked: bool, name: &str| (is_asked && !name.is_empty()).then(|| name.into());
    let filter = Filter {
        states: State::ALL.into_iter().filter(|it| state && it.name() == event.state).collect(),
        group: name(group, &event.group),
        key: name(key, &event.key),
        error: name(error, event.error.get(3..).unwrap_or_default()),
        headers: event.headers.clone().into_iter().filter(|_| header).collect(),
        since: since.then(|| event.time_ms - STEP * random.below(20)),
        before: before.then(|| event.time_ms + STEP * random.below(20)),
        ..Filter::default()
    };
    let named = EventKind::NAMED.into_iter().find(|(_, name)| kind && *name == event.kind);
    Search {
        id: (id && event.id > 0).then_some(event.id),
        kind: named.map(|(kind, _)| kind),
        oldest_first: random.below(2) == 0,
        most: pick(random, &[1, 2, 7, 50, 1_000]),
        filter,
        ..all
    }
}

/// The fields of an event that are set, as a line.
fn told(event: &JobEvent) -> String {
    let JobEvent { kind, id, state, group, key, attempt, lease, worker, error, .. } = event;
    let attempt =
        if *lease > 0 { format!("attempt {attempt} lease {lease}") } else { String::new() };
    let to = if event.to_id > 0 {
        format!("to {} {}", event.to_queue, event.to_id)
    } else {
        String::new()
    };
    let fields = [kind, &id.to_string(), state, group, key, &attempt, worker, error, &to];
    fields.into_iter().filter(|it| !it.is_empty()).cloned().collect::<Vec<_>>().join(", ")
}
