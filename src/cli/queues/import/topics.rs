//! The topics that the replicas have refused. `--events` decides what becomes of their events.

use std::collections::BTreeSet;

use super::entry::Entry;
use crate::client::{CallError, Outcome};

/// Each refusal costs a call. After so many, no further topic is tried.
const MOST: usize = 100;

#[derive(Default)]
pub(super) struct Refused {
    topics: BTreeSet<String>,
    all: bool,
}

impl Refused {
    /// The topic with which a job is sent.
    pub(super) fn topic_of<'e>(&self, entry: &'e Entry) -> Option<&'e str> {
        entry.topic.as_deref().filter(|topic| !self.all && !self.topics.contains(*topic))
    }

    /// Whether it is an event that cannot keep its topic.
    pub(super) fn has(&self, entry: &Entry) -> bool {
        entry.topic.is_some() && self.topic_of(entry).is_none()
    }

    /// Says whether the error refuses a further topic, so that the jobs can be sent again without it.
    pub(super) fn note(&mut self, error: &CallError) -> bool {
        if self.all || error.outcome() != Outcome::NotExecuted {
            return false;
        }
        let is_new = error.metadata().get("topic").is_some_and(|it| self.topics.insert(it.clone()));
        self.all = self.topics.len() > MOST;
        is_new || self.all
    }
}
