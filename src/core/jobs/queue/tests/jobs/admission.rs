//! A full state accepts and refuses what it did in release 0.5.0, under the rules of each release.
//!
//! The expected hashes come from running this file on that release. If one differs, old logs replay differently.

use super::lean::{NOW, name};
use super::*;
use crate::core::jobs::queue::digest::Digest;
use crate::model::operation::Command;
use crate::model::types::Level;
use crate::test_tools::Random;

const MEMORY: u64 = 900 << 10;
const STEPS: u64 = 2_400;

struct Run {
    random: Random,
    queues: Queues,
    /// The jobs that workers hold.
    held: Vec<Item>,
}

impl Run {
    /// Queue 0 grows large, and the others stay small.
    fn queue(&mut self) -> Box<str> {
        self.random.below(24).saturating_sub(10).to_string().into()
    }

    fn batch(&mut self) -> Batch {
        let (queue, kind) = (self.queue(), self.random.below(6));
        let count = if &*queue == "0" { 12 } else { 1 };
        let item = |_| {
            let text = name(self.random.below(400), 24);
            let options = ItemOptions {
                key: text.clone().filter(|_| kind == 0),
                group: text.filter(|_| kind == 1),
                ..Default::default()
            };
            let task = self.random.below(30).to_string();
            let body = vec![b'x'; [0, 200, 200, 400][self.random.index(4)]];
            Content::with_options(NOW, &options, vec![("task", &*task)], &body)
        };
        Batch { queue, items: (0..count).map(item).collect() }
    }

    fn command(&mut self) -> Command {
        let (queue, level, kind) = (self.queue(), self.queues.level(), self.random.below(40));
        let job = (kind >= 28 && !self.held.is_empty())
            .then(|| self.held.swap_remove(self.random.index(self.held.len())));
        let leases = Vec::from_iter(job.iter().map(|job| job.lease));
        let ids = (self.random.below(300)..).step_by(3).take(9).collect();
        let work = match kind {
            0..14 => {
                let Batch { queue, items } = self.batch();
                JobOp::Push { queue, items }
            }
            14..18 => {
                let queue = self.queues.find(&queue).unwrap_or(1);
                return IntegerOp::Push { queue, item: 7 }.into();
            }
            18 => return InternalOp::Tick { from: self.queues.clock() }.into(),
            19 => return IntegerOp::Create { label: 100 + self.random.below(40) as i64 }.into(),
            20..25 => {
                let extras = ReceiveExtras { worker: name(1, 60), ..Default::default() };
                JobOp::Receive { queues: vec![queue], most: 12, lease: Some(20), extras }
            }
            25 => JobOp::Remove { queue, which: Which::Ids(ids) },
            26 if level >= Level::V0_4 => JobOp::Move {
                queue,
                to: Some(self.queue()),
                ids,
                time: NOW,
                is_trusted: true,
                way: Way::ByTask,
            },
            26 | 27 => {
                let dead_queue = (level >= Level::V0_4).then_some(self.queue());
                let texts = TextChanges { dead_queue, ..Default::default() };
                JobOp::Set { queue, changes: Default::default(), texts }
            }
            28..31 if level >= Level::V0_5 => JobOp::Save(Save {
                lease: leases.first().copied().unwrap_or(1),
                version: 1,
                checkpoint: Some(Content::of_body(&[b'x'; 200])),
                children: Vec::from_iter((kind == 28).then(|| self.batch())),
                ..Default::default()
            }),
            28..35 => JobOp::Commit { acks: leases, pushes: vec![self.batch()] },
            35 => JobOp::Renew { leases, lease: None },
            _ => {
                let as_what = [Released::Dead, Released::Failed(Some(0))][self.random.index(2)];
                JobOp::Release { leases, as_what, error: "e".repeat(900).into() }
            }
        };
        work.into()
    }
}

/// The hash of all answers and of many snapshots. The limit is halved on the way, if there is one.
fn hash_of(level: Level, has_limit: bool) -> String {
    let queues = Queues::new(Limits { bytes: MEMORY / 3, ..Limits::DEFAULT });
    let mut run = Run { random: Random::new(level.0.into()), queues, held: Vec::new() };
    let (mut hash, mut refused) = (Digest::new(), 0);
    internal(&mut run.queues, InternalOp::Raise { level });
    for step in 0..STEPS {
        if has_limit && step % (STEPS / 3 * 2) == 0 {
            internal(&mut run.queues, InternalOp::Limit { memory: MEMORY >> step.min(1) });
        }
        let operation = Operation::new(run.command(), None);
        let executed = run.queues.deliver(ORIGIN, &operation);
        hash.add(run.queues.hash_effects(run.queues.items_memory(), executed.as_ref()));
        match executed.map(|it| it.result) {
            Some(Ok(Reply::Job(reply))) => run.held.extend(reply.handed_out().iter().cloned()),
            Some(Err(Rejection::BytesFull { limit } | Rejection::QueuesFull { limit })) => {
                hash.add(limit);
                refused += 1;
            }
            _ => {}
        }
        if step % 200 == 199 {
            let mut add = |part: &[u8]| {
                hash.add_bytes(part);
                Ok::<_, ()>(())
            };
            run.queues.encode(&mut add).unwrap();
        }
    }
    assert!((STEPS / 10..STEPS / 3 * 2).contains(&refused), "{refused} calls were refused");
    format!("{:016x}", hash.finish())
}

#[test]
fn without_a_limit_the_rules_of_release_0_2_hold() {
    assert_eq!(
        [hash_of(Level::V0_3, false), hash_of(Level::V0_5, false)],
        ["e11aa668638eedc1", "fa1d0ca8394bb7c3"]
    );
}

#[test]
fn each_level_has_the_rules_of_its_release() {
    let hashes = [Level::V0_3, Level::V0_4, Level::V0_5].map(|level| hash_of(level, true));
    assert_eq!(hashes, ["9c6343fc5a3bbaea", "06f498eb08a42f6f", "9a7354d3b7cd6423"]);
}
