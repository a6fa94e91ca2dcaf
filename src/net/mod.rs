//! What the client and the server share on the network: the generated API, and TLS with its files.

pub(crate) mod calls;
pub(crate) mod proto;
pub(crate) mod tls;
pub(crate) mod watched;
