//! Draws overrides, scopes, ages, attempts of tasks, exact delays and bursts.

use ftqueue::testing::Timing;
use ftqueue::testing::work::{SettingSet, TextChanges};

use super::*;

const SCOPES: [&str; 2] = ["x", "y"];

impl Run {
    pub(super) fn vary_options(&mut self, options: &mut ItemOptions) {
        let scope = self.maybe(600, &SCOPES).filter(|_| options.key.is_some());
        options.key_scope = scope.map(Arc::from);
        options.max_age = self.maybe(150, &[1_000, 1_300]).filter(|_| options.ttl.is_none());
    }

    pub(super) fn scope(&mut self) -> Option<Box<str>> {
        self.has_signals().then(|| self.maybe(600, &SCOPES)).flatten().map(Box::from)
    }

    pub(super) fn by_key(&mut self, key: Box<str>) -> By {
        match self.scope() {
            Some(scope) => By::ScopedKey { key, scope },
            None => By::Key(key),
        }
    }

    /// Most delays end by the calendar.
    pub(super) fn timing(&mut self, command: &Command) -> Option<Timing> {
        use Released::{Failed, NotBegun, Snoozed, Untried};
        let Command::Job(work) = command else { return None };
        let (JobOp::Release { as_what, .. }
        | JobOp::ById { report: Report::Release(as_what, _), .. }) = &**work
        else {
            return None;
        };
        let has_delay = matches!(
            as_what,
            Failed(None | Some(1..)) | Untried(1..) | Snoozed(1..) | NotBegun(1..)
        );
        let surplus =
            (has_delay && self.has_signals()).then(|| self.maybe(700, &[0, 900, 999]))??;
        Some(Timing { time: self.now, surplus })
    }

    pub(super) fn about_rules(&mut self, queue: Box<str>) -> JobOp {
        let (mut changes, mut texts) = (SettingChanges::default(), TextChanges::default());
        match self.random.below(8) {
            0 => (changes, texts.dead_queue) = (self.changes(), self.texts().dead_queue),
            1 => {
                let name = self.random.pick(&["*", "*", "rate", "paused", "dead_queue"]);
                texts.clear = SettingSet::named(name).unwrap();
            }
            2 => {
                changes.max_attempts = self.maybe(700, &[0, 2, 20]);
                changes.caps_attempts = self.maybe(300, &[false]);
                texts.task_attempts =
                    ["a", "b"].map(|it| (it.into(), self.random.pick(&[0, 1, 25]))).into();
            }
            3..6 => {
                let (count, period) = self.random.pick(&[(7, 5), (7, 50), (5, 200)]);
                let rate = (Some(count), Some(period), self.maybe(900, &[2, 3, 5]));
                match self.random.per_mille(500) {
                    true => (changes.max_per_period, changes.rate_period, changes.burst) = rate,
                    false => {
                        (changes.max_per_group, changes.group_period, changes.group_burst) = rate
                    }
                }
            }
            _ => return self.version_after_death(queue),
        }
        texts.as_override = texts.task_attempts.is_empty() && self.random.per_mille(300);
        JobOp::Set { queue, changes, texts }
    }

    /// Few versions would otherwise die before the next one comes.
    fn version_after_death(&mut self, queue: Box<str>) -> JobOp {
        let (key, replace, priority) = (Some("k".into()), Some(true), Some(9));
        let options = ItemOptions { key, replace, priority, ..Default::default() };
        let items = vec![Content::with_options(self.now, &options, Vec::new(), b"x")];
        let push = JobOp::Push { queue: queue.clone(), items };
        self.execute(push.clone().into());
        let extras = ReceiveExtras::default();
        self.execute(JobOp::Receive { queues: vec![queue], most: 1, lease: None, extras }.into());
        let leases = self.leases.last().copied().into_iter().collect();
        self.execute(JobOp::Release { leases, as_what: Released::Dead, error: "".into() }.into());
        push
    }

    /// Before the workers drain the queues.
    pub(super) fn end_rules(&mut self, queue: &str) {
        let task_attempts = ["a", "b"].map(|task| (task.into(), 0)).into();
        let clear = SettingSet::named("*").unwrap();
        let changes = SettingChanges { max_per_period: Some(0), ..Default::default() };
        let texts = TextChanges { task_attempts, clear, ..Default::default() };
        self.execute(JobOp::Set { queue: queue.into(), changes, texts }.into());
    }
}

#[test]
fn overrides_scopes_delays_and_bursts_are_those_of_the_model() {
    let expected = [
        "attempts_of_task",
        "dead_replaced",
        "delay_ended_by_calendar",
        "expired_before_retry",
        "dead_left_out",
        "failed_cancelled",
        "limit_exceeded",
        "letter_replaced",
        "overridden",
        "removed_by_own_age",
        "retry_skipped",
        "served_in_burst",
        "stored_beside_other_scope",
        "stored_despite_kept_key",
        "superseded",
    ];
    run_seeds(&[1, 100], 1, &expected, 2);
}
