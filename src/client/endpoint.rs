//! Where a replica is called.

use std::error::Error;
use std::fmt;
use std::net::{SocketAddr, SocketAddrV4};
use std::str::FromStr;

use hyper::Uri;

/// A replica's gRPC address, `HOST:PORT`. Create it from text with [`str::parse`], or from a socket address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    host_and_port: String,
    /// The host that this is one address of.
    resolved_from: Option<Box<str>>,
}

impl Endpoint {
    /// The URI that calls name. A TLS name replaces host and port, as in gRPC's own clients.
    pub(super) fn origin(&self, scheme: &str, tls_name: Option<&str>) -> Uri {
        let port = self.host_and_port.rfind(':').map_or("", |at| &self.host_and_port[at..]);
        let uri = |host: &str, port| {
            let (open, close) = if host.contains(':') { ("[", "]") } else { ("", "") };
            format!("{scheme}://{open}{host}{close}{port}").parse().ok()
        };
        let named = tls_name.and_then(|name| uri(name, ""));
        named.or_else(|| uri(self.host(), port)).expect("an endpoint is HOST:PORT")
    }

    /// The host as a certificate names it: without port, brackets and scope.
    pub(super) fn host(&self) -> &str {
        let (host, _port) = self.host_and_port.rsplit_once(':').unwrap_or_default();
        let host = host.trim_start_matches('[').split(['%', ']']).next().unwrap_or_default();
        self.resolved_from.as_deref().unwrap_or(host)
    }

    /// One of its addresses. The certificate there must still name this endpoint's host.
    pub(crate) fn at(&self, address: SocketAddr) -> Self {
        Self { host_and_port: address.to_string(), resolved_from: Some(self.host().into()) }
    }

    /// `HOST:PORT`.
    pub fn as_str(&self) -> &str {
        &self.host_and_port
    }
}

/// Text that is no [`Endpoint`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InvalidEndpoint {
    text: String,
}

impl fmt::Display for InvalidEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is not HOST:PORT, such as 127.0.0.1:7001 or [::1]:7001", self.text)
    }
}

impl Error for InvalidEndpoint {}

impl FromStr for Endpoint {
    type Err = InvalidEndpoint;

    fn from_str(text: &str) -> Result<Self, InvalidEndpoint> {
        let expected = || InvalidEndpoint { text: text.to_owned() };
        let uri: Uri = format!("http://{text}").parse().map_err(|_| expected())?;
        let authority = uri.authority().ok_or_else(expected)?;
        let port_is_good = authority.port_u16().is_some_and(|port| port > 0);
        if authority.as_str() != text
            || authority.host().is_empty()
            || text.contains('@')
            || !port_is_good
        {
            return Err(expected());
        }
        Ok(Self { host_and_port: text.to_owned(), resolved_from: None })
    }
}

impl From<SocketAddr> for Endpoint {
    fn from(address: SocketAddr) -> Self {
        Self { host_and_port: address.to_string(), resolved_from: None }
    }
}

impl From<SocketAddrV4> for Endpoint {
    fn from(address: SocketAddrV4) -> Self {
        SocketAddr::from(address).into()
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.host_and_port)
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddrV6;

    use super::*;

    #[test]
    fn host_and_port_make_an_endpoint() {
        for text in ["127.0.0.1:7001", "localhost:1", "replica-0.example:65535", "[::1]:7001"] {
            assert_eq!(text.parse::<Endpoint>().unwrap().to_string(), text);
        }
        let named: Endpoint = "a:1".parse().unwrap();
        assert_eq!(named.origin("http", None), "http://a:1");
        assert_eq!(named.origin("https", Some("b")), "https://b");
        assert_eq!(named.at(([127, 0, 0, 1], 1).into()).origin("http", None), "http://a:1");
        assert_eq!(named.at(([127, 0, 0, 1], 1).into()).host(), "a");
        let scoped = SocketAddrV6::new("fe80::1".parse().unwrap(), 7001, 0, 2);
        let scoped = Endpoint::from(SocketAddr::from(scoped));
        assert_eq!((scoped.as_str(), scoped.host()), ("[fe80::1%2]:7001", "fe80::1"));
        assert_eq!(scoped.origin("https", None), "https://[fe80::1]:7001");
    }

    #[test]
    fn anything_else_does_not() {
        let wrong = [
            "",
            "7001",
            ":7001",
            "127.0.0.1",
            "127.0.0.1:",
            "127.0.0.1:0",
            "127.0.0.1:65536",
            "127.0.0.1:x",
            "http://127.0.0.1:7001",
            "127.0.0.1:7001/path",
            "user@127.0.0.1:7001",
            "a b:1",
        ];
        for text in wrong {
            assert!(text.parse::<Endpoint>().is_err(), "{text:?} was taken");
        }
    }
}
