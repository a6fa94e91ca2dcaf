//! A running job saves its place, starts children, and waits for them or for a signal.

use super::new_items::Target;
use super::store::{Plan, Refusal};
use crate::core::jobs::queue::admission::questions::{Beside, Leeway, Spawner, Work};
use crate::core::jobs::queue::frozen::has_no_homes;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Rejection;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Children, Content, JobReply, Link, Save, Saved};
use crate::model::types::Stub;

const LOST: Rejection = Rejection::LeaseLost { place: 0 };

/// A save that has passed all checks.
struct Judged<'a> {
    job: Link,
    after: Saved,
    /// Its checkpoint if that is long, and the pieces of its archive.
    long_bodies: Vec<(Stub, Content)>,
    /// How many results it drops.
    dropped: usize,
    plan: Option<Plan<'a>>,
}

impl Queues {
    /// How many of the first children of a save would be stored now, if it had only those.
    pub(crate) fn children_that_fit(&self, save: &Save) -> usize {
        let counts = Vec::from_iter(1..=save.children.iter().map(|it| it.items.len()).sum());
        counts.partition_point(|count: &usize| {
            let (mut part, mut left) = (save.clone(), *count);
            part.children.retain_mut(|batch| {
                batch.items.truncate(left);
                left -= batch.items.len();
                !batch.items.is_empty()
            });
            self.judge_save(&part).is_ok()
        })
    }

    fn judge_save<'a>(&self, save: &'a Save) -> Result<Judged<'a>, Refusal> {
        let (job, queue, record) = self.last_leased(save.lease).ok_or(LOST)?;
        let before = record.saved();
        if !record.is_claimed_by(save.lease) {
            return Err(LOST.into());
        }
        let version = before.map_or(0, |saved| saved.version);
        if version.checked_add(1) != Some(save.version) {
            return Err(Rejection::WrongVersion { saved: version }.into());
        }

        let mut last_body = self.bodies.last();
        let checkpoint = save.checkpoint.as_ref().map(|it| self.reduce(it, &mut last_body));
        let long_body = checkpoint.as_ref().and_then(Content::stub).zip(save.checkpoint.clone());
        let pieces = (last_body + 1..).zip(&save.archive).map(|(n, it)| Stub::of(n, it.bytes()));
        let pieces = Vec::from_iter(pieces);
        last_body += pieces.len() as u64;
        let mut after = before.cloned().unwrap_or_default();
        // Progress and a wait for children forge nothing, so a dead letter can still take its checkpoint home.
        let writes = checkpoint.is_some() || !save.children.is_empty() || save.uses_signals();
        if (writes || before.is_none()) && !has_no_homes(self.level) {
            after.settle_in(job.queue);
        }
        after.archive = after.archive.with(&pieces).ok_or(Rejection::ArchiveFull)?;
        let after = saved_by(save, checkpoint, after);
        let (dropped, of_results) = queue.results_through(job.id, save.drop_results_through);
        let comes = Size::of_saved(&after) + queue.size_of_first_flow();
        let goes = record.saved_size() + of_results;
        let (more, less) = (comes.beyond(goes), Some((job.queue, goes.beyond(comes))));
        let is_child = record.parent().is_some();
        let work = if before.is_some() || is_child { Work::Begun } else { Work::Beginning };
        let unpaid = more.with_payload_if(long_body.is_some() || !pieces.is_empty());
        if save.children.is_empty() || !self.admission().paces_flows() {
            self.admission().admit_saved(unpaid, job.queue, work)?;
        }
        let live = record.children().map_or(0, |children| children.live);
        // Parents can fill the queue of their own children. Each can then go on with one child at a time.
        let is_stuck = live == 0
            && matches!(&*save.children, [it] if it.items.len() == 1 && self.find(&it.queue) == Some(job.queue));
        let leeway = Leeway::of(true, is_stuck);
        let children = (0..).zip(&save.children).map(|(place, batch)| Target {
            parent: save.spawns().then_some(job),
            leeway,
            ..Target::of(place, &batch.queue, &batch.items)
        });
        let holds_up_group = record.group().is_some() && queue.ordered_groups().is_some();
        let is_parent = record.children().is_some();
        let spawner = Some(Spawner { job, work, is_child, is_parent, holds_up_group, live });
        let beside = Beside { more, less, queues: vec![(job.queue, unpaid)], spawner };
        let plan =
            (!save.children.is_empty()).then(|| self.try_plan(&[], children, last_body, &beside));
        let pieces = pieces.into_iter().zip(save.archive.iter().cloned());
        let long_bodies = long_body.into_iter().chain(pieces).collect();
        Ok(Judged { job, after, long_bodies, dropped, plan: plan.transpose()? })
    }

    /// See [`Save`].
    pub(super) fn save(&mut self, save: &Save) -> Result<JobReply, Rejection> {
        let (.., record) = self.last_leased(save.lease).ok_or(LOST)?;
        if record.saved().is_some_and(|it| (it.lease, it.version) == (save.lease, save.version)) {
            return Ok(JobReply::Saved(Box::new(record.children().unwrap_or_default()), true));
        }
        let Judged { job, after, long_bodies, dropped, plan } =
            self.judge_save(save).map_err(|it| self.note_refusal(it, &[]))?;

        // The job is a parent before its children come, so that none of them can replace it.
        self.change(job.queue, |queue, shared| {
            long_bodies.into_iter().for_each(|(stub, body)| shared.bodies.add(stub, body));
            queue.with_work(|work, ready| {
                work.change(ready, job.id, |record| {
                    keep(record, save, &after);
                    if shared.is_frozen {
                        record.note_save_frozen()
                    } else {
                        note_progress(record, save)
                    }
                });
                work.flows.get_or_insert_default().drop_results(job.id, dropped);
            });
            // Progress can come many times a second, and would push all else out of the journal.
            if !save.waits() && (save.checkpoint.is_some() || plan.is_some()) {
                shared.recorder.of_item(EventKind::Saved, queue, job.id);
            }
        });
        self.steps += dropped as u64;
        if let Some(plan) = plan {
            self.carry_out(&[], plan);
            self.tell_parents();
        }
        if save.waits() {
            self.begin_wait(job, &after);
        }
        self.note_use(job.queue);
        let children = self.record_of(job).and_then(|record| record.children());
        Ok(JobReply::Saved(Box::new(children.unwrap_or_default()), false))
    }

    fn begin_wait(&mut self, job @ Link { queue, id }: Link, saved: &Saved) {
        if self.is_frozen() {
            return self.begin_wait_frozen(job, saved);
        }
        let now = self.now();
        self.change(queue, |queue, shared| {
            queue.with_work(|work, ready| work.wait(ready, id, saved, now));
            shared.recorder.end_of_attempt(EventKind::Saved, queue, id);
            // Afterwards, because the event has the attempt.
            queue.change_record(id, |record| record.attempts = 0);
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
fn saved_by(save: &Save, checkpoint: Option<Content>, mut before: Saved) -> Saved {
    if let Some(mailbox) = &mut before.mailbox {
        mailbox.signals.retain(|signal| signal.number != save.read_signal);
        mailbox.wait.take_if(|_| checkpoint.is_some());
    }
    if let Some(new) = &save.wait_for {
        let wait = &mut before.mailbox.get_or_insert_default().wait;
        *wait = Some(new.after(wait.take()));
    }
    Saved {
        version: save.version,
        lease: save.lease,
        checkpoint: checkpoint.or(before.checkpoint),
        progress: save.progress.or(before.progress),
        wait: save.wait,
        children: before.children.or_else(|| save.spawns().then(Children::default)),
        has_recovered: before.has_recovered || save.recovers,
        allows_siblings: before.allows_siblings || save.allow_siblings,
        ..before
    }
}

fn keep(record: &mut ItemRecord, save: &Save, saved: &Saved) {
    if save.finished_step {
        (record.attempts, record.error) = (record.attempts.min(1), Error::None);
    }
    // The wait begins after the children have come. A job whose lease has ended would leave its group at once, and the group
    // would lose its turn.
    let mut saved = Saved { wait: None, ..saved.clone() };
    saved.mailbox.iter_mut().filter(|_| save.waits()).for_each(|mailbox| mailbox.wait = None);
    record.flow_mut().saved = Some(Box::new(saved));
}

/// A wait for some of its children is a part of a spawn.
fn note_progress(record: &mut ItemRecord, save: &Save) {
    let goes_on = save.finished_step || save.wait == Some(0) || save.uses_signals();
    record.change_life(|life| {
        life.has_just_spawned = !goes_on && (life.has_just_spawned || save.spawns());
        life.gives_up_at = if goes_on { 0 } else { life.gives_up_at };
    });
}
