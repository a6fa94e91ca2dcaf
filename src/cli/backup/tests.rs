use std::io::Read as _;
use std::io::{Seek as _, SeekFrom};
use std::os::fd::OwnedFd;

use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{Error, Server};
use tonic::{Request, Response, Status};

use super::*;
use crate::core::storage::BackupHeader;
use crate::core::storage::BackupWriter;
use crate::model::types::ReplicaId;
use crate::net::proto::ft_queue_admin_server::{FtQueueAdmin, FtQueueAdminServer};
use crate::net::proto::{BackupResponse, StatusRequest, StatusResponse};

type Piece = Result<BackupResponse, Status>;

/// A replica that sends these pieces, whatever they are.
struct Sends(Vec<Piece>);

#[tonic::async_trait]
impl FtQueueAdmin for Sends {
    type BackupStream = tokio_stream::Iter<std::vec::IntoIter<Piece>>;

    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        Err(Status::unimplemented("it only makes backups"))
    }

    async fn set_quota(
        &self,
        _: Request<crate::net::proto::SetQuotaRequest>,
    ) -> Result<Response<crate::net::proto::SetQuotaResponse>, Status> {
        Err(Status::unimplemented("it only makes backups"))
    }

    async fn set_replicas(
        &self,
        _: Request<crate::net::proto::SetReplicasRequest>,
    ) -> Result<Response<crate::net::proto::SetReplicasResponse>, Status> {
        Err(Status::unimplemented("it only makes backups"))
    }

    async fn confirm_backup(
        &self,
        _: Request<crate::net::proto::ConfirmBackupRequest>,
    ) -> Result<Response<crate::net::proto::ConfirmBackupResponse>, Status> {
        Err(Status::unimplemented("it only makes backups"))
    }

    async fn check_replicas(
        &self,
        _: Request<crate::net::proto::CheckReplicasRequest>,
    ) -> Result<Response<crate::net::proto::CheckReplicasResponse>, Status> {
        Err(Status::unimplemented("it only makes backups"))
    }

    async fn check_bodies(
        &self,
        _: Request<crate::net::proto::CheckBodiesRequest>,
    ) -> Result<Response<crate::net::proto::CheckBodiesResponse>, Status> {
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
        keep: None,
        stopped: StoppedArguments::default(),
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
        cluster_id: 0,
        guard: None,
        cluster: "queues".to_owned(),
        replica: ReplicaId(2),
        unix_milliseconds: 7,
        sequence: 300,
        queues: 2,
        items: 5,
    };
    let mut bytes = Vec::new();
    let mut backup =
        BackupWriter::begin(&mut bytes, &header, crate::model::types::Level::HIGHEST).unwrap();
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
