//! The flags by which a command speaks TLS and says who calls.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{self, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};

use super::settings;
use crate::cli::output::paste::quoted;
use crate::client::{Credentials, Source};
use crate::net::tls::server_name;
use crate::net::watched::File;

/// The variable that may hold a token. Not a flag: flags are seen by all users of a machine.
pub(in crate::cli) const TOKEN: &str = "FTQUEUE_TOKEN";

const HEADING: &str = "Secured clusters";

/// Credentials that can be used. What no single flag shows is an error in the arguments too: a malformed token in its variable,
/// or a key that is not the certificate's.
#[derive(Clone, Default, Debug)]
pub(crate) struct CredentialArguments(CredentialFlags);

impl FromArgMatches for CredentialArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let arguments = Self(CredentialFlags::from_arg_matches(matches)?);
        arguments.get().check().map_err(|why| Error::raw(ErrorKind::InvalidValue, why))?;
        Ok(arguments)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.0.update_from_arg_matches(matches)
    }
}

impl Args for CredentialArguments {
    fn augment_args(command: Command) -> Command {
        CredentialFlags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        CredentialFlags::augment_args_for_update(command)
    }
}

// The variables of the caller's certificate differ from those of `serve`, because a replica's container has both.
#[derive(Args, Clone, Default, Debug)]
struct CredentialFlags {
    /// Use TLS, and trust the CAs in this file (PEM)
    #[arg(long, env = "FTQUEUE_TLS_CA", value_name = "FILE", help_heading = HEADING)]
    #[arg(value_parser = Checked(|ca| Credentials { ca: Some(ca), ..Credentials::default() }.check()))]
    tls_ca: Option<Source>,

    /// The name that the replicas' certificates must have [default: the endpoint's host]
    #[arg(long, env = "FTQUEUE_TLS_NAME", value_name = "NAME", help_heading = HEADING)]
    #[arg(requires = "tls_ca", value_parser = certificate_name)]
    tls_name: Option<String>,

    /// The client certificate for mTLS (PEM)
    #[arg(long, env = "FTQUEUE_CLIENT_CERT", value_name = "FILE", help_heading = HEADING)]
    #[arg(requires = "tls_ca", requires = "tls_key", value_parser = Checked(is_readable))]
    tls_cert: Option<Source>,

    /// The private key of --tls-cert (PEM)
    #[arg(long, env = "FTQUEUE_CLIENT_KEY", value_name = "FILE", help_heading = HEADING)]
    #[arg(requires = "tls_cert", value_parser = Checked(is_readable))]
    tls_key: Option<Source>,

    /// The file with the caller's token. Without it, the variable FTQUEUE_TOKEN can hold the token
    #[arg(long, env = "FTQUEUE_TOKEN_FILE", value_name = "FILE", help_heading = HEADING)]
    #[arg(value_parser = Checked(|it| Credentials { token: Some(it), ..Credentials::default() }.check()))]
    token_file: Option<Source>,
}

impl CredentialArguments {
    /// What a client needs of them.
    pub(crate) fn get(&self) -> Credentials {
        let CredentialFlags { tls_ca: ca, tls_name: name, tls_cert, tls_key, token_file } =
            self.0.clone();
        let given = |token: OsString| Source::given(TOKEN, token.into_encoded_bytes());
        let token = token_file.or_else(|| settings::variable(TOKEN).map(given));
        Credentials { ca, name, own: tls_cert.zip(tls_key), token }
    }

    /// The variables that make another `ftqueue` call as this one does, from any directory.
    pub(crate) fn variables(&self) -> Vec<(&'static str, OsString)> {
        let absolute = |(flag, variable, value)| match path::absolute(&value) {
            Ok(path) if flag != "--tls-name" => (variable, path.into()),
            _ => (variable, value),
        };
        let mut variables: Vec<_> = self.given().map(absolute).collect();
        if let Some(Ok(token)) = self.0.token_file.as_ref().map(Source::read)
            && token.is_once()
        {
            variables.push(("FTQUEUE_TOKEN_FILE", OsString::new()));
            variables.push((TOKEN, OsString::from_vec(token.bytes)));
        }
        variables
    }

    /// The flags that were typed, for a line to paste. Each begins with a blank.
    pub(crate) fn flags(&self) -> String {
        let typed = self
            .given()
            .filter(|(_, name, value)| settings::variable(name).as_ref() != Some(value));
        typed
            .map(|(flag, _, value)| format!(" {flag} {}", quoted(&value.to_string_lossy())))
            .collect()
    }

    /// The flag, variable and value of each that is set.
    fn given(&self) -> impl Iterator<Item = (&'static str, &'static str, OsString)> {
        let path = |source: &Option<Source>| source.as_ref().map(|source| source.path().into());
        let all = [
            ("--tls-ca", "FTQUEUE_TLS_CA", path(&self.0.tls_ca)),
            ("--tls-name", "FTQUEUE_TLS_NAME", self.0.tls_name.as_ref().map(OsString::from)),
            ("--tls-cert", "FTQUEUE_CLIENT_CERT", path(&self.0.tls_cert)),
            ("--tls-key", "FTQUEUE_CLIENT_KEY", path(&self.0.tls_key)),
            ("--token-file", "FTQUEUE_TOKEN_FILE", path(&self.0.token_file)),
        ];
        all.into_iter().filter_map(|(flag, variable, value)| Some((flag, variable, value?)))
    }
}

/// Checks a file at once, so that a mistake in it does not look like a cluster that cannot be reached.
#[derive(Clone)]
struct Checked(fn(Source) -> Result<(), String>);

impl TypedValueParser for Checked {
    type Value = Source;

    fn parse_ref(
        &self,
        command: &Command,
        flag: Option<&Arg>,
        value: &OsStr,
    ) -> Result<Source, Error> {
        // clap's usual error would quote the secret.
        File::check_path(value.as_ref()).map_err(|why| {
            let flag = flag.and_then(Arg::get_long).unwrap_or_default();
            Error::raw(ErrorKind::InvalidValue, format!("--{flag}: {why}\n"))
        })?;
        let Self(check) = *self;
        let parse = move |path: PathBuf| {
            let source = Source::file(path);
            check(source.clone()).map(|()| source)
        };
        PathBufValueParser::new().try_map(parse).parse_ref(command, flag, value)
    }
}

fn is_readable(source: Source) -> Result<(), String> {
    source.read().map(drop)
}

/// Reads a DNS name or an IP address.
///
/// # Errors
/// If it is neither.
pub(in crate::cli) fn certificate_name(text: &str) -> Result<String, String> {
    server_name(text).map(|_| text.to_owned())
}
