//! The program whose flows are half done in `all.backup`. It must stay as it is.

use ftqueue::{Flow, NewJob, Release, Spawn};
use serde_json::{Value, json};

pub(crate) fn square(n: u64) -> NewJob {
    NewJob::task("square", json!({ "n": n }))
}

/// Each flow sends its task and its outcome to the queue `QUEUE.out`.
pub(crate) async fn run(job: Flow) -> Result<u64, Release> {
    let arguments: Value = job.arguments()?;
    let (task, n) = (job.task().unwrap_or_default(), arguments["n"].as_u64().unwrap_or_default());
    let children = Spawn::new("squares", &job.queue);
    let twin = |_| square(n).key(task);
    let outcome = match task {
        "square" => {
            if n >= 2 {
                job.wait_for::<()>("go", None).await??;
            }
            return Ok(n * n);
        }
        "join" => {
            let first = job.step("first", async { Ok(job.attempts) }).await?;
            job.spawn(children, 0..4, square).await?;
            json!([first, job.join::<u64>().await?])
        }
        "fold" => {
            json!(job.fold(children.window(2), 0..6, square, 0, |sum: u64, n: u64| sum + n).await?)
        }
        "batch" => arguments["results"].clone(),
        "unjoined" => json!(job.spawn(children, 0..3, square).await?),
        "judged" => {
            job.spawn(children, 0..2, twin).await?;
            let joined = job.join_allowing_failures::<u64>().await?;
            // Its further calls depend on the verdict.
            job.step(&format!("after {} failures", joined.failed), async { Ok(()) }).await?;
            job.wait_for::<()>("go", None).await??;
            json!([joined.failed, joined.value])
        }
        "unjudged" | "strict" => {
            job.spawn(children, 0..2, twin).await?;
            json!(job.join::<Option<u64>>().await?)
        }
        _ => return Err(job.unknown_task()),
    };
    job.then(&format!("{}.out", job.queue), [json!([task, outcome]).to_string()]);
    Ok(0)
}
