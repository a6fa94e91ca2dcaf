//! How long a caller waits.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use tokio::time::{Sleep, sleep};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Request, Status};

use super::errors::Failure;
use crate::server::runtime::Refusal;

/// The header that says it.
pub(super) const HEADER: &str = "grpc-timeout";
/// The timeout of a call without the header.
const DEFAULT: Duration = Duration::from_secs(10);
/// The longest timeout, whatever the header says.
pub(super) const LONGEST: Duration = Duration::from_secs(60);
/// The calls whose requests are streams: these last as long as their callers like.
const STREAMS: &str = "/grpc.reflection.";

/// When a request's headers came: the caller's time began before that, and its body may be late.
#[derive(Clone, Copy)]
pub(super) struct Arrived(Instant);

impl Arrived {
    /// How long ago that was.
    pub(super) fn elapsed(self) -> Duration {
        self.0.elapsed()
    }
}

/// Notes when a request's headers came, and ends the wait for its body at the caller's deadline.
pub(super) fn begin(mut request: http::Request<Body>) -> http::Request<Body> {
    let arrived = Arrived(Instant::now());
    request.extensions_mut().insert(arrived);
    if request.uri().path().starts_with(STREAMS) {
        return request;
    }
    let header = request.headers().get(HEADER).and_then(|value| value.to_str().ok());
    let timeout = timeout(header);
    request.map(|body| Body::new(Awaited { body, arrived, timeout, deadline: None }))
}

/// A request's body that has to come in time.
struct Awaited {
    body: Body,
    arrived: Arrived,
    timeout: Duration,
    /// Nearly every body comes with its headers, and needs no timer.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl hyper::body::Body for Awaited {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { body, arrived, timeout, deadline } = &mut *self;
        if let Poll::Ready(frame) = Pin::new(body).poll_frame(context) {
            return Poll::Ready(frame);
        }
        let left = timeout.saturating_sub(arrived.elapsed());
        ready!(deadline.get_or_insert_with(|| Box::pin(sleep(left))).as_mut().poll(context));
        let refusal = Refusal::DeadlineExceeded {
            sent: false,
            waited: arrived.elapsed(),
            waiting_for: "the rest of the request".to_owned(),
        };
        Poll::Ready(Some(Err(Failure::Refused(refusal).into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// How long a call may wait for its answer, by its `grpc-timeout` header. Zero: it may not wait at all.
///
/// Shorter than the header by a margin, so that the caller gets our answer, which says what is known of the outcome, before
/// it gives up by itself. A header that breaks the rules of gRPC counts as none.
pub(super) fn timeout(header: Option<&str>) -> Duration {
    match header.and_then(parse) {
        Some(timeout) => (timeout - margin(timeout)).min(LONGEST),
        None => DEFAULT,
    }
}

/// The time that a call has left to wait for its answer.
pub(super) fn timeout_of<T>(request: &Request<T>) -> Duration {
    time_left(request.metadata(), request.extensions())
}

fn time_left(metadata: &tonic::metadata::MetadataMap, extensions: &tonic::Extensions) -> Duration {
    let header = metadata.get(HEADER);
    let since = extensions.get::<Arrived>().map_or(Duration::ZERO, |at| at.elapsed());
    timeout(header.and_then(|value| value.to_str().ok())).saturating_sub(since)
}

/// The refusal for a call whose timeout is zero.
pub(super) fn no_time() -> Refusal {
    Refusal::DeadlineExceeded {
        sent: false,
        waited: Duration::ZERO,
        waiting_for: "nothing, since the call came with no time left".to_owned(),
    }
}

/// How much is subtracted from the header's timeout; never more than half.
///
/// The header may be longer than the caller's own deadline: gRPC's C core, which Python, C++, Ruby and PHP share, sends three
/// digits and rounds up, by less than 1 %. The answer's way back gets a tenth of the time, within 1 and 50 ms.
fn margin(timeout: Duration) -> Duration {
    let rounding = timeout / 100;
    let way_back = (timeout / 10).clamp(Duration::from_millis(1), Duration::from_millis(50));
    (rounding + way_back).min(timeout / 2)
}

/// At most eight digits and a unit, as the gRPC protocol over HTTP/2 has it.
fn parse(header: &str) -> Option<Duration> {
    let unit = header.chars().last()?;
    let digits = header.strip_suffix(unit)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let value: u64 = digits.parse().ok()?;
    match unit {
        'H' => Some(Duration::from_secs(value * 3_600)),
        'M' => Some(Duration::from_secs(value * 60)),
        'S' => Some(Duration::from_secs(value)),
        'm' => Some(Duration::from_millis(value)),
        'u' => Some(Duration::from_micros(value)),
        'n' => Some(Duration::from_nanos(value)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt as _, StreamBody};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_streams_may_come_as_late_as_they_like() {
        let minute = Duration::from_secs(60);
        for (path, expected) in
            [("/ftqueue.v1.FTQueue/QPop", true), ("/grpc.reflection.v1.ServerReflection/x", false)]
        {
            let never = tokio_stream::pending::<Result<Frame<Bytes>, Status>>();
            let body = Body::new(StreamBody::new(never));
            let request = http::Request::builder().uri(path).body(body).unwrap();
            let came = tokio::time::timeout(minute, begin(request).into_body().frame()).await;
            assert_eq!(came.is_ok_and(|frame| frame.unwrap().is_err()), expected, "{path}");
        }
    }

    fn micros(header: &str) -> u128 {
        timeout(Some(header)).as_micros()
    }

    #[test]
    fn a_margin_is_kept_for_the_way_back() {
        assert_eq!(micros("1S"), 940_000);
        assert_eq!(micros("100m"), 89_000);
        assert_eq!(micros("5m"), 3_950);
        assert_eq!(micros("1m"), 500);
        assert_eq!(micros("100u"), 50);
        assert_eq!(micros("0n"), 0);
    }

    /// The header of gRPC's C core: milliseconds, of which three digits count, rounded up.
    fn rounded_header(deadline: u64) -> String {
        let mut unit = 1;
        while deadline / unit >= 1_000 {
            unit *= 10;
        }
        format!("{}m", deadline.next_multiple_of(unit))
    }

    #[test]
    fn an_answer_comes_before_a_deadline_whose_header_was_rounded_up() {
        assert_eq!(rounded_header(10_001), "10100m");
        for deadline in 1..=70_000 {
            let header = rounded_header(deadline);
            let deadline = Duration::from_millis(deadline);
            let left = deadline.checked_sub(timeout(Some(&header)));
            let way_back = (deadline / 10).min(Duration::from_millis(50));
            assert!(left.is_some_and(|left| left >= way_back), "{deadline:?}, {header}: {left:?}");
        }
    }

    #[test]
    fn long_waits_are_cut() {
        for header in ["61S", "99999999H", "2M"] {
            assert_eq!(timeout(Some(header)), LONGEST, "{header}");
        }
    }

    #[test]
    fn no_header_or_nonsense_is_the_default() {
        assert_eq!(timeout(None), DEFAULT);
        for header in ["", "S", "1", "1s", "-1S", "+1S", "1.5S", "123456789S", " 1S", "1é", "é"] {
            assert_eq!(timeout(Some(header)), DEFAULT, "{header}");
        }
    }
}
