//! A worker with a graceful and a forced stop. It is the Rust sample of `tests/scripted/workers`, whose `README.md` lists its
//! tasks and variables.

use std::error::Error;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;
use std::{env, fmt};

use ftqueue::{Client, ClientOptions, Job, Release, Worker};
use rustix::process::{Signal, getpid, kill_process};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let endpoints: Result<Vec<_>, _> =
        env::var("FTQUEUE_ENDPOINTS")?.split(',').map(str::parse).collect();
    let mut worker = Worker::new(Client::new(endpoints?, ClientOptions::default()), ["jobs"])
        .parallel(env::var("CONCURRENCY")?.parse()?)
        .on_trouble(|trouble| eprintln!("{trouble}"));
    if let Ok(seconds) = env::var("TIME_LIMIT") {
        worker = worker.time_limit(Duration::from_secs(seconds.parse()?));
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
    Ok(worker.run_jobs(run, stop).await?)
}

async fn run(job: Job) -> Result<(), Release> {
    let header = |name: &str| job.headers.get(name).map_or("", String::as_str);
    let time = Duration::try_from_secs_f64(header("seconds").parse()?)?;
    let is_open = || Path::new("open").exists();
    note("begin", &job)?;
    match header("task") {
        "sleep" => sleep(time).await,
        "hold" => {
            while !is_open() {
                note("tick", &job)?;
                sleep(Duration::from_millis(100)).await;
            }
        }
        "fail" => Err(Undelivered(io::Error::other("HTTP 503")))?,
        "crash" => {
            sleep(time).await;
            kill_process(getpid(), Signal::KILL)?;
        }
        "snooze" if is_open() => {}
        "snooze" => return Err(Release::snooze(time).because("rate limited")),
        "retry" => return Err(Release::failed("busy").delay(time)),
        other => return Err(Release::failed(format!("no task {other}")).dead()),
    }
    Ok(note("end", &job)?)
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
