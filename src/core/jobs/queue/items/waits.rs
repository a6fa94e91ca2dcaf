//! How a job waits without a worker, and what wakes it: its children, a signal, or the time.

use super::Now;
use super::error::Error;
use super::flows::Shift;
use super::item_record::{ItemRecord, ItemState};
use super::ready_list::{ReadyList, begun_place};
use super::work_state::WorkState;
use crate::model::operation::work::Saved;

impl WorkState {
    /// A job's attempt ends with a save. It runs again once the waits in `after` are over.
    pub(in crate::core::jobs::queue) fn wait(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        after: &Saved,
        now: Now,
    ) {
        self.change(ready, id, |record| {
            record.error = Error::None;
            let saved = record.flow_mut().saved.get_or_insert_default();
            (saved.wait, saved.mailbox) = (after.wait, after.mailbox.clone());
            saved.has_waited = true;
        });
        match self.records.get(id).is_some_and(|record| record.has_expired()) {
            true => self.bury_expired(ready, id, now),
            false => self.wake(ready, id),
        }
    }

    /// A job returns ahead of later ones. At the end of the line, no flow of a backlog would end before all had begun.
    fn wake(&mut self, ready: &mut ReadyList, id: u64) {
        let is_exempt = self.settings.exempt_wakes;
        self.change(ready, id, |record| {
            let is_new = record.saved().is_some_and(|saved| saved.home.is_some());
            let goes_ahead = if record.group().is_some() { is_exempt } else { is_new };
            record.place = if goes_ahead { begun_place(id) } else { (id, 0) };
            record.state = ItemState::Ready { claimed: false };
        });
    }

    /// A child that has snoozed returns to the place of its push. It can be waiting for its turn to start children, and at the end
    /// of the line it would get one try for each pass through all flows that have not begun.
    pub(in crate::core::jobs::queue) fn keep_turn(&mut self, ready: &mut ReadyList, id: u64) {
        self.change(ready, id, |record| {
            let is_delayed = matches!(record.state, ItemState::Delayed { .. });
            if is_delayed && record.parent().is_some() && record.group().is_none() {
                record.place = (id, 0);
            }
        });
    }

    /// Changes what a job has saved, if it is still there. Gives whether that wakes it.
    pub(in crate::core::jobs::queue) fn tell(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        change: impl FnOnce(&mut ItemRecord),
    ) -> bool {
        let mut wakes = false;
        self.change(ready, id, |record| {
            change(record);
            wakes = record.state == ItemState::Waiting
                && !record.must_wait()
                && !record.life().is_blocked;
        });
        if wakes {
            self.wake(ready, id);
        }
        wakes
    }

    /// Changes the counts of a parent. Gives whether that wakes it.
    pub(in crate::core::jobs::queue) fn count_children(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        shift: Shift,
    ) -> bool {
        self.tell(ready, id, |record| {
            let Some(mut children) = record.children() else { return };
            shift.apply(&mut children);
            record.flow_mut().saved.get_or_insert_default().children = Some(children);
        })
    }

    /// Ends the open wait of a job for a signal. Gives whether that wakes it.
    pub(super) fn time_out(&mut self, ready: &mut ReadyList, id: u64) -> bool {
        self.tell(ready, id, |record| {
            let mailbox = record.flow_mut().saved.as_mut().and_then(|it| it.mailbox.as_mut());
            mailbox.into_iter().flat_map(|it| &mut it.wait).for_each(|it| it.has_timed_out = true);
        })
    }
}
