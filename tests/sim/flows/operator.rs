//! An operator disturbs the flows while the faults last, and then clears the dead jobs until nothing is left.

use std::collections::BTreeSet;

use ftqueue::testing::work::{
    ItemAction, JobOp, JobReply, Selection, SettingChanges, State, Which, Whose,
};

use super::job::QUEUES;
use crate::random::Random;

#[derive(Default)]
pub(super) struct Operator {
    /// What follows from its last look. The last call is sent first.
    plans: Vec<JobOp>,
    /// The queues whose dead jobs have had their last chance.
    retried: BTreeSet<Box<str>>,
    /// Whether it has seen that no job is left.
    pub(super) is_done: bool,
}

impl Operator {
    pub(super) fn has_plans(&self) -> bool {
        !self.plans.is_empty()
    }

    /// Its next call. It `clears` once all flows are sent and the faults have ended.
    pub(super) fn next(&mut self, random: &mut Random, clears: bool) -> JobOp {
        let queue = random.pick(&QUEUES).into();
        self.plans.pop().unwrap_or_else(|| match random.below(24) {
            _ if clears => JobOp::ListQueues { prefix: "".into(), after: None, most: 100 },
            0 => JobOp::Delete { queue },
            1 | 2 => {
                let state =
                    random.pick(&[State::Ready, State::Leased, State::Delayed, State::Dead]);
                JobOp::Remove { queue, which: Which::State(state) }
            }
            3..6 => JobOp::Set { queue, changes: policy(random), texts: Default::default() },
            6..15 => JobOp::Retry { queue, ids: Vec::new() },
            _ => JobOp::ListItems { queue, state: None, after: 0, most: 1_000 },
        })
    }

    pub(super) fn hear(&mut self, random: &mut Random, reply: &JobReply) {
        use ItemAction::{Cancel, Remove, Retry, RetryNow};
        match reply {
            JobReply::Items(items, _) if !items.is_empty() => {
                let item = &items[random.below(items.len() as u64) as usize];
                let queue = || item.queue.to_string().into();
                let selection =
                    Selection { ids: vec![item.id], states: Default::default(), before_lease: 0 };
                let change =
                    |action| JobOp::Change { queue: queue(), action, selection: selection.clone() };
                let whose = Whose::Job(queue(), item.id);
                self.plans = match random.below(6) {
                    0 => vec![JobOp::ListResults { whose, after: 0, most: 100 }],
                    1 | 2 => vec![change(Retry), change(Cancel)],
                    _ => vec![change(random.pick(&[Cancel, Remove, RetryNow]))],
                };
            }
            JobReply::Queues(all, _) => {
                let worked = all.iter().filter(|it| QUEUES.contains(&&*it.name.to_string()));
                self.is_done = worked.clone().all(|it| it.counts == [0; 4]);
                for it in worked.filter(|it| it.counts[State::Dead as usize] > 0) {
                    let queue: Box<str> = it.name.to_string().into();
                    self.plans.push(match self.retried.insert(queue.clone()) {
                        true => JobOp::Retry { queue, ids: Vec::new() },
                        false => JobOp::Remove { queue, which: Which::State(State::Dead) },
                    });
                }
            }
            _ => {}
        }
    }
}

fn policy(random: &mut Random) -> SettingChanges {
    let mut some = |value| Some(if random.per_mille(200) { value } else { 0 });
    SettingChanges {
        max_attempts: some(1),
        max_items: some(2).map(u64::from),
        max_leased: some(2),
        max_age: some(1),
        keep_dead: some(1),
        keep_keys: some(1),
        ..SettingChanges::default()
    }
}
