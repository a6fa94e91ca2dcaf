//! Draws what was added for SQS: terms, texts, windows of keys, runs, first times, reports by id and moves.

use std::collections::BTreeSet;
use std::num::NonZeroU64;

use ftqueue::testing::work::{
    Content, JobOp, JobReply, ReceiveExtras, Released, Report, SettingChanges, TextChanges, Way,
};
use ftqueue::testing::{Command, Condition, Terms};

use super::{QUEUES, Run};

const ANNOTATIONS: [&str; 3] = ["a", "b", "c"];

/// The changes after which a queue has no texts.
pub(super) fn no_texts() -> TextChanges {
    let annotations = ANNOTATIONS.map(String::from).into_iter().chain(many_annotations());
    TextChanges {
        dead_queue: Some("".into()),
        annotations: annotations.map(|key| (key.into(), None)).collect(),
        ..Default::default()
    }
}

/// With two more, a queue has as many as it can.
fn many_annotations() -> impl Iterator<Item = String> {
    (0..198).map(|number| number.to_string())
}

impl Run {
    pub(super) fn has_sqs(&self) -> bool {
        self.sqs > 0
    }

    /// Executes a command, in some runs with terms. An earlier push with a one-time name may be sent again first.
    pub(super) fn execute_with_any_terms(&mut self, command: Command) {
        let mut terms = Terms { timing: self.timing(&command), ..Terms::default() };
        if self.has_signals()
            && let Command::Job(work) = &command
        {
            let turn = self.unbroken.sequence() % 3;
            match **work {
                JobOp::Receive { .. } => terms.try_id = NonZeroU64::new(turn),
                JobOp::Commit { .. } | JobOp::Publish { .. } | JobOp::Finish { .. } => {
                    terms.exceeds_limits = !work.leases().is_empty() && turn == 0
                }
                _ => {}
            }
        }
        if self.has_sqs()
            && let Command::Job(work) = &command
        {
            terms.condition = match **work {
                JobOp::Set { .. } => self.maybe(300, &[Condition::Exists, Condition::IsNew]),
                JobOp::Save(_) => None,
                _ => work.queues().next().and_then(|_| self.maybe(300, &[Condition::Exists])),
            };
            if let JobOp::Push { queue, items } = &**work {
                self.push_again();
                // So few that other pushes have the same name.
                terms.one_time_name = self.maybe(600, &[[1, 1], [1, 2], [2, 1]]);
                self.one_time
                    .extend(terms.one_time_name.map(|_| (queue.clone(), items.clone(), terms)));
            }
        }
        self.execute_with(command, terms);
    }

    fn push_again(&mut self) {
        if self.one_time.is_empty() || self.random.per_mille(600) {
            return;
        }
        let place = self.random.below(self.one_time.len() as u64) as usize;
        let (mut queue, items, mut terms) = self.one_time[place].clone();
        // A long body is pushed only once, or `check_bodies` could not tell the copies apart.
        if items.iter().all(|item| item.body().len() < 5) {
            match self.random.below(4) {
                0 => queue = self.queue(),
                1 => terms.one_time_name = Some([1, 3]),
                _ => {}
            }
        }
        let (now, trace) = (self.now, self.maybe(300, &[("trace", "of this try")]));
        let later = |it: &Content| {
            let headers = trace.map_or_else(|| it.headers(), |header| vec![header]);
            Content::with_options(now, &it.options(), headers, it.body())
        };
        let items = items.iter().map(later).collect();
        self.execute_with(JobOp::Push { queue, items }.into(), terms);
    }

    pub(super) fn texts(&mut self) -> TextChanges {
        let mut texts = TextChanges::default();
        if !self.has_sqs() {
            return texts;
        }
        texts.dead_queue = self.maybe(700, &["", "7", "mail", "mail", "audit"]).map(Into::into);
        for key in ANNOTATIONS {
            // Two long ones just fit.
            let length = self.maybe(300, &[None, Some(0), Some(3), Some(32_767), Some(32_767)]);
            let value = length.map(|length| length.map(|length| "v".repeat(length).into()));
            texts.annotations.extend(value.map(|value| (key.into(), value)));
        }
        if self.random.per_mille(30) {
            texts.annotations.extend(many_annotations().map(|key| (key.into(), Some("".into()))));
        }
        texts
    }

    pub(super) fn about_sqs(&mut self) -> JobOp {
        use Released::{Dead, Failed, Untried};
        let queue = self.queue();
        match self.random.below(36) {
            0..4 => JobOp::Set { queue, changes: self.changes(), texts: self.texts() },
            4..7 => self.open_up(queue),
            7 => JobOp::GetQueue { queue },
            8..12 => JobOp::FreeOldestKeys { queue },
            12..14 => {
                JobOp::GetKey { queue, key: self.random.pick(&["k", "l", "m"]).into(), scope: None }
            }
            14..19 => self.move_some(queue),
            19..23 => self.receive_runs(queue),
            23..28 => {
                let receive = self.receive_runs(queue);
                let done = self.execute(receive.into());
                let handed = done.iter().flat_map(JobReply::handed_out).map(|it| it.lease);
                let leases = handed.chain(self.leases(1)).collect();
                JobOp::Release { leases, as_what: Dead, error: "poison".into() }
            }
            _ => {
                let report = match self.random.below(4) {
                    0 => Report::Ack,
                    1 => Report::Renew(self.maybe(500, &[1, 2])),
                    _ => Report::Release(
                        self.random.pick(&[
                            Failed(None),
                            Failed(Some(0)),
                            Untried(0),
                            Untried(1),
                            Dead,
                            Dead,
                        ]),
                        self.random.pick(&["", "broken"]).into(),
                    ),
                };
                JobOp::ById { ids: self.ids(&queue, 800), queue, report }
            }
        }
    }

    /// Most other settings hold items back, so few would die twice, or meet a lease of their group.
    fn open_up(&mut self, queue: Box<str>) -> JobOp {
        let changes = SettingChanges {
            paused: Some(false),
            max_attempts: Some(1),
            max_leased: Some(0),
            max_per_period: Some(0),
            max_leased_per_group: Some(self.random.pick(&[0, 1, 3])),
            key_window: self.maybe(500, &[2, 5]),
            ..Default::default()
        };
        let dead_queue = Some(if *queue == *"7" { "mail" } else { "7" }.into());
        JobOp::Set { queue, changes, texts: TextChanges { dead_queue, ..Default::default() } }
    }

    fn receive_runs(&mut self, queue: Box<str>) -> JobOp {
        let extras = ReceiveExtras { runs: true, time: self.now, ..Default::default() };
        let most = self.random.pick(&[1, 2, 4]);
        JobOp::Receive { queues: vec![queue], most, lease: Some(1), extras }
    }

    /// Some moves are executed at once, while their target has little room.
    fn move_some(&mut self, queue: Box<str>) -> JobOp {
        let ids = BTreeSet::from_iter(self.ids(&queue, 0)).into_iter().collect();
        let to = self.maybe(900, &QUEUES);
        let work = JobOp::Move {
            queue,
            to: to.map(Into::into),
            ids,
            time: self.now,
            is_trusted: true,
            way: Way::ByTask,
        };
        let Some(to) = to.filter(|_| self.random.per_mille(400)) else { return work };
        let limit = |most| JobOp::Set {
            queue: to.into(),
            changes: SettingChanges { max_items: Some(most), ..Default::default() },
            texts: TextChanges::default(),
        };
        self.execute(limit(2).into());
        self.execute(work.into());
        limit(0)
    }

    /// A few ids of a queue, or one that it lacks. Those of items without a lease number are left out so often, in thousandths.
    fn ids(&mut self, queue: &str, only_leased: u64) -> Vec<u64> {
        let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
        let least = u64::from(self.random.per_mille(only_leased));
        let mut known = vec![999];
        if let Some(JobReply::Items(items, _)) = self.execute(list.into()) {
            known.extend(items.iter().filter(|it| it.lease >= least).map(|it| it.id));
        }
        (0..=self.random.below(4)).map(|_| self.random.pick(&known)).collect()
    }
}
