//! A real state machine writes into a journal. What searches find is compared with a plain list of all its events.

#![allow(clippy::cast_possible_truncation, reason = "the numbers here are small")]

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
        self.queues.deliver(ORIGIN, &internal(InternalOp::Raise { level: Level::RATES }));
        self.given.clear();
        self.drain();
    }

    /// What was not flushed is lost.
    fn reopen(&mut self) {
        self.journal = open(&self.folder, self.settings, &self.taken);
    }

    fn drain(&mut self) {
        self.queues.drain_events(self.recording, self.entry, |covered, bytes| {
            self.given.extend(plain_list(bytes, self.stamp));
            self.journal.add(covered, self.stamp, bytes);
        });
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
        self.one(internal(InternalOp::Raise { level: Level::SNOOZE }));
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

    /// How many events are missing. They must be the oldest.
    fn missing_oldest(&self) -> usize {
        let missing = self.missing();
        assert!(missing.iter().zip(&self.given).all(|(it, (_, old))| it.position == old.position));
        missing.len()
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
    call(JobOp::Move { queue: queue.into(), to: Some(to.into()), ids: vec![id], time: START })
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

#[test]
fn every_kind_of_event_has_its_fields() {
    let mut rig = Rig::new(KEEP);
    let grouped = ItemOptions { group: Some("g".into()), ..keyed("k") };
    let debounced = ItemOptions { replace: Some(true), delay: Some(500), ..keyed("d") };
    let fleeting = ItemOptions { ttl: Some(5), ..ItemOptions::default() };
    let tick = |from| internal(InternalOp::Tick { from });
    let [set, subscribe] = subscribe_without_space("mail");
    let story: [(Operation, &[&str]); _] = [
        (push("mail", &grouped), &["pushed, 1, ready, g, k"]),
        (push("mail", &keyed("k")), &["skipped, 1, k"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 1 lease 1, ann"]),
        (
            release(1, Released::Untried(0), ""),
            &["released, 1, ready, g, k, attempt 1 lease 1, ann"],
        ),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 1 lease 2, ann"]),
        (
            release(2, Released::Failed(Some(9)), "no"),
            &["failed, 1, delayed, g, k, attempt 1 lease 2, ann, no"],
        ),
        (change("mail", ItemAction::RetryNow, 1), &["retried, 1, ready, g, k"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 2 lease 3, ann"]),
        (tick(0), &[]),
        (tick(1), &["failed, 1, ready, g, k, attempt 2 lease 3, ann, lease ended"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 3 lease 4, ann"]),
        (
            release(4, Released::Dead, "never"),
            &[
                "failed, 1, dead, g, k, attempt 3 lease 4, ann, never",
                "dead, 1, dead, g, k, attempt 3 lease 4, ann, never",
            ],
        ),
        (change("mail", ItemAction::Retry, 1), &["retried, 1, ready, g, k"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 1 lease 5, ann"]),
        (
            change("mail", ItemAction::Cancel, 1),
            &["cancelled, 1, dead, g, k, attempt 1 lease 5, ann, cancelled"],
        ),
        (ack(5), &[]),
        (change("mail", ItemAction::Remove, 1), &["removed, 1, g, k"]),
        (change("mail", ItemAction::Remove, 1), &[]),
        (push("mail", &debounced), &["pushed, 2, delayed, d"]),
        (push("mail", &debounced), &["replaced, 2, d", "pushed, 3, delayed, d"]),
        (push("mail", &fleeting), &["pushed, 4, ready"]),
        (internal(InternalOp::Due { now: START + 500 }), &["expired, 4, dead, expired"]),
        (receive("mail", 9), &["handed_out, 3, leased, d, attempt 1 lease 6, ann"]),
        (ack(6), &["done, 3, d, attempt 1 lease 6, ann"]),
        (set, &[]),
        (subscribe, &[]),
        (publish(&grouped), &["dropped, 0, g, k"]),
        (push("mail", &grouped), &["pushed, 5, ready, g, k"]),
        (push("hooks", &keyed("other")), &[]),
        (move_to("hooks", "mail", 5), &["moved, 5, g, k, to hooks 2"]),
        (move_to("mail", "hooks", 2), &["pushed, 6, ready, g, k"]),
    ];
    let (mut token, mut kinds) = (None, BTreeSet::new());
    for (operation, expected) in story {
        rig.one(operation);
        let page = rig.journal.search(&Search { token, ..rig.everything("mail") }, TIMELESS);
        assert_eq!(Vec::from_iter(page.events.iter().map(told)), expected);
        for event in page.events {
            assert_eq!((event.sequence, event.time_ms), (rig.queues.sequence(), rig.stamp.time));
            kinds.insert(event.kind);
        }
        assert_eq!((page.gaps, page.start_time_ms), (Vec::new(), START + STEP));
        token = Some(page.end_position.parse().unwrap());
    }
    rig.run_a_flow();
    let (flow, _) = rig.pages(rig.everything("flows"));
    assert_eq!(
        Vec::from_iter(flow[2..].iter().map(told)),
        ["saved, 1, delayed, attempt 1 lease 7, ann", "woken, 1, ready"]
    );
    kinds.extend(flow.into_iter().map(|event| event.kind));
    assert_eq!(kinds.len(), EventKind::NAMED.len());
}

#[test]
fn headers_and_the_start_of_a_body_reach_the_disk_only_if_that_is_asked_for() {
    for has_bodies in [false, true] {
        let mut rig = Rig::new(KEEP);
        rig.recording.has_bodies = has_bodies;
        rig.drain();
        let body = "secret".repeat(33) + "..tail";
        let items = vec![Content::new(START, vec![("token", "secret")], body.as_bytes())];
        rig.one(call(JobOp::Push { queue: "mail".into(), items }));
        let (events, _) = rig.pages(rig.everything("mail"));
        assert_eq!(events[0].body_start.as_deref(), has_bodies.then(|| &body[..200]));
        assert_eq!(events[0].headers.get("token").map(|it| &**it), has_bodies.then_some("secret"));
        let bytes = rig.files().iter().flat_map(|file| fs::read(file).unwrap()).collect::<Vec<_>>();
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!((text.contains("secret"), text.contains("tail")), (has_bodies, false));
    }
}

#[test]
fn a_queue_that_is_made_again_does_not_show_the_events_of_the_earlier_one() {
    let mut rig = Rig::new(KEEP);
    rig.one(push("mail", &keyed("old")));
    rig.one(call(JobOp::Delete { queue: "mail".into() }));
    rig.one(push("mail", &keyed("new")));
    let (events, _) = rig.pages(rig.everything("mail"));
    assert_eq!(Vec::from_iter(events.iter().map(told)), ["pushed, 2, ready, new"]);
}

#[test]
fn positions_are_the_same_however_the_drains_are_cut() {
    let untimed = |rig: &Rig| {
        let events = QUEUES.map(|queue| rig.pages(rig.everything(queue)).0).concat();
        Vec::from_iter(events.into_iter().map(|event| JobEvent { time_ms: 0, ..event }))
    };
    let (log, mut whole) = (random_log(1, 150), Rig::new(KEEP));
    whole.run(&log);
    assert!(whole.given.is_sorted_by(|(_, one), (_, next)| one.position < next.position));
    for rarity in [1, 3, 40] {
        let (mut random, mut rig) = (Random::new(rarity), Rig::new(KEEP));
        for entry in &log {
            rig.execute(entry, |rig| {
                if random.below(rarity) == 0 {
                    rig.drain();
                }
                if random.below(5) == 0 {
                    rig.journal.flush(TIMELESS);
                }
            });
        }
        rig.drain();
        assert_eq!((untimed(&rig), rig.gaps()), (untimed(&whole), Vec::new()));
    }
}

#[test]
fn recording_changes_nothing_of_the_state_or_the_answers() {
    let (mut rig, mut silent) = (Rig::new(KEEP), Queues::new(Limits::DEFAULT));
    silent.deliver(ORIGIN, &internal(InternalOp::Raise { level: Level::RATES }));
    rig.queues.begin_entry(1);
    for operation in random_log(2, 300).iter().flatten() {
        assert_eq!(rig.queues.deliver(ORIGIN, operation), silent.deliver(ORIGIN, operation));
    }
    rig.drain();
    assert!(!rig.given.is_empty());
    assert_eq!(rig.queues.digest(), silent.digest());
}

#[test]
fn any_search_finds_what_a_plain_list_has() {
    let (mut random, mut rig) = (Random::new(3), Rig::new(KEEP));
    rig.run(&random_log(3, 400));
    rig.run_a_flow();
    let kinds = BTreeSet::from_iter(rig.given.iter().map(|(_, event)| &event.kind));
    assert_eq!(kinds.len(), EventKind::NAMED.len(), "the log has only {kinds:?}");
    assert!(rig.files().len() > 60);
    let mut fruitful = 0;
    for round in 0..300 {
        if round == 150 {
            rig.reopen();
        }
        let search = random_search(&mut random, &rig);
        let expected = rig.expected(&search);
        fruitful += usize::from(!expected.is_empty());
        assert_eq!(rig.pages(search), (expected, Vec::new()), "round {round}");
    }
    assert!(fruitful > 150, "only {fruitful} searches found something");
}

#[test]
fn a_restart_that_executes_entries_again_doubles_nothing_and_fills_in_what_was_lost() {
    let (log, mut random, mut rig) = (random_log(4, 200), Random::new(4), Rig::new(KEEP));
    let mut first_seen = Vec::new();
    for until in (20..=log.len()).step_by(20) {
        // The crash comes in the middle of an entry, or with events that were not written.
        rig.run(&log[rig.entry as usize..until - 1]);
        let mut is_alive = true;
        rig.execute(&log[until - 1], |rig| {
            is_alive &= random.below(3) > 0;
            if is_alive {
                rig.drain();
                rig.journal.flush(TIMELESS);
            }
        });
        rig.reopen();
        rig.forget_state();
        rig.stamp.is_late = true;
        log[..until].iter().for_each(|entry| rig.execute(entry, |_| {}));
        rig.drain();
        rig.stamp.is_late = false;

        let (search, positions) = (rig.everything("mail"), |it: &JobEvent| it.position.clone());
        let (expected, (found, gaps)) = (rig.expected(&search), rig.pages(search));
        assert!(found.iter().map(positions).eq(expected.iter().map(positions)));
        assert!(found.starts_with(&first_seen), "an event has lost its first time");
        assert_eq!(gaps, []);
        first_seen = found;
    }
    let late = first_seen.iter().filter(|event| event.late).count();
    assert!((1..first_seen.len() / 4).contains(&late), "{late} events are late");
}

#[test]
fn what_a_crash_loses_for_good_is_a_gap() {
    let (log, mut rig) = (random_log(5, 90), Rig::new(KEEP));
    rig.run(&log[..30]);
    let (written, last_time) = (rig.given.len(), rig.stamp.time);
    log[30..60].iter().for_each(|entry| rig.execute(entry, |_| {}));
    rig.drain();
    let (lost, next_time) = (rig.given.len() - written, rig.stamp.time + STEP);
    rig.reopen();
    rig.run(&log[60..]);
    assert_eq!(rig.missing().len(), lost);
    let times = Vec::from_iter(rig.gaps().iter().map(|gap| (gap.start_time_ms, gap.end_time_ms)));
    assert_eq!(times, [(last_time, next_time)]);
}

#[test]
fn a_new_data_directory_drops_the_journal_of_another_cluster() {
    let mut rig = Rig::new(KEEP);
    rig.run(&random_log(6, 90));
    rig.settings.is_new = true;
    rig.reopen();
    rig.forget_state();
    rig.run(&random_log(7, 30));
    assert_eq!((rig.missing(), rig.gaps()), (Vec::new(), Vec::new()));
}

#[test]
fn events_go_soon_after_their_time_and_never_before() {
    let (mut rig, keep) = (Rig::new(KEEP), KEEP.time.as_millis() as u64);
    for entries in random_log(8, 400).chunks(50) {
        rig.run(entries);
        let now = rig.stamp.time;
        rig.journal.flush(now);
        let (gone, kept) = rig.given.split_at(rig.missing_oldest());
        assert!(gone.iter().all(|(_, event)| event.time_ms < now - keep));
        assert!(kept.iter().all(|(_, event)| event.time_ms >= now - keep - keep / 16));
    }
    assert!(rig.missing_oldest() > 0);
    rig.journal.flush(rig.stamp.time + keep + 1);
    assert_eq!((rig.missing_oldest(), rig.files()), (rig.given.len(), Vec::new()));
}

#[test]
fn the_oldest_events_go_when_the_journal_has_its_size() {
    let size = 128 << 10;
    let mut rig = Rig::new(Retention { size: Some(size), ..KEEP });
    for entries in random_log(9, 600).chunks(3) {
        rig.run(entries);
        let taken = rig.taken.load(Relaxed);
        // A write can begin a segment and end another, which takes up to a page for each.
        assert!(rig.bytes_on_disk() <= taken && taken <= size + (8 << 10), "{taken} bytes");
    }
    assert!(rig.taken.load(Relaxed) > size * 3 / 4);
    assert!((1..rig.given.len() * 9 / 10).contains(&rig.missing_oldest()));
}

#[test]
fn the_journal_gives_way_to_the_reserve_and_comes_back() {
    let (log, mut rig) = (random_log(10, 300), Rig::new(KEEP));
    rig.run(&log[..150]);
    let half = rig.taken.load(Relaxed) / 2;
    rig.journal.set_reserve((DISK - half) / 2);
    rig.journal.flush(TIMELESS);
    assert!((half / 2..=half).contains(&rig.taken.load(Relaxed)));
    assert!((1..rig.given.len()).contains(&rig.missing_oldest()));

    rig.journal.set_reserve(DISK / 2);
    rig.run(&log[150..210]);
    let lost = rig.given.len();
    assert_eq!((rig.missing_oldest(), rig.taken.load(Relaxed), rig.files()), (lost, 0, Vec::new()));

    rig.journal.set_reserve(0);
    rig.run(&log[210..]);
    assert_eq!(rig.missing_oldest(), lost);
}

#[test]
fn what_overflows_the_inbox_is_a_gap() {
    let (log, mut rig) = (random_log(11, 60), Rig::new(KEEP));
    rig.run(&log[..30]);
    let header = "x".repeat(1_000);
    let items = vec![Content::new(START, vec![("long", &header)], b""); 100];
    let flood = [call(JobOp::Push { queue: "mail".into(), items })];
    let (room, more) = (buffer_for(0) / (100 * header.len()), 5);
    for _ in 0..room + more {
        rig.execute(&flood, |_| {});
        rig.drain();
    }
    assert_eq!(rig.gaps().len(), 1, "it shows before any further entry");
    rig.run(&log[30..]);
    assert!((100..=100 * more).contains(&rig.missing().len()));
    assert_eq!(rig.gaps().len(), 1);
}

#[test]
fn what_overflows_the_recorder_is_a_gap() {
    let (log, mut rig) = (random_log(12, 90), Rig::new(KEEP));
    let mut whole = Rig::new(KEEP);
    whole.run(&log);
    rig.recording.most_bytes = 1_500;
    rig.run(&log[..30]);
    log[30..60].iter().for_each(|entry| rig.execute(entry, |_| {}));
    rig.run(&log[60..]);
    let [gap] = &rig.gaps()[..] else { panic!("{:?}", rig.gaps()) };
    let positions = |rig: &Rig| Vec::from_iter(rig.given.iter().map(|(_, it)| it.position.clone()));
    let mut expected = positions(&whole);
    expected.retain(|position| !(&gap.start_position..&gap.end_position).contains(&position));
    assert!(expected.len() < whole.given.len());
    assert_eq!((positions(&rig), rig.missing()), (expected, Vec::new()));
}

#[test]
fn a_folder_that_cannot_be_written_leaves_a_gap() {
    let (log, mut rig) = (random_log(13, 60), Rig::new(KEEP));
    let folder = rig.folder.path().join(FOLDER);
    fs::write(&folder, "a file is in the way").unwrap();
    rig.run(&log[..30]);
    let lost = rig.given.len();
    fs::remove_file(&folder).unwrap();
    rig.run(&log[30..]);
    assert_eq!(rig.missing_oldest(), lost);
}

#[test]
fn an_answer_joins_the_oldest_of_very_many_gaps() {
    let mut rig = Rig::new(KEEP);
    for _ in 0..120 {
        rig.one(push("mail", &ItemOptions::default()));
        rig.journal.flush(TIMELESS);
        rig.execute(&[push("mail", &ItemOptions::default())], |_| {});
        rig.queues.drain_events(rig.recording, rig.entry, |_, bytes| {
            rig.given.extend(plain_list(bytes, rig.stamp));
        });
    }
    rig.run(&[Vec::new()]);
    assert_eq!((rig.missing_of(rig.everything("mail")).len(), rig.gaps().len()), (120, 100));
}

#[test]
fn damage_gives_no_wrong_event_and_what_it_takes_is_a_gap() {
    let (log, mut harmful) = (random_log(14, 66), 0);
    for seed in 0..100 {
        let (mut random, mut rig) = (Random::new(seed), Rig::new(KEEP));
        rig.run(&log[..60]);
        for _ in 0..=random.below(3) {
            let files = rig.files();
            let file = &files[random.index(files.len())];
            let bytes = fs::read(file).unwrap();
            match random.below(8) {
                0 => fs::remove_file(file),
                1 => fs::write(file, vec![0; bytes.len()]),
                2 => fs::write(file, random.bytes(bytes.len())),
                _ => fs::write(file, random.mutated(&bytes)),
            }
            .unwrap();
        }
        if seed % 2 == 0 {
            rig.reopen();
        }
        rig.run(&log[60..]);
        harmful += usize::from(!rig.missing().is_empty());
        for _ in 0..3 {
            rig.missing_of(random_search(&mut random, &rig));
        }
    }
    assert!((30..100).contains(&harmful), "{harmful} kinds of damage took events");
}

#[test]
fn lost_indexes_lose_no_event() {
    let mut rig = Rig::new(KEEP);
    rig.run(&random_log(15, 90));
    let is_index =
        |file: &PathBuf| file.file_name().unwrap().to_str().unwrap().starts_with("index");
    let indexes: Vec<_> = rig.files().into_iter().filter(is_index).collect();
    let before: Vec<_> = indexes.iter().map(|file| fs::read(file).unwrap()).collect();
    assert!(indexes.len() > 5);
    indexes.iter().for_each(|file| fs::remove_file(file).unwrap());
    assert_eq!(rig.missing(), []);
    rig.reopen();
    assert_eq!(rig.missing(), []);
    assert!(indexes.iter().map(|file| fs::read(file).unwrap()).eq(before), "made again");
}

#[test]
fn the_end_of_an_attempt_has_its_durations_though_the_hand_out_is_far_back() {
    let mut rig = Rig::new(KEEP);
    let filler = vec![vec![push("hooks", &ItemOptions::default())]; 50];
    rig.run(&[vec![push("mail", &ItemOptions::default())], vec![receive("mail", 1)]]);
    rig.run(&filler);
    rig.one(release(1, Released::Failed(Some(0)), "no"));
    rig.run(&[vec![receive("mail", 1)], vec![ack(2)]]);
    for (kind, expected) in [
        (EventKind::HandedOut, (Some(2 * STEP), None)),
        (EventKind::Failed, (Some(2 * STEP), Some(51 * STEP))),
        (EventKind::Done, (None, Some(STEP))),
    ] {
        let search = Search { kind: Some(kind), ..rig.everything("mail") };
        let event = rig.journal.search(&search, TIMELESS).events.remove(0);
        assert_eq!((event.waited_ms, event.ran_ms), expected, "{kind:?}");
    }
}

#[test]
fn the_figures_of_tasks_outlast_a_restart_and_their_events_or_else_have_a_gap() {
    let mut rig = Rig::new(Retention { time: Duration::from_secs(3_600), size: Some(256 << 10) });
    let job = |lease| [push("mail", &ItemOptions::default()), receive("mail", 1), ack(lease)];
    let log = Vec::from_iter((1..=6_000).flat_map(job));
    let log = Vec::from_iter(log.chunks(50).map(<[_]>::to_vec));
    let figures = |rig: &Rig| {
        rig.journal.flush(TIMELESS);
        let query = TaskQuery { queues: vec![rig.tag("mail")], since: 0, before: 0 };
        let mut report = rig.journal.tasks(&query, rig.stamp.time);
        (report.tasks.remove(0).1.figures.unwrap(), report.answer.gaps.len())
    };
    rig.run(&log);
    let before = figures(&rig);
    assert!(before.0.done == 6_000 && before.1 == 0 && !rig.gaps().is_empty(), "{before:?}");
    rig.reopen();
    assert_eq!(figures(&rig), before);
    rig.forget_state();
    rig.run(&log);
    assert_eq!(figures(&rig), before, "a log that is executed again counts once");
    assert_eq!(rig.journal.task_totals()[0].1.done, 0, "the metrics begin with the process");

    fs::write(rig.folder.path().join(FOLDER).join("tasks"), "damaged").unwrap();
    rig.reopen();
    let (rest, gaps) = figures(&rig);
    assert!((1..6_000).contains(&rest.done) && gaps == 1, "{rest:?}");
}

/// The sum of a histogram in seconds, and its buckets that are not empty.
fn filled(spread: &Spread) -> (f64, Vec<(f64, u64)>) {
    (spread.sum(), spread.buckets().into_iter().filter(|(_, count)| *count > 0).collect())
}

#[test]
fn timings_have_the_wait_for_the_first_worker_and_each_attempt() {
    let mut rig = Rig::new(KEEP);
    let delayed = ItemOptions { delay: Some(2_000), ..ItemOptions::default() };
    for (time, is_late, operation) in [
        (100, false, push("mail", &ItemOptions::default())),
        (110, false, push("mail", &delayed)),
        (250, false, receive("mail", 1)),
        (750, false, release(1, Released::Failed(Some(0)), "no")),
        (1_000, false, receive("mail", 1)),
        (2_000, false, internal(InternalOp::Due { now: START + 2_000 })),
        (2_500, false, receive("mail", 1)),
        (3_000, false, ack(2)),
        // A replica that catches up does not know the real times.
        (4_000, true, push("mail", &ItemOptions::default())),
        (4_100, true, receive("mail", 1)),
        (5_000, false, ack(4)),
    ] {
        rig.stamp = Stamp { time: START + time - STEP, is_late };
        rig.one(operation);
    }
    rig.journal.flush(TIMELESS);
    let [(queue, times), (None, others)] = &rig.journal.timings()[..] else { panic!() };
    assert_eq!(*queue, Some(rig.tag("mail").id));
    assert_eq!(filled(&times.waited), (0.75, vec![(0.25, 1), (1.0, 1)]));
    assert_eq!(filled(&times.ran), (2.5, vec![(1.0, 1), (5.0, 1)]));
    assert_eq!([filled(&others.waited).1, filled(&others.ran).1], [[], []]);
}

#[test]
fn a_hundred_queues_have_timings_of_their_own_until_they_are_idle() {
    let mut rig = Rig::new(KEEP);
    let pass = |rig: &mut Rig, queue: &str| {
        rig.run(&[vec![push(queue, &ItemOptions::default()), receive(queue, 1)]]);
        rig.journal.flush(TIMELESS);
    };
    (0..103).for_each(|number| pass(&mut rig, &format!("q{number}")));
    let counts = |rig: &Rig| {
        let count = |times: QueueTimes| times.waited.buckets().iter().map(|it| it.1).sum::<u64>();
        Vec::from_iter(rig.journal.timings().into_iter().map(|(_, times)| count(times)))
    };
    assert_eq!(counts(&rig), [vec![1; 100], vec![3]].concat());
    rig.stamp.time += 600_000;
    pass(&mut rig, "q102");
    assert_eq!(counts(&rig), [1, 3]);
}
