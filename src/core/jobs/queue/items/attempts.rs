//! How many attempts an item gets: those of its task, or else those of its queue.

use super::ready_list::ReadyList;
use super::value::Value;
use super::work_state::WorkState;
use crate::model::operation::work::OTHER_TASKS;
use crate::model::operation::work::task::{TaskHash, TaskMark};

impl WorkState {
    /// After how many failed attempts an item with a record is dead; 0 for never.
    pub(in crate::core::jobs::queue) fn most_attempts(&self, ready: &ReadyList, id: u64) -> u32 {
        let most = self.settings.max_attempts;
        match self.attempts_of_task(ready, id) {
            Some(own) if most == 0 || self.settings.has_default_attempts() => own,
            Some(own) => own.min(most),
            None => most,
        }
    }

    fn attempts_of_task(&self, ready: &ReadyList, id: u64) -> Option<u32> {
        let tasks = Some(&self.texts()?.task_attempts).filter(|tasks| !tasks.is_empty())?;
        let value = self.records.value(id)?;
        let Value::Content(content) = &value else { return None };
        let name = str::from_utf8(ready.tasks.name_of(id, &value)).ok()?;
        match content.task_mark()? {
            // Its queue had no place for the name, so only the hash can tell.
            TaskMark::Hash(hash) if name == OTHER_TASKS => {
                let its = tasks.iter().find(|(task, _)| TaskHash::of(task.as_bytes()) == hash);
                its.map(|(_, most)| *most)
            }
            _ => tasks.get(name).copied(),
        }
    }
}
