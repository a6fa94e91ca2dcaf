//! An operator disturbs the flows while the faults last, and then clears the dead jobs until nothing is left.

use std::collections::BTreeSet;

use ftqueue::testing::work::{
    ItemAction, JobOp, JobReply, Selection, SettingChanges, State, TextChanges, Way, Which, Whose,
};
use ftqueue::testing::{Name, Queues, RetryAsked};

use super::job::{QUEUES, TASKS};
use crate::options::{LifeCycle, Options};
use crate::random::Random;

/// No run reaches this lease.
const ANY_LEASE: u64 = 1 << 40;

#[derive(Default)]
pub(super) struct Operator {
    /// What follows from its last look. The last call is sent first.
    plans: Vec<JobOp>,
    /// The queues whose dead jobs have had their last chance.
    retried: BTreeSet<Box<str>>,
    /// Whether it has seen that no job is left.
    pub(super) is_done: bool,
    /// Children that 0.6.0 has left without their parent would share their names with those of a restart.
    can_restart: bool,
}

impl Operator {
    pub(super) fn new(options: &Options) -> Self {
        let declare = |queue: &str| {
            let on_failure = TASKS.map(|task| (task.into(), true)).into();
            set_texts(queue, TextChanges { on_failure, ..Default::default() })
        };
        // The other queue knows only of the handlers that jobs carry.
        let plans = QUEUES[1..].iter().copied().filter(|_| options.handlers).map(declare).collect();
        Self { plans, can_restart: options.life_cycle == LifeCycle::Present, ..Self::default() }
    }

    pub(super) fn has_plans(&self) -> bool {
        !self.plans.is_empty()
    }

    /// Its next call. It `clears` once all flows are sent and the faults have ended. `risen` is a state with the present life cycle.
    pub(super) fn next(
        &mut self,
        random: &mut Random,
        clears: bool,
        risen: Option<&Queues>,
    ) -> JobOp {
        let is_new = self.plans.is_empty();
        match (self.draw(random, clears), risen) {
            (JobOp::Set { queue, .. }, Some(_)) if is_new && random.per_mille(500) => {
                let undoes =
                    [(TASKS[0].into(), Some(self.can_restart)), (TASKS[1].into(), Some(false))]
                        .into();
                set_texts(&queue, TextChanges { undoes, ..Default::default() })
            }
            // The calls of a plan have a bound on leases, and are not planned again.
            (JobOp::Change { queue, action: ItemAction::Retry, selection }, Some(state))
                if selection.before_lease == 0 =>
            {
                self.plan_retry(random, state, queue, selection)
            }
            (work, _) => work,
        }
    }

    /// Plans a retry as the API does, and gives its first call. A retry that changes nothing there is ordered as it is:
    /// the state can be behind, and the state machine must judge it again.
    fn plan_retry(
        &mut self,
        random: &mut Random,
        state: &Queues,
        queue: Box<str>,
        named: Selection,
    ) -> JobOp {
        let ways = [Way::ByTask, Way::Resume, Way::Restart];
        let way = random.pick(&ways[..if self.can_restart { 3 } else { 2 }]);
        let selection = Selection { before_lease: ANY_LEASE, ..named };
        let plan = state.plan_retry(
            &Name::from(&*queue),
            &selection,
            RetryAsked { way, failed_only: false },
        );
        let mut calls = Vec::from_iter(plan.operations().cloned());
        calls.reverse();
        let first = calls.pop();
        self.plans.extend(calls);
        first.unwrap_or(JobOp::Change { queue, action: ItemAction::of(way), selection })
    }

    fn draw(&mut self, random: &mut Random, clears: bool) -> JobOp {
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

fn set_texts(queue: &str, texts: TextChanges) -> JobOp {
    JobOp::Set { queue: queue.into(), changes: SettingChanges::default(), texts }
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
