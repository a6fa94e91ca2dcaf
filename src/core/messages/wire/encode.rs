//! The bytes of headers and chunks. `decode.rs` reads them back, function for function.
//!
//! A chunk is a tag byte and its fields; it ends where its fields end. Numbers and counts are varints, ids take one byte,
//! clocks four. Encoding something that no peer would accept is a bug, and fails an assertion.

use super::chunk::{Attained, Chunk, Header, Heard, Known, LogEnd, MessageRange, SeqRange};
use super::limits::{MAX_BOUNDARIES, MAX_NAMES, MAX_NUMBER, MAX_PAYLOAD, MAX_RANGES};
use super::transfer::{Capacity, Cause, CopyPosition, Fragment, Subject, Transfer};
use crate::core::messages::entry::{Entry, encode_disks, encode_entry};
use crate::model::codec::Writer;
use crate::model::types::{
    Boundary, Incarnation, LocalSeq, MAX_SLOTS, Member, MessageName, ReplicaId, Seq, ViewNumber,
};

pub(super) const DATA: u8 = 1;
pub(super) const SEQUENCE: u8 = 2;
pub(super) const ACK: u8 = 3;
pub(super) const NACK: u8 = 4;
pub(super) const HEARTBEAT: u8 = 5;
pub(super) const NEW_VIEW: u8 = 6;
pub(super) const PREPARE: u8 = 7;
pub(super) const PROMISE: u8 = 8;
pub(super) const FETCH: u8 = 9;
pub(super) const ENTRY: u8 = 10;
pub(super) const INQUIRY: u8 = 11;
pub(super) const SUMMARY: u8 = 12;
pub(super) const COPY_REQUEST: u8 = 13;
pub(super) const COPY: u8 = 14;
pub(super) const KNOWN: u8 = 15;
pub(super) const NEW_DISKS: u8 = 16;
pub(super) const FORMATTED: u8 = 17;
pub(super) const RECOVER: u8 = 18;
pub(super) const RECOVERY: u8 = 19;
pub(super) const ANNOUNCE: u8 = 20;
pub(super) const FRAGMENT: u8 = 21;
pub(super) const FRAGMENT_NACK: u8 = 22;
pub(super) const CAPACITY: u8 = 23;
pub(super) const NO_BODY: u8 = 24;
pub(super) const GARBAGE_REQUEST: u8 = 30;
pub(super) const GARBAGE: u8 = 31;
pub(super) const ATTAINED: u8 = 32;
pub(super) const ENDPOINT: u8 = 33;
// The same as without the suffix, and then who votes. A cluster that never changed its list sends none of these.
pub(super) const NEW_VIEW_WITH_VOTERS: u8 = 34;
pub(super) const PROMISE_WITH_VOTERS: u8 = 35;
pub(super) const RECOVERY_WITH_VOTERS: u8 = 36;
// These need level 5. `PASSIVE` and a set of members can precede either form of NEWVIEW.
pub(super) const SLOWNESS: u8 = 37;
pub(super) const PASSIVE: u8 = 38;
pub(super) const VOUCH: u8 = 39;

/// Stands for no percentage.
pub(super) const NO_PERCENT: u8 = 255;

/// Appends a header's bytes, without sender and incarnation: the seal has those.
pub(super) fn header(header: &Header, out: &mut Vec<u8>) {
    let writer = &mut Writer::new(out);
    view_number(header.view, writer);
    view_number(header.promised, writer);
    number(header.highest_seq.0, writer);
    number(header.highest_local.0, writer);
}

/// Appends a chunk's bytes.
///
/// # Panics
/// When a field breaks a limit of its documentation.
pub(super) fn chunk(chunk: &Chunk, out: &mut Vec<u8>) {
    let writer = &mut Writer::new(out);
    match chunk {
        Chunk::Data { name, payload } => data(*name, payload, writer),
        Chunk::Sequence { first, names } => sequence(*first, names, writer),
        Chunk::Ack { through, reply } => ack(*through, *reply, writer),
        Chunk::Nack { sequences, messages } => nack(sequences, messages, writer),
        Chunk::Heartbeat { sent_at, delivered, leaving, heard } => {
            heartbeat(*sent_at, *delivered, *leaving, heard, writer);
        }
        Chunk::Prepare { number } => {
            writer.u8(PREPARE);
            proposed(*number, writer);
        }
        Chunk::Promise { number, log } => promise(*number, log, writer),
        Chunk::Slowness { late_ms, slow } => {
            writer.u8(SLOWNESS);
            writer.u8(*late_ms);
            slow.encode(writer);
        }
        Chunk::NewView { number, members, start, source, boundaries: chosen, quorum, passive } => {
            if !passive.is_empty() {
                writer.u8(PASSIVE);
                passive.encode(writer);
            }
            writer.u8(if quorum.is_some() { NEW_VIEW_WITH_VOTERS } else { NEW_VIEW });
            new_view(*number, members, writer);
            seq(*start, writer);
            replica(*source, writer);
            boundaries(chosen, writer);
            quorum.iter().for_each(|quorum| quorum.encode(writer));
        }
        Chunk::Fetch { from, to } => {
            writer.u8(FETCH);
            span(from.0, to.0, writer);
        }
        Chunk::Entry(entry) => {
            check_entry(entry);
            writer.u8(ENTRY);
            encode_entry(entry, out);
        }
        Chunk::Inquiry { from } => {
            writer.u8(INQUIRY);
            seq(*from, writer);
        }
        Chunk::Summary { through, held_from, boundaries: of_log } => {
            writer.u8(SUMMARY);
            number(through.0, writer);
            seq(*held_from, writer);
            boundaries(of_log, writer);
        }
        Chunk::CopyRequest { at } => {
            writer.u8(COPY_REQUEST);
            copy_position(*at, writer);
        }
        Chunk::Copy { at, length, last_segment, bytes } => {
            assert!(bytes.len() <= MAX_PAYLOAD, "a piece of a copy has {} bytes", bytes.len());
            writer.u8(COPY);
            copy_position(*at, writer);
            number(*length, writer);
            number(*last_segment, writer);
            writer.count(bytes.len());
            writer.bytes(bytes);
        }
        Chunk::Known { incarnations } => known(incarnations, writer),
        Chunk::NewDisks { disks } => {
            assert!((1..=MAX_SLOTS).contains(&disks.len()), "{} disks", disks.len());
            writer.u8(NEW_DISKS);
            encode_disks(disks, writer);
        }
        Chunk::Formatted { disks } => {
            assert!(disks.len() <= MAX_SLOTS, "{} disks", disks.len());
            writer.u8(FORMATTED);
            encode_disks(disks, writer);
        }
        Chunk::Vouch { incarnation } => {
            writer.u8(VOUCH);
            writer.varint(incarnation.0);
        }
        Chunk::Recover => writer.u8(RECOVER),
        Chunk::Recovery { last_view, last, fences, voters } => {
            assert_eq!(*last == Seq(0), *last_view == ViewNumber::NONE, "a log's end has a view");
            writer.u8(if voters.is_some() { RECOVERY_WITH_VOTERS } else { RECOVERY });
            view_number(*last_view, writer);
            number(last.0, writer);
            members(fences, writer);
            voters.iter().for_each(|voters| voters.encode(writer));
        }
        Chunk::Announce(announced) => {
            writer.u8(ANNOUNCE);
            transfer(announced, writer);
        }
        Chunk::Fragment(one) => fragment(one, writer),
        Chunk::FragmentNack(nack) => {
            writer.u8(FRAGMENT_NACK);
            transfer(&nack.transfer, writer);
            writer.u32(nack.request);
            index(nack.first, writer);
            writer.u64(nack.wanted);
        }
        Chunk::Capacity(told) => capacity(told, writer),
        Chunk::NoBody { stub, is_sure } => {
            writer.u8(NO_BODY);
            stub.encode(writer);
            writer.bool(*is_sure);
        }
        Chunk::GarbageRequest { from } => {
            writer.u8(GARBAGE_REQUEST);
            number(*from, writer);
        }
        Chunk::Garbage { runs } => {
            assert!(runs.len() <= MAX_RANGES, "{} runs of garbage", runs.len());
            writer.u8(GARBAGE);
            writer.count(runs.len());
            runs.iter().for_each(|run| span(*run.start(), *run.end(), writer));
        }
        Chunk::Attained(Attained { known, durable, has_bodies, recovers, percent }) => {
            writer.u8(ATTAINED);
            number(*known, writer);
            number(*durable, writer);
            writer.bool(*has_bodies);
            writer.bool(*recovers);
            writer.u8(percent.map_or(NO_PERCENT, |percent| percent.min(100)));
        }
        Chunk::Endpoint(endpoint) => {
            writer.u8(ENDPOINT);
            writer.address(endpoint);
        }
    }
}

fn capacity(capacity: &Capacity, writer: &mut Writer<'_>) {
    let Capacity { level, windows, unasked, throttle, space, clock } = capacity;
    writer.u8(CAPACITY);
    writer.u8(level.0);
    writer.count(windows.len());
    windows.iter().chain([unasked, throttle]).for_each(|value| writer.varint((*value).into()));
    for bytes in [space.memory, space.state, space.bodies] {
        number(bytes.min(MAX_NUMBER), writer);
    }
    writer.bool(space.is_short);
    writer.u8(u8::from(space.is_tight) | u8::from(space.disk_limit.is_some()) << 1);
    space.disk_limit.into_iter().for_each(|bytes| number(bytes.clamp(1, MAX_NUMBER), writer));
    number(MAX_NUMBER.min(*clock), writer);
}

/// The fields that differ between the fragments of a transfer have a fixed length, because the system sends only datagrams
/// of equal length in a run.
fn fragment(fragment: &Fragment, writer: &mut Writer<'_>) {
    let length = fragment.transfer.range_of(fragment.index).len();
    assert!(length > 0 && length == fragment.bytes.len(), "a fragment has the bytes of its index");
    writer.u8(FRAGMENT);
    transfer(&fragment.transfer, writer);
    index(fragment.index, writer);
    match fragment.cause {
        Cause::Unasked(count) => index(count, writer),
        Cause::Request(request) => {
            writer.u8(0);
            writer.u32(request);
        }
    }
    writer.bytes(&fragment.bytes);
}

/// A subject reuses the tag of the chunk that would carry it whole, or deny having it.
fn transfer(transfer: &Transfer, writer: &mut Writer<'_>) {
    match transfer.subject {
        Subject::Message(name) => {
            writer.u8(DATA);
            message_name(name, writer);
        }
        Subject::Entry { seq: number, view, name } => {
            writer.u8(ENTRY);
            seq(number, writer);
            proposed(view, writer);
            message_name(name, writer);
        }
        Subject::File(at) => {
            writer.u8(COPY);
            copy_position(at, writer);
        }
        Subject::Body { stub, block } => {
            writer.u8(NO_BODY);
            stub.encode(writer);
            writer.u8(block);
        }
    }
    writer.count(transfer.length);
    writer.count(transfer.fragment_size);
}

fn index(index: usize, writer: &mut Writer<'_>) {
    writer.u8(u8::try_from(index).expect("a transfer has at most 256 fragments"));
}

fn known(incarnations: &[Known], writer: &mut Writer<'_>) {
    assert!(incarnations.len() <= MAX_SLOTS, "{} lives", incarnations.len());
    assert!(incarnations.is_sorted_by(|a, b| a.member.id < b.member.id), "lives are out of order");
    writer.u8(KNOWN);
    writer.count(incarnations.len());
    for one in incarnations {
        replica(one.member.id, writer);
        incarnation(one.member.incarnation, writer);
        view_number(one.view, writer);
        incarnation(one.in_incarnation, writer);
        number(one.acked.0, writer);
        view_number(one.promised, writer);
        incarnation(one.promised_in, writer);
    }
}

/// A count, and members in id order.
fn members(members: &[Member], writer: &mut Writer<'_>) {
    assert!(members.len() <= MAX_SLOTS, "{} members", members.len());
    assert!(members.is_sorted_by(|a, b| a.id < b.id), "members are out of order");
    writer.count(members.len());
    for member in members {
        replica(member.id, writer);
        incarnation(member.incarnation, writer);
    }
}

fn data(name: MessageName, payload: &[u8], writer: &mut Writer<'_>) {
    assert!((1..=MAX_PAYLOAD).contains(&payload.len()), "a payload has {} bytes", payload.len());
    writer.u8(DATA);
    message_name(name, writer);
    writer.count(payload.len());
    writer.bytes(payload);
}

fn sequence(first: Seq, names: &[MessageName], writer: &mut Writer<'_>) {
    assert!((1..=MAX_NAMES).contains(&names.len()), "a SEQUENCE has {} names", names.len());
    let last = first.0.saturating_add(names.len() as u64 - 1);
    assert!(last <= MAX_NUMBER, "{last} exceeds what the wire carries");
    writer.u8(SEQUENCE);
    seq(first, writer);
    writer.count(names.len());
    for name in names {
        message_name(*name, writer);
    }
}

fn ack(through: Seq, reply: bool, writer: &mut Writer<'_>) {
    writer.u8(ACK);
    number(through.0, writer);
    writer.bool(reply);
}

fn nack(sequences: &[SeqRange], messages: &[MessageRange], writer: &mut Writer<'_>) {
    let ranges = sequences.len() + messages.len();
    assert!((1..=MAX_RANGES).contains(&ranges), "a NACK has {ranges} ranges");
    writer.u8(NACK);
    writer.count(sequences.len());
    for range in sequences {
        span(range.from.0, range.to.0, writer);
    }
    writer.count(messages.len());
    for range in messages {
        replica(range.origin, writer);
        incarnation(range.incarnation, writer);
        span(range.from.0, range.to.0, writer);
    }
}

fn heartbeat(
    sent_at: u32,
    delivered: Seq,
    leaving: bool,
    heard: &[Heard],
    writer: &mut Writer<'_>,
) {
    assert!(heard.len() <= MAX_SLOTS, "a HEARTBEAT has heard {} replicas", heard.len());
    assert!(heard.is_sorted_by(|a, b| a.replica < b.replica), "heard replicas are out of order");
    writer.u8(HEARTBEAT);
    writer.u32(sent_at);
    number(delivered.0, writer);
    writer.bool(leaving);
    writer.count(heard.len());
    for one in heard {
        replica(one.replica, writer);
        incarnation(one.incarnation, writer);
        writer.u32(one.echo);
        writer.u32(one.held_for);
    }
}

fn promise(number: ViewNumber, log: &LogEnd, writer: &mut Writer<'_>) {
    assert!(log.delivered <= log.last, "delivered past the log's end");
    let held_from = Seq(1)..=log.delivered.next();
    assert!(held_from.contains(&log.held_from), "the first held one is not past the delivered");
    writer.u8(if log.is_of_first_list() { PROMISE } else { PROMISE_WITH_VOTERS });
    proposed(number, writer);
    view_number(log.last_view, writer);
    self::number(log.last.0, writer);
    self::number(log.delivered.0, writer);
    self::number(log.delivered.next().0 - log.held_from.0, writer);
    boundaries(&log.boundaries, writer);
    members(&log.fences, writer);
    if !log.is_of_first_list() {
        self::number(log.configuration, writer);
        writer.bool(log.quorum.is_some());
        log.quorum.iter().for_each(|quorum| quorum.encode(writer));
    }
}

fn boundaries(boundaries: &[Boundary], writer: &mut Writer<'_>) {
    assert!(boundaries.len() <= MAX_BOUNDARIES, "{} boundaries", boundaries.len());
    assert!(boundaries.is_sorted_by(|a, b| a.first < b.first), "boundaries are out of order");
    writer.count(boundaries.len());
    for boundary in boundaries {
        proposed(boundary.view, writer);
        seq(boundary.first, writer);
    }
}

fn check_entry(entry: &Entry) {
    assert!(entry.seq.0 <= MAX_NUMBER && entry.view.round <= MAX_NUMBER, "an entry's numbers");
}

fn proposed(number: ViewNumber, writer: &mut Writer<'_>) {
    assert!(number != ViewNumber::NONE, "a view has a number");
    view_number(number, writer);
}

fn new_view(number: ViewNumber, of: &[Member], writer: &mut Writer<'_>) {
    assert!(number != ViewNumber::NONE, "a view to install has no number");
    assert!(!of.is_empty(), "a view has members");
    view_number(number, writer);
    members(of, writer);
}

fn message_name(name: MessageName, writer: &mut Writer<'_>) {
    replica(name.origin, writer);
    incarnation(name.incarnation, writer);
    local_seq(name.local, writer);
}

/// A range: its first number and how many follow, so that none ends before it begins.
fn span(from: u64, to: u64, writer: &mut Writer<'_>) {
    assert!(1 <= from && from <= to && to <= MAX_NUMBER, "a range goes from {from} to {to}");
    number(from, writer);
    number(to - from, writer);
}

fn view_number(view: ViewNumber, writer: &mut Writer<'_>) {
    assert!(view.round > 0 || view == ViewNumber::NONE, "view {view} has no round");
    number(view.round, writer);
    replica(view.proposer, writer);
}

fn replica(id: ReplicaId, writer: &mut Writer<'_>) {
    assert!(id.index() < MAX_SLOTS, "there is no replica {id}");
    writer.u8(id.0);
}

fn incarnation(incarnation: Incarnation, writer: &mut Writer<'_>) {
    number(incarnation.0, writer);
}

fn copy_position(at: CopyPosition, writer: &mut Writer<'_>) {
    number(at.snapshot, writer);
    number(at.segment, writer);
    number(at.offset, writer);
}

fn seq(seq: Seq, writer: &mut Writer<'_>) {
    assert!(seq >= Seq(1), "entry numbers start at 1");
    number(seq.0, writer);
}

fn local_seq(local: LocalSeq, writer: &mut Writer<'_>) {
    assert!(local >= LocalSeq(1), "local numbers start at 1");
    number(local.0, writer);
}

fn number(value: u64, writer: &mut Writer<'_>) {
    assert!(value <= MAX_NUMBER, "{value} exceeds what the wire carries");
    writer.varint(value);
}
