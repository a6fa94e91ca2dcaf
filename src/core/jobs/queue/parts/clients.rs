//! The part of a client: what its named requests were answered.

use super::queues::counted;
use super::{signed, unsigned};
use crate::core::jobs::queue::requests::{AnswerRecord, Asked, CachedReply, ClientRecord, Owner};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::NewIds;
use crate::model::operation::{Answer, IntegerOp, Rejection, RequestName, Resource};

pub(super) fn encode_client(client: &ClientRecord, writer: &mut Writer<'_>) {
    writer.count(client.name.len());
    writer.bytes(client.name.as_bytes());
    writer.varint(client.last_used);
    writer.varint(client.forgotten_through);
    writer.count(client.answers.len());
    for AnswerRecord { number, asked, sequence, result } in &client.answers {
        writer.varint(*number);
        match asked {
            Asked::Integer(action) => action.encode(writer),
            Asked::Push(hash) => unsigned(ASKED_PUSH, *hash, writer),
            Asked::Ack(hash) => unsigned(ASKED_ACK, *hash, writer),
        }
        writer.varint(*sequence);
        encode_result(*result, writer);
    }
    if client.owner != Owner::NONE {
        writer.varint(client.owner.0.into());
    }
}

/// Tags that no action of the seven calls has.
const ASKED_PUSH: u8 = 0x40;
const ASKED_ACK: u8 = 0x41;

pub(super) fn decode_client(reader: &mut Reader<'_>) -> Result<ClientRecord, Malformed> {
    let length = reader.count(RequestName::MAX_CLIENT_BYTES)?;
    let name = str::from_utf8(reader.take(length)?)
        .map_err(|_| Malformed("a client's name is not UTF-8"))?
        .into();
    let (last_used, forgotten_through) = (reader.varint()?, reader.varint()?);
    let mut answers = Vec::new();
    for _ in 0..reader.count(usize::MAX)? {
        let number = reader.varint()?;
        let asked = match reader.u8()? {
            ASKED_PUSH => Asked::Push(reader.varint()?),
            ASKED_ACK => Asked::Ack(reader.varint()?),
            tag => Asked::Integer(IntegerOp::decode(tag, reader)?),
        };
        let sequence = reader.varint()?;
        answers.push(AnswerRecord { number, asked, sequence, result: decode_result(reader)? });
    }
    let owner = if reader.is_empty() { Owner::NONE } else { Owner::decode(reader)? };
    Ok(ClientRecord { name, owner, last_used, forgotten_through, answers })
}

fn encode_result(result: Result<CachedReply, Rejection>, writer: &mut Writer<'_>) {
    let answer = match result {
        Ok(CachedReply::Answer(answer)) => answer,
        Ok(CachedReply::Pushed(first)) => return unsigned(12, first, writer),
        Ok(CachedReply::Lost(lost)) => {
            writer.u8(13);
            return writer.bytes(&lost.to_le_bytes());
        }
        Err(Rejection::QueueNotFound { queue }) => return signed(9, queue, writer),
        Err(Rejection::QueuesFull { limit }) => return unsigned(10, limit, writer),
        Err(Rejection::ItemsFull { limit }) => return unsigned(11, limit, writer),
        Err(Rejection::BytesFull { limit }) => return unsigned(14, limit, writer),
        Err(Rejection::NotInteger { queue }) => return signed(15, queue, writer),
        Ok(CachedReply::Stored(NewIds { firsts, skipped })) => {
            writer.u8(16);
            firsts.into_iter().for_each(|first| writer.varint(first));
            return writer.bytes(&skipped.to_le_bytes());
        }
        Err(Rejection::QueueAtLimit { batch, of_bytes, limit }) => {
            unsigned(17, limit, writer);
            writer.bool(of_bytes);
            return writer.u8(batch);
        }
        Err(Rejection::LeaseLost { place }) => return writer.bytes(&[18, place]),
        Err(Rejection::TooManyCopies) => return writer.u8(19),
        Err(Rejection::NameNotFound) => return writer.u8(20),
        Err(Rejection::ChildrenLive { place }) => return writer.bytes(&[21, place]),
        Err(Rejection::SiblingsNotAllowed) => return writer.u8(22),
        Err(Rejection::OverQuota { batch, resource, limit }) => {
            unsigned(23, limit, writer);
            return writer.bytes(&[resource as u8, batch]);
        }
        Err(
            Rejection::RequestForgotten { .. }
            | Rejection::RequestReused
            | Rejection::NameTaken
            | Rejection::WrongVersion { .. }
            | Rejection::FlowsFull { .. }
            | Rejection::KeyAmbiguous
            | Rejection::JobDead
            | Rejection::SignalsFull
            | Rejection::ArchiveFull
            | Rejection::AnnotationsFull
            | Rejection::ItemNotFound
            | Rejection::QuotasFull
            | Rejection::SchedulesFull
            | Rejection::SubscriptionsFull,
        ) => unreachable!("no named request is kept with {result:?}"),
    };
    match answer {
        Answer::Queue(queue) => signed(1, queue, writer),
        Answer::Destroyed => writer.u8(2),
        Answer::Label(None) => writer.u8(3),
        Answer::Label(Some(queue)) => signed(4, queue, writer),
        Answer::Pushed => writer.u8(5),
        Answer::Item(None) => writer.u8(6),
        Answer::Item(Some(item)) => signed(7, item, writer),
        Answer::Size(size) => unsigned(8, size, writer),
    }
}

fn decode_result(reader: &mut Reader<'_>) -> Result<Result<CachedReply, Rejection>, Malformed> {
    Ok(Ok(CachedReply::Answer(match reader.u8()? {
        1 => Answer::Queue(reader.zigzag()?),
        2 => Answer::Destroyed,
        3 => Answer::Label(None),
        4 => Answer::Label(Some(reader.zigzag()?)),
        5 => Answer::Pushed,
        6 => Answer::Item(None),
        7 => Answer::Item(Some(reader.zigzag()?)),
        8 => Answer::Size(reader.varint()?),
        9 => return Ok(Err(Rejection::QueueNotFound { queue: reader.zigzag()? })),
        10 => return Ok(Err(Rejection::QueuesFull { limit: reader.varint()? })),
        11 => return Ok(Err(Rejection::ItemsFull { limit: reader.varint()? })),
        12 => return Ok(Ok(CachedReply::Pushed(reader.varint()?))),
        13 => return Ok(Ok(CachedReply::Lost(bits(reader)?))),
        14 => return Ok(Err(Rejection::BytesFull { limit: reader.varint()? })),
        15 => return Ok(Err(Rejection::NotInteger { queue: reader.zigzag()? })),
        16 => {
            let mut ids = NewIds::default();
            for first in &mut ids.firsts {
                *first = counted(reader)?;
            }
            return Ok(Ok(CachedReply::Stored(NewIds { skipped: bits(reader)?, ..ids })));
        }
        17 => {
            let (limit, of_bytes, batch) = (reader.varint()?, reader.bool()?, reader.u8()?);
            return Ok(Err(Rejection::QueueAtLimit { batch, of_bytes, limit }));
        }
        18 => return Ok(Err(Rejection::LeaseLost { place: reader.u8()? })),
        19 => return Ok(Err(Rejection::TooManyCopies)),
        20 => return Ok(Err(Rejection::NameNotFound)),
        21 => return Ok(Err(Rejection::ChildrenLive { place: reader.u8()? })),
        22 => return Ok(Err(Rejection::SiblingsNotAllowed)),
        23 => {
            let (limit, resource) = (reader.varint()?, Resource::decode(reader.u8()?)?);
            return Ok(Err(Rejection::OverQuota { batch: reader.u8()?, resource, limit }));
        }
        _ => return Err(Malformed("a result's tag is unknown")),
    })))
}

fn bits(reader: &mut Reader<'_>) -> Result<u128, Malformed> {
    let (low, high) = (reader.u64()?, reader.u64()?);
    Ok(u128::from(high) << 64 | u128::from(low))
}
