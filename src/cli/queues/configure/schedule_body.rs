//! The body that `ftqueue schedule set` stores.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::os::fd::AsFd as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::FileTypeExt as _;

use clap::Args;

use crate::cli::queues::common::output::tell;
use crate::model::operation::work::limits::MAX_SCHEDULED;

/// Where the body comes from.
#[derive(Args, Debug)]
pub(super) struct BodyArguments {
    /// The job's body, up to 32 KiB. If left out, it is the file that is given with <, or else empty
    #[arg(value_name = "BODY", allow_negative_numbers = true)]
    body: Option<OsString>,

    /// Read the body from standard input, even if that is a pipe or a terminal
    #[arg(long, conflicts_with = "body")]
    stdin: bool,
}

impl BodyArguments {
    /// The body, or why the input cannot be one. Blocks while it reads.
    ///
    /// # Errors
    /// If standard input cannot be read.
    pub(super) fn read(self) -> io::Result<Result<Vec<u8>, String>> {
        if let Some(body) = self.body {
            return Ok(Ok(body.into_vec()));
        }
        let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        let kind = input.metadata()?.file_type();
        // A pipe, or a file that is partly read, can be the input of a loop around this command. A pipe may also never end.
        let is_whole_file = kind.is_file() && input.stream_position()? == 0;
        if !self.stdin && !is_whole_file {
            if kind.is_file() || kind.is_fifo() || kind.is_socket() {
                tell(
                    "warning: the body is empty, and standard input is not read: pass --stdin to read it, or '' as BODY",
                );
            }
            return Ok(Ok(Vec::new()));
        }
        let mut body = Vec::new();
        input.take(MAX_SCHEDULED as u64 + 1).read_to_end(&mut body)?;
        Ok(match body.len() {
            0 if self.stdin => Err("standard input is empty; give an empty body as ''".to_owned()),
            ..=MAX_SCHEDULED => Ok(body),
            _ => Err(format!(
                "standard input has more than {MAX_SCHEDULED} bytes, the limit of a schedule's job"
            )),
        })
    }
}
