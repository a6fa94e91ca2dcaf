//! The benchmark runs in its own namespaces for processes, mounts and the network.
//!
//! So it reaches nothing else on the machine. However it ends, the kernel removes its servers and devices.

use std::env;
use std::process::ExitCode;

use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

use crate::error::Result;
use crate::wait::wait_for;

const INSIDE: &str = "FTQ_ISOLATED";

/// With these, glibc keeps freed memory, which spares the load generator most page faults. Servers do not get them.
pub(crate) const ALLOCATOR: [(&str, &str); 2] =
    [("MALLOC_TRIM_THRESHOLD_", "1073741824"), ("MALLOC_MMAP_THRESHOLD_", "16777216")];

pub(crate) fn is_inside() -> bool {
    std::process::id() == 1 && env::var_os(INSIDE).is_some()
}

/// Runs this program again in new namespaces, and removes its files afterwards.
pub(crate) async fn run_inside() -> Result<ExitCode> {
    if !rustix::process::geteuid().is_root() {
        return Err("this benchmark needs root, to create network namespaces".into());
    }
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let files = tempfile::tempdir()?;
    let mut inside = Command::new("setpriv")
        .args(["--pdeathsig", "KILL", "unshare", "--net", "--pid", "--mount-proc", "--kill-child"])
        .arg(env::current_exe()?)
        .args(env::args_os().skip(1))
        .env(INSIDE, "1")
        .env("TMPDIR", files.path())
        .envs(ALLOCATOR)
        .spawn()
        .map_err(|error| format!("cannot run setpriv of util-linux: {error}"))?;
    tokio::select! {
        status = inside.wait() => return Ok(u8::from(!status?.success()).into()),
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    inside.kill().await?;
    // The servers can still create a file while they die.
    wait_for("the files to be removed", 10, async || Ok(std::fs::remove_dir_all(&files).is_ok()))
        .await?;
    Err("interrupted".into())
}
