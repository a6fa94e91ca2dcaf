//! A full journal first takes the oldest events of a large prefix. So one team's flood leaves the history of the others.

use std::collections::HashMap;
use std::io;
use std::path::Path;

use super::holders::LARGE;
use super::segment::{Block, Segment, Span, blocks};
use crate::model::codec::Writer;
use crate::model::operation::work::job_event::{JobEvent, Stamp, Subject, encode_sender};

/// The place of the segment that must lose events, and whose. None if no prefix is large, so that the oldest segment must go.
///
/// It passes over segments in which that prefix has little. Otherwise the start of a flood would rewrite the whole journal.
pub(super) fn choose(segments: &[Segment]) -> Option<(usize, u64)> {
    let mut sums = HashMap::<u64, u64>::new();
    for (prefix, bytes) in segments.iter().flat_map(|it| &it.holders.large) {
        *sums.entry(*prefix).or_default() += bytes;
    }
    let all: u64 = segments.iter().map(Segment::size).sum();
    let (bytes, prefix) = sums.into_iter().map(|(prefix, bytes)| (bytes, prefix)).max()?;
    let place = segments.iter().position(|it| it.holders.can_lose(prefix))?;
    (bytes > all / LARGE).then_some((place, prefix))
}

/// Writes one segment in place of the first of these, which follow each other. It has all their events but those of a prefix.
///
/// # Errors
/// If one of them is damaged, or the disk fails.
pub(super) fn thin(folder: &Path, segments: &[Segment], prefix: u64) -> io::Result<Segment> {
    let (mut kept, mut queues, mut span) = (Kept::default(), HashMap::new(), None::<Span>);
    for segment in segments {
        let (file, mut end) = (segment.read_events(folder), None);
        queues.extend(segment.read_queues(folder).ok_or(io::ErrorKind::InvalidData)?);
        for block in blocks(&file) {
            let others =
                block.events().filter(|(_, it, _)| queues.get(&it.queue.id) != Some(&prefix));
            others.for_each(|(stamp, subject, event)| kept.add(stamp, subject, &event));
            end = Some(block.span.covered.end);
        }
        if end != Some(segment.span.covered.end) {
            return Err(io::ErrorKind::InvalidData.into());
        }
        span.get_or_insert_with(|| segment.span.clone()).extend(&segment.span);
    }
    let (first, span) = segments.first().zip(span).ok_or(io::ErrorKind::InvalidInput)?;
    let lost = segments.iter().flat_map(|it| &it.holders.lost).copied().chain([prefix]).collect();
    first.replace(folder, &Block { span, bytes: &kept.bytes }, queues, lost)
}

/// Events, encoded as tightly as the recorder does it.
#[derive(Default)]
struct Kept {
    bytes: Vec<u8>,
    /// What the bytes say of the next event.
    stamp: Option<Stamp>,
    subject: Option<Subject>,
    sender: Vec<u8>,
    task: Vec<u8>,
}

impl Kept {
    fn add(&mut self, stamp: Stamp, subject: Subject, event: &JobEvent<'_>) {
        let mut writer = Writer::new(&mut self.bytes);
        if self.stamp.replace(stamp) != Some(stamp) {
            stamp.encode(&mut writer);
        }
        let next = Subject { position: subject.position.next(), ..subject };
        if self.subject.replace(next) != Some(subject) {
            subject.encode(&mut writer);
            self.sender.clear();
            self.task.clear();
        }
        if self.sender != event.sender {
            encode_sender(event.sender, &mut writer);
            event.sender.clone_into(&mut self.sender);
        }
        event.encode(&mut writer, self.task == event.task);
        if !event.task.is_empty() {
            event.task.clone_into(&mut self.task);
        }
    }
}
