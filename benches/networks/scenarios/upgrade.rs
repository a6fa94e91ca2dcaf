//! A rolling upgrade under load. The first replica goes back once, on its own directory.

use std::time::Instant;

use rustix::process::Signal;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::{Load, Mix};
use crate::network::{NODES, Network};
use crate::options::{Options, Pushes};
use crate::process::{Process, output};
use crate::support::figures::{heading, number, row};
use crate::wait::wait_for;

pub(super) async fn measure(options: &Options) -> Result {
    let ([old, new], network) = (options.old_and_new()?, Network::Loopback);
    let mut cluster = Cluster::start(options, old, network).await?;
    let small = Mix { producers: 12, ..Mix::new(options, 100, Pushes::Single) };
    let large = Mix { size: 1 << 20, producers: NODES, ..small };
    // The old version stores these jobs, and the new one hands them out.
    let mut held = FtQueue::load(&cluster, large).await?;
    held.fill(4).await?;
    let mut loads = [FtQueue::load(&cluster, small).await?, FtQueue::load(&cluster, large).await?];
    loads.iter_mut().for_each(Load::start);

    // The old version's own client records a history, which shows calls out of order too.
    let history = cluster.files.path().join("history");
    let endpoints: Vec<_> = (0..NODES).map(|id| cluster.address(id)).collect();
    let mut bench = network.command(0, old);
    bench.args(["bench", "--clients", "3", "--duration", "600s", "--drain", "--endpoints"]);
    bench.arg(endpoints.join(",")).arg("--history").arg(&history);
    let bench = Process::start(&mut bench, &history.with_extension("log"))?;

    heading("step | jobs of 100 B a second | jobs of 1 MiB a second | retried calls");
    carry(options, "all are old", &mut loads).await?;
    for (id, program, what) in [
        (0, new, "is upgraded"),
        (0, old, "goes back"),
        (0, new, "is upgraded again"),
        (1, new, "is upgraded"),
        (2, new, "is upgraded"),
    ] {
        cluster.stop(id).await?;
        cluster.program = program;
        cluster.launch(id)?;
        cluster.all_serve(60).await?;
        carry(options, &format!("replica {id} {what}"), &mut loads).await?;
    }
    bench.stop(Signal::INT).await?;
    let jobs = loads[0].drain().await? + loads[1].drain().await?;
    // The directories now have files of both versions.
    cluster.restart_on(network).await?;
    println!("\nAll {} jobs were finished once, with the right body.", jobs + held.drain().await?);
    print!(
        "{}",
        output(network.command(0, new).args(["check-history", "--partial"]).arg(history))?
    );
    Ok(())
}

/// Lets the present mix of versions finish jobs of both sizes.
async fn carry(options: &Options, step: &str, loads: &mut [Load<FtQueue>; 2]) -> Result {
    let (before, begun) = ([loads[0].finished()?, loads[1].finished()?], Instant::now());
    let mut jobs = [0; 2];
    wait_for("jobs of both sizes", 60, async || {
        jobs = [loads[0].finished()? - before[0], loads[1].finished()? - before[1]];
        Ok(jobs.iter().all(|jobs| *jobs >= NODES) && begun.elapsed() > options.time_or(1.5))
    })
    .await?;
    let [small, large] = jobs.map(|jobs| number(jobs as f64 / begun.elapsed().as_secs_f64()));
    let retries = loads.iter().map(|it| it.queue.overloaded.take() + it.queue.other_retries.take());
    row(&[&step, &small, &large, &retries.sum::<usize>()]);
    Ok(())
}
