//! What other apps have declared. Their notes say so, and their schedules and subscriptions do not.

use std::collections::{BTreeMap, BTreeSet};

use super::app::App;
use super::cluster::Cluster;
use super::notes::{self, Note, Notes};
use crate::model::operation::RELEASES;
use crate::model::operation::work::limits::{MAX_SCHEDULES, MAX_SUBSCRIPTIONS};
use crate::server::api::errors::Failure;
use crate::server::callers::Right;

/// In bytes.
const MOST_READ: u64 = 16 << 20;

/// The name of an app, by a queue and a name or pattern there.
pub(super) type Owners = BTreeMap<(String, String), String>;

/// That of their running releases, or else of their last, in the queues that the caller can know of.
#[derive(Default)]
pub(super) struct Neighbours {
    pub(super) schedules: Owners,
    pub(super) subscriptions: Owners,
}

impl Neighbours {
    /// It reads the smallest notes first, and stops after [`MOST_READ`]. So no app can make the calls of the others slow.
    pub(super) async fn of(cluster: &Cluster<'_>, app: &App) -> Result<Self, Failure> {
        let (mut all, mut found, mut bytes) = (cluster.queues(RELEASES).await?, Self::default(), 0);
        let own = notes::queue_of(app);
        all.retain(|it| it.name.to_string() != own);
        all.sort_by_key(|it| it.bytes);
        for summary in all {
            bytes += summary.bytes + 100 * summary.counts.iter().sum::<u64>();
            if bytes > MOST_READ {
                break;
            }
            found.add(cluster, &Notes::read(cluster, summary.name.to_string()).await?);
        }
        Ok(found)
    }

    fn add(&mut self, cluster: &Cluster<'_>, notes: &Notes) {
        let app = notes.queue.strip_prefix(RELEASES).unwrap_or_default();
        let last = notes.stored.values().flatten().max_by_key(|it| it.id);
        let present = notes.workers.iter().chain(last.filter(|_| notes.workers.is_empty()));
        let present = BTreeSet::from_iter(present.map(|it| &it.release));
        let counts =
            |it: &&Note| present.contains(&it.release) && cluster.may(Right::Any, &it.queue);
        for note in notes.stored.values().flatten().filter(counts) {
            let entry = |name: &String| ((note.queue.clone(), name.clone()), app.to_owned());
            let room = MAX_SCHEDULES.saturating_sub(self.schedules.len());
            self.schedules.extend(note.schedules.iter().take(room).map(entry));
            let room = MAX_SUBSCRIPTIONS.saturating_sub(self.subscriptions.len());
            self.subscriptions.extend(note.patterns.iter().take(room).map(entry));
        }
    }
}

/// The app that has this name or pattern in a queue.
pub(super) fn owner<'a>(owners: &'a Owners, queue: &str, name: &str) -> Option<&'a String> {
    owners.get(&(queue.to_owned(), name.to_owned()))
}
