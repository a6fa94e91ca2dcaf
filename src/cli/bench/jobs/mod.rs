//! `ftqueue bench --jobs`: producers push jobs to a new queue, and workers receive and ack them.

mod arguments;
mod ledger;
mod load;
mod metronome;
mod queue;
mod report;

use std::io::{self, Write as _};
use std::rc::Rc;

use tokio::task::{JoinSet, LocalSet};

pub(super) use self::arguments::JobArguments;
use self::load::Load;
use self::report::{Ended, Report};
use super::interrupt::Interrupt;
use super::setup::random_label;
use super::spread::spread;
use super::{BenchArguments, refuse};
use crate::cli::complain;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::ConnectionArguments;
use crate::client::Client;

/// How many producers or workers share a client, and so a connection. A client has at most 32 pushes in flight.
const SHARING: usize = 16;

/// Runs the command.
///
/// # Errors
/// When signals cannot be handled, a thread cannot start, or the output cannot be written.
pub(super) async fn run(arguments: &BenchArguments) -> io::Result<Exit> {
    if let Err(why) = arguments.jobs.check() {
        complain(&why);
        return Ok(Exit::Usage);
    }
    let endpoints = spread(arguments.connection.endpoints.clone()).await;
    let connection = ConnectionArguments { endpoints, ..arguments.connection.clone() };
    let name = match random_label() {
        Ok(label) => format!("bench-{label:016x}"),
        Err(failure) => return Ok(refuse(&failure)),
    };
    // From here on, a signal waits until the queue can be deleted.
    let mut interrupt = Interrupt::new()?;
    let client = connection.client();
    if let Err(error) = queue::ensure(&client, &name).await {
        return Ok(refuse(error.failure()));
    }
    let load = match Load::new(name.clone(), arguments.jobs) {
        Ok(load) => Rc::new(load),
        Err(error) => {
            queue::delete(&client, &name).await;
            return Err(error);
        }
    };
    let conducting = conduct(arguments, &connection, &client, &load, &mut interrupt);
    let ended = LocalSet::new().run_until(conducting).await;

    let report = Report::new(arguments, &connection.endpoints, &load, &ended);
    let left = format!("the queue may be left: remove it with `ftqueue delete {name} --yes`");
    let faults: Vec<_> =
        report.fault().into_iter().chain((!ended.is_deleted).then_some(left)).collect();
    faults.iter().for_each(|fault| complain(fault));
    let text = if arguments.output.json { serde_json::to_string(&report)? } else { report.text() };
    let written = writeln!(io::stdout(), "{text}");
    // A closed pipe must not turn lost jobs into a success.
    if faults.is_empty() { written.map(|()| Exit::Ok) } else { Ok(Exit::Refused) }
}

/// Warms up, measures, checks, and deletes the queue. Each signal ends the present step: the load, the check, the deletion.
async fn conduct(
    arguments: &BenchArguments,
    connection: &ConnectionArguments,
    client: &Client,
    load: &Rc<Load>,
    interrupt: &mut Interrupt,
) -> Ended {
    let (mut producers, mut workers) = (JoinSet::new(), JoinSet::new());
    for client in clients(connection, load.shape.workers) {
        workers.spawn_local(load.clone().work(client));
    }
    for client in clients(connection, load.shape.producers) {
        producers.spawn_local(load.clone().produce(client));
    }
    let progress = arguments.progress();
    let mut interrupted = progress.pass("warming up", arguments.warmup, || 0, interrupt).await;
    if !interrupted {
        load.begin_measuring();
        let finished = || load.figures.borrow().finished;
        interrupted = progress.pass("measuring", arguments.duration, finished, interrupt).await;
    }
    let measured = load.end_measuring(connection.timeout);
    progress.end();
    if interrupted {
        complain("finishing the jobs that are left; Ctrl-C again skips that");
    }

    let checking = async {
        while producers.join_next().await.is_some() {}
        queue::count_lost(client, load).await
    };
    let lost = tokio::select! {
        lost = checking => lost,
        () = interrupt.wait() => None,
    };
    load.stop_pushing();
    workers.shutdown().await;
    let deleting = async {
        // A push in flight would create the queue again.
        producers.join_all().await;
        queue::delete(client, &load.queue).await
    };
    let is_deleted = tokio::select! {
        is_deleted = deleting => is_deleted,
        () = interrupt.wait() => false,
    };
    Ended { measured, interrupted, lost, is_deleted }
}

/// A client for each of `count` callers. They begin at different replicas, evenly, and move on if theirs fails.
fn clients(connection: &ConnectionArguments, count: u32) -> Vec<Client> {
    let (count, mut connection) = (count as usize, connection.clone());
    let different = count.div_ceil(SHARING).next_multiple_of(connection.endpoints.len());
    let next = |_| {
        connection.endpoints.rotate_left(1);
        connection.client()
    };
    let different: Vec<_> = (0..different).map(next).collect();
    different.into_iter().cycle().take(count).collect()
}
