//! One prefix takes all that the state machine gives it, in a seeded order, while another works and is never refused.
//!
//! A second state goes on from a snapshot, and must answer alike.

use std::sync::Mutex;

use ftqueue::testing::work::{
    Batch, Content, JobOp, JobReply, Occurrence, Released, Save, Schedule, SettingChanges, Skips,
    TextChanges, TopicPattern,
};
use ftqueue::testing::{
    Incarnation, InternalOp, Level, Limits, Member, Operation, Queues, Rejection, ReplicaId, Reply,
    Resource,
};

use crate::hunt::{from_environment, share_of};
use crate::random::Random;
use crate::threads::{each_on_all_cores, panic_of};

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(1) };
const MEMORY: u64 = 3 << 20;
const STEPS: usize = 10;

struct Run {
    random: Random,
    limits: Limits,
    queues: Queues,
    /// The same state, as a replica has it that has restarted.
    twin: Option<Queues>,
    /// Makes names differ.
    counter: u64,
}

impl Run {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let limits = Limits {
            queues: random.pick(&[100, 1_000_000]),
            items: random.pick(&[1_000, 100_000_000]),
            ..Limits::DEFAULT
        };
        let mut queues = Queues::new(limits);
        for internal in
            [InternalOp::Raise { level: Level::HIGHEST }, InternalOp::Limit { memory: MEMORY }]
        {
            queues.deliver(ORIGIN, &Operation::new(internal, None));
        }
        Self { random, limits, queues, twin: None, counter: 0 }
    }

    fn call(&mut self, work: JobOp) -> Result<JobReply, Rejection> {
        let operation = Operation::new(work, None);
        let executed = self.queues.deliver(ORIGIN, &operation).expect("a call has an answer");
        if let Some(twin) = &mut self.twin {
            let same = twin.deliver(ORIGIN, &operation).expect("a call has an answer");
            assert_eq!(
                same.result.as_ref().err(),
                executed.result.as_ref().err(),
                "the replicas differ"
            );
        }
        executed.result.map(|reply| match reply {
            Reply::Job(reply) => reply,
            other => panic!("{other:?}"),
        })
    }

    fn restart_twin(&mut self) {
        let mut twin = Queues::new(self.limits);
        self.queues.encode(&mut |part| twin.read_part(part)).expect("a snapshot can be read");
        twin.parts_end().expect("it is whole");
        self.twin = Some(twin);
    }

    fn name(&mut self, start: &str) -> Box<str> {
        self.counter += 1;
        format!("{start}{}", self.counter).into()
    }

    fn push(&mut self, queue: &str, count: usize, length: usize) -> Result<JobReply, Rejection> {
        self.call(JobOp::Push { queue: queue.into(), items: jobs(count, length) })
    }

    fn leases(&mut self, queue: &str, most: u32) -> Result<Vec<u64>, Rejection> {
        let receive = JobOp::Receive {
            queues: vec![queue.into()],
            most,
            lease: None,
            extras: Default::default(),
        };
        Ok(self.call(receive)?.handed_out().iter().map(|job| job.lease).collect())
    }

    fn schedule(&mut self, queue: &str, length: usize) -> Result<JobReply, Rejection> {
        let (name, cron, zone) = (self.name("s").into(), "* * * * *".into(), "UTC".into());
        let (item, next) =
            (Content::new(1, Vec::new(), &vec![b'x'; length]), Occurrence::default());
        let schedule = Schedule { name, cron, zone, item, next, last: 0, skips: Skips::default() };
        self.call(JobOp::SetSchedule { queue: queue.into(), schedule })
    }

    fn fill(&mut self, queue: &str, length: usize) {
        for count in [100, 10, 1] {
            while self.push(queue, count, length).is_ok() {}
        }
    }

    /// One ordinary bug, until it is refused.
    fn hog(&mut self) {
        let length = self.random.pick(&[20, 230, 230]);
        match self.random.below(9) {
            0 | 1 => self.fill("hog.large", length),
            2 => {
                for _ in 0..self.random.between(1, 15) {
                    let queue = self.name("hog.small");
                    self.fill(&queue, length);
                }
            }
            3 => loop {
                let queue = self.name("hog-");
                if self.push(&queue, 1, length).is_err() {
                    break;
                }
            },
            4 => while self.schedule("hog.large", 40 * length).is_ok() {},
            5 => loop {
                let annotations =
                    [(self.name("a"), Some("x".repeat(20 * length).into()))].into_iter().collect();
                let (queue, texts) = (
                    self.name("ftqueue.results.hog."),
                    TextChanges { annotations, ..Default::default() },
                );
                if self
                    .call(JobOp::Set { queue, changes: SettingChanges::default(), texts })
                    .is_err()
                {
                    break;
                }
            },
            6 => {
                for number in 0..=self.counter.min(20) {
                    let queue = if number == 0 {
                        "hog.large".to_owned()
                    } else {
                        format!("hog.small{number}")
                    };
                    while self.leases(&queue, 100).is_ok_and(|leases| !leases.is_empty()) {}
                }
            }
            kind => {
                for lease in self.leases("hog.large", 100).unwrap_or_default() {
                    let pushes = vec![Batch {
                        queue: format!("hog.stage{}", lease % 4).into(),
                        items: jobs(5, length),
                    }];
                    let work = match kind {
                        7 => JobOp::Commit { acks: vec![lease], pushes },
                        _ => JobOp::Save(Save { children: pushes, wait: Some(0), ..save(lease) }),
                    };
                    if self.call(work).is_err() {
                        let (leases, as_what) = (vec![lease], Released::Dead);
                        self.call(JobOp::Release { leases, as_what, error: "refused".into() })
                            .expect("a release is never refused");
                    }
                }
            }
        }
    }

    /// All that a small application does, with a new queue, which it deletes again.
    fn shop(&mut self) -> Result<(), Rejection> {
        let (queue, count) = (self.name("shop."), self.random.between(1, 5));
        self.push(&queue, count as usize, 200)?;
        self.schedule(&queue, 100)?;
        let pattern = TopicPattern::new("news").expect("it is a pattern");
        self.call(JobOp::Subscribe { queue: queue.clone(), pattern, lossy: true })?;
        for round in 0..=count {
            let leases = self.leases(&queue, 1)?;
            assert_eq!(leases.len(), 1, "the shop gets no job");
            self.call(JobOp::Save(save(leases[0])))?;
            let pushes = Vec::from_iter(
                (round == 0).then(|| Batch { queue: queue.clone(), items: jobs(1, 230) }),
            );
            self.call(JobOp::Commit { acks: leases, pushes })?;
        }
        self.call(JobOp::Delete { queue }).map(drop)
    }

    fn play(mut self) -> Result<(), Rejection> {
        if self.random.per_mille(300) {
            let resource = self.random.pick(&[
                Resource::Memory,
                Resource::Disk,
                Resource::Queues,
                Resource::Schedules,
            ]);
            let limit = self.random.pick(&[5, 500_000]);
            self.call(JobOp::SetQuota { holder: "hog".into(), resource, limit })?;
        }
        let restart = self.random.index(STEPS);
        for step in 0..STEPS {
            self.hog();
            if step == restart {
                self.restart_twin();
            }
            self.shop()?;
        }
        let memory = self.queues.shares(9, &[]).swap_remove(0);
        assert!(
            memory.leading.iter().all(|it| &*it.prefix == "hog" && it.held == memory.used),
            "{memory:?}"
        );
        assert_eq!(self.twin.map(|twin| twin.digest()), Some(self.queues.digest()));
        Ok(())
    }
}

fn jobs(count: usize, length: usize) -> Vec<Content> {
    vec![Content::new(1, Vec::new(), &vec![b'x'; length]); count]
}

fn save(lease: u64) -> Save {
    Save { lease, version: 1, checkpoint: Some(Content::of_body(b"step")), ..Save::default() }
}

/// `FTQ_RUNS` and `FTQ_FIRST_SEED` choose other seeds.
#[test]
fn one_prefix_cannot_take_the_state_from_another() {
    let (first, failed) = (from_environment("FTQ_FIRST_SEED").unwrap_or(0), Mutex::new(Vec::new()));
    each_on_all_cores(from_environment("FTQ_RUNS").unwrap_or_else(|| share_of(2_000)), |number| {
        let outcome = panic_of(|| Run::new(first + number).play());
        let mut failed = failed.lock().expect("no check runs under the lock");
        failed.extend((outcome != Ok(Ok(()))).then_some((first + number, outcome)));
        failed.len() < 10
    });
    assert_eq!(failed.into_inner().expect("no check runs under the lock"), []);
}
