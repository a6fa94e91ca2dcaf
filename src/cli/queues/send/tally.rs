//! Counts the lines of the input, so that an interrupted `send --lines` can say how many it did not send.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};

/// What is known of the input's length. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Tally(Arc<Counts>);

#[derive(Default)]
struct Counts {
    lines: AtomicUsize,
    /// Whether the end of the input was seen.
    is_complete: AtomicBool,
}

impl Tally {
    /// Counts the lines that are read through this. A file can be read again from its start.
    pub(super) fn count<R: Read>(&self, input: R) -> Counted<R> {
        Counted { input, tally: self.clone(), ended: 0 }
    }

    /// The lines after this one, in words.
    pub(super) fn after(&self, line: usize) -> String {
        let is_complete = self.0.is_complete.load(SeqCst);
        let lines = match self.0.lines.load(SeqCst).saturating_sub(line) {
            1 => "1 line".to_owned(),
            count => format!("{count} lines"),
        };
        let unread = if is_complete { "" } else { ", and the input that was not read yet" };
        format!("{lines} from line {} on{unread}", line + 1)
    }
}

/// It must see all that was read, also what waits in a buffer: lines that were taken from a pipe are lost to other readers.
pub(super) struct Counted<R> {
    input: R,
    tally: Tally,
    ended: usize,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        if let Some(last) = buffer[..length].last() {
            self.ended += buffer[..length].iter().filter(|byte| **byte == b'\n').count();
            let is_in_line = *last != b'\n';
            self.tally.0.lines.fetch_max(self.ended + usize::from(is_in_line), SeqCst);
        } else if !buffer.is_empty() {
            self.tally.0.is_complete.store(true, SeqCst);
        }
        Ok(length)
    }
}
