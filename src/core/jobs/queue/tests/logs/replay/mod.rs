//! Replays a recorded log, and hashes what comes of it.
//!
//! `tests/released/logs/hashes.sh` compiles this folder into the released state machines. So it uses only what they all have.

mod answers;
mod level_5;

use std::io::Read as _;
use std::mem::take;

use flate2::read::GzDecoder;
use twox_hash::XxHash3_64;

use crate::core::jobs::queue::{Limits, Queues};
use crate::model::operation::decode_operations;
use crate::model::types::{Incarnation, Member, ReplicaId, ViewNumber};
use crate::test_tools::unhex;

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };

/// What a state machine was given, from its empty state on. `tests/released/README.md` describes the lines.
pub(crate) struct Log {
    pub(crate) name: String,
    limits: Limits,
    entries: Vec<Entry>,
}

enum Entry {
    Operations(Vec<u8>),
    View(u64),
    Check,
}

/// The logs of a compressed file.
pub(crate) fn read(file: &[u8]) -> Vec<Log> {
    let mut text = String::new();
    GzDecoder::new(file).read_to_string(&mut text).unwrap();
    text.split("log ").skip(1).map(Log::parse).collect()
}

impl Log {
    pub(crate) fn parse(text: &str) -> Self {
        let mut lines = text.lines();
        let name = lines.next().unwrap().to_owned();
        let mut log = Self { name, limits: Limits::DEFAULT, entries: Vec::new() };
        for line in lines {
            match line.split_once(' ').unwrap_or((line, "")) {
                ("queues", limit) => log.limits.queues = limit.parse().unwrap(),
                ("view", round) => log.entries.push(Entry::View(round.parse().unwrap())),
                ("check", _) => log.entries.push(Entry::Check),
                _ => log.entries.push(Entry::Operations(unhex(line))),
            }
        }
        log
    }

    /// How many entries it has.
    pub(crate) fn length(&self) -> usize {
        self.entries.len()
    }

    /// One line for each check: the log's name, the entry, and the hashes of answers, snapshot, sizes and digest.
    /// The replay goes only as far as the lines are read.
    pub(crate) fn replay(&self) -> impl Iterator<Item = String> {
        let (mut queues, mut answers) = (Queues::new(self.limits), Vec::new());
        self.entries.iter().zip(1..).filter_map(move |(entry, number)| {
            match entry {
                Entry::Operations(bytes) => deliver(&mut queues, bytes, &mut answers),
                Entry::View(round) => {
                    let view = ViewNumber { round: *round, proposer: ORIGIN.id };
                    queues.begin_view(view, &[ORIGIN]);
                }
                Entry::Check => {
                    let (answers, state) = (hash(&take(&mut answers)), self.check(&mut queues));
                    return Some(format!("{} {number} {answers} {state}", self.name));
                }
            }
            None
        })
    }

    /// The sizes and the digest are also those of the state that is read from the snapshot.
    fn check(&self, queues: &mut Queues) -> String {
        queues.free_deleted(u64::MAX);
        let (mut snapshot, mut restored) = (Vec::new(), Queues::new(self.limits));
        let mut each = |part: &[u8]| {
            snapshot.extend_from_slice(&(part.len() as u64).to_le_bytes());
            snapshot.extend_from_slice(part);
            restored.read_part(part)
        };
        queues.encode(&mut each).unwrap();
        queues.encode_loose(&mut each).unwrap();
        restored.parts_end().unwrap();
        assert_eq!(restored.digest(), queues.digest());
        let sizes = [sizes(queues), sizes(&restored)].concat();
        format!("{} {} {:016x}", hash(&snapshot), hash(sizes.as_bytes()), queues.digest())
    }
}

fn deliver(queues: &mut Queues, bytes: &[u8], answers: &mut Vec<u8>) {
    for operation in decode_operations(bytes).unwrap() {
        if let Some(executed) = queues.deliver(ORIGIN, &operation) {
            answers::add(&executed, answers);
            level_5::add_to_answer(queues, &executed, answers);
        }
    }
}

fn sizes(queues: &Queues) -> String {
    let memory = (queues.size.prepaid, queues.items_memory(), queues.state_memory());
    let others = (queues.fill(), queues.counts(), queues.bodies().bytes());
    format!("{memory:?}{others:?}{:?}", level_5::sizes(queues))
}

/// Eight digits: enough to tell a difference, and the files stay small.
fn hash(bytes: &[u8]) -> String {
    format!("{:08x}", XxHash3_64::oneshot(bytes) >> 32)
}
