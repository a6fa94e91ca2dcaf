//! An exported job with `replace` must not replace one that was sent since. But it must replace an older version from its own input.

use std::collections::{BTreeMap, BTreeSet};

use tokio::task::JoinSet;
use twox_hash::XxHash3_64;

use super::entry::Entry;
use crate::client::{CallError, Client};
use crate::net::proto::NewItem;

/// How many keys are remembered. Beyond that, a newer version is skipped and named.
const MOST: usize = 1_000_000;

/// The hash of the content by that of the key, for the jobs so far that can have a newer version beside them.
#[derive(Default)]
pub(super) struct Versions(BTreeMap<u64, u64>);

impl Versions {
    pub(super) fn note(&mut self, entry: &Entry) {
        let item = &entry.item;
        if item.replace && (entry.has_begun || entry.is_dead) && self.0.len() < MOST {
            self.0.insert(key_hash(item), hash(&item.body, &item.headers));
        }
    }

    /// Of the exported jobs with `replace`, the hashes of the keys that jobs from elsewhere hold.
    pub(super) async fn taken_keys(
        &self,
        client: &Client,
        queue: &str,
        batch: &[Entry],
    ) -> Result<BTreeSet<u64>, CallError> {
        let mut asked = JoinSet::new();
        for entry in batch.iter().filter(|entry| entry.origin.is_some() && entry.item.replace) {
            let (client, queue, key) = (client.clone(), queue.to_owned(), entry.item.key.clone());
            let (scope, hashed) = (entry.item.key_scope.clone(), key_hash(&entry.item));
            let older = self.0.get(&hashed).copied();
            asked.spawn(async move {
                match is_taken(&client, &queue, (&key, &scope), older).await {
                    Err(error)
                        if ["QUEUE_NOT_FOUND", "ITEM_NOT_FOUND"].contains(&error.reason()) =>
                    {
                        Ok(None)
                    }
                    told => told.map(|is_taken| is_taken.then_some(hashed)),
                }
            });
        }
        asked.join_all().await.into_iter().filter_map(Result::transpose).collect()
    }
}

async fn is_taken(
    client: &Client,
    queue: &str,
    (key, scope): (&str, &str),
    older: Option<u64>,
) -> Result<bool, CallError> {
    let told = client.get_key(queue, key, scope).await?.answer;
    let Some(id) = told.holder.filter(|_| older.is_some()) else { return Ok(told.is_taken) };
    let holder = client.get_job(queue, id).await?.answer;
    Ok(Some(hash(&holder.body, &holder.headers)) != older)
}

/// The hash of a job's key in its scope.
pub(super) fn key_hash(item: &NewItem) -> u64 {
    XxHash3_64::oneshot_with_seed(
        XxHash3_64::oneshot(item.key_scope.as_bytes()),
        item.key.as_bytes(),
    )
}

fn hash<'a>(body: &[u8], headers: impl IntoIterator<Item = (&'a String, &'a String)>) -> u64 {
    let headers = serde_json::to_vec(&BTreeMap::from_iter(headers)).unwrap_or_default();
    XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot(&headers), body)
}
