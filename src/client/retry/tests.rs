use std::future::pending;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::time::sleep;
use tonic::Code;

use super::*;
use crate::client::Endpoint;
use crate::model::operation::Answer;

const ANSWER: Answered = Answered { answer: Answer::Pushed, sequence: 1, duplicate: false };

/// The result of one try.
#[derive(Clone, Copy)]
enum Try {
    Answer,
    /// An answer, on a connection that takes so many milliseconds.
    Far(u64),
    /// No answer within the try's share of the time.
    Hang,
    /// A refusal at once.
    Refuse(Code, &'static str, Outcome),
    /// Nobody listens.
    Nobody,
    /// Nothing comes back: the connection is neither accepted nor refused.
    Lost,
}

const NOT_EXECUTED: Try = Try::Refuse(Code::Unavailable, "NO_VIEW", Outcome::NotExecuted);
const UNKNOWN: Try = Try::Refuse(Code::Unavailable, "NO_MAJORITY", Outcome::Unknown);

/// Replicas that follow a script, and repeat its last entry for ever. They record each try: where, when and for how long.
#[derive(Clone)]
struct Script {
    tries: Arc<Mutex<Vec<(usize, Duration, Duration)>>>,
    started: Instant,
    what: Vec<Vec<Try>>,
    wait: Duration,
    is_repeatable: bool,
}

impl Script {
    fn new(what: &[&[Try]]) -> Self {
        let what = what.iter().map(|tries| tries.to_vec()).collect();
        let (tries, started) = (Arc::default(), Instant::now());
        Self { tries, started, what, wait: Duration::ZERO, is_repeatable: true }
    }

    fn bounds(&self) -> Bounds {
        Bounds { deadline: self.started + Duration::from_secs(4), maybe_executed: false }
    }

    /// Calls with 4 s to go.
    async fn call(&self) -> Tried<Answer> {
        call(self, self.bounds(), pending(), |_| ()).await
    }

    /// Which replica was tried, how long after the start, and with how much time.
    fn tries(&self) -> Vec<(usize, Duration, Duration)> {
        self.tries.lock().unwrap().clone()
    }

    fn tried(&self, replica: usize, timeout: Duration) {
        self.tries.lock().unwrap().push((replica, self.started.elapsed(), timeout));
    }

    /// The result of the next try at a replica.
    fn next(&self, replica: usize) -> Try {
        let before = self.tries().iter().filter(|(tried, ..)| *tried == replica).count();
        let what = &self.what[replica];
        what[before.min(what.len() - 1)]
    }

    async fn connect(self, replica: usize) -> Result<Reached<usize>, Failure> {
        match self.next(replica) {
            Try::Nobody => {
                self.tried(replica, Duration::ZERO);
                return Err(Failure::not_connected("refused".to_owned()));
            }
            Try::Lost => {
                self.tried(replica, Duration::ZERO);
                pending().await
            }
            Try::Far(milliseconds) => sleep(Duration::from_millis(milliseconds)).await,
            Try::Answer | Try::Hang | Try::Refuse(..) => {}
        }
        Ok(Reached::Route(replica))
    }
}

/// A replica of the script: the port is its number.
fn at(replica: usize) -> Location {
    Endpoint::from(SocketAddr::from(([127, 0, 0, 1], replica as u16))).into()
}

impl Cluster for Script {
    type Route = usize;
    type Answer = Answer;

    fn first(&self) -> Location {
        at(0)
    }

    fn steps(&self) -> Vec<Step<usize>> {
        let step = |replica| Step::new(at(replica), "too late", self.clone().connect(replica));
        (0..self.what.len()).map(step).collect()
    }

    fn wait(&self) -> Duration {
        self.wait
    }

    fn is_repeatable(&self) -> bool {
        self.is_repeatable
    }

    async fn call(&self, replica: usize, timeout: Duration) -> Result<Answered, Failure> {
        let what = self.next(replica);
        self.tried(replica, timeout);
        match what {
            Try::Answer | Try::Far(_) => Ok(ANSWER),
            Try::Hang => {
                sleep(timeout).await;
                Err(Failure::no_answer())
            }
            Try::Refuse(code, reason, outcome) => {
                let mut failure = Failure::bad_answer("why");
                (failure.code, failure.reason, failure.outcome) =
                    (code, reason.to_owned(), outcome);
                Err(failure)
            }
            Try::Nobody | Try::Lost => unreachable!("there is no connection"),
        }
    }
}

fn reason(tried: &Tried<Answer>) -> (&str, Outcome) {
    let failure = tried.result.as_ref().unwrap_err();
    (&failure.reason, failure.outcome)
}

#[tokio::test(start_paused = true)]
async fn replicas_are_tried_in_turn_without_a_pause() {
    let script = Script::new(&[&[NOT_EXECUTED], &[Try::Nobody], &[Try::Answer]]);
    let tried = script.call().await;
    assert_eq!((tried.location, tried.result.unwrap()), (at(2), ANSWER));
    let tries: Vec<_> = script.tries().iter().map(|&(replica, at, _)| (replica, at)).collect();
    assert_eq!(tries, [0, 1, 2].map(|replica| (replica, Duration::ZERO)));
}

#[tokio::test(start_paused = true)]
async fn a_caller_is_refused_only_if_most_replicas_say_so() {
    for code in [Code::Unauthenticated, Code::PermissionDenied] {
        let denied: &[Try] = &[Try::Refuse(code, "DENIED", Outcome::NotExecuted)];
        let script = Script::new(&[denied, &[NOT_EXECUTED, Try::Answer], &[Try::Nobody]]);
        assert_eq!(script.call().await.result.unwrap(), ANSWER);
        let script = Script::new(&[denied, &[NOT_EXECUTED], &[NOT_EXECUTED]]);
        assert_eq!(reason(&script.call().await), ("NO_VIEW", Outcome::NotExecuted));
        let alone = Script::new(&[denied, &[Try::Nobody]]).call().await.result.unwrap_err();
        assert!(alone.is_denial() && alone.is_in_doubt, "{alone:?}");
        let script = Script::new(&[&[UNKNOWN], denied, denied]);
        assert_eq!(reason(&script.call().await), ("DENIED", Outcome::Unknown));
        assert_eq!((script.tries().len(), script.started.elapsed()), (3, Duration::ZERO));
    }
}

#[tokio::test(start_paused = true)]
async fn a_last_round_that_is_cut_short_does_not_hide_what_a_replica_said() {
    for milliseconds in (3_000..4_000).step_by(20) {
        let script = Script::new(&[&[Try::Hang], &[Try::Nobody], &[UNKNOWN]]);
        let deadline = script.started + Duration::from_millis(milliseconds);
        let tried =
            call(&script, Bounds { deadline, maybe_executed: false }, pending(), |_| ()).await;
        assert_eq!((reason(&tried).0, &tried.location), ("NO_MAJORITY", &at(2)), "{milliseconds}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_hangs_costs_its_share_of_the_time() {
    let script = Script::new(&[&[Try::Hang], &[Try::Hang], &[Try::Answer]]);
    let tried = script.call().await;
    assert_eq!(
        (tried.location, tried.result.unwrap(), tried.maybe_executed),
        (at(2), ANSWER, true)
    );
    let second = Duration::from_secs(1);
    assert_eq!(script.tries(), [0, 1, 2].map(|at| (at as usize, second * at, second)));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_waits_by_its_own_wish_has_that_time_besides_its_share() {
    let wait = Duration::from_secs(2);
    let script = Script { wait, ..Script::new(&[&[Try::Hang], &[Try::Answer], &[Try::Answer]]) };
    assert_eq!(script.call().await.location, at(1));
    let timeout = wait + Duration::from_millis(500);
    assert_eq!(script.tries()[0], (0, Duration::ZERO, timeout));
}

#[tokio::test(start_paused = true)]
async fn what_must_not_be_executed_twice_is_tried_again_only_if_it_was_not_executed() {
    let once = |what: &[&[Try]]| Script { is_repeatable: false, ..Script::new(what) };
    let script = once(&[&[NOT_EXECUTED], &[Try::Nobody], &[Try::Answer]]);
    assert_eq!(script.call().await.result.unwrap(), ANSWER);
    for (first, why) in [(UNKNOWN, "NO_MAJORITY"), (Try::Hang, "NO_ANSWER")] {
        let script = once(&[&[first], &[Try::Answer]]);
        assert_eq!(reason(&script.call().await), (why, Outcome::Unknown));
        // It has all the time, since no other replica gets any.
        assert_eq!(script.tries(), [(0, Duration::ZERO, Duration::from_secs(4))]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_cannot_be_reached_holds_up_the_next_for_a_moment() {
    let ms = Duration::from_millis;
    let script = Script::new(&[&[Try::Lost], &[Try::Lost], &[Try::Answer]]);
    assert_eq!(script.call().await.location, at(2));
    assert_eq!(script.started.elapsed(), ms(500));
    // If all are slow, the first one that connects is called.
    let script = Script::new(&[&[Try::Far(400)], &[Try::Far(400)], &[Try::Lost]]);
    assert_eq!(script.call().await.location, at(0));
    assert_eq!(script.started.elapsed(), ms(400));
    // If only slow replicas are left, the round waits for them.
    let script = Script::new(&[&[Try::Nobody], &[Try::Far(900)]]);
    assert_eq!(script.call().await.location, at(1));
    assert_eq!(script.started.elapsed(), ms(900));
}

#[tokio::test(start_paused = true)]
async fn that_no_replica_is_reached_is_told_at_once_and_once() {
    for (what, expected) in [
        (
            &[&[Try::Nobody][..], &[Try::Nobody]][..],
            &["no replica answers at 127.0.0.1:0, 127.0.0.1:1 (refused)"][..],
        ),
        (
            &[&[Try::Nobody], &[Try::Nobody, Try::Answer]],
            &["no replica answers at 127.0.0.1:0, 127.0.0.1:1 (refused)"],
        ),
        (
            &[&[Try::Nobody], &[Try::Lost]],
            &["no replica answers at 127.0.0.1:0 (refused), nor at 127.0.0.1:1 (too late)"],
        ),
        (&[&[Try::Nobody], &[NOT_EXECUTED]], &[]),
        (&[&[Try::Nobody], &[Try::Answer]], &[]),
    ] {
        let script = Script::new(what);
        let mut told = Vec::new();
        let tell = |why: &Failure| told.push((why.message.clone(), script.tries().len()));
        call(&script, script.bounds(), pending(), tell).await;
        let expected: Vec<_> = expected.iter().map(|&why| (why.to_owned(), 2)).collect();
        assert_eq!(told, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn rounds_go_on_to_the_deadline_with_growing_pauses() {
    let script = Script::new(&[&[NOT_EXECUTED], &[Try::Nobody]]);
    let tried = script.call().await;
    assert_eq!(reason(&tried), ("NO_VIEW", Outcome::NotExecuted));
    assert_eq!(tried.location, at(0));
    let ended = script.started.elapsed();
    assert!(ended <= Duration::from_secs(4) && ended > Duration::from_millis(3_970), "{ended:?}");
    let rounds: Vec<_> = script.tries().iter().step_by(2).map(|&(_, at, _)| at).collect();
    let ceilings = [50, 100, 200, 400, 800].into_iter().chain(std::iter::repeat(1_000));
    for (pause, ceiling) in rounds.windows(2).zip(ceilings) {
        // The clock of a test goes in milliseconds.
        assert!(pause[1] - pause[0] <= Duration::from_millis(ceiling + 1), "{rounds:?}");
    }
    assert!((7..100).contains(&rounds.len()), "{rounds:?}");
}

#[tokio::test(start_paused = true)]
async fn what_no_try_can_have_executed_is_not_executed() {
    let tried = Script::new(&[&[Try::Nobody], &[Try::Nobody]]).call().await;
    assert_eq!(reason(&tried), ("NOT_CONNECTED", Outcome::NotExecuted));
    let why = "no replica answers at 127.0.0.1:0, 127.0.0.1:1 (refused)";
    assert_eq!(tried.result.unwrap_err().message, why);
    let full = Try::Refuse(Code::ResourceExhausted, "STORAGE_FULL", Outcome::NotExecuted);
    let tried = Script::new(&[&[full], &[Try::Nobody]]).call().await;
    assert_eq!(reason(&tried), ("STORAGE_FULL", Outcome::NotExecuted));
}

#[tokio::test(start_paused = true)]
async fn one_try_that_may_have_been_executed_makes_the_call_unknown() {
    for first in [UNKNOWN, Try::Hang] {
        let script = Script::new(&[&[first, Try::Nobody], &[Try::Nobody]]);
        let tried = script.call().await;
        assert_eq!(reason(&tried), ("NOT_CONNECTED", Outcome::Unknown));
        assert!(script.tries().len() > 4);
    }
}

#[tokio::test(start_paused = true)]
async fn a_verdict_ends_the_call() {
    let executed = Outcome::Executed { sequence: 7 };
    for (verdict, outcome) in [
        (Try::Refuse(Code::NotFound, "QUEUE_NOT_FOUND", executed), executed),
        (Try::Refuse(Code::ResourceExhausted, "QUEUES_FULL", executed), executed),
        (
            Try::Refuse(Code::InvalidArgument, "REQUEST_REUSED", Outcome::NotExecuted),
            Outcome::NotExecuted,
        ),
        (
            Try::Refuse(Code::FailedPrecondition, "REQUEST_FORGOTTEN", Outcome::Unknown),
            Outcome::Unknown,
        ),
        // It says nothing of the try before it.
        (Try::Refuse(Code::OutOfRange, "TOO_LATE", Outcome::NotExecuted), Outcome::Unknown),
    ] {
        let script = Script::new(&[&[UNKNOWN], &[verdict]]);
        let tried = script.call().await;
        assert_eq!((&tried.location, reason(&tried).1), (&at(1), outcome));
        assert!(tried.maybe_executed);
        assert_eq!(script.tries().len(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_one_replica_lacks_is_tried_at_the_others() {
    let lacks = Try::Refuse(Code::Unimplemented, "METHOD_UNKNOWN", Outcome::NotExecuted);
    let waits = Try::Refuse(Code::Unavailable, "UPGRADE_UNDER_WAY", Outcome::NotExecuted);
    assert!(Script::new(&[&[lacks], &[waits, Try::Answer]]).call().await.result.is_ok());
    let tried = Script::new(&[&[lacks], &[waits]]).call().await;
    assert_eq!(reason(&tried), ("UPGRADE_UNDER_WAY", Outcome::NotExecuted));

    let nobody_knows = Script::new(&[&[lacks], &[lacks]]);
    assert_eq!(reason(&nobody_knows.call().await), ("METHOD_UNKNOWN", Outcome::NotExecuted));
    assert_eq!(nobody_knows.tries().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn no_time_is_no_try() {
    let script = Script::new(&[&[Try::Answer]]);
    let bounds = Bounds { deadline: script.started, maybe_executed: false };
    let tried = call(&script, bounds, pending(), |_| ()).await;
    assert_eq!(reason(&tried), ("NOT_SENT", Outcome::NotExecuted));
    assert!(script.tries().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_stops_waiting_is_told_whether_a_try_was_made() {
    let ms = Duration::from_millis;
    let nobody: &[&[Try]] = &[&[Try::Nobody]];
    for (what, after, outcome) in [
        // Before the first try; before there is a connection; in a pause; in a try; in a try or a pause that follows a try
        // that may have been executed.
        (&[&[Try::Answer][..]][..], ms(0), Outcome::NotExecuted),
        (&[&[Try::Lost]], ms(100), Outcome::NotExecuted),
        (nobody, ms(100), Outcome::NotExecuted),
        (&[&[Try::Hang]], ms(100), Outcome::Unknown),
        (&[&[UNKNOWN, Try::Nobody]], ms(1_000), Outcome::Unknown),
    ] {
        let script = Script::new(what);
        let tried = call(&script, script.bounds(), sleep(after), |_| ()).await;
        assert_eq!(reason(&tried), ("INTERRUPTED", outcome));
        assert_eq!(tried.maybe_executed, outcome == Outcome::Unknown);
        // The clock of a test goes in milliseconds.
        assert!(script.started.elapsed() <= after + ms(1));
    }
}

#[test]
fn a_try_is_given_a_share_but_never_too_little() {
    let ms = Duration::from_millis;
    assert_eq!(share(ms(4_000), 3), ms(1_000));
    assert_eq!(share(ms(4_000), 1), ms(2_000));
    assert_eq!(share(ms(150), 3), ms(100));
    assert_eq!(share(ms(50), 3), ms(50));
}
