//! The flags of the journal.

use std::time::Duration;

use clap::Args;

use crate::cli::flags::arguments::duration;
use crate::server::journal::{Retention, Settings};

/// What is kept of the items' events.
#[derive(Args, Debug)]
pub(super) struct JournalArguments {
    /// How long to keep the job history, which `ftqueue events` shows; 0s to turn it off
    #[arg(long, env = "FTQUEUE_JOURNAL_KEEP", value_name = "TIME", default_value = "1d", value_parser = duration)]
    journal_keep: Duration,

    /// Max disk space for the job history, such as 2GiB [default: a twentieth of the disk]
    ///
    /// The oldest events go first. When the disk fills up, the job history gives up all its space before a push is refused.
    #[arg(long, env = "FTQUEUE_JOURNAL_SIZE", value_name = "SIZE", value_parser = size)]
    journal_size: Option<u64>,

    /// Also keep the headers of each push, and the first 200 bytes of its body. They can hold secrets
    #[arg(long, env = "FTQUEUE_JOURNAL_BODIES")]
    journal_bodies: bool,
}

impl JournalArguments {
    /// `is_new`: whether the replica has never run in its data directory.
    pub(super) fn settings(&self, is_new: bool) -> Settings {
        let retention = Retention { time: self.journal_keep, size: self.journal_size };
        Settings { retention, has_bodies: self.journal_bodies, is_new }
    }
}

fn size(text: &str) -> Result<u64, String> {
    let size = text.parse().map(|bytesize::ByteSize(size)| size).ok();
    let expected =
        "give a size such as 2GiB, at least 1MiB; --journal-keep 0s turns the job history off";
    size.filter(|size| *size >= 1 << 20).ok_or_else(|| expected.to_owned())
}
