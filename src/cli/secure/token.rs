//! `ftqueue token`: a new token or a pair of keys for SQS, and its section for the callers file.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;

use crate::cli::complain;
use crate::cli::exit::Exit;
use crate::cli::serve::secret::{random, sqs_keys};
use crate::net::watched::File;
use crate::server::callers::{AccessKey, TokenHash, check_name, new_token};

const RIGHTS: &str = r#"# Add its rights: push, work, read or manage = ["QUEUE", "PREFIX*"]; publish or subscribe = ["TOPIC", "PREFIX*"]; backup or admin = true"#;

/// The arguments of `token`.
#[derive(Args, Debug)]
#[command(after_help = "\
Prints the token on standard output: give it to the caller. Prints a section on standard error: add it to the callers file \
of every replica, and fill in the rights. The section has only the token's hash, and the token is stored nowhere.

To replace a token, add the new hash to the caller's `tokens`. Remove the old one when the caller has the new token.

With --sqs, standard output has the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead. The section has only the \
access key, which is public. To revoke the pair, remove it from the caller's `access_keys`.

Examples:
  (umask 077; ftqueue token billing > billing.token)
  (umask 077; ftqueue token nightly --backup > nightly.token)
  (umask 077; ftqueue token billing --sqs --sqs-key-file certs/sqs.key > billing.env)")]
pub(crate) struct TokenArguments {
    /// The caller's name: letters, digits, '-' and '_'
    #[arg(value_parser = |name: &str| check_name(name).map(|()| name.to_owned()))]
    name: String,

    /// Fill in the section with the right to make backups, and no other
    #[arg(long, conflicts_with = "sqs")]
    backup: bool,

    /// Make an access key and a secret key for SQS clients, instead of a token
    #[arg(long, requires = "sqs_key_file")]
    sqs: bool,

    /// With --sqs: the replicas' SQS key file. The secret key is derived from its first line
    #[arg(long, env = "FTQUEUE_SQS_KEY_FILE", value_name = "FILE")]
    sqs_key_file: Option<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// If the system gives no random bytes, or the output cannot be written.
pub(crate) fn run(arguments: &TokenArguments) -> io::Result<Exit> {
    let TokenArguments { name, backup, sqs, sqs_key_file } = arguments;
    if let (true, Some(path)) = (sqs, sqs_key_file) {
        return print_pair(name, path);
    }
    let token = new_token(random()?);
    writeln!(io::stdout(), "{token}")?;
    let rights = if *backup { "backup = true" } else { RIGHTS };
    writeln!(io::stderr(), "\n{}{rights}", section(name, token.as_bytes()))?;
    Ok(Exit::Ok)
}

fn print_pair(name: &str, key_file: &Path) -> io::Result<Exit> {
    let keys = match File::read(key_file).and_then(|file| sqs_keys(&file)) {
        Ok(keys) => keys,
        Err(why) => {
            complain(&why);
            return Ok(Exit::Usage);
        }
    };
    let access_key = AccessKey::new(random()?);
    let secret = keys[0].secret_of(&access_key);
    writeln!(io::stdout(), "AWS_ACCESS_KEY_ID={access_key}\nAWS_SECRET_ACCESS_KEY={secret}")?;
    writeln!(io::stderr(), "\n[callers.{name}]\naccess_keys = [\"{access_key}\"]\n{RIGHTS}")?;
    Ok(Exit::Ok)
}

/// The lines of the callers file that give a caller this token.
pub(super) fn section(name: &str, token: &[u8]) -> String {
    format!("[callers.{name}]\ntokens = [\"{}\"]\n", TokenHash::of(token))
}
