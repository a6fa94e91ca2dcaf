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
use crate::model::text::beginning;
use crate::server::api::transport::origin::Origin;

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
pub(in crate::server::api) struct Hosts(pub Vec<String>);

/// Refuses requests for unknown names, and adds [`HEADERS`] to every response.
pub(super) async fn known_hosts(
    State(hosts): State<Arc<Hosts>>,
    request: Request,
    next: Next,
) -> Response {
    let is_tls = request.extensions().get::<Arc<Origin>>().is_some_and(|origin| origin.is_tls);
    let mut response = match hosts.host_refusal(request.headers(), is_tls) {
        None => next.run(request).await,
        Some(refusal) => refusal.into_response(),
    };
    for (name, value) in HEADERS {
        let (name, value) = (HeaderName::from_static(name), HeaderValue::from_static(value));
        response.headers_mut().insert(name, value);
    }
    response
}

/// Refuses requests from the pages of other sites.
pub(super) async fn own_pages(
    State(hosts): State<Arc<Hosts>>,
    request: Request,
    next: Next,
) -> Response {
    match hosts.origin_refusal(request.headers()) {
        None => next.run(request).await,
        Some(refusal) => refusal.into_response(),
    }
}

/// Refuses requests from any page. A browser sends `Origin` with every POST, also to a name that was rebound. So the host
/// needs no check.
pub(super) async fn no_pages(request: Request, next: Next) -> Response {
    if !request.headers().contains_key(ORIGIN) {
        return next.run(request).await;
    }
    let message =
        "web pages cannot call the gRPC port: call it from a server, without the header Origin";
    forbidden("ORIGIN_NOT_ALLOWED", message.to_owned()).into_response()
}

impl Hosts {
    /// Why a request is refused for its host or its origin, if it is.
    pub(in crate::server::api) fn objection(
        &self,
        headers: &HeaderMap,
        is_tls: bool,
    ) -> Option<String> {
        let refusal = self.host_refusal(headers, is_tls).or_else(|| self.origin_refusal(headers));
        refusal.map(|refusal| refusal.message().to_owned())
    }

    fn host_refusal(&self, headers: &HeaderMap, is_tls: bool) -> Option<Refusal> {
        // Over TLS the browser has checked the name against the certificate.
        if is_tls || self.knows(host(headers)) {
            return None;
        }
        let host = beginning(host(headers), QUOTED);
        let message = format!(
            "this replica does not know the host '{host}': call it by its IP address, or add the name to its --http-host"
        );
        Some(forbidden("HOST_NOT_ALLOWED", message))
    }

    fn origin_refusal(&self, headers: &HeaderMap) -> Option<Refusal> {
        let mut origins = headers.get_all(ORIGIN).iter().map(HeaderValue::as_bytes);
        let foreign = beginning(origins.find(|origin| !self.is_own(origin, headers))?, QUOTED);
        let host = beginning(host(headers), QUOTED);
        let message = format!(
            "pages of other sites cannot call this replica: the origin is '{foreign}', but the host is '{host}'. \
             If that origin is your proxy, let it pass Host on (in nginx: proxy_set_header Host $http_host;) \
             and add its name to --http-host"
        );
        Some(forbidden("ORIGIN_NOT_ALLOWED", message))
    }

    /// Whether an origin is that of this replica's page. The scheme can differ from ours, because a proxy can end TLS.
    ///
    /// A proxy can also replace `Host`. Then only the browser knows that the page called its own origin, and says so in a
    /// header that no script can set. It says the same of a rebound name, so the name must be known or have a certificate.
    fn is_own(&self, origin: &[u8], headers: &HeaderMap) -> bool {
        let secure = origin.strip_prefix(b"https://");
        let Some(site) = secure.or_else(|| origin.strip_prefix(b"http://")) else { return false };
        let is_same_origin = headers.get("sec-fetch-site").is_some_and(|it| it == "same-origin");
        site.eq_ignore_ascii_case(host(headers))
            || is_same_origin && (secure.is_some() || self.knows(site))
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

fn host(headers: &HeaderMap) -> &[u8] {
    headers.get(HOST).map_or(&[], HeaderValue::as_bytes)
}

fn forbidden(reason: &str, message: String) -> Refusal {
    Refusal::new(StatusCode::FORBIDDEN, Code::PermissionDenied, reason, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_refused(host: &str, origin: Option<&str>, is_tls: bool) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(HOST, host.parse().unwrap());
        headers.extend(origin.map(|origin| (ORIGIN, origin.parse().unwrap())));
        let hosts = Hosts(vec!["q0.example".to_owned()]);
        hosts.objection(&headers, is_tls).is_some()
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
