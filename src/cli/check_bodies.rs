//! `ftqueue check-bodies`: has the replicas read all their bodies now.

use std::io::{self, Write as _};
use std::time::Duration;

use bytesize::ByteSize;
use clap::Args;
use prost::Message as _;
use serde_json::{Value, json};

use super::exit::Exit;
use super::flags::arguments::{ENDPOINTS, OutputArguments};
use super::flags::credentials::CredentialArguments;
use super::output::progress::Progress;
use crate::client::{Credentials, Endpoint, Failure, Link, decode};
use crate::model::text::shown;
use crate::net::proto::{CheckBodiesRequest, CheckBodiesResponse, StatusResponse};

/// How long a replica has to answer, and how often it is asked how far it is.
const TIMEOUT: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_millis(100);

/// The arguments of `check-bodies`.
#[derive(Args, Debug)]
#[command(after_help = "\
Each replica in turn reads the bodies in its files and compares their checksums, while calls go on. It fetches damaged \
bodies from the others. Without this command, a replica reads each file about once a day. A check goes on if the command is \
interrupted, and `ftqueue status` shows how far it is.

Exits with 0 if all bodies are intact, with 6 if the check has found damage or a body is lost, and otherwise with 1 or 3 if \
a replica could not be checked.

Examples:
  ftqueue check-bodies
  ftqueue check-bodies --endpoints q2:7001 --json")]
pub(crate) struct CheckBodiesArguments {
    /// The replicas to check, separated by commas
    #[arg(long, env = "FTQUEUE_ENDPOINTS", value_name = "HOST:PORT,…")]
    #[arg(value_delimiter = ',', default_value = ENDPOINTS.as_str())]
    endpoints: Vec<Endpoint>,

    #[command(flatten)]
    credentials: CredentialArguments,

    #[command(flatten)]
    output: OutputArguments,
}

/// What one replica has found.
struct Checked {
    replica: u32,
    bytes: u64,
    /// The bodies that it has found damaged in this check, and before it since its start.
    damaged: u64,
    earlier: u64,
    /// The bodies that it lacks at the end, and those among them that no replica has.
    missing: u64,
    lost: u64,
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: CheckBodiesArguments) -> io::Result<Exit> {
    let (credentials, as_json) = (arguments.credentials.get(), arguments.output.json);
    let (mut exit, mut objects) = (Exit::Ok, Vec::new());
    for endpoint in &arguments.endpoints {
        let checked = check(endpoint, &credentials, &Progress::new("checking", as_json)).await;
        match &checked {
            Ok(found) if found.damaged + found.lost > 0 => exit = Exit::Damaged,
            Err(failure) if exit == Exit::Ok => exit = exit_of(failure),
            _ => {}
        }
        match checked {
            _ if as_json => objects.push(object(endpoint, checked)),
            Ok(found) => writeln!(io::stdout(), "{}", text(&found))?,
            Err(failure) => {
                writeln!(io::stderr(), "{endpoint} was not checked: {}", shown(&failure.message))?;
            }
        }
    }
    if as_json {
        writeln!(io::stdout(), "{}", json!({ "replicas": objects }))?;
    }
    Ok(exit)
}

/// A check changes nothing, so it does not matter whether the call was executed.
pub(super) fn exit_of(failure: &Failure) -> Exit {
    if Exit::of_failure(failure) == Exit::Unreachable { Exit::Unreachable } else { Exit::Refused }
}

/// Has one replica checked. One connection serves all calls, so they reach the same process.
async fn check(
    endpoint: &Endpoint,
    credentials: &Credentials,
    progress: &Progress,
) -> Result<Checked, Failure> {
    let link = Link::connect(endpoint, credentials, TIMEOUT).await?;
    let before = link.clone().status(TIMEOUT).await?.usage.unwrap_or_default();
    let request = CheckBodiesRequest {}.encode_to_vec();
    let begun = link.clone().unary("/ftqueue.v1.FTQueueAdmin/CheckBodies", request, TIMEOUT);
    let CheckBodiesResponse { total_bytes: bytes } = decode(begun.await?)?;
    progress.expect(bytes);
    loop {
        let StatusResponse { replica, usage, .. } = link.clone().status(TIMEOUT).await?;
        let usage = usage.unwrap_or_default();
        let Some(percent) = usage.check_percent else {
            let earlier = before.damaged_bodies;
            let damaged = usage.damaged_bodies.saturating_sub(earlier);
            let (missing, lost) = (usage.missing_bodies, usage.lost_bodies);
            return Ok(Checked { replica, bytes, damaged, earlier, missing, lost });
        };
        progress.setter()(bytes / 100 * u64::from(percent));
        tokio::time::sleep(INTERVAL).await;
    }
}

fn text(&Checked { replica, bytes, damaged, earlier, missing, lost }: &Checked) -> String {
    let mut text = format!("replica {replica}: read {}, ", ByteSize(bytes));
    text += &match damaged {
        0 if earlier > 0 => format!("no new damage, but {earlier} since its start: check its disk"),
        0 => "no damage".to_owned(),
        1 => "1 damaged body: check its disk".to_owned(),
        _ => format!("{damaged} damaged bodies: check its disk"),
    };
    if missing > lost {
        text += &format!("; still to fetch from the others: {}", missing - lost);
    }
    if lost > 0 {
        text += &format!("; lost at all replicas: {lost} (see 'ftqueue status')");
    }
    text
}

fn object(endpoint: &Endpoint, checked: Result<Checked, Failure>) -> Value {
    let endpoint = endpoint.as_str();
    match checked {
        Ok(Checked { replica, bytes, damaged, earlier, missing, lost }) => json!({
            "endpoint": endpoint,
            "replica": replica,
            "checked_bytes": bytes,
            "damaged_bodies": damaged,
            "damaged_bodies_earlier": earlier,
            "missing_bodies": missing,
            "lost_bodies": lost,
        }),
        Err(Failure { reason, message, .. }) => {
            json!({ "endpoint": endpoint, "error": { "reason": reason, "message": message } })
        }
    }
}
