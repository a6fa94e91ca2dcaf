//! libpq's URLs. The driver's own parser refuses `sslmode=verify-full` and `sslrootcert`.

use std::collections::HashMap;

use percent_encoding::percent_decode_str;

/// The parameters of `postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/NAME?KEY=VALUE`, by libpq's names. Empty ones are left out.
///
/// # Errors
/// They quote nothing, since any part of a malformed URL can be of the password.
pub(super) fn parse(url: &str) -> Result<HashMap<String, String>, String> {
    let malformed = || {
        "expected postgres://USER@HOST:PORT/NAME?KEY=VALUE, with %XX for special characters"
            .to_owned()
    };
    let (scheme, rest) = url.split_once("://").ok_or_else(malformed)?;
    // SQLAlchemy's URLs name a driver, as in postgresql+psycopg.
    if !matches!(scheme.split('+').next(), Some("postgres" | "postgresql")) {
        return Err(malformed());
    }
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (places, name) = rest.split_once('/').unwrap_or((rest, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = places.split(',').map(host_and_port).unzip();
    let (hosts, ports) =
        (hosts.join(","), if ports.concat().is_empty() { String::new() } else { ports.join(",") });
    let mut pairs = vec![
        ("user", user),
        ("password", password),
        ("host", &hosts),
        ("port", &ports),
        ("dbname", name),
    ];
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let is_word = |key: &str| key.chars().all(|it| it.is_ascii_alphabetic() || it == '_');
        pairs.push(pair.split_once('=').filter(|(key, _)| is_word(key)).ok_or_else(malformed)?);
    }
    let decoded = |(key, value): (&str, &str)| {
        let value = percent_decode_str(value).decode_utf8().map_err(|_| malformed())?;
        Ok((key.to_owned(), value.into_owned()))
    };
    pairs.into_iter().filter(|(_, value)| !value.is_empty()).map(decoded).collect()
}

fn host_and_port(place: &str) -> (&str, &str) {
    match place.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, rest)) => (address, rest.strip_prefix(':').unwrap_or(rest)),
        None => place.split_once(':').unwrap_or((place, "")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_as_libpq_reads_them() {
        for (url, expected) in [
            ("postgres://", ""),
            ("postgresql+psycopg://a@b/c", "dbname=c host=b user=a"),
            ("postgres://a:p%3F/@:w@[::1]:7,b", "host=::1,b password=p?/@:w port=7, user=a"),
            (
                "postgres://b/c?host=%2Frun&sslmode=verify-ca",
                "dbname=c host=/run sslmode=verify-ca",
            ),
        ] {
            let pairs = parse(url).unwrap().into_iter();
            let mut pairs: Vec<_> = pairs.map(|(key, value)| format!("{key}={value}")).collect();
            pairs.sort();
            assert_eq!(pairs.join(" "), expected);
        }
        for wrong in ["password=secret", "mysql://a:secret@b", "postgres://a:1?secret@b/c?d=e"] {
            assert!(!parse(wrong).unwrap_err().contains("secret"), "{wrong}");
        }
    }
}
