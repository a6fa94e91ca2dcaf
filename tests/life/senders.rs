//! What the application sends: jobs, the firings of its schedule, and signals.

use std::sync::Arc;

use ftqueue::testing::InternalOp;
use ftqueue::testing::work::{
    By, Content, ItemOptions, JobOp, Occurrence, Schedule, Signal, Skips,
};

use crate::oracle::{Actor, Address, Origin};
use crate::plan::{Call, Handling, KEPT, Keys, QUEUES};
use crate::story::tell;
use crate::world::World;

/// The name of all signals.
pub(crate) const SIGNAL: &str = "paid";
/// The body of a firing. That of any other job is its number.
pub(crate) const FIRING: &[u8] = b"firing";
/// The schedule has the first one. All tasks use both, so their scopes must keep them apart.
const KEYS: [&str; 2] = ["k0", "k1"];

impl World<'_> {
    /// The options that a task's code gives to each job.
    fn options_of(&self, task: usize, key: Option<&str>) -> ItemOptions {
        let task = &self.plan.tasks[task];
        let key = key.filter(|_| task.keys != Keys::None);
        let carries = |keys| key.is_some() && task.keys == keys && self.is_upgraded();
        ItemOptions {
            key: key.map(Arc::from),
            key_scope: key.map(|_| task.name.as_str().into()),
            replace: (key.is_some() && task.keys == Keys::Replace).then_some(true),
            keep_key: carries(Keys::Kept).then_some(KEPT),
            key_window: carries(Keys::Window).then_some(KEPT),
            on_failure: (task.handling != Handling::None && self.is_upgraded()).then_some(true),
            ..ItemOptions::default()
        }
    }

    /// A new job, of which the oracle is told. Gives its number, and what is pushed.
    pub(crate) fn new_job(&mut self, task: usize, origin: Origin) -> (usize, Content) {
        let key = KEYS[usize::from(self.random.per_mille(250))];
        let has_key = origin == Origin::Sent
            || self.plan.tasks[task].keys != Keys::Replace && self.random.per_mille(300);
        let mut options = self.options_of(task, has_key.then_some(key));
        if self.random.per_mille(self.plan.grouped) {
            options.group = Some(self.random.pick(&["g0", "g1"]).into());
        }
        if self.random.per_mille(self.plan.limited) {
            let limit = Some(self.random.between(1, 15) * 1_000);
            *if self.random.per_mille(500) { &mut options.ttl } else { &mut options.max_age } =
                limit;
        }
        options.delay = self.random.per_mille(100).then(|| self.random.between(1, 10) * 1_000);
        options.priority = self.random.per_mille(100).then_some(1);
        let job = self.oracle.expect(task, origin, &options, self.time());
        let headers = vec![("task", self.plan.tasks[task].name.as_str())];
        (job, Content::with_options(self.time(), &options, headers, job.to_string().as_bytes()))
    }

    pub(crate) fn send(&mut self) {
        let task = self.random.pick(&self.plan.sent);
        let (job, content) = self.new_job(task, Origin::Sent);
        let queue = QUEUES[self.plan.tasks[task].queue].into();
        match self.cluster.call(JobOp::Push { queue, items: vec![content] }) {
            Ok(reply) if reply.ids(&[1]) == Some(vec![0]) => self.oracle.skipped(job),
            Ok(_) => self.oracle.stored(job),
            Err(rejection) => return self.refused(rejection),
        }
        self.look();
    }

    pub(crate) fn set_schedule(&mut self) {
        let Some((index, interval)) = self.plan.schedule else { return };
        let (task, options) = (&self.plan.tasks[index], self.options_of(index, Some(KEYS[0])));
        let schedule = Schedule {
            name: "often".into(),
            cron: format!("@every {interval}s").into(),
            zone: "UTC".into(),
            item: Content::with_options(0, &options, vec![("task", &task.name)], FIRING),
            next: Occurrence { time: self.time(), local: self.time() },
            last: 0,
            skips: Skips::default(),
        };
        let set = JobOp::SetSchedule { queue: QUEUES[task.queue].into(), schedule };
        self.cluster.call(set).expect("it fits");
    }

    /// Fires the schedule, if its time has come.
    pub(crate) fn fire(&mut self) {
        let Some((task, interval)) = self.plan.schedule else { return };
        let firing = |world: &Self| {
            let (time, version, it) = world.cluster.state().firings().next().expect("it was set");
            (time, version, it.last, it.skips.count, it.item.options())
        };
        let ((time, version, last, skips, options), now) = (firing(self), self.time());
        if time > now {
            return;
        }
        let job = self.oracle.expect(task, Origin::Firing, &options, now);
        if last == 0 && self.plan.seed.is_multiple_of(4) {
            // A deploy has broken the first firing, which then holds up the later ones.
            self.misfits.insert(Actor::Job(job), self.now + 70);
            self.unnoticed = Some(Actor::Job(job));
        }
        let next = Occurrence { time: now + interval * 1_000, local: now + interval * 1_000 };
        self.cluster.internal(InternalOp::Fire { version, now, at: now, next });
        match firing(self) {
            (.., count, _) if count > skips => self.oracle.skipped(job),
            (_, _, fired, ..) if fired > last => self.oracle.stored(job),
            _ => tell!("the firing is refused"),
        }
        self.look();
    }

    /// A webhook signals a job, whatever has become of it.
    pub(crate) fn signal(&mut self) {
        let tasks = &self.plan.tasks;
        let jobs = self.oracle.visible_jobs(|task| tasks[task].calls.contains(&Call::Wait));
        if jobs.is_empty() {
            return;
        }
        // Dead letters are rare, so they get more than their share.
        let letter = jobs.iter().copied().rfind(|it| self.oracle.is_letter(*it));
        let job = self.random.pick(&jobs);
        let job = letter.filter(|_| self.random.per_mille(500)).unwrap_or(job);
        let Address { queue, id, key } = self.oracle.address_of(job);
        let by = match key.filter(|_| self.random.per_mille(500)) {
            Some((scope, key)) => By::ScopedKey { key, scope },
            None => By::Id(id),
        };
        // A listing shows the sender, so that tells which job has got this signal.
        let sender: Box<str> = self.cluster.state().sequence().to_string().into();
        let signal = Signal {
            number: 0,
            name: SIGNAL.into(),
            value: Arc::default(),
            sender: sender.clone(),
            time: self.time(),
        };
        let answer = self.cluster.call(JobOp::Signal { queue, by: by.clone(), signal });
        tell!("job {job} is signalled by {by:?}: {answer:?}");
        if answer.is_ok() {
            self.look();
        }
        self.oracle.signalled(job, &by, answer.map(|_| sender));
    }
}
