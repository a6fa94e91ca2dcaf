//! The queues, written again in the simplest way: what every operation in the agreed order must be answered.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ftqueue::testing::work::{
    Done, Item, QueueSummary, Released, Settings, State, Which, Work, limits,
};
use ftqueue::testing::{Action, Answer, Name, QueueId, Rejection, Upkeep};

/// An item, wherever it stands.
#[derive(Clone)]
struct Known {
    content: ftqueue::testing::work::Content,
    integer: Option<i64>,
    lease: u64,
    seconds: u32,
    attempts: u32,
    /// Its place in the line; lower ones come first.
    place: u64,
    state: State,
    until: u64,
    /// Whether its lease ended by itself, and still counts.
    claimed: bool,
    error: Option<Arc<str>>,
}

struct Line {
    name: Name,
    settings: Settings,
    next_id: u64,
    items: BTreeMap<u64, Known>,
}

/// All queues.
#[derive(Default)]
pub(super) struct Model {
    queues: BTreeMap<QueueId, Line>,
    last_id: QueueId,
    highest_item: u64,
    leases: u64,
    clock: u64,
    /// Whether a call of `Queues` came: from the first one on callers see ids.
    has_worked: bool,
    /// Places rise; each new one is above all before it.
    places: u64,
}

impl Line {
    fn ready(&self) -> Vec<u64> {
        let ready = self.items.iter().filter(|(_, item)| item.state == State::Ready);
        let mut ready: Vec<_> = ready.map(|(id, item)| (item.place, *id)).collect();
        ready.sort_unstable();
        ready.into_iter().map(|(_, id)| id).collect()
    }

    fn ids_in(&self, state: State) -> Vec<u64> {
        let items = self.items.iter().filter(|(_, item)| item.state == state);
        items.map(|(id, _)| *id).collect()
    }

    fn report(&self, id: QueueId) -> QueueSummary {
        let states = [State::Ready, State::Leased, State::Delayed, State::Dead];
        let counts = states.map(|state| self.count(state));
        let bytes = |item: &Known| {
            if item.content.push_time() == 0 { 8 } else { item.content.payload_len() as u64 }
        };
        let bytes = self.items.values().map(bytes).sum();
        QueueSummary { name: self.name.clone(), id, settings: self.settings, counts, bytes }
    }

    /// An item as a list shows it.
    fn show(&self, id: u64, item: &Known, clock: u64) -> Item {
        let runs = matches!(item.state, State::Leased | State::Delayed);
        let seconds = if runs { item.until.saturating_sub(clock + 1) } else { 0 };
        Item {
            queue: self.name.clone(),
            id,
            lease: item.lease,
            content: item.content.clone(),
            attempts: item.attempts,
            last_error: item.error.clone(),
            state: item.state,
            time_left: Duration::from_secs(seconds),
            expires: None,
            worker: None,
        }
    }

    fn count(&self, state: State) -> u64 {
        self.items.values().filter(|item| item.state == state).count() as u64
    }

    fn first(&self) -> Option<(u64, Option<i64>)> {
        let id = *self.ready().first()?;
        Some((id, self.items[&id].integer))
    }
}

impl Model {
    pub(super) fn act(&mut self, action: Action) -> Result<Answer, Rejection> {
        let queue = match action {
            Action::Create { label } => return Ok(Answer::Queue(self.make(&label.to_string()))),
            Action::Id { label } => {
                return Ok(Answer::Label(self.find(&label.to_string())));
            }
            Action::Destroy { queue }
            | Action::Push { queue, .. }
            | Action::Pop { queue }
            | Action::Top { queue }
            | Action::Size { queue } => queue,
        };
        let place = self.places + 1;
        let line = self.queues.get_mut(&queue).ok_or(Rejection::QueueNotFound { queue })?;
        let first = line.first();
        let item = first.map(|(_, integer)| integer.ok_or(Rejection::NotInteger { queue }));
        Ok(match action {
            Action::Push { item, .. } => {
                let text = item.to_string();
                let content = ftqueue::testing::work::Content::new(0, Vec::new(), text.as_bytes());
                self.places = place;
                add(line, content, Some(item), place);
                Answer::Pushed
            }
            Action::Pop { .. } if line.settings.paused => Answer::Item(None),
            Action::Pop { .. } => {
                let item = item.transpose()?;
                if let Some((id, _)) = first {
                    line.items.remove(&id);
                }
                Answer::Item(item)
            }
            Action::Top { .. } => Answer::Item(item.transpose()?),
            Action::Size { .. } => Answer::Size(line.count(State::Ready)),
            _ => {
                self.delete(queue);
                Answer::Destroyed
            }
        })
    }

    pub(super) fn work(&mut self, work: &Work) -> Result<Done, Rejection> {
        if !std::mem::replace(&mut self.has_worked, true) {
            self.highest_item = 0;
            for line in self.queues.values_mut() {
                line.items = (1..).zip(std::mem::take(&mut line.items).into_values()).collect();
                line.next_id = line.items.len() as u64 + 1;
            }
        }
        Ok(match work {
            Work::Push { queue, items } => {
                let id = self.make(queue);
                let first = self.queues[&id].next_id;
                for item in items {
                    self.places += 1;
                    let integer = str::from_utf8(item.body()).ok().and_then(|text| {
                        text.parse::<i64>().ok().filter(|integer| integer.to_string() == text)
                    });
                    let line = self.queues.get_mut(&id).expect("it was made");
                    add(line, item.clone(), integer, self.places);
                }
                Done::Pushed { first }
            }
            Work::Receive { queues, most, lease, .. } => self.receive(queues, *most, *lease),
            Work::Ack { leases } => self.each(leases, |line, id, _| {
                line.items.remove(&id);
            }),
            Work::Renew { leases, lease } => {
                let clock = self.clock;
                self.each(leases, |line, id, _| {
                    let item = line.items.get_mut(&id).expect("it is there");
                    item.seconds = lease.unwrap_or(item.seconds);
                    item.until = clock + u64::from(item.seconds) + 1;
                    (item.state, item.claimed) = (State::Leased, false);
                })
            }
            Work::Release { leases, as_what, error } => {
                let clock = self.clock;
                self.each(leases, |line, id, place| {
                    release(line, id, place, *as_what, error, clock)
                })
            }
            Work::Set { queue, changes } => {
                let id = self.make(queue);
                let line = self.queues.get_mut(&id).expect("it was made");
                let settings = &mut line.settings;
                settings.paused = changes.paused.unwrap_or(settings.paused);
                settings.lease = changes.lease.unwrap_or(settings.lease);
                settings.max_attempts = changes.max_attempts.unwrap_or(settings.max_attempts);
                Done::Settings(line.report(id))
            }
            Work::Delete { queue } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                self.delete(id);
                Done::Deleted
            }
            // The simulated callers ask for all of them at once.
            Work::ListQueues { .. } => {
                let mut queues: Vec<_> =
                    self.queues.iter().map(|(id, line)| line.report(*id)).collect();
                queues.sort_by_key(|queue| match &queue.name {
                    Name::Text(text) => (0, text.to_string()),
                    Name::Label(label) => (*label, String::new()),
                });
                queues.sort_by_key(|queue| matches!(queue.name, Name::Label(_)));
                Done::Queues(queues, None)
            }
            Work::ListItems { queue, state, after, .. } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                let line = &self.queues[&id];
                let items = line.items.range(after + 1..);
                let items = items.filter(|(_, item)| state.is_none_or(|state| state == item.state));
                Done::Items(
                    items.map(|(id, item)| line.show(*id, item, self.clock)).collect(),
                    None,
                )
            }
            Work::Remove { queue, which } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                let line = self.queues.get_mut(&id).expect("it is there");
                let ids = match which {
                    Which::Ids(ids) => ids.clone(),
                    Which::State(state) => line.ids_in(*state),
                    Which::Key(_) => Vec::new(),
                };
                let removed = ids.iter().filter(|id| line.items.remove(id).is_some()).count();
                Done::Changed(removed as u32)
            }
            Work::Retry { queue, ids } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                let line = self.queues.get_mut(&id).expect("it is there");
                let mut retried = 0;
                let ids = if ids.is_empty() { &line.ids_in(State::Dead) } else { ids };
                for id in ids {
                    let dead = |item: &&mut Known| item.state == State::Dead;
                    if let Some(item) = line.items.get_mut(id).filter(dead) {
                        self.places += 1;
                        (item.attempts, item.place) = (0, self.places);
                        (item.state, item.claimed) = (State::Ready, false);
                        retried += 1;
                    }
                }
                Done::Changed(retried)
            }
            other => panic!("no simulated caller asks {other:?}"),
        })
    }

    pub(super) fn upkeep(&mut self, upkeep: &Upkeep) {
        match upkeep {
            Upkeep::Tick { from } if *from == self.clock => {
                self.clock += 1;
                self.end_due();
            }
            Upkeep::GiveBack { leases } => {
                let work = Work::Release {
                    leases: leases.clone(),
                    as_what: Released::Untried(0),
                    error: "".into(),
                };
                self.work(&work).expect("a release is always answered");
            }
            _ => {}
        }
    }

    fn receive(&mut self, names: &[Box<str>], most: u32, lease: Option<u32>) -> Done {
        let mut handed = Vec::new();
        for name in names {
            let Some(queue) = self.find(name) else { continue };
            let line = self.queues.get_mut(&queue).expect("it is there");
            if line.settings.paused {
                continue;
            }
            for id in line.ready().into_iter().take(most as usize - handed.len()) {
                self.leases += 1;
                let seconds = lease.unwrap_or(line.settings.lease);
                let item = line.items.get_mut(&id).expect("it is ready");
                (item.lease, item.seconds) = (self.leases, seconds);
                item.attempts += 1;
                item.until = self.clock + u64::from(seconds) + 1;
                (item.state, item.claimed) = (State::Leased, false);
                handed.push(Item {
                    queue: line.name.clone(),
                    id,
                    lease: item.lease,
                    content: item.content.clone(),
                    attempts: item.attempts,
                    last_error: item.error.clone(),
                    state: State::Leased,
                    time_left: Duration::from_secs(seconds.into()),
                    expires: None,
                    worker: None,
                });
            }
        }
        Done::Received(handed)
    }

    /// Does something with the item of each lease that counts, and gives the others. What joins the line gets the place that
    /// is handed over.
    fn each(&mut self, leases: &[u64], mut each: impl FnMut(&mut Line, u64, u64)) -> Done {
        let mut lost = 0;
        for (place, lease) in leases.iter().enumerate() {
            self.places += 1;
            let counts = |item: &Known| {
                item.lease == *lease && (item.state == State::Leased || item.claimed)
            };
            let mut lines = self.queues.values_mut();
            let found = lines.find_map(|line| {
                let (id, _) = line.items.iter().find(|(_, item)| *lease > 0 && counts(item))?;
                let id = *id;
                Some((line, id))
            });
            match found {
                Some((line, id)) => each(line, id, self.places),
                None => lost |= 1 << place,
            }
        }
        Done::Lost(lost)
    }

    fn end_due(&mut self) {
        let mut due = Vec::new();
        for (queue, line) in &self.queues {
            let runs = |item: &Known| matches!(item.state, State::Leased | State::Delayed);
            let ended =
                line.items.iter().filter(|(_, item)| runs(item) && item.until <= self.clock);
            // The queue whose next one is due first goes first.
            due.extend(
                ended.map(|(id, item)| (item.until, *queue, item.state == State::Delayed, *id)),
            );
        }
        due.sort_unstable();
        assert!(due.len() <= limits::MAX_TOUCHED, "a run has fewer items than an operation ends");
        for (_, queue, was_delayed, id) in due {
            self.places += 1;
            let line = self.queues.get_mut(&queue).expect("it is there");
            let most = line.settings.max_attempts;
            let item = line.items.get_mut(&id).expect("it is there");
            if !was_delayed {
                item.error = Some("lease ended".into());
            }
            if !was_delayed && most > 0 && item.attempts >= most {
                item.state = State::Dead;
                continue;
            }
            (item.state, item.claimed) = (State::Ready, !was_delayed);
            if !was_delayed || item.place == 0 {
                item.place = self.places;
            }
        }
    }

    fn find(&self, name: &str) -> Option<QueueId> {
        let found = self.queues.iter().find(|(_, line)| line.name.to_string() == name);
        found.map(|(id, _)| *id)
    }

    fn make(&mut self, name: &str) -> QueueId {
        if let Some(id) = self.find(name) {
            return id;
        }
        self.last_id += 1;
        let (name, settings) = (Name::from(name), Settings::default());
        let next_id = self.highest_item.max(1);
        self.queues.insert(self.last_id, Line { name, settings, next_id, items: BTreeMap::new() });
        self.last_id
    }

    fn delete(&mut self, queue: QueueId) {
        let line = self.queues.remove(&queue).expect("it is there");
        self.highest_item = self.highest_item.max(line.next_id);
    }
}

fn add(
    line: &mut Line,
    content: ftqueue::testing::work::Content,
    integer: Option<i64>,
    place: u64,
) {
    let known = Known {
        content,
        integer,
        lease: 0,
        seconds: 0,
        attempts: 0,
        place,
        state: State::Ready,
        until: 0,
        claimed: false,
        error: None,
    };
    line.items.insert(line.next_id, known);
    line.next_id += 1;
}

fn release(line: &mut Line, id: u64, place: u64, as_what: Released, error: &str, clock: u64) {
    let most = line.settings.max_attempts;
    let item = line.items.get_mut(&id).expect("it is there");
    item.claimed = false;
    if !matches!(as_what, Released::Untried(_)) || !error.is_empty() {
        item.error = (!error.is_empty()).then(|| error.into());
    }
    let delay = match as_what {
        Released::Dead => {
            item.state = State::Dead;
            return;
        }
        Released::Untried(delay) => {
            item.attempts -= 1;
            if delay == 0 {
                item.state = State::Ready;
                return;
            }
            delay
        }
        Released::Failed(_) if most > 0 && item.attempts >= most => {
            item.state = State::Dead;
            return;
        }
        Released::Failed(Some(0)) => {
            (item.state, item.place) = (State::Ready, place);
            return;
        }
        Released::Failed(Some(delay)) => delay,
        Released::Failed(None) => (1 << (item.attempts - 1).min(30)).min(600),
    };
    if !matches!(as_what, Released::Untried(_)) {
        // It joins the end of the line once the delay is over.
        item.place = 0;
    }
    (item.state, item.until) = (State::Delayed, clock + u64::from(delay) + 1);
}
