//! TLS, by rustls: certificates in files, both sides of the handshake, and the verdict on a caller's certificate.
//!
//! The handshake encrypts and carries certificates, but refuses nobody. `api` decides about each call, so that a refusal can say
//! why, and a revoked certificate stops working on connections that are already open.

mod acceptor;
mod authorities;
mod causes;
mod client_ca;
mod connector;
mod dates;
mod failed;
mod identity;
pub(crate) mod issue;
mod key_holder;
mod pem;
mod revocations;
mod stream;

pub(crate) use acceptor::{Acceptor, HANDSHAKE};
pub(crate) use client_ca::{Chain, ClientCa};
pub(crate) use connector::{Connector, server_name};
pub(crate) use dates::Dates;
pub(crate) use identity::{Identity, Protocol};
pub(crate) use stream::Stream;
