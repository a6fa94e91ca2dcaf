//! A delay, a time to live and a new schedule count from now. The replica that is called says when that is.

use std::sync::Arc;

use crate::cron::{NEVER, Timetable};
use crate::event::{Refusal, Unavailable};
use crate::operation::work::{Content, Work};
use crate::operation::{Command, Operation};
use crate::replica::Replica;
use crate::types::Instant;

/// The calendar lags by the way of a heartbeat. Up to this much ahead of it, in milliseconds, the replica's clock is the better
/// time: if all clocks are right, no delay then ends early.
const LAG: u64 = 50;

impl Replica {
    /// Gives an operation the times that it needs.
    ///
    /// # Errors
    /// If it needs any, and the clocks do not agree.
    pub(in crate::replica) fn stamp(
        &self,
        now: Instant,
        operation: &mut Operation,
    ) -> Result<(), Refusal> {
        let Command::Work(work) = &mut operation.command else { return Ok(()) };
        let mut items = work.batches().flat_map(|(_, items)| items);
        let needs_time = matches!(**work, Work::SetSchedule { .. }) || items.any(counts_from_push);
        drop(items);
        if !needs_time {
            return Ok(());
        }
        let calendar = self.agreed_time(now).ok_or_else(|| Refusal::Unavailable {
            reason: Unavailable::ClocksDiffer,
            sent: false,
            detail: "delays, times to live and schedules need a majority of replicas whose clocks agree within 5 s: \
                     see 'ftqueue status'"
                .to_owned(),
        })?;
        // Clocks are rounded down.
        let time = self.own_clock(now).clamp(calendar, calendar + LAG) + 1;
        let stamp = |item: &mut Content| {
            if counts_from_push(item) {
                *item = item.pushed_at(time);
            }
        };
        match Arc::make_mut(work) {
            Work::Push { items, .. } => items.iter_mut().for_each(stamp),
            Work::Commit { pushes, .. } => {
                pushes.iter_mut().flat_map(|batch| &mut batch.items).for_each(stamp);
            }
            Work::SetSchedule { schedule, .. } => {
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
