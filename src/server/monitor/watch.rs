//! The tables of a monitor, and how they follow the replica.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use super::askers::Askers;
use super::deaths::{RecentDeaths, Searched};
use super::events::Events;
use super::grace::Grace;
use super::history::{History, Point, Slowest};
use super::last_hour::FreshDeaths;
use super::replicas::Replicas;
use super::tracks::{MOST_TRACKS, Tracks};
use super::traffic::Traffic;
use super::viewer::Viewer;
use crate::core::jobs::queue::{ItemEvents, LONGEST, Queues};
use crate::model::operation::Name;
use crate::server::callers::Right;
use crate::server::runtime::{Handle, Readiness, Refusal};

/// For how many queues one turn of the event loop finds the demand. Each can have to look at 1,000 groups.
const DEMANDS: usize = 20;

/// What a monitor knows.
pub(crate) struct Watch {
    pub(super) replica: Handle,
    pub(super) cluster: String,
    /// Since when the replica has served; none while it does not.
    pub(super) serves_since: Option<Instant>,
    pub(super) traffic: Traffic,
    pub(super) askers: Askers,
    pub(super) grace: Grace,
    /// Of all queues together.
    pub(super) history: History,
    pub(super) tracks: Tracks,
    pub(super) fresh_deaths: FreshDeaths,
    pub(super) replicas: Replicas,
    pub(super) events: Events,
    pub(super) deaths: RecentDeaths,
    pub(super) searched: HashMap<Name, Searched>,
    /// The queues that lead by some measure, and until when that counts.
    pub(super) leaders: Option<(Vec<Name>, Instant)>,
    slowest: Slowest,
    /// When the paces got their last sample.
    sampled: Instant,
    /// The seconds between two values of a history, and how many of them have begun.
    step: u32,
    seconds: u32,
}

impl Watch {
    pub(super) fn new(replica: Handle, slowest: Slowest, cluster: String, step: u32) -> Self {
        Self {
            replica,
            cluster,
            serves_since: None,
            traffic: Traffic::new(Instant::now()),
            askers: Askers::default(),
            grace: Grace::default(),
            history: History::default(),
            tracks: Tracks::default(),
            fresh_deaths: FreshDeaths::default(),
            replicas: Replicas::default(),
            events: Events::default(),
            deaths: RecentDeaths::default(),
            searched: HashMap::new(),
            leaders: None,
            slowest,
            sampled: Instant::now(),
            step,
            seconds: 0,
        }
    }

    /// The time between two values of a history.
    pub(super) fn step(&self) -> Duration {
        Duration::from_secs(self.step.into())
    }

    /// What happened to the items of the viewer's busiest queues, at most [`LONGEST`], since each has had a history.
    pub(crate) fn counters(&self, viewer: &Viewer) -> Vec<(Name, ItemEvents)> {
        let busiest = self.tracks.busiest(LONGEST, |name| viewer.has(Right::Figures, name));
        busiest.into_iter().map(|(name, track)| (name.clone(), track.total)).collect()
    }

    /// How many jobs of each queue could be running at once.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn demands(&self, queues: &[Name]) -> Result<Vec<u64>, Refusal> {
        let attempt = |name: &Name| Some(self.tracks.get(name)?.pace.as_ref()?.attempt());
        let mut demands = Vec::new();
        for page in queues.chunks(DEMANDS) {
            let facts = |it: &Name| {
                (it.clone(), attempt(it).unwrap_or_default(), self.traffic.is_held_up(it))
            };
            let page = Vec::from_iter(page.iter().map(facts));
            let read = move |it: &Queues| {
                Vec::from_iter(page.iter().map(|(name, attempt, is_held_up)| {
                    let demand = it.demand(name, *attempt);
                    // More workers would only finish more jobs that wait for the next queue.
                    if *is_held_up { demand.min(it.leased_in(name).max(1)) } else { demand }
                }))
            };
            demands.extend(self.replica.read(read).await?);
        }
        Ok(demands)
    }

    /// Takes in what happened since the last time.
    pub(super) async fn catch_up(&mut self) -> Result<(), Refusal> {
        let (activity, now) = (self.replica.take_activity().await?, Instant::now());
        let serves = *self.replica.readiness().borrow() == Readiness::Ready;
        self.serves_since = serves.then(|| self.serves_since.unwrap_or(now));
        self.traffic.add(&activity);
        self.askers.add(&activity, now);
        self.grace.add(&activity, &self.askers, now);
        self.tracks.add(&activity, now);
        self.fresh_deaths.add(&activity.queues, super::history::wall_clock());
        Ok(())
    }

    /// A second has passed.
    pub(super) async fn tick(&mut self) -> Result<(), Refusal> {
        self.catch_up().await?;
        self.sample_paces().await?;
        // It is refused while many ask for the status. The next second will do.
        if let Ok(report) = self.replica.report().await {
            self.replicas.observe(&report, &mut self.events);
        }
        self.seconds += 1;
        if self.seconds > self.step {
            self.seconds = 1;
            self.end_step().await?;
        }
        Ok(())
    }

    /// Notes how many jobs run in each queue that has a rate.
    async fn sample_paces(&mut self) -> Result<(), Refusal> {
        let passed = std::mem::replace(&mut self.sampled, Instant::now()).elapsed();
        let names: Vec<_> = self.tracks.paces().map(|(name, _)| name.clone()).collect();
        // A replica that does not serve counts no attempts.
        if names.is_empty() || self.serves_since.is_none() {
            return Ok(());
        }
        let read = move |it: &Queues| Vec::from_iter(names.iter().map(|name| it.leased_in(name)));
        let leased = self.replica.read(read).await?;
        for ((_, pace), leased) in self.tracks.paces().zip(leased) {
            pace.sample(leased, passed);
        }
        Ok(())
    }

    /// Adds a value to each history.
    async fn end_step(&mut self) -> Result<(), Refusal> {
        self.tracks.admit_busiest(&self.traffic);
        let names = self.tracks.names();
        let read = move |queues: &Queues| {
            let (count, [ready, ..]) = queues.totals();
            let facts = match count <= MOST_TRACKS as u64 {
                true => queues.facts_of_first(MOST_TRACKS),
                false => names.iter().filter_map(|name| queues.facts(name)).collect(),
            };
            (ready, queues.fill().0, facts)
        };
        let ((ready, memory, facts), now) = (self.replica.read(read).await?, Instant::now());
        let lasted = self.traffic.end_step(now);
        self.askers.forget_old(now);
        self.replicas.note_memory(now, memory);
        self.history.add(Point::new(ready, self.traffic.of_last_step(None), lasted));
        self.history.add_slowest(self.slowest.take());
        let judged: Vec<_> = facts.into_iter().map(|it| (self.hindrance(&it, now), it)).collect();
        self.tracks.end_step(&judged, &self.traffic, lasted, &mut self.events);
        Ok(())
    }
}
