//! Limits the calls in progress on all connections together. An unfinished call costs memory, and a caller can begin as many
//! on each connection as it has streams. Response streams last as long as their callers like, so they have their own
//! permits: a health watch that runs for hours takes none from ordinary calls. Some permits are reserved for probes of the
//! replica's state, so that an overloaded replica still answers them.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use http_body_util::BodyExt as _;
use tokio::sync::Semaphore;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use crate::server::api::errors::Failure;
use crate::server::api::transport::origin::Origin;
use crate::server::runtime::Refusal;

/// The calls whose response stream need not end. A backup's stream does end, and only one runs at a time.
const STREAMS: [&str; 3] = [
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

/// The replica produces this call's answer piece by piece, so a long duration need not be the caller's fault.
const BACKUP: &str = "/ftqueue.v1.FTQueueAdmin/Backup";

/// The calls that probe a replica's state.
const PROBES: [&str; 3] = [
    "/grpc.health.v1.Health/Check",
    "/ftqueue.v1.FTQueueAdmin/Status",
    "/ftqueue.v1.Monitor/GetOverview",
];
/// How many permits are reserved for probes. Each is held only briefly, unless its caller does not read the answer.
const KEPT_FOR_PROBES: usize = 64;

/// Admits calls while permits are available.
#[derive(Clone)]
pub(in crate::server::api) struct Admission {
    calls: Permits,
    streams: Permits,
    /// A stream of reflection needs one of these too.
    reflections: Permits,
    probes: Permits,
}

#[derive(Clone)]
struct Permits {
    free: Arc<Semaphore>,
    limit: usize,
}

impl Admission {
    /// Takes the limits on calls, on streams, and on reflection streams among those.
    pub(in crate::server::api) fn new(calls: usize, streams: usize, reflections: usize) -> Self {
        let permits = |limit| Permits { free: Arc::new(Semaphore::new(limit)), limit };
        Self {
            calls: permits(calls),
            streams: permits(streams),
            reflections: permits(reflections),
            probes: permits(KEPT_FOR_PROBES),
        }
    }
}

impl<S> Layer<S> for Admission {
    type Service = Admitted<S>;

    fn layer(&self, service: S) -> Admitted<S> {
        Admitted { admission: self.clone(), service }
    }
}

/// A service that admission guards.
#[derive(Clone)]
pub(in crate::server::api) struct Admitted<S> {
    admission: Admission,
    service: S,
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
        let Admission { calls, streams, reflections, probes } = &self.admission;
        let path = request.uri().path();
        let is_stream = STREAMS.contains(&path);
        let unread = match request.extensions().get::<Arc<Origin>>() {
            Some(origin) if !is_stream && path != BACKUP => Some(Arc::clone(&origin.unread)),
            _ => None,
        };
        let is_reflection = is_stream && path != STREAMS[0];
        let reflection = is_reflection.then(|| Arc::clone(&reflections.free).try_acquire_owned());
        let Ok(reflection) = reflection.transpose() else {
            let failure = Failure::TooManyStreams { limit: reflections.limit };
            return Box::pin(async { Ok(Status::from(failure).into_http()) });
        };
        let Permits { free, limit } = if is_stream { streams } else { calls };
        let permit = Arc::clone(free).try_acquire_owned();
        let permit = match permit {
            Err(_) if PROBES.contains(&path) => Arc::clone(&probes.free).try_acquire_owned(),
            permit => permit,
        };
        let Ok(permit) = permit else {
            let failure = if is_stream {
                Failure::TooManyStreams { limit: *limit }
            } else {
                Failure::Refused(Refusal::Overloaded { limit: *limit })
            };
            return Box::pin(async { Ok(Status::from(failure).into_http()) });
        };
        let answer = self.service.call(request);
        Box::pin(async move {
            // The body holds the permit: an answer that its caller does not read stays in memory.
            Ok(answer.await?.map(|body| {
                let held = (permit, reflection, unread.map(|unread| unread.add()));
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
    use std::convert::Infallible;

    use bytes::Bytes;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use tokio::sync::Notify;
    use tonic::Code;
    use tower::service_fn;

    use super::*;

    fn request(path: &'static str) -> Request<Body> {
        Request::builder().uri(path).body(Body::default()).unwrap()
    }

    #[tokio::test]
    async fn a_stream_holds_its_own_permit_until_it_ends() {
        let mut service = Admission::new(1, 1, 1).layer(service_fn(|_| async {
            let nothing_yet = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
            Ok::<_, Infallible>(Response::new(Body::new(StreamBody::new(nothing_yet))))
        }));
        let mut answered = async |path| {
            let answer = service.call(request(path)).await.unwrap();
            let refused = Status::from_header_map(answer.headers());
            refused.map_or(Ok(answer), |status| Err(status.code()))
        };
        for path in STREAMS {
            let stream = answered(path).await.unwrap();
            assert_eq!(answered(path).await.err(), Some(Code::ResourceExhausted));
            for _ in 0..2 {
                assert!(answered("/grpc.health.v1.Health/Check").await.is_ok());
            }
            drop(stream);
        }
    }

    #[tokio::test]
    async fn only_some_streams_can_be_of_reflection() {
        let mut service = Admission::new(0, 3, 1).layer(service_fn(|_| async {
            let nothing_yet = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
            Ok::<_, Infallible>(Response::new(Body::new(StreamBody::new(nothing_yet))))
        }));
        let mut held = Vec::new();
        for (stream, admitted) in [(1, true), (2, false), (0, true), (0, true), (0, false)] {
            let answer = service.call(request(STREAMS[stream])).await.unwrap();
            assert_eq!(Status::from_header_map(answer.headers()).is_none(), admitted);
            held.push(answer);
        }
    }

    #[tokio::test]
    async fn a_probe_is_answered_when_all_permits_are_taken() {
        let mut service = Admission::new(1, 0, 0).layer(service_fn(|_| async {
            let not_read = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
            Ok::<_, Infallible>(Response::new(Body::new(StreamBody::new(not_read))))
        }));
        let mut held = Vec::new();
        let mut admitted = async |path| {
            let answer = service.call(request(path)).await.unwrap();
            let admitted = Status::from_header_map(answer.headers()).is_none();
            held.push(answer);
            admitted
        };
        let call = "/ftqueue.v1.FTQueue/QPop";
        assert!(admitted(call).await && !admitted(call).await);
        for index in 0..KEPT_FOR_PROBES {
            assert!(admitted(PROBES[index % PROBES.len()]).await);
        }
        assert!(!admitted(PROBES[0]).await);
    }

    #[tokio::test]
    async fn an_unread_answer_keeps_its_permit() {
        let mut service = Admission::new(1, 0, 0).layer(service_fn(|_| async {
            let not_read = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
            Ok::<_, Infallible>(Response::new(Body::new(StreamBody::new(not_read))))
        }));
        let mut refused = async || {
            let answer = service.call(request("/ftqueue.v1.FTQueue/QPop")).await.unwrap();
            (Status::from_header_map(answer.headers()).is_some(), answer)
        };
        let (first_refused, first) = refused().await;
        assert!(!first_refused && refused().await.0);
        drop(first);
        assert!(!refused().await.0);
    }

    #[tokio::test]
    async fn an_answer_is_unread_until_its_body_goes() {
        let address = ([127, 0, 0, 1], 1).into();
        let (unread, share) =
            (Arc::default(), crate::server::api::bounds::long_answers::Share::new());
        let origin = Arc::new(Origin { address, is_tls: false, chain: None, unread, share });
        let unread = &origin.unread;
        let mut service = Admission::new(9, 9, 9).layer(service_fn(|_| async {
            let not_read = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
            Ok::<_, Infallible>(Response::new(Body::new(StreamBody::new(not_read))))
        }));
        for (path, counts) in
            [("/ftqueue.v1.FTQueue/QPop", true), (BACKUP, false), (STREAMS[0], false)]
        {
            let mut request = request(path);
            request.extensions_mut().insert(Arc::clone(&origin));
            let answer = service.call(request).await.unwrap();
            assert!(!unread.has_waited_for_a_turn());
            assert_eq!(unread.has_waited_for_a_turn(), counts, "{path}");
            drop(answer);
            assert!(!unread.has_waited_for_a_turn());
        }
    }

    #[tokio::test]
    async fn a_call_beyond_the_limit_is_refused_until_a_permit_is_free() {
        let go_on = Arc::new(Notify::new());
        let waiting = Arc::clone(&go_on);
        let mut service = Admission::new(1, 0, 0).layer(service_fn(move |_| {
            let waiting = Arc::clone(&waiting);
            async move {
                waiting.notified().await;
                Ok::<_, Infallible>(Response::new(Body::default()))
            }
        }));
        let first = service.call(Request::new(Body::default()));
        let second = service.call(Request::new(Body::default())).await.unwrap();
        let status = Status::from_header_map(second.headers()).unwrap();
        assert_eq!(status.code(), Code::ResourceExhausted);

        go_on.notify_one();
        assert!(Status::from_header_map(first.await.unwrap().headers()).is_none());
        go_on.notify_one();
        let third = service.call(Request::new(Body::default())).await.unwrap();
        assert!(Status::from_header_map(third.headers()).is_none());
    }
}
