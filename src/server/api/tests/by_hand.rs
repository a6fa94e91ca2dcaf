//! Requests as no generated client sends them.

use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{Full, StreamBody};
use hyper::body::Frame;
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request};
use tonic::{Code, Status};
use tower::ServiceExt as _;

use super::{Edge, LONG, execute, reason_and_outcome};

/// Calls `QId`. Returns the response's headers, and its status if the call is refused. None if the client gave up first.
async fn call(
    edge: &Edge,
    headers: &[(&str, &str)],
    body: Body,
) -> Option<(HeaderMap, Option<Status>)> {
    let mut request =
        Request::post("/ftqueue.v1.FTQueue/QId").header("content-type", "application/grpc");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let answered = edge.channel().await.oneshot(request.body(body).unwrap());
    let answer = timeout(LONG, answered).await.expect("no answer").ok()?;
    let status = Status::from_header_map(answer.headers());
    Some((answer.headers().clone(), status))
}

/// An empty message of gRPC's framing, with this flag.
fn message(compressed: u8) -> Body {
    Body::new(Full::new(Bytes::copy_from_slice(&[compressed, 0, 0, 0, 0])))
}

/// A body that sends these bytes and then never ends.
fn endless(beginning: &'static [u8]) -> Body {
    let beginning = tokio_stream::once(Ok::<_, Status>(Frame::data(Bytes::from_static(beginning))));
    Body::new(StreamBody::new(beginning.chain(tokio_stream::pending())))
}

#[tokio::test]
async fn a_request_that_does_not_come_is_refused_at_its_deadline() {
    let edge = Edge::start().await;
    for beginning in [&[][..], &[0, 0, 0]] {
        let began = Instant::now();
        // The client gives up first only when the machine is too busy.
        let refused = loop {
            if let Some((_, refused)) =
                call(&edge, &[("grpc-timeout", "400m")], endless(beginning)).await
            {
                break refused;
            }
            assert!(began.elapsed() < LONG, "the client always gives up first");
        };
        assert!(began.elapsed() >= Duration::from_millis(200), "{:?}", began.elapsed());
        let status = refused.unwrap();
        assert_eq!(status.code(), Code::DeadlineExceeded, "{status:?}");
        let expected = ("DEADLINE_EXCEEDED".to_owned(), "not_executed".to_owned());
        assert_eq!(reason_and_outcome(&status), expected);
    }
}

#[tokio::test]
async fn the_message_says_whether_it_is_compressed() {
    let mut edge = Edge::start().await;
    let submissions = std::mem::replace(&mut edge.submissions, tokio::sync::mpsc::channel(1).1);
    tokio::spawn(execute(submissions));
    for encoding in ["identity", "gzip", "another"] {
        let (_, refused) = call(&edge, &[("grpc-encoding", encoding)], message(0)).await.unwrap();
        assert!(refused.is_none(), "{encoding}: {refused:?}");
    }
    for encoding in ["gzip", "another"] {
        let (headers, status) =
            call(&edge, &[("grpc-encoding", encoding)], message(1)).await.unwrap();
        let status = status.unwrap();
        assert_eq!(status.code(), Code::Unimplemented, "{status:?}");
        let expected = ("COMPRESSION_UNSUPPORTED".to_owned(), "not_executed".to_owned());
        assert_eq!(reason_and_outcome(&status), expected);
        assert_eq!(headers["grpc-accept-encoding"], "identity");
    }
}
