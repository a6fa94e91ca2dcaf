//! TLS, by rustls: certificates in files, both sides of the handshake, and the verdict on a caller's certificate.
//!
//! The handshake encrypts and carries certificates, but refuses nobody. `api` decides about each call, so that a refusal can say
//! why, and a revoked certificate stops working on connections that are already open.

#[cfg(feature = "server")]
mod acceptor;
#[cfg(feature = "server")]
mod authorities;
mod causes;
#[cfg(feature = "server")]
mod client_ca;
mod connector;
#[cfg(feature = "server")]
mod dates;
#[cfg(feature = "server")]
mod failed;
#[cfg(feature = "server")]
mod identity;
#[cfg(feature = "server")]
pub(crate) mod issue;
#[cfg(feature = "server")]
mod key_holder;
mod pem;
#[cfg(feature = "server")]
mod revocations;
mod stream;

#[cfg(feature = "server")]
pub(crate) use acceptor::{Acceptor, HANDSHAKE};
#[cfg(feature = "server")]
pub(crate) use client_ca::{Chain, ClientCa};
#[cfg(feature = "server")]
pub(crate) use connector::NO_TLS;
pub(crate) use connector::{Connector, server_name};
#[cfg(feature = "server")]
pub(crate) use dates::Dates;
#[cfg(feature = "server")]
pub(crate) use identity::{Identity, Protocol};
#[cfg(feature = "server")]
pub(crate) use pem::PROVIDER;
pub(crate) use stream::Stream;
