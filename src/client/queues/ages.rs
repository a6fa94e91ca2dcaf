//! Refuses the job of a task that its own `max_age` would remove before it is due. It could never run.
//!
//! The cluster accepts such jobs, because libraries keep their results in them. Those have no task.

use std::time::SystemTime;

use crate::client::{CallError, Client, Failure};
use crate::net::proto::{NewItem, length};

/// Whether a job that is sent now waits for as long as its `max_age`, or longer.
pub(crate) fn is_removed_first(item: &NewItem) -> bool {
    let Some(age) = item.max_age.and_then(length) else { return false };
    let until_due =
        || SystemTime::try_from(item.due_time?).ok()?.duration_since(SystemTime::now()).ok();
    item.delay.and_then(length).or_else(until_due).is_some_and(|wait| wait >= age)
}

impl Client {
    pub(in crate::client) fn check_ages<'a>(
        &self,
        items: impl IntoIterator<Item = &'a NewItem>,
    ) -> Result<(), CallError> {
        if items.into_iter().any(|it| is_removed_first(it) && it.headers.contains_key("task")) {
            let why = "a job would be removed before it is due: max_age counts from now, and ttl from the due time";
            return Err(CallError::new(Failure::invalid(why), self.first(), None));
        }
        Ok(())
    }
}
