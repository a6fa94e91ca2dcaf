//! The directory with a secured cluster's certificates, keys and callers.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{self, Path, PathBuf};

use super::token::section;
use crate::cli::backup::whole_file::WholeFile;
use crate::cli::output::paste::quoted;
use crate::cli::serve::secret::{new_key, random};
use crate::client::{Credentials, Source};
use crate::model::text::without_bom;
use crate::model::types::MAX_REPLICAS;
use crate::net::tls::{Dates, issue};
use crate::net::watched::File;
use crate::server::callers::{is_whole_token, new_token};

const CA: &str = "ca.pem";
const CA_KEY: &str = "ca.key";
const REPLICA: &str = "replica.pem";
const REPLICA_KEY: &str = "replica.key";
const CLUSTER_KEY: &str = "cluster.key";
const SQS_KEY: &str = "sqs.key";
const CALLERS: &str = "callers.toml";
const TOKEN: &str = "admin.token";

/// How the first line of the replicas' certificate begins, which PEM ignores. It lists the names for the next renewal.
const NAMES: &str = "Names:";

/// The files that hold no secret.
const PUBLIC: [&str; 3] = [CA, REPLICA, CALLERS];

/// A directory that has what replicas need.
pub(crate) struct Folder {
    path: PathBuf,
    /// The files that were missing.
    pub(super) written: Vec<&'static str>,
    /// Why the SQS key is still missing, for people.
    pub(super) no_sqs_key: Option<String>,
}

impl Folder {
    /// Writes the files that are missing. A new certificate gets `names` besides the usual ones.
    ///
    /// # Errors
    /// Names the file that cannot be read, used or written.
    pub(crate) fn complete(path: &Path, names: &[String]) -> io::Result<Self> {
        let made = fs::DirBuilder::new().recursive(true).mode(0o755).create(path);
        made.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
        let mut folder =
            Self { path: path::absolute(path)?, written: Vec::new(), no_sqs_key: None };
        folder.add_certificates(names).map_err(io::Error::other)?;
        folder.add_secrets(&new_key()?, &new_token(random()?)).map_err(io::Error::other)?;
        // No error: only --sqs needs this key, and a directory that has the rest can be read-only by now.
        let failed = folder.add(SQS_KEY, &format!("{}\n", new_key()?)).err();
        folder.no_sqs_key = failed.map(|why| format!("{why}. Only --sqs needs this file"));
        Ok(folder)
    }

    /// A key is made only for a certificate that is missing: an operator may have moved the CA's key to a safer place.
    fn add_certificates(&mut self, names: &[String]) -> Result<(), String> {
        if self.lacks(CA) {
            self.add(CA_KEY, &issue::key()?)?;
            self.add(CA, &issue::ca(&self.read(CA_KEY)?)?)?;
        }
        if self.lacks(REPLICA) {
            self.add(REPLICA_KEY, &issue::key()?)?;
            self.issue(names, false)?;
        }
        Ok(())
    }

    /// Replaces the replicas' certificate by a new one with the same key. It has the old names and these.
    pub(super) fn renew(&mut self, names: &[String]) -> Result<(), String> {
        if self.written.contains(&REPLICA) {
            return Ok(());
        }
        let old = self.read(REPLICA)?;
        let text = String::from_utf8_lossy(without_bom(&old.bytes));
        let listed = text.lines().find_map(|line| line.strip_prefix(NAMES));
        let listed =
            listed.ok_or_else(|| old.error("this command did not make it: remove it first"))?;
        let listed: Vec<_> = listed.split_whitespace().map(str::to_owned).collect();
        self.issue(&[&listed, names].concat(), true)
    }

    fn issue(&mut self, names: &[String], replace: bool) -> Result<(), String> {
        let (ca, key, names) = (self.read(CA)?, self.read(REPLICA_KEY)?, with_usual(names));
        let certificate = issue::replica(&key, &self.read(CA_KEY)?, &names)?;
        let text = format!("{NAMES} {}\n{certificate}", names.join(" "));
        // Checked first, because running replicas take it up at once.
        let new = File { path: REPLICA.into(), bytes: text.clone().into() };
        issue::check(&new, &key, &ca, &names).map_err(|why| {
            ca.error(&format!("this command did not make it from {CA_KEY}; {why}"))
        })?;
        self.write(REPLICA, &text, replace)
    }

    fn add_secrets(&mut self, cluster_key: &str, token: &str) -> Result<(), String> {
        self.add(CLUSTER_KEY, &format!("{cluster_key}\n"))?;
        if self.lacks(CALLERS) {
            self.add(TOKEN, &format!("{token}\n"))?;
            let file = self.read(TOKEN)?;
            let token = without_bom(&file.bytes).trim_ascii();
            if !is_whole_token(token) {
                return Err(file.error("it has no token: remove it to get a new one"));
            }
            let head = "# Who may do what: see `ftqueue callers --help`. Keep this file the same on all replicas.";
            self.add(CALLERS, &format!("{head}\n\n{}admin = true\n", section("admin", token)))?;
        }
        Ok(())
    }

    fn lacks(&self, name: &str) -> bool {
        self.path.join(name).symlink_metadata().is_err()
    }

    fn read(&self, name: &str) -> Result<File, String> {
        File::read(&self.path.join(name))
    }

    /// Writes a file, unless it is there.
    fn add(&mut self, name: &'static str, text: &str) -> Result<(), String> {
        if self.lacks(name) { self.write(name, text, false) } else { Ok(()) }
    }

    fn write(&mut self, name: &'static str, text: &str, replace: bool) -> Result<(), String> {
        let path = self.path.join(name);
        let write = || {
            let mut file = WholeFile::create(&path)?;
            file.write_all(text.as_bytes())?;
            if PUBLIC.contains(&name) {
                fs::set_permissions(file.unfinished(), Permissions::from_mode(0o644))?;
            }
            file.sync()?;
            file.keep(replace)
        };
        write().map_err(|error| format!("{} cannot be written: {error}", path.display()))?;
        self.written.push(name);
        Ok(())
    }

    /// Checks that callers will accept the replicas' certificate under each name.
    pub(super) fn check(&self, names: &[String]) -> Result<(), String> {
        let (chain, key, ca) = (self.read(REPLICA)?, self.read(REPLICA_KEY)?, self.read(CA)?);
        issue::check(&chain, &key, &ca, &with_usual(names))
    }

    /// Warns if the CA expires soon. Replicas cannot: they do not have its certificate.
    pub(super) fn ca_warnings(&self) -> Vec<String> {
        let dates = self.read(CA).and_then(|ca| Dates::of_authorities(&ca));
        dates.iter().flat_map(Dates::warnings).collect()
    }

    /// The flags of a replica that uses these files.
    pub(crate) fn serve_flags(&self) -> Vec<(&'static str, PathBuf)> {
        let flags = [
            ("--tls-cert", REPLICA),
            ("--tls-key", REPLICA_KEY),
            ("--callers", CALLERS),
            ("--cluster-key-file", CLUSTER_KEY),
        ];
        let sqs = self.no_sqs_key.is_none().then_some(("--sqs-key-file", SQS_KEY));
        flags.into_iter().chain(sqs).map(|(flag, name)| (flag, self.path.join(name))).collect()
    }

    /// The lines that let a shell call as `admin`.
    pub(crate) fn exports(&self) -> Vec<String> {
        let line = |(variable, name)| {
            format!("export {variable}={}", quoted(&self.path.join(name).to_string_lossy()))
        };
        let files = [("FTQUEUE_TLS_CA", CA), ("FTQUEUE_TOKEN_FILE", TOKEN)].into_iter();
        files.filter(|(_, name)| !self.lacks(name)).map(line).collect()
    }

    /// The same for a client.
    pub(crate) fn admin(&self) -> Credentials {
        let source = |name| (!self.lacks(name)).then(|| Source::file(self.path.join(name)));
        Credentials { ca: source(CA), token: source(TOKEN), ..Credentials::default() }
    }
}

/// `ftqueue` is the authority of clients that have a list of addresses; `replica-N` are the hosts of the compose file.
fn with_usual(names: &[String]) -> Vec<String> {
    let mut all = ["ftqueue", "localhost", "127.0.0.1", "::1"].map(str::to_owned).to_vec();
    all.extend((0..MAX_REPLICAS).map(|id| format!("replica-{id}")));
    all.extend_from_slice(names);
    all.sort();
    all.dedup();
    all
}
