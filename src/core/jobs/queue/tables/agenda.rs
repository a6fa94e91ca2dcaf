//! The jobs that may be able to go on in their life cycle. It is part of the state, so a cascade finishes without its caller.

use crate::core::jobs::packed::Table;
use crate::core::jobs::queue::digest::Digest;
use crate::model::operation::work::Link;

/// No job is in either table twice.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Agenda {
    /// Each job to look at, and whether a walk through its children must begin.
    looks: Table<Link, bool>,
    /// The walks that have begun, with the last child that each has passed. The id 0 stands for all parents of a deleted queue.
    walks: Table<Link, Link>,
}

/// One entry, as a snapshot has it.
#[derive(Clone, Copy)]
pub(in crate::core::jobs::queue) enum Entry {
    Look(bool),
    Walk(Link),
}

impl Agenda {
    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.looks.is_empty() && self.walks.is_empty()
    }

    pub(in crate::core::jobs::queue) fn has_looks(&self) -> bool {
        !self.looks.is_empty()
    }

    pub(in crate::core::jobs::queue) fn look_at(&mut self, job: Link) {
        self.looks.update(&job, |walks| walks.or(Some(false)));
    }

    /// The job's children must follow what has become of it. An earlier walk begins again.
    pub(in crate::core::jobs::queue) fn begin_walk(&mut self, job: Link) {
        self.walks.remove(&job);
        self.looks.insert(&job, &true);
    }

    pub(in crate::core::jobs::queue) fn pause_walk(&mut self, job: Link, after: Link) {
        self.walks.insert(&job, &after);
    }

    pub(in crate::core::jobs::queue) fn is_walking(&self, job: Link) -> bool {
        self.looks.get(&job) == Some(true) || self.walks.get(&job).is_some()
    }

    pub(in crate::core::jobs::queue) fn take_look(&mut self) -> Option<(Link, bool)> {
        self.looks.first().filter(|(job, _)| self.looks.remove(job))
    }

    pub(in crate::core::jobs::queue) fn take_walk(&mut self) -> Option<(Link, Link)> {
        self.walks.first().filter(|(job, _)| self.walks.remove(job))
    }

    pub(in crate::core::jobs::queue) fn entries(&self) -> impl Iterator<Item = (Link, Entry)> {
        let looks = self.looks.iter().map(|(job, walks)| (job, Entry::Look(walks)));
        looks.chain(self.walks.iter().map(|(job, after)| (job, Entry::Walk(after))))
    }

    /// Adds an entry of a snapshot. False if it is there already.
    pub(in crate::core::jobs::queue) fn restore(&mut self, job: Link, entry: Entry) -> bool {
        match entry {
            Entry::Look(walks) => self.looks.insert(&job, &walks),
            Entry::Walk(after) => self.walks.insert(&job, &after),
        }
    }

    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for (job, entry) in self.entries() {
            let rest = match entry {
                Entry::Look(walks) => [u64::MAX, walks.into()],
                Entry::Walk(after) => [after.queue.cast_unsigned(), after.id],
            };
            [job.queue.cast_unsigned(), job.id]
                .into_iter()
                .chain(rest)
                .for_each(|word| digest.add(word));
        }
    }
}
