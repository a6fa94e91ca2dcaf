//! A job gets a signal.

use crate::core::jobs::queue::admission::questions::Work;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::scopes::{Key, Scope};
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{By, JobReply, Link, Signal, State};
use crate::model::operation::{QueueId, Rejection};

impl Queues {
    /// See `JobOp::Signal`.
    pub(super) fn signal(
        &mut self,
        name: &str,
        by: &By,
        signal: &Signal,
    ) -> Result<JobReply, Rejection> {
        let (home, Link { queue: queue_id, id }, known_as) = self.target_of_signal(name, by)?;
        let queue = self.queues.get(&queue_id).ok_or(Rejection::ItemNotFound)?;
        let record = queue.record(id);
        let mut saved = record.as_deref().and_then(ItemRecord::saved).cloned().unwrap_or_default();
        // What a letter has saved counts again at home, and this signal with it.
        if queue_id == home || saved.home.is_none() {
            saved.settle_in(home);
        }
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
        if !self.is_frozen() {
            mailbox.rouse();
        }

        // A job that leaves the middle of a run cuts it in two.
        let (cut, goes) = record
            .map_or_else(|| (Size::CUT, Size::default()), |it| (Size::default(), it.saved_size()));
        let more = (Size::of_saved(&saved) + queue.size_of_first_flow() + cut).beyond(goes);
        let work = if ends_wait { Work::Begun } else { Work::New };
        self.admission().admit_saved(more, queue_id, work)?;
        self.change(queue_id, |queue, shared| {
            queue.give_record(id);
            let keep = |record: &mut ItemRecord| record.flow_mut().saved = Some(Box::new(saved));
            if queue.with_work(|work, ready| work.tell(ready, id, keep)) == Some(true) {
                shared.recorder.of_item(EventKind::Woken, queue, id);
            }
        });
        Ok(JobReply::Signalled(known_as, ends_wait))
    }

    /// The queue with this name, the job that a signal is for, and the id by which that queue knows it.
    pub(crate) fn target_of_signal(
        &self,
        name: &str,
        by: &By,
    ) -> Result<(QueueId, Link, u64), Rejection> {
        let (home, queue) = self.named_queue(name)?;
        let job = match self.is_frozen() {
            true => Link { queue: home, id: queue.signalled_frozen(by)? },
            false => self.signalled(home, by)?,
        };
        let died_as = (job.queue != home).then(|| Some(self.record_of(job)?.source()?.id));
        Ok((home, job, died_as.flatten().unwrap_or(job.id)))
    }

    /// The job that a signal is for: the oldest live one, or else the dead one that a plain retry would take.
    fn signalled(&self, id: QueueId, by: &By) -> Result<Link, Rejection> {
        let queue = self.queues.get(&id).ok_or(Rejection::NameNotFound)?;
        if matches!(by, By::Key(_)) && self.spans_scopes(id, by) {
            return Err(Rejection::KeyAmbiguous);
        }
        // A version that is replaced would end as soon as it waits.
        let order =
            |job: &u64| queue.record(*job).map(|it| (it.life().is_replaced, it.first_id(*job)));
        let live = match by {
            By::Id(job) => {
                let job = &queue.present_id(*job);
                let is_integer =
                    matches!(queue.ready().plain_runs().get(*job), Some(Value::Integer(_)));
                queue
                    .state_of(*job)
                    .filter(|(state, _)| *state != State::Dead && !is_integer)
                    .map(|_| *job)
            }
            By::Heard { .. } => queue.live_by(by).into_iter().min_by_key(order),
            _ => Key::of(by).and_then(|key| queue.oldest_with(&key).min_by_key(order)),
        };
        if let Some(job) = live {
            return Ok(Link { queue: id, id: job });
        }
        let is_seen = |job: &Link| job.queue == id || !planted!(in self.planted, LetterNotFound);
        let mut dead = self.dead_jobs(id, by).into_iter().filter(is_seen).peekable();
        dead.peek().ok_or(Rejection::ItemNotFound)?;
        dead.find(|job| self.is_plainly_retried(*job)).ok_or(Rejection::JobDead)
    }

    /// Whether jobs of several tasks or topics could take a signal by this key. Their keys have nothing to do with each other.
    fn spans_scopes(&self, id: QueueId, by: &By) -> bool {
        let live = self.queues.get(&id).map(|it| it.live_by(by)).unwrap_or_default();
        let dead = self.dead_jobs(id, by).into_iter().filter(|it| self.is_plainly_retried(*it));
        let jobs = live.into_iter().map(|job| Link { queue: id, id: job }).chain(dead);
        let scopes = jobs.filter_map(|job| Some(self.record_of(job)?.scoped_key()?.scope));
        let mut named = scopes.filter(|it| *it != Scope::NONE);
        named.next().is_some_and(|first| named.any(|it| it != first))
    }
}
