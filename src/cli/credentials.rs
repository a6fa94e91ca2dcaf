//! The flags by which a command speaks TLS and says who calls.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use clap::builder::{PathBufValueParser, TypedValueParser as _, ValueParser};

use super::paste::quoted;
use super::settings;
use crate::client::{Credentials, Source};
use crate::tls::server_name;

/// The variable that may hold a token. Not a flag: flags are seen by all users of a machine.
pub(super) const TOKEN: &str = "FTQUEUE_TOKEN";

const HEADING: &str = "Secured clusters";

// The variables of the caller's certificate differ from those of `serve`, because a replica's container has both.
#[derive(Args, Clone, Default, Debug)]
pub(crate) struct CredentialArguments {
    /// Speak TLS, and trust the CAs in this file (PEM)
    #[arg(long, env = "FTQUEUE_TLS_CA", value_name = "FILE", help_heading = HEADING)]
    #[arg(value_parser = file(|ca| Credentials { ca: Some(ca), ..Credentials::default() }.check()))]
    tls_ca: Option<Source>,

    /// The name that the replicas' certificates must have [default: the endpoint's host]
    #[arg(long, env = "FTQUEUE_TLS_NAME", value_name = "NAME", help_heading = HEADING)]
    #[arg(requires = "tls_ca", value_parser = certificate_name)]
    tls_name: Option<String>,

    /// The caller's own certificate (PEM)
    #[arg(long, env = "FTQUEUE_CLIENT_CERT", value_name = "FILE", help_heading = HEADING)]
    #[arg(requires = "tls_ca", requires = "tls_key", value_parser = file(is_readable))]
    tls_cert: Option<Source>,

    /// The private key of --tls-cert (PEM)
    #[arg(long, env = "FTQUEUE_CLIENT_KEY", value_name = "FILE", help_heading = HEADING)]
    #[arg(requires = "tls_cert", value_parser = file(is_readable))]
    tls_key: Option<Source>,

    /// The file with the caller's token. Without it, the variable FTQUEUE_TOKEN can hold the token
    #[arg(long, env = "FTQUEUE_TOKEN_FILE", value_name = "FILE", help_heading = HEADING)]
    #[arg(value_parser = file(|it| Credentials { token: Some(it), ..Credentials::default() }.check()))]
    token_file: Option<Source>,
}

impl CredentialArguments {
    /// What a client needs of them.
    pub(crate) fn get(&self) -> Credentials {
        let Self { tls_ca: ca, tls_name: name, tls_cert, tls_key, token_file } = self.clone();
        let given = |token: OsString| Source::given(TOKEN, token.into_encoded_bytes());
        let token = token_file.or_else(|| settings::variable(TOKEN).map(given));
        Credentials { ca, name, own: tls_cert.zip(tls_key), token }
    }

    /// The variables that make another `ftqueue` call as this one does.
    pub(crate) fn variables(&self) -> Vec<(&'static str, OsString)> {
        self.given().map(|(_, variable, value)| (variable, value)).collect()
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
            ("--tls-ca", "FTQUEUE_TLS_CA", path(&self.tls_ca)),
            ("--tls-name", "FTQUEUE_TLS_NAME", self.tls_name.as_ref().map(OsString::from)),
            ("--tls-cert", "FTQUEUE_CLIENT_CERT", path(&self.tls_cert)),
            ("--tls-key", "FTQUEUE_CLIENT_KEY", path(&self.tls_key)),
            ("--token-file", "FTQUEUE_TOKEN_FILE", path(&self.token_file)),
        ];
        all.into_iter().filter_map(|(flag, variable, value)| Some((flag, variable, value?)))
    }
}

/// Checks a file at once, so that a mistake in it does not look like a cluster that cannot be reached.
fn file(check: fn(Source) -> Result<(), String>) -> ValueParser {
    let parse = move |path: PathBuf| {
        let source = Source::file(path);
        check(source.clone()).map(|()| source)
    };
    PathBufValueParser::new().try_map(parse).into()
}

fn is_readable(source: Source) -> Result<(), String> {
    source.read().map(drop)
}

/// Reads a DNS name or an IP address.
///
/// # Errors
/// If it is neither.
pub(super) fn certificate_name(text: &str) -> Result<String, String> {
    server_name(text).map(|_| text.to_owned())
}
