//! `Monitor.SearchQueues`. It reads the state in slices, so other calls are executed in between.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::core::jobs::queue::{Lookup, Pattern, Queues};
use crate::model::operation::work::job_event::{Position, QueueTag};
use crate::model::operation::work::limits::MAX_NAME;
use crate::model::operation::work::{Item, JobReply, QueueSummary, Source};
use crate::net::proto::{SearchHit, SearchQueuesRequest, SearchQueuesResponse};
use crate::server::api::errors::Failure;
use crate::server::api::queues::Check;
use crate::server::api::sqs::MessageId;
use crate::server::callers::Right;
use crate::server::journal::Sought;
use crate::server::monitor::Viewer;
use crate::server::runtime::{Handle, Readiness, Refusal};

/// A page begins no further slice after this time.
const LONGEST: Duration = Duration::from_millis(500);
/// The most hits of a page.
const HITS: usize = 1_000;
/// A slice looks at so many queues, and begins no further one after so many items.
const QUEUES: u32 = 250;
const ITEMS: u64 = 1_000;

/// Where a search stands. It names only queues that its caller may read.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Stage {
    /// Keys and groups, by their indexes, in the queues after this one.
    Names(String),
    /// The message ids of stored items, after this item of this queue.
    Messages(String, u64),
    /// The journal, before this position.
    History(Option<Position>),
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Names(queue) => write!(f, "n:{queue}"),
            Self::Messages(queue, item) => write!(f, "{item}:{queue}"),
            Self::History(None) => write!(f, "h:"),
            Self::History(Some(position)) => write!(f, "h:{position}"),
        }
    }
}

impl Stage {
    fn read(token: &str) -> Option<Self> {
        Some(match if token.is_empty() { ("n", "") } else { token.split_once(':')? } {
            ("n", queue) => Self::Names(queue.to_owned()),
            ("h", "") => Self::History(None),
            ("h", position) => Self::History(Some(position.parse().ok()?)),
            (item, queue) => Self::Messages(queue.to_owned(), item.parse().ok()?),
        })
    }
}

#[derive(Clone)]
pub(super) struct Search {
    replica: Handle,
    viewer: Viewer,
    text: Arc<str>,
    message: Option<MessageId>,
    until: Instant,
}

impl Search {
    pub(super) fn new(
        replica: &Handle,
        viewer: Viewer,
        SearchQueuesRequest { text, page_token }: &SearchQueuesRequest,
        timeout: Duration,
    ) -> Result<(Self, Stage), Failure> {
        let (mut check, from) = (Check::default(), Stage::read(page_token));
        if !(1..=MAX_NAME).contains(&text.len()) {
            check.wrong("text", format!("must have 1 to {MAX_NAME} bytes"));
        }
        if from.is_none() {
            check.wrong("page_token", "must be the next_page_token of an answer, or empty");
        }
        check.finish().map_err(Failure::Invalid)?;
        let from = from.expect("it was checked");
        let (message, until) = (MessageId::read(text), Instant::now() + LONGEST.min(timeout / 4));
        Ok((
            Self { replica: replica.clone(), viewer, text: (&**text).into(), message, until },
            from,
        ))
    }

    pub(super) async fn page(self, from: Stage) -> Result<SearchQueuesResponse, Refusal> {
        let (mut page, mut next) = (SearchQueuesResponse::default(), Some(from));
        while let Some(stage) = next {
            let (search, replica) = (self.clone(), &self.replica);
            let hits;
            (hits, next) = match stage {
                Stage::Names(after) => replica.read(move |it| search.names(it, &after)).await?,
                Stage::Messages(queue, item) => {
                    replica.read(move |it| search.messages(it, &queue, item)).await?
                }
                Stage::History(before) => {
                    let swept = replica.journal.sweep(search.sought(before).await?).await;
                    page.history_time_ms = swept.whole_since;
                    (
                        swept.hits.into_values().collect(),
                        swept.stop.map(|it| Stage::History(Some(it))),
                    )
                }
            };
            for hit in hits {
                if !page.hits.iter().any(|it| (&it.queue, &it.field) == (&hit.queue, &hit.field)) {
                    page.hits.push(hit);
                }
            }
            page.partial = page.hits.len() >= HITS;
            // Only one job has a message id.
            if page.partial || page.hits.iter().any(|it| it.field == "message_id") {
                next = None;
            } else if Instant::now() > self.until {
                break;
            }
        }
        page.hits.truncate(HITS);
        page.next_page_token = next.map(|it| it.to_string()).unwrap_or_default();
        page.serving = *self.replica.readiness().borrow() == Readiness::Ready;
        Ok(page)
    }

    /// The next queues that the caller may read.
    fn readable(&self, queues: &Queues, after: &str) -> Vec<QueueSummary> {
        let patterns = match self.viewer.limited(Right::Read) {
            Some(caller) => caller.patterns(Right::Read).collect(),
            None => vec![Pattern::Prefix("")],
        };
        match queues.list_among(patterns.into_iter(), "", Some(after), QUEUES) {
            JobReply::Queues(page, _) => page,
            _ => unreachable!("it lists queues"),
        }
    }

    fn names(&self, queues: &Queues, after: &str) -> (Vec<SearchHit>, Option<Stage>) {
        let (mut hits, mut items) = (Vec::new(), 0);
        let mut next =
            self.message.map_or(Stage::History(None), |_| Stage::Messages(String::new(), 0));
        for queue in self.readable(queues, after) {
            if let Some((count, newest)) = queues.search_key(queue.id, &self.text) {
                hits.push(hit(&queue, "key", count, newest));
                items += count;
            }
            let count = queues.search_group(queue.id, &self.text);
            hits.extend((count > 0).then(|| hit(&queue, "group", count, None)));
            next = Stage::Names(queue.name.to_string());
            if items >= ITEMS {
                break;
            }
        }
        (hits, Some(next))
    }

    /// Goes on after an item of a queue. With 0, it goes on after the queue.
    fn messages(&self, queues: &Queues, name: &str, after: u64) -> (Vec<SearchHit>, Option<Stage>) {
        let (some, mut next) = if after == 0 {
            (self.readable(queues, name), Stage::History(None))
        } else {
            let begun = queues.summary(name).filter(|it| self.viewer.has(Right::Read, &it.name));
            (Vec::from_iter(begun), Stage::Messages(name.to_owned(), 0))
        };
        let (created, mut items) =
            (|name: &str| queues.summary(name).map_or(0, MessageId::created), 0);
        for queue in some {
            let name = queue.name.to_string();
            let time = created(&name);
            // A dead letter keeps the id that it had in its first queue.
            let id_of = |id, source: Option<&Source>| match source {
                Some(source) => MessageId::of(source.id, &source.queue, created(&source.queue)),
                None => MessageId::of(id, &name, time),
            };
            let (found, last) = queues
                .search_ids(queue.id, after, |id, source| Some(id_of(id, source)) == self.message);
            if found.is_some() {
                return (vec![hit(&queue, "message_id", 1, found)], None);
            }
            next = Stage::Messages(name, last.unwrap_or(0));
            items += queue.counts.iter().sum::<u64>();
            if last.is_some() || items >= ITEMS {
                break;
            }
        }
        (Vec::new(), Some(next))
    }

    async fn sought(self, before: Option<Position>) -> Result<Sought, Refusal> {
        let Self { replica, viewer, text, message, until } = self.clone();
        let first = replica.read(move |it| self.readable(it, "")).await?;
        let few = (first.len() < QUEUES as usize).then(|| first.iter().map(|it| it.id).collect());
        let runtime = tokio::runtime::Handle::current();
        let look_up = Box::new(move |tags: Vec<QueueTag>| {
            let viewer = viewer.clone();
            let read =
                move |it: &Queues| Vec::from_iter(tags.iter().map(|tag| known(it, &viewer, *tag)));
            runtime.block_on(replica.read(read)).unwrap_or_default()
        });
        let is_message = message.map(|wanted| {
            Box::new(move |id, (name, created): &(String, u64)| {
                MessageId::of(id, name, *created) == wanted
            }) as _
        });
        Ok(Sought { text: text.to_string(), is_message, look_up, few, before, until, most: HITS })
    }
}

/// The name and the time of creation of a queue that exists, if the viewer may read it.
fn known(queues: &Queues, viewer: &Viewer, tag: QueueTag) -> Option<(String, u64)> {
    let Lookup::Queue(name) = queues.look_up_id(tag.id) else { return None };
    queues.tag_of(name).filter(|its| *its == tag && viewer.has(Right::Read, name))?;
    let name = name.to_string();
    queues.summary(&name).map(|queue| (name, MessageId::created(queue)))
}

fn hit(queue: &QueueSummary, field: &str, stored: u64, item: Option<Item>) -> SearchHit {
    let without = (0, if stored == 0 { "kept" } else { "" });
    let (id, state) = item.map_or(without, |it| (it.id, it.state.name()));
    let (queue, field, state) = (queue.name.to_string(), field.to_owned(), state.to_owned());
    SearchHit { queue, field, stored, id, state, time_ms: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn a_token_gives_its_stage_back_whatever_the_name() {
        let mut random = Random::new(1);
        for _ in 0..2_000 {
            let name = String::from_utf8_lossy(&random.mutated(b"h:1-2-3")).into_owned();
            let number = random.of_any_length(64);
            let position = (number > 9).then_some(Position { round: 1, entry: number, index: 2 });
            let stages = [
                Stage::Names(name.clone()),
                Stage::Messages(name.clone(), number),
                Stage::History(position),
            ];
            for stage in stages.into_iter().chain(Stage::read(&name)) {
                assert_eq!(Stage::read(&stage.to_string()), Some(stage));
            }
        }
    }
}
