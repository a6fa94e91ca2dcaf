//! The memory of long answers, which stay here until their callers read them.
//!
//! An answer waits for room before it is encoded. Each connection can take only a share, so a caller that reads nothing
//! holds up only itself.

use std::sync::Arc;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::body::Body;
use tonic::codegen::http::Response;

use super::unread::{Answer, Unread};

/// An answer of up to so many bytes needs no room.
pub(in crate::api) const SHORT: usize = 4 << 10;
/// The room for all connections, in bytes.
const ROOM: usize = 64 << 20;
/// What one connection can take of it: more than the longest answer.
const SHARE: usize = 8 << 20;

/// The room for the long answers of all connections.
pub(in crate::api) struct LongAnswers(Arc<Semaphore>);

/// What is left of a connection's share.
pub(in crate::api) struct Share(Arc<Semaphore>);

/// The room that one answer has taken. It goes into the extensions of the response, for [`hold`].
#[derive(Clone)]
pub(in crate::api) struct Room {
    _taken: Arc<[OwnedSemaphorePermit; 2]>,
    unread: Arc<Unread>,
}

impl Share {
    pub(in crate::api) fn new() -> Self {
        Self(Arc::new(Semaphore::new(SHARE)))
    }
}

impl LongAnswers {
    pub(in crate::api) fn new() -> Self {
        Self(Arc::new(Semaphore::new(ROOM)))
    }

    /// Waits for room for so many bytes, on the connection that has this share and these unread answers.
    pub(in crate::api) async fn take(
        &self,
        bytes: usize,
        share: &Share,
        unread: &Arc<Unread>,
    ) -> Room {
        let bytes = u32::try_from(bytes.min(SHARE)).expect("a share is small");
        let of_share = Arc::clone(&share.0).acquire_many_owned(bytes).await;
        let of_all = Arc::clone(&self.0).acquire_many_owned(bytes).await;
        let taken = [of_share, of_all].map(|taken| taken.expect("a room is never closed"));
        Room { _taken: Arc::new(taken), unread: Arc::clone(unread) }
    }
}

/// Ties an answer's room to its bytes: HTTP/2 keeps them until the caller reads, long after the body is dropped.
pub(in crate::api) fn hold(mut response: Response<Body>) -> Response<Body> {
    let Some(room) = response.extensions_mut().remove::<Room>() else {
        return response;
    };
    response.map(|body| {
        Body::new(body.map_frame(move |frame| {
            let with_room = |bytes| Held { bytes, _room: room.clone(), _unread: room.unread.add() };
            frame.map_data(|bytes| Bytes::from_owner(with_room(bytes)))
        }))
    })
}

struct Held {
    bytes: Bytes,
    _room: Room,
    _unread: Answer,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
