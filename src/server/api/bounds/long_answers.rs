//! The memory of long answers, which stay here until their callers read them.
//!
//! An answer waits for memory before it is encoded. Each connection can take only a share, and each caller must leave room
//! for one answer. So a caller that reads nothing holds up only itself.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::body::Body;
use tonic::codegen::http::Response;

use super::capacity::{Capacity, LONGEST_ANSWER};
use super::unread::Unread;

/// Answers up to this length, in bytes, need no reservation.
pub(in crate::server::api) const SHORT: usize = 4 << 10;

/// The memory budget for the long answers of all connections.
pub(in crate::server::api) struct LongAnswers {
    free: Arc<Semaphore>,
    /// What one connection can take of it, and one caller, in bytes.
    of_connection: usize,
    of_caller: usize,
}

/// What is left of the share of a connection or a caller. Its first long answer sets the size.
pub(in crate::server::api) struct Share(OnceLock<Arc<Semaphore>>);

/// The part of the budget that one answer holds. It goes into the extensions of the response, for [`hold`].
#[derive(Clone)]
pub(in crate::server::api) struct Budget {
    _taken: Arc<[OwnedSemaphorePermit; 3]>,
    unread: Arc<Unread>,
}

impl Share {
    pub(in crate::server::api) fn new() -> Self {
        Self(OnceLock::new())
    }
}

impl LongAnswers {
    pub(in crate::server::api) fn new(capacity: &Capacity) -> Self {
        let free = Arc::new(Semaphore::new(capacity.answers));
        Self {
            free,
            of_connection: capacity.answers_of_connection(),
            of_caller: capacity.answers - LONGEST_ANSWER,
        }
    }

    /// Waits until `bytes` are available, in the shares of the answer's connection and its caller too.
    pub(in crate::server::api) async fn take(
        &self,
        bytes: usize,
        [connection, caller]: [&Share; 2],
        unread: &Arc<Unread>,
    ) -> Budget {
        let bytes = u32::try_from(bytes.min(self.of_connection)).expect("a share is small");
        let of = |Share(share): &Share, most| {
            Arc::clone(share.get_or_init(|| Arc::new(Semaphore::new(most))))
        };
        let taken = [
            of(connection, self.of_connection).acquire_many_owned(bytes).await,
            of(caller, self.of_caller).acquire_many_owned(bytes).await,
            Arc::clone(&self.free).acquire_many_owned(bytes).await,
        ];
        let taken = taken.map(|taken| taken.expect("a semaphore is never closed"));
        Budget { _taken: Arc::new(taken), unread: Arc::clone(unread) }
    }
}

/// Ties an answer's reservation to its bytes: HTTP/2 keeps them until the caller reads, long after the body is dropped.
pub(in crate::server::api) fn hold(mut response: Response<Body>) -> Response<Body> {
    let Some(budget) = response.extensions_mut().remove::<Budget>() else {
        return response;
    };
    response.map(|body| {
        Body::new(body.map_frame(move |frame| {
            frame.map_data(|bytes| owning(bytes, (budget.clone(), budget.unread.add())))
        }))
    })
}

/// The same bytes, which keep `held` until the last of them is dropped.
pub(in crate::server::api) fn owning(bytes: Bytes, held: impl Send + 'static) -> Bytes {
    Bytes::from_owner(Charged { bytes, _held: held })
}

struct Charged<T> {
    bytes: Bytes,
    _held: T,
}

impl<T> AsRef<[u8]> for Charged<T> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
