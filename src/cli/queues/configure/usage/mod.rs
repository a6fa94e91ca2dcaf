//! `ftqueue usage`: which prefixes and callers hold what can run short.

mod table;

use std::io::{self, Write as _};

use clap::Args;
use serde_json::{Value, json};

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ENDPOINTS, OutputArguments};
use crate::cli::flags::credentials::CredentialArguments;
use crate::cli::queues::common::output::{print, tell};
use crate::cli::status::json::resource;
use crate::cli::status::resources::{self, Listed, MOST_HOLDERS, by_replica, newest};
use crate::client::{Endpoint, FailureCause};
use crate::model::text::shown;

/// The arguments of `usage`.
#[derive(Args, Debug)]
#[command(after_help = "\
Asks every replica, also one that has no connection or place for calls left. The first table has what the queues of each prefix \
hold in the whole cluster. A prefix is the first part of a name: `billing` in `billing.mail`. The second table has what each \
caller holds at each replica. A caller without a name is known by its IP address. `waits` are receives that wait for a job.

The holder with the largest part of any limit comes first, and is the first to be refused when that limit is reached. `3 of 10` \
shows a quota. A percentage appears from 80% of a quota or a limit. `(refused)` counts the calls that a replica has refused, and \
the connections that it has closed, since it started. A caller without a permission on all queues sees only its own names.

Exits with 0 if at least one replica has answered.

Examples:
  ftqueue usage
  ftqueue usage --json | jq '.replicas[].resources[] | {name, largest: .holders[0]}'")]
pub(crate) struct UsageArguments {
    /// The replicas, or a load balancer before them, as HOST:PORT
    #[arg(long, env = "FTQUEUE_ENDPOINTS", value_name = "HOST:PORT,…")]
    #[arg(value_delimiter = ',', default_value = ENDPOINTS.as_str())]
    endpoints: Vec<Endpoint>,

    /// Show this many prefixes, and this many callers of each replica, from 1 to 1000. Those near their quotas are always shown
    #[arg(long, value_name = "N", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(MOST_HOLDERS)))]
    limit: u32,

    #[command(flatten)]
    credentials: CredentialArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `usage`.
pub(crate) async fn run(arguments: UsageArguments) -> io::Result<Exit> {
    let UsageArguments { endpoints, limit, credentials, output } = arguments;
    // A row has all that its holder holds, also where that is not among the largest.
    let holders = if output.json { limit } else { MOST_HOLDERS };
    let all = resources::ask(endpoints, &credentials.get(), holders).await;
    if output.json {
        print(&json!({ "replicas": Vec::from_iter(all.iter().map(object)) }))?;
        return Ok(exit(&all));
    }
    if let Some((_, resources)) = newest(&all) {
        let prefixes = table::of_prefixes(resources, limit as usize);
        let callers = table::of_callers(&by_replica(&all), limit as usize);
        writeln!(io::stdout(), "{}\n\n{}", prefixes.trim_fmt(), callers.trim_fmt())?;
    }
    tell_gaps(&all);
    Ok(exit(&all))
}

/// Tells a person which replicas are missing, and whether the rest can be outdated.
pub(super) fn tell_gaps(all: &[Listed]) {
    for Listed { endpoint, replica, resources, .. } in all {
        let Err(failure) = resources else { continue };
        let why = shown(&failure.message);
        tell(&match replica {
            Some(replica) => format!("replica {replica} at {endpoint} is left out: {why}"),
            None => format!("{endpoint} does not answer: {why}"),
        });
    }
    if newest(all).is_some_and(|(it, _)| it.sequence.is_none()) {
        tell(
            "none of these replicas serves, so the prefixes can be outdated: see `ftqueue status`",
        );
    }
}

/// A read changes nothing, so its outcome is never unknown.
pub(super) fn exit(all: &[Listed]) -> Exit {
    let mut failures = all.iter().filter_map(|it| it.resources.as_ref().err());
    if newest(all).is_some() {
        Exit::Ok
    } else if failures.any(|it| it.cause == FailureCause::Replica) {
        Exit::Refused
    } else {
        Exit::Unreachable
    }
}

/// A replica as `--json` has it. Keys are added, never renamed.
pub(super) fn object(Listed { endpoint, replica, sequence, resources }: &Listed) -> Value {
    let listed: Vec<_> = resources.iter().flatten().map(resource).collect();
    let mut object =
        json!({ "replica": replica, "endpoint": endpoint.as_str(), "resources": listed });
    match resources {
        Ok(_) => object["serving"] = sequence.is_some().into(),
        Err(failure) => object["error"] = failure.message.as_str().into(),
    }
    object
}
