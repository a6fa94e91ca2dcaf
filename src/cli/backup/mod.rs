//! `ftqueue backup`: all queues of a running cluster, in a file.

mod check;
mod stream;
pub(super) mod summary;
mod threads;
pub(super) mod whole_file;

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Write};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use prost::Message as _;
use serde_json::{Value, json};

use self::check::{NotMade, check};
use self::stream::pass_on;
use self::summary::Summary;
use self::threads::{feed, spawn};
use self::whole_file::WholeFile;
use super::exit::Exit;
use super::flags::arguments::{ENDPOINTS, OutputArguments, is_stream, positive_duration};
use super::output::progress::Progress;
use super::stop::signals::Signals;
use crate::cli::flags::credentials::CredentialArguments;
use crate::client::{Answers, Credentials, Endpoint, Failure, FailureCause, Link, code_name};
use crate::proto::BackupRequest;
use crate::storage::BackupReader;
use crate::text::shown;

/// The pause before all replicas are tried again.
const PAUSE: Duration = Duration::from_millis(200);

/// The arguments of `backup`.
#[derive(Args, Debug)]
#[command(after_help = "\
A backup has all queues, and the answers to the latest named requests, as of one place in the order of all operations. It \
includes every operation that was answered before the backup was requested. The replica reads it from its own files while \
it serves calls. Neither the replica nor this command holds the bodies in memory. It checks them first, and fetches damaged \
ones from the others. A replica that does not reach a majority refuses. If a replica fails, the next one is tried, and all \
are tried again until --timeout has passed, unless a part has already gone to standard output.

FILE appears once it is complete, durable and checked; until then it is called FILE.ftqueue-unfinished. `-` writes the backup \
to standard output and the summary to standard error. The other end of a pipe cannot see whether the backup is complete: \
check the exit code (in a shell with `set -o pipefail`), or check the result with `ftqueue inspect`.

Keep a backup as safe as the data itself: it is not encrypted. `ftqueue restore --help` describes how to start a new \
cluster from it.

Examples:
  ftqueue backup monday.backup
  ftqueue backup monday.backup --endpoint q2:7001 --force --json
  ftqueue backup - | gzip > monday.backup.gz")]
pub(crate) struct BackupArguments {
    /// The file to write, or `-` for standard output
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// The replicas to try in turn, separated by commas. If FTQUEUE_ENDPOINTS is set, it is the default
    #[arg(
        long,
        visible_alias = "endpoint",
        env = "FTQUEUE_ENDPOINT",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        default_value = ENDPOINTS.as_str()
    )]
    endpoints: Vec<Endpoint>,

    #[command(flatten)]
    credentials: CredentialArguments,

    /// How long to try to start the backup, and how long each replica may take for that, at most 60s; there is no limit for the rest
    #[arg(
        long,
        env = "FTQUEUE_TIMEOUT",
        value_name = "TIME",
        default_value = "5s",
        value_parser = positive_duration
    )]
    timeout: Duration,

    /// Overwrite FILE if it exists
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    output: OutputArguments,
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: BackupArguments) -> io::Result<Exit> {
    let mut signals = Signals::new()?;
    let mut endpoint = &arguments.endpoints[0];
    // An interrupt discards what was written so far.
    let made = tokio::select! {
        made = back_up_from_any(&arguments, &mut endpoint) => made,
        _ = signals.next() => Err(NotMade::Here("interrupted".to_owned())),
    };
    let mut out: Box<dyn Write> = match is_stream(&arguments.file) {
        true => Box::new(io::stderr()),
        false => Box::new(io::stdout().lock()),
    };
    let (exit, told) = match made {
        Ok(summary) if arguments.output.json => (Exit::Ok, summary.object()),
        Ok(summary) => {
            writeln!(out, "{}", summary.text())?;
            return Ok(Exit::Ok);
        }
        Err(not_made) if arguments.output.json => {
            let error = object(&not_made);
            let endpoint = endpoint.as_str();
            let file = arguments.file.to_string_lossy();
            let object = json!({ "file": file, "endpoint": endpoint, "error": error });
            (not_made.exit(), object)
        }
        Err(not_made) => {
            // The exit code reports the failure even if this write fails.
            writeln!(io::stderr(), "{}", text(&not_made, &arguments, endpoint)).unwrap_or_default();
            return Ok(not_made.exit());
        }
    };
    writeln!(out, "{told}")?;
    Ok(exit)
}

/// Tries the replicas in turn, and repeats while that can help and time is left. Sets `called` to the replica that the
/// result is about.
async fn back_up_from_any<'a>(
    arguments: &'a BackupArguments,
    called: &mut &'a Endpoint,
) -> Result<Summary, NotMade> {
    let (began, count) = (Instant::now(), arguments.endpoints.len());
    let mut failures: Vec<(&Endpoint, Failure)> = Vec::new();
    for (tried, endpoint) in arguments.endpoints.iter().cycle().enumerate() {
        if failures.len() == count {
            let may_pass = failures.iter().any(|(_, failure)| failure.allows_retry());
            if !may_pass || began.elapsed() + PAUSE >= arguments.timeout {
                break;
            }
            failures.clear();
            tokio::time::sleep(PAUSE).await;
        }
        if let Some((failed, Failure { message, .. })) = failures.last()
            && tried < count
            && !arguments.output.json
        {
            let message = shown(message);
            writeln!(io::stderr(), "no backup from {failed}: {message}; trying {endpoint}")
                .unwrap_or_default();
        }
        *called = endpoint;
        let mut is_streaming = false;
        match back_up(arguments, endpoint, &mut is_streaming).await {
            Err(NotMade::Call(failure)) if !is_streaming => failures.push((endpoint, failure)),
            made => return made,
        }
    }
    // A replica's own refusal is more informative than a failure to reach another.
    let told = failures.into_iter().min_by_key(|(_, failure)| failure.cause);
    let (endpoint, failure) = told.expect("there is an endpoint");
    *called = endpoint;
    Err(NotMade::Call(failure))
}

/// Sets `is_streaming` once it writes what cannot be taken back.
async fn back_up(
    arguments: &BackupArguments,
    endpoint: &Endpoint,
    is_streaming: &mut bool,
) -> Result<Summary, NotMade> {
    let BackupArguments { file, credentials, timeout, force, output, .. } = arguments;
    let progress = |doing| Progress::new(doing, output.json);
    if is_stream(file) {
        if io::stdout().is_terminal() {
            let why = "a backup is not text for a terminal: name a file, or send it to a pipe";
            return Err(NotMade::Here(why.to_owned()));
        }
        let pieces = call(endpoint, &credentials.get(), *timeout).await.map_err(NotMade::Call)?;
        *is_streaming = true;
        let out = io::stdout().as_fd().try_clone_to_owned()?.into();
        return pass_on(pieces, out, &progress("writing")).await;
    }
    must_be_free(file, *force)?;
    // Create the file first, so that a local error costs the replica nothing.
    let unfinished = WholeFile::create(file)?;
    let pieces = call(endpoint, &credentials.get(), *timeout).await.map_err(NotMade::Call)?;
    take(pieces, unfinished.writer()?, &progress("writing")).await?;
    let summary = read_back(unfinished.unfinished(), file, &progress("checking")).await?;
    unfinished.keep(*force)?;
    Ok(summary)
}

/// Fails if the path exists, unless it is a regular file and `replace` is set.
fn must_be_free(file: &Path, replace: bool) -> Result<(), NotMade> {
    let there = match fs::symlink_metadata(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        there => there?,
    };
    if !there.is_file() {
        // Replacing a device would remove it for everybody, and a link may belong to another user.
        let why = "it is a link, or no file: name the file itself, or a new one";
        return Err(NotMade::Here(why.to_owned()));
    }
    if !replace {
        return Err(NotMade::Here("the file is there; --force replaces it".to_owned()));
    }
    Ok(())
}

/// Asks for a backup, whose pieces come once the replica has begun.
async fn call(
    endpoint: &Endpoint,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<Answers, Failure> {
    let asking = async {
        let link = Link::connect(endpoint, credentials, timeout).await?;
        let request = BackupRequest {}.encode_to_vec();
        link.stream("/ftqueue.v1.FTQueueAdmin/Backup", request, timeout).await
    };
    tokio::time::timeout(timeout, asking).await.unwrap_or_else(|_| Err(Failure::no_answer()))
}

/// Writes the pieces as they come, and makes them durable.
async fn take(pieces: Answers, mut file: File, progress: &Progress) -> Result<(), NotMade> {
    let written = feed(pieces, progress, move |mut pieces| {
        while let Some(piece) = pieces.blocking_recv() {
            file.write_all(&piece)?;
        }
        Ok(file)
    });
    let file = written.await?;
    spawn(move || Ok(file.sync_all()?)).await
}

/// Checks the file at `written`, which will be called `file`.
async fn read_back(written: &Path, file: &Path, progress: &Progress) -> Result<Summary, NotMade> {
    progress.expect(written.metadata()?.len());
    let (written, file, reached) = (written.to_owned(), file.to_owned(), progress.setter());
    spawn(move || check(BackupReader::open(&written), &file, reached)).await
}

impl NotMade {
    fn exit(&self) -> Exit {
        match self {
            Self::Call(failure) => match failure.cause {
                FailureCause::NotConnected | FailureCause::NotSent => Exit::Unreachable,
                // It does not matter whether the read was executed.
                _ => Exit::Refused,
            },
            Self::Here(_) => Exit::Unreachable,
            Self::Damaged(_) => Exit::Damaged,
        }
    }
}

fn text(not_made: &NotMade, arguments: &BackupArguments, endpoint: &Endpoint) -> String {
    let file = arguments.file.display();
    let outcome = match is_stream(&arguments.file) {
        true => "output   what was written is not a complete backup".to_owned(),
        false => format!("file     {file} was not written"),
    };
    match not_made {
        NotMade::Here(why) | NotMade::Damaged(why) => format!("backup failed: {file}: {why}"),
        NotMade::Call(Failure { message, reason, code, .. }) => {
            let code = code_name(*code);
            format!(
                "backup failed: {message}\n  reason   {reason} ({code}), {endpoint} was called\n  {outcome}"
            )
        }
    }
}

fn object(not_made: &NotMade) -> Value {
    match not_made {
        NotMade::Here(why) | NotMade::Damaged(why) => json!({ "message": why }),
        NotMade::Call(Failure { code, reason, message, metadata, .. }) => json!({
            "code": code_name(*code),
            "reason": reason,
            "message": message,
            "metadata": metadata,
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::io::{Seek as _, SeekFrom};
    use std::os::fd::OwnedFd;

    use tokio::net::TcpListener;
    use tokio::task::JoinHandle;
    use tokio_stream::wrappers::TcpListenerStream;
    use tonic::transport::{Error, Server};
    use tonic::{Request, Response, Status};

    use super::*;
    use crate::proto::ft_queue_admin_server::{FtQueueAdmin, FtQueueAdminServer};
    use crate::proto::{BackupResponse, StatusRequest, StatusResponse};
    use crate::storage::BackupHeader;
    use crate::storage::BackupWriter;
    use crate::types::ReplicaId;

    type Piece = Result<BackupResponse, Status>;

    /// A replica that sends these pieces, whatever they are.
    struct Sends(Vec<Piece>);

    #[tonic::async_trait]
    impl FtQueueAdmin for Sends {
        type BackupStream = tokio_stream::Iter<std::vec::IntoIter<Piece>>;

        async fn status(
            &self,
            _: Request<StatusRequest>,
        ) -> Result<Response<StatusResponse>, Status> {
            Err(Status::unimplemented("it only makes backups"))
        }

        async fn set_replicas(
            &self,
            _: Request<crate::proto::SetReplicasRequest>,
        ) -> Result<Response<crate::proto::SetReplicasResponse>, Status> {
            Err(Status::unimplemented("it only makes backups"))
        }

        async fn check_bodies(
            &self,
            _: Request<crate::proto::CheckBodiesRequest>,
        ) -> Result<Response<crate::proto::CheckBodiesResponse>, Status> {
            Err(Status::unimplemented("it only makes backups"))
        }

        async fn backup(
            &self,
            _: Request<BackupRequest>,
        ) -> Result<Response<Self::BackupStream>, Status> {
            Ok(Response::new(tokio_stream::iter(self.0.clone())))
        }
    }

    fn pieces(bytes: &[u8]) -> Vec<Piece> {
        bytes
            .chunks(10)
            .map(|piece| Ok(BackupResponse { total_bytes: 0, piece: piece.to_vec() }))
            .collect()
    }

    /// Starts a replica that sends these pieces.
    async fn replica_with(sent: Vec<Piece>) -> (Endpoint, JoinHandle<Result<(), Error>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = listener.local_addr().unwrap().to_string().parse().unwrap();
        let server = Server::builder().add_service(FtQueueAdminServer::new(Sends(sent)));
        let served = tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        (endpoint, served)
    }

    /// Backs up from these pieces. Returns the result, and the contents of the files that are left.
    async fn back_up_from(sent: Vec<Piece>) -> (Result<Summary, NotMade>, Vec<Vec<u8>>) {
        let (endpoint, served) = replica_with(sent).await;
        let directory = tempfile::tempdir().unwrap();
        let arguments = BackupArguments {
            file: directory.path().join("backup"),
            endpoints: Vec::new(),
            credentials: CredentialArguments::default(),
            timeout: Duration::from_secs(30),
            force: false,
            output: OutputArguments { json: true },
        };
        let made = back_up(&arguments, &endpoint, &mut false).await;
        served.abort();
        let files = fs::read_dir(directory.path()).unwrap();
        (made, files.map(|file| fs::read(file.unwrap().path()).unwrap()).collect())
    }

    /// The result of streaming a backup of these pieces to `out`.
    async fn pass_on_from(sent: Vec<Piece>, out: File) -> Result<Summary, NotMade> {
        let (endpoint, served) = replica_with(sent).await;
        let pieces = call(&endpoint, &Credentials::default(), Duration::from_secs(30))
            .await
            .map_err(NotMade::Call)?;
        let passed = pass_on(pieces, out, &Progress::new("writing", true)).await;
        served.abort();
        passed
    }

    #[tokio::test]
    async fn what_passes_is_checked() {
        let good = whole();
        let mut out = tempfile::tempfile().unwrap();
        let summary = pass_on_from(pieces(&good), out.try_clone().unwrap()).await;
        assert!(summary.is_ok_and(|summary| summary.bytes == good.len() as u64));
        let mut written = Vec::new();
        out.seek(SeekFrom::Start(0)).unwrap();
        out.read_to_end(&mut written).unwrap();
        assert_eq!(written, good);

        let further = [&good[..], b"x"].concat();
        for bad in [&good[..good.len() - 1], &further, &[]] {
            let passed = pass_on_from(pieces(bad), tempfile::tempfile().unwrap()).await;
            assert!(matches!(passed, Err(NotMade::Damaged(_))), "{bad:?} became a backup");
        }
        let mut ends_badly = pieces(&good);
        ends_badly.push(Err(Status::unavailable("its disk is gone")));
        let passed = pass_on_from(ends_badly, tempfile::tempfile().unwrap()).await;
        assert!(matches!(passed, Err(NotMade::Call(_))), "it became a backup");
    }

    #[tokio::test]
    async fn a_backup_that_nobody_reads_to_its_end_is_none() {
        let (reader, writer) = io::pipe().unwrap();
        drop(reader);
        let passed = pass_on_from(pieces(&whole()), OwnedFd::from(writer).into()).await;
        let Err(NotMade::Here(why)) = passed else { panic!("it became a backup") };
        assert!(why.contains("Broken pipe"), "{why}");
        let full = File::options().write(true).open("/dev/full").unwrap();
        let Err(NotMade::Here(why)) = pass_on_from(pieces(&whole()), full).await else {
            panic!("it became a backup")
        };
        assert!(why.contains("No space left"), "{why}");
    }

    fn whole() -> Vec<u8> {
        let header = BackupHeader {
            cluster: "queues".to_owned(),
            replica: ReplicaId(2),
            unix_milliseconds: 7,
            sequence: 300,
            queues: 2,
            items: 5,
        };
        let mut bytes = Vec::new();
        let mut backup =
            BackupWriter::begin(&mut bytes, &header, crate::types::Level::HIGHEST).unwrap();
        backup.part(b"some of the state").unwrap();
        backup.end().unwrap();
        bytes
    }

    #[tokio::test]
    async fn only_what_came_whole_becomes_a_file() {
        let good = whole();
        let (made, files) = back_up_from(pieces(&good)).await;
        assert!(made.is_ok_and(|summary| summary.bytes == good.len() as u64));
        assert_eq!(files, std::slice::from_ref(&good));

        let mut flipped = good.clone();
        flipped[good.len() / 2] ^= 1;
        let further = [&good[..], b"x"].concat();
        for bad in [&good[..good.len() - 1], &good[..good.len() - 20], &[], &flipped, &further] {
            let (made, files) = back_up_from(pieces(bad)).await;
            let Err(NotMade::Damaged(why)) = made else { panic!("{bad:?} became a backup") };
            assert!(why.starts_with("what came is no backup: "), "{why}");
            assert!(files.is_empty());
        }

        // An error in the middle, or after all data but before the end of the stream.
        for sent in [20, good.len()] {
            let mut ends_badly = pieces(&good[..sent]);
            ends_badly.push(Err(Status::unavailable("its disk is gone")));
            let (made, files) = back_up_from(ends_badly).await;
            let Err(NotMade::Call(failure)) = made else { panic!("it became a backup") };
            assert_eq!(failure.message, "its disk is gone");
            assert!(files.is_empty());
        }
    }

    #[test]
    fn what_is_there_is_replaced_only_if_it_is_a_file() {
        let directory = tempfile::tempdir().unwrap();
        let (file, link) = (directory.path().join("backup"), directory.path().join("latest"));
        let free = |path: &Path, replace| must_be_free(path, replace).is_ok();
        assert!(free(&file, false));
        std::os::unix::fs::symlink(&file, &link).unwrap();
        assert!(!free(&link, true), "it leads to nothing");
        fs::write(&file, "an earlier one").unwrap();
        assert!(!free(&file, false) && free(&file, true));
        for other in [&link, directory.path(), Path::new("/dev/null")] {
            assert!(!free(other, true), "{}", other.display());
        }
    }

    #[test]
    fn what_is_no_backup_is_told_from_what_is_not_there() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("backup");
        let exit = || check(BackupReader::open(&file), &file, drop).err().unwrap().exit();
        assert_eq!(exit(), Exit::Unreachable);
        fs::write(&file, "no backup").unwrap();
        assert_eq!(exit(), Exit::Damaged);
        // Each read of it fails, as on a bad sector.
        fs::remove_file(&file).unwrap();
        std::os::unix::fs::symlink("/proc/self/mem", &file).unwrap();
        assert_eq!(exit(), Exit::Damaged);
    }
}
