//! The state machine without replicas. For a while after a snapshot, a copy executes all operations too.

use ftqueue::testing::work::{Item, JobOp, JobReply};
use ftqueue::testing::{
    Command, Executed, Incarnation, InternalOp, Limits, Member, Operation, Queues, Rejection,
    ReplicaId, Reply,
};

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(1) };

pub(crate) struct Cluster {
    /// Only [`Self::order`] changes it, or the copy would differ.
    queues: Queues,
    copy: Option<Queues>,
}

impl Cluster {
    pub(crate) fn new(queues: Queues) -> Self {
        Self { queues, copy: None }
    }

    pub(crate) fn state(&self) -> &Queues {
        &self.queues
    }

    fn order(&mut self, command: impl Into<Command>) -> Option<Executed> {
        let operation = Operation::new(command, None);
        let is_raise = matches!(&operation.command, Command::Internal(it) if matches!(**it, InternalOp::Raise { .. }));
        assert!(
            is_raise || operation.level() <= self.queues.level(),
            "no replica orders {operation:?}"
        );
        let executed = self.queues.deliver(ORIGIN, &operation);
        if let Some(copy) = &mut self.copy {
            let of_copy = copy.deliver(ORIGIN, &operation);
            assert_eq!(of_copy, executed, "a snapshot's copy answers otherwise\n{operation:?}");
        }
        executed
    }

    pub(crate) fn internal(&mut self, internal: InternalOp) {
        self.order(internal);
    }

    pub(crate) fn call(&mut self, work: JobOp) -> Result<JobReply, Rejection> {
        self.order(work).expect("a call has an answer").result.map(|reply| match reply {
            Reply::Job(reply) => reply,
            other => panic!("{other:?}"),
        })
    }

    /// All jobs of a queue, as `peek` shows them.
    pub(crate) fn list(&mut self, queue: &str) -> Vec<Item> {
        let (mut all, mut next) = (Vec::new(), Some(0));
        while let Some(after) = next {
            let list = JobOp::ListItems { queue: queue.into(), state: None, after, most: 1_000 };
            let Ok(JobReply::Items(page, more)) = self.call(list) else { panic!("no {queue}") };
            all.extend(page);
            next = more;
        }
        all
    }

    /// How many jobs of a queue are ready, leased, delayed and dead.
    pub(crate) fn counts(&mut self, queue: &str) -> [u64; 4] {
        match self.call(JobOp::GetQueue { queue: queue.into() }) {
            Ok(JobReply::Settings(summary)) => summary.counts,
            other => panic!("{other:?}"),
        }
    }

    /// Begins a copy from a snapshot.
    pub(crate) fn take_snapshot(&mut self) {
        self.check();
        let mut copy = Queues::new(Limits::DEFAULT);
        self.queues.encode(&mut |part| copy.read_part(part)).expect("a snapshot can be read");
        copy.parts_end().expect("a snapshot is whole");
        self.copy = Some(copy);
        self.check();
    }

    /// Goes on with the copy alone, if there is one.
    pub(crate) fn drop_original(&mut self) {
        if self.copy.is_some() {
            self.check();
        }
        if let Some(copy) = self.copy.take() {
            self.queues = copy;
        }
    }

    pub(crate) fn check(&self) {
        let Some(copy) = &self.copy else { return self.queues.check_invariants() };
        assert_eq!(copy.digest(), self.queues.digest(), "a snapshot's copy has another digest");
        // These decide what a replica orders, and what it admits.
        let needs =
            |it: &Queues| (it.needs_clock(), it.is_overdue(), it.next_timer(), it.items_memory());
        assert_eq!(needs(copy), needs(&self.queues), "a snapshot's copy has other needs");
    }
}
