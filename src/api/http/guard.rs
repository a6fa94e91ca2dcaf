//! Keeps other web sites from using a browser against a replica that the browser can reach.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use hyper::header::{HOST, HeaderName, HeaderValue, ORIGIN};
use hyper::http::uri::Authority;
use hyper::{HeaderMap, StatusCode};
use tonic::Code;

use super::refusal::Refusal;
use crate::api::transport::origin::Origin;
use crate::text::beginning;

/// The headers of every response. The page runs only its own scripts, and those cannot turn text into HTML.
const HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];
/// How many characters of a header a refusal quotes.
const QUOTED: usize = 100;

/// The names that the operator has given for this replica.
pub(super) struct Hosts(pub Vec<String>);

pub(super) async fn guard(
    State(hosts): State<Arc<Hosts>>,
    request: Request,
    next: Next,
) -> Response {
    let is_tls = request.extensions().get::<Arc<Origin>>().is_some_and(|origin| origin.is_tls);
    let mut response = match hosts.refusal(request.headers(), is_tls) {
        None => next.run(request).await,
        Some(refusal) => refusal.into_response(),
    };
    for (name, value) in HEADERS {
        let (name, value) = (HeaderName::from_static(name), HeaderValue::from_static(value));
        response.headers_mut().insert(name, value);
    }
    response
}

impl Hosts {
    fn refusal(&self, headers: &HeaderMap, is_tls: bool) -> Option<Refusal> {
        let forbidden = |reason, message| {
            Some(Refusal::new(StatusCode::FORBIDDEN, Code::PermissionDenied, reason, message))
        };
        let host = headers.get(HOST).map_or(&[][..], HeaderValue::as_bytes);
        // Over TLS the browser has checked the name against the certificate.
        if !is_tls && !self.knows(host) {
            let host = beginning(host, QUOTED);
            let message = format!(
                "this replica does not know the host '{host}': call it by its IP address, or add the name to its --http-host"
            );
            return forbidden("HOST_NOT_ALLOWED", message);
        }
        let mut origins = headers.get_all(ORIGIN).iter().map(HeaderValue::as_bytes);
        let foreign = beginning(origins.find(|origin| !is_of(origin, host))?, QUOTED);
        let message =
            format!("pages of other sites cannot call this replica: the origin is '{foreign}'");
        forbidden("ORIGIN_NOT_ALLOWED", message)
    }

    /// A site can point its own name at a local address (DNS rebinding). It cannot do that with an address, or `localhost`.
    fn knows(&self, host: &[u8]) -> bool {
        let Ok(authority) = Authority::try_from(host) else { return false };
        let name = authority.host();
        let mut known = self.0.iter().map(String::as_str).chain(["localhost"]);
        let is_known = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || known.any(|known| known.eq_ignore_ascii_case(name));
        is_known && !host.contains(&b'@')
    }
}

/// Whether an origin is that of a page from this host. The scheme can differ, because a proxy can end TLS.
fn is_of(origin: &[u8], host: &[u8]) -> bool {
    let site = origin.strip_prefix(b"http://").or_else(|| origin.strip_prefix(b"https://"));
    site.is_some_and(|site| site.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_refused(host: &str, origin: Option<&str>, is_tls: bool) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(HOST, host.parse().unwrap());
        headers.extend(origin.map(|origin| (ORIGIN, origin.parse().unwrap())));
        Hosts(vec!["q0.example".to_owned()]).refusal(&headers, is_tls).is_some()
    }

    #[test]
    fn only_addresses_and_known_names_are_hosts() {
        for host in ["127.0.0.1:1", "10.0.0.7", "[::1]:80", "localhost:7081", "Q0.example:1"] {
            assert!(!is_refused(host, None, false), "{host}");
        }
        for host in ["", "a.example", "localhost.a.example", "127.0.0.1.example", "a@localhost"] {
            assert!(is_refused(host, None, false), "{host}");
        }
        assert!(!is_refused("a.example", None, true));
    }

    #[test]
    fn only_the_page_of_the_same_host_is_an_origin() {
        for origin in ["http://localhost:1", "https://localhost:1"] {
            assert!(!is_refused("localhost:1", Some(origin), false), "{origin}");
        }
        for origin in ["null", "http://localhost:2", "http://localhost", "http://a.example", ""] {
            assert!(is_refused("localhost:1", Some(origin), true), "{origin}");
        }
    }
}
