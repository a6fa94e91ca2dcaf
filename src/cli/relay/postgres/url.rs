//! Takes from a URL what the driver's parser would refuse or misread, and gives it the rest.
//!
//! That parser knows no `sslrootcert` or `verify-full`. It also gives each host the port 5432, which would hide `PGPORT`.

use std::collections::BTreeMap;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tokio_postgres::Config;

use super::explain;

/// It quotes nothing, since any part of a malformed URL can be of the password.
const MALFORMED: &str =
    "expected postgres://USER@HOST:PORT/NAME?KEY=VALUE, with %XX for special characters";

pub(super) struct Url {
    /// Without hosts and parameters.
    login: String,
    /// By libpq's names, with `host` and `port`. Empty ones are left out.
    pub parameters: BTreeMap<String, String>,
}

impl Url {
    pub(super) fn split(url: &str) -> Result<Self, String> {
        // SQLAlchemy's URLs name a driver, as in postgresql+psycopg.
        let (_, rest) =
            url.split_once("://").filter(|_| url.starts_with("postgres")).ok_or(MALFORMED)?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (places, name) = rest.split_once('/').unwrap_or((rest, ""));
        let (hosts, ports): (Vec<_>, Vec<_>) = places.split(',').map(host_and_port).unzip();
        let ports = if ports.concat().is_empty() { String::new() } else { ports.join(",") };
        let places = format!("host={}&port={ports}", hosts.join(","));
        let is_word = |key: &str| key.chars().all(|it| it.is_ascii_alphabetic() || it == '_');
        let mut parameters = BTreeMap::new();
        for pair in places.split('&').chain(query.split_terminator('&')) {
            let (key, value) = pair.split_once('=').filter(|it| is_word(it.0)).ok_or(MALFORMED)?;
            let value = percent_decode_str(value).decode_utf8().map_err(|_| MALFORMED)?;
            if !value.is_empty() {
                parameters
                    .insert(key.replace("keepalives_count", "keepalives_retries"), value.into());
            }
        }
        Ok(Self { login: format!("postgres://{}@/{name}", login.replace('@', "%40")), parameters })
    }

    /// The driver refuses a parameter that it does not know.
    pub(super) fn parse(self) -> Result<Config, String> {
        let pair = |(key, value): (String, String)| {
            format!("{key}={}&", utf8_percent_encode(&value, NON_ALPHANUMERIC))
        };
        let query: String = self.parameters.into_iter().map(pair).collect();
        format!("{}?{query}", self.login).parse().map_err(|error| explain(&error))
    }
}

fn host_and_port(place: &str) -> (&str, &str) {
    match place.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, rest)) => (address, rest.strip_prefix(':').unwrap_or(rest)),
        None => place.split_once(':').unwrap_or((place, "")),
    }
}
