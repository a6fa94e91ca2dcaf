//! The flags of the HTTP port.

use clap::Args;

use crate::server::runtime::Address;

/// Where the page and the JSON API are served.
#[derive(Args, Debug)]
pub(super) struct HttpArguments {
    /// Serve the web console and the JSON API at this address (HTTPS with --tls-cert); off by default
    #[arg(long, env = "FTQUEUE_HTTP", value_name = "HOST:PORT")]
    pub http: Option<Address>,

    /// The names by which --http and --sqs are called without TLS, besides their own hosts, localhost and IP addresses
    ///
    /// Requests for other names are refused. Otherwise a web site could point its name at this replica, and use the browser
    /// of a visitor to call it.
    #[arg(long, env = "FTQUEUE_HTTP_HOST", value_name = "NAME,…", value_delimiter = ',')]
    #[arg(value_parser = host)]
    http_host: Vec<String>,

    /// Take only gRPC calls at --listen, and refuse those of the Connect protocol (JSON over HTTP)
    ///
    /// The libraries for Python, TypeScript and Go need that protocol. GET /health and the port of --http still work.
    #[arg(long, env = "FTQUEUE_NO_CONNECT", hide_short_help = true)]
    pub no_connect: bool,

    /// The time between two values of a history, in whole seconds: for tests
    #[arg(long, env = "FTQUEUE_HISTORY_STEP", hide = true, default_value = "10s", value_parser = seconds)]
    pub history_step: u32,
}

impl HttpArguments {
    /// The names that requests can have as their host.
    pub(super) fn hosts(&self) -> Vec<String> {
        let own = self.http.iter().map(|address| address.host().to_owned());
        own.chain(self.http_host.iter().cloned()).collect()
    }
}

fn seconds(text: &str) -> Result<u32, String> {
    let seconds = humantime::parse_duration(text).map_err(|error| error.to_string())?.as_secs();
    let seconds = u32::try_from(seconds).ok().filter(|seconds| (1..=60).contains(seconds));
    seconds.ok_or_else(|| "expected 1s to 60s".to_owned())
}

fn host(text: &str) -> Result<String, String> {
    let name = text.trim();
    let is_of_name = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    match !name.is_empty() && name.chars().all(is_of_name) {
        true => Ok(name.to_owned()),
        false => Err("expected a name without scheme or port, such as q0.example.com".to_owned()),
    }
}
