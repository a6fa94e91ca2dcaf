//! A worker with a graceful and a forced stop. It is the Rust sample of `tests/scripted/workers`, whose `README.md` lists its
//! tasks and variables.

use std::error::Error;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use std::{env, fmt, fs, iter};

use ftqueue::{Client, ClientOptions, Flow, Job, NewJob, Release, Spawn, Worker};
use rustix::process::{Signal, getpid, kill_process};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let endpoints: Result<Vec<_>, _> =
        env::var("FTQUEUE_ENDPOINTS")?.split(',').map(str::parse).collect();
    let mut options = ClientOptions::default();
    if let Some(file) = env::var_os("FTQUEUE_TOKEN_FILE") {
        options = options.token_file(file);
    }
    let mut worker = Worker::new(Client::new(endpoints?, options), ["jobs"])
        .parallel(env::var("CONCURRENCY")?.parse()?)
        .on_trouble(|trouble| eprintln!("{trouble}"));
    if let Ok(seconds) = env::var("TIME_LIMIT") {
        worker = worker.time_limit(Duration::from_secs(seconds.parse()?));
    }
    if let Ok(seconds) = env::var("RETRY_DELAY") {
        let first = Duration::from_secs(seconds.parse()?);
        worker =
            worker.retry_delays("fail", first..=3 * first).retry_delays("retry", first..=first);
    }
    if let Ok(seconds) = env::var("MAX_BACKOFF") {
        worker = worker.max_backoff(Duration::from_secs(seconds.parse()?));
    }

    let (mut signals, same) = (signal(SignalKind::terminate())?, worker.clone());
    let stop = async move {
        signals.recv().await;
        eprintln!("finishing the running jobs; a second signal stops them");
        tokio::spawn(async move {
            signals.recv().await;
            same.force_stop();
        });
    };
    Ok(worker.run_flows(run, stop).await?)
}

async fn run(job: Flow) -> Result<Value, Release> {
    note("begin", &job)?;
    let value = match job.headers.contains_key("seconds") {
        true => simple_task(&job).await?.into(),
        false => flow_task(&job, job.arguments()?).await?,
    };
    note("end", &job)?;
    Ok(value)
}

async fn simple_task(job: &Flow) -> Result<(), Release> {
    let header = |name: &str| job.headers.get(name).map_or("", String::as_str);
    let time = Duration::try_from_secs_f64(header("seconds").parse()?)?;
    match header("task") {
        "sleep" => sleep(time).await,
        "hold" => hold(job).await?,
        "progress" => {
            job.set_progress(1, 3);
            job.set_progress(2, 3);
            hold(job).await?;
        }
        "forward" => job.then("other", [task("square")(0)]),
        "fail" => Err(Undelivered(io::Error::other("HTTP 503")))?,
        "crash" => {
            sleep(time).await;
            kill_process(getpid(), Signal::KILL)?;
        }
        "snooze" if is_open() => {}
        "snooze" => return Err(Release::snooze(time).because("rate limited")),
        "retry" => return Err(Release::failed("busy").delay(time)),
        _ => return Err(job.unknown_task()),
    }
    Ok(())
}

/// Each task uses some of these.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Arguments {
    n: u64,
    task: String,
    queue: String,
    count: u64,
    window: u64,
    rounds: u64,
    allow_failures: bool,
    results: Vec<u64>,
    plus: u64,
    kind: String,
}

async fn flow_task(job: &Flow, arguments: Arguments) -> Result<Value, Release> {
    let Arguments { n, count, window, .. } = arguments;
    Ok(match job.task().unwrap_or_default() {
        "steps" => {
            let value = job.step("first", async { Ok(note("step", job).map(|()| 7)?) }).await?;
            if is_open() { json!(value) } else { return Err(Release::failed("busy")) }
        }
        "stages" => {
            job.step("first", async { Ok(hold(job).await?) }).await?;
            match job.step("second", async { Ok(Value::Null) }).await {
                Ok(value) => value,
                Err(error) => {
                    note("undo", job)?;
                    return Err(error.dead());
                }
            }
        }
        "square" => json!(n * n),
        "grow" => {
            job.siblings("jobs", n.checked_sub(1).map(task("grow")));
            json!(n)
        }
        "parent" => {
            let mut rounds = Vec::new();
            for round in 0..arguments.rounds {
                let options = Spawn::new(format!("round-{round}"), &arguments.queue);
                job.spawn(options.window(window).allow_siblings(), 0..count, task(&arguments.task))
                    .await?;
                rounds.push(match arguments.allow_failures {
                    true => json!(job.join_allowing_failures::<u64>().await?.value),
                    false => json!(job.join::<u64>().await?),
                });
            }
            json!(rounds)
        }
        "fold" => {
            let options = Spawn::new("squares", "jobs").window(window);
            job.fold(options, 0..count, task("square"), 0, |sum: u64, n: u64| sum + n).await?.into()
        }
        "forget" => job.spawn(Spawn::new("parts", "other"), [0], task("square")).await?.into(),
        "total" => json!(arguments.results.iter().sum::<u64>() + arguments.plus),
        "mistake" if arguments.kind == "twice" => {
            job.step("a", async { Ok(()) }).await?;
            job.step("a", async { Ok(Value::Null) }).await?
        }
        "play" => {
            let calls: Vec<Value> = serde_json::from_slice(&fs::read("play.json")?)?;
            let mut outcomes = Vec::new();
            play(job, &calls.into(), &mut outcomes).await?;
            outcomes.into()
        }
        _ => return Err(job.unknown_task()),
    })
}

/// Makes the calls of an array, and adds their outcomes.
async fn play(job: &Flow, calls: &Value, outcomes: &mut Vec<Value>) -> Result<(), Release> {
    for call in calls.as_array().into_iter().flatten() {
        let seconds = |key: &str| call[key].as_f64().map(|it| Duration::from_secs_f64(it.max(0.0)));
        if let Some(name) = call["step"].as_str() {
            match job.step(name, work(job, name, call)).await {
                Ok(text) if call["size"].is_u64() => outcomes.push(text.len().into()),
                Ok(text) => outcomes.push(text.into()),
                Err(error) if call["else"].is_array() => {
                    if error.step_failed().is_some_and(|it| it.message.contains("declined")) {
                        outcomes.push("caught".into());
                    }
                    Box::pin(play(job, &call["else"], outcomes)).await?;
                    if call["raise"] == true {
                        return Err(error);
                    }
                }
                Err(error) => return Err(error),
            }
        } else if let Some(count) = call["steps"].as_u64() {
            let mut sum = 0;
            for n in 0..count {
                sum += job.step(&format!("s{n}"), async { Ok(n) }).await?;
            }
            outcomes.push(sum.into());
        } else if let Some(time) = seconds("sleep") {
            job.sleep(time).await?;
        } else if let Some(time) = seconds("until") {
            job.sleep_until(UNIX_EPOCH + time).await?;
        } else if let Some(names) = call["wait"].as_array() {
            let names: Vec<_> = names.iter().filter_map(Value::as_str).collect();
            let signal = match names[..] {
                [name] => job.wait_for::<Value>(name, seconds("timeout")).await,
                _ => job.wait_for_any(&names, seconds("timeout")).await,
            };
            match signal {
                Ok(Ok(signal)) if names.len() == 1 => outcomes.push(signal.value),
                Ok(Ok(signal)) => outcomes.push(json!([signal.name, signal.value])),
                _ if call["swallow"].is_array() => {
                    note("swallowed", job)?;
                    Box::pin(play(job, &call["swallow"], outcomes)).await?;
                }
                Ok(Err(_)) => outcomes.push("timeout".into()),
                Err(error) => return Err(error),
            }
        } else if let Some(name) = call["loop"].as_str() {
            let mut count = 0;
            while job.wait_for::<Value>(name, None).await??.value != "end" {
                count += 1;
            }
            outcomes.push(count.into());
        } else if let Some(name) = call["added"].as_str() {
            let branch = if job.added(name) { "then" } else { "else" };
            Box::pin(play(job, &call[branch], outcomes)).await?;
        } else if let Some(name) = call["spawn"].as_str() {
            let options = Spawn::new(name, call["queue"].as_str().unwrap_or("jobs"));
            let inputs = 0..call["count"].as_u64().unwrap_or_default();
            if call["lazy"] == true {
                let read = iter::once_with(|| note("input", job).map(|()| inputs));
                job.spawn(options, read.flatten().flatten(), task("square")).await?;
            } else if call["keyed"] == true {
                job.spawn(options, inputs, |n| task("square")(n).key(format!("n{n}"))).await?;
            } else {
                job.spawn(options, inputs, task("square")).await?;
            }
        } else if let Some(name) = call["send"].as_str() {
            job.send(name, "other", task("square")(3)).await?;
        } else if call["follow"] == true {
            job.then("other", [task("square")(3)]);
        } else if call["join"] == true {
            outcomes.push(job.join::<u64>().await?.iter().sum::<u64>().into());
        }
    }
    Ok(())
}

/// The work of a step of `play`.
async fn work(job: &Job, name: &str, call: &Value) -> Result<String, Release> {
    note(&format!("step:{name}"), job)?;
    match (call["fail"].as_str().filter(|_| !is_open()), call["size"].as_u64()) {
        (Some("reject"), _) => Err(Release::failed("declined").dead()),
        (Some(_), _) => Err(Release::failed("declined")),
        (None, Some(size)) => Ok("x".repeat(size.try_into()?)),
        (None, None) => Ok(name.to_owned()),
    }
}

fn task(name: &str) -> impl Fn(u64) -> NewJob {
    move |n| NewJob::task(name, json!({ "n": n }))
}

async fn hold(job: &Job) -> io::Result<()> {
    while !is_open() {
        note("tick", job)?;
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

fn is_open() -> bool {
    Path::new("open").exists()
}

fn note(what: &str, job: &Job) -> io::Result<()> {
    let line = format!("{what} {} {}\n", job.id, job.attempts);
    File::options().append(true).create(true).open("notes")?.write_all(line.as_bytes())
}

/// An error whose own text is longer than a last error can be.
#[derive(Debug)]
struct Undelivered(io::Error);

impl fmt::Display for Undelivered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot deliver {}", "x".repeat(2_000))
    }
}

impl Error for Undelivered {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.0)
    }
}
