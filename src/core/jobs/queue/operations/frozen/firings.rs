//! A firing is a send, which its key can skip. It is also skipped while a flow has that key.

use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::stall::Stall;
use crate::core::jobs::queue::operations::schedules::key_of;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::{Content, ItemAction, Link, Selection, State, StateSet};
use crate::model::types::Level;

/// How many jobs with its key a schedule looks at.
const MOST_HOLDERS: usize = 16;

impl Queues {
    /// A schedule is about to send this item. Gives whether it must not.
    pub(in crate::core::jobs::queue) fn skips_firing_frozen(
        &mut self,
        (id, name): (QueueId, &str),
        key: &Key,
        item: &Content,
    ) -> bool {
        self.cancel_misfits(name, key, item);
        self.free_for_firing(id, key);
        self.has_flow_with(id, key)
    }

    /// A deploy or a rollback has changed a schedule's arguments, and no worker takes its earlier job. That job would hold the
    /// key and the group for a day. A flow stays, because the new job would repeat its steps.
    fn cancel_misfits(&mut self, name: &str, key: &Key, new: &Content) {
        let Some((_, queue)) = self.named_queue(name).ok().filter(|_| self.level >= Level::V0_6)
        else {
            return;
        };
        let is_misfit = |it: &ItemRecord| {
            let old = it.value.content();
            // A long body is not in memory.
            let differs = match old.stub() {
                Some(_) => old.payload_len() != new.payload_len(),
                None => old.body() != new.body(),
            };
            it.state() != State::Leased
                && it.stall() == Some(Stall::OtherCode)
                && it.flow().is_none()
                && differs
        };
        let holders = queue.live_with(key).take(MOST_HOLDERS);
        let ids = holders.filter(|id| queue.record(*id).is_some_and(|it| is_misfit(&it))).collect();
        let selection = Selection { ids, states: StateSet::default(), before_lease: 0 };
        drop(self.change_items_frozen(name, ItemAction::Cancel, &selection));
    }

    /// All firings have one key. If it stayed kept once its job has ended, the schedule would fire only once in that time.
    fn free_for_firing(&mut self, id: QueueId, key: &Key) {
        let queue = self.queues.get(&id).filter(|it| it.settings().key_time() > 0);
        if self.level >= Level::V0_6 && queue.is_some_and(|it| it.live_with(key).next().is_none()) {
            self.change(id, |queue, _| queue.with_work(|work, _| work.indexes.free_key(key)));
        }
    }

    /// Whether a flow has begun with this key. It frees its group while it waits, so only this keeps a schedule's flows apart.
    fn has_flow_with(&self, id: QueueId, key: &Key) -> bool {
        let Some(queue) = self.queues.get(&id).filter(|_| self.level >= Level::V0_6) else {
            return false;
        };
        let mut holders = queue.live_with(key).take(MOST_HOLDERS);
        holders.any(|id| queue.if_saved(id, |it| Some(it.resumes())) == Some(true))
    }

    /// A job begins to wait. If its schedule has fired again before it first saved, that firing must not run beside it.
    pub(in crate::core::jobs::queue) fn skip_overlapping_firing(&mut self, job: Link) {
        let firing = || {
            let queue = self.queues.get(&job.queue).filter(|_| self.level >= Level::V0_6)?;
            let key = queue.record(job.id)?.scoped_key()?;
            let later = queue.live_with(&key).take(MOST_HOLDERS).find(|id| *id > job.id)?;
            let record = queue.record(later).filter(|it| it.lease == 0 && it.flow().is_none())?;
            let time = record.value.content().options().due_time?;
            let mut schedules = self.schedules.of(job.queue, "").map(|it| &it.schedule);
            let key = record.scoped_key();
            schedules
                .any(|it| it.last_pushed() == time && key_of(&it.item.options()) == key)
                .then_some(later)
        };
        if let Some(id) = firing() {
            self.replace_items(job.queue, &[id]);
        }
    }
}
