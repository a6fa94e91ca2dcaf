//! `ftqueue token`: a new token or a pair of keys for SQS, and its section for the callers file.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;

use super::addition::Addition;
use super::rights::RightsArguments;
use crate::cli::complain;
use crate::cli::exit::Exit;
use crate::cli::serve::secret::{random, sqs_keys};
use crate::net::watched::File;
use crate::server::callers::{AccessKey, TokenHash, check_name, new_token};

/// The arguments of `token`.
#[derive(Args, Debug)]
#[command(after_help = "\
Prints the token on standard output: give it to the caller. With --add-to, the caller's section is added to that callers file: \
copy the file to every replica. Otherwise the section is printed on standard error. It has only the token's hash, and the \
token is stored nowhere.

Repeat a permission's flag for several queues or topics. A name can end with *.

To replace a token, add the new hash to the caller's `tokens`. Remove the old one when the caller has the new token.

With --sqs, standard output has the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead. The section has only the \
access key, which is public. To revoke the pair, remove it from the caller's `access_keys`.

Examples:
  umask 077; set -C   # keep secrets private, and overwrite none
  ftqueue token shop --push 'mail*' --add-to callers.toml > shop.token
  ftqueue token prometheus --monitor '*' --add-to callers.toml > prometheus.token
  ftqueue token nightly --backup --add-to callers.toml > nightly.token
  ftqueue token billing --sqs --sqs-key-file certs/sqs.key > billing.env")]
pub(crate) struct TokenArguments {
    /// The caller's name: letters, digits, '-' and '_'
    #[arg(value_parser = |name: &str| check_name(name).map(|()| name.to_owned()))]
    name: String,

    /// Add the caller to this callers file. If that fails, or the name is taken, the file stays as it was
    #[arg(long, value_name = "FILE")]
    add_to: Option<PathBuf>,

    /// Make an access key and a secret key for SQS clients, instead of a token
    #[arg(long, requires = "sqs_key_file")]
    sqs: bool,

    /// With --sqs: the replicas' SQS key file. The secret key is derived from its first line
    #[arg(long, env = "FTQUEUE_SQS_KEY_FILE", value_name = "FILE")]
    sqs_key_file: Option<PathBuf>,

    #[command(flatten)]
    rights: RightsArguments,
}

/// Runs the command.
///
/// # Errors
/// If the system gives no random bytes, or the output or the section cannot be written.
pub(crate) fn run(arguments: &TokenArguments) -> io::Result<Exit> {
    let TokenArguments { name, add_to, sqs, sqs_key_file, rights } = arguments;
    let (secret, section) = if let (true, Some(path)) = (sqs, sqs_key_file) {
        let keys = match File::read(path).and_then(|file| sqs_keys(&file)) {
            Ok(keys) => keys,
            Err(why) => return Ok(refuse(&why)),
        };
        let access_key = AccessKey::new(random()?);
        let secret = keys[0].secret_of(&access_key);
        (
            format!("AWS_ACCESS_KEY_ID={access_key}\nAWS_SECRET_ACCESS_KEY={secret}"),
            format!("[callers.{name}]\naccess_keys = [\"{access_key}\"]\n"),
        )
    } else {
        let token = new_token(random()?);
        let section = section(name, token.as_bytes());
        (token, section)
    };
    let section = format!("\n{section}{}\n", rights.lines());
    let Some(path) = add_to else {
        writeln!(io::stdout(), "{secret}")?;
        write!(io::stderr(), "{section}")?;
        return Ok(Exit::Ok);
    };
    let addition = match Addition::prepare(path, name, &section) {
        Ok(addition) => addition,
        Err(why) => return Ok(refuse(&why)),
    };
    // The secret comes first, so that no name is taken by a caller whose secret is lost. Even a closed pipe is a failure.
    writeln!(io::stdout(), "{secret}")
        .map_err(|error| format!("the output cannot be written: {error}; the caller was not added"))
        .and_then(|()| addition.write())
        .map_err(io::Error::other)?;
    Ok(Exit::Ok)
}

fn refuse(why: &str) -> Exit {
    complain(why);
    Exit::Usage
}

/// The lines of the callers file that give a caller this token.
pub(super) fn section(name: &str, token: &[u8]) -> String {
    format!("[callers.{name}]\ntokens = [\"{}\"]\n", TokenHash::of(token))
}
