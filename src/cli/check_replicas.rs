//! `ftqueue check-replicas`: has the replicas compare their whole states now.

use std::io::{self, Write as _};
use std::time::Duration;

use clap::Args;
use prost::Message as _;
use serde_json::json;

use super::check_bodies::exit_of;
use super::complain;
use super::exit::Exit;
use super::flags::arguments::{ENDPOINTS, OutputArguments};
use super::flags::credentials::CredentialArguments;
use crate::client::{Credentials, Endpoint, Failure, Link, decode};
use crate::model::text::shown;
use crate::net::proto::{CheckReplicasRequest, CheckReplicasResponse, Comparison, Standing};

/// How long a replica has to answer or to serve again, and how often it is asked how far it is.
const TIMEOUT: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_millis(100);

const AGREES: &str = "agrees";
const DIFFERS: &str = "differs";

/// The arguments of `check-replicas`.
#[derive(Args, Debug)]
#[command(after_help = "\
All replicas hash their whole state at one place in the order of all calls, while calls go on. Without this command, they do \
so after each start, and about every 10 minutes while there are calls. A replica that differs from a majority stops \
answering, keeps its files in the folder `differed-*`, and copies the state of the others. A replica is `unconfirmed` if it \
took no part, or no majority agreed.

If all replicas run and no majority agrees, nothing is repaired. Stop producers and workers, and back up each replica with \
`ftqueue backup --endpoint`. Then restore the backup that you trust.

Exits with 0 if all replicas agree, with 6 if states differ, and otherwise with 1 or 3 if a replica could not be compared.

Examples:
  ftqueue check-replicas
  ftqueue check-replicas --endpoints q2:7001 --json")]
pub(crate) struct CheckReplicasArguments {
    /// The replicas to try in turn, separated by commas; one is enough to compare all
    #[arg(long, env = "FTQUEUE_ENDPOINTS", value_name = "HOST:PORT,…")]
    #[arg(value_delimiter = ',', default_value = ENDPOINTS.as_str())]
    endpoints: Vec<Endpoint>,

    #[command(flatten)]
    credentials: CredentialArguments,

    #[command(flatten)]
    output: OutputArguments,
}

/// Each voter with its result, and whether states differ without a majority.
struct Checked {
    results: Vec<(u32, &'static str)>,
    no_majority: bool,
}

/// The exit code, and the reason for people.
struct NotChecked(Exit, String);

impl From<Failure> for NotChecked {
    fn from(failure: Failure) -> Self {
        Self(exit_of(&failure), failure.message)
    }
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: CheckReplicasArguments) -> io::Result<Exit> {
    let (mut exit, mut reasons) = (Exit::Unreachable, Vec::new());
    for endpoint in &arguments.endpoints {
        match check(endpoint, &arguments.credentials.get()).await {
            Ok(checked) => return print(&checked, arguments.output.json),
            Err(NotChecked(its, why)) => {
                exit = if its == Exit::Unreachable { exit } else { its };
                reasons.push(format!("no comparison at {endpoint}: {}", shown(&why)));
            }
        }
    }
    if arguments.output.json {
        writeln!(io::stdout(), "{}", json!({ "error": { "message": reasons.join("; ") } }))?;
    } else {
        reasons.iter().for_each(|reason| complain(reason));
    }
    Ok(exit)
}

/// Waits for as long as the replica serves, since a large state takes long to hash.
async fn check(endpoint: &Endpoint, credentials: &Credentials) -> Result<Checked, NotChecked> {
    let link = Link::connect(endpoint, credentials, TIMEOUT).await?;
    let request = CheckReplicasRequest {}.encode_to_vec();
    let asked = link.clone().unary("/ftqueue.v1.FTQueueAdmin/CheckReplicas", request, TIMEOUT);
    let CheckReplicasResponse { before } = decode(asked.await?)?;
    let before = before.unwrap_or_default();
    loop {
        let status = link.clone().status(TIMEOUT).await?;
        let now = status.comparison.unwrap_or_default();
        let results =
            Vec::from_iter(now.standings.iter().map(|it| (it.replica, result(it, &before))));
        // A replica that differs learns of no further votes.
        if now.ended > before.begun || results.contains(&(status.replica, DIFFERS)) {
            return Ok(Checked { results, no_majority: now.no_majority });
        }
        if !now.why_not.is_empty() {
            return Err(NotChecked(Exit::Refused, now.why_not));
        }
        if !status.serving && Duration::from_millis(status.serving_ms) > TIMEOUT {
            return Err(NotChecked(Exit::Refused, status.why_not));
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// A replica that differed can be repaired, and agree again, between two looks.
fn result(now: &Standing, before: &Comparison) -> &'static str {
    let earlier = before.standings.iter().find(|it| it.replica == now.replica);
    if earlier.is_some_and(|it| it.differences < now.differences) {
        DIFFERS
    } else if now.agreed_in > before.begun {
        AGREES
    } else {
        "unconfirmed"
    }
}

fn print(Checked { results, no_majority }: &Checked, as_json: bool) -> io::Result<Exit> {
    let mut out = io::stdout().lock();
    let differ = *no_majority || results.iter().any(|(_, result)| *result == DIFFERS);
    if as_json {
        let each = results.iter().map(|(id, result)| json!({ "replica": id, "result": result }));
        writeln!(
            out,
            "{}",
            json!({ "no_majority": no_majority, "replicas": Vec::from_iter(each) })
        )?;
    } else {
        results.iter().try_for_each(|(id, result)| writeln!(out, "replica {id}: {result}"))?;
        if differ {
            let outcome =
                if *no_majority { "no majority agrees" } else { "the majority's is copied" };
            writeln!(out, "The states differ, and {outcome}: see 'ftqueue status'.")?;
        }
    }
    Ok(match results.iter().all(|(_, result)| *result == AGREES) {
        _ if differ => Exit::Damaged,
        true => Exit::Ok,
        false => Exit::Refused,
    })
}
