//! The call `GetJob`. One operation goes through the order. From then on the called replica looks at its own state.

mod status;
mod wanted;

use std::sync::Arc;
use std::time::{Duration, Instant};

use tonic::{Request, Response, Status};

use self::wanted::Wanted;
pub(super) use self::wanted::{Trace, trace_of_key};
use super::flows::Parents;
use super::memory::Reservation;
use super::request::wait_of;
use super::{Check, QueuesService, bodies, find};
use crate::model::operation::work::{By, JobOp};
use crate::net::proto::{GetJobRequest, GetJobResponse};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::api::shares::Pool;
use crate::server::callers::Right;
use crate::server::runtime::{Readiness, Refusal};

/// A call that waits looks again after a thirtieth of its wait so far, within these bounds. A look takes microseconds.
const SHORTEST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

impl QueuesService {
    /// Without a place to wait, it answers at once.
    pub(super) async fn job_or_wait(
        &self,
        request: Request<GetJobRequest>,
    ) -> Result<Response<GetJobResponse>, Status> {
        let (begun, mut check) = (Instant::now(), Check::default());
        let wait = check.wait(request.get_ref().wait.as_ref()).unwrap_or_default();
        let (timeout, wait) = wait_of(&request, Some(wait));
        let mut reservation = Reservation::of(&request, timeout, &self.answers);
        let (mut call, as_text) = (Call::of(&request), request.get_ref().as_text);
        (call.timeout, call.method) = (timeout, Some("GetJob"));
        let queue = request.get_ref().queue.clone();
        let wanted = check.wanted(request.into_inner(), call.viewer());
        check.finish().map_err(Failure::Invalid)?;
        // This checks the permission, and brings the replica up to date.
        let nothing = JobOp::GetItem { queue: queue.as_str().into(), by: By::Id(0) };
        let sequence = self.executor.execute(call.clone(), nothing.into()).await?.sequence;

        let replica = self.executor.replica();
        let mut found = self.wait_for_end(wanted, &reservation, begun, wait).await?;
        if !self.executor.still_has(&call.viewer(), Right::Read, &queue) {
            return Err(self.executor.denial(&call, "GetJob", &queue, Right::Read).into());
        }
        let mut parents = None;
        if let Some(trace) = &mut found {
            let item = trace.item_mut();
            reservation.for_item(item).await?;
            bodies::complete_one(replica, item, reservation.left()).await?;
            parents = Some(Parents::of(std::slice::from_ref(item), replica, call.viewer()).await?);
            self.executor.note_read(&call, &queue, 1);
        }
        let mut response = GetJobResponse { sequence, ..status::of(found, as_text) };
        parents.into_iter().for_each(|it| it.add_to(response.item.as_mut_slice()));
        find::add_blockers(replica, response.item.as_mut_slice()).await;
        Ok(reservation.respond(response))
    }

    async fn wait_for_end(
        &self,
        wanted: Wanted,
        reservation: &Reservation<'_>,
        begun: Instant,
        wait: Duration,
    ) -> Result<Option<Trace>, Failure> {
        let (replica, mut wanted) = (self.executor.replica(), Arc::new(wanted));
        let mut places = None;
        loop {
            let found = tokio::time::timeout(reservation.left(), wanted.find(replica)).await;
            let found = found.map_err(|_| {
                let (waited, waiting_for) = (begun.elapsed(), "its search for the job".into());
                Failure::Refused(Refusal::DeadlineExceeded { sent: true, waited, waiting_for })
            })??;
            let left = wait.saturating_sub(begun.elapsed());
            // A replica that does not serve would never hear of the job's end.
            let serves = !matches!(*replica.readiness().borrow(), Readiness::NotReady(..));
            let Some(id) =
                found.as_ref().and_then(Trace::live_id).filter(|_| serves && !left.is_zero())
            else {
                return Ok(found);
            };
            if places.is_none() {
                let of_connection = reservation.origin.job_waits.try_acquire().ok();
                places = of_connection.zip(reservation.account.take(Pool::JobWaits, 1).ok());
            }
            if places.is_none() {
                return Ok(found);
            }
            // Otherwise it would never end for a key that is sent again and again.
            Arc::make_mut(&mut wanted).stay_with(id);
            let pause = (begun.elapsed() / 30).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
            tokio::time::sleep(pause.min(left)).await;
        }
    }
}
