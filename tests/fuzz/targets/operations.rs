//! The payload of a message.

use allocation_counter::measure;
use ftqueue::testing::work::{ItemAction, JobOp, Way};
use ftqueue::testing::{Command, Level, Operation, decode_operations};

use super::Reached;

/// The most memory for each byte of a payload: an operation has 2 bytes at least on the wire, 56 in memory, and the
/// list of them grows by doubling.
const MEMORY_OF_A_BYTE: u64 = 56 / 2 * 3;
/// What a call of `Queues` adds to that. It is boxed, and has 3 bytes at least.
const MEMORY_OF_A_CALL: u64 = size_of::<JobOp>() as u64;
/// The least that a list takes.
const MEMORY_OF_A_LIST: u64 = 4 * 56;

/// The bytes are a payload. Whatever is accepted has no second encoding.
pub(crate) fn feed(payload: &[u8]) -> Reached {
    let mut decoded = None;
    let memory = measure(|| decoded = Some(decode_operations(payload)));
    let length = payload.len() as u64;
    let most = MEMORY_OF_A_LIST + length * MEMORY_OF_A_BYTE + length / 3 * MEMORY_OF_A_CALL;
    assert!(memory.bytes_max <= most, "{} of {} bytes", memory.bytes_max, payload.len());
    let Some(Ok(operations)) = decoded else {
        return Reached::from(["refused"]);
    };
    let mut again = Vec::new();
    operations.iter().for_each(|operation| operation.encode(&mut again));
    assert_eq!(again, payload, "two encodings");
    operations.iter().filter_map(kind).chain(["read"]).collect()
}

/// What an operation has that came with the life cycle of 0.7.0.
fn kind(operation: &Operation) -> Option<&'static str> {
    let Command::Job(work) = &operation.command else { return None };
    match &**work {
        JobOp::Move { way: Way::Resume | Way::Restart, .. } => Some("move with a way"),
        JobOp::Change { action: ItemAction::Resume, .. } => Some("resume"),
        JobOp::Set { texts, .. } if !texts.undoes.is_empty() => Some("undoes"),
        _ => (work.items().next().is_some() && work.level() >= Level::V0_7)
            .then_some("options of a task"),
    }
}
