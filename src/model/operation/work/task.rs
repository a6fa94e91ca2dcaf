//! A job's task: where its name stands, and what a stub keeps of it. This decides what the state counts, so a change after a
//! release needs a new level.

use crate::model::codec::Reader;

/// Stands for the names that are not kept. A task with this very name counts among them.
pub const OTHER_TASKS: &str = "(other)";
/// In a filter, it stands for the jobs without a task, such as the events of topics. The state knows nothing of it.
pub(crate) const NO_TASK: &str = "(no task)";
/// The longest name that can be searched for, in bytes. A longer one is [`OTHER_TASKS`] everywhere.
pub(crate) const LONGEST_TASK: usize = 1_000;
/// The header in which the SQS port notes the task of a Celery message. Clients of SQS never see it.
pub(crate) const SQS_TASK: &str = "aws.task";
/// How the messages of our transport for Celery begin. The name follows.
const CELERY: &[u8] = br#"{"headers":{"lang":"py","task":""#;

/// What a content says of its task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TaskMark<'a> {
    /// UTF-8, and not empty.
    Name(&'a [u8]),
    /// A stub has only this.
    Hash(TaskHash),
}

/// Three bytes that follow from a name. Two names can have the same ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct TaskHash(u32);

impl TaskHash {
    /// Only [`OTHER_TASKS`] has it. In a stub, it says nothing about the name.
    pub(crate) const OTHER: Self = Self(0);

    #[cfg(feature = "server")]
    #[inline]
    pub(crate) fn of(name: &[u8]) -> Self {
        if name == OTHER_TASKS.as_bytes() {
            return Self::OTHER;
        }
        let [a, b, c, ..] = twox_hash::XxHash3_64::oneshot(name).to_le_bytes();
        Self::from_bytes([a, b, c]).max(Self(1))
    }

    pub(super) fn from_bytes([a, b, c]: [u8; 3]) -> Self {
        Self(u32::from_le_bytes([a, b, c, 0]))
    }

    pub(super) fn bytes(self) -> [u8; 3] {
        let [a, b, c, _] = self.0.to_le_bytes();
        [a, b, c]
    }
}

/// The task's name in so many headers and the body after them.
#[inline]
pub(super) fn name_in(mut reader: Reader<'_>, headers: usize) -> Option<&[u8]> {
    let mut name = None;
    for _ in 0..headers {
        let mut text = || reader.count(usize::MAX).and_then(|length| reader.take(length)).ok();
        let (key, value) = (text()?, text()?);
        // `task` sorts later, so it wins.
        if (key == b"task" || key == SQS_TASK.as_bytes()) && !value.is_empty() {
            name = Some(if value.len() > LONGEST_TASK { OTHER_TASKS.as_bytes() } else { value });
        }
    }
    name.or_else(|| of_celery(reader.take(reader.remaining()).ok()?))
}

/// The transport adds the header `task` to a message that begins otherwise, or whose name needs escapes.
fn of_celery(body: &[u8]) -> Option<&[u8]> {
    let rest = body.strip_prefix(CELERY)?;
    let is_end = |byte: &u8| matches!(byte, b'"' | b'\\' | 0x80..);
    let (name, after) = rest.split_at(rest.iter().take(LONGEST_TASK + 1).position(is_end)?);
    (!name.is_empty() && after.starts_with(b"\"")).then_some(name)
}

#[cfg(all(test, feature = "server"))]
mod tests {
    use super::*;
    use crate::model::operation::work::Content;
    use crate::model::types::Stub;
    use crate::test_tools::Random;

    const MESSAGE: &str = r#"{"headers":{"lang":"py","task":"shop.mail","id":"7"},"body":"[]"}"#;

    #[test]
    fn the_header_names_the_task_or_else_celery_does() {
        let long = "n".repeat(LONGEST_TASK + 1);
        for (headers, body, task) in [
            (vec![], "", ""),
            (vec![("Task", "a"), ("tasks", "b"), ("z", "task")], r#"{"task":"c"}"#, ""),
            (vec![("a", ""), ("task", "größe"), ("z", "")], MESSAGE, "größe"),
            (vec![(SQS_TASK, "a")], "", "a"),
            (vec![(SQS_TASK, "a"), ("task", "b")], "", "b"),
            (vec![("task", "")], MESSAGE, "shop.mail"),
            (vec![("task", &*long)], "", OTHER_TASKS),
            (vec![], &MESSAGE.replace("mail", r"gr\u00f6"), ""),
            (vec![], &MESSAGE[..36], ""),
        ] {
            assert_eq!(Content::new(1, headers, body.as_bytes()).task(), task.as_bytes(), "{body}");
        }
    }

    #[test]
    fn any_content_has_a_name_in_utf_8_and_its_stub_has_the_hash() {
        let mut random = Random::new(1);
        let originals = [(vec![], MESSAGE), (vec![("task", "é")], "-7")]
            .map(|(headers, body)| Content::new(1, headers, body.as_bytes()));
        for original in originals.iter().cycle().take(20_000) {
            let Ok(content) = Content::read(&random.mutated(original.bytes())) else { continue };
            let hash = TaskHash::of(str::from_utf8(content.task()).unwrap().as_bytes());
            let stub = Stub::of(1, content.bytes());
            let kept = Content::read_kept(content.reduced_to(stub, Some(hash)).bytes()).unwrap();
            assert_eq!((kept.task_mark(), kept.stub()), (Some(TaskMark::Hash(hash)), Some(stub)));
            assert_eq!(kept.integer(), content.integer());
            assert_eq!(kept.payload_len(), content.payload_len());
        }
    }
}
