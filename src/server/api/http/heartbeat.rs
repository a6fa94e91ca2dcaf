//! Heartbeats for HTTP/1.1, which has no pings. They let a caller tell a call that waits from a replica that hangs.
//!
//! A request asks for them with `Connection: heartbeat-ms` and `Heartbeat-Ms: 375`. Until its response begins, it gets
//! `102 Processing` at that interval. The first such request of a connection also gets one at once, to show that they pass.
//! A probe on a second connection would not do: a load balancer can lead that one to another replica.

use std::io;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::header::CONNECTION;
use hyper::{Request, Version};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::yield_now;
use tokio::time::timeout;

const HEADER: &str = "heartbeat-ms";
const BEAT: &[u8] = b"HTTP/1.1 102 Processing\r\n\r\n";
const SHORTEST: Duration = Duration::from_millis(50);

/// The interval that a request asks for.
pub(super) fn interval<B>(request: &Request<B>) -> Option<Duration> {
    let headers = request.headers();
    let milliseconds: u32 = headers.get(HEADER)?.to_str().ok()?.parse().ok()?;
    // Proxies replace `Connection`. Some of them would take an interim response for the final one.
    let mut options = headers.get(CONNECTION)?.to_str().ok()?.split(',');
    let is_direct = options.any(|option| option.trim().eq_ignore_ascii_case(HEADER));
    (is_direct && request.version() == Version::HTTP_11)
        .then(|| Duration::from_millis(milliseconds.into()).max(SHORTEST))
}

/// What the requests of one connection share with its stream. One task polls both.
#[derive(Default)]
pub(super) struct Heartbeat {
    has_begun: AtomicBool,
    is_due: AtomicBool,
}

impl Heartbeat {
    /// Awaits a response, and makes a heartbeat due after each interval.
    pub(super) async fn during<F: Future>(&self, response: F, interval: Duration) -> F::Output {
        if !self.has_begun.swap(true, Relaxed) {
            self.is_due.store(true, Relaxed);
            yield_now().await;
        }
        let mut response = pin!(response);
        loop {
            let ended = timeout(interval, &mut response).await;
            self.is_due.store(ended.is_err(), Relaxed);
            if let Ok(response) = ended {
                return response;
            }
        }
    }

    pub(super) fn on<S>(&self, stream: S) -> Beating<'_, S> {
        Beating { stream, heartbeat: self, unsent: &[] }
    }
}

/// A stream that writes the heartbeats, because hyper's server cannot send interim responses.
pub(super) struct Beating<'a, S> {
    stream: S,
    heartbeat: &'a Heartbeat,
    /// The rest of a heartbeat, which must leave before any other byte.
    unsent: &'static [u8],
}

impl<S: AsyncWrite + Unpin> Beating<'_, S> {
    fn poll_unsent(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.unsent = &self.unsent[written..],
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Beating<'_, S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Beating<'_, S> {
    /// hyper flushes after each poll of a response, once it has written all that it holds. So no message is cut in two.
    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.heartbeat.is_due.swap(false, Relaxed) && self.unsent.is_empty() {
            self.unsent = BEAT;
        }
        ready!(self.poll_unsent(context))?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_unsent(context))?;
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use hyper::Response;
    use hyper::server::conn::http1;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
    use tokio::time::sleep;

    use super::*;

    #[test]
    fn only_the_next_hop_can_ask_and_not_for_a_flood() {
        let asked = |connection, value, version| {
            let request = Request::builder().header(CONNECTION, connection).header(HEADER, value);
            interval(&request.version(version).body(()).unwrap()).map(|it| it.as_millis())
        };
        assert_eq!(asked("close, Heartbeat-Ms", "375", Version::HTTP_11), Some(375));
        assert_eq!(asked(HEADER, "0", Version::HTTP_11), Some(50));
        assert_eq!(asked(HEADER, "soon", Version::HTTP_11), None);
        assert_eq!(asked(HEADER, "375", Version::HTTP_10), None);
        assert_eq!(asked("keep-alive", "375", Version::HTTP_11), None);
    }

    #[tokio::test(start_paused = true)]
    async fn heartbeats_are_whole_and_do_not_pile_up_for_a_caller_that_reads_late() {
        for (reads_after, beats) in [(Duration::ZERO, 4), (10 * SHORTEST, 1)] {
            let ((mut caller, stream), heartbeat) = (duplex(5), Heartbeat::default());
            let respond = async || {
                sleep(SHORTEST * 7 / 2).await;
                io::Result::Ok(Response::new("fine".to_owned()))
            };
            let service = service_fn(|_| heartbeat.during(respond(), SHORTEST));
            let stream = TokioIo::new(heartbeat.on(stream));
            let mut read = Vec::new();
            let call = async {
                caller.write_all(b"GET / HTTP/1.1\r\nConnection: close\r\n\r\n").await.unwrap();
                sleep(reads_after).await;
                caller.read_to_end(&mut read).await.unwrap();
            };
            tokio::join!(http1::Builder::new().serve_connection(stream, service), call).0.unwrap();
            let response = read.strip_prefix(&BEAT.repeat(beats)[..]).unwrap();
            assert!(response.starts_with(b"HTTP/1.1 200") && response.ends_with(b"fine"));
        }
    }
}
