//! Which replica answered, or was called.

use std::fmt;
use std::net::SocketAddr;

use super::Endpoint;

/// A replica as its caller knows it: by the given endpoint, and by its address if that endpoint has several.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Location {
    /// The endpoint, as it was given.
    pub endpoint: Endpoint,
    /// Which of the endpoint's addresses it is; none if there is no other.
    pub address: Option<SocketAddr>,
}

impl From<Endpoint> for Location {
    fn from(endpoint: Endpoint) -> Self {
        Self { endpoint, address: None }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address {
            None => self.endpoint.fmt(f),
            Some(address) => write!(f, "{} at {}", self.endpoint, address.ip()),
        }
    }
}
