//! `ftqueue quota`: sets and shows the quotas of prefixes and callers.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use clap::Args;
use serde_json::json;

use super::usage;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, print};
use crate::cli::queues::flags::settings::size;
use crate::cli::status::resources::{self, Listed, MOST_HOLDERS, by_replica, newest};
use crate::model::operation::work::limits::{MAX_LIMIT, MAX_NAME};
use crate::model::operation::{is_prefix, prefix_of};
use crate::net::proto::{Resource, SetQuotaRequest};
use crate::server::callers::check_name;
use crate::server::monitor::diagnosis::amount;

/// The ids of the two kinds of holders. No id here is that of a setting, because a quota must never come from a variable.
const PREFIX: &str = "quota_prefix";
const CALLER: &str = "quota_caller";

/// The arguments of `quota`.
#[derive(Args, Debug)]
#[command(after_help = "\
Only an admin can set a quota. It holds for the whole cluster, until 0 or `none` removes it. A quota removes no job, and workers \
can always drain a prefix that is over it. A caller's quota counts at each replica, and takes effect within a second.

Without a limit, this shows the quotas of that prefix or caller. Without either, it shows all quotas.

Examples:
  ftqueue quota billing --memory 200MiB --disk 10GiB --queues 100
  ftqueue quota --caller reports --connections 50 --waits 50
  ftqueue quota billing --queues none
  ftqueue quota")]
pub(crate) struct QuotaArguments {
    /// The first part of queues' names, such as `billing` for `billing.mail`
    #[arg(value_name = "PREFIX", value_parser = prefix)]
    quota_prefix: Option<String>,

    /// The memory that the queues of the prefix can take, such as 200MiB
    #[arg(long = "memory", value_name = "SIZE", value_parser = bytes)]
    #[arg(requires = PREFIX, conflicts_with = CALLER)]
    quota_memory: Option<u64>,

    /// The size of all bodies, headers, checkpoints and results of the prefix, such as 10GiB
    #[arg(long = "disk", value_name = "SIZE", value_parser = bytes)]
    #[arg(requires = PREFIX, conflicts_with = CALLER)]
    quota_disk: Option<u64>,

    /// How many queues the prefix can have
    #[arg(long = "queues", value_name = "N", value_parser = count)]
    #[arg(requires = PREFIX, conflicts_with = CALLER)]
    quota_queues: Option<u64>,

    /// How many schedules the prefix can have
    #[arg(long = "schedules", value_name = "N", value_parser = count)]
    #[arg(requires = PREFIX, conflicts_with = CALLER)]
    quota_schedules: Option<u64>,

    /// A caller's name, or the IP address of callers without a name
    #[arg(long = "caller", value_name = "NAME_OR_ADDRESS", value_parser = caller_name)]
    #[arg(conflicts_with = PREFIX)]
    quota_caller: Option<String>,

    /// How many connections the caller can have to each replica
    #[arg(long = "connections", value_name = "N", value_parser = count)]
    #[arg(requires = CALLER, conflicts_with = PREFIX)]
    quota_connections: Option<u64>,

    /// How many receives of the caller can wait for jobs at each replica
    #[arg(long = "waits", value_name = "N", value_parser = count)]
    #[arg(requires = CALLER, conflicts_with = PREFIX)]
    quota_waits: Option<u64>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// A prefix or a caller.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Holder {
    is_caller: bool,
    name: String,
}

/// A quota by its holder and its resource.
type Quotas = BTreeMap<(Holder, String), Quota>;

struct Quota {
    /// 0 for none, as in `previous`.
    limit: u64,
    /// Only if this command has set it.
    previous: Option<u64>,
}

/// Runs `quota`.
pub(crate) async fn run(arguments: QuotaArguments) -> io::Result<Exit> {
    let (caller, connection) =
        (Caller::new(&arguments.connection, arguments.output), &arguments.connection);
    let name = arguments.quota_caller.as_ref().or(arguments.quota_prefix.as_ref());
    let is_caller = arguments.quota_caller.is_some();
    let holder = name.map(|name| Holder { is_caller, name: name.clone() });
    let (mut quotas, mut failure) = (Quotas::new(), None);
    for (resource, limit) in [
        ("memory", arguments.quota_memory),
        ("disk", arguments.quota_disk),
        ("queues", arguments.quota_queues),
        ("schedules", arguments.quota_schedules),
        ("connections", arguments.quota_connections),
        ("waits", arguments.quota_waits),
    ] {
        let (Some(holder), Some(limit)) = (&holder, limit) else { continue };
        let request =
            SetQuotaRequest { resource: resource.to_owned(), holder: holder.name.clone(), limit };
        match caller.client.read(request).await {
            Ok(set) => {
                let quota = Quota { limit, previous: Some(set.previous_limit) };
                quotas.insert((holder.clone(), resource.to_owned()), quota);
            }
            Err(error) if quotas.is_empty() => return caller.failed("quota", &error),
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }
    let credentials = connection.credentials.get();
    let all = resources::ask(connection.endpoints.clone(), &credentials, MOST_HOLDERS).await;
    if !caller.json {
        usage::tell_gaps(&all);
    }
    let only_shows = quotas.is_empty();
    if only_shows {
        if newest(&all).is_none() {
            if caller.json {
                let replicas: Vec<_> = all.iter().map(usage::object).collect();
                let message = "no replica has listed its quotas";
                print(&json!({ "error": { "message": message, "replicas": replicas } }))?;
            }
            return Ok(usage::exit(&all));
        }
        quotas = listed(&all);
        quotas.retain(|(of, _), _| holder.as_ref().is_none_or(|it| it == of));
    }
    show(&caller, &quotas, &all)?;
    if quotas.is_empty() {
        let of = holder.as_ref().map(|it| format!(" for {}", it.in_words())).unwrap_or_default();
        caller.hint(&format!("no quota is set{of}"));
    }
    let limited = quotas.iter().filter(|(_, it)| it.limit > 0).map(|((of, _), _)| of);
    let checked: BTreeSet<_> = limited.chain(holder.iter().filter(|_| only_shows)).collect();
    checked.into_iter().filter_map(|it| it.doubt(&all)).for_each(|it| caller.hint(&it));
    failure.map_or(Ok(Exit::Ok), |error| caller.failed("quota", &error))
}

/// The quotas that the replica with the newest state lists.
fn listed(all: &[Listed]) -> Quotas {
    let mut quotas = Quotas::new();
    for resource in newest(all).into_iter().flat_map(|(_, resources)| resources) {
        for it in resource.holders.iter().filter(|it| it.quota > 0) {
            let holder = Holder { is_caller: resource.of_callers, name: it.holder.clone() };
            quotas
                .insert((holder, resource.name.clone()), Quota { limit: it.quota, previous: None });
        }
    }
    quotas
}

/// A line for each quota.
fn show(caller: &Caller, quotas: &Quotas, all: &[Listed]) -> io::Result<()> {
    for ((holder, resource), &Quota { limit, previous }) in quotas {
        let held = holder.held(resource, all);
        let quota = |it: u64| if it == 0 { "none".to_owned() } else { amount(resource, it) };
        let was = previous.map(|it| format!(" (was {})", quota(it))).unwrap_or_default();
        let place = if holder.is_caller { " at its busiest replica" } else { "" };
        let holds = held.map(|it| format!(", holds {}{place}", amount(resource, it)));
        let (whose, holds) = (holder.in_words(), holds.unwrap_or_default());
        let record = json!({
            "holder": holder.name,
            "of_callers": holder.is_caller,
            "resource": resource,
            "quota": limit,
            "previous_quota": previous,
            "held": held,
        });
        caller.done(&format!("{whose}: {resource} quota {}{was}{holds}", quota(limit)), &record)?;
        if limit > 0 && held.is_some_and(|held| held > limit) {
            let effect = match resource.as_str() {
                "connections" => "the replicas close its idlest connections",
                _ => "nothing is removed, but it gets no more until it holds less",
            };
            caller.hint(&format!("{whose} is already over its {resource} quota: {effect}"));
        }
    }
    Ok(())
}

impl Holder {
    fn in_words(&self) -> String {
        format!("{} {}", if self.is_caller { "caller" } else { "prefix" }, named(&self.name))
    }

    /// A resource as the replicas report it: all of them for a caller, and one for a prefix.
    fn reports<'a>(&self, resource: &str, all: &'a [Listed]) -> Vec<&'a Resource> {
        let lists: Vec<&[Resource]> = match self.is_caller {
            true => by_replica(all).into_values().collect(),
            false => newest(all).into_iter().map(|(_, resources)| resources).collect(),
        };
        lists.into_iter().flatten().filter(|it| it.name == resource).collect()
    }

    /// The most that it holds in one report. None if there is no report.
    fn held(&self, resource: &str, all: &[Listed]) -> Option<u64> {
        let held = |report: &Resource| {
            report.holders.iter().find(|it| it.holder == self.name).map_or(0, |it| it.held)
        };
        self.reports(resource, all).into_iter().map(held).max()
    }

    /// The replicas accept any name, so nothing else would tell of a misspelling.
    fn doubt(&self, all: &[Listed]) -> Option<String> {
        let resource = if self.is_caller { "connections" } else { "queues" };
        let names_all = |report: &Resource| {
            let named = report.holders.iter().filter(|it| !it.hidden);
            named.map(|it| it.held).sum::<u64>() == report.used
        };
        if self.held(resource, all)? > 0 || !self.reports(resource, all).into_iter().all(names_all)
        {
            return None;
        }
        let (name, shorter) = (named(&self.name), prefix_of(&self.name));
        Some(if self.is_caller {
            format!("no caller {name} is connected now: check the name in `ftqueue usage`")
        } else if shorter == self.name || shorter.is_empty() {
            format!("no queue has the prefix {name} now: check the name in `ftqueue usage`")
        } else {
            format!(
                "no queue has the prefix {name} now: a queue of that name has the prefix {}",
                named(shorter)
            )
        })
    }
}

/// Reads a prefix, also as people write it for permissions: `billing.` or `billing.*`.
fn prefix(text: &str) -> Result<String, String> {
    let start = text.strip_suffix('*').unwrap_or(text);
    let bare = start.strip_suffix(['.', ':', '/']).unwrap_or(text);
    if is_prefix(bare) && bare.len() <= MAX_NAME {
        return Ok(bare.to_owned());
    }
    let meant = prefix_of(start);
    if !is_prefix(meant) || meant.len() > MAX_NAME {
        return Err(format!("a prefix has 1 to {MAX_NAME} bytes, without '.', ':', '/' or '*'"));
    }
    Err(format!(
        "a quota is for all queues whose names have the same first part: write {}. To limit one queue, use `ftqueue set` with \
         --max-items or --max-bytes",
        quoted_visibly(meant)
    ))
}

/// An address gets the spelling that the replicas give it.
fn caller_name(text: &str) -> Result<String, String> {
    if let Ok(address) = text.parse::<IpAddr>() {
        return Ok(address.to_canonical().to_string());
    }
    check_name(text).map_err(|why| format!("it is no IP address without a port, and {why}"))?;
    Ok(text.to_owned())
}

fn bytes(text: &str) -> Result<u64, String> {
    quota(text, size(text))
}

fn count(text: &str) -> Result<u64, String> {
    quota(text, text.parse::<u64>().map_err(|_| "expected a whole number, or none".to_owned()))
}

/// It is checked here, so that no earlier quota of the same command is set.
fn quota(text: &str, read: Result<u64, String>) -> Result<u64, String> {
    match read {
        _ if text.eq_ignore_ascii_case("none") => Ok(0),
        Ok(limit) if limit > MAX_LIMIT => Err("a quota must be below 2^48".to_owned()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_can_be_written_like_a_permission_but_not_like_a_queue() {
        for text in ["billing", "billing.", "billing.*", "billing:*", "billing/"] {
            assert_eq!(prefix(text).as_deref(), Ok("billing"), "{text}");
        }
        assert_eq!(prefix("team-a").as_deref(), Ok("team-a"));
        for text in ["billing.mail", "billing.mail.*", "billing*", "ftqueue.results.billing"] {
            assert!(prefix(text).unwrap_err().contains("write billing. "), "{text}");
        }
        for text in ["", "*", ".*", ".hidden", "a*b", &"a".repeat(101)] {
            assert!(prefix(text).unwrap_err().starts_with("a prefix has"), "{text}");
        }
    }

    #[test]
    fn a_caller_is_a_name_or_an_address() {
        assert_eq!(caller_name("::ffff:127.0.0.1").as_deref(), Ok("127.0.0.1"));
        assert_eq!(caller_name("team-a").as_deref(), Ok("team-a"));
        assert!(caller_name("127.0.0.1:7001").is_err() && caller_name("anonymous").is_err());
    }

    #[test]
    fn none_and_zero_remove_a_quota() {
        assert_eq!([bytes("none"), bytes("0"), count("None")], [Ok(0), Ok(0), Ok(0)]);
        assert_eq!([bytes("2KiB"), count("7")], [Ok(2_048), Ok(7)]);
        assert!(bytes("1PiB").is_err() && count("1k").is_err() && count("-1").is_err());
    }
}
