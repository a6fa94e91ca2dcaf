//! The parts of flows that no record has: results, the children of deleted queues, and the agenda.

use super::queues::{content, counted, encode_content, small};
use super::{AGED, AGENDA, DELETED_CHILDREN, Each, FULL, RESULTS};
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::agenda::Entry;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::{Content, Link};

/// Writes rows back to back, in as many parts with this tag as they need.
fn encode_rows<T, E>(
    tag: u8,
    rows: impl Iterator<Item = T>,
    each: Each<'_, E>,
    encode: impl Fn(T, &mut Writer<'_>),
) -> Result<(), E> {
    let mut rows = rows.peekable();
    while rows.peek().is_some() {
        let mut part = vec![tag];
        while let Some(row) = rows.next_if(|_| part.len() < FULL) {
            encode(row, &mut Writer::new(&mut part));
        }
        each(&part)?;
    }
    Ok(())
}

pub(super) fn encode_results<E>(queue: &StoredQueue, each: Each<'_, E>) -> Result<(), E> {
    let rows = queue.flows().into_iter().flat_map(|flows| flows.results.iter_from((0, 0)));
    encode_rows(RESULTS, rows, each, |((id, number), result), writer| {
        writer.varint(id);
        writer.varint(number);
        encode_content(&result, writer);
    })
}

pub(super) fn encode_aged<E>(queue: &StoredQueue, each: Each<'_, E>) -> Result<(), E> {
    let through = queue.work().map(|work| work.pending.aged_through()).filter(|id| *id > 0);
    encode_rows(AGED, through.into_iter(), each, |id, writer| writer.varint(id))
}

impl Queues {
    pub(super) fn take_aged(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let through = counted(reader)?;
        self.fill_last(|_, queue, _| {
            let fits = (1..queue.ready().next_id()).contains(&through);
            let kept =
                fits.then(|| queue.with_work(|work, _| work.pending.set_aged_through(through)));
            kept.flatten().ok_or(Malformed("max_age has passed a job that cannot be"))
        })
    }

    pub(super) fn encode_agenda<E>(&self, each: Each<'_, E>) -> Result<(), E> {
        encode_rows(AGENDA, self.agenda.entries(), each, |(job, entry), writer| {
            job.encode(writer);
            writer.bool(matches!(entry, Entry::Walk(_)));
            match entry {
                Entry::Look(walks) => writer.bool(walks),
                Entry::Walk(after) => after.encode(writer),
            }
        })
    }

    pub(super) fn take_agenda(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        while !reader.is_empty() {
            let job = Link::decode(reader)?;
            let entry = match reader.bool()? {
                true => Entry::Walk(Link::decode(reader)?),
                false => Entry::Look(reader.bool()?),
            };
            if !self.agenda.restore(job, entry) {
                return Err(Malformed("a job is on the agenda twice"));
            }
        }
        Ok(())
    }

    pub(super) fn encode_deleted_children<E>(&self, each: Each<'_, E>) -> Result<(), E> {
        encode_rows(
            DELETED_CHILDREN,
            self.untold.deleted(),
            each,
            |(id, parent, (live, dead)), writer| {
                writer.zigzag(id);
                parent.encode(writer);
                writer.varint(live.into());
                writer.varint(dead.into());
            },
        )
    }

    pub(super) fn take_deleted_children(
        &mut self,
        reader: &mut Reader<'_>,
    ) -> Result<(), Malformed> {
        while !reader.is_empty() {
            let (id, parent) = (reader.zigzag()?, Link::decode(reader)?);
            if !self.untold.restore(id, parent, (small(reader)?, small(reader)?)) {
                return Err(Malformed("the children of a deleted queue are there twice"));
            }
        }
        Ok(())
    }

    pub(super) fn take_results(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let mut rows = Vec::new();
        while !reader.is_empty() {
            rows.push((counted(reader)?, counted(reader)?, content(reader)?));
        }
        self.fill_last(|_, queue, _| {
            let fit = rows.chunk_by(|one, next| one.0 == next.0).all(|rows| restore(queue, rows));
            fit.then_some(()).ok_or(Malformed("a result contradicts the rest of its queue"))
        })
    }
}

/// Adds results of one parent: each has its id and a number. False if the queue can have no such results.
fn restore(queue: &mut StoredQueue, rows: &[(u64, u64, Content)]) -> bool {
    let Some(&(id, ..)) = rows.first() else { return true };
    let has_left = queue.state_of(id).is_none() && id < queue.ready().next_id();
    let last = queue.if_saved(id, |record| Some(record.saved()?.last_result));
    let numbers = 1..=if has_left { u64::MAX } else { last.unwrap_or(0) };
    rows.iter().all(|(_, number, _)| numbers.contains(number))
        && queue.with_work(|work, _| {
            let results = &mut work.flows.get_or_insert_default().results;
            let are_new = results.add(id, rows.iter().map(|(_, number, it)| (*number, it)));
            if has_left {
                results.abandon(id);
            }
            are_new
        }) == Some(true)
}
