//! The calls `Save` and `ReadArchive`.

use tonic::{Code, Request, Response, Status};
use tonic_types::StatusExt as _;

use super::answered::{Answered, unanswerable};
use super::memory::Reservation;
use super::{Check, QueuesService, bodies, flows};
use crate::model::operation::Rejection;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_TOUCHED};
use crate::model::operation::work::{Archive, JobOp, JobReply, Whose};
use crate::net::proto::{ReadArchiveRequest, ReadArchiveResponse, SaveRequest, SaveResponse};
use crate::server::api::errors::{Failure, with_metadata};
use crate::server::api::executor::Call;

impl QueuesService {
    pub(super) async fn save_job(
        &self,
        request: Request<SaveRequest>,
    ) -> Result<SaveResponse, Status> {
        let (call, mut check) = (Call::of(&request), self.check_of_jobs(&request));
        let waits = request.get_ref().wait_for.is_some();
        let ended = (waits || request.get_ref().wait.is_some()).then_some(request.get_ref().lease);
        let work = check.save(request.into_inner());
        let with_children = match &work {
            JobOp::Save(save) if !save.children.is_empty() => Some(save.clone()),
            _ => None,
        };
        let mut answered = self.execute(call.clone(), check, work).await;
        if let (Err(status), Some(save)) = (&mut answered, with_children)
            && status.code() == Code::ResourceExhausted
        {
            // The checkpoint counts the children, so only the job can save fewer of them.
            // Only the state machine's refusals have a place in the order. It knows nothing of disks or of load.
            let is_its = status
                .get_details_error_info()
                .is_some_and(|it| it.metadata.contains_key("sequence"));
            let count = self.executor.replica().read(move |it| it.children_that_fit(&save));
            let fits = if is_its { count.await } else { Ok(0) };
            *status = with_metadata(status, "fits", fits.unwrap_or(0).to_string());
        }
        let Answered { done, sequence, .. } =
            self.confirm_stops(answered, call, Vec::from_iter(ended)).await?;
        let JobReply::Saved(children, duplicate) = done else { unanswerable(&done) };
        Ok(SaveResponse { children: Some(flows::children(*children)), sequence, duplicate, waits })
    }

    pub(super) async fn archive_of_job(
        &self,
        request: Request<ReadArchiveRequest>,
    ) -> Result<Response<ReadArchiveResponse>, Status> {
        let (mut call, replica) = (Call::of(&request), self.executor.replica());
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let ReadArchiveRequest { lease, mut offset, of_failure } = request.into_inner();
        // An empty page of results checks the permission and the lease, and brings this replica up to date.
        call.method = Some("ReadArchive");
        let nothing =
            JobOp::ListResults { whose: Whose::Lease(lease), after: u64::MAX - 1, most: 1 };
        let Answered { sequence, .. } = self.execute(call, Check::default(), nothing).await?;
        let archive = replica.read(move |it| it.archive_of(lease, of_failure)).await;
        let rejection = Rejection::LeaseLost { place: 0 };
        let archive = archive.map_err(Failure::Refused)?;
        let archive = archive.ok_or(Failure::Rejected { rejection, sequence, duplicate: false })?;

        let (mut stubs, mut bytes) = (Vec::new(), 0);
        for &piece in archive.pieces() {
            let length = Archive::bytes_of(piece);
            if stubs.is_empty() && offset >= length {
                offset -= length;
            } else if bytes + length > MAX_ANSWER as u64 || stubs.len() == MAX_TOUCHED {
                break;
            } else {
                stubs.push(piece);
                bytes += length;
            }
        }
        reservation.for_pieces(bytes).await?;
        let pieces = bodies::pieces(replica, &stubs, reservation.left()).await?;
        let mut data = Vec::from_iter(pieces.iter().map(|it| it.body())).concat();
        data.drain(..offset.min(bytes) as usize);
        Ok(reservation.respond(ReadArchiveResponse { data, sequence }))
    }
}
