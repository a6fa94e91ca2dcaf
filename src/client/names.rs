//! The names of a client's requests: which number comes next, and when.
//!
//! The replicas keep only a client's last answers, so they can judge a number only while it is near the highest. So a number
//! is issued only once all requests that are [`WINDOW`] or more below it have ended. From an unknown client the replicas
//! accept only number 1: until that is answered, no other request is in flight.
//!
//! A number is also not issued that far above a request of unknown outcome, because that request may be repeated. A client
//! with a random name switches to a new name instead, so that the replicas keep what they know of the old one. A given name
//! never changes, and the next number waits for a while.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::random;
use crate::model::operation::RequestName;

/// How many numbers may be in flight: as many answers as the replicas keep of a client.
const WINDOW: u64 = 32;

/// What became of a named request, as far as names care.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ended {
    /// It was executed: the replicas know the client.
    Executed,
    /// It was not executed and never will be.
    NotExecuted,
    /// It may have been executed, or may be later.
    Unknown,
    /// The replicas know nothing of its name any more.
    Forgotten,
}

/// Gives out the names.
pub(super) struct Names {
    state: Mutex<State>,
    /// Notified whenever a request ends.
    ended: Notify,
    /// How long a number of unknown outcome holds back others, if the name cannot change.
    grace: Duration,
}

struct State {
    client: Box<str>,
    /// Whether the caller chose the name. Then it must not be replaced.
    given: bool,
    next: u64,
    /// Whether a request was executed under this name.
    known: bool,
    /// The numbers in flight.
    open: BTreeSet<u64>,
    /// The numbers of unknown outcome, and until when they hold back others if the name is given.
    unknown: BTreeMap<u64, Instant>,
}

impl Names {
    /// Names for a new client with a unique random name.
    pub(super) fn random() -> Self {
        Self::of(State::new(random::name().into(), 1), Duration::ZERO)
    }

    /// Names for this client, starting at number `next`. If that is 1, the client is new to the replicas. A request of
    /// unknown outcome can be repeated for `grace`, before later numbers can push it out of the window.
    pub(super) fn given(client: Box<str>, next: u64, grace: Duration) -> Self {
        Self::of(State { given: true, known: next > 1, ..State::new(client, next) }, grace)
    }

    fn of(state: State, grace: Duration) -> Self {
        Self { state: Mutex::new(state), ended: Notify::new(), grace }
    }

    /// The name of the next request, once it may be sent.
    pub(super) async fn take(&self) -> Ticket<'_> {
        loop {
            let ended = self.ended.notified();
            let taken = self.state().take(Instant::now());
            match taken {
                Ok(request) => return Ticket { names: self, request, ended: false },
                // Wait until a request ends or the time is up.
                Err(Some(until)) => drop(timeout_at(until, ended).await),
                Err(None) => ended.await,
            }
        }
    }

    /// Notes a request under a name that the caller chose. It may be a retry, even from an earlier run of the program. It
    /// holds back others while it is in flight, and then like any other request while its outcome is unknown.
    pub(super) fn again(&self, request: &RequestName, timeout: Duration) {
        let (mut state, now) = (self.state(), Instant::now());
        // Counting on from a huge number could overflow, so such a request is left to the caller.
        if request.client == state.client && request.number < u64::MAX / 2 {
            if state.next.saturating_sub(request.number) <= WINDOW {
                // Otherwise the replicas have forgotten it anyway.
                state.unknown.insert(request.number, now + timeout + self.grace);
            }
            if state.unknown.len() as u64 > WINDOW {
                // The remaining ones hold back just as much.
                state.unknown.pop_first();
            }
            // Its number is not given out again.
            state.next = state.next.max(request.number + 1);
        }
    }

    /// What became of such a request.
    pub(super) fn end_again(&self, request: &RequestName, ended: Ended) {
        let mut state = self.state();
        if request.client == state.client && ended != Ended::Unknown {
            state.unknown.remove(&request.number);
            state.known |= ended == Ended::Executed;
            drop(state);
            self.ended.notify_waiters();
        }
    }

    /// Switches to a new name, unless the name was given. The old name is left to the process that repeats its requests.
    pub(super) fn leave(&self) {
        let mut state = self.state();
        if !state.given {
            state.renew();
        }
    }

    /// The client of the next request.
    pub(super) fn client(&self) -> Box<str> {
        self.state().client.clone()
    }

    fn end(&self, request: &RequestName, ended: Ended) {
        // Request 1 holds back all others, so its grace is shorter: the calls behind it must have some time left.
        let grace = if request.number == 1 { self.grace / 2 } else { self.grace };
        self.state().end(request, ended, Instant::now() + grace);
        self.ended.notify_waiters();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn new(client: Box<str>, next: u64) -> Self {
        let (open, unknown) = (BTreeSet::new(), BTreeMap::new());
        Self { client, given: false, next, known: false, open, unknown }
    }

    /// Switches to a new client name, which the replicas do not know.
    fn renew(&mut self) {
        *self = Self::new(random::name().into(), 1);
    }

    /// The next name. If there is none yet, the error is the time until which to wait, if that is known. The end of a
    /// request can cut the wait short.
    fn take(&mut self, now: Instant) -> Result<RequestName, Option<Instant>> {
        let free = match self.open.first() {
            Some(oldest) => self.known && self.next - oldest < WINDOW,
            None => true,
        };
        if !free {
            return Err(None);
        }
        if self.given {
            self.unknown.retain(|_, until| *until > now);
            // Only a retry of the first request shows whether the replicas know the client.
            if let Some(until) = self.unknown.get(&1).filter(|_| !self.known) {
                return Err(Some(*until));
            }
        }
        if let Some((oldest, until)) = self.unknown.first_key_value()
            && self.next - oldest >= WINDOW
        {
            if self.given {
                return Err(Some(*until));
            }
            self.renew();
        }
        let number = self.next;
        self.open.insert(number);
        self.next += 1;
        Ok(RequestName { client: self.client.clone(), number })
    }

    /// Notes that a request has ended. If its outcome is unknown, it holds back others up to the time `until`.
    fn end(&mut self, request: &RequestName, ended: Ended, until: Instant) {
        // The request may belong to an earlier name of this client.
        if request.client != self.client || !self.open.remove(&request.number) {
            return;
        }
        if ended == Ended::Unknown {
            self.unknown.insert(request.number, until);
        }
        match ended {
            Ended::Executed => self.known = true,
            // The replicas still accept only the first number.
            Ended::NotExecuted if !self.known && self.next == request.number + 1 => {
                self.next = request.number;
            }
            Ended::NotExecuted => {}
            Ended::Unknown if self.given || self.known => {}
            // A new client name costs nothing, and is sure to be accepted.
            Ended::Unknown | Ended::Forgotten if !self.given => self.renew(),
            Ended::Unknown | Ended::Forgotten => {}
        }
    }
}

/// The name of one request. When it is dropped before it ended, the request's outcome is unknown.
pub(super) struct Ticket<'a> {
    names: &'a Names,
    request: RequestName,
    ended: bool,
}

impl Ticket<'_> {
    pub(super) fn request(&self) -> &RequestName {
        &self.request
    }

    /// Says what became of the request.
    pub(super) fn end(mut self, ended: Ended) {
        self.ended = true;
        self.names.end(&self.request, ended);
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        if !self.ended {
            self.names.end(&self.request, Ended::Unknown);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::Future;
    use std::task::{Context, Poll, Waker};

    use super::*;

    /// The next name, if it may be sent now.
    fn now(names: &Names) -> Option<Ticket<'_>> {
        let mut taking = Box::pin(names.take());
        match taking.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(ticket) => Some(ticket),
            Poll::Pending => None,
        }
    }

    fn take(names: &Names) -> Ticket<'_> {
        now(names).expect("a name that may be sent")
    }

    fn known() -> Names {
        let names = Names::random();
        take(&names).end(Ended::Executed);
        names
    }

    #[test]
    fn numbers_rise_from_one_under_one_name() {
        let names = Names::random();
        let client = names.client();
        for number in 1..100 {
            let ticket = take(&names);
            assert_eq!(*ticket.request(), RequestName { client: client.clone(), number });
            ticket.end(Ended::Executed);
        }
    }

    #[test]
    fn the_first_request_is_alone_until_it_is_executed() {
        for names in [Names::random(), Names::given("me".into(), 1, Duration::ZERO)] {
            let first = take(&names);
            assert!(now(&names).is_none());
            first.end(Ended::NotExecuted);
            let first = take(&names);
            assert_eq!(first.request().number, 1);
            assert!(now(&names).is_none());
            first.end(Ended::Executed);
            let (second, third) = (take(&names), take(&names));
            assert_eq!((second.request().number, third.request().number), (2, 3));
        }
    }

    #[test]
    fn no_number_is_32_beyond_one_in_flight() {
        let names = known();
        let mut open: Vec<_> = (0..32).map(|_| take(&names)).collect();
        assert_eq!(open[31].request().number, 33);
        assert!(now(&names).is_none());
        // The end of a later request does not move the window.
        open.remove(5).end(Ended::Executed);
        assert!(now(&names).is_none());
        open.remove(0).end(Ended::Executed);
        assert_eq!(take(&names).request().number, 34);
    }

    #[test]
    fn no_number_is_32_beyond_one_of_unknown_outcome() {
        let names = known();
        let client = names.client();
        let mut last = take(&names);
        assert_eq!(last.request().number, 2);
        last.end(Ended::Unknown);
        for number in 3..=33 {
            last = take(&names);
            assert_eq!(*last.request(), RequestName { client: client.clone(), number });
            last.end(Ended::Executed);
        }
        // It can still be repeated: the replicas get no more requests under this client name.
        let next = take(&names);
        assert_ne!(next.request().client, client);
        assert_eq!(next.request().number, 1);
    }

    #[test]
    fn a_request_that_was_repeated_and_answered_holds_back_nothing() {
        let names = known();
        let second = take(&names);
        let request = second.request().clone();
        second.end(Ended::Unknown);
        names.again(&request, Duration::ZERO);
        names.end_again(&request, Ended::Executed);
        for number in 3..100 {
            let ticket = take(&names);
            assert_eq!(*ticket.request(), RequestName { client: request.client.clone(), number });
            ticket.end(Ended::Executed);
        }
    }

    /// A given name never changes: the next number waits, whether or not the request is repeated meanwhile.
    #[tokio::test(start_paused = true)]
    async fn one_of_unknown_outcome_holds_back_others_of_a_given_name_for_a_while() {
        let second = Duration::from_secs(1);
        for again in [false, true] {
            let names = Names::given("me".into(), 7, second);
            let seventh = take(&names);
            let request = seventh.request().clone();
            let started = Instant::now();
            seventh.end(Ended::Unknown);
            (8..39).for_each(|_| take(&names).end(Ended::Executed));
            assert!(now(&names).is_none());
            if again {
                names.again(&request, 2 * second);
            }
            assert_eq!(names.take().await.request().number, 39);
            assert_eq!(started.elapsed().as_secs(), if again { 3 } else { 1 });
        }
    }

    /// The replicas accept only the first request of a client that they do not know.
    #[tokio::test(start_paused = true)]
    async fn a_first_request_of_unknown_outcome_holds_back_all_of_a_given_name() {
        let names = Names::given("me".into(), 1, Duration::from_secs(1));
        let first = take(&names);
        let request = first.request().clone();
        first.end(Ended::Unknown);
        assert!(now(&names).is_none());
        names.again(&request, Duration::ZERO);
        names.end_again(&request, Ended::Executed);
        let (second, third) = (take(&names), take(&names));
        assert_eq!((second.request().number, third.request().number), (2, 3));

        // It is never repeated, so the next request finds out.
        let names = Names::given("me".into(), 1, Duration::from_secs(2));
        drop(take(&names));
        let started = Instant::now();
        assert_eq!(names.take().await.request().number, 2);
        assert_eq!(started.elapsed().as_secs(), 1);
    }

    /// A program that records what it is about to do repeats the request in its next run.
    #[tokio::test(start_paused = true)]
    async fn a_request_of_an_earlier_run_holds_back_others_like_any_other() {
        let names = Names::given("me".into(), 8, Duration::from_secs(1));
        let seventh = RequestName { client: "me".into(), number: 7 };
        names.again(&seventh, Duration::ZERO);
        names.end_again(&seventh, Ended::Unknown);
        (8..39).for_each(|_| take(&names).end(Ended::Executed));
        assert!(now(&names).is_none(), "39 would make the replicas forget 7");
        names.again(&seventh, Duration::ZERO);
        names.end_again(&seventh, Ended::Executed);
        assert_eq!(take(&names).request().number, 39);

        let further = RequestName { client: "me".into(), number: 50 };
        names.again(&further, Duration::ZERO);
        names.end_again(&further, Ended::Executed);
        assert_eq!(take(&names).request().number, 51, "a name is given out once");
        // The replicas have forgotten this one, so it holds back nothing.
        names.again(&seventh, Duration::ZERO);
        assert_eq!(take(&names).request().number, 52);
    }

    #[test]
    fn a_number_that_a_caller_used_is_not_given_out_again() {
        let names = Names::given("me".into(), 1, Duration::ZERO);
        let first = take(&names);
        let fifth = RequestName { client: "me".into(), number: 5 };
        names.again(&fifth, Duration::ZERO);
        names.end_again(&fifth, Ended::Unknown);
        first.end(Ended::NotExecuted);
        assert_eq!(take(&names).request().number, 6);
        names.again(&RequestName { client: "me".into(), number: u64::MAX }, Duration::ZERO);
        assert_eq!(take(&names).request().number, 7);
    }

    #[tokio::test]
    async fn a_waiting_call_continues_when_a_request_ends() {
        let names = Names::random();
        let first = take(&names);
        let (second, ()) = tokio::join!(names.take(), async { first.end(Ended::Executed) });
        assert_eq!(second.request().number, 2);
    }

    #[test]
    fn a_first_request_of_unknown_outcome_leaves_its_client_behind() {
        let names = Names::random();
        let before = names.client();
        drop(take(&names));
        let next = take(&names);
        assert_ne!(next.request().client, before);
        assert_eq!(next.request().number, 1);
        next.end(Ended::Executed);
        // The replicas know this client, so a later unknown outcome does not change its name.
        let client = names.client();
        take(&names).end(Ended::Unknown);
        assert_eq!(*take(&names).request(), RequestName { client, number: 3 });
    }

    #[test]
    fn a_forgotten_client_is_left_behind_and_its_requests_end_in_peace() {
        let names = known();
        let (one, other) = (take(&names), take(&names));
        one.end(Ended::Forgotten);
        let first = take(&names);
        assert_eq!(first.request().number, 1);
        assert_ne!(first.request().client, other.request().client);
        other.end(Ended::Executed);
        assert!(now(&names).is_none(), "the new client's first request is not answered yet");
    }

    #[test]
    fn a_given_name_stays() {
        for ended in [Ended::Unknown, Ended::Forgotten] {
            let names = Names::given("me".into(), 7, Duration::ZERO);
            let (seventh, eighth) = (take(&names), take(&names));
            assert_eq!(*seventh.request(), RequestName { client: "me".into(), number: 7 });
            eighth.end(ended);
            assert_eq!(*take(&names).request(), RequestName { client: "me".into(), number: 9 });
        }
    }
}
