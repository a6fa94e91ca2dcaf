//! What an operator does to a queue: changes its settings, removes items, and frees keys.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::rate_limit::Rate;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{
    JobReply, Leaving, SettingChanges, Settings, TextChanges, Texts, Which,
};
use crate::model::operation::{Name, QueueId, Rejection};

impl Queues {
    pub(super) fn set(
        &mut self,
        name: &str,
        changes: &SettingChanges,
        texts: &TextChanges,
    ) -> Result<JobReply, Rejection> {
        let found = self.named_queue(name).ok();
        let (queue, changes) = (found.map(|(_, queue)| queue), changes.completed(self.level));
        let (settings, texts, more) = after_set(queue, &changes, texts)?;
        let more = more + size_of_rates(queue.and_then(StoredQueue::work), &settings);
        let rate = queue.map(|it| Rate::of_queue(it.settings()));
        let id = match found {
            Some((id, queue)) if queue.is_in_use() => {
                self.admission().admit_settings(more, name).map(|()| id)?
            }
            Some((id, _)) => self.admit_settings(name, more).map(|()| id)?,
            None => self
                .admission()
                .admit_queue(name, Size::IN_USE + more)
                .map(|()| self.make(Name::from(name)))?,
        };
        if rate.is_some_and(|it| it != Rate::of_queue(&settings)) {
            self.new_rate = Some(id);
        }
        let now = self.now();
        let report = self.change(id, |queue, _| {
            queue.set(settings, texts, now);
            queue.report(id)
        });
        report.map(Box::new).map(JobReply::Settings).ok_or(Rejection::NameNotFound)
    }

    /// The first settings of a queue.
    fn admit_settings(&self, name: &str, texts: Size) -> Result<(), Rejection> {
        let limit = self.queues.len() as u64;
        self.admission().admit_settings(Size::IN_USE + texts, name).map_err(|it| match it {
            Rejection::BytesFull { .. } => Rejection::QueuesFull { limit },
            other => other,
        })
    }

    pub(super) fn remove(&mut self, name: &str, which: &Which) -> Result<JobReply, Rejection> {
        let (id, queue) = self.named_queue(name)?;
        let ids = match which {
            Which::Ids(ids) => return self.remove_by_id(id, ids),
            Which::State(state) => queue.first_in(*state),
            Which::Key(key) => queue.with_key(key),
        };
        Ok(changed(self.remove_jobs(id, &ids, Leaving::Purged)))
    }

    /// A removal from the middle of integers begins a run, which takes far more memory than an integer frees.
    pub(in crate::core::jobs::queue) fn remove_by_id(
        &mut self,
        id: QueueId,
        items: &[u64],
    ) -> Result<JobReply, Rejection> {
        let plain_runs = self.queues.get(&id).ok_or(Rejection::NameNotFound)?.ready().plain_runs();
        let cuts = items.iter().filter(|item| plain_runs.is_between_integers(**item));
        self.admission().admit_cuts(cuts.map(|_| Size::CUT).sum())?;
        Ok(changed(self.remove_jobs(id, items, Leaving::Purged)))
    }

    /// Removes items at once. Gives how many of them the queue had. `why` is for the journal.
    pub(in crate::core::jobs::queue) fn remove_items(
        &mut self,
        id: QueueId,
        items: &[u64],
        why: EventKind,
    ) -> usize {
        let saves_runs = self.admission().saves_runs();
        let removed = self.change(id, |queue, shared| {
            let removed = items.iter().filter(|item| shared.remove(queue, **item, why)).count();
            items.iter().filter(|_| saves_runs).for_each(|item| queue.dissolve_runs_beside(*item));
            removed
        });
        removed.unwrap_or(0)
    }

    /// Gives the items for which `change` is true, and notes that event for each.
    pub(in crate::core::jobs::queue) fn change_each(
        &mut self,
        id: QueueId,
        items: &[u64],
        event: EventKind,
        change: impl Fn(&mut StoredQueue, u64) -> bool,
    ) -> Vec<u64> {
        let changed = self.change(id, |queue, shared| {
            let mut changed = Vec::new();
            for item in items {
                if change(queue, *item) {
                    shared.recorder.of_item(event, queue, *item);
                    changed.push(*item);
                }
            }
            changed
        });
        changed.unwrap_or_default()
    }

    pub(super) fn get_key(
        &self,
        name: &str,
        key: &str,
        scope: Option<&str>,
    ) -> Result<JobReply, Rejection> {
        let (_, queue) = self.named_queue(name)?;
        Ok(JobReply::Key(queue.key_status(&Key::new(key, scope), self.clock)))
    }

    pub(super) fn free_key(
        &mut self,
        name: &str,
        key: &str,
        scope: Option<&str>,
    ) -> Result<JobReply, Rejection> {
        let (id, _) = self.named_queue(name)?;
        let key = Key::new(key, scope);
        self.free_outdated(id, &key);
        Ok(self.free_kept_key(id, &key))
    }

    pub(super) fn free_kept_key(&mut self, id: QueueId, key: &Key) -> JobReply {
        let freed =
            self.change(id, |queue, _| queue.with_work(|work, _| work.indexes.free_key(key)));
        let freed = freed.flatten().unwrap_or(0);
        self.steps += freed.saturating_sub(1) as u64;
        changed(freed)
    }

    pub(super) fn free_oldest_keys(&mut self, name: &str) -> Result<JobReply, Rejection> {
        let (id, _) = self.named_queue(name)?;
        let freed = self.change(id, |queue, _| {
            queue.with_work(|work, _| {
                (0..MAX_TOUCHED).take_while(|_| work.indexes.forget_key(0)).count()
            })
        });
        let freed = freed.flatten().unwrap_or(0);
        self.steps += freed as u64;
        Ok(changed(freed))
    }
}

/// What a queue has after changes: its settings, its texts if those can differ, and by how much they grow.
fn after_set(
    queue: Option<&StoredQueue>,
    changes: &SettingChanges,
    texts: &TextChanges,
) -> Result<(Settings, Option<Texts>, Size), Rejection> {
    let (settings, none) =
        (queue.map_or(&Settings::DEFAULT, StoredQueue::settings), Texts::default());
    let before = queue.and_then(StoredQueue::texts).map_or(&none, |it| &**it);
    if texts.is_empty() && before.overrides.is_none() {
        return Ok((settings.with(changes), None, Size::default()));
    }
    let (settings, after) =
        before.after_set(settings, changes, texts).ok_or(Rejection::AnnotationsFull)?;
    let more = Size::of_texts(&after).beyond(Size::of_texts(before));
    Ok((settings, Some(after), more))
}

/// What the rates of these settings take more than the present ones.
fn size_of_rates(work: Option<&WorkState>, settings: &Settings) -> Size {
    let none = WorkState::default();
    let work = work.unwrap_or(&none);
    let more = Rate::size_of_burst(settings).beyond(Rate::size_of_burst(&work.settings));
    if settings.max_per_group == 0 {
        return more;
    }
    let paid = if work.rates_groups() { work.size_of_group_rate() } else { Size::default() };
    more + work.size_of_group_rate_with(settings).beyond(paid)
}

pub(in crate::core::jobs::queue) fn changed(count: usize) -> JobReply {
    JobReply::Changed(u32::try_from(count).unwrap_or(u32::MAX))
}
