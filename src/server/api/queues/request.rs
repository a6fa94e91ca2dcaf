//! Validates a request of `Queues` before it becomes an operation.

use std::collections::BTreeSet;
use std::mem::take;
use std::time::Duration;

use tonic::Request;

use crate::model::operation::options::Options;
use crate::model::operation::work::limits::{
    LEASE, MAX_ERROR, MAX_IDS, MAX_ITEMS, MAX_NAME, MAX_NAMES, MAX_RELEASE_DELAY, MAX_TASKS,
    MAX_TOUCHED,
};
use crate::model::operation::work::{
    By, JobOp, ReceiveExtras, Released, Report, State, TopicPattern, Which,
};
use crate::model::operation::{RequestName, Timing};
use crate::net::proto;
use crate::server::api::deadline::{self, Arrived};
use crate::server::api::errors::Failure;
use crate::server::api::request::{self, Violation};

/// The default page size for queues and items.
const PAGE: u32 = 100;
/// How much longer than its wait a receive without a deadline may take.
const BESIDES_WAIT: Duration = Duration::from_secs(10);

/// Collects all violations in a request. The values that its methods return are valid only if there are none.
#[derive(Default)]
pub(in crate::server::api) struct Check {
    names: request::Check,
    violations: Vec<Violation>,
    /// Whether keys get the scopes of their topics and tasks.
    pub(super) implies_scopes: bool,
    /// Whether items have got a topic or a scope that the request's items lack.
    pub(super) has_grown: bool,
}

impl Check {
    /// For a request that brings jobs.
    pub(super) fn of_jobs(implies_scopes: bool) -> Self {
        Self { implies_scopes, ..Self::default() }
    }

    pub(in crate::server::api) fn wrong(
        &mut self,
        field: impl Into<String>,
        allowed: impl Into<String>,
    ) {
        let (field, allowed) = (field.into(), allowed.into());
        self.violations.push(Violation::OutOfRange { field, allowed });
    }

    /// A request's name, if it has one.
    pub(super) fn request(&mut self, name: Option<proto::RequestName>) -> Option<RequestName> {
        self.names.name(name)
    }

    /// A name, or a key.
    pub(super) fn name(&mut self, field: &str, name: String) -> Box<str> {
        if !(1..=MAX_NAME).contains(&name.len()) {
            self.wrong(field, format!("has {} bytes, but a name has 1 to {MAX_NAME}", name.len()));
        }
        name.into()
    }

    /// The names of a receive.
    pub(super) fn queues(&mut self, names: Vec<String>) -> Vec<Box<str>> {
        if !(1..=MAX_NAMES).contains(&names.len()) {
            self.wrong(
                "queues",
                format!("names {} queues, but may name 1 to {MAX_NAMES}", names.len()),
            );
        }
        let names = names.into_iter().enumerate().take(MAX_NAMES);
        names.map(|(place, name)| self.name(&format!("queues[{place}]"), name)).collect()
    }

    /// The name prefix by which a list of queues is filtered.
    pub(super) fn prefix(&mut self, prefix: String) -> Box<str> {
        if prefix.len() > MAX_NAME {
            self.wrong("prefix", format!("is longer than {MAX_NAME} bytes, as long as names are"));
        }
        prefix.into()
    }

    /// Leases or ids.
    pub(super) fn ids(&mut self, field: &str, ids: &[u64]) {
        if !(1..=MAX_IDS).contains(&ids.len()) {
            self.wrong(field, format!("has {} numbers, but may have 1 to {MAX_IDS}", ids.len()));
        }
        // A duplicate would be reported as lost.
        if ids.iter().collect::<BTreeSet<_>>().len() < ids.len() {
            self.wrong(field, "has a number twice: give each one once");
        }
    }

    /// As [`Self::ids`], but there can be none.
    pub(super) fn any_ids(&mut self, field: &str, ids: &[u64]) {
        if !ids.is_empty() {
            self.ids(field, ids);
        }
    }

    /// How many items are asked for.
    pub(super) fn most_items(&mut self, most: u32) -> u32 {
        if most as usize > MAX_ITEMS {
            self.wrong("max_items", format!("is {most}, but may be up to {MAX_ITEMS}"));
        }
        most.max(1)
    }

    /// The length of a lease, in whole seconds.
    pub(super) fn lease(&mut self, lease: Option<prost_types::Duration>) -> Option<u32> {
        let lease = lease?;
        let seconds = seconds(lease).filter(|seconds| LEASE.contains(seconds));
        if seconds.is_none() {
            self.wrong("lease_duration", "is out of its range: 1 s to 12 h");
        }
        seconds
    }

    /// Whether all options are in their ranges. `path` says where a field is in the request.
    pub(super) fn in_range(
        &mut self,
        options: &impl Options,
        path: impl Fn(&'static str) -> String,
    ) -> bool {
        let before = self.violations.len();
        options.out_of_range().for_each(|row| self.wrong(path(row.field), row.refusal));
        self.violations.len() == before
    }

    /// How long a receive waits for items.
    pub(super) fn wait(&mut self, wait: Option<&prost_types::Duration>) -> Option<Duration> {
        let read = proto::length(*wait?);
        if read.is_none() {
            self.wrong("wait", "is negative, but must be 0 s or more");
        }
        read
    }

    /// What becomes of items that are given back.
    pub(super) fn released(
        &mut self,
        delay: Option<prost_types::Duration>,
        untried: bool,
        dead: bool,
        [snooze, not_begun]: [bool; 2],
    ) -> Released {
        let read = delay.map(|delay| seconds(delay).filter(|delay| *delay <= MAX_RELEASE_DELAY));
        if read == Some(None) {
            self.wrong("delay", "is out of its range: 0 s to 366 days");
        }
        let delay = read.flatten();
        if snooze && !untried {
            self.wrong("snooze", "is set without untried: give both");
        }
        if not_begun && (snooze || !untried) {
            self.wrong("not_begun", "needs untried, and cannot have snooze");
        }
        match (untried, dead) {
            (true, true) => self.wrong("dead", "is set as well as untried: give one of them"),
            (false, true) => return Released::Dead,
            (true, false) if snooze => return Released::Snoozed(delay.unwrap_or(0)),
            (true, false) if not_begun => return Released::NotBegun(delay.unwrap_or(0)),
            (true, false) => return Released::Untried(delay.unwrap_or(0)),
            (false, false) => {}
        }
        Released::Failed(delay)
    }

    /// How many are on a page.
    pub(super) fn page_size(&mut self, size: i32) -> u32 {
        match u32::try_from(size) {
            Ok(0) => PAGE,
            // By the usual rules of paging, a size above the limit is not an error.
            Ok(size) => size.min(u32::try_from(MAX_TOUCHED).unwrap_or(u32::MAX)),
            Err(_) => {
                self.wrong("page_size", format!("is {size}, but may be 0 to {MAX_TOUCHED}"));
                PAGE
            }
        }
    }

    /// After which name a page begins.
    pub(super) fn name_token(&mut self, token: String) -> Option<Box<str>> {
        (!token.is_empty()).then(|| self.name("page_token", token))
    }

    /// After which item a page begins.
    pub(super) fn id_token(&mut self, token: &str) -> u64 {
        match token.parse() {
            Ok(id) => id,
            Err(_) if token.is_empty() => 0,
            Err(_) => {
                self.wrong("page_token", "must be the next_page_token of an answer, or empty");
                0
            }
        }
    }

    /// A state, if one is asked for.
    pub(super) fn state(&mut self, state: i32) -> Option<State> {
        match proto::item::State::try_from(state) {
            Ok(proto::item::State::Unspecified) => None,
            Ok(proto::item::State::Ready) => Some(State::Ready),
            Ok(proto::item::State::Leased) => Some(State::Leased),
            Ok(proto::item::State::Delayed) => Some(State::Delayed),
            Ok(proto::item::State::Dead) => Some(State::Dead),
            Err(_) => {
                self.wrong("state", format!("is {state}, but must be a state, such as STATE_DEAD"));
                None
            }
        }
    }

    /// Which items are removed.
    pub(super) fn which(&mut self, ids: Vec<u64>, state: i32, key: String) -> Which {
        match (ids.is_empty(), self.state(state), key.is_empty()) {
            (true, Some(state), true) => return Which::State(state),
            (true, None, false) => return Which::Key(self.name("key", key)),
            (_, None, true) => self.ids("ids", &ids),
            (_, _, false) => self.wrong("key", "is set as well as ids or state: give one of them"),
            (false, Some(_), true) => {
                self.wrong("state", "is set as well as ids: give one of them")
            }
        }
        Which::Ids(ids)
    }

    /// Which item is looked up.
    pub(super) fn by(&mut self, by: Option<proto::get_item_request::By>, scope: String) -> By {
        match by {
            Some(proto::get_item_request::By::Id(id)) => By::Id(id),
            Some(proto::get_item_request::By::Key(key)) if !scope.is_empty() => {
                By::ScopedKey { key: self.name("key", key), scope: self.name("key_scope", scope) }
            }
            Some(proto::get_item_request::By::Key(key)) => By::Key(self.name("key", key)),
            None => {
                self.wrong("id", "is not set, and neither is key: give one of them");
                By::Id(0)
            }
        }
    }

    /// Widens a scoped key to the events of these topics.
    pub(super) fn heard(&mut self, by: By, topics: Vec<String>) -> By {
        match (by, self.patterns(topics)) {
            (By::ScopedKey { key, scope }, topics) if !topics.is_empty() => {
                By::Heard { key, scope, topics }
            }
            (by, _) => by,
        }
    }

    pub(super) fn patterns(&mut self, topics: Vec<String>) -> Vec<TopicPattern> {
        if topics.len() > MAX_TASKS {
            let allowed = format!("has {} patterns, but may have up to {MAX_TASKS}", topics.len());
            self.wrong("topics", allowed);
        }
        let topics = topics.into_iter().enumerate().take(MAX_TASKS);
        topics.map(|(at, it)| self.pattern(&format!("topics[{at}]"), it)).collect()
    }

    /// The one-time name of a push, if it has one. `is_named`: whether the push has a request name.
    pub(super) fn one_time_name(&mut self, name: String, is_named: bool) -> Option<String> {
        let (field, most) = ("one_time_name", RequestName::MAX_CLIENT_BYTES);
        if name.len() > most {
            self.wrong(field, format!("has {} bytes, but may have up to {most}", name.len()));
        } else if is_named && !name.is_empty() {
            self.wrong(field, "is set as well as request: give one of them");
        }
        (!name.is_empty()).then_some(name)
    }

    /// An ack, a renewal or a release: of leases, or else of a queue's items by their ids.
    pub(super) fn report(
        &mut self,
        leases: Vec<u64>,
        (queue, ids): (String, Vec<u64>),
        report: Report,
    ) -> JobOp {
        if queue.is_empty() && ids.is_empty() {
            self.ids("leases", &leases);
            return match report {
                Report::Ack => JobOp::Ack { leases },
                Report::Renew(lease) => JobOp::Renew { leases, lease },
                Report::Release(as_what, error) => JobOp::Release { leases, as_what, error },
            };
        }
        if !leases.is_empty() {
            self.wrong("leases", "is set as well as queue or ids: give leases, or those two");
        }
        self.ids("ids", &ids);
        JobOp::ById { queue: self.name("queue", queue), ids, report }
    }

    /// A key's scope, if one is given.
    pub(super) fn scope(&mut self, scope: String) -> Option<Box<str>> {
        (!scope.is_empty()).then(|| self.name("key_scope", scope))
    }

    /// The key that is freed, or the oldest ones.
    pub(super) fn free_key(&mut self, request: proto::FreeKeyRequest) -> JobOp {
        let proto::FreeKeyRequest { queue, key, oldest, key_scope } = request;
        let queue = self.name("queue", queue);
        if !oldest {
            return JobOp::FreeKey {
                queue,
                key: self.name("key", key),
                scope: self.scope(key_scope),
            };
        }
        if !key.is_empty() || !key_scope.is_empty() {
            self.wrong("key", "is set as well as oldest: give one of them");
        }
        JobOp::FreeOldestKeys { queue }
    }

    /// A receive's acks and its worker's name.
    pub(super) fn extras(&mut self, acks: Vec<u64>, worker: String) -> ReceiveExtras {
        self.any_ids("acks", &acks);
        ReceiveExtras {
            acks,
            worker: (!worker.is_empty()).then(|| self.name("worker", worker).into()),
            ..ReceiveExtras::default()
        }
    }

    /// Ends the check if something is wrong already.
    pub(super) fn so_far(&mut self) -> Result<(), Failure> {
        let (names, violations) = (take(&mut self.names), take(&mut self.violations));
        Self { names, violations, ..Self::default() }.finish().map_err(Failure::Invalid)
    }

    /// Gives what is wrong, if anything.
    pub(in crate::server::api) fn finish(self) -> Result<(), Vec<Violation>> {
        let mut violations = self.names.finish().err().unwrap_or_default();
        violations.extend(self.violations);
        if violations.is_empty() { Ok(()) } else { Err(violations) }
    }
}

/// A receive's timeout, and how much of it can be spent waiting for items. The answer must arrive before the deadline.
pub(super) fn wait_of<T>(request: &Request<T>, wait: Option<Duration>) -> (Duration, Duration) {
    let header = request.metadata().get(deadline::HEADER).and_then(|value| value.to_str().ok());
    let since = request.extensions().get::<Arrived>().map_or(Duration::ZERO, |at| at.elapsed());
    let timeout = match (header, wait) {
        (None, Some(wait)) => (wait + BESIDES_WAIT).min(deadline::LONGEST),
        _ => deadline::timeout(header),
    };
    let timeout = timeout.saturating_sub(since);
    let most = timeout * 9 / 10;
    (timeout, wait.map_or(most, |wait| wait.min(most)))
}

/// What makes a release's delay exact, if that is no whole number of seconds.
pub(super) fn timing(delay: Option<prost_types::Duration>, as_what: Released) -> Option<Timing> {
    let delay = delay.and_then(super::times::length).filter(|_| as_what.has_delay())?;
    let surplus = (1_000 - delay % 1_000) % 1_000;
    (surplus > 0).then_some(Timing { time: 0, surplus })
}

/// Truncates a worker's error if it is too long: reporting a failure must not itself fail.
pub(super) fn cut(mut error: String) -> Box<str> {
    let mut end = error.len().min(MAX_ERROR);
    while !error.is_char_boundary(end) {
        end -= 1;
    }
    error.truncate(end);
    error.into()
}

/// A duration in whole seconds, rounded up; none if it is negative, or far too long.
pub(super) fn seconds(duration: prost_types::Duration) -> Option<u32> {
    let duration = proto::length(duration)?;
    let seconds = duration.as_secs() + u64::from(duration.subsec_nanos() > 0);
    u32::try_from(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn any_duration_is_rounded_up_or_refused() {
        let mut random = Random::new(1);
        let mut all = |bits: u32| {
            let mut all = vec![0, 1, 43_200, 999_999_999, 1_000_000_000, i64::MAX >> (63 - bits)];
            all.extend((0..60).map(|_| random.of_any_length(bits).cast_signed()));
            all.into_iter().flat_map(|it| [it, -it, !it]).collect::<Vec<_>>()
        };
        for seconds in all(63) {
            for nanos in all(31) {
                let exact = i128::from(seconds) * 1_000_000_000 + i128::from(nanos);
                let whole = u128::try_from(exact).ok().map(|it| it.div_ceil(1_000_000_000));
                let duration = prost_types::Duration { seconds, nanos: nanos.try_into().unwrap() };
                let mut check = Check::default();
                let lease = check.lease(Some(duration)).map(u128::from);
                assert_eq!(lease, whole.filter(|it| (1..=43_200).contains(it)), "{duration:?}");
                let wait = check.wait(Some(&duration));
                assert_eq!(wait.is_some(), exact >= 0, "{duration:?}");
                assert!(wait_of(&Request::new(()), wait).0 <= deadline::LONGEST);
                assert_eq!(check.finish().is_ok(), lease.is_some());
            }
        }
    }
}
