//! Reads the input on a thread of its own, because a pipe can block.

use std::io::{BufReader, Read};

use tokio::sync::mpsc::{Receiver, channel};

use super::entry::Entry;
use super::objects::{BadLine, Objects};
use crate::cli::queues::common::encoding::Decoded;

/// How many jobs are read ahead. Each can have 1 MiB.
const AHEAD: usize = 32;

/// The jobs of an input. Nothing follows a bad line.
pub(super) type Input = Receiver<Result<Entry, BadLine>>;

/// Begins to read. The thread ends with the input, or with the process.
pub(super) fn spawn(from: impl Read + Send + 'static) -> Input {
    let (sender, input) = channel(AHEAD);
    std::thread::spawn(move || {
        if let Err(bad) = read(from, |entry| sender.blocking_send(Ok(entry)).is_ok()) {
            sender.blocking_send(Err(bad)).ok();
        }
    });
    input
}

/// Gives each job to `take`, while that returns true.
pub(super) fn read(from: impl Read, mut take: impl FnMut(Entry) -> bool) -> Result<(), BadLine> {
    let mut objects = Objects::new(BufReader::new(Decoded::new(BufReader::new(from))));
    while let Some((line, json)) = objects.read()? {
        if !take(Entry::read(line, &json).map_err(|why| BadLine { line, why })?) {
            break;
        }
    }
    Ok(())
}
