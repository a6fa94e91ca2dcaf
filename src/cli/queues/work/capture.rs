//! A job's standard output, which `--then` makes an item, and `--result` a result.

use std::io;
use std::process::Command;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::messages::End;
use crate::model::operation::work::limits::MAX_BODY;
use crate::net::tasks::erased;

/// How long a finished job's children can keep its output open. One of them may be a filter, as in `> >(gzip)`.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Reads a command's output until it is dropped.
pub(super) struct Capture(JoinSet<io::Result<Vec<u8>>>);

impl Capture {
    pub(super) fn of(command: &mut Command) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let reader = pipe::Receiver::from_owned_fd(reader.into())?;
        command.stdout(writer);
        let mut reading = JoinSet::new();
        // Past the limit the pipe is closed, which ends a job that writes for ever.
        reading.spawn(erased(async move {
            let mut output = Vec::new();
            reader.take(MAX_BODY as u64 + 1).read_to_end(&mut output).await.map(|_| output)
        }));
        Ok(Self(reading))
    }

    /// Adds the output to a job's end. A job has failed unless its output is whole.
    pub(super) async fn finish(mut self, end: End, said: String) -> End {
        let read = match end {
            End::Done { .. } => timeout(TIMEOUT, self.0.join_next()).await.ok().flatten(),
            End::Failed { .. } => self.0.try_join_next(),
            _ => return end,
        };
        let how = match read.map(|joined| joined?) {
            Some(Ok(output)) if output.len() > MAX_BODY => {
                format!("its output has more than {MAX_BODY} bytes, the limit of a body")
            }
            _ if matches!(end, End::Failed { .. }) => return end,
            Some(Ok(output)) => return End::Done { output: BASE64_STANDARD.encode(output) },
            Some(Err(error)) => format!("its output could not be read: {error}"),
            None => "a process that it left behind keeps its output open".to_owned(),
        };
        End::Failed { how, said }
    }
}
