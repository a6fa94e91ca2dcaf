//! Where the jobs of `ftqueue send` and `publish` come from, and how many go out at a time.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::os::unix::ffi::OsStringExt as _;
use std::time::Duration;
use std::{ffi::OsString, thread};

use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use super::lines::Lines;
use super::tally::Tally;
use crate::cli::queues::common::output::tell;
use crate::client::NewJob;
use crate::model::operation::work::limits::{MAX_BODY, MAX_ITEMS};

/// How many bytes of jobs go into one call, unless a single job has more. A push above 64 KiB gives way to other calls;
/// the rest of that is for the names.
const MOST_BYTES: usize = (64 << 10) - 300;
/// How many lines are read ahead. If all are as long as a body can be, they take 200 MiB.
const AHEAD: usize = 2 * MAX_ITEMS;
/// How long lines can wait for the rest of their batch before the user is told.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Items that go out together.
#[derive(Default)]
pub(super) struct Batch {
    /// The number of the first one's line or argument, from 1.
    pub first: usize,
    /// That of the last one.
    pub last: usize,
    /// At least one.
    pub items: Vec<NewJob>,
}

/// Items as they come.
pub(super) struct Source {
    bodies: mpsc::Receiver<io::Result<Vec<u8>>>,
    /// The headers and options of all jobs.
    template: NewJob,
    /// The most jobs of a batch.
    most: usize,
    /// A job that did not fit into the last batch.
    kept: Option<NewJob>,
    /// Whether a batch waits until it is full. The same jobs make the same batches then.
    waits: bool,
    /// How many bodies were read.
    read: usize,
    /// None if the bodies are not lines.
    lines: Option<LineOptions>,
    tally: Tally,
    told_of_empty: bool,
    told_of_blank: bool,
    told_of_waiting: bool,
}

/// How lines become jobs.
#[derive(Clone, Copy)]
pub(super) struct LineOptions {
    pub raw: bool,
    pub skip_empty: bool,
}

impl Source {
    /// These bodies, each with the headers and options of `template`.
    pub(super) fn of(bodies: Vec<OsString>, template: NewJob) -> Self {
        Self::start(template, true, |tell| {
            bodies.into_iter().map(OsString::into_vec).all(|body| tell(Ok(body)));
        })
    }

    /// All of standard input as one job.
    pub(super) fn stdin(template: NewJob) -> Self {
        Self::start(template, true, |tell| {
            let mut body = Vec::new();
            let read = io::stdin().lock().take(MAX_BODY as u64 + 1).read_to_end(&mut body);
            match read {
                Ok(0) => {
                    let why = "standard input is empty; send an empty job as ''";
                    tell(Err(io::Error::new(io::ErrorKind::InvalidInput, why)))
                }
                read => tell(read.map(|_| body)),
            };
        })
    }

    /// Each line of standard input as a job. If `waits` is false they go out as soon as they come.
    pub(super) fn lines(template: NewJob, waits: bool, options: LineOptions) -> Self {
        let tally = Tally::default();
        let counter = tally.clone();
        let source = Self::start(template, waits, move |tell| {
            let refusal = check_file(options.raw, &counter).err().map(Err);
            let lines = Lines::new(io::stdin().lock(), options.raw, &counter);
            for line in refusal.into_iter().chain(lines) {
                let goes_on = line.is_ok();
                if !tell(line) || !goes_on {
                    break;
                }
            }
        });
        Self { lines: Some(options), tally, ..source }
    }

    /// The same with smaller batches, if a size is given.
    pub(super) fn in_batches_of(self, most: Option<u8>) -> Self {
        Self { most: most.map_or(self.most, usize::from), ..self }
    }

    /// Tells that the lines after this one were not sent, if the bodies are lines.
    pub(super) fn tell_unsent(&self, line: usize) {
        if self.lines.is_some() {
            tell(&format!("  not sent {}", self.tally.after(line)));
        }
    }

    /// Reads on a thread of its own, which can block: it ends with the process.
    fn start(
        template: NewJob,
        waits: bool,
        read: impl FnOnce(&dyn Fn(io::Result<Vec<u8>>) -> bool) + Send + 'static,
    ) -> Self {
        let (tell, bodies) = mpsc::channel(AHEAD);
        thread::spawn(move || read(&|body| tell.blocking_send(body).is_ok()));
        Self {
            bodies,
            template,
            most: MAX_ITEMS,
            kept: None,
            waits,
            read: 0,
            lines: None,
            tally: Tally::default(),
            told_of_empty: false,
            told_of_blank: false,
            told_of_waiting: false,
        }
    }

    /// The next batch; nothing after the last one. May be dropped only to end the command.
    ///
    /// # Errors
    /// When the input cannot be read, or a job is too long.
    pub(super) async fn next(&mut self) -> io::Result<Option<Batch>> {
        let mut batch = Batch::default();
        let (mut bytes, mut begun) = (0, None);
        while batch.items.len() < self.most {
            let item = match self.kept.take() {
                Some(item) => item,
                None => match self.next_body(begun).await.transpose()? {
                    Some(body) => {
                        self.read += 1;
                        if self.skips(&body) {
                            continue;
                        }
                        self.note_blank(&body);
                        self.item(body, self.read)?
                    }
                    None => break,
                },
            };
            // Its length in the message, with what goes before it.
            bytes += item.encoded_len() + 4;
            if bytes > MOST_BYTES && !batch.items.is_empty() {
                self.kept = Some(item);
                break;
            }
            if batch.items.is_empty() {
                (batch.first, begun) = (self.read, Some(Instant::now()));
            }
            batch.last = self.read;
            batch.items.push(item);
        }
        Ok(Some(batch).filter(|batch| !batch.items.is_empty()))
    }

    /// `begun` is when the batch got its first job.
    async fn next_body(&mut self, begun: Option<Instant>) -> Option<io::Result<Vec<u8>>> {
        match begun {
            Some(_) if !self.waits => return self.bodies.try_recv().ok(),
            Some(begun) if self.lines.is_some() && !self.told_of_waiting => {
                if let Ok(body) = timeout_at(begun + TIMEOUT, self.bodies.recv()).await {
                    return body;
                }
                self.told_of_waiting = true;
                tell(&format!(
                    "note: with --client, lines are held back until there are {} or the input ends; without it, each is sent at once",
                    self.most
                ));
            }
            _ => {}
        }
        self.bodies.recv().await
    }

    /// Whether the last body is an empty line that is left out. Tells of the first one that is not.
    fn skips(&mut self, body: &[u8]) -> bool {
        let Some(options) = self.lines.filter(|_| body.trim_ascii().is_empty()) else {
            return false;
        };
        if !options.skip_empty && !self.told_of_empty {
            self.told_of_empty = true;
            tell(&format!(
                "note: line {} is empty and becomes a job; --skip-empty leaves out such lines",
                self.read
            ));
        }
        options.skip_empty
    }

    /// Tells of the first line that ends with a space, which editors do not show.
    fn note_blank(&mut self, body: &[u8]) {
        if self.lines.is_some_and(|options| !options.raw)
            && body.ends_with(b" ")
            && !self.told_of_blank
        {
            self.told_of_blank = true;
            tell(&format!("note: line {} ends with a space, which stays in its job", self.read));
        }
    }

    fn item(&self, body: Vec<u8>, number: usize) -> io::Result<NewJob> {
        if body.len() > MAX_BODY {
            let why = format!("job {number} has more than {MAX_BODY} bytes, the limit of a body");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        Ok(self.template.with_body(body))
    }
}

/// If standard input is a file, reads it once in advance, so that a bad line does not leave half an import.
fn check_file(raw: bool, tally: &Tally) -> io::Result<()> {
    let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    if input.metadata()?.is_file()
        && let Ok(start) = input.stream_position()
    {
        Lines::new(BufReader::new(&input), raw, tally).try_for_each(|line| line.map(drop))?;
        input.seek(SeekFrom::Start(start))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::push_request;

    #[tokio::test]
    async fn a_batch_has_what_a_call_can_take() {
        let lengths = |batch: Option<Batch>| -> Option<(usize, Vec<usize>)> {
            let Batch { first, items, .. } = batch?;
            Some((
                first,
                push_request("q", items).items.iter().map(|item| item.body.len()).collect(),
            ))
        };
        let body = |length| OsString::from("x".repeat(length));
        let long = [60_000, 60_000, 30_000, 30_000, 30_000].map(body).to_vec();
        let mut source = Source::of(long, NewJob::default().header("a", "b".repeat(4_000)));
        for expected in [(1, vec![60_000]), (2, vec![60_000]), (3, vec![30_000])] {
            assert_eq!(lengths(source.next().await.unwrap()), Some(expected));
        }
        let mut source = Source::of(vec![body(1); 250], NewJob::default());
        for expected in [(1, vec![1; 100]), (101, vec![1; 100]), (201, vec![1; 50])] {
            assert_eq!(lengths(source.next().await.unwrap()), Some(expected));
        }
        assert!(source.next().await.unwrap().is_none());
        let too_long = Source::of(vec![body(MAX_BODY + 1)], NewJob::default()).next().await;
        assert!(too_long.is_err_and(|error| error.to_string().starts_with("job 1 has more")));
    }
}
