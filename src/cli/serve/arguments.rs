//! The flags of `ftqueue serve`, and its help.

use std::path::PathBuf;

use clap::Args;

use super::http::HttpArguments;
use super::journal::JournalArguments;
use super::members::Members;
use super::security::SecurityArguments;
use super::sqs::SqsArguments;
use super::{advertise, logs};
use crate::cli::memory;
use crate::core::messages::wire::{MAX_DATAGRAM, MIN_MAX_DATAGRAM};
use crate::core::storage::SEGMENT_LENGTH;
use crate::server::runtime::{self, Address, Durability};

/// The longest name of a cluster, in bytes.
const MAX_NAME: usize = 64;

const LONG_ABOUT: &str = "\
Runs one replica of a cluster. It serves gRPC to clients, and talks to the other replicas by UDP.

Start every replica of a cluster with the same --cluster list, --cluster-name and key, in any order. A new cluster \
needs all replicas, and `ftqueue init` for one of them; later, a majority is enough. The health service says SERVING once the replica can answer calls.

To add a replica to a running cluster, start it with the new list, and run `ftqueue replicas set`. After such a \
change the replicas remember their list, and --cluster only says where to look for the others.

SIGTERM or Ctrl-C stops it. It first answers the calls that it has, for up to 5 seconds. With --durability async it then waits \
until everything is on its disk, however long that takes: if it is killed before that, its disk counts as lost. A second signal \
stops it at once.";

const AFTER_HELP: &str = "\
Examples:
  One replica, to try things out:
    ftqueue init --data data/r0
    ftqueue serve --id 0 --cluster 0=127.0.0.1:7101 \\
      --listen 127.0.0.1:7001 --data data/r0
  The second of three, each on its own machine:
    ftqueue serve --id 1 --cluster 0=q0:7101,1=q1:7101,2=q2:7101 \\
      --listen 0.0.0.0:7001 --data /var/lib/ftqueue \\
      --cluster-key-file cluster.key --trusted-network

The cluster's key:
  It encrypts the traffic between the replicas: 32 bytes as 64 hexadecimal digits,
  in the file that --cluster-key-file names or in the environment variable
  FTQUEUE_CLUSTER_KEY. Make one with: openssl rand -hex 32
  Only a replica on loopback and without callers can do without one. While the
  key is replaced, the file has two lines.

TLS and callers:
  `ftqueue certs DIR` writes all files that a secured cluster needs: see
  docs/operations/security.md.

Exit codes (docs/reference/exit-codes.md says what to do):
  0        stopped by SIGTERM or Ctrl-C
  1        failed while running; or another process was started with this id, or
           the clock or disk was set back; or the log has calls that this version
           does not know
  2        invalid arguments, certificates, callers or key; or a port is open to
           other machines; or the data directory was served with callers, and
           they are missing now
  3        cannot start: an address is in use, or the data directory is locked, or
           belongs to another replica, cluster or version
  4        a write or sync of the disk failed, or a start finds no room for what it must write
  6        the files are damaged, and there is no other replica to recover from
  7        removed from the cluster's list, or its id has another address there
  101      a bug: the message is in the log
  128 + n  stopped at once by a second signal n";

/// Run one replica
#[derive(Args, Debug)]
#[command(long_about = LONG_ABOUT, after_help = AFTER_HELP)]
pub(crate) struct ServeArguments {
    /// This replica's id: its number in the --cluster list
    #[arg(long, env = "FTQUEUE_ID")]
    pub(super) id: u8,

    /// The UDP addresses of all replicas, including this one. Their number must be odd
    #[arg(long, env = "FTQUEUE_CLUSTER", value_name = "0=HOST:PORT,1=HOST:PORT,…")]
    pub(super) cluster: Members,

    /// After a start, wait for all other replicas without a time limit. For a machine that may have been rolled back
    ///
    /// By default, a replica waits up to 30 s for those that could know that its data directory is an old copy.
    #[arg(long, env = "FTQUEUE_WAIT_FOR_ALL")]
    pub(super) wait_for_all: bool,

    /// Keep the cluster's features and files at the previous release, so that you can still roll back
    ///
    /// The upgrade finishes once no replica has this setting. After that, it has no effect. Prefer the variable: the previous
    /// release ignores that, but refuses the flag. See docs/operations/upgrading.md.
    #[arg(long, env = "FTQUEUE_HOLD_UPGRADE")]
    pub(super) hold_upgrade: bool,

    /// The address at which clients call this replica (gRPC)
    #[arg(long, env = "FTQUEUE_LISTEN", value_name = "HOST:PORT")]
    pub(super) listen: Address,

    #[command(flatten)]
    pub(super) http: HttpArguments,

    #[command(flatten)]
    pub(super) sqs: SqsArguments,

    /// The gRPC address that clients learn when the list of replicas changes [default: --listen]
    ///
    /// If --listen is all addresses of this machine, the default is this replica's host in --cluster, with the port of --listen.
    #[arg(long, env = "FTQUEUE_ADVERTISE", value_name = "HOST:PORT", value_parser = advertise::parse)]
    pub(super) advertise: Option<Address>,

    /// Serve metrics for Prometheus at this address, at /metrics (HTTPS with --tls-cert); off by default
    #[arg(long, env = "FTQUEUE_METRICS", value_name = "HOST:PORT")]
    pub(super) metrics: Option<Address>,

    /// The replica's data directory; created if it is missing
    #[arg(long, env = "FTQUEUE_DATA", value_name = "DIR")]
    pub(super) data: PathBuf,

    /// The memory that this replica may use, such as 512MiB or 2GB; at least 64MiB [default: what the system allows]
    ///
    /// The replica refuses pushes before it needs more. The default is the smallest of: the cgroup's limit, `ulimit -d`,
    /// `ulimit -v`, and half of the machine's memory. Set it if several replicas share a machine. docs/reference/limits.md says how
    /// much a backlog needs.
    #[arg(long, env = "FTQUEUE_MEMORY", value_name = "SIZE", value_parser = memory::size)]
    pub(super) memory: Option<u64>,

    /// How many threads serve callers, 0 to 64. With 0, the replication thread does [default: by cores and memory]
    ///
    /// The default is 0 on up to two cores. On more, it is one less than the cores, but at most 8. There is never more than one
    /// thread for each 256 MiB of --memory.
    #[arg(long, env = "FTQUEUE_API_THREADS", value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=64))]
    pub(super) api_threads: Option<u8>,

    /// The space that the data directory may take, such as 20GiB [default: what the file system has free]
    ///
    /// Set it if a limit does not show in `df`, such as a user's quota. The replica then refuses pushes before it reaches
    /// that limit, and workers go on.
    #[arg(long, env = "FTQUEUE_DISK_QUOTA", value_name = "SIZE", value_parser = disk_quota)]
    pub(super) disk_quota: Option<u64>,

    #[command(flatten)]
    pub(super) journal: JournalArguments,

    /// The UDP address at which this replica listens for the others, if it differs from its address in --cluster
    ///
    /// By default, the replica listens on its address in --cluster if that is an IP address of this machine or localhost. If
    /// it is another name, the replica listens on all addresses of this machine.
    #[arg(long, env = "FTQUEUE_RING_LISTEN", value_name = "HOST:PORT")]
    pub(super) ring_listen: Option<Address>,

    /// The largest datagram between replicas, in bytes. Use the same for all. Shorter ones are sent on a path that drops these
    #[arg(long, env = "FTQUEUE_MAX_DATAGRAM", value_name = "BYTES", default_value_t = 1_400)]
    #[arg(value_parser = datagram_size)]
    pub(super) max_datagram: usize,

    /// Send and receive datagrams one by one, without UDP segmentation offload (GSO and GRO)
    ///
    /// A replica stops using offload by itself on a path where it loses datagrams. This flag spares the pause until that is
    /// noticed. Long jobs then take more processor time.
    #[arg(long, env = "FTQUEUE_NO_OFFLOAD")]
    pub(super) no_offload: bool,

    /// Do not compare this replica's state with the others', and serve even if it was found to differ
    #[arg(long, env = "FTQUEUE_NO_COMPARE", hide_short_help = true)]
    pub(super) no_compare: bool,

    /// The receive buffer for datagrams to ask the system for, in bytes. A larger one carries more over a distance
    #[arg(long, env = "FTQUEUE_RECEIVE_BUFFER", value_name = "BYTES", default_value_t = runtime::KERNEL_BUFFER as u32)]
    #[arg(value_parser = clap::value_parser!(u32).range(65_536..=1 << 30))]
    pub(super) receive_buffer: u32,

    /// When a write counts as durable, so that a call can be answered
    #[arg(long, env = "FTQUEUE_DURABILITY", value_enum, ignore_case = true, default_value_t = Durability::Fsync)]
    pub(super) durability: Durability,

    /// The size of a log segment, in bytes. A snapshot replaces the segments once there are four, and they are together as
    /// large as the last snapshot
    #[arg(long, env = "FTQUEUE_SEGMENT_LENGTH", value_name = "BYTES", default_value_t = SEGMENT_LENGTH)]
    #[arg(hide_short_help = true, value_parser = clap::value_parser!(u64).range(65_536..=1 << 30))]
    pub(super) segment_length: u64,

    /// The cluster's name. Replicas of clusters with different names ignore each other
    #[arg(long, env = "FTQUEUE_CLUSTER_NAME", value_name = "NAME", default_value = "ftqueue")]
    #[arg(value_parser = cluster_name)]
    pub(super) cluster_name: String,

    /// What is logged, to standard error: off, error, warn, info, debug, trace, or by module: info,ftqueue=debug
    #[arg(long, env = "FTQUEUE_LOG", value_name = "FILTER", default_value = "info")]
    #[arg(value_parser = logs::filter)]
    pub(super) log: String,

    /// How each line of the log is written
    #[arg(long, env = "FTQUEUE_LOG_FORMAT", value_enum, ignore_case = true, default_value_t)]
    pub(super) log_format: logs::Format,

    /// Stop when standard input ends: whoever started this replica is gone
    #[arg(long, hide = true)]
    pub(super) stop_with_stdin: bool,

    /// This program has executed itself again, to change its environment
    #[arg(long = memory::arenas::SECOND_RUN, hide = true)]
    pub(super) is_second_run: bool,

    /// Only `ftqueue test-server` sets it: see `Config::test_start`.
    #[arg(skip)]
    pub(super) test_start: Option<u64>,

    #[command(flatten)]
    pub(super) security: SecurityArguments,
}

fn disk_quota(text: &str) -> Result<u64, String> {
    let size = text.parse().map(|bytesize::ByteSize(size)| size);
    size.ok()
        .filter(|size| *size >= 16 << 20)
        .ok_or_else(|| "give a size such as 20GiB, at least 16MiB".to_owned())
}

fn datagram_size(text: &str) -> Result<usize, String> {
    let sizes = MIN_MAX_DATAGRAM..=MAX_DATAGRAM;
    let size = text.parse().ok().filter(|size| sizes.contains(size));
    size.ok_or_else(|| format!("a size is {} to {} bytes", sizes.start(), sizes.end()))
}

/// Reads a cluster's name.
///
/// # Errors
/// Says what was expected.
pub(in crate::cli) fn cluster_name(text: &str) -> Result<String, String> {
    let known = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if text.is_empty() || text.len() > MAX_NAME || !text.chars().all(known) {
        return Err(format!("a name has 1 to {MAX_NAME} letters, digits, '-', '_' and '.'"));
    }
    Ok(text.to_owned())
}
