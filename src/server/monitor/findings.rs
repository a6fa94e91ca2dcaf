//! Gathers what the diagnosis of queues needs, as far as the viewer may see it.

use std::collections::BTreeMap;

use super::diagnosis::queues::{Blocked, Subject};
use super::history::wall_clock;
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::{QueueFacts, Queues};
use crate::model::operation::{Name, is_internal};
use crate::net::proto::{QueueFinding, QueueStatus};
use crate::server::callers::Right;
use crate::server::runtime::Refusal;

/// The schedules of so many queues are looked at in one turn of the event loop.
const QUEUES: usize = 20;
/// One response looks at no further queue once it has so many schedules.
const SCHEDULES: usize = 1_000;

/// By queue.
pub(super) type BlockedSchedules = BTreeMap<Name, Vec<Blocked>>;

/// Whether a list of the queues with this prefix has this finding. Internal queues matter unasked only if they refuse pushes.
pub(super) fn is_listed(finding: &QueueFinding, prefix: &str) -> bool {
    let is_asked = prefix.starts_with("ftqueue") || !is_internal(&finding.queue);
    finding.queue.starts_with(prefix) && (is_asked || finding.kind == "at_limit")
}

impl Watch {
    /// The schedules of these queues that can be blocked.
    pub(super) async fn blocked_schedules(
        &self,
        viewer: &Viewer,
        queues: &[QueueFacts],
    ) -> Result<BlockedSchedules, Refusal> {
        if !queues.iter().any(|it| viewer.has(Right::Read, &it.summary.name)) {
            return Ok(BlockedSchedules::new());
        }
        let now = wall_clock();
        let late = now.saturating_sub(Blocked::OVERDUE_MS);
        let mut silent = self.replica.read(move |it| it.with_silent_schedules(late)).await?;
        silent.sort();
        let names = queues.iter().map(|it| &it.summary.name);
        let names =
            names.filter(|it| silent.binary_search(it).is_ok() && viewer.has(Right::Read, it));
        let (names, mut all, mut count) = (Vec::from_iter(names), BlockedSchedules::new(), 0);
        for page in names.chunks(QUEUES) {
            let page: Vec<Name> = page.iter().copied().cloned().collect();
            let read = move |it: &Queues| {
                Vec::from_iter(
                    page.into_iter().map(|name| (it.silent_schedules(&name, late), name)),
                )
            };
            for (schedules, name) in self.replica.read(read).await? {
                count += schedules.len();
                all.insert(name, schedules.iter().map(|it| Blocked::new(it, now)).collect());
            }
            if count >= SCHEDULES {
                break;
            }
        }
        Ok(all)
    }

    /// How many jobs of a queue have died of a failure in the last hour.
    pub(super) fn died_lately(&self, queue: &Name) -> u64 {
        self.fresh_deaths.of(queue, wall_clock())
    }

    /// Those of one queue, without its losses. `status` must have been made for the viewer.
    pub(super) fn findings(
        &self,
        facts: &QueueFacts,
        status: &QueueStatus,
        blocked: &BlockedSchedules,
    ) -> Vec<QueueFinding> {
        let summary = &facts.summary;
        let overrides = summary.texts.as_ref().and_then(|it| it.overrides.as_deref());
        let subject = Subject {
            status,
            overrides: overrides.map(|it| it.settings().names()).unwrap_or_default(),
            is_paused_beneath: overrides.is_some_and(|it| it.beneath.paused == Some(true)),
            died_lately: self.died_lately(&summary.name),
            schedules: blocked.get(&summary.name).map_or(&[], Vec::as_slice),
        };
        subject.findings()
    }
}
