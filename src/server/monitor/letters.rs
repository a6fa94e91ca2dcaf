//! How many dead jobs of each queue and task lie in dead-letter queues. The state has no such count, so those queues are searched.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::deaths::{Letters, Searched};
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::filter::{Death, Filter};
use crate::model::operation::work::limits::MAX_NAME;
use crate::model::operation::work::task::{TaskHash, TaskMark};
use crate::model::operation::work::{Item, OTHER_TASKS, State};
use crate::server::callers::Right;
use crate::server::runtime::{Handle, Refusal};

/// How many dead-letter queues in a row are followed.
pub(in crate::server) const DEPTH: usize = 4;
/// How many queues one turn of the event loop looks at.
const QUEUES: usize = 250;
/// How many pages of 1,000 jobs one answer searches, besides the first one of each queue.
const PAGES: usize = 200;
/// Searching a queue that changes can take one part in so many of the time.
const SHARE: u32 = 10;
/// While a queue's number of jobs stays the same, its last search counts for this long.
const UNCHANGED: Duration = Duration::from_secs(10);
/// How many counts are kept of one queue, and of all.
const COUNTS: (usize, usize) = (5_000, 20_000);

impl Watch {
    /// The dead letters of these queues, as far as the viewer may see the figures of the queues that have them.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn letters_of(
        &mut self,
        viewer: &Viewer,
        sources: &[Name],
    ) -> Result<Letters, Refusal> {
        let mut places = BTreeMap::<_, Vec<String>>::new();
        for page in sources.chunks(QUEUES) {
            let names = Vec::from_iter(page.iter().map(ToString::to_string));
            let read = move |it: &Queues| {
                Vec::from_iter(names.into_iter().map(|name| (places_of(it, &name), name)))
            };
            for (of_source, source) in self.replica.read(read).await? {
                let seen = of_source.into_iter().take_while(|it| viewer.has(Right::Figures, &it.0));
                for place in seen.filter(|(_, ready)| *ready > 0) {
                    places.entry(place).or_default().push(source.clone());
                }
            }
        }
        self.searched.retain(|_, it| Instant::now() < it.until + UNCHANGED);
        let mut kept: usize = self.searched.values().map(|it| size(&it.letters)).sum();
        let (mut all, mut pages) = (Letters::new(), PAGES);
        for ((queue, ready), sources) in places {
            let (begun, last) = (Instant::now(), self.searched.remove(&queue));
            kept -= last.as_ref().map_or(0, |it| size(&it.letters));
            let searched = match last.filter(|it| it.ready == ready || begun < it.until) {
                Some(last) => last,
                None => {
                    let before = pages;
                    let letters = search(&self.replica, &queue, &mut pages).await?;
                    // A single page is cheap, and what an operator has just done must show.
                    let share = if pages < before { SHARE } else { 0 };
                    Searched { ready, until: begun + begun.elapsed() * share, letters }
                }
            };
            for source in sources {
                for (task, count) in searched.letters.get(&source).into_iter().flatten() {
                    *all.entry(source.clone()).or_default().entry(task.clone()).or_default() +=
                        count;
                }
            }
            if kept + size(&searched.letters) <= COUNTS.1 {
                kept += size(&searched.letters);
                self.searched.insert(queue, searched);
            }
        }
        Ok(all)
    }
}

fn size(letters: &Letters) -> usize {
    1 + letters.values().map(BTreeMap::len).sum::<usize>()
}

/// A queue's dead-letter queue, that queue's own, and so on. Each comes with its number of ready jobs.
fn places_of(queues: &Queues, source: &str) -> Vec<(Name, u64)> {
    let (mut places, mut last) = (Vec::<(Name, u64)>::new(), queues.summary(source));
    while places.len() < DEPTH {
        let texts = last.and_then(|it| it.texts);
        let next = texts.as_ref().and_then(|it| it.dead_queue.as_deref());
        let next = next.filter(|name| *name != source).and_then(|name| queues.summary(name));
        let Some(next) = next.filter(|it| places.iter().all(|(name, _)| *name != it.name)) else {
            break;
        };
        places.push((next.name.clone(), next.counts[0]));
        last = Some(next);
    }
    places
}

/// Each page after the first takes one of `pages`.
async fn search(replica: &Handle, queue: &Name, pages: &mut usize) -> Result<Letters, Refusal> {
    let name = queue.clone();
    let tasks = replica.read(move |it| it.task_counts(&name)).await?.unwrap_or_default();
    let tasks: BTreeMap<_, _> =
        tasks.into_iter().map(|it| (TaskHash::of(it.task.as_bytes()), it.task)).collect();
    let filter = Arc::new(Filter {
        states: std::iter::once(State::Ready).collect(),
        death: Death { queue: Some("".into()), ..Death::default() },
        ..Filter::default()
    });
    let (mut letters, mut counts, mut after) = (Letters::new(), 0, 0);
    loop {
        let (name, filter) = (queue.clone(), Arc::clone(&filter));
        let read = move |it: &Queues| it.find_items(&name, &filter, after, false);
        let (items, next) = replica.read(read).await?.unwrap_or_default();
        for item in &items {
            let Some(source) = item.past.as_ref().and_then(|it| it.source.as_ref()) else {
                continue;
            };
            let task = task_of(item, &tasks);
            if let Some(count) = letters.get_mut(&*source.queue).and_then(|it| it.get_mut(task)) {
                *count += 1;
            } else if counts < COUNTS.0 {
                letters.entry(source.queue.to_string()).or_default().insert(task.to_owned(), 1);
                counts += 1;
            }
        }
        let Some(next) = next.filter(|_| *pages > 0) else { return Ok(letters) };
        (after, *pages) = (next, *pages - 1);
    }
}

/// A long job has only the hash of its task in memory. `tasks` are the names that its queue knows.
fn task_of<'a>(item: &'a Item, tasks: &'a BTreeMap<TaskHash, String>) -> &'a str {
    match item.content.task_mark() {
        None => "",
        Some(TaskMark::Name(name)) => {
            str::from_utf8(name).ok().filter(|it| it.len() <= MAX_NAME).unwrap_or(OTHER_TASKS)
        }
        Some(TaskMark::Hash(hash)) => tasks.get(&hash).map_or(OTHER_TASKS, String::as_str),
    }
}
