//! What the client and the server share on the network: the generated API, TLS with its files, and how tasks are started.

pub(crate) mod calls;
pub(crate) mod codec;
pub(crate) mod proto;
pub(crate) mod tasks;
pub(crate) mod tls;
pub(crate) mod watched;
