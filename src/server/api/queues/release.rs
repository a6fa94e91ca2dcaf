//! `CheckRelease`: whether the cluster has finished its upgrade to the release that a library needs.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tonic::Status;

use super::request::Check;
use crate::core::jobs::queue::Queues;
use crate::model::types::Level;
use crate::server::api::errors::Failure;
use crate::server::runtime::{Handle, Readiness, Refusal, Unavailable};

/// After a start, the level rises a moment after the replicas are ready. A caller should not be refused for that.
const RISES_WITHIN: Duration = Duration::from_secs(1);
const LOOKED_AT_EVERY: Duration = Duration::from_millis(10);

/// Succeeds once this replica's state has the level of `release`. A level never falls, so nothing is ordered.
pub(super) async fn check(
    replica: &Handle,
    release: &str,
    timeout: Duration,
) -> Result<(), Status> {
    let mut check = Check::default();
    let needed = Level::of_release(release).unwrap_or_else(|| {
        check.wrong("release", "is no release, such as 0.7.0");
        Level::default()
    });
    check.finish().map_err(Failure::Invalid)?;
    if needed > Level::HIGHEST {
        let own = Level::HIGHEST.release();
        return Err(Status::unimplemented(format!(
            "this replica runs FTQueue {own}, and the caller needs a later release: upgrade the replicas first"
        )));
    }
    let give_up = Instant::now() + RISES_WITHIN.min(timeout / 2);
    while replica.read(Queues::level).await.map_err(Failure::Refused)? < needed {
        let (reason, detail) = why_not(replica, needed).await.map_err(Failure::Refused)?;
        if Instant::now() >= give_up
            || !matches!(reason, Unavailable::UpgradeUnderWay { is_held: false, .. })
        {
            let refusal = Refusal::Unavailable { reason, sent: false, detail };
            return Err(Failure::Refused(refusal).into());
        }
        sleep(LOOKED_AT_EVERY).await;
    }
    Ok(())
}

async fn why_not(replica: &Handle, needed: Level) -> Result<(Unavailable, String), Refusal> {
    // A replica that is behind cannot know whether the level has risen.
    if let Readiness::NotReady(_, detail) = replica.readiness().borrow().clone() {
        return Ok((Unavailable::NoView, detail));
    }
    let service = replica.report().await?.service;
    let (waiting_for, is_held) = (service.level_waits_for, service.holds_upgrade);
    let detail = format!(
        "the caller needs a cluster that has finished its upgrade to {}: `ftqueue status` says what is left",
        needed.release()
    );
    Ok((Unavailable::UpgradeUnderWay { waiting_for, is_held }, detail))
}
