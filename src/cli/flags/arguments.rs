//! Arguments that several commands share.

use std::ffi::OsStr;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use clap::Args;

use super::credentials::CredentialArguments;
use super::settings;
use crate::client::{Client, ClientOptions, Endpoint};

/// The dev cluster's endpoints: those of `ftqueue cluster` with its defaults.
pub(crate) const DEV_CLUSTER: &str = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003";

/// Whether an endpoint is one that `ftqueue cluster` serves with its defaults.
pub(crate) fn is_dev_cluster(endpoint: &Endpoint) -> bool {
    let address = endpoint.as_str().replace("localhost", "127.0.0.1");
    DEV_CLUSTER.split(',').any(|of_dev_cluster| of_dev_cluster == address)
}

/// Which cluster is called.
#[derive(Args, Clone, Debug)]
pub(crate) struct ConnectionArguments {
    /// The replicas to call, as HOST:PORT, separated by commas. One is enough, but name all in case one is down
    #[arg(
        long,
        env = "FTQUEUE_ENDPOINTS",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        default_value = DEV_CLUSTER
    )]
    pub endpoints: Vec<Endpoint>,

    /// How long a call may take, including all its tries, such as 500ms, 5s or 2m. A replica gives up a try after 60s
    #[arg(
        long,
        env = "FTQUEUE_TIMEOUT",
        value_name = "TIME",
        default_value = "5s",
        value_parser = positive_duration
    )]
    pub timeout: Duration,

    #[command(flatten)]
    pub credentials: CredentialArguments,
}

impl ConnectionArguments {
    /// A client of that cluster.
    pub(crate) fn client(&self) -> Client {
        let options = ClientOptions::default().without_release_check().timeout(self.timeout);
        Client::new(self.endpoints.clone(), options.credentials(self.credentials.get()))
    }
}

/// Which replica is called, where it is one.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReplicaArguments {
    /// The replica to call, as HOST:PORT. If FTQUEUE_ENDPOINTS is set, the default is its first
    #[arg(
        long,
        env = "FTQUEUE_ENDPOINT",
        value_name = "HOST:PORT",
        default_value = settings::list(&ENDPOINTS, ',')[0]
    )]
    pub endpoint: Endpoint,

    #[command(flatten)]
    pub credentials: CredentialArguments,
}

/// The replicas that most commands call, separated by commas.
pub(crate) static ENDPOINTS: LazyLock<String> = LazyLock::new(|| {
    let endpoints = settings::variable("FTQUEUE_ENDPOINTS");
    let endpoints = endpoints.as_deref().and_then(OsStr::to_str).unwrap_or(DEV_CLUSTER);
    settings::list(endpoints, ',').join(",")
});

/// Whether a FILE is `-`: standard input to a command that reads it, standard output to one that writes it.
pub(crate) fn is_stream(file: &Path) -> bool {
    file == Path::new("-")
}

/// For whom the output is.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct OutputArguments {
    /// Print JSON, for programs
    #[arg(long, env = "FTQUEUE_JSON")]
    pub json: bool,
}

/// The longest duration that is accepted. It can be added to any instant without overflow.
const LONGEST: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Reads a duration such as `500ms`, `1.5s`, `1h30m` or `7d`.
///
/// # Errors
/// Says what was expected.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let duration = crate::model::durations::parse(text)?;
    if duration <= LONGEST { Ok(duration) } else { Err("at most 365d".to_owned()) }
}

/// Reads a duration above zero.
///
/// # Errors
/// Says what was expected.
pub(crate) fn positive_duration(text: &str) -> Result<Duration, String> {
    duration(text)
        .and_then(|read| if read.is_zero() { Err("more than zero".to_owned()) } else { Ok(read) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dev_cluster_is_known_by_its_addresses() {
        let is = |endpoint: &str| is_dev_cluster(&endpoint.parse().unwrap());
        assert!(is("127.0.0.1:7002") && is("localhost:7003"));
        assert!(!is("127.0.0.1:7004") && !is("127.0.0.1:70") && !is("queue:7001"));
    }

    #[test]
    fn durations_have_a_number_and_a_unit() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("5s"), Ok(Duration::from_secs(5)));
        assert_eq!(duration("2m"), Ok(Duration::from_secs(120)));
        assert_eq!(duration("1H 2MIN 3MS"), duration("1h2m3ms"));
        for ambiguous in ["1M", "1 M", "1h30M", "1M2d"] {
            assert!(duration(ambiguous).unwrap_err().contains("minutes or months"), "{ambiguous}");
        }
        assert_eq!(duration("1.5s"), duration("1500ms"));
        assert_eq!(duration("1h30m"), Ok(Duration::from_secs(5_400)));
        assert_eq!(duration("7d"), Ok(Duration::from_secs(604_800)));
        assert_eq!(duration("365d"), Ok(LONGEST));
        assert_eq!(duration("0s"), Ok(Duration::ZERO));
        for wrong in ["", "5", "s", "-5s", "1h30", "5x", "366d", "99999999999999999999s"] {
            assert!(duration(wrong).is_err(), "{wrong:?} was taken");
        }
        assert!(positive_duration("0ms").is_err());
    }
}
