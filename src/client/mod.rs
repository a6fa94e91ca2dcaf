//! The client of a cluster. It retries at any replica until one answers, and each request is executed only once.
//!
//! [`Client`] is what users have. Below it: [`retry`] makes one call out of tries, [`names`] says under which name,
//! [`replicas`] knows which replicas to try, [`learn`] follows changes of their list, [`host`] finds the addresses of a
//! name, [`replica`] keeps a connection to each, and a [`Link`] carries the tries, with the [`Credentials`]. [`Connection`]
//! makes single tries, which is all that `bench` wants. [`queues`] has the calls of work queues, [`worker`] works on them.

mod actions;
mod ask;
mod asking;
mod backoff;
mod codec;
mod connection;
mod credentials;
mod endpoint;
mod error;
#[cfg(feature = "server")]
mod everywhere;
mod failure;
mod foreign;
mod host;
mod learn;
mod link;
mod location;
mod messages;
#[cfg(feature = "server")]
mod monitor;
mod named_push;
mod names;
mod options;
mod queues;
pub(crate) mod random;
mod release;
mod replica;
mod replicas;
mod retry;
mod statuses;
#[cfg(test)]
pub(crate) mod test_replica;
mod test_server;
mod worker;

use std::fmt;
use std::future::{Future, pending};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use self::asking::{AnyAsking, Asking};
use self::host::{Resolve, resolve};
use self::learn::Learner;
use self::names::{Ended, Names};
use self::replica::Connected;
use self::replicas::Replicas;
use self::retry::{Bounds, Cluster, Step, Tried};
use crate::model::operation::{Answer, IntegerOp, QueueId, RequestName};

pub(crate) use ask::Ask;
pub(crate) use connection::Connection;
pub(crate) use credentials::{Credentials, Source};
pub use endpoint::{Endpoint, InvalidEndpoint};
pub use error::CallError;
pub use failure::Outcome;
pub(crate) use failure::{Failure, FailureCause, code_name};
pub(crate) use link::{Answers, Link, decode};
pub(crate) use location::Location;
pub(crate) use named_push::NamedPush;
pub use options::ClientOptions;
pub use queues::{
    Cause, Change, ChildResult, Children, Commit, Filter, FlowAction, FlowChange, HandlerState,
    ItemState, Job, JobFailure, JobId, JobSource, KeyInfo, Leases, LeftDead, LeftDeadReason, Moved,
    NewJob, NewSchedule, NewSignal, NewSubscription, Overrides, Page, Policy, Progress, Published,
    QueueInfo, QueueUpdate, Rate, ReceiveOptions, Received, Release, Results, ResultsOf, RetryMode,
    Save, Saved, Schedule, Selection, Signal, SignalWait, Signalled, StepFailed, Subscription,
    Target, WaitState,
};
pub(crate) use queues::{is_removed_first, publish_request, push_request};
pub use test_server::{Sent, TestServer};
pub(crate) use worker::{BATCH, LABEL};
pub use worker::{
    Batch, Flow, InvalidBatch, Joined, SignalValue, Spawn, TimedOut, Trouble, Worker,
};

/// A replica's answer to an operation that was executed and not rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Answered<T = Answer> {
    /// The answer.
    pub answer: T,
    /// The operation's position in the order of all operations, from 1.
    pub sequence: u64,
    /// Whether the answer is that of an earlier execution under the same request name: an earlier try was executed,
    /// and its answer lost.
    pub duplicate: bool,
}

/// How a call ended, and where.
#[derive(Debug)]
pub(crate) struct Called<T = Answer> {
    /// The replica that answered, or that the failure is from.
    pub location: Location,
    /// The request's name, if it had one.
    pub request: Option<RequestName>,
    /// The answer.
    pub result: Result<Answered<T>, Failure>,
}

impl<A> Called<A> {
    /// Converts the answer to its operation's type.
    pub(crate) fn typed<T>(
        self,
        read: impl FnOnce(A) -> Option<T>,
    ) -> Result<Answered<T>, CallError> {
        let Self { location, request, result } = self;
        let typed = result.and_then(|Answered { answer, sequence, duplicate }| {
            let answer = read(answer)
                .ok_or_else(|| Failure::bad_answer("the answer is that of another operation"))?;
            Ok(Answered { answer, sequence, duplicate })
        });
        typed.map_err(|failure| CallError::new(failure, location, request))
    }
}

/// A client of a cluster. Each of its requests is executed only once.
///
/// A call tries one replica after the other, with pauses between the rounds (exponential backoff with full jitter), until
/// one answers or the timeout is over. Each try has its share of the time, so a replica that hangs does not use it up. An
/// endpoint whose name has several addresses counts as a replica at each of them; the name is resolved again whenever a
/// connection is made. A request that changes state carries a name, and the replicas execute each name only once. So a try
/// whose answer was lost can safely be repeated. [`CallError::outcome`] says what is known when the time was up.
///
/// The cluster must have finished its upgrade to this library's release. The first call asks for that. Until then, calls fail
/// with `METHOD_UNKNOWN` or `UPGRADE_UNDER_WAY`, and are not sent.
///
/// If the cluster's list of replicas changes, the client learns the new endpoints, and tries them after those that it was
/// given. For that it asks a replica for its status every 10 s, on a task that ends with the last clone.
///
/// Clones share the connections and the name, and can call concurrently. A call that is dropped may still be executed. At
/// most 32 requests that change state are in flight, and only one until the first has been answered. The rest wait, within
/// their timeouts. If the replicas have forgotten the client, as they can after a long pause, it continues under a new name,
/// unless the caller chose the name.
///
/// A request of unknown outcome can be repeated under its name. The replicas keep a client's last 32 answers, and the client
/// switches to a new name before it would make them forget this one. A name that the caller chose never changes. Instead,
/// requests whose numbers are 32 or more above wait: for as long as a call may take, and while the request is being
/// repeated.
///
/// ```no_run
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// use ftqueue::{Client, ClientOptions, Endpoint, Outcome};
///
/// let endpoints = ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"];
/// let endpoints = endpoints.iter().map(|endpoint| endpoint.parse()).collect::<Result<Vec<Endpoint>, _>>()?;
/// let client = Client::new(endpoints, ClientOptions::default());
///
/// let queue = client.create(7).await?.answer;
/// match client.push(queue, 42).await {
///     Ok(pushed) => println!("pushed as operation {}", pushed.sequence),
///     // It may have been executed: by the same name it can be tried again later, and is not doubled.
///     Err(error) if error.outcome() == Outcome::Unknown => {
///         let request = error.request().expect("a push has a name").clone();
///         client.named(request).push(queue, 42).await?;
///     }
///     Err(error) => return Err(error.into()),
/// }
/// assert_eq!(client.pop(queue).await?.answer, Some(42));
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
    unreached: Option<Unreached>,
}

/// A callback that gets the reason why no replica can be reached.
type Unreached = Arc<dyn Fn(&str) + Send + Sync>;

struct Inner {
    replicas: Arc<Replicas>,
    learner: Learner,
    timeout: Duration,
    names: Names,
    /// Until the cluster is known to have this library's [`release`].
    must_check: AtomicBool,
    /// See [`Client::skipped_retries`].
    skipped: queues::Skipped,
    unanswered: queues::Unanswered,
}

impl Client {
    /// Creates a client of the replicas at `endpoints`. It does not connect yet. Any one endpoint of a cluster is enough;
    /// with all of them, calls succeed while a majority of the replicas is up. One name that resolves to all replicas is as
    /// good as an endpoint for each.
    ///
    /// # Panics
    /// When there is no endpoint, or the operating system gives no random bytes for a name.
    pub fn new(endpoints: impl IntoIterator<Item = Endpoint>, options: ClientOptions) -> Self {
        Self::resolving(endpoints, options, Arc::new(resolve))
    }

    /// The same, with names that `resolve` knows.
    fn resolving(
        endpoints: impl IntoIterator<Item = Endpoint>,
        options: ClientOptions,
        resolve: Resolve,
    ) -> Self {
        let ClientOptions { timeout, name, credentials, checks_release } = options;
        let given = |(client, next)| Names::given(client, next, timeout);
        let names = name.map_or_else(Names::random, given);
        let replicas = Arc::new(Replicas::new(endpoints, resolve, credentials));
        let (learner, skipped, unanswered) = Default::default();
        let must_check = AtomicBool::new(checks_release);
        let inner = Inner { replicas, learner, timeout, names, must_check, skipped, unanswered };
        Self { inner: Arc::new(inner), unreached: None }
    }

    /// Calls `tell` with the reason, once for each call, if no replica can be reached at first and the call keeps trying.
    #[must_use]
    pub fn on_unreached(self, tell: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { unreached: Some(Arc::new(tell)), ..self }
    }

    /// The queue of a label, any integer; made if there is none.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn create(&self, label: i64) -> Result<Answered<QueueId>, CallError> {
        self.call(IntegerOp::Create { label }).await.typed(queue)
    }

    /// Destroys a queue and what is in it. Its id is never used again; its label is free.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if no queue has the id.
    pub async fn destroy(&self, queue: QueueId) -> Result<Answered<()>, CallError> {
        self.call(IntegerOp::Destroy { queue }).await.typed(destroyed)
    }

    /// The queue of a label, if there is one.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn id(&self, label: i64) -> Result<Answered<Option<QueueId>>, CallError> {
        self.call(IntegerOp::Id { label }).await.typed(|answer| match answer {
            Answer::Label(queue) => Some(queue),
            _ => None,
        })
    }

    /// Appends an item, any integer, at the tail of a queue.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if no queue has the id.
    pub async fn push(&self, queue: QueueId, item: i64) -> Result<Answered<()>, CallError> {
        self.call(IntegerOp::Push { queue, item }).await.typed(pushed)
    }

    /// Removes the item at the head of a queue; none if it is empty.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if no queue has the id.
    pub async fn pop(&self, queue: QueueId) -> Result<Answered<Option<i64>>, CallError> {
        self.call(IntegerOp::Pop { queue }).await.typed(item)
    }

    /// The item at the head of a queue, which stays there; none if the queue is empty.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if no queue has the id.
    pub async fn top(&self, queue: QueueId) -> Result<Answered<Option<i64>>, CallError> {
        self.call(IntegerOp::Top { queue }).await.typed(item)
    }

    /// The number of items in a queue.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if no queue has the id.
    pub async fn size(&self, queue: QueueId) -> Result<Answered<u64>, CallError> {
        self.call(IntegerOp::Size { queue }).await.typed(|answer| match answer {
            Answer::Size(size) => Some(size),
            _ => None,
        })
    }

    /// Calls under a name of the caller's choice: to try a request again whose outcome is unknown, by the name of its
    /// [`CallError::request`], or for callers that number their requests themselves.
    ///
    /// The operation must be that of the first try: another is refused, with the reason `REQUEST_REUSED`.
    pub fn named(&self, request: RequestName) -> Named<'_> {
        Named { client: self, request }
    }

    /// The name under which the next request goes out.
    pub fn name(&self) -> Box<str> {
        self.inner.names.client()
    }

    /// Switches to a new name, unless the caller chose the name. Another process may repeat a request under the old name,
    /// and continue from there.
    pub(crate) fn leave_name(&self) {
        self.inner.names.leave();
    }

    /// The endpoints, as they were given.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.inner.replicas.endpoints()
    }

    /// How long each call may take.
    pub(crate) fn timeout(&self) -> Duration {
        self.inner.timeout
    }

    /// The replica that the next call tries first.
    pub(crate) fn first(&self) -> Location {
        self.inner.replicas.first()
    }

    /// Executes an operation, under the next name if it changes state.
    pub(crate) async fn call<A: Ask>(&self, ask: A) -> Called<A::Answer> {
        let mut unreached = |why: &Failure| {
            if let Some(tell) = &self.unreached {
                tell(&why.message);
            }
        };
        // Both types are erased from here on: see `asking`.
        let stop: Pin<&mut (dyn Future<Output = ()> + Send)> = pin!(pending());
        let unreached: &mut (dyn FnMut(&Failure) + Send) = &mut unreached;
        let asking = Asking::new(ask);
        let called = self.call_any(&asking, None, stop, unreached).await;
        asking.answered(called)
    }

    /// The same under this name, if there is one; it may have been tried before. Ends when `stop` completes, and then
    /// returns the name and what is known of the outcome. If no replica can be reached at first and the call keeps trying,
    /// `unreached` gets the reason.
    pub(crate) async fn call_until<A: Ask>(
        &self,
        ask: A,
        name: Option<RequestName>,
        stop: impl Future<Output = ()>,
        mut unreached: impl FnMut(&Failure),
    ) -> Called<A::Answer> {
        let stop: Pin<&mut dyn Future<Output = ()>> = pin!(stop);
        let unreached: &mut dyn FnMut(&Failure) = &mut unreached;
        let asking = Asking::new(ask);
        let called = self.call_any(&asking, name, stop, unreached).await;
        asking.answered(called)
    }

    async fn call_any<S: Future<Output = ()> + ?Sized, T: FnMut(&Failure) + ?Sized>(
        &self,
        ask: &dyn AnyAsking,
        name: Option<RequestName>,
        stop: Pin<&mut S>,
        unreached: &mut T,
    ) -> Called<()> {
        let deadline = Instant::now() + self.inner.timeout + ask.wait();
        if name.is_none() && ask.is_named() {
            return self.call_by_next_name(ask, deadline, stop, unreached).await;
        }
        let Inner { names, timeout, .. } = &*self.inner;
        if let Some(name) = &name {
            names.again(name, *timeout);
        }
        let bounds = Bounds { deadline, maybe_executed: name.is_some() };
        let tried = self.inner.tries(ask, name.as_ref(), bounds, stop, unreached).await;
        if let Some(name) = &name {
            names.end_again(name, ended(&tried.result));
        }
        called(tried, name)
    }

    async fn call_by_next_name<S: Future<Output = ()> + ?Sized, T: FnMut(&Failure) + ?Sized>(
        &self,
        ask: &dyn AnyAsking,
        deadline: Instant,
        mut stop: Pin<&mut S>,
        unreached: &mut T,
    ) -> Called<()> {
        let not_sent =
            |failure| Called { location: self.first(), request: None, result: Err(failure) };
        let bounds = Bounds { deadline, maybe_executed: false };
        let mut was_late = false;
        loop {
            let ticket = tokio::select! {
                biased;
                () = &mut stop => return not_sent(Failure::interrupted(false)),
                ticket = timeout_at(deadline, self.inner.names.take()) => ticket,
            };
            let Ok(ticket) = ticket else {
                return not_sent(Failure::not_sent());
            };
            let name = Some(ticket.request());
            let (stop, unreached) = (stop.as_mut(), &mut *unreached);
            let tried = self.inner.tries(ask, name, bounds, stop, unreached).await;
            let request = ticket.request().clone();
            let ended = ended(&tried.result);
            ticket.end(ended);
            // If no try can have executed the request, it is safe to send under a new name, although the replicas could not
            // know that. They refuse number 1 only if it arrived late.
            let renewed = *self.name() != *request.client;
            let safe = !tried.maybe_executed && (request.number > 1 || !was_late);
            if ended == Ended::Forgotten && renewed && safe {
                was_late |= request.number == 1;
                continue;
            }
            return called(tried, Some(request));
        }
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let endpoints: Vec<_> = self.endpoints().collect();
        f.debug_struct("Client").field("name", &self.name()).field("endpoints", &endpoints).finish()
    }
}

impl Inner {
    /// All tries of a call, after those of the check if it is the first.
    async fn tries(
        &self,
        ask: &dyn AnyAsking,
        request: Option<&RequestName>,
        bounds: Bounds,
        stop: impl Future<Output = ()>,
        unreached: impl FnOnce(&Failure),
    ) -> Tried<()> {
        let (mut stop, mut unreached) = (pin!(stop), Some(unreached));
        let mut once = |why: &Failure| unreached.take().into_iter().for_each(|tell| tell(why));
        let (replicas, learner) = (&self.replicas, &self.learner);
        if self.must_check.load(Relaxed) {
            let check = Asking::new(release::request());
            let calls = Calls { replicas, learner, ask: &check, request: None };
            let checked = retry::call(&calls, bounds, stop.as_mut(), &mut once).await;
            if let Err(failure) = checked.result {
                let maybe_executed = bounds.maybe_executed;
                let result = Err(retry::in_all(release::refusal(failure), maybe_executed));
                return Tried { location: checked.location, result, maybe_executed };
            }
            self.must_check.store(false, Relaxed);
        }
        let calls = Calls { replicas, learner, ask, request };
        retry::call(&calls, bounds, stop.as_mut(), &mut once).await
    }
}

fn called<T>(tried: Tried<T>, request: Option<RequestName>) -> Called<T> {
    let Tried { location, result, .. } = tried;
    Called { location, request, result }
}

/// One call at any of the replicas.
struct Calls<'a> {
    replicas: &'a Arc<Replicas>,
    learner: &'a Learner,
    ask: &'a dyn AnyAsking,
    request: Option<&'a RequestName>,
}

impl Cluster for Calls<'_> {
    type Route = Connected;
    type Answer = ();

    fn first(&self) -> Location {
        self.replicas.first()
    }

    fn steps(&self) -> Vec<Step<Connected>> {
        self.replicas.steps()
    }

    fn wait(&self) -> Duration {
        self.ask.wait()
    }

    fn is_repeatable(&self) -> bool {
        self.ask.is_repeatable()
    }

    async fn call(&self, connected: Connected, timeout: Duration) -> Result<Answered<()>, Failure> {
        let result = connected.call(self.ask, self.request, timeout).await;
        if ended(&result) == Ended::Executed {
            // The one that answered before may be gone for good.
            let has_moved = self.replicas.answered(connected.replica());
            self.learner.follow(self.replicas, has_moved);
        } else if result.as_ref().is_err_and(|failure| failure.reason == learn::REMOVED) {
            self.learner.follow(self.replicas, true);
        }
        result
    }
}

/// Calls of a [`Client`] under a name of the caller's choice: see [`Client::named`].
///
/// The name may have been tried before. So the outcome is [`Outcome::NotExecuted`] only if no try can ever have been
/// executed, as with a queue id that no queue can have.
#[derive(Debug)]
#[must_use]
pub struct Named<'a> {
    client: &'a Client,
    request: RequestName,
}

impl Named<'_> {
    /// As [`Client::create`].
    ///
    /// # Errors
    /// As [`Client::create`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn create(self, label: i64) -> Result<Answered<QueueId>, CallError> {
        self.call(IntegerOp::Create { label }).await.typed(queue)
    }

    /// As [`Client::destroy`].
    ///
    /// # Errors
    /// As [`Client::destroy`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn destroy(self, queue: QueueId) -> Result<Answered<()>, CallError> {
        self.call(IntegerOp::Destroy { queue }).await.typed(destroyed)
    }

    /// As [`Client::push`].
    ///
    /// # Errors
    /// As [`Client::push`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn push(self, queue: QueueId, item: i64) -> Result<Answered<()>, CallError> {
        self.call(IntegerOp::Push { queue, item }).await.typed(pushed)
    }

    /// As [`Client::pop`].
    ///
    /// # Errors
    /// As [`Client::pop`], and `REQUEST_REUSED` or `REQUEST_FORGOTTEN`.
    pub async fn pop(self, queue: QueueId) -> Result<Answered<Option<i64>>, CallError> {
        self.call(IntegerOp::Pop { queue }).await.typed(item)
    }

    async fn call<A: Ask>(self, ask: A) -> Called<A::Answer> {
        let stop: Pin<&mut (dyn Future<Output = ()> + Send)> = pin!(pending());
        let unreached: &mut (dyn FnMut(&Failure) + Send) = &mut |_| ();
        let asking = Asking::new(ask);
        let called = self.client.call_any(&asking, Some(self.request), stop, unreached).await;
        asking.answered(called)
    }
}

fn queue(answer: Answer) -> Option<QueueId> {
    match answer {
        Answer::Queue(queue) => Some(queue),
        _ => None,
    }
}

fn destroyed(answer: Answer) -> Option<()> {
    (answer == Answer::Destroyed).then_some(())
}

fn pushed(answer: Answer) -> Option<()> {
    (answer == Answer::Pushed).then_some(())
}

fn item(answer: Answer) -> Option<Option<i64>> {
    match answer {
        Answer::Item(item) => Some(item),
        _ => None,
    }
}

fn ended<T>(result: &Result<Answered<T>, Failure>) -> Ended {
    match result {
        Ok(_) => Ended::Executed,
        Err(failure) if failure.is_forgotten() => Ended::Forgotten,
        Err(failure) => match failure.outcome {
            Outcome::Executed { .. } => Ended::Executed,
            Outcome::NotExecuted => Ended::NotExecuted,
            Outcome::Unknown => Ended::Unknown,
        },
    }
}

#[cfg(test)]
mod tests;
