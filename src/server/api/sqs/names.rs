//! Queue names, and the URLs and ARNs that have them. All accounts and regions share the queues.

use hyper::http::uri::Authority;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::fault::{Fault, Kind};
use crate::model::operation::work::limits::FIFO;

/// The account in every URL and ARN.
const ACCOUNT: &str = "000000000000";
const DEFAULT_REGION: &str = "us-east-1";
/// The longest name of a new queue, and the longest id of an entry.
const LONGEST_NAME: usize = 80;
/// The longest `Host` that goes into URLs: a DNS name and a port.
const LONGEST_HOST: usize = 260;
const LONGEST_REGION: usize = 40;
/// A queue that was made through gRPC can have any name.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// How URLs and ARNs are written for one caller.
#[derive(Clone)]
pub(super) struct Addresses {
    base: String,
    region: String,
}

impl Addresses {
    /// The region is that of the request's signature, because tools compare it with their own.
    pub(super) fn new(base: String, authorization: Option<&str>) -> Self {
        let scope = authorization.and_then(|it| it.split_once("Credential=")?.1.split(',').next());
        let region = scope.and_then(|scope| scope.rsplit('/').nth(2));
        let region = region.filter(|it| is_plain(it) && it.len() <= LONGEST_REGION);
        Self { base, region: region.unwrap_or(DEFAULT_REGION).to_owned() }
    }

    pub(super) fn url(&self, name: &str) -> String {
        format!("{}/{ACCOUNT}/{}", self.base, utf8_percent_encode(name, ESCAPED))
    }

    pub(super) fn arn(&self, name: &str) -> String {
        format!("arn:aws:sqs:{}:{ACCOUNT}:{}", self.region, utf8_percent_encode(name, ESCAPED))
    }
}

/// What URLs begin with, for a request with this `Host`.
pub(super) fn base(host: Option<&str>, is_tls: bool) -> String {
    let is_good = |it: &&str| it.len() <= LONGEST_HOST && Authority::try_from(*it).is_ok();
    let scheme = if is_tls { "https" } else { "http" };
    format!("{scheme}://{}", host.filter(is_good).unwrap_or("localhost"))
}

/// The name in a URL, a path or an ARN. A name alone stands for itself.
pub(super) fn in_url(url: &str) -> String {
    in_arn(url).unwrap_or_else(|| {
        let path = url.split('?').next().unwrap_or_default().trim_end_matches('/');
        decoded(path.rsplit('/').next().unwrap_or_default())
    })
}

/// The name in the ARN of a queue.
pub(super) fn in_arn(arn: &str) -> Option<String> {
    let mut parts = arn.strip_prefix("arn:")?.splitn(5, ':');
    let (service, name) = (parts.nth(1)?, parts.nth(2)?);
    (service == "sqs" && !name.is_empty()).then(|| decoded(name))
}

fn decoded(name: &str) -> String {
    percent_decode_str(name).decode_utf8_lossy().into_owned()
}

pub(super) fn is_fifo(name: &str) -> bool {
    name.ends_with(FIFO)
}

/// Whether a text can be the name of a standard queue, or the id of an entry.
pub(super) fn is_plain(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (1..=LONGEST_NAME).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Whether SQS allows this name, for a queue of either kind.
pub(super) fn is_of_sqs(name: &str) -> bool {
    is_plain(name.strip_suffix(FIFO).unwrap_or(name))
}

/// Checks the name of a new queue.
pub(super) fn check_new(name: &str, is_fifo: bool) -> Result<(), Fault> {
    let stem = if is_fifo { name.strip_suffix(FIFO) } else { Some(name) };
    if name.len() <= LONGEST_NAME && stem.is_some_and(is_plain) {
        return Ok(());
    }
    Err(Kind::InvalidParameterValue.because(match is_fifo {
        true => "The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length.",
        false => "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length",
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_is_read_back_from_its_url_and_its_arn() {
        let signed =
            "AWS4-HMAC-SHA256 Credential=a/b/20260101/eu-west-1/sqs/aws4_request, Signature=0";
        let addresses = Addresses::new(base(Some("q0:1"), true), Some(signed));
        assert_eq!(addresses.url("a.fifo"), "https://q0:1/000000000000/a.fifo");
        assert_eq!(addresses.arn("a"), "arn:aws:sqs:eu-west-1:000000000000:a");
        for name in ["mail", "a/b", "a:b?c", "für 100%", "arn:a:sqs:b:c:d"] {
            assert_eq!(in_url(&addresses.url(name)), name);
            assert_eq!(in_url(&addresses.arn(name)), name);
        }
        assert_eq!([in_url("mail"), in_url("/1/mail/"), in_url("/")], ["mail", "mail", ""]);
        assert_eq!([in_arn("mail"), in_arn("arn:aws:sns:r:1:mail")], [None, None]);
    }

    #[test]
    fn a_new_name_says_its_kind() {
        assert!(check_new("a-B_1", false).is_ok() && check_new("a.fifo", true).is_ok());
        for (name, is_fifo) in [("a.fifo", false), ("a", true), (".fifo", true), ("a/b", false)] {
            assert!(check_new(name, is_fifo).is_err(), "{name}");
        }
        assert!(check_new(&format!("{}.fifo", "a".repeat(76)), true).is_err());
    }
}
