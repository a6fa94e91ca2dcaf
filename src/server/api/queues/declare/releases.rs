//! The rules of rolling deploys. Every call applies them to the same notes, so none needs a lock.

use std::collections::{BTreeMap, BTreeSet};

use super::app::App;
use super::notes::{self, Note, Notes};
use crate::server::api::queues::times::now;

/// After this silence a worker counts as gone, in milliseconds.
const SILENCE: u64 = 60_000;
/// For how long a call is taken to go on storing after its note, in milliseconds.
const IN_FLIGHT: u64 = 5_000;
/// How many releases are remembered that neither run nor have left anything.
const REMEMBERED: usize = 100;

/// The releases of an app, as one worker sees them.
pub(super) struct Releases<'a> {
    app: &'a App,
    pub(super) notes: &'a Notes,
    /// Each release's note.
    known: BTreeMap<&'a str, &'a Note>,
    workers: Vec<&'a Note>,
    running: BTreeSet<&'a str>,
    /// For each queue, the newest running release that claims it.
    owners: BTreeMap<&'a str, &'a str>,
}

impl<'a> Releases<'a> {
    /// Silence counts up to `until`, the time of this worker's last note. So an outage makes no other worker look silent.
    pub(super) fn new(app: &'a App, notes: &'a Notes, until: u64) -> Self {
        let known = BTreeMap::from_iter(notes.releases.iter().map(|it| (&*it.release, it)));
        let workers = Vec::from_iter(notes.workers.iter().filter(|it| it.time + SILENCE >= until));
        let mut running = BTreeSet::from_iter(workers.iter().map(|it| &*it.release));
        running.insert(&app.release);
        let ranked = notes.releases.iter().filter(|it| running.contains(&*it.release));
        let ranked = ranked.map(|it| (&it.release, &it.queues));
        // Without room for its note, this release is still the newest.
        let unnoted = (!known.contains_key(&*app.release)).then_some((&app.release, &app.claims));
        let mut owners = BTreeMap::new();
        for (release, queues) in ranked.chain(unnoted) {
            owners.extend(queues.iter().map(|queue| (&**queue, &**release)));
        }
        Self { app, notes, known, workers, running, owners }
    }

    pub(super) fn owns(&self, queue: &str) -> bool {
        self.owners.get(queue) == Some(&&*self.app.release)
    }

    fn runs(&self, release: &str) -> bool {
        self.running.contains(release)
    }

    /// Whether a release has a note of the queue, and none has a later one.
    pub(super) fn was_last_in(&self, release: &str, queue: &str) -> bool {
        notes::of(&self.notes.stored, queue).last().is_some_and(|it| it.release == release)
    }

    /// What other releases have stored in a queue.
    pub(super) fn others_in(&self, queue: &str) -> impl Iterator<Item = &'a Note> {
        let own = &self.app.release;
        notes::of(&self.notes.stored, queue).iter().filter(move |it| it.release != *own)
    }

    /// The queues in which this release removes what others have stored: its own, and those that its earlier ones have left.
    pub(super) fn to_clean(&self) -> impl Iterator<Item = &'a str> {
        let is_left = |queue: &str| {
            !self.owners.contains_key(queue) && self.others_in(queue).all(|it| self.is_kin(it))
        };
        let noted = self.notes.stored.keys().map(String::as_str);
        noted.filter(move |it| self.owns(it) || self.others_in(it).next().is_some() && is_left(it))
    }

    /// Whether another release has yet to store one of this one's queues. A task can have moved there.
    pub(super) fn is_early(&self) -> bool {
        self.app.claims.iter().any(|queue| {
            let owner = self.owners.get(&**queue).filter(|_| !self.owns(queue));
            owner.is_some_and(|owner| !self.was_last_in(owner, queue))
        })
    }

    /// Whether a running release has just written this note. Its operations can still arrive.
    pub(super) fn is_fresh(&self, note: &Note) -> bool {
        self.runs(&note.release) && note.time + IN_FLIGHT > now()
    }

    /// Whether another release has such a note of the queue.
    pub(super) fn is_contested(&self, queue: &str) -> bool {
        self.others_in(queue).any(|it| self.is_fresh(it))
    }

    /// The patterns of another release's note that this one lacks, and that must stay for now.
    ///
    /// An event that no queue gets is lost for good. So a topic stays while its publishers can use an old name, and while a
    /// newer release may only be restarting. Neither holds once its subscriber has moved, which would get each event twice.
    pub(super) fn staying(&self, note: &'a Note) -> BTreeSet<&'a str> {
        let own = BTreeSet::from_iter(self.app.wanted(&note.queue).patterns());
        let mut lost = BTreeSet::from_iter(note.patterns.iter().map(String::as_str));
        lost.retain(|pattern| !covers(&own, pattern));
        let is_renamed = || {
            own.iter().any(|it| !note.patterns.contains(*it)) && self.has_same_code_running(note)
        };
        if lost.is_empty() || !is_renamed() && !self.may_be_restarting(note) {
            return BTreeSet::new();
        }
        let gained = self.gained_since(&note.release);
        lost.retain(|pattern| !covers(&gained, pattern));
        lost
    }

    /// By queue, the patterns of this release that its owner would let [stay](Self::staying) as old names.
    pub(super) fn renamed_by_newer(&self) -> Vec<(&'a str, BTreeSet<&'a str>)> {
        let (mut gained, mut found) = (BTreeSet::new(), Vec::new());
        for (queue, owner) in self.owners.iter().filter(|(it, _)| !self.owns(it)) {
            let Some(note) = self.others_in(queue).find(|it| it.release == *owner) else {
                continue;
            };
            let mut own = BTreeSet::from_iter(self.app.wanted(queue).patterns());
            let theirs = BTreeSet::from_iter(note.patterns.iter().map(String::as_str));
            let added = &theirs - &own;
            own.retain(|it| {
                !added.is_empty() && self.app.claims.contains(*queue) && !covers(&theirs, it)
            });
            gained.extend(added);
            found.push((*queue, own));
        }
        found.iter_mut().for_each(|(_, own)| own.retain(|it| !covers(&gained, it)));
        found.retain(|(_, own)| !own.is_empty());
        found
    }

    /// The notes that no rule needs any more: of silent workers, and of the oldest releases.
    pub(super) fn outdated(&self) -> Vec<u64> {
        let living = BTreeSet::from_iter(self.workers.iter().map(|it| it.id));
        let silent = self.notes.workers.iter().filter(|it| !living.contains(&it.id));
        let stored =
            BTreeSet::from_iter(self.notes.stored.values().flatten().map(|it| &it.release));
        let is_past = |it: &&Note| !self.runs(&it.release) && !stored.contains(&it.release);
        let forgotten = self.notes.releases.iter().rev().filter(is_past).skip(REMEMBERED);
        silent.chain(forgotten).map(|it| it.id).collect()
    }

    /// A release in another language, or with no queue of this one, can be another program with the same name.
    fn is_kin(&self, Note { release, .. }: &Note) -> bool {
        let claims = self.known.get(&**release).map(|it| &it.queues);
        // The ids of 0.5.0 name no language.
        (release.starts_with(&self.app.language) || !release.contains('-'))
            && claims.is_some_and(|it| !it.is_disjoint(&self.app.claims))
    }

    /// Of workers that are split by queue, only the newest kind has notes of what they all declare.
    fn has_same_code_running(&self, note: &Note) -> bool {
        let code = self.code_of(&note.release);
        let mut others = self.running.iter().filter(|it| **it != self.app.release);
        others.any(|it| *it == note.release || code.is_some() && self.code_of(it) == code)
    }

    /// Whether the note is of a newer release, and neither its queue nor all of this code's tasks have workers.
    fn may_be_restarting(&self, note: &Note) -> bool {
        let rank = |release: &str| self.known.get(release).map(|it| it.id);
        let served = self.workers.iter().flat_map(|it| self.served_by(it)).chain(&self.app.serves);
        let served = BTreeSet::from_iter(served);
        rank(&note.release) > rank(&self.app.release)
            && !served.contains(&note.queue)
            && self.app.tasks.values().any(|it| !it.only_sent && !served.contains(&it.queue))
    }

    /// The patterns that this release has in a queue where another one has not.
    fn gained_since(&self, release: &str) -> BTreeSet<&'a str> {
        let claims = self.known.get(release).map(|it| &it.queues);
        let mut gained = BTreeSet::new();
        for (queue, wanted) in &self.app.queues {
            let note = self.others_in(queue).find(|it| it.release == release);
            // Without its note, the release has had nothing that must stay there.
            let has = |pattern: &str| match note {
                Some(note) => note.patterns.contains(pattern),
                None => claims.is_some_and(|it| it.contains(queue)),
            };
            gained.extend(wanted.patterns().filter(|it| !has(it)));
        }
        gained
    }

    fn code_of(&self, release: &str) -> Option<&'a String> {
        self.known.get(release).map(|it| &it.code).filter(|it| !it.is_empty())
    }

    /// The note of a worker of 0.5.0 names no queues.
    fn served_by(&self, worker: &'a Note) -> impl Iterator<Item = &'a String> {
        let claims = self.known.get(&*worker.release).filter(|_| worker.queues.is_empty());
        worker.queues.iter().chain(claims.into_iter().flat_map(|it| &it.queues))
    }
}

/// Whether some of these patterns takes all events of another.
pub(super) fn covers(patterns: &BTreeSet<&str>, other: &str) -> bool {
    let name = other.trim_end_matches('*');
    let mut ends = (0..=name.len()).filter(|end| name.is_char_boundary(*end));
    patterns.contains(other) || ends.any(|end| patterns.contains(&*format!("{}*", &name[..end])))
}

/// Whether some of these patterns takes any event of another.
pub(super) fn overlaps(patterns: &BTreeSet<&str>, other: &str) -> bool {
    let is_within = |start| patterns.range(start..).next().is_some_and(|it| it.starts_with(start));
    covers(patterns, other) || other.strip_suffix('*').is_some_and(is_within)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::work::TopicPattern;

    #[test]
    fn patterns_cover_and_overlap_as_their_topics_say() {
        let topics = ["a", "aé", "aéb", "ab", "abb", "b", "ba", "c"];
        let patterns = ["*", "a", "a*", "aé", "aé*", "ab", "ab*", "b", "b*"];
        let matched = |it| topics.map(|topic| TopicPattern::new(it).unwrap().matches(topic));
        for (one, other) in patterns.into_iter().flat_map(|one| patterns.map(|other| (one, other)))
        {
            let both = Vec::from_iter(matched(one).into_iter().zip(matched(other)));
            assert_eq!(
                covers(&[one].into(), other),
                !both.contains(&(false, true)),
                "{one} {other}"
            );
            assert_eq!(
                overlaps(&[one].into(), other),
                both.contains(&(true, true)),
                "{one} {other}"
            );
        }
    }
}
