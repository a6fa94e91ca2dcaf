//! The dead items or dead letters of a queue, grouped by the patterns of their errors.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Instant;

use crate::model::operation::Name;
use crate::model::operation::work::State;
use crate::model::operation::work::filter::{Death, Filter, error_pattern};
use crate::model::operation::work::limits::{MAX_IDS, MAX_TOUCHED};
use crate::net::proto::ErrorGroup;
use crate::server::runtime::{Handle, Refusal};

/// How many items are looked at.
const MOST: usize = 200_000;
/// Up to so many are grouped for each request, so what an operator has just done to them shows.
const FEW: u64 = 500;
/// How many patterns are told apart, and how many of them an answer has.
const GROUPS: (usize, usize) = (2_000, 50);
/// A page asks again and again. Grouping can take one part in so many of the time.
const SHARE: u32 = 10;
/// How many queues' groups are kept for that.
const KEPT: usize = 8;

/// Dead letters by their source and their task.
pub(crate) type Letters = BTreeMap<String, BTreeMap<String, u64>>;

/// The last search of a dead-letter queue.
pub(super) struct Searched {
    /// How many ready jobs the queue had.
    pub(super) ready: u64,
    /// Until when it counts, even if that number changes.
    pub(super) until: Instant,
    pub(super) letters: Letters,
}

/// The largest groups first, and how many items were grouped.
pub(super) type Deaths = (Vec<ErrorGroup>, u64);

/// A queue, for its dead items. With a source, for its dead letters from there; an empty one means any.
type Subject = (Name, Option<Box<str>>);

/// The last results, and until when each counts.
#[derive(Default)]
pub(super) struct RecentDeaths(HashMap<Subject, (Instant, Deaths)>);

impl RecentDeaths {
    /// Those of a queue that has at most so many now.
    pub(super) async fn of(
        &mut self,
        replica: &Handle,
        subject: Subject,
        dead: u64,
    ) -> Result<Deaths, Refusal> {
        let begun = Instant::now();
        self.0.retain(|_, (until, _)| begun < *until);
        if let Some((_, deaths)) = self.0.get(&subject).filter(|_| dead > FEW) {
            return Ok(deaths.clone());
        }
        let deaths = group(replica, &subject).await?;
        if self.0.len() < KEPT {
            self.0.insert(subject, (begun + begun.elapsed() * SHARE, deaths.clone()));
        }
        Ok(deaths)
    }
}

async fn group(replica: &Handle, (queue, source): &Subject) -> Result<Deaths, Refusal> {
    let (mut groups, mut examined, mut after) = (BTreeMap::<_, ErrorGroup>::new(), 0, 0);
    let filter = Arc::new(Filter {
        states: std::iter::once(if source.is_some() { State::Ready } else { State::Dead })
            .collect(),
        death: Death { queue: source.clone(), ..Death::default() },
        ..Filter::default()
    });
    for _ in 0..MOST / MAX_TOUCHED {
        let (name, filter) = (queue.clone(), Arc::clone(&filter));
        let (dead, next) = replica
            .read(move |it| it.find_items(&name, &filter, after, false))
            .await?
            .unwrap_or_default();
        for item in &dead {
            let error = item.last_error.as_deref().unwrap_or_default();
            let pattern = error_pattern(error);
            if groups.len() < GROUPS.0 || groups.contains_key(&pattern) {
                let first = || ErrorGroup { error: error.to_owned(), ..ErrorGroup::default() };
                let group = groups.entry(pattern).or_insert_with(first);
                group.count += 1;
                group.ids.extend((group.ids.len() < MAX_IDS).then_some(item.id));
            }
            examined += 1;
        }
        // The backlog of an ordinary queue is not searched for dead letters.
        let Some(next) = next.filter(|_| examined > 0 || source.as_deref() != Some("")) else {
            break;
        };
        after = next;
    }
    let mut groups: Vec<_> =
        groups.into_iter().map(|(pattern, group)| ErrorGroup { pattern, ..group }).collect();
    groups.sort_by_key(|group| Reverse(group.count));
    groups.truncate(GROUPS.1);
    Ok((groups, examined))
}
