//! `ftqueue callers`: checks a callers file, and prints who may do what.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};

use crate::cli::complain;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{OutputArguments, is_stream};
use crate::core::jobs::queue::Pattern;
use crate::model::text::{shown_apart, shown_json};
use crate::net::watched::File;
use crate::server::callers::{self, Caller, Right};

/// The arguments of `callers`.
#[derive(Args, Debug)]
#[command(
    after_help = r#"Exits with 0 if replicas accept the file, and with 2 if not. A callers file looks like this:

  [callers.billing]
  tokens = ["sha256:9f86…"]                        # from `ftqueue token billing`
  certificates = ["spiffe://example.org/billing"]  # a URI or DNS name in its certificate
  access_keys = ["FTQK5F0C…"]                      # for SQS, from `ftqueue token billing --sqs`
  push = ["invoices*", "7"]                        # add jobs; * only at the end
  work = ["payments"]                              # take and finish jobs
  read = ["payments"]                              # look at jobs
  monitor = ["invoices*"]                          # see metrics and other figures, but no jobs
  manage = ["invoices*"]                           # set, purge, retry, delete
  publish = ["invoice.*"]                          # publish to these topics
  subscribe = ["order.*"]                          # have its queues get these topics

  [callers.nightly]
  tokens = ["sha256:2c26…"]
  backup = true                                    # make backups, which have all jobs

  [callers.ops]
  tokens = ["sha256:60c1…"]
  admin = true                                     # everything

  [anonymous]                                      # calls without credentials
  reflection = true

Example:
  ftqueue callers certs/callers.toml"#
)]
pub(crate) struct CallersArguments {
    /// The callers file, or `-` for standard input
    file: PathBuf,

    #[command(flatten)]
    output: OutputArguments,
}

/// Runs the command.
///
/// # Errors
/// If the output cannot be written.
pub(crate) fn run(CallersArguments { file, output }: &CallersArguments) -> io::Result<Exit> {
    let file = File::read(if is_stream(file) { Path::new("/dev/stdin") } else { file });
    let mut out = io::stdout().lock();
    let roster = match file.and_then(|it| callers::parse(&it.bytes).map_err(|why| it.error(&why))) {
        Ok(roster) => roster,
        Err(why) => {
            match output.json {
                true => writeln!(out, "{}", json!({ "error": why }))?,
                false => complain(&why),
            }
            return Ok(Exit::Usage);
        }
    };
    if output.json {
        let callers: Vec<_> = roster.named.iter().map(|caller| object(caller)).collect();
        let anonymous = roster.anonymous.as_deref().map(object);
        let all = json!({ "hash": roster.hash, "callers": callers, "anonymous": anonymous });
        writeln!(out, "{}", shown_json(all.to_string()))?;
        return Ok(Exit::Ok);
    }
    for caller in &roster.named {
        writeln!(out, "{} ({})\n{}", caller.name(), credentials(caller), rights(caller))?;
    }
    match &roster.anonymous {
        Some(caller) => {
            let reflection = if caller.may_reflect() { "; may use reflection" } else { "" };
            writeln!(out, "anonymous (calls without credentials{reflection})\n{}", rights(caller))?;
        }
        None => writeln!(out, "Calls without credentials are refused.")?,
    }
    writeln!(out, "`ftqueue status` shows this file as: callers {}", roster.hash)?;
    Ok(Exit::Ok)
}

fn credentials(caller: &Caller) -> String {
    let tokens = match caller.tokens {
        0 if caller.certificates.is_empty() && caller.access_keys.is_empty() => {
            Some("no credentials: it cannot call".to_owned())
        }
        0 => None,
        1 => Some("1 token".to_owned()),
        count => Some(format!("{count} tokens")),
    };
    let certificates = caller.certificates.iter().map(|name| format!("certificate {name}"));
    let access_keys = caller.access_keys.iter().map(|key| format!("access key {key}"));
    tokens.into_iter().chain(certificates).chain(access_keys).collect::<Vec<_>>().join(", ")
}

fn rights(caller: &Caller) -> String {
    if caller.has_on_all(Right::Admin) {
        return "  admin     everything, on all queues and topics".to_owned();
    }
    let held = Right::BY_NAME.into_iter().filter(|right| caller.has_on_some(*right));
    let line = |right: Right| {
        let names: Vec<_> = queues(caller, right).iter().map(|name| shown_apart(name)).collect();
        format!("  {:9} {}", right.name(), names.join(", "))
    };
    let backup = caller.has_on_all(Right::Backup).then(|| "  backup    of all queues".to_owned());
    let lines: Vec<_> = held.map(line).chain(backup).collect();
    if lines.is_empty() {
        "  no permissions on queues or topics".to_owned()
    } else {
        lines.join("\n")
    }
}

fn queues(caller: &Caller, right: Right) -> Vec<String> {
    let text = |pattern| match pattern {
        Pattern::Name(name) => name.to_owned(),
        Pattern::Prefix(prefix) => format!("{prefix}*"),
    };
    caller.patterns(right).map(text).collect()
}

fn object(caller: &Caller) -> Value {
    let mut object = json!({
        "name": caller.name(),
        "tokens": caller.tokens,
        "certificates": caller.certificates,
        "access_keys": caller.access_keys.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "admin": caller.has_on_all(Right::Admin),
        "backup": caller.has_on_all(Right::Backup),
        "reflection": caller.may_reflect(),
    });
    for right in Right::BY_NAME {
        object[right.name()] = queues(caller, right).into();
    }
    object
}
