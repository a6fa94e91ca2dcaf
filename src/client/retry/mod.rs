//! One call as a series of tries: at which replica, for how long, and what is known in the end.
//!
//! A round tries each replica once, starting with the replica that answered last. A pause follows each round. Rounds
//! continue until the deadline, unless no replica knows the method, or most of them refuse the caller.

mod round;

use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout_at};

pub(super) use self::round::{Reached, Round, Step};
use super::backoff::Backoff;
use super::failure::{Failure, FailureCause, Outcome};
use super::{Answered, Location, random};

/// The replicas at which a call is tried.
pub(super) trait Cluster {
    /// A replica and a connection to it.
    type Route: Send + 'static;

    /// What a replica answers.
    type Answer;

    /// The replica that is tried first.
    fn first(&self) -> Location;

    /// The steps of a round, in order. They lead to each replica once.
    fn steps(&self) -> Vec<Step<Self::Route>>;

    /// How long the call itself asks to wait at a replica.
    fn wait(&self) -> Duration {
        Duration::ZERO
    }

    /// Whether a retry is safe if this try may have been executed.
    fn is_repeatable(&self) -> bool {
        true
    }

    /// Tries at a replica for at most `timeout`.
    fn call(
        &self,
        route: Self::Route,
        timeout: Duration,
    ) -> impl Future<Output = Result<Answered<Self::Answer>, Failure>> + Send;
}

/// The bounds of a call's tries.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    /// When the call ends at the latest.
    pub deadline: Instant,
    /// Whether tries of the same request, before this call, may have been executed.
    pub maybe_executed: bool,
}

/// How a call ended.
#[derive(Debug)]
pub(super) struct Tried<T> {
    /// The replica that answered, or was tried, as the result has it.
    pub location: Location,
    /// The answer, or the most informative failure of the last tries. Its outcome is that of all tries.
    pub result: Result<Answered<T>, Failure>,
    /// Whether a try before the last one may have been executed.
    pub maybe_executed: bool,
}

/// The shortest timeout of a try. A shorter one would mostly fail, and only add load.
const LEAST_TRY: Duration = Duration::from_millis(100);

/// No further round begins if less than this is left.
const LEAST_ROUND: Duration = Duration::from_millis(20);

/// Tries until an answer arrives, a failure is final, the deadline passes, or `stop` completes. If a round reaches no
/// replica and there is time for another, `unreached` gets the reason, once.
pub(super) async fn call<C: Cluster>(
    cluster: &C,
    bounds: Bounds,
    stop: impl Future<Output = ()>,
    unreached: impl FnOnce(&Failure),
) -> Tried<C::Answer> {
    let Bounds { deadline, mut maybe_executed } = bounds;
    let mut stop = pin!(stop);
    let interrupted = |location, sent| {
        let result = Err(Failure::interrupted(sent));
        Tried { location, result, maybe_executed: sent }
    };
    let mut unreached = Some(unreached);
    let mut backoff = Backoff::new();
    let mut last_round = vec![(cluster.first(), Failure::not_sent())];
    loop {
        let mut failures = Vec::new();
        let mut round = Round::new(cluster.steps(), deadline);
        while Instant::now() < deadline {
            let reached = tokio::select! {
                biased;
                () = &mut stop => {
                    let sent = maybe_executed || any_unknown(&failures);
                    return interrupted(cluster.first(), sent);
                }
                reached = timeout_at(deadline, round.next()) => reached,
            };
            let late = |_| {
                let why = Failure::not_connected_in_time();
                Some((cluster.first(), Err(why)))
            };
            let Some((location, reached)) = reached.unwrap_or_else(late) else { break };
            let result = match reached {
                Ok(route) => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    let timeout = timeout(cluster, left, round.left() + 1);
                    tokio::select! {
                        biased;
                        () = &mut stop => return interrupted(location, true),
                        result = cluster.call(route, timeout) => result,
                    }
                }
                Err(failure) => Err(failure),
            };
            match result {
                Err(failure) if allows_retry(cluster, &failure) => {
                    failures.push((location, failure));
                }
                result => {
                    maybe_executed |= any_unknown(&failures);
                    let result = result.map_err(|failure| in_all(failure, maybe_executed));
                    return Tried { location, result, maybe_executed };
                }
            }
        }
        maybe_executed |= any_unknown(&failures);
        // A wrong setting says more than a later round that was cut short, or whose connection closed too early to show it.
        let tells =
            |(_, it): &(_, Failure)| it.is_misconfigured || it.cause == FailureCause::Replica;
        let is_misconfigured = last_round.iter().all(|(_, failure)| failure.is_misconfigured);
        let now = Instant::now();
        let left = deadline.saturating_duration_since(now);
        // So does the caller's share or quota, or any refusal if the last round has none. That is often too short for an answer.
        let is_told = |(_, it): &(_, Failure)| it.cause == FailureCause::Replica;
        let keeps_refusal = left < LEAST_ROUND
            && (last_round.iter().any(|(_, failure)| failure.metadata.contains_key("resource"))
                || last_round.iter().any(is_told) && !failures.iter().any(is_told));
        if !failures.is_empty()
            && !keeps_refusal
            && (!is_misconfigured || failures.iter().any(tells))
        {
            last_round = failures;
        }
        let is_denied = |(_, failure): &(_, Failure)| failure.is_denial();
        if 2 * last_round.iter().filter(|it| is_denied(it)).count() > last_round.len() {
            last_round.retain(is_denied);
        } else {
            last_round
                .iter_mut()
                .for_each(|(_, failure)| failure.is_in_doubt = failure.is_denial());
        }
        let is_final = |it: &(_, Failure)| it.1.is_unknown_method() || is_denied(it);
        if left < LEAST_ROUND || last_round.iter().all(is_final) {
            let (location, failure) = most_telling(last_round);
            let result = Err(in_all(failure, maybe_executed));
            return Tried { location, result, maybe_executed };
        }
        if let Some(why) = nobody(&last_round)
            && let Some(unreached) = unreached.take()
        {
            unreached(&why);
        }
        // Never so long that nothing is left for a last round.
        let pause = backoff.next(random::bits()).min(left / 2);
        tokio::select! {
            () = &mut stop => return interrupted(cluster.first(), maybe_executed),
            () = sleep_until(now + pause) => {}
        }
    }
}

/// The timeout of one try, given the time `left` and the `replicas` still to try in this round, including this one. Each
/// gets an equal share, and one share is kept for later rounds. So a replica that hangs costs only its own share.
fn share(left: Duration, replicas: usize) -> Duration {
    let shares = u32::try_from(replicas).unwrap_or(u32::MAX).saturating_add(1);
    (left / shares).max(LEAST_TRY).min(left)
}

/// How long a replica has for a try: its share, plus the time that the call itself asks to wait. A call that cannot be
/// retried gets all the time that is left.
fn timeout(cluster: &impl Cluster, left: Duration, replicas: usize) -> Duration {
    if !cluster.is_repeatable() {
        return left;
    }
    let wait = cluster.wait().min(left);
    wait + share(left - wait, replicas)
}

fn allows_retry(cluster: &impl Cluster, failure: &Failure) -> bool {
    let harmless = cluster.is_repeatable() || failure.outcome == Outcome::NotExecuted;
    harmless && (failure.allows_retry() || failure.is_unknown_method() || failure.is_denial())
}

fn any_unknown(failures: &[(Location, Failure)]) -> bool {
    failures.iter().any(|(_, failure)| failure.outcome == Outcome::Unknown)
}

/// A failure whose outcome is that of all tries.
pub(super) fn in_all(failure: Failure, maybe_executed: bool) -> Failure {
    if maybe_executed { failure.after_unknown() } else { failure }
}

/// The most informative failure of a round: a replica's own refusal comes before a failure to reach one. If none was
/// reached, the result has the reasons for all of them.
fn most_telling(mut failures: Vec<(Location, Failure)>) -> (Location, Failure) {
    if let Some(why) = nobody(&failures) {
        return (failures.swap_remove(0).0, why);
    }
    let told = failures.into_iter().min_by_key(|(_, failure)| {
        (failure.cause, failure.is_unknown_method(), failure.is_denial())
    });
    told.expect("a round has a failure")
}

/// If no replica was reached, a failure that lists each reason once, with the replicas that it applies to.
fn nobody(failures: &[(Location, Failure)]) -> Option<Failure> {
    let mut reasons: Vec<(&str, Vec<String>)> = Vec::new();
    for (location, Failure { cause, message, .. }) in failures {
        if *cause != FailureCause::NotConnected {
            return None;
        }
        let Location { endpoint, address } = location;
        let replica = address.map_or_else(|| endpoint.to_string(), |address| address.to_string());
        match reasons.iter_mut().find(|(why, _)| why == message) {
            Some((_, replicas)) => replicas.push(replica),
            None => reasons.push((message, vec![replica])),
        }
    }
    let reason = |(why, replicas): &(_, Vec<_>)| format!("at {} ({why})", replicas.join(", "));
    let reasons: Vec<_> = reasons.iter().map(reason).collect();
    let message = format!("no replica answers {}", reasons.join(", nor "));
    let is_misconfigured = failures.iter().all(|(_, failure)| failure.is_misconfigured);
    Some(Failure { is_misconfigured, ..Failure::not_connected(message) })
}

#[cfg(test)]
mod tests;
