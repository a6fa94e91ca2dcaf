//! What a client that pushes the longest bodies costs the clients of `ftqueue bench`.

use std::process::Stdio;
use std::time::Instant;

use ftqueue::testing::work::limits::MAX_BODY;
use serde_json::Value;

use crate::cluster::ftqueue;
use crate::site::Site;

/// Runs with and without the large bodies take turns, so that the machine's moods hit both.
const PAIRS: usize = 21;

pub(crate) async fn measure() {
    let site = Site::start().await;
    let mut caller = site.caller();
    let begun = Instant::now();
    for _ in 0..10 {
        caller.push(0, 1, MAX_BODY).await;
    }
    println!("large: a push takes {:.0?} on an idle cluster", begun.elapsed() / 10);

    let (mut rates, mut p99s) = (Vec::new(), Vec::new());
    for _ in 0..PAIRS {
        let alone = small_calls(&site, "1s").await.unwrap();
        let running = small_calls(&site, "1s");
        while !running.is_finished() {
            caller.push(0, 1, MAX_BODY).await;
        }
        let beside = running.await.unwrap();
        rates.push(beside.0 / alone.0);
        p99s.push(beside.1 / alone.1);
    }
    let running = small_calls(&site, "6s");
    let begun = Instant::now();
    for _ in 0..3 {
        caller.push(0, 1, MAX_BODY).await;
    }
    println!("large: a push takes {:.1?} under load", begun.elapsed() / 3);
    running.await.unwrap();
    println!("large: the others keep {} of their calls a second", median(rates));
    println!("large: their p99 is {} times as long", median(p99s));
}

/// Starts `ftqueue bench`; gives its calls a second and their 99th percentile.
fn small_calls(site: &Site, time: &str) -> tokio::task::JoinHandle<(f64, f64)> {
    let endpoints: Vec<_> = site.cluster.replicas.iter().map(|it| it.grpc.to_string()).collect();
    let mut bench = ftqueue();
    bench.args(["bench", "--json", "--warmup", "100ms", "--duration", time, "--endpoints"]);
    bench.arg(endpoints.join(",")).stdout(Stdio::piped());
    tokio::task::spawn_blocking(move || {
        let report: Value = serde_json::from_slice(&bench.output().unwrap().stdout).unwrap();
        let figure = |path| report.pointer(path).and_then(Value::as_f64).unwrap();
        (figure("/ops_per_second"), figure("/p99_us"))
    })
}

/// The median, and the range of the middle half.
fn median(mut figures: Vec<f64>) -> String {
    figures.sort_by(f64::total_cmp);
    let last = figures.len() - 1;
    format!("{:.2} ({:.2} to {:.2})", figures[last / 2], figures[last / 4], figures[last * 3 / 4])
}
