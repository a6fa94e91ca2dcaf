//! Draws signals, waits, failure handlers, restarts, untrusted moves, and slots that come back.

use ftqueue::testing::PlantedBug;
use ftqueue::testing::work::{Item, Save, Signal, TextChanges, WaitFor, Way};

use super::*;

const NAMES: [&str; 3] = ["yes", "yes", "no"];

impl Run {
    pub(super) fn has_signals(&self) -> bool {
        self.signals > 0
    }

    pub(super) fn about_signals(&mut self) -> JobOp {
        let queue = self.queue();
        match self.random.below(32) {
            0..2 => self.declare(queue),
            2..5 => {
                let jobs = self.delivered_jobs(&queue);
                let leases = jobs.iter().map(|it| it.lease).chain([0]).collect();
                let not_begun = Released::NotBegun(self.random.below(2) as u32);
                // A job that has waited is rarely delivered, and only such a one can leave its group's order.
                let has_waited = jobs.iter().filter_map(flows::saved).any(|it| it.has_waited);
                let as_what = if has_waited { Released::Untried(1) } else { not_begun };
                JobOp::Release { leases, as_what, error: "".into() }
            }
            5..8 => {
                use ItemAction::{Cancel, CancelQuietly, Restart, RetryNow};
                let (ids, action) = (
                    self.saved_ids(&queue),
                    self.random.pick(&[Cancel, CancelQuietly, Restart, Restart, RetryNow]),
                );
                JobOp::Change {
                    queue,
                    action,
                    selection: Selection { ids, states: Default::default(), before_lease: 0 },
                }
            }
            8..11 => {
                let other = self.queue();
                let there = self.move_saved(queue.clone(), other.clone());
                if self.random.per_mille(500) {
                    return there;
                }
                self.execute(there.into());
                self.move_saved(other, queue)
            }
            11..20 => {
                let Some(job) = self.delivered_jobs(&queue).pop() else {
                    return self.declare(queue);
                };
                let (save, name) = (self.save(&job), self.random.pick(&["yes", "yes", "no", ""]));
                let timeout =
                    self.maybe(if name.is_empty() { 1_000 } else { 700 }, &[0, 30, 30, 300]);
                let wait_for = Some(WaitFor {
                    other_names: Vec::new(),
                    name: name.into(),
                    timeout,
                    time: self.now,
                });
                JobOp::Save(Save {
                    wait_for,
                    wait: save.wait.filter(|_| self.random.per_mille(200)),
                    ..save
                })
            }
            20..22 if self.has_sqs() => self.outage(queue),
            30.. => self.debounce(queue),
            _ => self.signal(queue),
        }
    }

    /// A later version comes while a job runs, sometimes just after its cancel and retry. Then that job sends itself again,
    /// or fails as a parent.
    fn debounce(&mut self, queue: Box<str>) -> JobOp {
        let group = self.maybe(600, &["g"]).map(Into::into);
        let options =
            ItemOptions { key: Some("v".into()), replace: Some(true), group, ..Default::default() };
        let items = vec![Content::with_options(self.now, &options, vec![("task", "a")], b"")];
        let push = || JobOp::Push { queue: queue.clone(), items: items.clone() };
        self.execute(push().into());
        let Some(job) = self.delivered_jobs(&queue).pop() else { return push() };
        if self.random.per_mille(200) {
            let child =
                Batch { queue: "parts".into(), items: vec![Content::new(self.now, vec![], b"")] };
            let save =
                Save { children: vec![child], wait: None, wait_for: None, ..self.save(&job) };
            self.execute(JobOp::Save(save).into());
            self.execute(JobOp::Delete { queue: "parts".into() }.into());
            self.execute(push().into());
            return JobOp::Release {
                leases: vec![job.lease],
                as_what: Released::Failed(None),
                error: "503".into(),
            };
        }
        if self.random.per_mille(300) {
            for action in [ItemAction::Cancel, ItemAction::Retry] {
                let selection =
                    Selection { ids: vec![job.id], states: Default::default(), before_lease: 0 };
                self.execute(JobOp::Change { queue: queue.clone(), action, selection }.into());
            }
        }
        self.execute(push().into());
        self.execute(
            JobOp::Commit { acks: vec![job.lease], pushes: vec![Batch { queue, items }] }.into(),
        );
        JobOp::Ack { leases: vec![job.lease] }
    }

    /// Jobs die into a dead-letter queue, and sometimes their handlers too. Then all that is there moves back.
    fn outage(&mut self, queue: Box<str>) -> JobOp {
        let (letters, declare) = (self.queue(), self.declare(queue.clone()));
        self.execute(declare.into());
        if letters != queue {
            let texts = TextChanges { dead_queue: Some(letters.clone()), ..Default::default() };
            self.execute(
                JobOp::Set { queue: queue.clone(), changes: Default::default(), texts }.into(),
            );
        }
        for _ in 0..self.random.between(1, 2) {
            let leases = self.delivered_jobs(&queue).iter().map(|it| it.lease).chain([0]).collect();
            self.execute(
                JobOp::Release { leases, as_what: Released::Dead, error: "503".into() }.into(),
            );
        }
        let ids = self.all_jobs(&letters).iter().map(|it| it.id).collect();
        JobOp::Move {
            queue: letters,
            to: Some(queue),
            ids,
            time: self.now,
            is_trusted: true,
            way: Way::ByTask,
        }
    }

    fn move_saved(&mut self, queue: Box<str>, to: Box<str>) -> JobOp {
        let (mut ids, is_trusted) = (self.saved_ids(&queue), self.random.per_mille(300));
        ids.sort_unstable();
        JobOp::Move { queue, to: Some(to), ids, time: self.now, is_trusted, way: Way::ByTask }
    }

    /// Handlers, and the settings beside them.
    fn declare(&mut self, queue: Box<str>) -> JobOp {
        let on_failure = ["a", "b"].map(|task| (task.into(), self.random.per_mille(850))).into();
        let rated = self.maybe(400, &[1, 1, 0]);
        let changes = SettingChanges {
            paused: Some(false),
            max_attempts: self.maybe(300, &[1, 2]),
            max_per_group: rated,
            group_period: rated.map(|_| self.random.pick(&[1, 5, 90])),
            exempt_wakes: self.maybe(500, &[true, true, false]),
            trusts_dead_queue: self.maybe(500, &[true, false]),
            ..Default::default()
        };
        JobOp::Set { queue, changes, texts: TextChanges { on_failure, ..Default::default() } }
    }

    /// It is sent first under a one-time name, and often twice.
    fn signal(&mut self, queue: Box<str>) -> JobOp {
        let by = match self.maybe(250, &["k", "l", "m"]) {
            Some(key) => self.by_key(key.into()),
            None => By::Id(self.saved_ids(&queue)[0]),
        };
        let (name, value) =
            (self.random.pick(&NAMES).into(), self.random.pick(&["", "true"]).as_bytes().into());
        let signal = Signal { number: 0, name, value, sender: "ann".into(), time: self.now };
        let work = JobOp::Signal { queue, by, signal };
        let terms = Terms { one_time_name: Some([2, self.random.below(3)]), ..Terms::default() };
        for _ in 0..self.random.pick(&[0, 0, 0, 2]) {
            self.execute_with(work.clone().into(), terms);
        }
        work
    }

    /// One to three ids. Most are of jobs that have saved, if there are any.
    fn saved_ids(&mut self, queue: &str) -> Vec<u64> {
        let mut jobs = self.all_jobs(queue);
        let prefers_saved = self.random.per_mille(800);
        jobs.sort_by_cached_key(|it| {
            (prefers_saved && flows::saved(it).is_none(), self.random.next())
        });
        jobs.iter().map(|it| it.id).chain([999]).take(self.random.between(1, 3) as usize).collect()
    }

    fn all_jobs(&mut self, queue: &str) -> Vec<Item> {
        let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
        match self.execute(list.into()) {
            Some(JobReply::Items(items, _)) => items,
            _ => Vec::new(),
        }
    }

    /// Before the workers drain the queues: nothing waits for a signal, and the settings take no memory.
    pub(super) fn end_signals(&mut self, queue: &str) {
        let on_failure = ["a", "b"].map(|task| (task.into(), false)).into();
        let changes = SettingChanges { max_per_group: Some(0), ..Default::default() };
        let texts = TextChanges { on_failure, ..Default::default() };
        self.execute(JobOp::Set { queue: queue.into(), changes, texts }.into());
        for job in self.all_jobs(queue) {
            let wait = flows::saved(&job).and_then(|it| it.mailbox.as_ref()?.open_wait());
            if let Some(name) = wait.filter(|it| it.end.is_none()).map(|it| it.name.clone()) {
                let signal =
                    Signal { number: 0, name, value: [].into(), sender: "".into(), time: 1 };
                self.execute(
                    JobOp::Signal { queue: queue.into(), by: By::Id(job.id), signal }.into(),
                );
            }
        }
    }

    /// A job that has dropped its signal waits again once its lease ends. Gives whether there was one.
    pub(super) fn end_reopened_waits(&mut self) -> bool {
        let waits = |job: &Item| {
            flows::saved(job).and_then(|it| it.mailbox.as_ref()?.open_wait()).is_some()
        };
        let mut queues = QUEUES.to_vec();
        queues.retain(|queue| self.has_signals() && self.all_jobs(queue).iter().any(waits));
        for queue in &queues {
            self.end_signals(queue);
            self.execute(InternalOp::Due { now: self.now + 10_000 }.into());
        }
        !queues.is_empty()
    }
}

/// Panics if the state machine and the model differ.
pub(crate) fn run_with(seed: u64, bug: PlantedBug) {
    let mut run = Run::new(seed, 200, BTreeMap::new());
    [&mut run.unbroken, &mut run.restored].into_iter().for_each(|it| it.plant(Some(bug)));
    run.play(seed, 300);
}

#[test]
fn signals_and_failure_handlers_are_those_of_the_model_beside_all_other_features() {
    let expected = [
        "JobDead",
        "KeyAmbiguous",
        "checkpoint_hidden",
        "checkpoint_home_again",
        "flow_frees_group",
        "handler_long",
        "handler_exempt",
        "not_begun_gives_way",
        "whole_slot_given_back",
        "handler_of_cancel",
        "handler_after_stop",
        "behind_stop",
        "retry_undone",
        "stale_follow_up",
        "parent_overtaken",
        "stop_then_handler",
        "behind_flow",
        "behind_handler",
        "behind_key",
        "behind_ancestors_handler",
        "letter_behind_handler",
        "still_behind_handler",
        "handler_outdated",
        "handler_of_crash",
        "handler_of_expiry",
        "handler_of_failure",
        "restarted",
        "signal_early",
        "signal_ends_wait",
        "signal_late",
        "signal_repeated",
        "slot_given_back",
        "wait_timed_out",
        "wake_exempt",
    ];
    run_seeds(&[100, 300], 300, &expected, 2);
}

/// The seeds reach this only once in a hundred runs.
#[test]
fn a_firing_is_skipped_beside_a_flow_with_its_key() {
    let mut run = Run::new(0, 0, BTreeMap::new());
    run.open(Level::V0_6);
    let options = ItemOptions { key: Some("k".into()), ..Default::default() };
    let (item, next) = (Content::with_options(1, &options, Vec::new(), b"1"), run.occurrence());
    let [name, cron, zone] = ["s", "a", "UTC"].map(Into::into);
    let (items, skips) = (vec![item.clone()], Default::default());
    let schedule = Schedule { name, cron, zone, item, next, last: 0, skips };
    let (queues, extras) = (vec!["mail".into()], Default::default());
    let checkpoint = Some(Content::of_body(b"step"));
    for work in [
        JobOp::Push { queue: "mail".into(), items },
        JobOp::Receive { queues, most: 1, lease: None, extras },
        JobOp::Save(Save { lease: 1, version: 1, checkpoint, ..Default::default() }),
        JobOp::SetSchedule { queue: "mail".into(), schedule },
    ] {
        run.execute(work.into()).unwrap();
    }
    let (_, version, _) = run.unbroken.firings().next().unwrap();
    let (now, later) = (next.time, next.time + 1_000);
    let next = Occurrence { time: later, local: later };
    run.execute(InternalOp::Fire { version, now, at: now, next }.into());
    assert_eq!(run.model.seen.get("firing_beside_flow"), Some(&1));
}

/// One `Due` expires a job, and then ends the sleep of a parent with its key. The handler comes between them.
#[test]
fn the_handler_of_an_expired_job_is_stored_before_later_timers_end() {
    let seed = 202_701_080_600_183;
    Run::new(seed, 300, BTreeMap::new()).play(seed, 300);
}
