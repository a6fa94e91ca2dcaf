//! Draws the calls of flows: saves, results and siblings, on any lease and with any version.

use ftqueue::testing::work::{
    Batch, Content, ForParents, Item, ItemOptions, JobOp, JobReply, Progress, Save, Saved,
    SettingChanges, State, Whose,
};
use ftqueue::testing::{InternalOp, Level};

use super::{Run, run_seeds};

pub(super) fn saved(item: &Item) -> Option<&Saved> {
    item.flow.as_ref()?.saved.as_deref()
}

/// What a good worker sends for a job that it cannot ack yet.
pub(super) fn join(item: &Item) -> Option<JobOp> {
    let saved = saved(item).filter(|it| it.children.is_some_and(|it| it.live > 0))?;
    let (lease, version) = (item.lease, saved.version + 1);
    Some(JobOp::Save(Save { lease, version, wait: Some(0), ..Default::default() }))
}

impl Run {
    pub(super) fn has_flows(&self) -> bool {
        self.flows > 0
    }

    pub(super) fn about_flows(&mut self) -> JobOp {
        let queue = self.queue();
        let jobs = self.delivered_jobs(&queue);
        let Some(job) = jobs.first() else { return self.without_limits(queue) };
        match self.random.below(40) {
            0 if self.random.per_mille(500) => JobOp::Delete { queue },
            0..3 => self.intervention(queue, "k".into()),
            3 => JobOp::Retry { queue, ids: Vec::new() },
            4..8 => JobOp::ListResults {
                whose: match self.random.below(3) {
                    0 => Whose::Job(self.queue(), job.id),
                    _ => Whose::Lease(job.lease),
                },
                after: self.random.pick(&[0, 0, 1, u64::MAX]),
                most: self.random.pick(&[1, 100]),
            },
            8..22 => JobOp::Save(self.save(job)),
            22..25 => {
                let twice = JobOp::Save(self.save(job));
                self.execute(twice.clone().into());
                twice
            }
            _ => self.finish(&jobs),
        }
    }

    /// Up to three jobs that have lease numbers. Most of them run.
    pub(super) fn delivered_jobs(&mut self, queue: &str) -> Vec<Item> {
        let most = self.random.pick(&[1, 1, 2, 3]);
        let work = if self.random.per_mille(600) {
            let queues = vec![queue.into(), self.queue()];
            JobOp::Receive { queues, most, lease: Some(1), extras: Default::default() }
        } else {
            let state = self.maybe(600, &[State::Leased]);
            JobOp::ListItems { queue: queue.into(), state, after: 0, most: 1_000 }
        };
        let Some(JobReply::Received(mut jobs) | JobReply::Items(mut jobs, _)) =
            self.execute(work.into())
        else {
            return Vec::new();
        };
        jobs.retain(|it| it.lease > 0);
        jobs.sort_by_cached_key(|_| self.random.next());
        jobs.truncate(most as usize);
        jobs
    }

    /// Under most settings, few children would run.
    fn without_limits(&mut self, queue: Box<str>) -> JobOp {
        let changes = SettingChanges {
            paused: Some(false),
            max_leased: self.maybe(300, &[0]),
            max_per_period: self.maybe(300, &[0]),
            ..Default::default()
        };
        JobOp::Set { queue, changes, texts: Default::default() }
    }

    pub(super) fn save(&mut self, job: &Item) -> Save {
        let step = self.maybe(200, &[0, 0, 2]).unwrap_or(1);
        Save {
            lease: job.lease,
            version: saved(job).map_or(0, |it| it.version) + step,
            checkpoint: self.random.per_mille(600).then(|| self.saved_body()),
            progress: self.maybe(300, &[0, 3, u64::MAX]).map(|done| Progress { done, total: 9 }),
            children: (0..self.random.pick(&[0, 0, 1, 1, 2])).map(|_| self.batch()).collect(),
            drop_results_through: self.random.pick(&[0, 0, 1, u64::MAX]),
            wait: self.maybe(600, &[0, 0, 0, 1, 2, u64::MAX]),
            allow_siblings: self.random.per_mille(500),
            finished_step: self.has_signals() && self.random.per_mille(300),
            read_signal: if self.has_signals() { self.random.below(3) } else { 0 },
            ..Save::default()
        }
    }

    fn finish(&mut self, jobs: &[Item]) -> JobOp {
        let acks = Vec::from_iter(jobs.iter().map(|it| it.lease));
        let pushes = Vec::from_iter((0..self.random.pick(&[0, 0, 0, 1, 2])).map(|_| self.batch()));
        let publishes = self.has_topics() && self.random.per_mille(200);
        let publications = Vec::from_iter(publishes.then(|| self.publication()));
        let siblings = if acks.len() == 1 { self.random.below(1 << pushes.len()) as u8 } else { 0 };
        #[allow(clippy::filter_map_bool_then, reason = "both closures draw from one generator")]
        let results = (0..acks.len() as u8)
            .filter_map(|place| self.random.per_mille(800).then(|| (place, self.saved_body())));
        let for_parents = ForParents { results: results.collect(), siblings };
        if for_parents == ForParents::default() {
            return JobOp::Ack { leases: acks };
        }
        JobOp::Finish { acks, pushes, publications, for_parents }
    }

    /// A checkpoint or a result.
    fn saved_body(&mut self) -> Content {
        self.long_bodies += 1;
        let body = format!("{:x<300}", self.long_bodies);
        Content::of_body(&body.as_bytes()[..self.random.pick(&[0, 5, 5, 300])])
    }
}

#[test]
fn a_group_keeps_its_turn_when_a_parent_leaves_a_child_in_it_even_after_its_lease() {
    let job = |queue: &str, group: &str| {
        let options = ItemOptions { group: Some(group.into()), ..Default::default() };
        let items = vec![Content::with_options(1, &options, Vec::new(), b"1")];
        vec![Batch { queue: queue.into(), items }]
    };
    let push = |group| JobOp::Commit { acks: Vec::new(), pushes: job("mail", group) };
    let save = |version, children, wait| {
        JobOp::Save(Save { lease: 1, version, children, wait, ..Default::default() })
    };
    let queues = vec!["mail".into()];
    let receive = JobOp::Receive { queues, most: 1, lease: Some(1), extras: Default::default() };
    for ticks in [0, 2] {
        let mut run = Run::new(0, 0, Default::default());
        run.open(Level::V0_6);
        for work in [push("a"), receive.clone(), save(1, job("audit", "a"), None), push("b")] {
            run.execute(work.into()).unwrap();
        }
        for from in 0..ticks {
            run.execute(InternalOp::Tick { from }.into());
        }
        run.execute(save(2, job("mail", "a"), Some(0)).into()).unwrap();
        let received = run.execute(receive.clone().into()).unwrap();
        assert_eq!(received.handed_out()[0].content.options().group.as_deref(), Some("a"));
    }
}

#[test]
fn flows_are_those_of_the_model_beside_all_other_features() {
    let expected = [
        "ChildrenLive",
        "Results",
        "SiblingsNotAllowed",
        "WrongVersion",
        "checkpoint_moved",
        "child_died",
        "child_removed",
        "child_retried",
        "child_skipped",
        "children_deleted",
        "children_nested",
        "children_refused",
        "parent_waits_again",
        "parent_woken",
        "result_discarded",
        "result_kept",
        "results_dropped",
        "results_swept",
        "save_repeated_after_its_lease",
        "saved_late",
        "siblings_added",
    ];
    run_seeds(&[150, 300, 500], 0, &expected, 10);
}
