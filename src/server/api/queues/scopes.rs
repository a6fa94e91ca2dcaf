//! Whose deduplication key it is, if a job does not say: its topic's, or else its task's.

use std::sync::Arc;

use ring::digest::{SHA256, digest};

use crate::model::operation::work::Item;
use crate::model::operation::work::limits::MAX_NAME;
use crate::model::operation::work::task::{TaskHash, TaskMark};
use crate::net::proto::NewItem;

/// In the extensions of a request whose keys get no scopes. SQS has its own rule: one key for the whole queue.
#[derive(Clone, Copy)]
pub(in crate::server::api) struct OwnKeyRule;

/// The scope of a job that has a key, and names no scope.
pub(super) fn implied(item: &NewItem, topic: Option<&Arc<str>>) -> Option<Arc<str>> {
    if item.key.is_empty() || !item.key_scope.is_empty() {
        return None;
    }
    let task = || item.headers.get("task").filter(|it| !it.is_empty()).map(|it| shortened(it));
    topic.cloned().or_else(task)
}

/// A text that fits into a name, a key or a scope. The libraries shorten theirs alike.
pub(super) fn shortened(name: &str) -> Arc<str> {
    if name.len() <= MAX_NAME {
        return name.into();
    }
    let hash = digest(&SHA256, name.as_bytes());
    let hex: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let start = &name[..name.floor_char_boundary(MAX_NAME - hex.len() - 1)];
    format!("{start}#{hex}").into()
}

/// Only a job or a result that names another task is not. The topic of an event chooses its task.
pub(super) fn is_of_task(item: &Item, task: &str) -> bool {
    let content = item.shown_content();
    content.options().topic.is_some()
        || match content.task_mark() {
            Some(TaskMark::Name(name)) => name == task.as_bytes(),
            Some(TaskMark::Hash(hash)) => {
                [TaskHash::OTHER, TaskHash::of(task.as_bytes())].contains(&hash)
            }
            None => true,
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(key: &str, key_scope: &str, task: &str, topic: Option<&str>) -> Option<String> {
        let headers = [("task".to_owned(), task.to_owned())].into();
        let item =
            NewItem { key: key.into(), key_scope: key_scope.into(), headers, ..Default::default() };
        implied(&item, topic.map(Arc::from).as_ref()).map(|it| it.to_string())
    }

    #[test]
    fn only_a_key_without_a_scope_gets_that_of_its_topic_or_task() {
        assert_eq!(scope("7", "", "charge", None).unwrap(), "charge");
        assert_eq!(scope("7", "", "charge", Some("paid")).unwrap(), "paid");
        assert_eq!(scope("7", "", "", None), None);
        assert_eq!(scope("7", "orders", "charge", None), None);
        assert_eq!(scope("", "", "charge", Some("paid")), None);
    }

    #[test]
    fn a_long_name_is_shortened_as_the_task_convention_says() {
        assert_eq!(scope("7", "", &"é".repeat(50), None).unwrap(), "é".repeat(50));
        let hash = "b9835a81d28099a0c084d9c74707cbcafe260051c6053262e2cdf472b27121d6";
        assert_eq!(scope("7", "", &"é".repeat(51), None).unwrap(), "é".repeat(17) + "#" + hash);
    }
}
