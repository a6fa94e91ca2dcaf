//! Decodes headers and chunks from untrusted bytes: a sender with the cluster's secret can still have bugs. The result keeps
//! every limit that `chunk.rs` documents, so the replica need not check it again.

use std::ops::RangeInclusive;

use bytes::Bytes;

use super::chunk::{Attained, Chunk, Header, Heard, Known, LogEnd, MessageRange, SeqRange};
use super::encode::{
    ACK, ANNOUNCE, ATTAINED, CAPACITY, COPY, COPY_REQUEST, DATA, ENDPOINT, ENTRY, FETCH, FORMATTED,
    FRAGMENT, FRAGMENT_NACK, GARBAGE, GARBAGE_REQUEST, HEARTBEAT, INQUIRY, KNOWN, NACK, NEW_DISKS,
    NEW_VIEW, NEW_VIEW_WITH_VOTERS, NO_BODY, NO_PERCENT, PASSIVE, PREPARE, PROMISE,
    PROMISE_WITH_VOTERS, RECOVER, RECOVERY, RECOVERY_WITH_VOTERS, SEQUENCE, SLOWNESS, SUMMARY,
    VOUCH,
};
use super::limits::{
    MAX_ASKED, MAX_BOUNDARIES, MAX_CHUNKS, MAX_NAMES, MAX_NUMBER, MAX_PAYLOAD, MAX_RANGES,
    MAX_TRANSFER, MIN_FRAGMENT, fragment_size,
};
use super::seal::MAX_DATAGRAM;
use super::transfer::{
    Capacity, Cause, CopyPosition, Fragment, FragmentNack, SpaceReport, Subject, Transfer, block_of,
};
use crate::core::messages::entry::{Body, decode_disks, decode_entry};
use crate::model::codec::{Malformed, Reader};
use crate::model::types::{
    Boundary, DiskId, Incarnation, Level, LocalSeq, MAX_SLOTS, Member, MessageName, Quorum,
    ReplicaId, ReplicaSet, Seq, Stub, ViewNumber,
};

/// Reads one datagram's body.
pub(super) struct Decoder<'a> {
    body: &'a Bytes,
    reader: Reader<'a>,
    /// How many replicas there are: ids are below it.
    replicas: usize,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(body: &'a Bytes, replicas: usize) -> Self {
        Self { body, reader: Reader::new(body), replicas }
    }

    /// The header of what `sender` sealed in this incarnation.
    pub(super) fn header(
        &mut self,
        sender: ReplicaId,
        incarnation: Incarnation,
    ) -> Result<Header, Malformed> {
        if incarnation.0 > MAX_NUMBER {
            return Err(TOO_GREAT);
        }
        Ok(Header {
            sender,
            incarnation,
            view: self.view_number()?,
            promised: self.view_number()?,
            highest_seq: Seq(self.number()?),
            highest_local: LocalSeq(self.number()?),
        })
    }

    /// All chunks: 1 to `MAX_CHUNKS`, up to the body's end.
    pub(super) fn chunks(mut self) -> Result<Vec<Chunk>, Malformed> {
        let mut chunks = Vec::new();
        while chunks.is_empty() || !self.reader.is_empty() {
            if chunks.len() == MAX_CHUNKS {
                return Err(Malformed("a datagram has too many chunks"));
            }
            chunks.push(self.chunk()?);
        }
        Ok(chunks)
    }

    fn chunk(&mut self) -> Result<Chunk, Malformed> {
        match self.reader.u8()? {
            DATA => self.data(),
            SEQUENCE => self.sequence(),
            ACK => self.ack(),
            NACK => self.nack(),
            HEARTBEAT => self.heartbeat(),
            SLOWNESS => Ok(Chunk::Slowness {
                late_ms: self.reader.u8()?,
                slow: ReplicaSet::decode(&mut self.reader)?,
            }),
            tag @ (NEW_VIEW | NEW_VIEW_WITH_VOTERS) => self.new_view(tag, ReplicaSet::EMPTY),
            PASSIVE => match (ReplicaSet::decode(&mut self.reader)?, self.reader.u8()?) {
                (passive, tag @ (NEW_VIEW | NEW_VIEW_WITH_VOTERS)) if !passive.is_empty() => {
                    self.new_view(tag, passive)
                }
                _ => Err(NOT_PASSIVE),
            },
            PREPARE => Ok(Chunk::Prepare { number: self.proposed()? }),
            tag @ (PROMISE | PROMISE_WITH_VOTERS) => self.promise(tag == PROMISE_WITH_VOTERS),
            FETCH => {
                let (from, to) = self.span()?;
                Ok(Chunk::Fetch { from: Seq(from), to: Seq(to) })
            }
            ENTRY => self.entry(),
            INQUIRY => Ok(Chunk::Inquiry { from: self.seq()? }),
            SUMMARY => {
                let through = Seq(self.number()?);
                let held_from = self.seq()?;
                Ok(Chunk::Summary { through, held_from, boundaries: self.boundaries()? })
            }
            COPY_REQUEST => Ok(Chunk::CopyRequest { at: self.copy_position()? }),
            COPY => {
                let at = self.copy_position()?;
                let (length, last_segment) = (self.number()?, self.number()?);
                let count = self.reader.count(MAX_PAYLOAD)?;
                let bytes = Bytes::copy_from_slice(self.reader.take(count)?);
                Ok(Chunk::Copy { at, length, last_segment, bytes })
            }
            KNOWN => self.known(),
            NEW_DISKS => match self.disks()? {
                disks if disks.is_empty() => Err(Malformed("there are no disks")),
                disks => Ok(Chunk::NewDisks { disks }),
            },
            FORMATTED => Ok(Chunk::Formatted { disks: self.disks()? }),
            VOUCH => Ok(Chunk::Vouch { incarnation: self.incarnation()? }),
            RECOVER => Ok(Chunk::Recover),
            tag @ (RECOVERY | RECOVERY_WITH_VOTERS) => {
                let (last_view, last) = (self.view_number()?, Seq(self.number()?));
                if (last == Seq(0)) != (last_view == ViewNumber::NONE) {
                    return Err(Malformed("a log's end has no view"));
                }
                let fences = self.members()?;
                let voters = (tag == RECOVERY_WITH_VOTERS).then(|| self.voters()).transpose()?;
                Ok(Chunk::Recovery { last_view, last, fences, voters })
            }
            ANNOUNCE => Ok(Chunk::Announce(Box::new(self.transfer()?))),
            FRAGMENT => self.fragment(),
            FRAGMENT_NACK => self.fragment_nack(),
            CAPACITY => Ok(Chunk::Capacity(Box::new(Capacity {
                level: Level(self.reader.u8()?),
                windows: self.list(MAX_SLOTS, Self::amount)?,
                unasked: self.amount()?,
                throttle: self.amount()?,
                space: self.space_report()?,
                clock: self.number()?,
            }))),
            NO_BODY => Ok(Chunk::NoBody { stub: self.stub()?, is_sure: self.reader.bool()? }),
            GARBAGE_REQUEST => Ok(Chunk::GarbageRequest { from: self.positive()? }),
            GARBAGE => {
                let run = |decoder: &mut Self| decoder.span().map(|(from, to)| from..=to);
                Ok(Chunk::Garbage { runs: self.list(MAX_RANGES, run)? })
            }
            ATTAINED => self.attained(),
            ENDPOINT => Ok(Chunk::Endpoint(self.reader.address()?)),
            _ => Err(Malformed("a chunk's tag is unknown")),
        }
    }

    fn attained(&mut self) -> Result<Chunk, Malformed> {
        Ok(Chunk::Attained(Attained {
            known: self.number()?,
            durable: self.number()?,
            has_bodies: self.reader.bool()?,
            recovers: self.reader.bool()?,
            percent: match self.reader.u8()? {
                NO_PERCENT => None,
                percent @ ..=100 => Some(percent),
                _ => return Err(TOO_GREAT),
            },
        }))
    }

    fn voters(&mut self) -> Result<ReplicaSet, Malformed> {
        let voters = ReplicaSet::decode(&mut self.reader)?;
        if voters.is_empty() { Err(Malformed("nobody votes")) } else { Ok(voters) }
    }

    fn quorum_if(&mut self, follows: bool) -> Result<Option<Quorum>, Malformed> {
        follows.then(|| Quorum::decode(&mut self.reader)).transpose()
    }

    fn fragment(&mut self) -> Result<Chunk, Malformed> {
        let transfer = self.transfer()?;
        let index = usize::from(self.reader.u8()?);
        let (cause, among) = match usize::from(self.reader.u8()?) {
            0 => (Cause::Request(self.reader.u32()?), transfer.fragments()),
            count @ ..=MAX_ASKED => (Cause::Unasked(count), count),
            _ => return Err(Malformed("too many fragments come unasked")),
        };
        if index >= among || among > transfer.fragments() {
            return Err(NO_SUCH_FRAGMENT);
        }
        let bytes = self.body.slice_ref(self.reader.take(transfer.range_of(index).len())?);
        Ok(Fragment { transfer, index, cause, bytes }.into())
    }

    fn space_report(&mut self) -> Result<SpaceReport, Malformed> {
        let (memory, state, bodies) = (self.number()?, self.number()?, self.number()?);
        let (is_short, flags) = (self.reader.bool()?, self.reader.u8()?);
        let disk_limit = match flags >> 1 {
            0 => None,
            1 => Some(self.positive()?),
            _ => return Err(Malformed("a space report has unknown flags")),
        };
        Ok(SpaceReport { memory, state, bodies, is_short, is_tight: flags & 1 == 1, disk_limit })
    }

    fn fragment_nack(&mut self) -> Result<Chunk, Malformed> {
        let nack = FragmentNack {
            transfer: self.transfer()?,
            request: self.reader.u32()?,
            first: self.reader.u8()?.into(),
            wanted: self.reader.u64()?,
        };
        if nack.wanted & 1 == 0 || nack.last() >= nack.transfer.fragments() {
            return Err(NO_SUCH_FRAGMENT);
        }
        Ok(Chunk::FragmentNack(Box::new(nack)))
    }

    fn transfer(&mut self) -> Result<Transfer, Malformed> {
        let subject = match self.reader.u8()? {
            DATA => Subject::Message(self.message_name()?),
            ENTRY => Subject::Entry {
                seq: self.seq()?,
                view: self.proposed()?,
                name: self.message_name()?,
            },
            COPY => Subject::File(self.copy_position()?),
            NO_BODY => Subject::Body { stub: self.stub()?, block: self.reader.u8()? },
            _ => return Err(Malformed("a transfer's subject is unknown")),
        };
        let length = self.length(1..=MAX_TRANSFER)?;
        let fragment_size = self.length(MIN_FRAGMENT..=fragment_size(MAX_DATAGRAM))?;
        if matches!(subject, Subject::Body { stub, block } if block_of(stub, block).len() != length)
        {
            return Err(Malformed("a body has no such block"));
        }
        Ok(Transfer { subject, length, fragment_size })
    }

    fn stub(&mut self) -> Result<Stub, Malformed> {
        let stub = Stub::decode(&mut self.reader)?;
        if stub.number <= MAX_NUMBER { Ok(stub) } else { Err(TOO_GREAT) }
    }

    fn length(&mut self, range: RangeInclusive<usize>) -> Result<usize, Malformed> {
        let length = usize::try_from(self.reader.varint()?).ok();
        length
            .filter(|length| range.contains(length))
            .ok_or(Malformed("a length is out of its range"))
    }

    fn amount(&mut self) -> Result<u32, Malformed> {
        u32::try_from(self.reader.varint()?).map_err(|_| TOO_GREAT)
    }

    fn data(&mut self) -> Result<Chunk, Malformed> {
        let name = self.message_name()?;
        let length = self.reader.count(MAX_PAYLOAD)?;
        if length == 0 {
            return Err(Malformed("a payload is empty"));
        }
        let payload = self.reader.take(length)?;
        // The payload stays in the log for a long time, so it must not pin the opener's buffer.
        Ok(Chunk::Data { name, payload: Bytes::copy_from_slice(payload) })
    }

    fn sequence(&mut self) -> Result<Chunk, Malformed> {
        let first = self.seq()?;
        let names = self.list(MAX_NAMES, Self::message_name)?;
        if names.is_empty() {
            return Err(Malformed("a SEQUENCE is empty"));
        }
        if first.0 + names.len() as u64 - 1 > MAX_NUMBER {
            return Err(TOO_GREAT);
        }
        Ok(Chunk::Sequence { first, names })
    }

    fn ack(&mut self) -> Result<Chunk, Malformed> {
        Ok(Chunk::Ack { through: Seq(self.number()?), reply: self.reader.bool()? })
    }

    fn nack(&mut self) -> Result<Chunk, Malformed> {
        let sequences = self.list(MAX_RANGES, Self::seq_range)?;
        let messages = self.list(MAX_RANGES - sequences.len(), Self::message_range)?;
        if sequences.is_empty() && messages.is_empty() {
            return Err(Malformed("a NACK is empty"));
        }
        Ok(Chunk::Nack { sequences, messages })
    }

    fn heartbeat(&mut self) -> Result<Chunk, Malformed> {
        let sent_at = self.reader.u32()?;
        let delivered = Seq(self.number()?);
        let leaving = self.reader.bool()?;
        let heard = self.list(self.replicas, Self::heard)?;
        if !heard.is_sorted_by(|a, b| a.replica < b.replica) {
            return Err(Malformed("heard replicas are out of order"));
        }
        Ok(Chunk::Heartbeat { sent_at, delivered, leaving, heard })
    }

    fn new_view(&mut self, tag: u8, passive: ReplicaSet) -> Result<Chunk, Malformed> {
        let number = self.proposed()?;
        let members = self.members()?;
        let start = self.seq()?;
        let source = self.replica()?;
        let boundaries = self.boundaries()?;
        let quorum = self.quorum_if(tag == NEW_VIEW_WITH_VOTERS)?;
        if members.is_empty() {
            return Err(Malformed("a view has no members"));
        }
        let all: ReplicaSet = members.iter().map(|member| member.id).collect();
        if !all.includes(passive) || all == passive {
            return Err(NOT_PASSIVE);
        }
        if boundaries.last().is_some_and(|last| last.first >= start) {
            return Err(Malformed("a chosen log reaches past the view's start"));
        }
        Ok(Chunk::NewView { number, members, start, source, boundaries, quorum, passive })
    }

    fn promise(&mut self, has_voters: bool) -> Result<Chunk, Malformed> {
        let number = self.proposed()?;
        let last_view = self.view_number()?;
        let (last, delivered) = (Seq(self.number()?), Seq(self.number()?));
        let past = self.number()?;
        let boundaries = self.boundaries()?;
        let fences = self.members()?;
        let configuration = if has_voters { self.positive()? } else { 1 };
        let has_quorum = has_voters && self.reader.bool()?;
        let quorum = self.quorum_if(has_quorum)?;
        if has_voters && !has_quorum && configuration == 1 {
            return Err(Malformed("a promise has a shorter form"));
        }
        let Some(held_from) = delivered.next().0.checked_sub(past).filter(|from| *from > 0) else {
            return Err(Malformed("more is held than there is"));
        };
        if delivered > last {
            return Err(Malformed("more is delivered than there is"));
        }
        if (last == Seq(0)) != (last_view == ViewNumber::NONE) {
            return Err(Malformed("a log's end has no view"));
        }
        let ends = boundaries.last().map(|last| (last.view, last.first));
        if ends.map(|(view, _)| view) != Some(last_view).filter(|view| *view != ViewNumber::NONE)
            || ends.is_some_and(|(_, first)| first > last)
        {
            return Err(Malformed("a log's last boundary is not its end's"));
        }
        Ok(Chunk::Promise {
            number,
            log: Box::new(LogEnd {
                last_view,
                last,
                delivered,
                held_from: Seq(held_from),
                boundaries,
                fences,
                quorum,
                configuration,
            }),
        })
    }

    fn known(&mut self) -> Result<Chunk, Malformed> {
        let incarnations = self.list(self.replicas, |decoder| {
            Ok(Known {
                member: decoder.member()?,
                view: decoder.view_number()?,
                in_incarnation: decoder.incarnation()?,
                acked: Seq(decoder.number()?),
                promised: decoder.view_number()?,
                promised_in: decoder.incarnation()?,
            })
        })?;
        if !incarnations.is_sorted_by(|a, b| a.member.id < b.member.id) {
            return Err(Malformed("lives are out of order"));
        }
        Ok(Chunk::Known { incarnations })
    }

    fn disks(&mut self) -> Result<Vec<DiskId>, Malformed> {
        let disks = decode_disks(&mut self.reader)?;
        if disks.len() > self.replicas {
            return Err(Malformed("there are more disks than replicas"));
        }
        Ok(disks)
    }

    /// Members in id order; the list can be empty.
    fn members(&mut self) -> Result<Vec<Member>, Malformed> {
        let members = self.list(self.replicas, Self::member)?;
        if !members.is_sorted_by(|a, b| a.id < b.id) {
            return Err(Malformed("members are out of order"));
        }
        Ok(members)
    }

    fn boundaries(&mut self) -> Result<Vec<Boundary>, Malformed> {
        let boundaries = self.list(MAX_BOUNDARIES, Self::boundary)?;
        if !boundaries.is_sorted_by(|a, b| a.first < b.first && a.view < b.view) {
            return Err(Malformed("boundaries are out of order"));
        }
        Ok(boundaries)
    }

    fn boundary(&mut self) -> Result<Boundary, Malformed> {
        Ok(Boundary { view: self.proposed()?, first: self.seq()? })
    }

    fn entry(&mut self) -> Result<Chunk, Malformed> {
        let entry = decode_entry(&mut self.reader)?;
        if entry.seq.0 > MAX_NUMBER || entry.view.round > MAX_NUMBER {
            return Err(TOO_GREAT);
        }
        let small = |id: ReplicaId, incarnation: Incarnation| {
            id.index() < self.replicas && incarnation.0 <= MAX_NUMBER
        };
        let known = match &entry.body {
            Body::Message { name, .. } => {
                small(name.origin, name.incarnation) && name.local.0 <= MAX_NUMBER
            }
            Body::View(members, _) => {
                members.iter().all(|member| small(member.id, member.incarnation))
            }
        };
        if !known || entry.view.proposer.index() >= self.replicas {
            return Err(Malformed("an entry names what there is not"));
        }
        Ok(Chunk::Entry(entry))
    }

    fn proposed(&mut self) -> Result<ViewNumber, Malformed> {
        match self.view_number()? {
            ViewNumber::NONE => Err(Malformed("a view has no number")),
            number => Ok(number),
        }
    }

    fn seq_range(&mut self) -> Result<SeqRange, Malformed> {
        let (from, to) = self.span()?;
        Ok(SeqRange { from: Seq(from), to: Seq(to) })
    }

    fn message_range(&mut self) -> Result<MessageRange, Malformed> {
        let origin = self.replica()?;
        let incarnation = self.incarnation()?;
        let (from, to) = self.span()?;
        Ok(MessageRange { origin, incarnation, from: LocalSeq(from), to: LocalSeq(to) })
    }

    fn heard(&mut self) -> Result<Heard, Malformed> {
        Ok(Heard {
            replica: self.replica()?,
            incarnation: self.incarnation()?,
            echo: self.reader.u32()?,
            held_for: self.reader.u32()?,
        })
    }

    fn member(&mut self) -> Result<Member, Malformed> {
        Ok(Member { id: self.replica()?, incarnation: self.incarnation()? })
    }

    fn message_name(&mut self) -> Result<MessageName, Malformed> {
        Ok(MessageName {
            origin: self.replica()?,
            incarnation: self.incarnation()?,
            local: LocalSeq(self.positive()?),
        })
    }

    /// A count of at most `limit`, and as many elements.
    fn list<T>(
        &mut self,
        limit: usize,
        element: impl Fn(&mut Self) -> Result<T, Malformed>,
    ) -> Result<Vec<T>, Malformed> {
        let count = self.reader.count(limit)?;
        let mut elements = Vec::with_capacity(count);
        for _ in 0..count {
            elements.push(element(self)?);
        }
        Ok(elements)
    }

    fn span(&mut self) -> Result<(u64, u64), Malformed> {
        let from = self.positive()?;
        let to = from + self.number()?;
        if to <= MAX_NUMBER { Ok((from, to)) } else { Err(TOO_GREAT) }
    }

    fn view_number(&mut self) -> Result<ViewNumber, Malformed> {
        let view = ViewNumber { round: self.number()?, proposer: self.replica()? };
        if view.round == 0 && view != ViewNumber::NONE {
            return Err(Malformed("a view number has no round"));
        }
        Ok(view)
    }

    fn replica(&mut self) -> Result<ReplicaId, Malformed> {
        let id = ReplicaId(self.reader.u8()?);
        if id.index() < self.replicas { Ok(id) } else { Err(Malformed("there is no such replica")) }
    }

    fn incarnation(&mut self) -> Result<Incarnation, Malformed> {
        Ok(Incarnation(self.number()?))
    }

    fn copy_position(&mut self) -> Result<CopyPosition, Malformed> {
        Ok(CopyPosition {
            snapshot: self.number()?,
            segment: self.number()?,
            offset: self.number()?,
        })
    }

    fn seq(&mut self) -> Result<Seq, Malformed> {
        Ok(Seq(self.positive()?))
    }

    fn positive(&mut self) -> Result<u64, Malformed> {
        match self.number()? {
            0 => Err(Malformed("a number that starts at 1 is 0")),
            number => Ok(number),
        }
    }

    fn number(&mut self) -> Result<u64, Malformed> {
        let number = self.reader.varint()?;
        if number <= MAX_NUMBER { Ok(number) } else { Err(TOO_GREAT) }
    }
}

const NO_SUCH_FRAGMENT: Malformed = Malformed("a transfer has no such fragment");
const NOT_PASSIVE: Malformed = Malformed("passive members are not some of a view's");
const TOO_GREAT: Malformed = Malformed("a number exceeds what the wire carries");
