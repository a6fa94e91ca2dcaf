//! A delay, a time to live and a new schedule count from now. The replica that is called says when that is.

use std::sync::Arc;

use crate::cron::{NEVER, Timetable};
use crate::event::{Refusal, Unavailable};
use crate::operation::work::{Content, JobOp};
use crate::operation::{Command, Operation};
use crate::service::{Cluster, Service};
use crate::types::Instant;

impl Service {
    /// Gives an operation the times that it needs.
    ///
    /// # Errors
    /// If it needs any, and the clocks do not agree.
    pub(in crate::service) fn stamp(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        operation: &mut Operation,
    ) -> Result<(), Refusal> {
        let Command::Job(work) = &mut operation.command else { return Ok(()) };
        let mut items = work.batches().flat_map(|(_, items)| items);
        let needs_time = matches!(**work, JobOp::SetSchedule { .. }) || items.any(counts_from_push);
        drop(items);
        if !needs_time {
            return Ok(());
        }
        let time = cluster.time_of_call(now).ok_or_else(|| Refusal::Unavailable {
            reason: Unavailable::ClocksDiffer,
            sent: false,
            detail: "delays, times to live and schedules need a majority of replicas whose clocks agree within 5 s: \
                     see 'ftqueue status'"
                .to_owned(),
        })?;
        let stamp = |item: &mut Content| {
            if counts_from_push(item) {
                *item = item.pushed_at(time);
            }
        };
        match Arc::make_mut(work) {
            JobOp::Push { items, .. } => items.iter_mut().for_each(stamp),
            JobOp::Commit { pushes, .. } => {
                pushes.iter_mut().flat_map(|batch| &mut batch.items).for_each(stamp);
            }
            JobOp::SetSchedule { schedule, .. } => {
                // The API has checked both.
                let table = Timetable::new(&schedule.cron, &schedule.zone);
                schedule.next = table.map_or(NEVER, |table| table.first_after(time));
            }
            _ => {}
        }
        Ok(())
    }
}

fn counts_from_push(item: &Content) -> bool {
    if item.is_plain() {
        return false;
    }
    let options = item.options();
    options.due_time.is_none() && (options.delay.is_some() || options.ttl.is_some())
}
