//! The dead items of a queue, grouped by the patterns of their errors.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Instant;

use crate::model::operation::Name;
use crate::model::operation::work::filter::error_pattern;
use crate::model::operation::work::limits::MAX_IDS;
use crate::net::proto::ErrorGroup;
use crate::server::runtime::{Handle, Refusal};

/// How many dead items are grouped: in one turn of the event loop, and in all.
const DEAD: (usize, usize) = (500, 200_000);
/// How many patterns are told apart, and how many of them an answer has.
const GROUPS: (usize, usize) = (2_000, 50);
/// A page asks again and again. Grouping can take one part in so many of the time.
const SHARE: u32 = 10;
/// How many queues' groups are kept for that.
const KEPT: usize = 8;

/// The largest groups first, and how many items were looked at.
pub(super) type Deaths = (Vec<ErrorGroup>, u64);

/// The last results, and until when each counts.
#[derive(Default)]
pub(super) struct RecentDeaths(BTreeMap<Name, (Instant, Deaths)>);

impl RecentDeaths {
    /// Those of a queue that has so many dead items now.
    pub(super) async fn of(
        &mut self,
        replica: &Handle,
        queue: &Name,
        dead: u64,
    ) -> Result<Deaths, Refusal> {
        let begun = Instant::now();
        self.0.retain(|_, (until, _)| begun < *until);
        // A few are grouped at once, so what an operator has just done to them shows.
        if let Some((_, deaths)) = self.0.get(queue).filter(|_| dead > DEAD.0 as u64) {
            return Ok(deaths.clone());
        }
        let deaths = group(replica, queue).await?;
        if self.0.len() < KEPT {
            self.0.insert(queue.clone(), (begun + begun.elapsed() * SHARE, deaths.clone()));
        }
        Ok(deaths)
    }
}

async fn group(replica: &Handle, queue: &Name) -> Result<Deaths, Refusal> {
    let (mut groups, mut examined, mut after) = (BTreeMap::<_, ErrorGroup>::new(), 0, 0);
    for _ in 0..DEAD.1 / DEAD.0 {
        let name = queue.clone();
        let dead = replica.read(move |it| it.dead_after(&name, after, DEAD.0)).await?;
        for (id, error) in &dead {
            let pattern = error_pattern(error);
            if groups.len() < GROUPS.0 || groups.contains_key(&pattern) {
                let first = || ErrorGroup { error: error.to_string(), ..ErrorGroup::default() };
                let group = groups.entry(pattern).or_insert_with(first);
                group.count += 1;
                group.ids.extend((group.ids.len() < MAX_IDS).then_some(id));
            }
            (examined, after) = (examined + 1, *id);
        }
        if dead.len() < DEAD.0 {
            break;
        }
    }
    let mut groups: Vec<_> =
        groups.into_iter().map(|(pattern, group)| ErrorGroup { pattern, ..group }).collect();
    groups.sort_by_key(|group| Reverse(group.count));
    groups.truncate(GROUPS.1);
    Ok((groups, examined))
}
