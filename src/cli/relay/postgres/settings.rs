//! How to connect: libpq's parameters, from the URL or else from its variables. None that bears on safety is ignored.

use std::path::{Path, PathBuf};

use tokio_postgres::Config;
use tokio_postgres::config::SslMode;

use super::tls::{self, Tls};
use super::url::Url;
use crate::cli::flags::settings;
use crate::client::Source;

/// Parameters that the relay cannot follow, with their variables, and the values that ask only for what it does anyway.
const FIXED: [(&str, &str, &[&str]); 13] = [
    ("gssencmode", "PGGSSENCMODE", &["disable", "prefer"]),
    ("hostaddr", "PGHOSTADDR", &[]),
    ("min_protocol_version", "PGMINPROTOCOLVERSION", &["3.0"]),
    ("require_auth", "PGREQUIREAUTH", &[]),
    ("requirepeer", "PGREQUIREPEER", &[]),
    ("requiressl", "PGREQUIRESSL", &["0"]),
    ("service", "PGSERVICE", &[]),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION", &["TLSv1.3"]),
    ("sslcertmode", "PGSSLCERTMODE", &["allow"]),
    ("sslcrldir", "PGSSLCRLDIR", &[]),
    ("sslnegotiation", "PGSSLNEGOTIATION", &["postgres"]),
    ("sslsni", "PGSSLSNI", &["1"]),
    ("target_session_attrs", "PGTARGETSESSIONATTRS", &["any", "read-write", "primary"]),
];
/// Where Debian and Red Hat, and PostgreSQL's own builds, have the server's socket.
const SOCKET_FOLDERS: [&str; 2] = ["/var/run/postgresql", "/tmp"];

/// It has no `Debug`, because of the password.
pub(in crate::cli::relay) struct Settings {
    /// Names, addresses, or the folders of Unix sockets; each with its port.
    pub(super) hosts: Vec<(String, u16)>,
    pub(super) tls: Tls,
    login: Config,
    password_file: Option<Source>,
}

impl Settings {
    /// Also reads each file once, so that a mistake does not look like an outage. An error never has the password.
    pub(in crate::cli::relay) fn read(
        url: &str,
        password_file: Option<Source>,
    ) -> Result<Self, String> {
        let mut url = Url::split(url)?;
        let mut default = |key: &str, value: Option<String>| {
            value.map(|value| url.parameters.entry(key.to_owned()).or_insert(value));
        };
        default("options", variable("PGOPTIONS"));
        default("channel_binding", variable("PGCHANNELBINDING"));
        default("application_name", variable("PGAPPNAME").or_else(|| Some("ftqueue relay".into())));
        let mut take =
            |key: &str, name: &str| url.parameters.remove(key).or_else(|| variable(name));
        for (key, name, accepted) in FIXED {
            if take(key, name).is_some_and(|value| !accepted.contains(&value.as_str())) {
                let cure = if accepted.is_empty() { "" } else { ", or set it to " };
                let accepted = accepted.join(" or ");
                return Err(format!(
                    "the relay cannot obey {key} ({name}): remove it{cure}{accepted}"
                ));
            }
        }
        let hosts = hosts(take("host", "PGHOST"), &take("port", "PGPORT").unwrap_or_default())?;
        let (mode, tls) = tls(take)?;
        let mut login = url.parse()?;
        login.ssl_mode(mode);
        if login.get_user().is_none_or(str::is_empty) {
            let user = variable("PGUSER").or_else(|| variable("USER"));
            login.user(user.ok_or("name a user, in the URL or by PGUSER")?);
        }
        if login.get_password().is_none_or(<[u8]>::is_empty) {
            variable("PGPASSWORD").map(|password| login.password(password));
        }
        if login.get_dbname().is_none() {
            variable("PGDATABASE").map(|name| login.dbname(name));
        }
        let settings = Self { hosts, tls, login, password_file };
        settings.login()?;
        settings.tls.connector()?;
        Ok(settings)
    }

    /// What the driver needs but a host, with the password as its file has it now.
    pub(super) fn login(&self) -> Result<Config, String> {
        let mut login = self.login.clone();
        if let Some(file) = &self.password_file {
            // An error would name the file, and a password may have been given in its place.
            let file = file.read().map_err(|_| "--password-file cannot be read")?;
            let line = file.bytes.strip_suffix(b"\n").unwrap_or(&file.bytes);
            login.password(line.strip_suffix(b"\r").unwrap_or(line));
        }
        Ok(login)
    }
}

fn variable(name: &str) -> Option<String> {
    Some(settings::variable(name)?.to_string_lossy().into_owned())
}

fn hosts(hosts: Option<String>, ports: &str) -> Result<Vec<(String, u16)>, String> {
    let port = |text: &str| if text.is_empty() { Ok(5432) } else { text.parse() };
    let ports: Result<Vec<u16>, _> = ports.split(',').map(port).collect();
    let ports = ports.map_err(|_| "a port is not a number; in a password, write ? as %3F")?;
    let hosts = hosts.unwrap_or_else(|| {
        let has_socket =
            |folder: &&str| Path::new(&format!("{folder}/.s.PGSQL.{}", ports[0])).exists();
        SOCKET_FOLDERS.into_iter().find(has_socket).unwrap_or("localhost").to_owned()
    });
    if ports.len() > 1 && ports.len() != hosts.split(',').count() {
        return Err("give one port, or one for each host".to_owned());
    }
    Ok(hosts.split(',').map(str::to_owned).zip(ports.into_iter().cycle()).collect())
}

/// `take` gives a parameter, or else a variable.
fn tls(mut take: impl FnMut(&str, &str) -> Option<String>) -> Result<(SslMode, Tls), String> {
    let mut file = |key: &str, name: &str, default: &str| {
        let at_home = || Some(Path::new(&variable("HOME")?).join(".postgresql").join(default));
        take(key, name).map(PathBuf::from).or_else(|| at_home().filter(|path| path.exists()))
    };
    let mut tls = Tls {
        roots: file("sslrootcert", "PGSSLROOTCERT", "root.crt"),
        revoked: file("sslcrl", "PGSSLCRL", "root.crl"),
        certificate: file("sslcert", "PGSSLCERT", "postgresql.crt"),
        key: file("sslkey", "PGSSLKEY", "postgresql.key"),
        checks_name: false,
        needs_1_3: match take("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION").as_deref() {
            None | Some("TLSv1" | "TLSv1.1" | "TLSv1.2") => false,
            Some("TLSv1.3") => true,
            Some(_) => return Err("ssl_min_protocol_version must be TLSv1.2 or TLSv1.3".into()),
        },
    };
    let is_system = tls.roots.take_if(|it| it == Path::new("system")).is_some();
    let mode = take("sslmode", "PGSSLMODE");
    let mode = match mode.as_deref().unwrap_or(if is_system { "verify-full" } else { "prefer" }) {
        "verify-full" => {
            let roots = tls.roots.or_else(|| tls::system_roots(variable("SSL_CERT_FILE")));
            tls.roots = Some(roots.ok_or("this system has no file of CAs: give sslrootcert=FILE")?);
            tls.checks_name = true;
            SslMode::Require
        }
        // Anybody can get a certificate from the system's CAs.
        _ if is_system => return Err("sslrootcert=system needs sslmode=verify-full".into()),
        "verify-ca" if tls.roots.is_none() => return Err("verify-ca needs sslrootcert=FILE".into()),
        "require" | "verify-ca" => SslMode::Require,
        // Unlike libpq, the driver goes on without TLS only if the server has none.
        "allow" | "prefer" => SslMode::Prefer,
        "disable" => return Ok((SslMode::Disable, Tls::default())),
        _ => {
            return Err("sslmode must be disable, prefer, require, verify-ca or verify-full".into());
        }
    };
    Ok((mode, tls))
}
