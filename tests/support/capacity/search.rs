//! The step `search`: finds one job among millions in the journal, and changes a backlog by a filter.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::monitor_client::MonitorClient;
use ftqueue::testing::proto::{JobEvent, ListEventsRequest, NewItem, Queue};
use ftqueue::{Cause, Change, Client, ClientOptions, Filter, ItemState};

use super::super::backlog::jobs::{Jobs, NONE_FAILS};
use super::super::backlog::site::{Site, bytes_in};
use super::plan::{BODY, Plan};
use super::report::{Report, peaks, per_second};
use super::small_queues::SmallQueues;

/// How many jobs pass. A tenth as many are changed.
const JOBS: usize = 10_000_000;
/// The length of the body of a job that passes.
const SMALL: usize = 100;
/// One of so many jobs has a key and a group.
const NAMED: usize = 100;
const GROUPS: usize = 1_000;
/// The longest that a search may take, with all its pages.
const FOUND_WITHIN: Duration = Duration::from_secs(2);
const PASSED: &str = "passed";

pub(super) async fn run(plan: &Plan, report: &mut Report) {
    let count = plan.jobs.unwrap_or(JOBS);
    let mut site = plan.start(&plan.binary, plan.memory).await;
    pass(&site, count).await;
    find(&site, report).await;
    change(&site, count.div_ceil(10)).await;
    println!("search: {}", peaks(&mut site));
    site.kill_all().await;
}

fn options(job: usize) -> NewItem {
    if !job.is_multiple_of(NAMED) {
        return NewItem::default();
    }
    let group = format!("tenant-{}", job / NAMED % GROUPS);
    NewItem { key: key_of(job), group, ..NewItem::default() }
}

fn key_of(job: usize) -> String {
    format!("order-{job}")
}

async fn pass(site: &Site, count: usize) {
    let mut jobs = Jobs::new(site.calls(), PASSED, SMALL);
    jobs.options = Arc::new(options);
    let begun = Instant::now();
    jobs.pass(count).await.expect("a quick job was refused");
    let rate = per_second(count, begun);
    jobs.drain(NONE_FAILS).await;
    let size = bytes_in(&site.data(0).join("journal")) >> 20;
    println!("search: {count} jobs passed at {rate:.0} jobs/s, and left a journal of {size} MiB");
}

/// Searches for the first job. A search begins with the newest events, so this one takes longest.
async fn find(site: &Site, report: &mut Report) {
    let small_queues = SmallQueues::begin(site);
    let all = ListEventsRequest { queue: PASSED.to_owned(), ..ListEventsRequest::default() };

    let request = ListEventsRequest { key: key_of(0), ..all.clone() };
    let story = timed(site, "an early key", request, report).await;
    let kinds = Vec::from_iter(story.iter().map(|event| event.kind.as_str()));
    assert_eq!(kinds, ["done", "handed_out", "pushed"], "the first job has another story");

    let request = ListEventsRequest { id: story[0].id, ..all.clone() };
    let by_id = timed(site, "an early id", request, report).await;
    assert_eq!(by_id, story, "a job's id gives other events than its key");

    let request = ListEventsRequest { key: key_of(1), ..all };
    let found = timed(site, "a key that does not exist", request, report).await;
    assert_eq!(found, [], "events were found for a key that no job had");

    let seen = small_queues.end();
    println!(
        "search: the slowest of {} other calls meanwhile took {:.1?}",
        seen.calls, seen.slowest
    );
}

/// All pages of a search at one replica.
async fn timed(
    site: &Site,
    what: &str,
    mut request: ListEventsRequest,
    report: &mut Report,
) -> Vec<JobEvent> {
    let mut monitor = MonitorClient::new(site.cluster.replicas[0].channel().await);
    let (begun, mut events, mut pages) = (Instant::now(), Vec::new(), 0);
    let gaps = loop {
        let page = monitor.list_events(request.clone()).await.unwrap().into_inner();
        events.extend(page.events);
        pages += 1;
        if page.next_page_token.is_empty() {
            break page.gaps.len();
        }
        request.page_token = page.next_page_token;
    };
    let took = begun.elapsed();
    let verdict = report.time(took <= FOUND_WITHIN);
    println!(
        "search for {what}: {took:.2?} (target {FOUND_WITHIN:?}: {verdict}); events {}, pages {pages}, gaps {gaps}",
        events.len()
    );
    events
}

/// Cancels so many jobs, retries them, and finishes them.
async fn change(site: &Site, count: usize) {
    let jobs = Jobs::new(site.calls(), "changed", BODY);
    jobs.push(count).await.expect("the jobs to change do not fit");
    let endpoints = site.cluster.replicas.iter().map(|it| it.grpc.to_string().parse().unwrap());
    let (client, all) = (Client::new(endpoints, ClientOptions::default()), count as u64);
    let cancelled = Filter::default().state(ItemState::Dead).cause(Cause::Cancelled);
    for (what, change, filter, ready_and_dead) in [
        ("cancel", Change::Cancel, Filter::default().state(ItemState::Ready), [0, all]),
        ("retry", Change::Retry, cancelled, [all, 0]),
    ] {
        let (small_queues, begun) = (SmallQueues::begin(site), Instant::now());
        let selected = client.select_jobs(jobs.queue, &filter).await.unwrap();
        let (selecting, begun) = (begun.elapsed(), Instant::now());
        let changed = client.change_jobs(jobs.queue, change, &selected, |_| {}).await.unwrap();
        let (changing, slowest) = (begun.elapsed(), small_queues.end().slowest);

        assert!(selected.ids().is_sorted_by(|one, next| one < next), "a job was selected twice");
        assert_eq!([selected.ids().len() as u64, changed], [all; 2], "selected and changed");
        let Queue { ready, dead, .. } = jobs.counts().await;
        assert_eq!([ready, dead], ready_and_dead, "ready and dead jobs after the {what}");
        println!(
            "search and {what}: {count} jobs selected in {selecting:.1?}, and each changed once in {changing:.1?}; the slowest other call took {slowest:.1?}"
        );
    }
    jobs.drain(NONE_FAILS).await;
}
