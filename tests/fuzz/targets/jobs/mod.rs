//! Calls of `Queues` on a state machine without a replica, and its snapshots.
//!
//! Whatever is called, the invariants hold, and a state that began with a snapshot answers as one that did not. No damaged
//! operation or part of a snapshot causes a panic.

mod calls;

use arbitrary::Unstructured;
use ftqueue::testing::work::{Item, JobOp, JobReply, Life};
use ftqueue::testing::{
    Command, Incarnation, InternalOp, Level, Limits, Member, Operation, Queues, ReplicaId, Reply,
    decode_operations,
};

use self::calls::{Calls, QUEUES};
use super::plausible::byte;
use super::{Reached, operations};

/// The most steps of an input.
const STEPS: usize = 200;
const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(1) };

struct Run {
    unbroken: Queues,
    restored: Queues,
    reached: Reached,
}

/// The bytes choose what happens.
pub(crate) fn feed(bytes: &[u8]) -> Reached {
    let mut input = Unstructured::new(bytes);
    let [unbroken, restored] = [(); 2].map(|()| Queues::new(Limits::DEFAULT));
    let mut run = Run { unbroken, restored, reached: Reached::new() };
    let level = if byte(&mut input).is_multiple_of(4) { Level::PREVIOUS } else { Level::HIGHEST };
    run.execute(InternalOp::Raise { level }.into());
    run.execute(InternalOp::Limit { memory: 1 << 30 }.into());
    let mut calls = Calls::default();
    for _ in 0..STEPS {
        match byte(&mut input) % 16 {
            _ if input.is_empty() => break,
            0 => run.restore(),
            1 => run.read_damaged_snapshot(&mut input),
            2 => {
                let bytes = encoded(calls.next(&mut input, &run.unbroken, &run.jobs()));
                operations::feed(&damaged(&mut input, bytes));
            }
            _ => run.execute(calls.next(&mut input, &run.unbroken, &run.jobs())),
        }
    }
    run.restore();
    run.reached
}

impl Run {
    fn execute(&mut self, command: Command) {
        let bytes = encoded(command);
        let operation = decode_operations(&bytes).expect("it is within the limits").remove(0);
        self.reached.extend(operations::feed(&bytes));
        if matches!(operation.command, Command::Job(_)) && operation.level() > self.unbroken.level()
        {
            // No replica orders it yet.
            return;
        }
        let answer = self.unbroken.deliver(ORIGIN, &operation);
        assert_eq!(self.restored.deliver(ORIGIN, &operation), answer, "{operation:?}");
        self.unbroken.check_invariants();
    }

    fn jobs(&self) -> Vec<Item> {
        let mut state = self.unbroken.fork();
        let list = |queue: &str| {
            let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
            match state.apply(&Operation::new(list, None)).result {
                Ok(Reply::Job(JobReply::Items(items, _))) => items,
                _ => Vec::new(),
            }
        };
        QUEUES.into_iter().flat_map(list).collect()
    }

    fn parts(&mut self) -> Vec<Vec<u8>> {
        for job in self.jobs() {
            let life = job.flow.and_then(|it| it.life);
            let has = |is: fn(&Life) -> bool| life.as_deref().is_some_and(is);
            let kinds = [
                (has(|it| it.is_blocked), "snapshot of a job that waits for its key"),
                (has(|it| it.is_unsettled), "snapshot of an unsettled job"),
                (has(|it| it.ended_with_parent), "snapshot of a child that ended with its parent"),
                (has(|it| it.leaves.is_some()), "snapshot of a job that leaves"),
                (has(|it| it.retry.is_some()), "snapshot of a retry"),
                (has(|it| it.is_firing), "snapshot of a firing"),
                (has(|it| it.first_id > 0), "snapshot of a letter that has returned"),
                (job.is_outdated, "snapshot of an outdated job"),
            ];
            self.reached.extend(kinds.into_iter().filter_map(|(is, name)| is.then_some(name)));
        }
        let mut parts = Vec::new();
        let Ok(()) = self.unbroken.encode::<std::convert::Infallible>(&mut |part| {
            parts.push(part.to_vec());
            Ok(())
        });
        parts
    }

    fn restore(&mut self) {
        assert_eq!(self.restored.digest(), self.unbroken.digest());
        self.restored = read(&self.parts()).expect("a snapshot can be read");
        self.restored.check_invariants();
        assert_eq!(self.restored.digest(), self.unbroken.digest());
    }

    fn read_damaged_snapshot(&mut self, input: &mut Unstructured<'_>) {
        let mut parts = self.parts();
        let place = usize::from(byte(input)) % parts.len();
        parts[place] = damaged(input, std::mem::take(&mut parts[place]));
        self.reached.insert(if read(&parts).is_some() { "damage read" } else { "damage refused" });
    }
}

fn encoded(command: Command) -> Vec<u8> {
    let mut bytes = Vec::new();
    Operation::new(command, None).encode(&mut bytes);
    bytes
}

fn read(parts: &[Vec<u8>]) -> Option<Queues> {
    let mut state = Queues::new(Limits::DEFAULT);
    parts.iter().try_for_each(|part| state.read_part(part)).ok()?;
    state.parts_end().ok().map(|()| state)
}

/// The bytes with one bit flipped, one of them set, or their end cut off.
fn damaged(input: &mut Unstructured<'_>, mut bytes: Vec<u8>) -> Vec<u8> {
    let at = input.choose_index(bytes.len()).unwrap_or(0);
    match byte(input) % 16 {
        bit @ 0..8 => bytes[at] ^= 1 << bit,
        8 => bytes.truncate(at),
        _ => bytes[at] = byte(input),
    }
    bytes
}
