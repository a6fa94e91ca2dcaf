//! The parts of a story that are about flows.

use super::super::*;
use super::story::Story;

const CHECKPOINT: &[u8] = b"page 7";
const PROGRESS: Progress = Progress { done: 7, total: 9 };

/// What ties the jobs of a story to a flow.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// One parent starts all three.
    Children,
    /// Other children of that parent add them.
    Siblings,
    /// Job 1 has the result of a child.
    Parent,
}

/// What a story remembers of its flow.
#[derive(Default)]
pub(super) struct Family {
    /// How many jobs were sent as children.
    sent: u64,
    /// The last version that job 1 has saved.
    version: u64,
    /// The lease and the last version of the parent of all three jobs.
    parent: Option<(u64, u64)>,
    /// How many jobs were acked, without the children of job 1.
    pub acks: u64,
    /// The jobs that were dead at a retry, and have not run since.
    pub retried: Vec<u64>,
}

fn one_part() -> Vec<Batch> {
    vec![Batch { queue: "parts".into(), items: vec![content("part")] }]
}

impl Story {
    /// Job 1 saves its place.
    pub(super) fn save(&mut self, save: Save) -> &mut Self {
        self.family.version += 1;
        self.call(JobOp::Save(Save {
            lease: self.lease,
            version: self.family.version,
            checkpoint: Some(Content::of_body(CHECKPOINT)),
            progress: Some(PROGRESS),
            archive: Vec::from_iter(save.children.is_empty().then(|| Content::of_body(b"steps"))),
            ..save
        }))
    }

    pub(super) fn spawn(&mut self) -> &mut Self {
        self.save(Save { children: one_part(), ..Default::default() })
    }

    pub(super) fn wait(&mut self) -> &mut Self {
        self.save(Save { wait: Some(0), drop_results_through: 1, ..Default::default() })
    }

    /// With an empty name, job 1 sleeps for a millisecond.
    pub(super) fn wait_for(&mut self, name: &str) -> &mut Self {
        let wait = WaitFor {
            other_names: Vec::new(),
            name: name.into(),
            timeout: name.is_empty().then_some(1),
            time: self.now,
        };
        self.save(Save { wait_for: Some(wait), read_signal: 9, ..Default::default() })
    }

    /// Job 1 gets a signal, unless a later version has replaced it.
    pub(super) fn signal(&mut self) -> &mut Self {
        assert!(!self.outcome.iter().any(|it| it.starts_with('1')), "{}: 1 is early", self.name);
        let sent = signals::send(&mut self.queues, By::Id(self.id), "yes", 0);
        assert!(sent.is_ok() || self.setup.job.replace.is_some(), "{}: {sent:?}", self.name);
        self
    }

    pub(super) fn join(&mut self) -> &mut Self {
        self.spawn().wait()
    }

    /// The child of job 1 returns its result, unless it has ended with job 1.
    pub(super) fn end_child(&mut self) -> &mut Self {
        assert!(!self.outcome.iter().any(|it| it.starts_with('1')), "{}: 1 is early", self.name);
        let first = listed(&mut self.queues, "q").into_iter().find(|it| it.id == self.id);
        if first.is_some_and(|it| it.state != State::Dead) {
            self.finish_part(Vec::new()).family.acks -= 1;
        }
        assert_eq!(self.receive("parts"), None, "{}: a child goes on", self.name);
        self
    }

    pub(super) fn lose_child(&mut self) -> &mut Self {
        self.call(JobOp::Delete { queue: "parts".into() })
    }

    pub(super) fn send_as_child(&mut self, item: Content) {
        self.family.sent += 1;
        let batches = vec![Batch { queue: "q".into(), items: vec![item] }];
        if self.setup.role == Some(Role::Siblings) {
            self.save_parent(one_part(), None).finish_part(batches);
        } else {
            self.save_parent(batches, None);
        }
    }

    /// However its children have ended, their parent runs again, and has counted each once.
    pub(super) fn check_parent(&mut self) {
        if self.family.parent.is_none() {
            return;
        }
        let parent = self.save_parent(Vec::new(), Some(0)).receive("parents");
        let children = parent.and_then(|it| it.flow?.saved?.children).expect(&self.name);
        let dead = self.outcome.iter().filter(|it| it.ends_with(":dead")).count() as u64;
        let all = self.family.sent * if self.setup.role == Some(Role::Siblings) { 2 } else { 1 };
        let told = [children.done, children.dead, children.numbers().iter().sum()];
        // A retried child counts as done without a run if another job has its kept key.
        let left = ids_of(&listed(&mut self.queues, "q"));
        let gone = self.family.retried.iter().filter(|id| !left.contains(id)).count() as u64;
        let stood_for = if self.setup.keeps_keys() { gone } else { 0 };
        assert_eq!(told, [self.family.acks + stood_for, dead, all], "{}: {children:?}", self.name);
    }

    /// Wherever job 1 is, it has what it has saved. No other job has that.
    pub(super) fn check_saved(&self, item: &Item, is_first: bool) {
        let saved = item.flow.as_ref().and_then(|it| it.saved.as_ref());
        let told =
            saved.map(|it| (it.version, it.progress, it.checkpoint.as_ref().map(Content::body)));
        // Lists have no checkpoints.
        let checkpoint = (item.state == State::Leased).then_some(CHECKPOINT);
        let version = Some(self.family.version).filter(|it| is_first && *it > 0);
        assert_eq!(told, version.map(|it| (it, Some(PROGRESS), checkpoint)), "{}", self.name);
    }

    fn save_parent(&mut self, children: Vec<Batch>, wait: Option<u64>) -> &mut Self {
        let (lease, last) = self.family.parent.unwrap_or_else(|| {
            self.call(JobOp::Push { queue: "parents".into(), items: vec![content("parent")] });
            (self.receive("parents").expect(&self.name).lease, 0)
        });
        let version = last + 1;
        self.family.parent = Some((lease, version));
        let save = Save { lease, version, children, wait, allow_siblings: true, ..Save::default() };
        self.call(JobOp::Save(save))
    }

    fn finish_part(&mut self, pushes: Vec<Batch>) -> &mut Self {
        let acks = vec![self.receive("parts").expect(&self.name).lease];
        let results = vec![(0, Content::of_body(b"7"))];
        let for_parents = ForParents { results, siblings: pushes.len() as u8 };
        self.call(JobOp::Finish { acks, pushes, publications: Vec::new(), for_parents })
    }
}
