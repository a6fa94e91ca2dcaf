//! The one filter for items and for events, and the patterns by which errors are grouped.

use std::collections::BTreeSet;

use super::Source;
use super::answers::Item;
use super::content::Content;
use super::state::StateSet;
use super::task::{NO_TASK, OTHER_TASKS, TaskHash, TaskMark};

/// A number of up to three digits after one of these words says what went wrong, not to whom.
const BEFORE_STATUS: [&str; 3] = ["http", "status", "code"];

/// What an item or an event must match. The default matches all.
#[derive(Clone, Debug, Default)]
pub(crate) struct Filter {
    pub states: StateSet,
    pub task: Option<Box<str>>,
    /// A part of the body. Events have none.
    pub body: Option<Box<str>>,
    pub group: Option<Box<str>>,
    pub key: Option<Box<str>>,
    /// A part of the error.
    pub error: Option<Box<str>>,
    /// See [`error_pattern`].
    pub error_pattern: Option<Box<str>>,
    pub headers: Vec<(String, String)>,
    /// In milliseconds since 1970. The first is included, the second is not.
    pub since: Option<u64>,
    pub before: Option<u64>,
    pub death: Death,
    /// The name of its parent's queue, and the id there.
    pub parent: Option<(Box<str>, u64)>,
    pub has_children: bool,
}

/// Why and where an item must have died. The default matches all, living items too.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Death {
    pub cause: Option<Cause>,
    /// The source of a dead letter; empty for any.
    pub queue: Option<Box<str>>,
    /// Its id there, if this has any.
    pub ids: BTreeSet<u64>,
}

/// Why an item died.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// Its last attempt failed, or its worker gave it up.
    Failed,
    /// Its time to live ended.
    Expired,
    /// A caller cancelled it.
    Cancelled,
}

impl Death {
    pub(crate) fn allows(&self, cause: Option<Cause>, source: Option<&Source>) -> bool {
        let died_in = |name: &str| source.is_some_and(|it| name.is_empty() || *it.queue == *name);
        (self.cause.is_none() || self.cause == cause)
            && self.queue.as_deref().is_none_or(died_in)
            && (self.ids.is_empty() || source.is_some_and(|it| self.ids.contains(&it.id)))
    }
}

impl Filter {
    /// Whether an item matches in all but its death, its parent and its content, which can be on disk. Its time is that of its push.
    pub(crate) fn allows_item(&self, item: &Item) -> bool {
        let has_names = || {
            let options = item.content.options();
            let [group, key] = [&options.group, &options.key].map(|it| it.as_deref().unwrap_or(""));
            self.allows_names(group.as_bytes(), key.as_bytes())
        };
        let children = || item.flow.as_ref()?.saved.as_ref()?.children;
        self.states.allows(item.state)
            && (!self.has_children || children().is_some())
            && self.allows_time(item.content.push_time())
            && self.allows_error(item.last_error.as_deref().unwrap_or_default())
            && (self.group.is_none() && self.key.is_none() || has_names())
    }

    /// A time of 0 is unknown, and in no span.
    pub(crate) fn allows_time(&self, time: u64) -> bool {
        self.since.is_none_or(|since| time > 0 && time >= since)
            && self.before.is_none_or(|before| time > 0 && time < before)
    }

    pub(crate) fn allows_names(&self, group: &[u8], key: &[u8]) -> bool {
        self.group.as_ref().is_none_or(|wanted| wanted.as_bytes() == group)
            && self.key.as_ref().is_none_or(|wanted| wanted.as_bytes() == key)
    }

    pub(crate) fn allows_error(&self, error: &str) -> bool {
        self.error.as_ref().is_none_or(|part| error.contains(&**part))
            && self.error_pattern.as_ref().is_none_or(|wanted| error_pattern(error) == **wanted)
    }

    /// Whether it asks for more than a stub always has.
    pub(crate) fn is_about_content(&self) -> bool {
        !self.headers.is_empty() || self.task.is_some() || self.body.is_some()
    }

    /// Whether an item from `Queues::find_items` matches in its task, its headers and its body. It has a stub only if those are lost.
    pub(crate) fn allows_content(&self, content: &Content) -> bool {
        let has_task = |wanted: &str| match content.task_mark() {
            mark if wanted == NO_TASK => mark.is_none() && content.stub().is_none(),
            Some(_) if wanted == OTHER_TASKS => true,
            Some(TaskMark::Name(name)) => name == wanted.as_bytes(),
            // The search has compared it.
            Some(TaskMark::Hash(hash)) => hash != TaskHash::OTHER,
            None => false,
        };
        // A search in text takes linear time, whatever the caller asks for.
        let has_text =
            |part: &str| content.body().utf8_chunks().any(|it| it.valid().contains(part));
        self.task.as_deref().is_none_or(has_task)
            && self.allows_headers(content)
            && self.body.as_deref().is_none_or(has_text)
    }

    pub(crate) fn allows_headers(&self, content: &Content) -> bool {
        self.headers.is_empty() || {
            let has = content.headers();
            self.headers.iter().all(|(name, value)| has.contains(&(name, value)))
        }
    }
}

/// An error with `#` for each word that has a digit or an `@`. So errors that differ only in numbers and ids have one pattern.
pub(crate) fn error_pattern(error: &str) -> String {
    let is_of_word = |char: char| char.is_alphanumeric() || "-_.@".contains(char);
    let (mut pattern, mut rest, mut before) = (String::with_capacity(error.len()), error, "");
    while let Some(start) = rest.find(char::is_alphanumeric) {
        let (gap, from) = rest.split_at(start);
        let (word, _) = from.split_at(from.find(|char| !is_of_word(char)).unwrap_or(from.len()));
        let word = word.trim_end_matches('.');
        let is_status = word.len() <= 3
            && word.bytes().all(|byte| byte.is_ascii_digit())
            && BEFORE_STATUS.iter().any(|it| it.eq_ignore_ascii_case(before));
        let is_id = word.bytes().any(|byte| byte.is_ascii_digit() || byte == b'@') && !is_status;
        pattern.extend([gap, if is_id { "#" } else { word }]);
        (rest, before) = (from.split_at(word.len()).1, word);
    }
    pattern + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn numbers_and_ids_leave_a_pattern_but_a_status_stays() {
        for (error, pattern) in [
            ("", ""),
            ("lease ended", "lease ended"),
            ("HTTP 503 for order 48213.", "HTTP 503 for order #."),
            ("exit status: 1: no user bob@example.com", "exit status: 1: no user #"),
            ("promo code 12345 is used", "promo code # is used"),
            ("GET /orders/ord_7Fa/items took 1.5s", "GET /orders/#/items took #"),
            ("job abcdefab-abcd-4bcd-abcd-abcdefabcdef (10.0.0.7:80)", "job # (#:#)"),
            ("Größe 7 fehlt: 日本", "Größe # fehlt: 日本"),
        ] {
            assert_eq!(error_pattern(error), pattern);
        }
    }

    #[test]
    fn any_text_has_a_pattern_that_is_no_longer_and_ignores_its_numbers() {
        let mut random = Random::new(1);
        let parts = ["7", "a", "é", " ", ".", "-", "@", "#", ":", "日", "\n"];
        for _ in 0..20_000 {
            let text: String =
                (0..random.below(12)).map(|_| parts[random.index(parts.len())]).collect();
            let pattern = error_pattern(&text);
            assert!(pattern.len() <= text.len() && !pattern.contains('7'), "{text:?}");
            assert_eq!(error_pattern(&text.replace('7', "4711")), pattern, "{text:?}");
        }
    }
}
