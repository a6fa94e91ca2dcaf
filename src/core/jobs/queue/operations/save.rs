//! A running job saves its place, starts children and waits for them.

use super::new_items::Target;
use crate::core::jobs::queue::admission::arrivals::Beside;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Rejection;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Children, Content, JobReply, Link, Save, Saved};

const LOST: Rejection = Rejection::LeaseLost { place: 0 };

impl Queues {
    /// See [`Save`].
    pub(super) fn save(&mut self, save: &Save) -> Result<JobReply, Rejection> {
        let (job, queue, record) = self.last_leased(save.lease).ok_or(LOST)?;
        let before = record.saved();
        if before.is_some_and(|it| (it.lease, it.version) == (save.lease, save.version)) {
            return Ok(JobReply::Saved(Box::new(record.children().unwrap_or_default()), true));
        }
        if !record.is_claimed_by(save.lease) {
            return Err(LOST);
        }
        let version = before.map_or(0, |saved| saved.version);
        if version.checked_add(1) != Some(save.version) {
            return Err(Rejection::WrongVersion { saved: version });
        }

        let mut last_body = self.bodies.last();
        let checkpoint = save.checkpoint.as_ref().map(|it| self.reduce(it, &mut last_body));
        let long_body = checkpoint.as_ref().and_then(Content::stub).zip(save.checkpoint.clone());
        let after = saved_by(save, checkpoint, before.cloned().unwrap_or_default());
        let (dropped, of_results) = queue.results_through(job.id, save.drop_results_through);
        let comes = Size::of_saved(&after) + queue.size_of_first_flow();
        let goes = record.saved_size() + of_results;
        let (more, less) = (comes.beyond(goes), Some((job.queue, goes.beyond(comes))));
        self.admission().admit_saved(more, job.queue)?;
        let children = (0..).zip(&save.children).map(|(place, batch)| Target {
            parent: Some(job),
            ..Target::of(place, &batch.queue, &batch.items)
        });
        let beside = Beside { more, less, queues: vec![job.queue] };
        let plan =
            (!save.children.is_empty()).then(|| self.plan(&[], children, last_body, &beside));
        let plan = plan.transpose()?;

        // The job is a parent before its children come, so that none of them can replace it.
        self.change(job.queue, |queue, shared| {
            long_body.into_iter().for_each(|(stub, body)| shared.bodies.add(stub, body));
            queue.with_work(|work, ready| {
                work.change(ready, job.id, |record| keep(record, after));
                work.flows.get_or_insert_default().drop_results(job.id, dropped);
            });
            // Progress can come many times a second, and would push all else out of the journal.
            if save.wait.is_none() && (save.checkpoint.is_some() || plan.is_some()) {
                shared.recorder.of_item(EventKind::Saved, queue, job.id);
            }
        });
        self.steps += dropped as u64;
        if let Some(plan) = plan {
            self.carry_out(&[], plan);
            self.tell_parents();
        }
        if let Some(most) = save.wait {
            self.begin_wait(job, most);
        }
        self.note_use(job.queue);
        let children = self.record_of(job).and_then(|record| record.children());
        Ok(JobReply::Saved(Box::new(children.unwrap_or_default()), false))
    }

    fn begin_wait(&mut self, Link { queue, id }: Link, most: u64) {
        let now = self.now();
        self.change(queue, |queue, shared| {
            queue.end_attempt((id, EventKind::Saved), shared, |queue| {
                queue.with_work(|work, ready| work.wait(ready, id, most, now)).is_some()
            });
            // Afterwards, because the event has the attempt.
            queue.with_work(|work, ready| work.change(ready, id, |record| record.attempts = 0));
        });
    }
}

impl StoredQueue {
    /// How many of a job's results a save drops, and what they count for.
    fn results_through(&self, id: u64, last: u64) -> (usize, Size) {
        let all = self.flows().into_iter().flat_map(|flows| flows.results.of(id, 0));
        let dropped = all.take(MAX_TOUCHED).take_while(|(number, _)| *number <= last);
        dropped.fold((0, Size::default()), |(count, size), (_, it)| {
            (count + 1, size + Size::of_result(&it))
        })
    }
}

/// `checkpoint` is what the state keeps of the call's.
fn saved_by(save: &Save, checkpoint: Option<Content>, before: Saved) -> Saved {
    Saved {
        version: save.version,
        lease: save.lease,
        checkpoint: checkpoint.or(before.checkpoint),
        progress: save.progress.or(before.progress),
        wait: save.wait,
        children: before.children.or_else(|| save.children.first().map(|_| Children::default())),
        allows_siblings: before.allows_siblings || save.allow_siblings,
        last_result: before.last_result,
    }
}

fn keep(record: &mut ItemRecord, saved: Saved) {
    // No later version replaces a parent.
    if let ItemState::Leased { is_outdated, .. } = &mut record.state {
        *is_outdated &= saved.children.is_none();
    }
    // The wait begins after the children have come. A job whose lease has ended would leave its group at once, and the group
    // would lose its turn.
    record.flow_mut().saved = Some(Box::new(Saved { wait: None, ..saved }));
}
