//! The cluster at a glance. Its cost does not grow with the number of queues.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::diagnosis::diagnose;
use super::diagnosis::queues::{as_list, fresh_losses};
use super::findings::is_listed;
use super::history::{milliseconds, wall_clock};
use super::own_status::own_status;
use super::traffic::Flow;
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::{LONGEST, QueueFacts, Queues};
use crate::model::operation::Name;
use crate::net::proto::{
    GetOverviewResponse, QueueAction, QueueFinding, QueueStatus, Resource, Totals,
};
use crate::server::callers::Right;
use crate::server::runtime::{Readiness, Refusal};

/// Up to so many queues are all looked at for each answer. Among more, the notable ones are found now and then.
const FEW: usize = 2_000;
/// The search for the notable queues can take one part in so many of the time.
const SEARCH_SHARE: u32 = 300;
/// It is repeated no sooner and no later than this.
const SEARCH_EVERY: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(300));

impl Watch {
    /// The overview, with up to `limit` queues that begin with `prefix`. It has no warnings yet. `of_callers` are the resources of the ports.
    ///
    /// # Errors
    /// If the replica stops, or too many ask for its status.
    pub(crate) async fn overview(
        &mut self,
        viewer: &Viewer,
        prefix: &str,
        limit: usize,
        of_callers: Vec<Resource>,
        losses: &[QueueAction],
    ) -> Result<GetOverviewResponse, Refusal> {
        let (candidates, has_others) = self.candidates(viewer, prefix, limit).await?;
        let more_queues = has_others || candidates.len() > limit;
        let (queues, queue_findings) =
            self.notable(viewer, prefix, limit, candidates, losses).await?;
        let (totals, report) = (self.totals(viewer).await?, self.replica.report().await?);
        let (reason, why_not) = match &report.readiness {
            Readiness::Ready => ("", ""),
            Readiness::NotReady(reason, why) => (reason.name(), why.as_str()),
        };
        let sees = |name: &Name| viewer.has(Right::Any, name);
        let history = if viewer.sees_all() {
            self.history.message(self.step())
        } else {
            let tracks = self.tracks.all().filter(|(name, _)| sees(name));
            self.history.with_sums(tracks.map(|(_, track)| &track.history)).message(self.step())
        };
        let voters = report.configuration.slots.iter().filter(|place| place.votes).count();
        let fullness = self.replicas.fullness(&report);
        // Every caller that gets an overview may also call `Status`, so the findings reveal nothing new.
        let answer = (String::new(), Ok(own_status(&report, of_callers, viewer)));
        let findings = diagnose(&[answer], fullness.seconds_until_full);
        Ok(GetOverviewResponse {
            time_ms: wall_clock(),
            cluster: self.cluster.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            replica: report.id.0.into(),
            serving: report.readiness == Readiness::Ready,
            reason: reason.to_owned(),
            why_not: why_not.to_owned(),
            serving_ms: milliseconds(report.readiness_for),
            majority: voters as u32 / 2 + 1,
            caller: Some(viewer.info()),
            warnings: Vec::new(),
            fullness: Some(fullness),
            replicas: self.replicas.statuses(&report),
            totals: Some(totals),
            history: Some(history),
            queues,
            more_queues,
            events: self.events.with_cluster(sees),
            findings: findings.into_iter().map(Into::into).collect(),
            queue_findings,
        })
    }

    async fn totals(&self, viewer: &Viewer) -> Result<Totals, Refusal> {
        let ((queues, counts), flow, partial) = if viewer.sees_all() {
            (self.replica.read(Queues::totals).await?, self.traffic.of(None), false)
        } else {
            let (all, more) = self.list(viewer, "", None, FEW).await?;
            let (mut counts, mut flow) = ([0; 4], Flow::default());
            for QueueFacts { summary, .. } in &all {
                counts.iter_mut().zip(summary.counts).for_each(|(sum, count)| *sum += count);
                flow = flow + self.traffic.of(Some(&summary.name));
            }
            ((all.len() as u64, counts), flow, more)
        };
        let [ready, leased, delayed, dead] = counts;
        let [in_per_second, out_per_second, failed_per_second] =
            flow.rates(self.traffic.time(Instant::now()));
        Ok(Totals {
            queues,
            ready,
            leased,
            delayed,
            dead,
            in_per_second,
            out_per_second,
            failed_per_second,
            partial,
        })
    }

    /// The queues that can be among the notable ones, and whether there are others.
    async fn candidates(
        &mut self,
        viewer: &Viewer,
        prefix: &str,
        limit: usize,
    ) -> Result<(Vec<QueueFacts>, bool), Refusal> {
        let (count, _) = self.replica.read(Queues::totals).await?;
        let are_many = count > FEW as u64 && prefix.is_empty() && viewer.sees_all();
        let (mut all, more) =
            self.list(viewer, prefix, None, if are_many { limit } else { FEW }).await?;
        if more {
            let wanted =
                |name: &Name| name.to_string().starts_with(prefix) && viewer.has(Right::Any, name);
            let mut names: BTreeSet<_> = self.leaders().await?.into_iter().filter(wanted).collect();
            names.extend(
                self.tracks.busiest(LONGEST, wanted).into_iter().map(|(name, _)| name.clone()),
            );
            all.retain(|facts| !names.contains(&facts.summary.name));
            let read =
                move |it: &Queues| Vec::from_iter(names.iter().filter_map(|name| it.facts(name)));
            all.extend(self.replica.read(read).await?);
        }
        Ok((all, more))
    }

    /// Those that most deserve a look, and their findings. The gravest finding decides, then the length, then the traffic.
    async fn notable(
        &mut self,
        viewer: &Viewer,
        prefix: &str,
        limit: usize,
        mut all: Vec<QueueFacts>,
        losses: &[QueueAction],
    ) -> Result<(Vec<QueueStatus>, Vec<QueueFinding>), Refusal> {
        let (blocked, now) = (self.blocked_schedules(viewer, &all).await?, Instant::now());
        let losses = Vec::from_iter(fresh_losses(losses, wall_clock()));
        let lost: BTreeMap<_, _> = losses.iter().map(|it| (&*it.queue, it.rank)).collect();
        all.sort_by_cached_key(|facts| {
            let mut queue = self.status(viewer, facts, now);
            // Only the chosen queues are worth a search for their letters. Until then, all that died lately count.
            if facts.summary.texts.as_ref().is_some_and(|it| it.dead_queue.is_some()) {
                queue.dead_letters = self.died_lately(&facts.summary.name);
            }
            let ranks = self.findings(facts, &queue, &blocked).into_iter().map(|it| it.rank);
            let traffic = (queue.in_per_second + queue.out_per_second) * 1_000.0;
            let items: u64 = facts.summary.counts.iter().sum();
            Reverse((ranks.chain(lost.get(&*queue.name).copied()).max(), items, traffic as u64))
        });
        all.truncate(limit);
        let mut statuses = Vec::from_iter(all.iter().map(|facts| self.status(viewer, facts, now)));
        self.complete(&mut statuses).await?;
        self.add_letters(viewer, &mut statuses).await?;
        let found =
            all.iter().zip(&statuses).flat_map(|(facts, it)| self.findings(facts, it, &blocked));
        let findings = as_list(found.chain(losses).filter(|it| is_listed(it, prefix)).collect());
        Ok((statuses, findings))
    }

    /// The queues that led by items, dead items, waiting time or holding time when all were last looked at.
    async fn leaders(&mut self) -> Result<Vec<Name>, Refusal> {
        let begun = Instant::now();
        if let Some((names, _)) = self.leaders.as_ref().filter(|(_, until)| begun < *until) {
            return Ok(names.clone());
        }
        // Callers that give up during the search must not start it again and again.
        let known = self.leaders.take().map(|(names, _)| names).unwrap_or_default();
        self.leaders = Some((known, begun + SEARCH_EVERY.0));
        let stats = self.replica.queue_stats(Arc::new(|_: &Name| true)).await?;
        let names: Vec<_> = stats.named().into_iter().map(|(name, _)| name.clone()).collect();
        let pause = (begun.elapsed() * SEARCH_SHARE).clamp(SEARCH_EVERY.0, SEARCH_EVERY.1);
        self.leaders = Some((names.clone(), Instant::now() + pause));
        Ok(names)
    }
}
