//! `ftqueue status`: how a cluster is, by what all its replicas say.

mod balancers;
mod findings;
pub(super) mod json;
pub(super) mod resources;
mod security;
mod space;
pub(super) mod table;

use std::io::{self, Write as _};
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::task::JoinSet;
use tonic::Code;

use self::findings::Findings;
use super::exit::Exit;
use super::flags::credentials::CredentialArguments;
use super::output::screen::wrapped;
use crate::client::{Client, ClientOptions, Credentials, Endpoint, Failure, FailureCause, Link};
use crate::model::text::{shown, shown_json};
use crate::net::proto::StatusResponse;
use crate::server::monitor::diagnosis::{Answer, counted, diagnose, states_differ, told};

/// How long a replica has to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Instead of the first finding, for a proxy that does not pass the call on.
const PROXIED: &str = "A proxy or another server answers instead of a replica, so the cluster's state is not known. \
See the reason below, or give --endpoints the replicas' own gRPC addresses.";

/// An endpoint, and the status of a replica there or why there is none.
type Asked = (Endpoint, Result<StatusResponse, Failure>);

/// The arguments of `status`.
#[derive(Args, Debug)]
#[command(after_help = "\
Asks every replica, and shows what is wrong, whether calls are answered, and what to do. `behind` is the number of \
operations that a replica still has to execute. Under load it can be above 0 for a healthy replica, because the replicas \
answer at slightly different moments.

`memory full` and `disk full` say how near a replica is to refusing pushes, which it does at 100%. A warning appears from \
80%. Copies, snapshots, backups and checks in progress are shown below the table.

It warns from 80% of any other limit or quota too, and names the prefix or caller that holds the most. `ftqueue usage` shows all.

Then come the findings about queues, the gravest first, as the web console has them: full queues, jobs that fail, die or wait, \
blocked schedules, pauses, and recent purges.

--verbose adds sizes, views, log positions and suspicions. `delivered`, `committed` and `durable` are numbers of log entries, \
each of which is a view or many operations. `sequence` is the number of the last operation that was executed.

Exits with 0 if a majority of the replicas that were asked serves, with 1 otherwise. Replicas that are being added, or were removed, do not count. \
Also exits with 1 if the states of the replicas differ and no majority agrees.

Examples:
  ftqueue status
  ftqueue status --endpoints q0:7001,q1:7001,q2:7001 --json")]
pub(crate) struct StatusArguments {
    /// The replicas, or a load balancer before them, as HOST:PORT
    #[arg(
        long,
        env = "FTQUEUE_ENDPOINTS",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        default_value = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"
    )]
    endpoints: Vec<Endpoint>,

    /// Add sizes, views, log positions and suspicions, in wide columns
    #[arg(long, short)]
    verbose: bool,

    /// Print one JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    credentials: CredentialArguments,
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: StatusArguments) -> io::Result<Exit> {
    let (mut asked, has_balancer) =
        balancers::ask(arguments.endpoints, &arguments.credentials.get()).await;
    security::blame_replicas_without_tls(&mut asked);
    let obstacle = asked.iter().find_map(obstacle);
    let is_proxied = asked.iter().all(|(_, it)| it.as_ref().is_err_and(Failure::is_foreign));
    let mut serving =
        Vec::from_iter(asked.iter().filter(|(_, it)| it.as_ref().is_ok_and(|it| it.serving)));
    serving.sort_by_key(|(_, it)| !it.as_ref().is_ok_and(findings::has_findings));
    let source = serving.first();
    let findings = match source {
        Some((endpoint, Ok(replica))) => {
            let options = ClientOptions::default().without_release_check().timeout(TIMEOUT);
            let client =
                Client::new([endpoint.clone()], options.credentials(arguments.credentials.get()));
            Findings::ask(&client, replica).await
        }
        _ => Findings::default(),
    };
    let answers: Vec<Answer> =
        asked.into_iter().map(|(at, answer)| (at.to_string(), answer.map_err(why))).collect();
    let serving = answers.iter().filter(|(_, answer)| serves(answer)).count();
    // Beside a balancer, an endpoint that does not answer need not be a further replica.
    let size = told(&answers).map(|status| status.peers.len() + 1).max().filter(|_| has_balancer);
    let majority = serving > counted(&answers).min(size.unwrap_or(usize::MAX)) / 2;
    let mut out = io::stdout().lock();
    if arguments.json {
        let replicas: Vec<_> = answers.iter().map(json::object).collect();
        let mut all = json!({
            "majority_serves": majority,
            "replicas": replicas,
            "upgrade": json::upgrade(&answers),
        });
        findings.fields().into_iter().for_each(|(key, value)| all[key] = value);
        writeln!(out, "{}", shown_json(all.to_string()))?;
    } else {
        let mut paragraphs: Vec<_> =
            diagnose(&answers, None).iter().map(ToString::to_string).collect();
        if is_proxied {
            PROXIED.clone_into(&mut paragraphs[0]);
        } else if let Some(obstacle) = obstacle {
            // Unless another replica knows better, the first finding takes this one for down.
            paragraphs.splice(..usize::from(told(&answers).next().is_none()), [obstacle]);
        }
        paragraphs.extend(security::cannot_start(&answers));
        paragraphs.extend(findings.paragraphs());
        paragraphs.iter().try_for_each(|it| writeln!(out, "{}\n", wrapped(it)))?;
        let table = if arguments.verbose { table::wide(&answers) } else { table::narrow(&answers) };
        let table = table.trim_fmt();
        writeln!(out, "{table}")?;
        let mut remarks = table::remarks(&answers, arguments.verbose);
        remarks.extend(space::remarks(&answers, arguments.verbose));
        remarks.extend(security::remarks(&answers, arguments.verbose));
        if !remarks.is_empty() {
            writeln!(out)?;
        }
        remarks.iter().try_for_each(|remark| writeln!(out, "{}", wrapped(remark)))?;
    }
    Ok(if majority && !states_differ(&answers) { Exit::Ok } else { Exit::Refused })
}

/// A paragraph on why an endpoint cannot be asked, if a certificate, a token or a setting is to blame.
fn obstacle((endpoint, answer): &Asked) -> Option<String> {
    let failure = answer.as_ref().err()?;
    let why = shown(&failure.message);
    if failure.code == Code::Unauthenticated {
        return Some(format!(
            "A replica runs, but refuses to tell this caller its status: {why}. Check --tls-ca and --token-file."
        ));
    }
    failure
        .is_misconfigured
        .then(|| format!("{endpoint} accepts connections, but cannot be asked: {why}."))
}

fn serves(answer: &Result<StatusResponse, String>) -> bool {
    answer.as_ref().is_ok_and(|status| status.serving)
}

/// Asks all at once; the answers are in the order of the endpoints.
pub(super) async fn ask_all(endpoints: Vec<Endpoint>, credentials: &Credentials) -> Vec<Asked> {
    let mut asked = JoinSet::new();
    for (place, endpoint) in endpoints.into_iter().enumerate() {
        let credentials = credentials.clone();
        asked.spawn(async move {
            let answer = tokio::time::timeout(TIMEOUT, ask(&endpoint, &credentials)).await;
            let answer = answer.unwrap_or_else(|_| Err(Failure::no_answer()));
            (place, (endpoint, answer))
        });
    }
    let mut answers = asked.join_all().await;
    answers.sort_by_key(|(place, _)| *place);
    answers.into_iter().map(|(_, answer)| answer).collect()
}

async fn ask(endpoint: &Endpoint, credentials: &Credentials) -> Result<StatusResponse, Failure> {
    Link::connect(endpoint, credentials, TIMEOUT).await?.status(TIMEOUT).await
}

fn why(failure: Failure) -> String {
    match failure.cause {
        FailureCause::NoAnswer => "no answer in time".to_owned(),
        _ => failure.message,
    }
}

#[cfg(test)]
mod tests;
