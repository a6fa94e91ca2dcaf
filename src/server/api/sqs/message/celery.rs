//! The task of a message from Celery's own transport for SQS. The name stands behind the arguments, and in base64. So the port
//! reads it once, and no replica has to while it executes.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use crate::model::operation::work::task::LONGEST_TASK;

/// How such a message begins, and the same in base64. No other message is parsed.
const START: &str = r#"{"body": "#;
const ENCODED_START: &str = "eyJib2R5Ijog";

#[derive(Deserialize)]
struct Message {
    headers: Headers,
}

#[derive(Deserialize)]
struct Headers {
    task: String,
}

pub(super) fn task_of(body: &str) -> Option<String> {
    let json = match body {
        _ if body.starts_with(ENCODED_START) => Cow::Owned(STANDARD.decode(body).ok()?),
        _ if body.starts_with(START) => Cow::Borrowed(body.as_bytes()),
        _ => return None,
    };
    let Message { headers: Headers { task } } = serde_json::from_slice(&json).ok()?;
    (1..=LONGEST_TASK).contains(&task.len()).then_some(task)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_message_has_a_task() {
        let message = r#"{"body": "W10=", "headers": {"lang": "py", "task": "gr\u00f6sse"}}"#;
        for body in [message, &STANDARD.encode(message)] {
            assert_eq!(task_of(body).as_deref(), Some("grösse"));
            assert!((0..body.len()).all(|end| task_of(&body[..end]).is_none()));
        }
        assert_eq!(task_of(r#"{"body": "", "headers": {"task": 7}}"#), None);
    }
}
