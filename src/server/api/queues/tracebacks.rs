//! `AddTracebacks`. Each text passes through the log of every replica, so the called one bounds how many it orders.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ring::digest::{SHA256, digest};
use tokio::time::Instant;
use tonic::Status;

use super::QueuesService;
use super::request::Check;
use crate::model::operation::work::limits::{
    MAX_TRACEBACK, MAX_TRACEBACK_BYTES, MAX_TRACEBACK_LEASES, MAX_TRACEBACKS,
};
use crate::model::operation::work::{JobOp, Traceback};
use crate::model::operation::{Command, Executed};
use crate::net::proto::{self, AddTracebacksRequest, AddTracebacksResponse};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::runtime::{Refusal, Unavailable};

/// What one replica orders in a second. One caller can use half of it, and so can one queue.
const MOST: Used = Used { calls: 100, bytes: 256 << 10 };
const SECOND: Duration = Duration::from_secs(1);
/// What a lease or a digest counts for, in bytes.
const NUMBER: usize = 8;

#[derive(Clone, Copy, Default)]
struct Used {
    calls: usize,
    bytes: usize,
}

#[derive(PartialEq, Eq, Hash)]
enum User {
    All,
    Caller(Box<str>),
    Queue(Box<str>),
}

/// When the present second began, and what was ordered in it. Only a call that is ordered adds entries.
#[derive(Default)]
pub(super) struct Allowance(Mutex<(Option<Instant>, HashMap<User, Used>)>);

impl Allowance {
    /// Counts a call, unless it would exceed a limit.
    fn admits(&self, now: Instant, caller: Option<&str>, queue: &str, bytes: usize) -> bool {
        let (begun, used) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if begun.is_none_or(|begun| now >= begun + SECOND) {
            *begun = Some(now);
            used.clear();
        }
        let mut users = vec![User::All, User::Queue(queue.into())];
        users.extend(caller.map(|name| User::Caller(name.into())));
        let fits = users.iter().all(|user| {
            let parts = if *user == User::All { 1 } else { 2 };
            let before = used.get(user).copied().unwrap_or_default();
            before.calls < MOST.calls / parts && before.bytes + bytes <= MOST.bytes / parts
        });
        for user in users.into_iter().filter(|_| fits) {
            let used = used.entry(user).or_default();
            *used = Used { calls: used.calls + 1, bytes: used.bytes + bytes };
        }
        fits
    }
}

impl QueuesService {
    pub(super) async fn order_tracebacks(
        &self,
        call: Call,
        AddTracebacksRequest { queue, tracebacks }: AddTracebacksRequest,
    ) -> Result<AddTracebacksResponse, Status> {
        let mut check = Check::default();
        let (queue, tracebacks) = (check.name("queue", queue), check.tracebacks(tracebacks));
        check.finish().map_err(Failure::Invalid)?;
        let bytes =
            tracebacks.iter().map(|it| it.text_len() + NUMBER * (1 + it.leases.len())).sum();
        let command = Command::from(JobOp::AddTracebacks { queue: queue.clone(), tracebacks });
        // A caller without the permission must not use up a queue's share.
        self.executor.require(&call, command.clone())?;
        if !self.tracebacks.admits(Instant::now(), call.viewer().name(), &queue, bytes) {
            return Ok(AddTracebacksResponse { sequence: 0 });
        }
        match self.executor.execute(call, command).await {
            Ok(Executed { sequence, result: Ok(_), .. }) => Ok(AddTracebacksResponse { sequence }),
            Ok(Executed { sequence, duplicate, result: Err(rejection) }) => {
                Err(Failure::Rejected { rejection, sequence, duplicate }.into())
            }
            Err(
                Failure::NoSpace { .. }
                | Failure::Refused(
                    Refusal::StorageFull
                    | Refusal::Backlogged { .. }
                    | Refusal::Unavailable { reason: Unavailable::UpgradeUnderWay { .. }, .. },
                ),
            ) => Ok(AddTracebacksResponse { sequence: 0 }),
            Err(failure) => Err(failure.into()),
        }
    }
}

impl Check {
    fn tracebacks(&mut self, all: Vec<proto::Traceback>) -> Vec<Traceback> {
        let total = |of: fn(&proto::Traceback) -> usize| all.iter().map(of).sum::<usize>();
        for (count, what, least, most) in [
            (all.len(), "entries", 1, MAX_TRACEBACKS),
            (total(|it| it.text.len()), "bytes of text", 0, MAX_TRACEBACK_BYTES),
            (total(|it| it.leases.len()), "leases", 0, MAX_TRACEBACK_LEASES),
        ] {
            if !(least..=most).contains(&count) {
                self.wrong(
                    "tracebacks",
                    format!("has {count} {what}, but may have {least} to {most}"),
                );
            }
        }
        let all = all.into_iter().enumerate().take(MAX_TRACEBACKS);
        all.map(|(place, it)| self.traceback(place, it)).collect()
    }

    fn traceback(&mut self, place: usize, traceback: proto::Traceback) -> Traceback {
        let proto::Traceback { leases, text, digest: given } = traceback;
        let field = |name: &str| format!("tracebacks[{place}].{name}");
        if leases.is_empty() {
            self.wrong(field("leases"), "is empty, but needs at least one lease");
        }
        if text.len() > MAX_TRACEBACK {
            let allowed = format!("has {} bytes, but may have up to {MAX_TRACEBACK}", text.len());
            self.wrong(field("text"), allowed);
        }
        if given.len() != if text.is_empty() { 8 } else { 0 } {
            self.wrong(field("digest"), "must have 8 bytes without text, and none with it");
        }
        let hash = digest(&SHA256, text.as_bytes());
        let bytes = if text.is_empty() { &given[..] } else { hash.as_ref() };
        let digest = bytes.first_chunk().copied().unwrap_or_default();
        Traceback { leases, digest, text: (!text.is_empty()).then(|| text.into()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_caller_or_queue_gets_half_of_a_second() {
        let (allowance, now) = (Allowance::default(), Instant::now());
        let count = |now, caller, queue, bytes| {
            (0..999).filter(|_| allowance.admits(now, caller, queue, bytes)).count()
        };
        assert_eq!(count(now, Some("ann"), "a", 16), 50);
        assert_eq!(count(now, Some("ann"), "b", 16), 0);
        assert_eq!(count(now, Some("bob"), "a", 16), 0);
        assert_eq!(count(now, Some("bob"), "b", 64 << 10), 2);
        assert_eq!(count(now, None, "c", 64 << 10), 1);
        assert_eq!(count(now, None, "d", 16), 47);
        assert_eq!(count(now + SECOND, Some("ann"), "a", 64 << 10), 2);
    }

    #[test]
    fn a_text_gets_its_digest_and_the_limits_hold() {
        let entry = |leases: usize, text: &str, digest: &[u8]| proto::Traceback {
            leases: vec![1; leases],
            text: text.to_owned(),
            digest: digest.to_vec(),
        };
        let checked = |all: Vec<_>| {
            let mut check = Check::default();
            let all = check.tracebacks(all);
            check.finish().ok().map(|()| Vec::from_iter(all.iter().map(|it| it.digest)))
        };
        let abc = [0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea];
        assert_eq!(checked(vec![entry(1, "abc", &[]), entry(999, "", &abc)]), Some(vec![abc; 2]));
        let long = "x".repeat(MAX_TRACEBACK);
        for wrong in [
            vec![],
            vec![entry(1, "abc", &[]); 101],
            vec![entry(0, "abc", &[])],
            vec![entry(501, "abc", &[]); 2],
            vec![entry(1, "", &[])],
            vec![entry(1, "abc", &abc)],
            vec![entry(1, &format!("{long}x"), &[])],
            vec![entry(1, &long, &[]); 5],
        ] {
            assert_eq!(checked(wrong), None);
        }
    }
}
