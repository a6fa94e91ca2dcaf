//! A job gets a signal.

use crate::core::jobs::queue::admission::flows::Stage;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::Rejection;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{By, JobReply, Signal, State};

impl Queues {
    /// See `JobOp::Signal`.
    pub(super) fn signal(
        &mut self,
        name: &str,
        by: &By,
        signal: &Signal,
    ) -> Result<JobReply, Rejection> {
        let (queue_id, queue) = self.named_queue(name)?;
        let id = queue.target_of(by)?;
        let record = queue.record(id);
        let mut saved = record.as_deref().and_then(ItemRecord::saved).cloned().unwrap_or_default();
        saved.settle_in(queue_id);
        let mailbox = saved.mailbox.get_or_insert_default();
        if !mailbox.has_room_for(signal) {
            return Err(Rejection::SignalsFull);
        }
        if planted!(in self.planted, LateSignalWins) {
            mailbox.wait.iter_mut().for_each(|wait| wait.has_timed_out = false);
        }
        let ends_wait = mailbox.is_ended_by(signal);
        mailbox.last = mailbox.last.saturating_add(1);
        mailbox.signals.push(Signal { number: mailbox.last, ..signal.clone() });

        // A job that leaves the middle of a run cuts it in two.
        let (cut, goes) = record
            .map_or_else(|| (Size::CUT, Size::default()), |it| (Size::default(), it.saved_size()));
        let more = (Size::of_saved(&saved) + queue.size_of_first_flow() + cut).beyond(goes);
        let stage = if ends_wait { Stage::Begun } else { Stage::New };
        self.admission().admit_saved(more, queue_id, stage)?;
        self.change(queue_id, |queue, shared| {
            queue.give_record(id);
            let keep = |record: &mut ItemRecord| record.flow_mut().saved = Some(Box::new(saved));
            if queue.with_work(|work, ready| work.tell(ready, id, keep)) == Some(true) {
                shared.recorder.of_item(EventKind::Woken, queue, id);
            }
        });
        Ok(JobReply::Signalled(id, ends_wait))
    }
}

impl StoredQueue {
    /// The id of the job that a signal is for.
    fn target_of(&self, by: &By) -> Result<u64, Rejection> {
        match by {
            By::Id(id) => match self.state_of(*id) {
                Some((State::Dead, _)) => Err(Rejection::JobDead),
                Some(_)
                    if !matches!(self.ready().plain_runs().get(*id), Some(Value::Integer(_))) =>
                {
                    Ok(*id)
                }
                _ => Err(Rejection::ItemNotFound),
            },
            _ => {
                match *Vec::from_iter(Key::of(by).iter().flat_map(|it| self.live_with(it)).take(2))
                {
                    [id] => Ok(id),
                    [] if self.find(by, 0).is_some() => Err(Rejection::JobDead),
                    [] => Err(Rejection::ItemNotFound),
                    _ => Err(Rejection::KeyAmbiguous),
                }
            }
        }
    }
}
