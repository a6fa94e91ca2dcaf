//! `ftqueue health`: whether a replica can answer calls, for scripts and containers.

use std::io::{self, Write as _};
use std::time::Duration;

use clap::Args;
use prost::Message as _;
use tokio::time::Instant;
use tonic_health::ServingStatus;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use super::complain;
use super::exit::Exit;
use super::flags::arguments::{ReplicaArguments, positive_duration};
use crate::client::{Credentials, Endpoint, Failure, FailureCause, Link, decode};

/// The pause between two questions whether a replica can be spared.
const PAUSE: Duration = Duration::from_millis(500);
/// After how many failures in a row a replica counts as out of reach. One slow answer must not let a needed replica go.
const TRIES: u32 = 3;
/// How long a replica that was needed must be spare. If it misses its peer for a moment, it has "no majority anyway".
const STEADY: Duration = Duration::from_secs(10);
/// How long a replica that was needed must be out of reach. The failure that made it needed may have hit DNS, too.
const OUT_OF_REACH: Duration = Duration::from_secs(30);

/// The arguments of `health`.
#[derive(Args, Debug)]
#[command(after_help = "\
Prints SERVING and exits with 0 if the replica can answer calls. Otherwise it exits with 1, and `ftqueue status` says why. Do \
not restart a replica for that reason: it may be catching up. The command uses the standard gRPC health service \
(grpc.health.v1), as any other health checker can. It needs neither TLS nor a token, also in a secured cluster.

With --require-spare it waits until you can stop the replica: the others are a majority, and have all data. It then prints SPARE \
and exits with 0. It does not wait for a replica that is the only one, or has no majority anyway. \
It exits with 1 when TIME has passed, or if the replica cannot be asked.

Examples:
  ftqueue health --endpoint 127.0.0.1:7002
  ftqueue health --endpoint q0:7001 --require-spare 1h && ssh q0 systemctl restart ftqueue
  HEALTHCHECK CMD [\"/ftqueue\", \"health\", \"--endpoint\", \"127.0.0.1:7000\"]         in a Dockerfile")]
pub(crate) struct HealthArguments {
    #[command(flatten)]
    replica: ReplicaArguments,

    /// How long to wait for the response
    #[arg(
        long,
        env = "FTQUEUE_HEALTH_TIMEOUT",
        value_name = "TIME",
        default_value = "2s",
        value_parser = positive_duration
    )]
    timeout: Duration,

    /// Instead, wait for at most this long until the cluster can spare the replica
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    require_spare: Option<Duration>,
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: HealthArguments) -> io::Result<Exit> {
    let HealthArguments { replica, timeout, require_spare } = arguments;
    let endpoint = &replica.endpoint;
    // No token is needed, so none is put at risk.
    let credentials = Credentials { token: None, ..replica.credentials.get() };
    let answer = match require_spare {
        Some(most) => {
            let ask = async || says_yes(endpoint, "spare", &credentials, timeout).await;
            let late = "is still needed for a majority; `ftqueue status` says why";
            tokio::time::timeout(most, spare(endpoint, ask))
                .await
                .unwrap_or_else(|_| Err(late.to_owned()))
        }
        None => match serving_with(endpoint, &credentials, timeout).await {
            Ok(()) => Ok("SERVING".to_owned()),
            Err(why) => Err(format!("is not serving: {why}")),
        },
    };
    match answer {
        Ok(line) => {
            // In an outage, nobody has checked that the others have all data.
            if require_spare.is_some()
                && serving_with(endpoint, &credentials, timeout).await.is_err()
            {
                complain(&format!(
                    "warning: {endpoint} does not serve. You can stop it, but keep its disk until `ftqueue status` shows \
                     that the others serve"
                ));
            }
            writeln!(io::stdout(), "{line}")?;
            Ok(Exit::Ok)
        }
        Err(why) => {
            // The exit code reports the failure even if this write fails.
            writeln!(io::stderr(), "{endpoint} {why}").unwrap_or_default();
            Ok(Exit::Refused)
        }
    }
}

/// Asks a replica whether it serves, for at most `timeout`.
///
/// # Errors
/// Why it does not, for people.
pub(crate) async fn serving(endpoint: &Endpoint, timeout: Duration) -> Result<(), String> {
    serving_with(endpoint, &Credentials::default(), timeout).await
}

async fn serving_with(
    endpoint: &Endpoint,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<(), String> {
    match says_yes(endpoint, "", credentials, timeout).await.map_err(why)? {
        true => Ok(()),
        false => Err("it says NOT_SERVING; `ftqueue status` says why".to_owned()),
    }
}

/// Waits until there is no reason to keep the replica running. Returns a line for people.
///
/// # Errors
/// Why the replica cannot answer that question.
async fn spare(
    endpoint: &Endpoint,
    ask: impl AsyncFn() -> Result<bool, Failure>,
) -> Result<String, String> {
    let (mut failures, mut needed_at) = (0, None::<Instant>);
    loop {
        let answer = ask().await;
        let has_passed = |time| needed_at.is_none_or(|at| at.elapsed() >= time);
        failures = if answer.is_ok() { 0 } else { failures + 1 };
        match answer {
            Ok(true) if has_passed(STEADY) => return Ok("SPARE".to_owned()),
            Ok(false) => {
                if needed_at.replace(Instant::now()).is_none() {
                    complain(&format!("waiting: the cluster needs {endpoint} for a majority"));
                }
            }
            Err(failure) if failure.is_misconfigured => {
                return Err(format!("cannot be asked: {}", failure.message));
            }
            Err(failure) if failures >= TRIES && has_passed(OUT_OF_REACH) => {
                return Err(format!("cannot be asked: {}", why(failure)));
            }
            Ok(true) | Err(_) => {}
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn why(failure: Failure) -> String {
    match failure.cause {
        FailureCause::NoAnswer => "no answer in time".to_owned(),
        _ => failure.message,
    }
}

/// Whether the health service has the status SERVING under this name.
async fn says_yes(
    endpoint: &Endpoint,
    name: &str,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<bool, Failure> {
    let status = tokio::time::timeout(timeout, status(endpoint, name, credentials, timeout)).await;
    Ok(status.map_err(|_| Failure::no_answer())?? == ServingStatus::Serving as i32)
}

async fn status(
    endpoint: &Endpoint,
    name: &str,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<i32, Failure> {
    let link = Link::connect(endpoint, credentials, timeout).await?;
    let request = HealthCheckRequest { service: name.to_owned() }.encode_to_vec();
    let answer = link.unary("/grpc.health.v1.Health/Check", request, timeout).await?;
    decode(answer).map(|HealthCheckResponse { status }| status)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::test_replica::{Behaviour, Nobody, Queues, TestReplica};

    const TIMEOUT: Duration = Duration::from_secs(5);

    #[tokio::test]
    async fn only_a_replica_that_says_so_is_serving() {
        let queues = Queues::default();
        let good = TestReplica::start(&queues, Behaviour::Serve).await;
        assert_eq!(serving(&good.endpoint, TIMEOUT).await, Ok(()));
        let unavailable = Behaviour::Unavailable { outcome: "not_executed" };
        let bad = TestReplica::start(&queues, unavailable).await;
        assert_eq!(
            serving(&bad.endpoint, TIMEOUT).await,
            Err("it says NOT_SERVING; `ftqueue status` says why".to_owned())
        );
        let nobody = Nobody::new();
        let why = serving(&nobody.endpoint, TIMEOUT).await.unwrap_err();
        assert!(why.contains("refused"), "{why}");
    }

    #[tokio::test]
    async fn a_replica_that_accepts_and_says_nothing_is_not() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = listener.local_addr().unwrap().to_string().parse().unwrap();
        let why = serving(&endpoint, Duration::from_millis(100)).await;
        assert_eq!(why, Err("no answer in time".to_owned()));
    }

    /// The wait's result and its seconds, if the answer at each second is a letter: `y` for spare, `n` for needed,
    /// and `-` for a failure. The last letter lasts.
    async fn wait_with(letters: &str) -> (String, u64) {
        let began = Instant::now();
        let ask = async || {
            let second = usize::try_from(began.elapsed().as_secs()).unwrap();
            match letters.as_bytes()[second.min(letters.len() - 1)] {
                b'-' => Err(Failure::no_answer()),
                letter => Ok(letter == b'y'),
            }
        };
        let line = spare(&"q0:7001".parse().unwrap(), ask).await.unwrap_or_else(|why| why);
        (line.split(':').next().unwrap().to_owned(), began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_short_trouble_does_not_let_a_needed_replica_go() {
        let ends = |line: &str, seconds| (line.to_owned(), seconds);
        assert_eq!(wait_with("y").await, ends("SPARE", 0));
        assert_eq!(wait_with("-").await, ends("cannot be asked", 1));
        assert_eq!(wait_with("nyyyny").await, ends("SPARE", 14));
        assert_eq!(wait_with("n------------n-").await, ends("cannot be asked", 43));
    }

    #[tokio::test]
    async fn a_wrong_setting_ends_the_wait() {
        let ask = async || Err(Failure { is_misconfigured: true, ..Failure::no_answer() });
        assert!(
            spare(&"q0:7001".parse().unwrap(), ask).await.unwrap_err().contains("cannot be asked")
        );
    }
}
