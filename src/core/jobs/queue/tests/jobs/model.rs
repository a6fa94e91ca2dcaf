//! Against a model that is too simple to be wrong.

use std::collections::BTreeMap;

use super::*;
use crate::test_tools::Random;

/// An item as the model knows it.
#[derive(Clone, Debug)]
struct Known {
    body: i64,
    lease: u64,
    attempts: u32,
    state: State,
    until: u64,
    claimed: bool,
}

/// One queue, as a line of ids and a map of items.
#[derive(Default)]
struct Model {
    line: Vec<u64>,
    items: BTreeMap<u64, Known>,
    next: u64,
    leases: u64,
    clock: u64,
}

impl Model {
    fn push(&mut self, body: i64) {
        self.next += 1;
        let state = State::Ready;
        let known = Known { body, lease: 0, attempts: 0, state, until: 0, claimed: false };
        self.items.insert(self.next, known);
        self.line.push(self.next);
    }

    fn receive(&mut self, most: usize, seconds: u32) -> Vec<(u64, u64, u32)> {
        let taken: Vec<u64> = self.line.drain(..most.min(self.line.len())).collect();
        let handed = taken.into_iter().map(|id| {
            self.leases += 1;
            let item = self.items.get_mut(&id).unwrap();
            item.lease = self.leases;
            item.attempts += 1;
            (item.state, item.claimed) = (State::Leased, false);
            item.until = self.clock + u64::from(seconds) + 1;
            (id, item.lease, item.attempts)
        });
        handed.collect()
    }

    /// The item of a lease that counts; out of the line, if it is there.
    fn claim(&mut self, lease: u64) -> Option<u64> {
        let counts = |item: &Known| {
            item.lease == lease && lease > 0 && (item.state == State::Leased || item.claimed)
        };
        let (id, _) = self.items.iter().find(|(_, item)| counts(item))?;
        let id = *id;
        self.line.retain(|other| *other != id);
        self.items.get_mut(&id).unwrap().claimed = false;
        Some(id)
    }

    fn ready(&mut self, id: u64, claimed: bool) {
        let item = self.items.get_mut(&id).unwrap();
        (item.state, item.claimed) = (State::Ready, claimed);
        self.line.push(id);
    }

    fn fail(&mut self, id: u64, most: u32, claimed: bool) {
        if self.items[&id].attempts >= most {
            self.items.get_mut(&id).unwrap().state = State::Dead;
        } else {
            self.ready(id, claimed);
        }
    }

    fn tick(&mut self, most: u32) {
        self.clock += 1;
        let due = |item: &Known| matches!(item.state, State::Leased | State::Delayed);
        let due = self.items.iter().filter(|(_, item)| due(item) && item.until <= self.clock);
        let mut due: Vec<_> =
            due.map(|(id, item)| (item.until, item.state == State::Delayed, *id)).collect();
        due.sort_unstable();
        for (_, delayed, id) in due {
            if delayed { self.ready(id, false) } else { self.fail(id, most, true) }
        }
    }

    fn counts(&self) -> [u64; 4] {
        [State::Ready, State::Leased, State::Delayed, State::Dead]
            .map(|state| self.items.values().filter(|item| item.state == state).count() as u64)
    }
}

const ATTEMPTS: u32 = 3;

#[test]
fn answers_are_those_of_the_model() {
    for seed in 0..60 {
        let mut random = Random::new(seed);
        let mut queues = Queues::new(Limits::DEFAULT);
        let (lease, max_attempts) = (Some(3), Some(ATTEMPTS));
        call(
            &mut queues,
            JobOp::Set {
                queue: "7".into(),
                changes: SettingChanges { lease, max_attempts, ..Default::default() },
                texts: Default::default(),
            },
        )
        .unwrap();
        let mut model = Model::default();
        for _ in 0..400 {
            let some_lease = (model.leases + 1).saturating_sub(random.below(8));
            match random.below(16) {
                0..3 => {
                    let item = random.next().cast_signed();
                    act(&mut queues, IntegerOp::Push { queue: 1, item }).unwrap();
                    model.push(item);
                }
                3..5 => {
                    for body in 0..3 {
                        model.push(body);
                    }
                    push(&mut queues, "7", &["0", "1", "2"]);
                }
                5..8 => {
                    let most = 1 + random.index(4);
                    let items = receive(&mut queues, "7", most as u32, None);
                    let items = items.iter().map(|item| (item.id, item.lease, item.attempts));
                    assert!(items.eq(model.receive(most, 3)), "seed {seed}");
                }
                8 => {
                    let lost = call(&mut queues, JobOp::Ack { leases: vec![some_lease] });
                    let id = model.claim(some_lease);
                    assert_eq!(lost, Ok(JobReply::Lost(id.is_none().into())), "seed {seed}");
                    id.and_then(|id| model.items.remove(&id));
                }
                9 => {
                    let work = JobOp::Renew { leases: vec![some_lease], lease: Some(5) };
                    let id = model.claim(some_lease);
                    assert_eq!(call(&mut queues, work), Ok(JobReply::Lost(id.is_none().into())));
                    if let Some(item) = id.and_then(|id| model.items.get_mut(&id)) {
                        (item.state, item.until) = (State::Leased, model.clock + 6);
                    }
                }
                10 | 11 => {
                    let delay = random.below(3) as u32;
                    let released = Released::Failed(Some(delay));
                    let id = model.claim(some_lease);
                    let lost = release(&mut queues, some_lease, released, "broken");
                    assert_eq!(lost, Ok(JobReply::Lost(id.is_none().into())), "seed {seed}");
                    let Some(id) = id else { continue };
                    if delay == 0 || model.items[&id].attempts >= ATTEMPTS {
                        model.fail(id, ATTEMPTS, false);
                    } else {
                        let until = model.clock + u64::from(delay) + 1;
                        let item = model.items.get_mut(&id).unwrap();
                        (item.state, item.until) = (State::Delayed, until);
                    }
                }
                12 => {
                    let popped = act(&mut queues, IntegerOp::Pop { queue: 1 });
                    let id = (!model.line.is_empty()).then(|| model.line.remove(0));
                    let item = id.and_then(|id| model.items.remove(&id));
                    assert_eq!(popped, Ok(Answer::Item(item.map(|item| item.body))), "seed {seed}");
                }
                13 => {
                    let id = 1 + random.below(model.next + 1);
                    let which = Which::Ids(vec![id]);
                    let removed = call(&mut queues, JobOp::Remove { queue: "7".into(), which });
                    let known = model.items.remove(&id).is_some();
                    model.line.retain(|other| *other != id);
                    assert_eq!(removed, Ok(JobReply::Changed(known.into())), "seed {seed}");
                }
                _ => {
                    // The clock goes on only while something runs.
                    if queues.needs_clock() {
                        tick(&mut queues);
                        model.tick(ATTEMPTS);
                    }
                }
            }
            let set = JobOp::Set {
                queue: "7".into(),
                changes: SettingChanges::default(),
                texts: Default::default(),
            };
            let Ok(JobReply::Settings(queue)) = call(&mut queues, set) else { panic!() };
            assert_eq!(queue.counts, model.counts(), "seed {seed}");
            if random.below(10) == 0 {
                queues = again(&queues);
            }
        }
    }
}
