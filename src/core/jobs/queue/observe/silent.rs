//! The schedules whose last firing was skipped or is late, and the jobs that hold their keys.

use crate::core::jobs::queue::operations::schedules::key_of;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{Item, Schedule, State};
use crate::model::operation::{Name, QueueId};

/// How many are given for each queue.
const MOST: usize = 16;

/// A schedule that has not sent its latest job.
pub(crate) struct SilentSchedule {
    pub schedule: Schedule,
    /// The job that skips its firings, if one still does.
    pub holder: Option<KeyHolder>,
}

/// The job that has the turn of a schedule's key, or its failure handler; or else the firing that has not begun.
#[derive(Clone, Copy)]
pub(crate) struct KeyHolder {
    pub id: u64,
    /// Whether it waits for its retry.
    pub is_in_backoff: bool,
    /// In milliseconds since 1970.
    pub push_time: u64,
}

fn is_skipping(schedule: &Schedule) -> bool {
    schedule.skips.last > schedule.last_pushed()
}

fn is_silent(schedule: &Schedule, late: u64) -> bool {
    is_skipping(schedule) || schedule.next.time < late
}

/// A flow can keep the error of an earlier attempt while it waits for a signal or for its children.
fn is_in_backoff(item: &Item) -> bool {
    let is_suspended = item.flow.as_ref().and_then(|it| it.saved.as_ref()).is_some_and(|saved| {
        let wait = saved.mailbox.as_ref().and_then(|it| it.open_wait());
        wait.is_some() || saved.children.is_some_and(|it| it.live > 0)
    });
    item.state == State::Delayed && item.attempts > 0 && item.last_error.is_some() && !is_suspended
}

impl Queues {
    /// The queues with a schedule that has skipped its last firing, or that was due before `late`. A cluster has at most 10,000
    /// schedules, and this only compares their times.
    pub(crate) fn with_silent_schedules(&self, late: u64) -> Vec<Name> {
        let silent = self.schedules.all().filter(|(_, it)| is_silent(it, late));
        let mut ids: Vec<QueueId> = silent.map(|(id, _)| id).collect();
        ids.dedup();
        ids.iter().filter_map(|id| Some(self.queues.get(id)?.name.clone())).collect()
    }

    /// The first such schedules of a queue, by name.
    pub(crate) fn silent_schedules(&self, name: &Name, late: u64) -> Vec<SilentSchedule> {
        let all = self.id_of(name).into_iter().flat_map(|id| self.schedules.of(id, ""));
        let silent = all.map(|it| &it.schedule).filter(|it| is_silent(it, late)).take(MOST);
        silent
            .map(|it| SilentSchedule { schedule: it.clone(), holder: self.key_holder(name, it) })
            .collect()
    }

    fn key_holder(&self, name: &Name, schedule: &Schedule) -> Option<KeyHolder> {
        let options = is_skipping(schedule).then(|| schedule.item.options())?;
        let (key, queue) = (key_of(&options)?, self.named(name)?);
        // The firing that has not begun skips the later ones. It can be waiting for the key's turn itself.
        let waiting = queue.waiting_firing(&key).or_else(|| queue.live_with(&key).next())?;
        let id = queue.keys()?.turn_of(&key).unwrap_or(waiting);
        let item = queue.item(queue.live_handler(id).unwrap_or(id), self.clock)?;
        let push_time = item.content.push_time();
        Some(KeyHolder { id: item.id, is_in_backoff: is_in_backoff(&item), push_time })
    }
}
