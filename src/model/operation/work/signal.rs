//! Signals: a job waits for a named value, or for a time (docs/internals/flows.md).
//!
//! ```text
//! mailbox  last number | how many signals | signals | wait?
//! signal   number | name | value | sender | time
//! wait     name | end? | flags | other names
//! ```

use std::sync::Arc;

use super::encoding::{flags, maybe, name, read_text, text, write_flags, write_maybe};
use super::limits::{
    MAX_AHEAD, MAX_NAME, MAX_OTHER_NAMES, MAX_SIGNAL, MAX_SIGNAL_BYTES, MAX_SIGNALS,
};
use super::schedule::time;
use crate::model::codec::{Malformed, Reader, Writer};

/// A named value for one job.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Signal {
    /// It rises with each signal to one job, from 1. In an operation it is 0.
    pub number: u64,
    /// 1 to [`MAX_NAME`] bytes.
    pub name: Box<str>,
    /// Up to [`MAX_SIGNAL`] bytes.
    pub value: Arc<[u8]>,
    /// The caller that sent it; empty without a callers file.
    pub sender: Box<str>,
    /// When it was sent, in milliseconds since 1970.
    pub time: u64,
}

/// What a job has once it has got a signal, or has waited for one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Mailbox {
    /// The number of the last signal; 0 before the first.
    pub last: u64,
    /// Those that the job has not read, by arrival.
    pub signals: Vec<Signal>,
    /// It stays until the job saves a checkpoint, so that the next attempt sees how it has ended.
    pub wait: Option<SignalWait>,
}

/// A job's wait for a signal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SignalWait {
    /// Empty for a sleep.
    pub name: Box<str>,
    /// Up to [`MAX_OTHER_NAMES`] further signals that end it.
    pub other_names: Vec<Box<str>>,
    /// When it times out, in milliseconds since 1970.
    pub end: Option<u64>,
    /// Whether that came before a signal.
    pub has_timed_out: bool,
    /// Whether a signal with another name has come. The job then runs once, because a deploy can have added that name to its wait.
    pub is_roused: bool,
}

/// What a save asks to wait for.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WaitFor {
    /// Empty for a sleep.
    pub name: Box<str>,
    /// Up to [`MAX_OTHER_NAMES`] further signals that end it.
    pub other_names: Vec<Box<str>>,
    /// Up to [`MAX_AHEAD`] milliseconds.
    pub timeout: Option<u64>,
    /// From when that counts, in milliseconds since 1970.
    pub time: u64,
}

impl Mailbox {
    /// Its wait, unless a signal or the timeout has ended that.
    pub fn open_wait(&self) -> Option<&SignalWait> {
        let is_signalled = |wait: &SignalWait| self.signals.iter().any(|it| wait.takes(it));
        self.wait.as_ref().filter(|wait| !wait.has_timed_out && !is_signalled(wait))
    }

    /// A signal has come that ends no wait. No signal ends a sleep, in any code.
    pub(crate) fn rouse(&mut self) {
        let is_open = self.open_wait().is_some_and(|wait| !wait.name.is_empty());
        self.wait.iter_mut().for_each(|wait| wait.is_roused |= is_open);
    }

    /// Whether one more signal fits. The one that the job waits for can exceed the limits, or others could shut it out.
    pub(crate) fn has_room_for(&self, signal: &Signal) -> bool {
        let bytes: usize = self.signals.iter().map(|it| it.value.len()).sum();
        let (count, is_awaited) = (self.signals.len(), self.is_ended_by(signal));
        count < MAX_SIGNALS + usize::from(is_awaited)
            && bytes + signal.value.len() <= MAX_SIGNAL_BYTES + usize::from(is_awaited) * MAX_SIGNAL
    }

    /// Whether this signal would end its wait.
    pub(crate) fn is_ended_by(&self, signal: &Signal) -> bool {
        self.open_wait().is_some_and(|wait| wait.takes(signal))
    }

    /// The bytes of its signals' texts and values.
    pub(crate) fn bytes(&self) -> usize {
        self.signals.iter().map(|it| it.name.len() + it.value.len() + it.sender.len()).sum()
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.last);
        writer.count(self.signals.len());
        self.signals.iter().for_each(|signal| signal.encode(writer));
        write_maybe(self.wait.as_ref(), writer, |wait, writer| {
            text(&wait.name, writer);
            write_maybe(wait.end, writer, |end, writer| writer.varint(end));
            write_flags([wait.has_timed_out, !wait.other_names.is_empty(), wait.is_roused], writer);
            write_names(&wait.other_names, writer);
        });
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (last, count) = (reader.varint()?, reader.count(MAX_SIGNALS + 1)?);
        let signals = (0..count).map(|_| Signal::decode(reader)).collect::<Result<_, _>>()?;
        let wait = maybe(reader, |reader| {
            let (name, end) = (read_text(reader, MAX_NAME)?, maybe(reader, Reader::varint)?);
            let [has_timed_out, has_names, is_roused] = flags(reader)?;
            let other_names = names(has_names, reader)?;
            Ok(SignalWait { name, other_names, end, has_timed_out, is_roused })
        })?;
        Ok(Self { last, signals, wait })
    }
}

impl SignalWait {
    /// The names of the signals that end it.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.name).chain(&self.other_names).map(|name| &**name)
    }

    fn takes(&self, signal: &Signal) -> bool {
        self.names().any(|name| *name == *signal.name)
    }
}

impl Signal {
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.number);
        text(&self.name, writer);
        writer.count(self.value.len());
        writer.bytes(&self.value);
        text(&self.sender, writer);
        writer.varint(self.time);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            number: reader.varint()?,
            name: name(reader)?,
            value: reader.count(MAX_SIGNAL).and_then(|length| reader.take(length))?.into(),
            sender: read_text(reader, MAX_NAME)?,
            time: time(reader)?,
        })
    }
}

impl WaitFor {
    /// The wait that it begins. One that has begun with the same first name keeps its timeout, also if that is over.
    pub(crate) fn after(&self, begun: Option<SignalWait>) -> SignalWait {
        let (end, has_timed_out) = match begun.filter(|it| it.name == self.name) {
            Some(begun) => (begun.end, begun.has_timed_out),
            None => (self.timeout.map(|timeout| self.time + timeout), false),
        };
        let (name, other_names) = (self.name.clone(), self.other_names.clone());
        SignalWait { name, other_names, end, has_timed_out, is_roused: false }
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        text(&self.name, writer);
        write_flags([self.timeout.is_some(), !self.other_names.is_empty()], writer);
        self.timeout.into_iter().for_each(|timeout| writer.varint(timeout));
        write_names(&self.other_names, writer);
        writer.varint(self.time);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (name, [has_timeout, has_names]) = (read_text(reader, MAX_NAME)?, flags(reader)?);
        let timeout = has_timeout.then(|| reader.varint()).transpose()?;
        if timeout.map_or(name.is_empty(), |timeout| timeout > MAX_AHEAD) {
            return Err(Malformed("a wait is too long"));
        }
        Ok(Self { name, other_names: names(has_names, reader)?, timeout, time: time(reader)? })
    }
}

/// Writes nothing if there are none. A flag tells that.
fn write_names(names: &[Box<str>], writer: &mut Writer<'_>) {
    names.len().checked_sub(1).into_iter().for_each(|more| writer.count(more));
    names.iter().for_each(|name| text(name, writer));
}

fn names(has_any: bool, reader: &mut Reader<'_>) -> Result<Vec<Box<str>>, Malformed> {
    let count = if has_any { 1 + reader.count(MAX_OTHER_NAMES - 1)? } else { 0 };
    (0..count).map(|_| name(reader)).collect()
}
