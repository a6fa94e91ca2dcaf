//! What a run does, and at which size.

use std::path::{Path, PathBuf};

use clap::ValueEnum;

use super::super::backlog::site::Site;
use super::kinds::Kind;

/// The length of a job's body.
pub(super) const BODY: usize = 600;
/// The memory for which the targets are stated.
const REFERENCE: u64 = 512 << 20;

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Step {
    Fill,
    Operate,
    Fail,
    Queues,
    Quick,
    Journal,
    Search,
    Upgrade,
}

pub(crate) struct Plan {
    /// How many bytes each replica can allocate.
    pub(crate) memory: u64,
    pub(crate) binary: PathBuf,
    /// The program of the release before.
    pub(crate) old: Option<PathBuf>,
    pub(crate) kinds: Vec<Kind>,
    pub(crate) steps: Vec<Step>,
    /// How many jobs are pushed; none for as many as fit.
    pub(crate) jobs: Option<usize>,
    /// How often each job fails until it is dead.
    pub(crate) attempts: u32,
    /// The variables that replicas start with.
    pub(crate) settings: Vec<(&'static str, &'static str)>,
}

impl Plan {
    /// What a number for 512 MiB amounts to with this memory.
    pub(super) fn scaled(&self, number: usize) -> usize {
        (number as u64 * self.memory / REFERENCE) as usize
    }

    /// Three replicas of a program that serve, each under this cap.
    pub(super) async fn start(&self, program: &Path, cap: u64) -> Site {
        self.start_with(program, cap, &[]).await
    }

    /// The same with more variables.
    pub(super) async fn start_with(
        &self,
        program: &Path,
        cap: u64,
        settings: &[(&'static str, &'static str)],
    ) -> Site {
        let mut site = Site::new(&[cap; 3]);
        site.program = program.to_owned();
        site.settings = [&self.settings, settings].concat();
        site.start_all().await;
        site
    }
}
