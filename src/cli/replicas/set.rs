//! `ftqueue replicas set`: tells the cluster the list, and follows the change until it is in force.

use std::io::{self, Write as _};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::watch::Watch;
use super::{Stopped, show};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::serve::members::Members;
use crate::cli::status::json;
use crate::cli::stop::signals::Signals;
use crate::net::proto::{Configuration, ReplicaAddress, SetReplicasRequest};

/// How often the replicas are asked how far they are.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// The least time between two lines of progress.
const LINE_INTERVAL: Duration = Duration::from_secs(1);
/// After so long without progress, the command says what to check.
const ADVICE_AFTER: Duration = Duration::from_secs(5);

/// How the command ends, unless its output cannot be written.
type Ended = io::Result<Result<(), Stopped>>;

pub(super) async fn run(
    list: &Members,
    stall_timeout: Duration,
    connection: &ConnectionArguments,
    output: OutputArguments,
) -> Ended {
    let mut signals = Signals::new()?;
    let mut watch = Watch::new(connection);
    let change = async {
        match ask(list, &mut watch, connection).await {
            Ok(number) => follow(number, &mut watch, stall_timeout, output).await,
            Err(stopped) => Ok(Err(stopped)),
        }
    };
    tokio::select! {
        ended = change => ended,
        _ = signals.next() => {
            let message = "interrupted. If the cluster got the list, it carries the change out: see `ftqueue replicas list`";
            Ok(Err(unfinished("INTERRUPTED", message.to_owned())))
        }
    }
}

/// Tells the cluster the list, and gives the number of its configuration.
async fn ask(
    list: &Members,
    watch: &mut Watch,
    connection: &ConnectionArguments,
) -> Result<u64, Stopped> {
    let present = watch.look().await?.configuration;
    let replicas = list.0.iter();
    let replicas = replicas
        .map(|(id, address)| ReplicaAddress { replica: id.0.into(), address: address.to_string() });
    let request = SetReplicasRequest { number: present.number + 1, replicas: replicas.collect() };
    let answered = connection.client().call(request).await.result;
    answered.map(|answered| answered.answer.number).map_err(|mut failure| {
        // The first change fixes the addresses, such as a loopback one that no new machine can reach.
        if present.number == 1 && failure.reason == "LIST_REFUSED" {
            failure.message += ". If it is the same machine, first restart the replicas with the new address in --cluster";
        }
        failure.into()
    })
}

/// Shows how far the configuration is, until it is in force or stalls.
async fn follow(
    number: u64,
    watch: &mut Watch,
    stall_timeout: Duration,
    output: OutputArguments,
) -> Ended {
    let mut lines = Lines { output, last: String::new(), at: Instant::now() };
    let (mut seen, mut progressed, mut has_advised) = (String::new(), Instant::now(), false);
    loop {
        // A replica that is behind still reports the previous list.
        let known = watch.look().await.ok().map(|known| known.configuration);
        let known = known.filter(|known| known.number >= number);
        if let Some(known) = &known {
            if known.number > number {
                let message = format!(
                    "another command has changed the list again: {}",
                    show::progress(known)
                );
                let reason = "CONFIGURATION_OUTDATED".to_owned();
                return Ok(Err(Stopped { exit: Exit::Refused, reason, message }));
            }
            lines.print(known)?;
            if known.in_force {
                return Ok(Ok(()));
            }
            // One percent of a large backlog can take long.
            let copies = show::awaited(known).any(|place| place.percent.is_some());
            let line = show::progress(known);
            if copies || line != seen {
                (seen, progressed) = (line, Instant::now());
            }
        }
        if progressed.elapsed() >= stall_timeout {
            let message =
                format!("configuration {number} is not in force yet. {}", advice(known.as_ref()));
            return Ok(Err(unfinished("NOT_IN_FORCE", message)));
        }
        if progressed.elapsed() >= ADVICE_AFTER && !has_advised && !output.json {
            writeln!(io::stderr(), "{}", advice(known.as_ref()))?;
            has_advised = true;
        }
        sleep(LOOK_INTERVAL).await;
    }
}

fn unfinished(reason: &str, message: String) -> Stopped {
    Stopped { exit: Exit::Unknown, reason: reason.to_owned(), message }
}

/// What to check if a change makes no progress.
fn advice(known: Option<&Configuration>) -> String {
    let Some(known) = known else {
        return "No replica tells how far it is: run `ftqueue replicas list` with the --endpoints of the new list".to_owned();
    };
    let mut sentences = Vec::new();
    for place in show::awaited(known) {
        let (id, address) = (place.replica, &place.address);
        sentences.push(match (place.state.as_str(), place.role.as_str()) {
            ("unheard", "joining") => format!(
                "Replica {id} is not heard at {address}: start it with --id {id}, this list as --cluster, and the \
                 cluster's name and key, and check that UDP passes both ways."
            ),
            ("unheard", _) => format!("Replica {id} is not heard at {address}: start it."),
            ("ready", _) => continue,
            _ => format!("Replica {id} makes no progress: its log and `ftqueue status` say why."),
        });
    }
    sentences.push(match known.places.iter().any(|place| place.role == "joining") {
        true => {
            "The earlier replicas still vote. To take the change back, set their list".to_owned()
        }
        false => "Keep the machines of removed replicas until it is in force".to_owned(),
    });
    sentences.join("\n")
}

/// Prints progress: each change, but at most one line in a second. In the first second no new replica can have been heard.
struct Lines {
    output: OutputArguments,
    last: String,
    at: Instant,
}

impl Lines {
    fn print(&mut self, known: &Configuration) -> io::Result<()> {
        let line = show::progress(known);
        if known.in_force || line != self.last && self.at.elapsed() >= LINE_INTERVAL {
            match self.output.json {
                true => writeln!(io::stdout(), "{}", json::configuration(known))?,
                false => writeln!(io::stdout(), "{line}")?,
            }
            (self.last, self.at) = (line, Instant::now());
        }
        Ok(())
    }
}
