//! Began the flows of `all.backup`. It compiles only with the library of commit 7c10ea0.

mod flows;

use std::time::Duration;

use ftqueue::{Batch, Client, ClientOptions, Defaults, NewJob, Worker};
use serde_json::json;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let endpoint = std::env::var("FTQUEUE_ENDPOINTS")?.parse()?;
    let client = Client::new([endpoint], ClientOptions::default());
    for (queue, defaults) in [("plain", Defaults::V0_5), ("switched", Defaults::V0_6)] {
        let task = |(name, n)| NewJob::task(name, json!({ "n": n }));
        let tasks = [("join", 0), ("fold", 0), ("unjoined", 0), ("judged", 1), ("unjudged", 2), ("strict", 1)];
        client.send_jobs(queue, tasks.map(task)).await?;
        let batch = Batch::new(queue, (0..3).map(flows::square)).then(task(("batch", 0)))?;
        client.send_jobs(queue, [batch]).await?;
        let worker = Worker::new(client.clone(), [queue]).defaults(defaults).name("released");
        worker.run_flows(flows::run, tokio::time::sleep(Duration::from_secs(10))).await?;
    }
    Ok(())
}
