//! The call `Receive`.

use std::num::NonZeroU64;
use std::time::Instant;

use tonic::{Request, Response, Status};

use super::answered::{Answered, unanswerable};
use super::memory::Reservation;
use super::request::wait_of;
use super::{Check, QueuesService, response, times};
use crate::model::operation::work::limits::MAX_UNANSWERED;
use crate::model::operation::work::{JobOp, JobReply, ReceiveExtras};
use crate::net::proto::{ReceiveRequest, ReceiveResponse};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::api::shares::Pool;
use crate::server::runtime::{Wait, WaitsSince};

impl QueuesService {
    /// Without a place to wait, a receive still acks, and takes the jobs that are there. It is refused only if it has done nothing.
    pub(super) async fn receive_or_wait(
        &self,
        request: Request<ReceiveRequest>,
    ) -> Result<Response<ReceiveResponse>, Status> {
        let mut check = Check::default();
        let wait = check.wait(request.get_ref().wait.as_ref());
        let (timeout, most) = wait_of(&request, wait);
        let since = request.extensions().get::<WaitsSince>().cloned().unwrap_or_default();
        let mut reservation = Reservation::of(&request, timeout, &self.answers);
        let place = reservation.account.take(Pool::Waits, (!most.is_zero()).into());
        let mut call = Call::of(&request);
        (call.timeout, call.wait) = (timeout, place.is_ok().then_some(Wait { most, since }));
        let ReceiveRequest {
            queues,
            max_items,
            lease_duration,
            wait: _,
            acks,
            worker,
            as_text,
            must_exist,
            runs,
            keep_first_time,
            try_id,
            unanswered,
        } = request.into_inner();
        call.must_exist(must_exist);
        call.terms.try_id = NonZeroU64::new(try_id);
        if unanswered.len() > MAX_UNANSWERED {
            let count = unanswered.len();
            check.wrong(
                "unanswered",
                format!("has {count} tries, but may have up to {MAX_UNANSWERED}"),
            );
        }
        let queues = check.queues(queues);
        let most = check.most_items(max_items);
        let lease = check.lease(lease_duration);
        let time = if keep_first_time { times::now() } else { 0 };
        let extras = ReceiveExtras { runs, time, ..check.extras(acks, worker) };
        // A person's or a script's receive has no name, and does not come back with others.
        let returns = extras.worker.is_some() && self.grace.covers(&queues, Instant::now());
        let deserted = returns.then(|| queues.clone());
        let work = JobOp::Receive { queues, most, lease, extras };
        if deserted.is_some() || !unanswered.is_empty() {
            check.so_far()?;
            self.executor.require(&call, work.clone().into())?;
        }
        if let Some(queues) = deserted {
            // The call must still succeed in time.
            let pause = self.grace.left_for(&queues, Instant::now()).min(call.timeout * 3 / 4);
            Box::pin(tokio::time::sleep(pause)).await;
            call.timeout -= pause;
            call.wait.iter_mut().for_each(|it| it.most = it.most.saturating_sub(pause));
        }
        if !unanswered.is_empty() {
            // Boxed, so that the future of every other receive stays small.
            Box::pin(self.executor.give_back_unanswered(&mut call, unanswered)).await?;
        }
        let viewer = call.viewer();
        let answered = self.execute(call, check, work).await?;
        let (lost, acks_done) = (answered.lost(), matches!(answered.done, JobReply::Exchanged(..)));
        let Answered {
            done: JobReply::Received(mut items) | JobReply::Exchanged(_, mut items),
            sequence,
            ..
        } = answered
        else {
            unanswerable(&answered.done)
        };
        self.executor.withhold(&viewer, &mut items);
        // An empty response would make its worker ask again at once.
        if let Some(crowded) = place.err().filter(|_| items.is_empty() && !acks_done) {
            reservation.account.note_refusal(Pool::Waits);
            return Err(Failure::Crowded(crowded).into());
        }
        reservation.for_received(&mut items, runs, &self.executor).await?;
        let items = items.into_iter().map(|item| response::item(item, as_text)).collect();
        Ok(reservation.respond(ReceiveResponse { items, sequence, lost, acks_done }))
    }
}
