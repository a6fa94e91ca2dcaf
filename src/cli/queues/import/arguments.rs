//! The command line of `import`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::checkpoint;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::queues::flags::queue::queue_name;

/// The arguments of `import`.
#[derive(Args, Debug)]
#[command(after_help = "\
Reads what `ftqueue export` prints, or objects that you write. Each needs body or body_base64. It can have headers, task, group, \
key, key_scope, replace, priority, delay or due_time, and ttl, expire_time or max_age. Dead jobs and dead letters are left out.

If an import stops, run it again with the same input within 30 days. It continues where it stopped, and doubles no job.

Examples:
  ftqueue import mail mail.jsonl
  jq 'select(.group == \"customer-42\")' hooks.jsonl | ftqueue import hooks
  echo '{\"body\": \"hello\", \"delay\": \"5m\"}' | ftqueue import mail")]
pub(crate) struct ImportArguments {
    /// The queue that gets the jobs. It is created if needed
    #[arg(value_name = "NAME", value_parser = queue_name)]
    pub(super) queue: String,

    /// The file with the jobs [default: standard input]
    #[arg(value_name = "FILE")]
    pub(super) file: Option<PathBuf>,

    /// Import only the dead jobs and dead letters, as new jobs that run
    #[arg(long, default_value_if("failed", "true", "true"))]
    pub(super) dead: bool,

    /// Like --dead, but skip the jobs that were cancelled or have expired
    #[arg(long)]
    pub(super) failed: bool,

    /// What to do with failure handlers, and with jobs that have a parent, children, a checkpoint, a wait or signals. An import cannot restore those [default: stop]
    #[arg(long, value_name = "HOW")]
    pub(super) flow_jobs: Option<FlowJobs>,

    /// What to do with events if you lack the permission publish on their topic
    #[arg(long, value_name = "HOW", default_value = "stop")]
    pub(super) events: Events,

    /// Import all of the input, even if an earlier import has sent its jobs
    #[arg(long)]
    pub(super) restart: bool,

    /// Also import exported jobs whose ids lie among those of an earlier import
    #[arg(long)]
    pub(super) allow_overlap: bool,

    /// The queue that records how far the import has come. It needs the permissions push, work, read and manage [default: ftqueue.imports.NAME]
    #[arg(long, value_name = "QUEUE", value_parser = queue_name)]
    pub(super) checkpoint: Option<String>,

    /// Keep no such record. An import that stops then cannot continue
    #[arg(long, conflicts_with_all = ["checkpoint", "restart"])]
    pub(super) no_checkpoint: bool,

    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
    #[command(flatten)]
    pub(super) output: OutputArguments,
}

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FlowJobs {
    /// Skip them
    Skip,
    /// Skip children and failure handlers. The others run from the top, and start new children
    Rerun,
    /// Import all as ordinary jobs
    Detach,
}

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Events {
    /// Stop before the first
    Stop,
    /// Skip them
    Skip,
    /// Import them as ordinary jobs
    Detach,
}

impl ImportArguments {
    pub(super) fn checkpoint_queue(&self) -> Option<String> {
        let usual = || checkpoint::queue_for(&self.queue);
        (!self.no_checkpoint).then(|| self.checkpoint.clone().unwrap_or_else(usual))
    }
}
