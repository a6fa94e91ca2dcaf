//! `ftqueue certs`: all files that a secured cluster needs.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;

use super::folder::Folder;
use crate::cli::exit::Exit;
use crate::cli::output::paste::quoted;
use crate::net::tls::issue;

/// The arguments of `certs`.
#[derive(Args, Debug)]
#[command(after_help = "\
Writes the files that are missing, and keeps the others. Only their owner can read keys and the token.

  ca.pem, ca.key            the certificate authority, valid for ten years. Callers get ca.pem;
                            only this command needs ca.key
  replica.pem, replica.key  the certificate of all replicas, valid for one year
  cluster.key               encrypts the traffic between the replicas
  sqs.key                   the secret keys of SQS clients are derived from it
  callers.toml              the permissions: at first only the caller `admin`
  admin.token               that caller's token

Standard output has the lines that let a shell call the cluster as `admin`.

Examples:
  ftqueue certs certs --names q0,q1,q2,10.0.0.5
  ftqueue certs certs --renew
  eval \"$(ftqueue certs certs)\"")]
pub(crate) struct CertsArguments {
    /// The directory; created if it is missing
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// The host names, wildcards (*.example.org) and IP addresses at which callers reach the replicas. The certificate
    /// always has ftqueue, localhost, 127.0.0.1, ::1, and replica-0 to replica-8
    #[arg(long, env = "FTQUEUE_NAMES", value_name = "NAME,…", value_delimiter = ',')]
    #[arg(value_parser = name)]
    names: Vec<String>,

    /// Replace replica.pem by one that is valid for a year from now. It keeps its names; --names adds more
    #[arg(long)]
    renew: bool,
}

fn name(text: &str) -> Result<String, String> {
    issue::host_of(text).map(|_| text.to_owned())
}

/// Runs the command.
///
/// # Errors
/// If a file cannot be read or written.
pub(crate) fn run(arguments: &CertsArguments) -> io::Result<Exit> {
    let mut folder = Folder::complete(&arguments.directory, &arguments.names)?;
    if arguments.renew {
        folder.renew(&arguments.names).map_err(io::Error::other)?;
    }
    let mut err = io::stderr();
    match folder.written.as_slice() {
        [] => writeln!(err, "All files were there, and are kept.")?,
        names => writeln!(err, "Wrote {}.", names.join(", "))?,
    }
    // No error: a cluster that starts after this command must start with an expired certificate, too.
    if let Err(why) = folder.check(&arguments.names) {
        writeln!(err, "warning: {why}. For a new certificate, add --renew.")?;
    }
    for warning in folder.ca_warnings().iter().chain(&folder.no_sqs_key) {
        writeln!(err, "warning: {warning}")?;
    }
    writeln!(err, "\nGive each `ftqueue serve`:")?;
    for (flag, path) in folder.serve_flags() {
        writeln!(err, "  {flag} {}", quoted(&path.to_string_lossy()))?;
    }
    writeln!(err, "\nTo call the cluster:")?;
    writeln!(io::stdout(), "{}", folder.exports().join("\n"))?;
    Ok(Exit::Ok)
}
