//! The field `task`. A job stores its task as a header, or as a part of Celery's message.

use std::collections::BTreeMap;

use crate::model::operation::work::task::{OTHER_TASKS, SQS_TASK};

/// How a message of our transport for Celery begins.
const CELERY: &[u8] = br#"{"headers":{"lang":"py","#;
const IN_BODY: &str = "\"task\" was edited, but Celery reads the name from the body: edit it there, and remove \"task\"";

/// Gives a job the task that its line names. `exported` is the task that an export wrote.
///
/// # Errors
/// Says what to edit, if the line names two tasks or the header would have no effect.
pub(super) fn apply(
    task: String,
    exported: Option<String>,
    headers: &mut BTreeMap<String, String>,
    body: &[u8],
) -> Result<(), &'static str> {
    let header = headers.get("task").filter(|it| !it.is_empty());
    // If `task` is as it was exported, an edit of the header or the body counts.
    if exported.as_ref() == Some(&task) || header == Some(&task) || task == OTHER_TASKS {
        return Ok(());
    }
    if let Some(name) = headers.get(SQS_TASK).filter(|_| header.is_none()) {
        return if *name == task { Ok(()) } else { Err(IN_BODY) };
    }
    if body.starts_with(CELERY) {
        let member = format!("\"task\":\"{task}\"");
        let is_there = body.windows(member.len()).any(|part| part == member.as_bytes());
        return if is_there && header.is_none() { Ok(()) } else { Err(IN_BODY) };
    }
    if header.is_some() && header != exported.as_ref() {
        return Err(
            "\"task\" differs from the header \"task\": give both the same name, or remove one of them",
        );
    }
    headers.insert("task".to_owned(), task);
    Ok(())
}
