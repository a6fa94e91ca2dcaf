//! `export --remove`: which jobs it takes, and their removal once the file is durable.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::output::progress::Progress;
use crate::cli::queues::common::output::{jobs, tell};
use crate::client::{CallError, Client, Filter, ItemState};
use crate::model::operation::work::limits::EXPORT_MARK;
use crate::net::proto::change_items_request::Action;
use crate::net::proto::item::State;
use crate::net::proto::{ChangeItemsRequest, FindItemsRequest, Item};

/// The jobs that an export has saved, and those that it has left alone.
#[derive(Default)]
pub(super) struct Removal {
    /// Whether it takes jobs that an import cannot restore whole.
    takes_flows: bool,
    /// The groups of the current queue in which a live job stays. Elsewhere, their other jobs would overtake that one.
    busy: BTreeSet<String>,
    pages: Vec<Page>,
    removed: u64,
    running: u64,
    in_busy_groups: u64,
    lost: u64,
    in_flows: u64,
}

/// Up to 999 saved jobs. Each takes 8 bytes.
struct Page {
    /// It has found them, in rising order.
    search: FindItemsRequest,
    next_lease: u64,
    /// By state.
    ids: BTreeMap<i32, Vec<u64>>,
    /// The number of the last saved signal, by id.
    signals: BTreeMap<u64, u64>,
}

fn last_signal(item: &Item) -> Option<u64> {
    Some(item.saved.as_ref()?.signals.last()?.number)
}

impl Page {
    /// A signal changes neither a job's state nor its lease, so the conditions of `ChangeItems` do not see it. The jobs are read
    /// again right before that call.
    async fn leave_out_signalled(
        &self,
        client: &Client,
        ids: &mut Vec<u64>,
    ) -> Result<(), CallError> {
        let (mut search, last) = (self.search.clone(), ids.last().copied().unwrap_or(0));
        loop {
            let page = client.read(search.clone()).await?;
            for item in &page.items {
                if last_signal(item) > self.signals.get(&item.id).copied() {
                    ids.retain(|id| *id != item.id);
                }
            }
            search.page_token = page.next_page_token;
            if search.page_token.is_empty() || page.items.last().is_some_and(|it| it.id >= last) {
                return Ok(());
            }
        }
    }
}

impl Removal {
    pub(super) fn new(takes_flows: bool) -> Self {
        Self { takes_flows, ..Self::default() }
    }

    /// Call it before the first job of a queue. A running job can come on a later page, or not match the filter.
    pub(super) async fn begin(&mut self, client: &Client, queue: &str) -> Result<(), CallError> {
        self.busy.clear();
        let mut search = FindItemsRequest {
            queue: queue.to_owned(),
            filter: Some(Filter::default().state(ItemState::Leased).0),
            page_size: 1_000,
            ..FindItemsRequest::default()
        };
        loop {
            let page = client.read(search.clone()).await?;
            self.busy.extend(page.items.into_iter().map(|item| item.group));
            search.page_token = page.next_page_token;
            if search.page_token.is_empty() {
                return Ok(());
            }
        }
    }

    /// Whether a job is saved and removed. Any other one is neither, so that an import does not double it.
    pub(super) fn takes(&mut self, item: &Item) -> bool {
        let has_state = item.saved.as_ref().is_some_and(|it| {
            it.children.is_some()
                || !it.checkpoint.is_empty()
                || it.wait_for.is_some()
                || !it.signals.is_empty()
        });
        let is_in_line = !item.group.is_empty() && item.state() != State::Dead;
        let count = if item.state() == State::Leased {
            &mut self.running
        } else if is_in_line && self.busy.contains(&item.group) {
            &mut self.in_busy_groups
        } else if item.body_lost {
            &mut self.lost
        } else if !self.takes_flows && (has_state || item.child || item.failure.is_some()) {
            &mut self.in_flows
        } else {
            return true;
        };
        *count += 1;
        if is_in_line {
            self.busy.insert(item.group.clone());
        }
        false
    }

    /// Notes the saved jobs of the page that `search` has found. Each delivery after that has `next_lease` or a higher one.
    pub(super) fn note(&mut self, search: &FindItemsRequest, page: &[Item], next_lease: u64) {
        let mut ids = BTreeMap::<_, Vec<_>>::new();
        page.iter().for_each(|item| ids.entry(item.state).or_default().push(item.id));
        let signals = page.iter().filter_map(|item| Some((item.id, last_signal(item)?))).collect();
        self.pages.push(Page { search: search.clone(), next_lease, ids, signals });
    }

    fn saved(&self) -> u64 {
        self.pages.iter().flat_map(|page| page.ids.values()).map(|ids| ids.len() as u64).sum()
    }

    /// Removes the saved jobs. What it has removed before a failure or an interrupt is counted.
    pub(super) async fn run(&mut self, client: &Client) -> Result<(), CallError> {
        let progress = Progress::of_jobs("removing", self.saved(), false);
        for page in &self.pages {
            for (state, saved) in &page.ids {
                let mut ids = saved.clone();
                page.leave_out_signalled(client, &mut ids).await?;
                let request = ChangeItemsRequest {
                    queue: page.search.queue.clone(),
                    action: Action::Remove.into(),
                    ids: [&[EXPORT_MARK], &ids[..]].concat(),
                    states: vec![*state],
                    // 0 would mean any lease.
                    before_lease: page.next_lease.max(1),
                    ..Default::default()
                };
                if !ids.is_empty() {
                    self.removed += u64::from(client.read(request).await?.changed);
                }
                progress.advance(saved.len());
            }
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
                "warning: {changed} of the saved jobs had run or changed meanwhile, had got a signal, or were gone already. Keep {file}: it can be the only copy. An import would run those again that stay"
            ));
        }
        for (count, why) in [
            (self.running, "that workers were running"),
            (
                self.in_busy_groups,
                "in the group of a job that stays, which must keep its order: let that job end first",
            ),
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
