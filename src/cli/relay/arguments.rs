//! The command line of `relay`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::name::TableArguments;
use crate::cli::flags::arguments::{ConnectionArguments, positive_duration};
use crate::cli::serve::logs;

/// The arguments of `relay`.
#[derive(Args, Debug)]
#[command(after_help = "\
Applications write jobs to the outbox in their own transactions: in SQL, Python, Go or TypeScript. The relay sends each \
committed job once, in order, and deletes its row. `ftqueue outbox-schema` prints the table.

Run two relays for high availability, as the same caller. A relay outlasts outages of the database and the cluster, and can be \
killed at any moment.

The URL takes libpq's parameters, such as sslmode and sslrootcert. What it leaves out comes from PGHOST, PGUSER, PGPASSWORD, \
PGSSLMODE and their like. The relay refuses a safety setting that it cannot obey. Other users of the machine can see a command line, so \
give a password by a variable or by --password-file.

Examples:
  ftqueue relay --database postgres://shop@localhost/shop
  ftqueue relay --database 'postgres://shop@db/shop?sslmode=verify-full' --password-file db.txt")]
pub(crate) struct RelayArguments {
    /// The database, as postgres://USER@HOST:PORT/NAME?sslmode=… [default: by libpq's variables]
    #[arg(long, env = "FTQUEUE_DATABASE", value_name = "URL", hide_env_values = true)]
    pub(super) database: Option<String>,

    /// The file with the database's password. It is read again for each connection
    #[arg(long, env = "FTQUEUE_PASSWORD_FILE", value_name = "FILE")]
    pub(super) password_file: Option<PathBuf>,

    #[command(flatten)]
    pub(super) table: TableArguments,

    /// How often an idle relay reads the table if no notification wakes it
    #[arg(long, env = "FTQUEUE_POLL", value_name = "TIME", default_value = "200ms")]
    #[arg(value_parser = positive_duration)]
    pub(super) poll: Duration,

    /// How long the database may take to connect or to answer. The relay then connects again
    #[arg(long, env = "FTQUEUE_QUERY_TIMEOUT", value_name = "TIME", default_value = "15s")]
    #[arg(value_parser = positive_duration)]
    pub(super) query_timeout: Duration,

    /// Exit once no row can be sent: with 1 if a failed call leaves rows, with 3 if the database fails
    #[arg(long, env = "FTQUEUE_UNTIL_EMPTY")]
    pub(super) until_empty: bool,

    /// Serve /livez, /readyz and /metrics over HTTP at this address; :PORT means all IPv4 interfaces
    #[arg(long, env = "FTQUEUE_HEALTH", value_name = "HOST:PORT")]
    pub(super) health: Option<String>,

    /// What is logged, to standard error: off, error, warn, info or debug
    #[arg(long, env = "FTQUEUE_LOG", value_name = "FILTER", default_value = "info")]
    #[arg(value_parser = logs::filter)]
    pub(super) log: String,

    /// How each line of the log is written
    #[arg(long, env = "FTQUEUE_LOG_FORMAT", value_enum, ignore_case = true, default_value_t)]
    pub(super) log_format: logs::Format,

    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
}
