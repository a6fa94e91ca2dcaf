//! A backup, from the call to the stream of its pieces.

use std::pin::Pin;
use std::time::Duration;

use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::Status;

use crate::model::operation::{IntegerOp, Operation};
use crate::net::proto::BackupResponse;
use crate::server::api::deadline::no_time;
use crate::server::api::errors::Failure;
use crate::server::runtime::{Backups, Handle, Piece, Pieces};

/// If more bodies than this are missing, another replica can make the backup much sooner.
const FEW_MISSING: u64 = 100;

/// A backup on its way to a caller.
pub(in crate::server::api) type BackupStream =
    Pin<Box<dyn Stream<Item = Result<BackupResponse, Status>> + Send>>;

/// Executes a read, then backs up everything up to it. Every operation that any replica answered before this call is ordered
/// before the read. A replica that is cut off refuses the read like any other call.
pub(in crate::server::api) async fn begin(
    replica: &Handle,
    backups: &Backups,
    timeout: Duration,
) -> Result<Pieces, Failure> {
    let permit = backups.take_place().ok_or(Failure::BackupUnderWay)?;
    if timeout.is_zero() {
        return Err(Failure::Refused(no_time()));
    }
    // Only its sequence matters, not its answer.
    let read = Operation::new(IntegerOp::Id { label: 0 }, None);
    let executed = replica.submit(read, timeout).await.map_err(Failure::Refused)?;
    let usage = replica.report().await.map(|report| report.service.usage).unwrap_or_default();
    if usage.missing_bodies > usage.lost_bodies + FEW_MISSING {
        let why = "it is still fetching bodies from the other replicas".to_owned();
        return Err(Failure::BackupFailed { why });
    }
    let failed = |error| Failure::BackupFailed { why: format!("no thread for it: {error}") };
    permit.begin(executed.sequence, replica.clone()).map_err(failed)
}

/// The pieces as the caller gets them.
pub(in crate::server::api) fn stream(pieces: Pieces) -> BackupStream {
    let response = |piece: Result<Piece, String>| match piece {
        Ok(Piece { bytes, total }) => Ok(BackupResponse { piece: bytes, total_bytes: total }),
        Err(why) => Err(Failure::BackupFailed { why }.into()),
    };
    Box::pin(ReceiverStream::new(pieces).map(response))
}
