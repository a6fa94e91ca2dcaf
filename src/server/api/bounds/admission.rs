//! Gives each call a seat for its connection and a place among the calls in progress, or refuses it. An unfinished call costs
//! memory, and a caller can begin as many on each connection as it has streams. Response streams last as long as their callers
//! like, so they have their own places: a health watch that runs for hours takes none from ordinary calls. Urgent calls need no
//! seat, and have further places. So an overloaded replica still answers probes and admins, and workers finish their jobs.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use http_body_util::BodyExt as _;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use crate::server::api::access::gate::{Pass, account};
use crate::server::api::errors::Failure;
use crate::server::api::shares::{Crowded, Place, Pool};
use crate::server::api::transport::origin::Origin;
use crate::server::callers::Right;

/// The calls whose response stream need not end. A backup's stream does end, and only one runs at a time.
const STREAMS: [&str; 3] = [
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

/// The replica produces this call's answer piece by piece, so a long duration need not be the caller's fault.
const BACKUP: &str = "/ftqueue.v1.FTQueueAdmin/Backup";

/// Admits calls while their callers have shares.
#[derive(Clone)]
pub(in crate::server::api) struct Admission;

impl<S> Layer<S> for Admission {
    type Service = Admitted<S>;

    fn layer(&self, service: S) -> Admitted<S> {
        Admitted { service }
    }
}

/// A service that admission guards.
#[derive(Clone)]
pub(in crate::server::api) struct Admitted<S> {
    service: S,
}

/// The pool with further places for a call, if it is urgent.
fn urgency(request: &Request<Body>) -> Option<Pool> {
    let caller = request.extensions().get::<Pass>().and_then(|pass| pass.caller.as_deref());
    match request.uri().path().rsplit_once('/').unwrap_or_default() {
        // A new client can renew or ack only after its check.
        (
            "/ftqueue.v1.Queues",
            "Ack" | "Renew" | "Release" | "Commit" | "Save" | "CheckRelease",
        ) => Some(Pool::Finishes),
        ("/ftqueue.v1.FTQueueAdmin", _)
        | ("/ftqueue.v1.Monitor", "GetOverview" | "ListResources") => Some(Pool::Probes),
        _ => caller.filter(|it| it.has_on_all(Right::Admin)).map(|_| Pool::Probes),
    }
}

/// The place of a call. A stream of reflection has two.
fn places(request: &Request<Body>, origin: &Origin) -> Result<(Place, Option<Place>), Crowded> {
    let (path, account) = (request.uri().path(), account(request.extensions()));
    // Anybody can check the health, so that must close no connection of another.
    let is_health = path.starts_with("/grpc.health.");
    if !is_health
        && let Err(crowded) = origin.seat.claim(&account)
        && urgency(request).is_none()
    {
        origin.seat.note_refusal(&account.name);
        return Err(crowded);
    }
    if STREAMS.contains(&path) {
        let take =
            |pool| account.take(pool, 1).inspect_err(|_| account.note_refusal(Pool::Streams));
        let reflection = (path != STREAMS[0]).then(|| take(Pool::Reflections)).transpose()?;
        return Ok((take(Pool::Streams)?, reflection));
    }
    let place =
        account.take(if is_health { Pool::Checks } else { Pool::Calls }, 1).or_else(|crowded| {
            urgency(request).and_then(|pool| account.take(pool, 1).ok()).ok_or(crowded)
        });
    Ok((place.inspect_err(|_| account.note_refusal(Pool::Calls))?, None))
}

impl<S> Service<Request<Body>> for Admitted<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let origin = request.extensions().get::<Arc<Origin>>().expect("each connection has one");
        let places = match places(&request, origin) {
            Ok(places) => places,
            Err(crowded) => {
                return Box::pin(async { Ok(Status::from(Failure::Crowded(crowded)).into_http()) });
            }
        };
        let path = request.uri().path();
        let is_stream = STREAMS.contains(&path);
        let unread = (!is_stream && path != BACKUP).then(|| Arc::clone(&origin.unread));
        let busy = (!is_stream).then(|| origin.seat.busy());
        let answer = self.service.call(request);
        Box::pin(async move {
            // The body holds the place: an answer that its caller does not read stays in memory.
            Ok(answer.await?.map(|body| {
                let held = (places, busy, unread.map(|unread| unread.add()));
                Body::new(body.map_frame(move |frame| {
                    let _held = &held;
                    frame
                }))
            }))
        })
    }
}

#[cfg(test)]
mod tests {

    use bytes::Bytes;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use tonic::Code;
    use tower::service_fn;

    use super::*;
    use crate::server::api::bounds::capacity::Capacity;
    use crate::server::api::shares::{Presence, Shares};

    const POP: &str = "/ftqueue.v1.FTQueue/QPop";
    const PROBES: [&str; 3] = [
        "/grpc.health.v1.Health/Check",
        "/ftqueue.v1.FTQueueAdmin/Status",
        "/ftqueue.v1.Monitor/GetOverview",
    ];

    /// A connection whose caller reads no answer.
    struct Deaf {
        origin: Arc<Origin>,
        answers: Vec<Response<Body>>,
        _presence: Presence,
    }

    fn shares(calls: usize, streams: usize, reflections: usize) -> Shares {
        let capacity = Capacity {
            connections: 1,
            calls,
            finishes: 2,
            streams,
            reflections,
            ..Capacity::of(0)
        };
        Shares::new(&capacity, 1)
    }

    impl Deaf {
        fn to(shares: &Shares) -> Self {
            let presence = shares.enter(([127, 0, 0, 1], 1).into());
            Self {
                origin: Origin::new(&presence.seat, false),
                answers: Vec::new(),
                _presence: presence,
            }
        }

        fn begin(&self, path: &str) -> impl Future<Output = Result<Response<Body>, !>> + use<> {
            let mut service = Admission.layer(service_fn(|_| async {
                let not_read = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
                Ok::<_, !>(Response::new(Body::new(StreamBody::new(not_read))))
            }));
            let request = Request::builder().uri(path).extension(Arc::clone(&self.origin));
            service.call(request.body(Body::default()).unwrap())
        }

        async fn is_admitted(&mut self, path: &str) -> bool {
            let answer = self.begin(path).await.unwrap();
            let refusal = Status::from_header_map(answer.headers());
            self.answers.push(answer);
            refusal.inspect(|it| assert_eq!(it.code(), Code::ResourceExhausted)).is_none()
        }
    }

    #[tokio::test]
    async fn a_stream_holds_its_own_place_until_it_ends() {
        let mut caller = Deaf::to(&shares(1, 1, 1));
        for path in STREAMS {
            assert!(caller.is_admitted(path).await && !caller.is_admitted(path).await);
            assert!(caller.is_admitted(POP).await);
            caller.answers.clear();
        }
    }

    #[tokio::test]
    async fn only_some_streams_can_be_of_reflection() {
        let mut caller = Deaf::to(&shares(0, 3, 1));
        for (stream, admitted) in [(1, true), (2, false), (0, true), (0, true), (0, false)] {
            assert_eq!(caller.is_admitted(STREAMS[stream]).await, admitted);
        }
    }

    #[tokio::test]
    async fn probes_and_acks_are_answered_when_all_places_are_taken() {
        let mut caller = Deaf::to(&shares(1, 0, 0));
        assert!(caller.is_admitted(POP).await && !caller.is_admitted(POP).await);
        for index in 0..Capacity::of(0).probes {
            assert!(caller.is_admitted(PROBES[1 + index % 2]).await);
        }
        assert!(!caller.is_admitted(PROBES[1]).await && caller.is_admitted(PROBES[0]).await);
        for (call, admitted) in [("Ack", true), ("Renew", true), ("Ack", false)] {
            assert_eq!(caller.is_admitted(&format!("/ftqueue.v1.Queues/{call}")).await, admitted);
        }
    }

    #[tokio::test]
    async fn a_guest_serves_only_urgent_calls_until_a_seat_is_free() {
        let shares = shares(9, 9, 9);
        let (seated, mut guest) = (Deaf::to(&shares), Deaf::to(&shares));
        assert!(!guest.is_admitted(POP).await);
        for path in PROBES.into_iter().chain(["/ftqueue.v1.Queues/Ack"]) {
            assert!(guest.is_admitted(path).await, "{path}");
        }
        drop(seated);
        assert!(guest.is_admitted(POP).await);
    }

    #[tokio::test]
    async fn a_call_keeps_its_place_until_its_answer_is_read() {
        let mut caller = Deaf::to(&shares(1, 0, 0));
        let first = caller.begin(POP);
        assert!(!caller.is_admitted(POP).await);
        let answer = first.await;
        assert!(!caller.is_admitted(POP).await);
        drop(answer);
        assert!(caller.is_admitted(POP).await);
    }

    #[tokio::test]
    async fn an_answer_is_unread_until_its_body_goes() {
        let caller = Deaf::to(&shares(9, 9, 9));
        let unread = &caller.origin.unread;
        for (path, counts) in [(POP, true), (BACKUP, false), (STREAMS[0], false)] {
            let answer = caller.begin(path).await;
            assert!(!unread.has_waited_for_a_turn());
            assert_eq!(unread.has_waited_for_a_turn(), counts, "{path}");
            drop(answer);
            assert!(!unread.has_waited_for_a_turn());
        }
    }
}
