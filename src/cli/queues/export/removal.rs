//! `export --remove`: which jobs it takes, and their removal once the file is durable.

use std::collections::BTreeMap;

use crate::cli::output::progress::Progress;
use crate::cli::queues::{jobs, tell};
use crate::client::{CallError, Client};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::change_items_request::Action;
use crate::net::proto::item::State;
use crate::net::proto::{ChangeItemsRequest, Item};

/// The jobs that an export has saved, and those that it has left alone.
#[derive(Default)]
pub(super) struct Removal {
    /// Whether it takes jobs that an import cannot restore whole.
    takes_flows: bool,
    /// Each removes jobs only if they are still as they were saved. A job takes 8 bytes.
    requests: Vec<ChangeItemsRequest>,
    removed: u64,
    running: u64,
    lost: u64,
    in_flows: u64,
}

impl Removal {
    pub(super) fn new(takes_flows: bool) -> Self {
        Self { takes_flows, ..Self::default() }
    }

    /// Whether a job is saved and removed. Any other one is neither, so that an import does not double it.
    pub(super) fn takes(&mut self, item: &Item) -> bool {
        let has_state = item.saved.as_ref().is_some_and(|it| {
            it.children.is_some()
                || !it.checkpoint.is_empty()
                || it.wait_for.is_some()
                || !it.signals.is_empty()
        });
        let count = if item.state() == State::Leased {
            &mut self.running
        } else if item.body_lost {
            &mut self.lost
        } else if !self.takes_flows && (has_state || item.child || item.failure.is_some()) {
            &mut self.in_flows
        } else {
            return true;
        };
        *count += 1;
        false
    }

    /// Notes the saved jobs of a page. Each delivery after that page's search has `next_lease` or a higher one.
    pub(super) fn note(&mut self, queue: &str, page: &[Item], next_lease: u64) {
        let mut by_state = BTreeMap::<_, Vec<_>>::new();
        page.iter().for_each(|item| by_state.entry(item.state).or_default().push(item.id));
        for (state, ids) in by_state {
            self.requests.extend(ids.chunks(MAX_TOUCHED).map(|ids| ChangeItemsRequest {
                queue: queue.to_owned(),
                action: Action::Remove.into(),
                ids: ids.to_vec(),
                states: vec![state],
                // 0 would mean any lease.
                before_lease: next_lease.max(1),
            }));
        }
    }

    fn saved(&self) -> u64 {
        self.requests.iter().map(|request| request.ids.len() as u64).sum()
    }

    /// Removes the saved jobs. What it has removed before a failure or a signal is counted.
    pub(super) async fn run(&mut self, client: &Client) -> Result<(), CallError> {
        let progress = Progress::of_jobs("removing", self.saved(), false);
        for request in &self.requests {
            self.removed += u64::from(client.read(request.clone()).await?.changed);
            progress.advance(request.ids.len());
        }
        Ok(())
    }

    /// Says what is removed, and what stays. `file` is the name of the export.
    pub(super) fn report(&self, file: &str, is_complete: bool) {
        if !is_complete {
            return tell(&format!(
                "removed at least {} of them. Keep {file}: it has all the jobs, also those that stay. To remove the rest, run this again with another --output",
                self.removed
            ));
        }
        tell(&format!("removed {}", jobs(self.removed)));
        let changed = self.saved().saturating_sub(self.removed);
        // If a response was lost, its repeat has counted nothing, although those jobs are removed.
        if changed > 0 {
            tell(&format!(
                "warning: {changed} of the saved jobs had run or changed meanwhile, or were gone already. Keep {file}: it can be the only copy. An import would run those again that stay"
            ));
        }
        for (count, why) in [
            (self.running, "that workers were running"),
            (self.lost, "whose body no replica had: `ftqueue purge --id` removes such a job"),
            (
                self.in_flows,
                "of flows, which an import cannot restore whole: --flow-jobs takes them too",
            ),
        ] {
            if count > 0 {
                tell(&format!("neither saved nor removed: {} {why}", jobs(count)));
            }
        }
    }
}
