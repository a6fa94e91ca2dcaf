//! The server's side of the handshake.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::Poll;

use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::yield_now;
use tokio_rustls::TlsAcceptor;

use super::failed::FailedHandshakes;
use super::identity::{Identity, Protocol};
use super::stream::Stream;
use crate::net::watched::Watched;

/// The first byte of a TLS handshake. No HTTP request begins with it.
pub(crate) const HANDSHAKE: u8 = 0x16;

/// Makes handshakes with the newest certificate.
pub(crate) struct Acceptor {
    pub identity: Watched<Identity>,
    turn: Semaphore,
    failed: FailedHandshakes,
}

impl Acceptor {
    pub(crate) fn new(identity: Watched<Identity>) -> Self {
        Self { identity, turn: Semaphore::new(1), failed: FailedHandshakes::default() }
    }

    /// Makes a handshake if the other end begins one; otherwise the connection stays plain. It has no time limit of its own.
    ///
    /// # Errors
    /// If the handshake or the connection fails.
    pub(crate) async fn accept(&self, stream: TcpStream, protocol: Protocol) -> io::Result<Stream> {
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first != [HANDSHAKE] {
            return Ok(Stream::Plain(stream));
        }
        let peer = stream.peer_addr()?;
        let config = self.identity.get().config(protocol);
        let handshake = Box::pin(TlsAcceptor::from(config).accept(stream));
        let stream =
            paced(&self.turn, handshake).await.inspect_err(|error| self.failed.log(peer, error))?;
        Ok(Stream::Tls(Box::new(stream.into())))
    }
}

/// Lets one handshake take one step in each round of the runtime.
///
/// Connected callers share these threads, and without a pool the ring does too. A thousand handshakes in a row would keep
/// them waiting, and the ring silent for so long that the other replicas change the view. Every step waits, not only the
/// first: the caller decides which step is the costly one, by when it sends its bytes.
async fn paced<F: Future + Unpin>(turn: &Semaphore, mut handshake: F) -> F::Output {
    loop {
        let mut permit = Some(turn.acquire().await);
        yield_now().await;
        let step = poll_fn(|context| match permit.take() {
            Some(_permit) => Pin::new(&mut handshake).poll(context).map(Some),
            // Woken for the next step.
            None => Poll::Ready(None),
        });
        if let Some(done) = step.await {
            return done;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[tokio::test]
    async fn other_tasks_run_between_the_steps_of_many_handshakes() {
        static TURN: Semaphore = Semaphore::const_new(1);
        static STEPS: AtomicUsize = AtomicUsize::new(0);
        for _ in 0..100 {
            let handshake = Box::pin(async {
                STEPS.fetch_add(1, Relaxed);
                yield_now().await;
                STEPS.fetch_add(1, Relaxed);
            });
            tokio::spawn(paced(&TURN, handshake));
        }
        let mut seen = 0;
        while seen < 200 {
            yield_now().await;
            let before = std::mem::replace(&mut seen, STEPS.load(Relaxed));
            assert!(seen - before <= 1, "{} steps in one round", seen - before);
        }
    }
}
