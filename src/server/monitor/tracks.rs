//! The queues that have a history, counters and events. If there are more than a thousand, it is the busiest ones of each prefix.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::bursts::Bursts;
use super::events::Events;
use super::history::{History, Point, wall_clock};
use super::pace::Pace;
use super::traffic::{Flow, Traffic};
use crate::core::jobs::queue::{Activity, ItemEvents, QueueFacts, in_turns};
use crate::model::operation::Name;
use crate::model::operation::work::State;

/// How many queues have a track.
pub(super) const MOST_TRACKS: usize = 1_000;
/// What a step leaves of a queue's weight: it halves in about 6 minutes.
const DECAY: f64 = 0.98;
/// A queue with less weight is idle. After a single job, that takes about 20 minutes.
const IDLE: f64 = 0.1;

/// Why a queue's ready items do not move.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Obstacle {
    Paused,
    NoWorker,
    /// They wait for an operator, not for a worker.
    DeadLetters,
    WorkersBusy,
    /// Its finished jobs wait for space for their follow-ups.
    NextQueueFull,
    MaxLeased,
    Rate,
    RatePerGroup,
    Groups,
}

#[derive(Default)]
pub(super) struct Tracks(BTreeMap<Name, Track>);

/// What is kept of one queue.
#[derive(Default)]
pub(super) struct Track {
    pub history: History,
    /// Since the track began.
    pub total: ItemEvents,
    /// When a worker last asked for items, or finished one.
    pub asked: Option<Instant>,
    /// Only if it has a rate.
    pub pace: Option<Pace>,
    /// How much traffic it had lately.
    weight: f64,
    /// What the events have said so far.
    is_paused: bool,
    has_no_worker: bool,
    died: Bursts,
    leases_ended: Bursts,
    unread_signals: Bursts,
}

/// Queues with their weights, by their claim to a place: prefixes take turns, each with its busiest queue. Idle queues come last.
fn by_claim(mut queues: Vec<(f64, &Name)>) -> impl Iterator<Item = &Name> {
    queues.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    let idle = queues.split_off(queues.partition_point(|(weight, _)| *weight >= IDLE));
    let ordered = [queues, idle].map(|queues| in_turns(queues, |(_, name)| name.prefix()));
    ordered.into_iter().flatten().map(|(_, name)| name)
}

impl Tracks {
    pub(super) fn get(&self, name: &Name) -> Option<&Track> {
        self.0.get(name)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&Name, &Track)> {
        self.0.iter()
    }

    pub(super) fn names(&self) -> Vec<Name> {
        self.0.keys().cloned().collect()
    }

    /// Up to `most` of the queues that are `wanted`: the busiest of each prefix.
    pub(super) fn busiest(
        &self,
        most: usize,
        wanted: impl Fn(&Name) -> bool,
    ) -> Vec<(&Name, &Track)> {
        let tracks = self.all().filter(|(name, _)| wanted(name));
        let names = by_claim(tracks.map(|(name, track)| (track.weight, name)).collect());
        names.take(most).filter_map(|name| self.0.get_key_value(name)).collect()
    }

    pub(super) fn add(&mut self, activity: &Activity, now: Instant) {
        let time = wall_clock();
        for (name, events) in &activity.queues {
            if self.0.len() < MOST_TRACKS || self.0.contains_key(name) {
                let track = self.0.entry(name.clone()).or_default();
                track.total.add(*events);
                track.weight += Flow::from(events).volume().max(1) as f64;
                track.died.add(events.died, time);
                track.leases_ended.add(events.leases_ended, time);
                track.unread_signals.add(events.unread_signals, time);
                track.asked = (events.done > 0).then_some(now).or(track.asked);
            }
        }
        for (name, count) in &activity.begun {
            if let Some(track) = self.0.get_mut(name) {
                track.pace.get_or_insert_default().begin(*count);
            }
        }
        for (name, _) in &activity.asks {
            if let Some(track) = self.0.get_mut(name) {
                track.asked = Some(now);
            }
        }
    }

    /// The queues that have a rate, and their paces.
    pub(super) fn paces(&mut self) -> impl Iterator<Item = (&Name, &mut Pace)> {
        self.0.iter_mut().filter_map(|(name, track)| Some((name, track.pace.as_mut()?)))
    }

    /// Gives the tracks of quiet queues to those that had more traffic in this step alone, or whose prefixes have fewer.
    pub(super) fn admit_busiest(&mut self, traffic: &Traffic) {
        let others = traffic.active().filter(|(name, _)| !self.0.contains_key(name));
        let others: Vec<_> = others.map(|(name, flow)| (flow.volume() as f64, name)).collect();
        if others.is_empty() {
            return;
        }
        let mut before = std::mem::take(&mut self.0);
        let weights: Vec<_> =
            before.iter().rev().map(|(name, it)| (it.weight, name.clone())).collect();
        let known = weights.iter().map(|(weight, name)| (*weight, name));
        for name in by_claim(known.chain(others).collect()).take(MOST_TRACKS) {
            let new =
                || Track { weight: traffic.of(Some(name)).volume() as f64, ..Track::default() };
            self.0.insert(name.clone(), before.remove(name).unwrap_or_else(new));
        }
    }

    /// Adds a value to the history of each of these queues. All other tracks end.
    pub(super) fn end_step(
        &mut self,
        queues: &[(Option<Obstacle>, QueueFacts)],
        traffic: &Traffic,
        lasted: Duration,
        events: &mut Events,
    ) {
        let mut before = std::mem::take(&mut self.0);
        for (obstacle, facts) in queues {
            let (name, ready) = (&facts.summary.name, facts.summary.count(State::Ready));
            let mut track = before.remove(name).unwrap_or_default();
            let flow = traffic.of_last_step(Some(name));
            track.pace =
                facts.summary.settings.has_rate().then(|| track.pace.take().unwrap_or_default());
            track.tell(facts, *obstacle, events);
            track.history.add(Point::new(ready, flow, lasted));
            // A backlog that stands still is worth a history too.
            track.weight = DECAY * track.weight + ready.min(1) as f64;
            self.0.insert(name.clone(), track);
        }
    }
}

impl Track {
    fn tell(&mut self, facts: &QueueFacts, obstacle: Option<Obstacle>, events: &mut Events) {
        let mut tell = |kind, text: &str| events.of_queue(&facts.summary.name, kind, text);
        let is_paused = facts.summary.settings.paused;
        match (std::mem::replace(&mut self.is_paused, is_paused), is_paused) {
            (false, true) => tell("paused", "it is paused"),
            (true, false) => tell("resumed", "it is no longer paused"),
            _ => {}
        }
        let was_asked = self.asked.is_some_and(|asked| asked.elapsed() < Duration::from_secs(10));
        match (self.has_no_worker, obstacle == Some(Obstacle::NoWorker)) {
            (false, true) => {
                self.has_no_worker = true;
                tell("no_worker", "jobs wait, and no worker asks for them");
            }
            (true, false) if was_asked => {
                self.has_no_worker = false;
                tell("workers_back", "workers ask for jobs again");
            }
            _ => {}
        }
        let name = &facts.summary.name;
        if let Some((time, count)) = self.died.end_step() {
            let jobs = if count == 1 { "job" } else { "jobs" };
            events.since(name, "items_died", time, &format!("{count} {jobs} became dead"));
        }
        if let Some((time, count)) = self.leases_ended.end_step() {
            let text = match count {
                1 => "1 lease ended: its worker died, hung or was too slow".to_owned(),
                _ => format!("{count} leases ended: workers died, hung or were too slow"),
            };
            events.since(name, "leases_ended", time, &text);
        }
        if let Some((time, count)) = self.unread_signals.end_step() {
            let text = match count {
                1 => "1 signal was dropped: its job finished without reading it".to_owned(),
                _ => format!("{count} signals were dropped: jobs finished without reading them"),
            };
            events.since(name, "signals_unread", time, &text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_queue_takes_the_track_of_a_quiet_one() {
        let now = Instant::now();
        let (mut tracks, mut traffic) = (Tracks::default(), Traffic::new(now));
        let pushes =
            |n| ItemEvents { pushed: if n == 3_000 { 50 } else { 2 }, ..Default::default() };
        let queues = (1..=3_000).map(|n| (Name::Label(n), pushes(n))).collect();
        let activity = Activity { queues, ..Activity::default() };
        tracks.add(&activity, now);
        traffic.add(&activity);
        tracks.admit_busiest(&traffic);
        let expected: Vec<_> = (2..=1_000).chain([3_000]).map(Name::Label).collect();
        assert_eq!(tracks.names(), expected);
    }

    #[test]
    fn a_prefix_with_countless_busy_queues_leaves_rates_and_counters_to_another() {
        let (now, small) = (Instant::now(), Name::from("small.mail"));
        let (mut tracks, mut traffic) = (Tracks::default(), Traffic::new(now));
        let pushes = |pushed| ItemEvents { pushed, ..Default::default() };
        let large = (0..12_000).map(|n| (Name::from(&*format!("large.{n}")), pushes(50)));
        let queues = large.chain([(small.clone(), pushes(1))]).collect();
        let activity = Activity { queues, ..Activity::default() };
        tracks.add(&activity, now);
        traffic.add(&activity);
        tracks.admit_busiest(&traffic);
        assert_eq!((traffic.of(Some(&small)).pushed, tracks.names().len()), (1, MOST_TRACKS));
        assert!(tracks.busiest(2, |_| true).iter().any(|(name, _)| **name == small));
    }
}
