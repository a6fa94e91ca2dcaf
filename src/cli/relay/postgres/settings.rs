//! How to connect: libpq's parameters, from the URL or else from its variables.

use std::path::{Path, PathBuf};

use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};

use super::tls::Tls;
use super::trust::Trust;
use super::url;
use crate::client::Source;

/// Parameters that do not apply. The relay has its own time limits, always wants the primary, and speaks no GSSAPI.
const IGNORED: [&str; 8] = [
    "connect_timeout",
    "gssencmode",
    "keepalives",
    "keepalives_count",
    "keepalives_idle",
    "keepalives_interval",
    "target_session_attrs",
    "tcp_user_timeout",
];
/// Where Debian and Red Hat, and PostgreSQL's own builds, have the server's socket.
const SOCKET_FOLDERS: [&str; 2] = ["/var/run/postgresql", "/tmp"];

/// It has no `Debug`, because of the password.
pub(in crate::cli::relay) struct Settings {
    /// Names, addresses, or the folders of Unix sockets; each with its port.
    pub(super) hosts: Vec<(String, u16)>,
    /// Whether the first try uses TLS, and likewise a second one.
    pub(super) tries: &'static [bool],
    pub(super) tls: Tls,
    login: Config,
    password_file: Option<Source>,
}

impl Settings {
    /// Also reads each file once, so that a mistake does not look like an outage.
    ///
    /// # Errors
    /// Says what is wrong, without the password.
    pub(in crate::cli::relay) fn read(
        url: &str,
        password_file: Option<Source>,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, String> {
        let mut given = url::parse(url)?;
        let mut take = |key: &str, name: &str| given.remove(key).or_else(|| variable(name));
        let hosts = hosts(take("host", "PGHOST"), &take("port", "PGPORT").unwrap_or_default())?;

        let mut login = Config::new();
        // The driver gets a stream that is already encrypted, or never will be: see `tls`.
        login.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct);
        let user = take("user", "PGUSER").or_else(|| variable("USER"));
        login.user(user.ok_or("name a user, in the URL or by PGUSER")?);
        take("password", "PGPASSWORD").map(|password| login.password(password));
        take("dbname", "PGDATABASE").map(|name| login.dbname(name));
        take("options", "PGOPTIONS").map(|options| login.options(options));
        login.application_name(
            take("application_name", "PGAPPNAME").as_deref().unwrap_or("ftqueue relay"),
        );
        login.channel_binding(match take("channel_binding", "PGCHANNELBINDING").as_deref() {
            Some("disable") => ChannelBinding::Disable,
            Some("prefer") | None => ChannelBinding::Prefer,
            Some("require") => ChannelBinding::Require,
            Some(_) => return Err("channel_binding must be disable, prefer or require".to_owned()),
        });

        let mut file = |key: &str, name: &str, default: &str| {
            let at_home = || Some(Path::new(&variable("HOME")?).join(".postgresql").join(default));
            take(key, name).map(PathBuf::from).or_else(|| at_home().filter(|path| path.exists()))
        };
        let roots = file("sslrootcert", "PGSSLROOTCERT", "root.crt");
        let certificate = file("sslcert", "PGSSLCERT", "postgresql.crt");
        let own = match (certificate, file("sslkey", "PGSSLKEY", "postgresql.key")) {
            (Some(_), None) => return Err("sslcert needs sslkey".to_owned()),
            (certificate, key) => certificate.zip(key),
        };
        let (tries, trust) = mode(take("sslmode", "PGSSLMODE").as_deref(), roots, &variable)?;

        if let Some(key) = given.keys().filter(|key| !IGNORED.contains(&key.as_str())).min() {
            return Err(format!("the URL's parameter {key} is not supported"));
        }
        let settings = Self { hosts, tries, tls: Tls { trust, own }, login, password_file };
        settings.login()?;
        if tries.contains(&true) {
            settings.tls.config()?;
        }
        Ok(settings)
    }

    /// What the driver needs, with the password as its file has it now.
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

/// What `sslmode` means with this `sslrootcert`.
fn mode(
    mode: Option<&str>,
    roots: Option<PathBuf>,
    variable: &impl Fn(&str) -> Option<String>,
) -> Result<(&'static [bool], Trust), String> {
    let is_system = roots.as_deref() == Some(Path::new("system"));
    let mode = mode.unwrap_or(if is_system { "verify-full" } else { "prefer" });
    let tries: &[bool] = match mode {
        "disable" => &[false],
        "allow" => &[false, true],
        "prefer" => &[true, false],
        "require" | "verify-ca" | "verify-full" => &[true],
        _ => {
            return Err(
                "sslmode must be disable, allow, prefer, require, verify-ca or verify-full"
                    .to_owned(),
            );
        }
    };
    let trust = match (mode, roots.filter(|_| !is_system)) {
        ("verify-full", Some(roots)) => Trust::Name(roots),
        ("verify-full", None) => Trust::system(variable("SSL_CERT_FILE"))?,
        // Anybody can get a certificate from the system's CAs.
        _ if is_system => return Err("sslrootcert=system needs sslmode=verify-full".to_owned()),
        ("verify-ca", None) => return Err("sslmode=verify-ca needs sslrootcert=FILE".to_owned()),
        (_, Some(roots)) => Trust::Issuer(roots),
        (_, None) => Trust::Any,
    };
    Ok((tries, trust))
}
