//! How stories tell what replicas send, and what workers ask and are answered.

use ftqueue::testing::work::{Item, JobOp, JobReply, SettingChanges};
use ftqueue::testing::{Chunk, DiskId, MessageName, Subject};

/// A chunk's kind, as scripts name it.
pub(crate) fn kind(chunk: &Chunk) -> &'static str {
    match chunk {
        Chunk::Data { .. } => "DATA",
        Chunk::Sequence { .. } => "SEQUENCE",
        Chunk::Ack { .. } => "ACK",
        Chunk::Nack { .. } => "NACK",
        Chunk::Heartbeat { .. } => "HEARTBEAT",
        Chunk::Slowness { .. } => "SLOWNESS",
        Chunk::NewView { .. } => "NEWVIEW",
        Chunk::Prepare { .. } => "PREPARE",
        Chunk::Promise { .. } => "PROMISE",
        Chunk::Fetch { .. } => "FETCH",
        Chunk::Entry(_) => "ENTRY",
        Chunk::Inquiry { .. } => "INQUIRY",
        Chunk::Summary { .. } => "SUMMARY",
        Chunk::CopyRequest { .. } => "COPYREQUEST",
        Chunk::Copy { .. } => "COPY",
        Chunk::Known { .. } => "KNOWN",
        Chunk::NewDisks { .. } => "NEWDISKS",
        Chunk::Formatted { .. } => "FORMATTED",
        Chunk::Vouch { .. } => "VOUCH",
        Chunk::Recover => "RECOVER",
        Chunk::Recovery { .. } => "RECOVERY",
        Chunk::Announce(_) => "ANNOUNCE",
        Chunk::Fragment(_) => "FRAGMENT",
        Chunk::FragmentNack(_) => "FRAGMENTNACK",
        Chunk::Capacity(_) => "CAPACITY",
        Chunk::NoBody { .. } => "NOBODY",
        Chunk::GarbageRequest { .. } => "GARBAGEREQUEST",
        Chunk::Garbage { .. } => "GARBAGE",
        Chunk::Attained(_) => "ATTAINED",
        Chunk::Endpoint(_) => "ENDPOINT",
    }
}

/// A message as stories name it: incarnations are all the same.
fn message(name: MessageName) -> String {
    format!("{}.{}", name.origin, name.local.0)
}

fn subject(subject: Subject) -> String {
    match subject {
        Subject::Message(name) => message(name),
        Subject::Entry { seq, view, .. } => format!("{seq} of {view}"),
        Subject::File(at) => format!("{}/{} at {}", at.snapshot, at.segment, at.offset),
        Subject::Body { stub, block } => format!("block {block} of body {}", stub.number),
    }
}

/// What a chunk says.
pub(crate) fn describe(chunk: &Chunk) -> String {
    let what = match chunk {
        Chunk::Data { name, .. } => message(*name),
        Chunk::Sequence { first, names } => {
            let numbered =
                (first.0..).zip(names).map(|(seq, name)| format!("#{seq}={}", message(*name)));
            numbered.collect::<Vec<_>>().join(" ")
        }
        Chunk::Ack { through, reply } => {
            format!("{through}{}", if *reply { " and yours?" } else { "" })
        }
        Chunk::Nack { sequences, messages } => {
            let sequences = sequences.iter().map(|range| format!("{}..={}", range.from, range.to));
            let messages = messages
                .iter()
                .map(|range| format!("{}.{}..={}", range.origin, range.from.0, range.to.0));
            sequences.chain(messages).collect::<Vec<_>>().join(" ")
        }
        Chunk::Heartbeat { .. }
        | Chunk::Slowness { .. }
        | Chunk::Capacity(_)
        | Chunk::Vouch { .. }
        | Chunk::Recover
        | Chunk::Attained(_)
        | Chunk::Endpoint(_) => String::new(),
        Chunk::Announce(transfer) => subject(transfer.subject),
        Chunk::Fragment(fragment) => {
            format!("{} of {}", fragment.index, subject(fragment.transfer.subject))
        }
        Chunk::FragmentNack(nack) => {
            format!("{:?} of {}", Vec::from_iter(nack.indexes()), subject(nack.transfer.subject))
        }
        Chunk::NoBody { stub, is_sure } => {
            format!("{}{}", stub.number, if *is_sure { "" } else { " so far" })
        }
        Chunk::GarbageRequest { from } => format!("from {from}"),
        Chunk::Garbage { runs } => format!("{runs:?}"),
        Chunk::Known { incarnations } => {
            let known =
                incarnations.iter().map(|known| format!("{} {}", known.member.id, known.view));
            known.collect::<Vec<_>>().join(", ")
        }
        Chunk::NewDisks { disks } | Chunk::Formatted { disks } => {
            let known = |disk: &DiskId| if *disk == DiskId(0) { "?" } else { "new" };
            disks.iter().map(known).collect::<Vec<_>>().join(" ")
        }
        Chunk::Recovery { last_view, last, .. } => format!("log to {last} of {last_view}"),
        Chunk::NewView { number, members, start, quorum, passive, .. } => {
            let members: Vec<_> = members.iter().map(|member| member.id.to_string()).collect();
            let voters = quorum.map_or_else(String::new, |it| match it.before.is_empty() {
                true => format!(", voters {:?}", it.voters),
                false => format!(", voters {:?} after {:?}", it.voters, it.before),
            });
            let passive =
                Vec::from_iter(passive.iter().map(|id| format!(", {id} passive"))).concat();
            format!("{number} of {} from {start}{voters}{passive}", members.join(" "))
        }
        Chunk::Prepare { number } => number.to_string(),
        Chunk::Promise { number, log } => {
            format!("{number}, log to {} of {}", log.last, log.last_view)
        }
        Chunk::Fetch { from, to } => format!("{from}..={to}"),
        Chunk::Entry(entry) => match entry.name() {
            Some(name) => format!("{} of {}={}", entry.seq, entry.view, message(name)),
            None => format!("{}={}", entry.seq, entry.view),
        },
        Chunk::Inquiry { from } => format!("from {from}"),
        Chunk::Summary { through, .. } => format!("through {through}"),
        Chunk::CopyRequest { at } | Chunk::Copy { at, .. } => {
            format!("of {}/{} at {}", at.snapshot, at.segment, at.offset)
        }
    };
    format!("{} {what}", kind(chunk))
}

fn numbers(leases: &[u64]) -> String {
    let numbers: Vec<_> = leases.iter().map(|lease| format!("lease {lease}")).collect();
    numbers.join(", ")
}

/// What a worker or producer asks.
pub(crate) fn describe_work(work: &JobOp) -> String {
    match work {
        JobOp::Push { queue, items } => format!("to push {} to {queue}", items.len()),
        JobOp::Receive { queues, most, lease, .. } => {
            let seconds = lease.map(|seconds| format!(" for {seconds} s")).unwrap_or_default();
            format!("to lease {most} of {}{seconds}", queues.join(", "))
        }
        JobOp::Ack { leases } => format!("to ack {}", numbers(leases)),
        JobOp::Renew { leases, .. } => format!("to renew {}", numbers(leases)),
        JobOp::Publish { publications, .. } => {
            let told = publications.iter().map(|it| format!("{} to {}", it.items.len(), it.topic));
            format!("to publish {}", Vec::from_iter(told).join(", "))
        }
        JobOp::Subscribe { queue, pattern, .. } => {
            format!("to subscribe {queue} to {}", pattern.as_str())
        }
        JobOp::Set { queue, changes: SettingChanges { max_idle: Some(seconds), .. }, .. } => {
            format!("to delete {queue} once it is idle for {seconds} s")
        }
        other => format!("{other:?}"),
    }
}

/// What it is answered.
pub(crate) fn describe_done(done: &JobReply) -> String {
    let item = |item: &Item| {
        let Item { queue, id, lease, attempts, .. } = item;
        format!("item {id} of {queue} by lease {lease}, attempt {attempts}")
    };
    match done {
        JobReply::Pushed { first: 0 } => "that nothing was stored".to_owned(),
        JobReply::Pushed { first } => format!("that it has items from {first} on"),
        JobReply::Received(items) if items.is_empty() => "that there is nothing".to_owned(),
        JobReply::Received(items) => items.iter().map(item).collect::<Vec<_>>().join(", "),
        JobReply::Settings(queue) => format!("with the settings of {}", queue.name),
        JobReply::Lost(0) => "that it counts".to_owned(),
        JobReply::Lost(_) => "that it is lost".to_owned(),
        other => format!("{other:?}"),
    }
}
