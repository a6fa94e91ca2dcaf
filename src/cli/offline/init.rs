//! `ftqueue init`: the step that makes a new cluster.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;

use crate::cli::backup::whole_file::WholeFile;
use crate::cli::exit::Exit;
use crate::cli::flags::settings;
use crate::cli::serve::secret::{self, Secrets};
use crate::core::storage;

/// The arguments of `init`.
#[derive(Args, Debug)]
#[command(after_help = "\
A replica with an empty data directory waits, because its disk may only be missing. Run this once, for any one replica of \
a new cluster, before or after you start it. The cluster begins when all its replicas run with empty directories.

Run it as the user that runs the replica. It changes nothing in a directory that belongs to a cluster. Never run it at \
each start without --key-file: replicas without their mounts would then make an empty cluster.

Exits with 3 if DIR cannot be used.

Example:
  ftqueue init --data /var/lib/ftqueue")]
pub(crate) struct InitArguments {
    /// The data directory of one replica; created if it is missing
    #[arg(long, env = "FTQUEUE_DATA", value_name = "DIR")]
    data: PathBuf,

    /// Also write the cluster's key to this file: FTQUEUE_CLUSTER_KEY, or a new one. If the file exists, make no cluster
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// If the directory or the key's file cannot be used.
pub(crate) fn run(InitArguments { data, key_file }: &InitArguments) -> io::Result<Exit> {
    let directory = data.display();
    let said = match key_file {
        Some(file) if file.try_exists()? => format!(
            "No new cluster: {} shows that one was made before. If its data is gone for good, run this without --key-file.",
            file.display()
        ),
        _ if storage::allow_new_cluster(data).map_err(io::Error::other)? => {
            format!(
                "The replica of {directory} makes a new cluster once all replicas run with empty directories."
            )
        }
        _ => format!("No new cluster: {directory} belongs to one already."),
    };
    // Last, because the file says that the rest is done.
    if let Some(file) = key_file {
        write_key(file).map_err(|why| io::Error::other(format!("{}: {why}", file.display())))?;
    }
    writeln!(io::stdout(), "{said}")?;
    Ok(Exit::Ok)
}

fn write_key(path: &Path) -> io::Result<()> {
    let key = match settings::variable(secret::VARIABLE).map(OsString::into_encoded_bytes) {
        Some(given) if fs::read(path).is_ok_and(|there| there == given) => return Ok(()),
        Some(given) => given,
        None if path.try_exists()? => return Ok(()),
        None => format!("{}\n", secret::new_key()?).into_bytes(),
    };
    Secrets::parse(&key, secret::VARIABLE).map_err(io::Error::other)?;
    let file = WholeFile::create(path)?;
    file.writer()?.write_all(&key)?;
    file.sync()?;
    file.keep(true)
}
