//! Which failure handler a job gets, and how far that is.

use std::borrow::Cow;

use crate::core::jobs::queue::digest::listed_as;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::ready_list::{NO_PLACE, ReadyList};
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_HANDLED;
use crate::model::operation::work::{Archive, Content, Failure, Handled, OTHER_TASKS};

/// How many of a job's newest handlers are looked at. Release 0.6.0 kept the failed one of each death.
const MOST_HANDLERS: usize = 16;

impl ItemRecord {
    /// Whether it is the failure handler of a job that was never delivered. It then has nothing to undo.
    pub(in crate::core::jobs::queue) fn is_notice(&self) -> bool {
        self.failure().is_some_and(|it| !it.was_delivered)
    }
}

impl WorkState {
    /// A job's task, if that has a failure handler and the job is none itself.
    pub(in crate::core::jobs::queue) fn handled_task(
        &self,
        ready: &ReadyList,
        id: u64,
    ) -> Option<Box<str>> {
        let value = self.records.value(id)?;
        let Value::Content(content) = &value else { return None };
        let mut stored = self.texts().into_iter().flat_map(|it| &it.on_failure);
        let carried = || {
            content.numeric_options().on_failure?;
            // A dead letter has had that handler in its source.
            self.records.get(id).filter(|it| it.source().is_none())?;
            let name = str::from_utf8(ready.tasks.name_of(id, &value)).ok()?;
            ((1..=MAX_HANDLED).contains(&name.len()) && name != OTHER_TASKS).then(|| name.into())
        };
        let task =
            stored.find(|task| ready.tasks.is_of((id, content), task)).cloned().or_else(carried)?;
        self.records.get(id)?.failure().is_none().then_some(task)
    }
}

impl StoredQueue {
    /// The handlers here of the job that died with this id in the queue with this name, unless they are outdated.
    pub(in crate::core::jobs::queue) fn handlers_of(
        &self,
        queue: &Name,
        id: u64,
    ) -> impl Iterator<Item = (u64, Cow<'_, ItemRecord>)> {
        let table = self.flows().map(|flows| &flows.handlers).filter(|it| !it.is_empty());
        let all =
            table.into_iter().flat_map(move |it| it.under(&listed_as(&queue.to_string(), id)));
        all.take(MOST_HANDLERS).filter_map(move |(inverted, ())| {
            let record = self.record(!inverted).filter(|it| !it.is_outdated_handler())?;
            let is_its =
                record.failure().is_some_and(|it| it.id == id && Name::from(&*it.queue) == *queue);
            is_its.then_some((!inverted, record))
        })
    }

    /// The id of a job's handler that has not ended, or whose retry waits.
    pub(in crate::core::jobs::queue) fn live_handler(&self, id: u64) -> Option<u64> {
        let mut all = self.handlers_of(&self.name, id);
        all.find(|(_, it)| !it.is_settled() || it.life().retry.is_some()).map(|(id, _)| id)
    }

    /// Whether a job is dead, and has no key, no flow and no handler. Nothing can stand in the way of its retry.
    pub(in crate::core::jobs::queue) fn is_on_its_own(&self, id: u64) -> bool {
        self.record(id).is_some_and(|it| it.is_dead() && it.key().is_none() && it.flow().is_none())
            && self.handlers_of(&self.name, id).next().is_none()
            // Release 0.6.0 can have moved its failed handler there.
            && self.texts().is_none_or(|it| it.dead_queue.is_none() || it.on_failure.is_empty())
    }

    /// How far the handler of a job that died here is. One of release 0.6.0 has succeeded, unless it is still there.
    pub(in crate::core::jobs::queue) fn handled(
        &self,
        died_as: u64,
        record: &ItemRecord,
        has_handler: bool,
    ) -> Handled {
        match record.life().handler {
            _ if record.owes_handler() || self.live_handler(died_as).is_some() => Handled::Pending,
            Handled::Unknown if self.handlers_of(&self.name, died_as).next().is_some() => {
                Handled::Failed
            }
            Handled::Unknown if has_handler => Handled::Succeeded,
            Handled::Pending => Handled::Failed,
            other => other,
        }
    }

    /// Whether the task of a job that is here has a handler in the queue `home`, and whether that undoes the job's work.
    pub(in crate::core::jobs::queue) fn undoing(
        &self,
        id: u64,
        content: &Content,
        home: &Self,
    ) -> (bool, Option<bool>) {
        let Some(texts) = home.texts() else { return (false, None) };
        let is_its = |task: &str| self.ready.tasks.is_of((id, content), task);
        let undoes = texts.undoes.iter().find(|(task, _)| is_its(task)).map(|(_, it)| *it);
        (texts.on_failure.iter().any(|task| is_its(task)), undoes)
    }

    /// What is told of a job that is dead. It has this task, or else the one under which it is counted.
    pub(in crate::core::jobs::queue) fn failure_of(
        &self,
        id: u64,
        task: Option<&str>,
    ) -> Option<Failure> {
        let record = self.record(id).filter(|record| record.is_dead())?;
        let counted = String::from_utf8_lossy(self.ready().tasks.name_of(id, &record.value));
        Some(Failure {
            queue: self.name.to_string().into(),
            id,
            task: task.unwrap_or(&counted).into(),
            cause: record.death()?,
            error: record.error.text().as_deref().unwrap_or_default().into(),
            attempts: record.attempts,
            was_delivered: record.has_begun(),
            key: record.key().map_or("", |key| key).into(),
        })
    }

    /// The task and the record of a dead job's handler. It shares a long body with that job.
    pub(in crate::core::jobs::queue) fn new_handler(
        &self,
        id: u64,
    ) -> Option<(String, ItemRecord)> {
        let failure = self.failure_of(id, Some(&self.work()?.handled_task(self.ready(), id)?))?;
        let task = failure.handler();
        let value = Value::Content(self.record(id)?.value.content().for_task(&task));
        let mut handler =
            ItemRecord::unleased(value, NO_PLACE, ItemState::Ready { claimed: false }, None);
        handler.flow_mut().failure = Some(Box::new(failure));
        Some((task, handler))
    }

    /// A dead job no longer waits for room for its handler.
    pub(in crate::core::jobs::queue) fn forget_handler(&mut self, id: u64) {
        self.change_record(id, |record| {
            record.clear_debt();
            if let ItemState::Dead { waits, .. } = &mut record.state {
                *waits = false;
            }
        });
    }

    /// The checkpoint and the archive of the job that this one handles. That job stays until its handler has ended, so this needs no copy.
    pub(in crate::core::jobs::queue) fn dead_steps(
        &self,
        handler: u64,
    ) -> Option<(Content, Archive)> {
        self.flows().filter(|flows| flows.busy_handlers > 0)?;
        let record = self.record(handler)?;
        let failure = record.failure().filter(|it| Name::from(&*it.queue) == self.name)?;
        let dead = self.record(failure.id).filter(|it| it.is_dead())?;
        let saved = dead.saved().filter(|it| it.home.is_none_or(|home| home.is_trusted))?;
        Some((saved.checkpoint.clone()?, saved.archive.clone()))
    }
}
