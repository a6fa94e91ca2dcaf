//! The effects of steps, as a payment provider has them. A charge is idempotent until it is refunded.

use std::collections::{BTreeMap, BTreeSet};

use crate::story::Path;

/// A job's part in its flow: the number of the flow's first job, and then a call and an index for each spawn on the way down.
/// A parent that starts again has new children in the same places.
pub(super) type Place = Vec<usize>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Entry {
    /// Its step is not saved, so it can repeat.
    Charged,
    Saved,
    Refunded,
    /// It was refunded, and the operator answers for that.
    Excused,
}

#[derive(Default)]
pub(super) struct Books {
    /// By a job's place and the call of its step.
    entries: BTreeMap<(Place, usize), Entry>,
    /// The places of the children that the operator has ended.
    cancelled: BTreeSet<Place>,
}

impl Books {
    /// Gives false if that repeats a saved step which still stands.
    pub(super) fn charge(&mut self, place: &Place, call: usize) -> bool {
        let before = self.entries.insert((place.clone(), call), Entry::Charged);
        Path::RepeatsUndoneStep.reach_if(before == Some(Entry::Refunded));
        before != Some(Entry::Saved)
    }

    pub(super) fn save(&mut self, place: &Place, call: usize) {
        let entry = self.entries.get_mut(&(place.clone(), call));
        entry.into_iter().filter(|it| **it == Entry::Charged).for_each(|it| *it = Entry::Saved);
    }

    pub(super) fn has_refund(&self, place: &Place) -> bool {
        self.entries.iter().any(|((its, _), entry)| its == place && *entry == Entry::Refunded)
    }

    pub(super) fn refund_own(&mut self, place: &Place, is_excused: bool) {
        self.refund(|its| its == place, is_excused);
    }

    /// The same with all below it.
    pub(super) fn refund_all(&mut self, place: &Place, is_excused: bool) {
        self.refund(|its| its.starts_with(place), is_excused);
    }

    fn refund(&mut self, is_meant: impl Fn(&Place) -> bool, is_excused: bool) {
        let entries = self.entries.iter_mut().filter(|((place, _), _)| is_meant(place));
        for (_, entry) in entries.filter(|(_, it)| matches!(it, Entry::Charged | Entry::Saved)) {
            *entry = if is_excused { Entry::Excused } else { Entry::Refunded };
        }
    }

    /// The operator has chosen to go on after what was undone so far, here and below.
    pub(super) fn excuse_resume(&mut self, place: &Place) {
        Path::ResumesByChoice.reach_if(self.turn(place, Entry::Refunded, Entry::Excused));
    }

    /// The operator has chosen to repeat all that was saved or cancelled so far, here and below.
    pub(super) fn excuse_restart(&mut self, place: &Place) {
        Path::RestartsByChoice.reach_if(self.turn(place, Entry::Saved, Entry::Charged));
        self.allow_all(place);
    }

    /// Gives whether it has changed any entry.
    fn turn(&mut self, place: &Place, from: Entry, to: Entry) -> bool {
        let entries = self.entries.iter_mut();
        let entries = entries.filter(|((its, _), entry)| its.starts_with(place) && **entry == from);
        entries.fold(false, |_, (_, entry)| std::mem::replace(entry, to) == from)
    }

    /// The entries in a place and below it belong to the flow of this job from now on.
    pub(super) fn move_all(&mut self, place: &Place, job: usize) {
        let moved = |its: Place| match its.strip_prefix(&place[..]) {
            Some(rest) => [&[job], rest].concat(),
            None => its,
        };
        let entries = std::mem::take(&mut self.entries).into_iter();
        self.entries = entries.map(|((its, call), it)| ((moved(its), call), it)).collect();
    }

    pub(super) fn cancel(&mut self, place: &Place) {
        self.cancelled.insert(place.clone());
    }

    pub(super) fn is_cancelled(&self, place: &Place) -> bool {
        self.cancelled.contains(place)
    }

    /// A job can run in this place again.
    pub(super) fn allow(&mut self, place: &Place) {
        self.cancelled.remove(place);
    }

    /// The same with all below it.
    pub(super) fn allow_all(&mut self, place: &Place) {
        self.cancelled.retain(|its| !its.starts_with(place));
    }
}
