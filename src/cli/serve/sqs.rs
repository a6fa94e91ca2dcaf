//! The flags of the SQS port.

use clap::Args;
use hyper::Uri;

use crate::server::api::SqsSettings;
use crate::server::runtime::Address;

/// Where the SQS API is served.
#[derive(Args, Debug)]
pub(super) struct SqsArguments {
    /// Serve the Amazon SQS API at this address (HTTPS with --tls-cert); off by default
    #[arg(long, env = "FTQUEUE_SQS", value_name = "HOST:PORT")]
    pub sqs: Option<Address>,

    /// What queue URLs begin with, such as https://sqs.example.com [default: the host that each request names]
    #[allow(rustdoc::bare_urls, reason = "the comment is the text of --help")]
    ///
    /// Set it if a proxy ends TLS or changes the header Host.
    #[arg(long, env = "FTQUEUE_SQS_URL", value_name = "URL", value_parser = url)]
    sqs_url: Option<Uri>,

    /// Let SQS clients turn a queue's encryption on, because the volumes of all replicas are encrypted
    ///
    /// FTQueue does not encrypt what it stores. Without this flag, it refuses the attributes that ask for that.
    #[arg(long, env = "FTQUEUE_SQS_DISKS_ARE_ENCRYPTED")]
    sqs_disks_are_encrypted: bool,
}

impl SqsArguments {
    /// `hosts` are the names by which the HTTP port can be called. They hold for this port too.
    pub(super) fn settings(&self, mut hosts: Vec<String>) -> SqsSettings {
        let own = [self.sqs.as_ref().map(Address::host), self.sqs_url.as_ref().and_then(Uri::host)];
        hosts.extend(own.into_iter().flatten().map(str::to_owned));
        let url = self.sqs_url.as_ref().map(|url| url.to_string().trim_end_matches('/').to_owned());
        SqsSettings { hosts, url, disks_are_encrypted: self.sqs_disks_are_encrypted }
    }
}

fn url(text: &str) -> Result<Uri, String> {
    let is_good = |url: &Uri| {
        matches!(url.scheme_str(), Some("http" | "https"))
            && url.host().is_some_and(|host| !host.is_empty())
            && !text.contains(['?', '#', '@'])
    };
    let url = text.parse().ok().filter(is_good);
    url.ok_or_else(|| "expected a URL such as https://sqs.example.com or http://q0:9324".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_has_no_slash_at_its_end_and_its_host_is_known() {
        let sqs_url = url("https://q.example:1/").ok();
        let arguments = SqsArguments { sqs: None, sqs_url, sqs_disks_are_encrypted: false };
        let SqsSettings { hosts, url: base, .. } = arguments.settings(Vec::new());
        assert_eq!((&*hosts[0], base.as_deref()), ("q.example", Some("https://q.example:1")));
        for wrong in ["", "q.example", "q:1", "ftp://q", "http://", "http://a@q", "http://q/?a"] {
            assert!(url(wrong).is_err(), "{wrong}");
        }
    }
}
