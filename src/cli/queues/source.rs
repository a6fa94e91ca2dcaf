//! Where the items of `ftqueue send` come from, and how many go out at a time.

use std::io::{self, BufRead, Read as _};
use std::os::unix::ffi::OsStringExt as _;
use std::{ffi::OsString, thread};

use prost::Message as _;
use tokio::sync::mpsc;

use crate::client::NewItem;
use crate::operation::work::limits::{MAX_BODY, MAX_ITEMS};
use crate::proto;

/// How many bytes of items go into one call, unless a single item has more. A push above 64 KiB gives way to other calls;
/// the rest of that is for the names.
const MOST_BYTES: usize = (64 << 10) - 300;
/// How many lines are read ahead. If all are as long as a body can be, they take 200 MiB.
const AHEAD: usize = 2 * MAX_ITEMS;

/// Items that go out together.
#[derive(Default)]
pub(super) struct Batch {
    /// The number of the first one, from 1.
    pub first: usize,
    /// At least one.
    pub items: Vec<NewItem>,
}

/// Items as they come.
pub(super) struct Source {
    bodies: mpsc::Receiver<io::Result<Vec<u8>>>,
    headers: Vec<(String, String)>,
    /// An item that did not fit into the last batch.
    kept: Option<NewItem>,
    /// Whether a batch waits until it is full. The same items make the same batches then.
    waits: bool,
    given: usize,
}

impl Source {
    /// These bodies, each with the headers.
    pub(super) fn of(bodies: Vec<OsString>, headers: Vec<(String, String)>) -> Self {
        Self::start(headers, true, |tell| {
            bodies.into_iter().map(OsString::into_vec).all(|body| tell(Ok(body)));
        })
    }

    /// All of standard input as one item.
    pub(super) fn stdin(headers: Vec<(String, String)>) -> Self {
        Self::start(headers, true, |tell| {
            let mut body = Vec::new();
            let read = io::stdin().lock().take(MAX_BODY as u64 + 1).read_to_end(&mut body);
            match read {
                Ok(0) => {
                    let why = "standard input is empty; send an empty item as ''";
                    tell(Err(io::Error::new(io::ErrorKind::InvalidInput, why)))
                }
                read => tell(read.map(|_| body)),
            };
        })
    }

    /// Each line of standard input as an item. Where `waits` is false they go out as soon as they come.
    pub(super) fn lines(headers: Vec<(String, String)>, waits: bool) -> Self {
        Self::start(headers, waits, |tell| {
            let mut input = io::stdin().lock();
            while let Some(line) = next_line(&mut input).transpose() {
                let goes_on = line.is_ok();
                if !tell(line) || !goes_on {
                    break;
                }
            }
        })
    }

    /// Reads on a thread of its own, which can block: it ends with the process.
    fn start(
        headers: Vec<(String, String)>,
        waits: bool,
        read: impl FnOnce(&dyn Fn(io::Result<Vec<u8>>) -> bool) + Send + 'static,
    ) -> Self {
        let (tell, bodies) = mpsc::channel(AHEAD);
        thread::spawn(move || read(&|body| tell.blocking_send(body).is_ok()));
        Self { bodies, headers, kept: None, waits, given: 0 }
    }

    /// The next batch; nothing after the last one. May be dropped only to end the command.
    ///
    /// # Errors
    /// When the input cannot be read, or an item is too long.
    pub(super) async fn next(&mut self) -> io::Result<Option<Batch>> {
        let mut batch = Batch { first: self.given + 1, items: Vec::new() };
        let mut bytes = 0;
        while batch.items.len() < MAX_ITEMS {
            let item = match self.kept.take() {
                Some(item) => item,
                None => match self.next_body(batch.items.is_empty()).await {
                    Some(body) => self.item(body?, batch.first + batch.items.len())?,
                    None => break,
                },
            };
            // Its length in the message, with what goes before it.
            bytes += proto::NewItem::from(item.clone()).encoded_len() + 4;
            if bytes > MOST_BYTES && !batch.items.is_empty() {
                self.kept = Some(item);
                break;
            }
            batch.items.push(item);
        }
        self.given += batch.items.len();
        Ok(Some(batch).filter(|batch| !batch.items.is_empty()))
    }

    async fn next_body(&mut self, is_first: bool) -> Option<io::Result<Vec<u8>>> {
        if is_first || self.waits { self.bodies.recv().await } else { self.bodies.try_recv().ok() }
    }

    fn item(&self, body: Vec<u8>, number: usize) -> io::Result<NewItem> {
        if body.len() > MAX_BODY {
            let why = format!("item {number} has more than {MAX_BODY} bytes, the limit of a body");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        Ok(NewItem { body, headers: self.headers.iter().cloned().collect() })
    }
}

/// A line without its end, which may be that of Windows. No more is read of a line that is too long.
fn next_line(input: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    input.take(MAX_BODY as u64 + 3).read_until(b'\n', &mut line)?;
    if line.is_empty() {
        return Ok(None);
    }
    for end in [b'\n', b'\r'] {
        if line.last() == Some(&end) {
            line.pop();
        } else {
            break;
        }
    }
    Ok(Some(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_lose_their_ends_alone() {
        let mut input = &b"a\r\n\n b \nc\rd\r"[..];
        let mut next =
            || next_line(&mut input).unwrap().map(|line| String::from_utf8(line).unwrap());
        let lines: Vec<_> = std::iter::from_fn(&mut next).collect();
        assert_eq!(lines, ["a", "", " b ", "c\rd\r"]);
    }

    #[tokio::test]
    async fn a_batch_has_what_a_call_can_take() {
        let lengths = |batch: Option<Batch>| -> Option<(usize, Vec<usize>)> {
            batch.map(|it| (it.first, it.items.iter().map(|item| item.body.len()).collect()))
        };
        let body = |length| OsString::from("x".repeat(length));
        let long = [60_000, 60_000, 30_000, 30_000, 30_000].map(body).to_vec();
        let mut source = Source::of(long, vec![("a".to_owned(), "b".repeat(4_000))]);
        for expected in [(1, vec![60_000]), (2, vec![60_000]), (3, vec![30_000])] {
            assert_eq!(lengths(source.next().await.unwrap()), Some(expected));
        }
        let mut source = Source::of(vec![body(1); 250], Vec::new());
        for expected in [(1, vec![1; 100]), (101, vec![1; 100]), (201, vec![1; 50])] {
            assert_eq!(lengths(source.next().await.unwrap()), Some(expected));
        }
        assert!(source.next().await.unwrap().is_none());
        let too_long = Source::of(vec![body(MAX_BODY + 1)], Vec::new()).next().await;
        assert!(too_long.is_err_and(|error| error.to_string().starts_with("item 1 has more")));
    }
}
