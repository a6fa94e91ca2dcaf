//! What producers and workers do in runs in which they act like clients of SQS. They vary the calls of any kind of run, with
//! random numbers of their own.

use std::collections::BTreeMap;

use ftqueue::testing::work::{
    Content, Item, ItemOptions, JobOp, Released, Report, SettingChanges, TextChanges, Way,
};
use ftqueue::testing::{Condition, Terms};

use crate::random::Random;
use crate::topics::SUBSCRIBERS;
use crate::workers::QUEUES;

/// No worker receives from it, so its items leave only by moves.
const DEAD: &str = SUBSCRIBERS[2];
/// The queues that can get dead letters.
pub(crate) const WITH_LETTERS: [&str; 2] = [DEAD, QUEUES[0]];

pub(crate) struct Sqs {
    random: Random,
    /// Whether the items have their options and push times already.
    has_options: bool,
    /// The queues that are still to be set up, the last one first.
    setup: Vec<&'static str>,
    /// The last push with a one-time name.
    last_push: Option<(JobOp, Terms)>,
    /// The queue and the id of each lease that a worker got.
    handles: BTreeMap<u64, (String, u64)>,
}

impl Sqs {
    pub(crate) fn new(seed: u64, has_options: bool) -> Self {
        Self {
            random: Random::new(seed ^ 0x7371_735f_6361_6c6c),
            has_options,
            setup: SUBSCRIBERS.to_vec(),
            last_push: None,
            handles: BTreeMap::new(),
        }
    }

    /// What a producer does before its next push, if anything.
    pub(crate) fn aside(&mut self, time: u64) -> Option<(JobOp, Terms)> {
        if let Some(queue) = self.setup.pop() {
            return Some((self.set(queue), Terms::default()));
        }
        let name = self.random.pick(&SUBSCRIBERS);
        let work = match self.random.below(40) {
            // The answer was lost on its way from the replica, or is late.
            0..4 => return self.last_push.clone(),
            4..6 => {
                let conditions = [None, Some(Condition::Exists), Some(Condition::IsNew)];
                let condition = self.random.pick(&conditions);
                return Some((self.set(name), Terms { condition, ..Terms::default() }));
            }
            6..11 => {
                let from = self.random.pick(&[DEAD, DEAD, name]);
                let ids = (1..80).filter(|_| self.random.per_mille(500)).collect();
                let to = Some(self.random.pick(&QUEUES).into());
                JobOp::Move {
                    queue: from.into(),
                    to,
                    ids,
                    time,
                    is_trusted: true,
                    way: Way::ByTask,
                }
            }
            11 => JobOp::GetQueue { queue: name.into() },
            12 => JobOp::FreeOldestKeys { queue: name.into() },
            // The bodies of dead letters are read too.
            13 => JobOp::ListItems { queue: DEAD.into(), state: None, after: 0, most: 1_000 },
            _ => return None,
        };
        Some((work, Terms::default()))
    }

    /// Changes the items of a push at this true time. Gives the terms that all its tries have.
    pub(crate) fn vary_push(&mut self, work: &mut JobOp, time: u64) -> Terms {
        // Topics turn a push into a commit.
        if let JobOp::Commit { acks, pushes } = work
            && acks.is_empty()
            && let [batch] = &pushes[..]
        {
            *work = JobOp::Push { queue: batch.queue.clone(), items: batch.items.clone() };
        }
        let JobOp::Push { items, .. } = work else {
            return Terms::default();
        };
        if !self.has_options {
            items.iter_mut().for_each(|item| *item = self.message(item, time));
        }
        let terms = Terms {
            condition: self.random.per_mille(500).then_some(Condition::Exists),
            one_time_name: self.random.per_mille(800).then(|| [self.random.next(), 0]),
            ..Terms::default()
        };
        if terms.one_time_name.is_some() {
            self.last_push = Some((work.clone(), terms));
        }
        terms
    }

    /// Changes what a worker asks at this true time. Gives its terms.
    pub(crate) fn vary_work(&mut self, work: &mut JobOp, time: u64) -> Terms {
        if !self.random.per_mille(700) {
            return Terms::default();
        }
        if let JobOp::Receive { extras, .. } = work {
            (extras.runs, extras.time) = (self.random.per_mille(700), time);
            let condition = self.random.per_mille(500).then_some(Condition::Exists);
            return Terms { condition, ..Terms::default() };
        }
        if let Some(by_id) = self.by_id(work) {
            *work = by_id;
        }
        Terms::default()
    }

    /// A worker got these.
    pub(crate) fn note_handed(&mut self, items: &[Item]) {
        self.handles.extend(items.iter().map(|it| (it.lease, (it.queue.to_string(), it.id))));
    }

    /// The same report by ids, if its items are of one queue. Some have an old handle too, and some give up.
    fn by_id(&mut self, work: &JobOp) -> Option<JobOp> {
        let report = match work {
            JobOp::Ack { .. } if self.random.per_mille(400) => {
                let as_what = self.random.pick(&[Released::Dead, Released::Failed(Some(0))]);
                Report::Release(as_what, "poison".into())
            }
            JobOp::Ack { .. } => Report::Ack,
            JobOp::Renew { lease, .. } => Report::Renew(*lease),
            JobOp::Release { as_what, error, .. } => Report::Release(*as_what, error.clone()),
            _ => return None,
        };
        let mut handles: Vec<_> = work.leases().iter().map(|lease| &self.handles[lease]).collect();
        let queue = &handles[0].0;
        let old = self.handles.get(&work.leases()[0].saturating_sub(self.random.below(12)));
        handles.extend(old.filter(|it| it.0 == *queue && self.random.per_mille(300)));
        let ids =
            handles.iter().map(|(of, id)| (of == queue).then_some(*id)).collect::<Option<_>>()?;
        Some(JobOp::ById { queue: queue.as_str().into(), ids, report })
    }

    /// The same body with a group, a key or long headers.
    fn message(&mut self, item: &Content, time: u64) -> Content {
        let mut name = |often, names: &[&str]| {
            self.random.per_mille(often).then(|| self.random.pick(names).into())
        };
        let (group, key) = (name(500, &["ann", "bob", "cy"]), name(150, &["a", "b"]));
        let trace = self.random.per_mille(20).then(|| "t".repeat(5_000));
        let mut headers = item.headers();
        headers.extend(trace.as_deref().map(|trace| ("trace", trace)));
        let options = ItemOptions { group, key, ..item.options() };
        Content::with_options(time, &options, headers, item.body())
    }

    fn set(&mut self, queue: &str) -> JobOp {
        // No ring of dead queues: an item whose body is lost would go round it for ever.
        let dead_queue = match queue {
            DEAD => "",
            _ if queue == QUEUES[0] => DEAD,
            _ => self.random.pick(&WITH_LETTERS),
        };
        let note = self.random.per_mille(700).then(|| self.random.next().to_string().into());
        let annotations = [(self.random.pick(&["owner", "tag"]).into(), note)].into();
        let changes = SettingChanges {
            max_attempts: Some(self.random.pick(&[1, 2])),
            key_window: Some(self.random.pick(&[0, 1, 2])),
            max_items: (queue == DEAD).then(|| self.random.pick(&[0, 0, 3])),
            ..SettingChanges::default()
        };
        let texts =
            TextChanges { dead_queue: Some(dead_queue.into()), annotations, ..Default::default() };
        JobOp::Set { queue: queue.into(), changes, texts }
    }
}
