//! The canonical request: the form of a request's method, path, query and headers that client and server both hash.

use hyper::HeaderMap;
use hyper::header::HeaderName;
use hyper::http::request::Parts;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use ring::digest::{Context, SHA256};

use super::flaw::Flaw;

/// All but the unreserved characters of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_PATH: &AsciiSet = &ESCAPED.remove(b'/');

/// The hash of all that precedes the hash of the body, for each of the [`paths`].
///
/// # Errors
/// If a signed header is missing.
pub(super) fn heads(head: &Parts, signed: &[HeaderName]) -> Result<Vec<Context>, Flaw> {
    let query = query(head.uri.query().unwrap_or_default());
    let headers = headers(&head.headers, signed)?;
    let names = signed.join(";");
    let hash = |path: String| {
        let mut hash = Context::new(&SHA256);
        let method = head.method.as_str().as_bytes();
        for line in [method, path.as_bytes(), query.as_bytes(), &headers, names.as_bytes()] {
            hash.update(line);
            hash.update(b"\n");
        }
        hash
    };
    Ok(paths(head.uri.path()).into_iter().map(hash).collect())
}

/// What a client can have signed for a path. For a queue's usual URL, all three ways give the same.
///
/// The standard resolves dots and empty segments, and then escapes the escaped path again. Some SDKs only escape it, and
/// signers that were written for S3 do neither. No way changes a name that SQS allows at the end of the path.
fn paths(sent: &str) -> Vec<String> {
    let escaped = |path: &str| percent_encode(path.as_bytes(), ESCAPED_IN_PATH).to_string();
    let mut paths = vec![escaped(&resolved(sent)), escaped(sent), sent.to_owned()];
    paths.dedup();
    paths
}

fn resolved(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    let end = if path.ends_with('/') && !segments.is_empty() { "/" } else { "" };
    format!("/{}{end}", segments.join("/"))
}

/// The parameters in sorted order, each escaped in the one standard way.
fn query(sent: &str) -> String {
    let standard = |text: &str| {
        let bytes: Vec<_> = percent_decode_str(&text.replace('+', " ")).collect();
        percent_encode(&bytes, ESCAPED).to_string()
    };
    let pairs = sent.split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let mut pairs: Vec<_> = pairs.map(|(name, value)| [name, value].map(standard)).collect();
    pairs.sort();
    pairs.iter().map(|pair| pair.join("=")).collect::<Vec<_>>().join("&")
}

/// A line for each header. It has all values of a repeated header, so none can be added on the way.
fn headers(headers: &HeaderMap, signed: &[HeaderName]) -> Result<Vec<u8>, Flaw> {
    let mut lines = Vec::new();
    for (index, name) in signed.iter().enumerate() {
        let values: Vec<_> = headers.get_all(name).iter().map(|it| folded(it.as_bytes())).collect();
        if values.is_empty() {
            return Err(Flaw::HeaderMissing(index));
        }
        lines.extend([name.as_ref(), &b":"[..], &values.join(&b','), b"\n"].concat());
    }
    Ok(lines)
}

/// The value with one space for each run of blanks, and none at its ends.
fn folded(value: &[u8]) -> Vec<u8> {
    let words = value.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(&b' ')
}
