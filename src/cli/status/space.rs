//! The sizes of each replica, and how far its long tasks are.

use bytesize::ByteSize;

use crate::net::proto::Usage;
use crate::server::monitor::diagnosis::{Answer, idempotency_window, time, usages};

/// A line for each long task, and for the window of idempotency keys; if `verbose`, also one with each replica's sizes.
pub(super) fn remarks(answers: &[Answer], verbose: bool) -> Vec<String> {
    let mut remarks = Vec::new();
    for (status, usage) in usages(answers) {
        let mut say = |what: String| remarks.push(format!("replica {} {what}", status.replica));
        if verbose {
            say(sizes(usage));
        }
        for (doing, percent) in [
            ("is copying from the others", usage.copy_percent),
            ("is writing a snapshot", usage.snapshot_percent),
            ("is sending a backup", usage.backup_percent),
            ("is checking its bodies", usage.check_percent),
        ] {
            percent.into_iter().for_each(|percent| say(format!("{doing}: {percent}%")));
        }
    }
    let window = idempotency_window(answers).map(time);
    remarks.extend(window.map(|it| format!("idempotency keys are remembered for {it}")));
    remarks
}

fn sizes(usage: &Usage) -> String {
    let [memory, items, limit, bodies, loose, size, free, reserve] = [
        usage.memory_bytes,
        usage.items_memory_bytes,
        usage.items_memory_limit_bytes,
        usage.body_bytes,
        usage.loose_bytes,
        usage.disk_size_bytes,
        usage.disk_free_bytes,
        usage.disk_reserve_bytes,
    ]
    .map(ByteSize);
    let disk = match size {
        ByteSize(0) => String::new(),
        _ => format!("; disk: {free} of {size} free, {reserve} reserved"),
    };
    format!(
        "has {memory} of memory; jobs: {items} of {limit}; long bodies: {bodies}, of which {loose} in memory{disk}"
    )
}
