//! What the driver asks about flows.

use super::*;

/// How many kinds of steps there are.
pub(super) const KINDS: u64 = 10;
/// A checkpoint or a result with more bytes becomes a stub.
const LONGEST_IN_MEMORY: usize = 254;

fn saved(item: &Item) -> Option<&Saved> {
    item.flow.as_ref()?.saved.as_deref()
}

fn next_save(item: &Item) -> Save {
    let version = saved(item).map_or(0, |it| it.version) + 1;
    Save { lease: item.lease, version, ..Default::default() }
}

/// Does what the libraries do: a job that has begun saves one more step, and a child returns a result. Neither is ever refused.
pub(super) fn finish_or_join(queues: &mut Queues, item: &Item) {
    let (is_child, longest) = (
        item.flow.as_ref().is_some_and(|it| it.parent.is_some()),
        Content::of_body(&[b'x'; LONGEST_IN_MEMORY]),
    );
    let wait = saved(item).and_then(|it| it.children).filter(|it| it.live > 0).map(|_| 0);
    if saved(item).is_some() {
        call(
            queues,
            JobOp::Save(Save { checkpoint: Some(longest.clone()), wait, ..next_save(item) }),
        )
        .unwrap();
    }
    if wait.is_none() && is_child {
        let for_parents = ForParents { results: vec![(0, longest)], siblings: 0 };
        let (acks, pushes, publications) = (vec![item.lease], Vec::new(), Vec::new());
        call(queues, JobOp::Finish { acks, pushes, publications, for_parents }).unwrap();
    } else if wait.is_none() {
        assert_eq!(call(queues, JobOp::Ack { leases: vec![item.lease] }), NONE_LOST);
    }
}

impl Driver {
    pub(super) fn flow_step(&mut self, kind: u64) {
        let (shape, queue) = (self.shape, self.queue(self.shape.from_many));
        if kind >= 8 {
            return self.signal_or_kill(queue, kind == 8);
        }
        let most = if kind < 4 { shape.batch.min(30) } else { 1 };
        let mut jobs = self.receive(queue.clone(), most);
        if jobs.is_empty() {
            let items = self.items(most);
            self.call(JobOp::Push { queue: queue.clone(), items });
            jobs = self.receive(queue, most);
        }
        for job in &jobs {
            let (queue, mut save) = (self.next_stage(), self.save(job));
            // Many parents with one child each, or one parent with many.
            let count = [0, 0, 1, 1].get(kind as usize).copied().unwrap_or(shape.batch);
            let items = self.items(count);
            save.children.extend((count > 0).then(|| Batch { queue: queue.clone(), items }));
            self.call(JobOp::Save(save));
            match kind {
                3 | 5 | 6 => self.return_results(queue, count),
                7 => self.add_siblings(queue),
                _ => {}
            }
        }
        if let Some(job) = jobs.first() {
            self.call(JobOp::ListResults { whose: Whose::Lease(job.lease), after: 0, most: 5 });
        }
    }

    /// Jobs get signals, or die with failure handlers.
    fn signal_or_kill(&mut self, queue: Box<str>, signals: bool) {
        let (shape, item) = (self.shape, Content::new(1, vec![("task", "t")], b""));
        let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
        self.call(JobOp::Set { queue: queue.clone(), changes: Default::default(), texts });
        self.call(JobOp::Push { queue: queue.clone(), items: vec![item; shape.batch] });
        for job in self.receive(queue.clone(), shape.batch) {
            let (name, value) = ("n".repeat(100).into(), vec![0; shape.error].into());
            let signal =
                Signal { number: 0, name, value, sender: "s".repeat(64).into(), time: NOW };
            self.call(match signals {
                true => JobOp::Signal { queue: queue.clone(), by: By::Id(job.id + 1), signal },
                false => JobOp::Release {
                    leases: vec![job.lease],
                    as_what: Released::Dead,
                    error: "x".repeat(shape.error).into(),
                },
            });
        }
    }

    /// The smallest children fill the state. Then each grows as much as it can: by a checkpoint, a result, or siblings.
    pub(super) fn inflate(&mut self, way: u64) {
        let parts = |count| vec![Batch { queue: "parts".into(), items: vec![content(""); count] }];
        self.call(JobOp::Push { queue: "parent".into(), items: vec![content("")] });
        let Some(parent) = self.receive("parent".into(), 1).pop() else { return };
        let mut spawn = Save { children: parts(100), allow_siblings: true, ..next_save(&parent) };
        while self.passed.is_none() && self.call(JobOp::Save(spawn.clone())).is_some() {
            spawn.version += 1;
        }
        let body = Content::of_body(&[b'x'; LONGEST_IN_MEMORY]);
        while let Some(job) = self.receive("parts".into(), 1).pop().filter(|it| saved(it).is_none())
        {
            let finish = |pushes: Vec<Batch>, results| {
                let for_parents = ForParents { results, siblings: pushes.len() as u8 };
                JobOp::Finish {
                    acks: vec![job.lease],
                    pushes,
                    publications: Vec::new(),
                    for_parents,
                }
            };
            let work = match way % 3 {
                0 => JobOp::Save(Save {
                    checkpoint: Some(body.clone()),
                    wait: Some(0),
                    ..next_save(&job)
                }),
                1 => finish(Vec::new(), vec![(0, body.clone())]),
                _ => finish(parts(5), Vec::new()),
            };
            if self.call(work).is_none() || self.passed.is_some() {
                break;
            }
        }
    }

    fn save(&mut self, job: &Item) -> Save {
        let shape = self.shape;
        Save {
            checkpoint: (!shape.has(40)).then(|| self.saved_body()),
            // The longest numbers take the most bytes.
            progress: shape.has(41).then_some(Progress { done: u64::MAX, total: u64::MAX }),
            drop_results_through: if shape.has(42) { u64::MAX } else { 0 },
            wait: (!shape.has(43)).then_some(if shape.has(44) { u64::MAX } else { 0 }),
            allow_siblings: true,
            ..next_save(job)
        }
    }

    fn return_results(&mut self, queue: Box<str>, most: usize) {
        let acks = self.leases(queue, most);
        let results = (0..acks.len() as u8).map(|place| (place, self.saved_body())).collect();
        self.finish(acks, Vec::new(), ForParents { results, siblings: 0 });
    }

    fn add_siblings(&mut self, queue: Box<str>) {
        for lease in self.leases(queue, 8) {
            let count = self.pick([1, 1, 8]);
            let pushes =
                (0..count).map(|_| Batch { queue: self.next_stage(), items: self.items(1) });
            let (pushes, results) = (pushes.collect(), vec![(0, self.saved_body())]);
            self.finish(
                vec![lease],
                pushes,
                ForParents { results, siblings: u8::MAX >> (8 - count) },
            );
        }
    }

    fn finish(&mut self, acks: Vec<u64>, pushes: Vec<Batch>, for_parents: ForParents) {
        if !acks.is_empty() {
            self.call(JobOp::Finish { acks, pushes, publications: Vec::new(), for_parents });
        }
    }

    /// A checkpoint or a result. Most are longer than their jobs.
    fn saved_body(&self) -> Content {
        Content::of_body(&vec![
            b'x';
            if self.shape.has(45) { self.shape.body } else { LONGEST_IN_MEMORY }
        ])
    }
}
