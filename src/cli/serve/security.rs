//! The flags of `ftqueue serve` that protect a replica, and the files that they name.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use tokio::sync::watch;
use tracing::warn;

use super::protection::Protection;
use super::secret::{self, Secrets};
use crate::cli::flags::settings;
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::net::tls::{Acceptor, ClientCa, Identity};
use crate::net::watched::{File, Watched, Watcher};
use crate::server::api::{Gate, log_callers};
use crate::server::callers;

/// What protects a replica.
#[derive(Args, Debug)]
#[command(next_help_heading = "Security (files are read again when they change)")]
pub(super) struct SecurityArguments {
    /// The file with the cluster's key
    #[arg(long, env = "FTQUEUE_CLUSTER_KEY_FILE", value_name = "FILE")]
    cluster_key_file: Option<PathBuf>,

    /// Serve gRPC, the web console, SQS and metrics over TLS with this certificate (PEM), followed by any intermediate ones
    #[arg(long, env = "FTQUEUE_TLS_CERT", value_name = "FILE", requires = "tls_key")]
    tls_cert: Option<PathBuf>,

    /// The private key of --tls-cert (PEM)
    #[arg(long, env = "FTQUEUE_TLS_KEY", value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,

    /// For mTLS: the CAs that sign callers' certificates, and their revocation lists (PEM). Without --callers, every caller needs such a
    /// certificate
    #[arg(long, env = "FTQUEUE_TLS_CLIENT_CA", value_name = "FILE", requires = "tls_cert")]
    tls_client_ca: Option<PathBuf>,

    /// Also accept calls without TLS, while clients move to TLS
    #[arg(long, env = "FTQUEUE_TLS_OPTIONAL", requires = "tls_cert")]
    tls_optional: bool,

    /// The callers and their permissions (TOML): see `ftqueue callers --help`. By default, everybody may do everything
    #[arg(long, env = "FTQUEUE_CALLERS", value_name = "FILE")]
    callers: Option<PathBuf>,

    /// The file with the key from which the secret keys of SQS clients are derived. With --callers, --sqs needs it
    #[arg(long, env = "FTQUEUE_SQS_KEY_FILE", value_name = "FILE", requires = "callers")]
    sqs_key_file: Option<PathBuf>,

    /// Serve beyond loopback without TLS or callers, because only trusted programs can reach this replica
    #[arg(long, env = "FTQUEUE_TRUSTED_NETWORK")]
    pub(super) trusted_network: bool,

    /// Start although the data directory was served with --callers or --tls-client-ca before. Needed for one start only
    #[arg(long, env = "FTQUEUE_WITHOUT_CALLERS", conflicts_with = "callers")]
    pub(super) without_callers: bool,
}

/// The cluster key as it changes.
pub(super) struct Keys {
    pub key: watch::Receiver<ClusterKey>,
    /// None for the well-known key.
    pub fingerprints: Option<Watched<Vec<String>>>,
}

impl SecurityArguments {
    /// Who is kept out by these flags.
    pub(super) fn protection(&self) -> Protection {
        match (&self.callers, &self.tls_client_ca) {
            (Some(_), _) => Protection::Callers,
            (None, Some(_)) => Protection::ClientCa,
            (None, None) => Protection::None,
        }
    }

    /// Reads the certificates, the callers and the SQS key, and has `files` watch them.
    ///
    /// # Errors
    /// Names the file or the flags, and what is wrong with them.
    pub(super) fn gate(&self, serves_sqs: bool, files: &mut Watcher) -> Result<Gate, String> {
        let asks_callers = self.tls_client_ca.is_some();
        if self.tls_optional && asks_callers && self.callers.is_none() {
            let why = "--tls-optional with --tls-client-ca needs --callers: callers without TLS have no certificate, so \
                       [anonymous] must say what they may do";
            return Err(why.to_owned());
        }
        let mut gate = Gate { tls_optional: self.tls_optional, ..Gate::default() };
        if let (Some(chain), Some(key)) = (&self.tls_cert, &self.tls_key) {
            let parse = move |read: &[File]| {
                let identity = Identity::parse(&read[0], &read[1], asks_callers)?;
                identity.warnings().for_each(|warning| warn!("{warning}"));
                Ok(identity)
            };
            gate.tls = Some(Acceptor::new(files.watch(&[chain, key], parse)?));
        }
        if let Some(path) = &self.tls_client_ca {
            let parse = |read: &[File]| {
                let ca = ClientCa::parse(&read[0])?;
                ca.dates.warnings().for_each(|warning| warn!("{warning}"));
                Ok(ca)
            };
            gate.client_ca = Some(files.watch(&[path], parse)?);
        }
        if let Some(path) = &self.callers {
            let parse = |file: &File| callers::parse(&file.bytes).map_err(|why| file.error(&why));
            gate.callers =
                Some(files.watch_and_tell(&[path], move |read| parse(&read[0]), log_callers)?);
        }
        // Without the port the file is not read, so settings can name it before it exists.
        if serves_sqs && self.callers.is_some() {
            let path = self.sqs_key_file.as_ref().ok_or(
                "--sqs with --callers needs --sqs-key-file: `ftqueue certs DIR` writes it as sqs.key",
            )?;
            gate.sqs_keys = Some(files.watch(&[path], |read| secret::sqs_keys(&read[0]))?);
        }
        Ok(gate)
    }

    /// Takes the cluster key from its file, which `files` then watches, or from the environment.
    ///
    /// # Errors
    /// If both are given, or there is no key in it. Also if the well-known key would let a stranger join, and read all jobs.
    pub(super) fn keys(
        &self,
        cluster: ClusterId,
        is_ring_local: bool,
        files: &mut Watcher,
    ) -> Result<Keys, String> {
        let needs_secret = match self.protection() {
            Protection::None => (!is_ring_local).then_some("other machines can reach its ring"),
            _ => Some("it has callers"),
        };
        let refusal = needs_secret.map(|why| {
            format!(
                "this replica needs a secret cluster key, since {why}: with the well-known key, anyone can join and read all \
                 jobs. See --cluster-key-file. To upgrade a cluster that has none, go back to its release, and rotate the key there: see docs/operations/security.md"
            )
        });
        let (change, key) = watch::channel(Secrets::WELL_KNOWN.key(cluster));
        let of_well_known = refusal.clone();
        let take = move |text: &[u8], source: &str| {
            let secrets = Secrets::parse(text, source)?;
            if let Some(refusal) = of_well_known.as_ref().filter(|_| secrets.has_well_known()) {
                return Err(format!("{source} holds the well-known key, but {refusal}"));
            }
            change.send_replace(secrets.key(cluster));
            Ok(secrets.fingerprints())
        };
        let variable = settings::variable(secret::VARIABLE).map(OsString::into_encoded_bytes);
        let fingerprints = match (&self.cluster_key_file, variable) {
            (Some(_), Some(_)) => {
                let variable = secret::VARIABLE;
                return Err(format!("--cluster-key-file and {variable} exclude each other"));
            }
            (Some(path), None) => {
                let source = path.display().to_string();
                Some(files.watch(&[path], move |read| take(&read[0].bytes, &source))?)
            }
            (None, Some(text)) => Some(Watched::fixed(take(&text, secret::VARIABLE)?)),
            (None, None) => refusal.map_or(Ok(None), Err)?,
        };
        Ok(Keys { key, fingerprints })
    }
}
