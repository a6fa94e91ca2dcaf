//! Finds the process id that the peer gave at the login. A pooler gives one of its own, which is not the server's.
//!
//! The driver shows it only in a CancelRequest. So one is written to memory, after a pretended handshake.

use std::future::{Ready, ready};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::Client;
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};

pub(super) async fn announced_process(client: &Client) -> Option<i32> {
    let mut written = Vec::new();
    client.cancel_token().cancel_query_raw(Memory(&mut written), NoHandshake).await.ok()?;
    // The request ends with the id and a secret.
    Some(i32::from_be_bytes(*written.last_chunk::<8>()?.first_chunk()?))
}

struct NoHandshake;
struct Memory<'a>(&'a mut Vec<u8>);
type Polled<T> = Poll<io::Result<T>>;

impl<'a> TlsConnect<Memory<'a>> for NoHandshake {
    type Stream = Memory<'a>;
    type Error = !;
    type Future = Ready<Result<Memory<'a>, !>>;

    fn connect(self, stream: Memory<'a>) -> Self::Future {
        ready(Ok(stream))
    }
}

impl TlsStream for Memory<'_> {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl AsyncRead for Memory<'_> {
    /// Agrees to TLS.
    fn poll_read(self: Pin<&mut Self>, _: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Polled<()> {
        to.put_slice(b"S");
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Memory<'_> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Polled<usize> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Polled<()> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Polled<()> {
        Poll::Ready(Ok(()))
    }
}
