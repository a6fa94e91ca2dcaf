//! How SetQuota changes a quota.

use std::net::IpAddr;
use std::sync::Arc;

use tonic::Request;

use crate::model::operation::work::limits::{MAX_LIMIT, MAX_NAME};
use crate::model::operation::work::{JobOp, JobReply};
use crate::model::operation::{Executed, Reply, Resource, is_prefix};
use crate::net::proto::{SetQuotaRequest, SetQuotaResponse};
use crate::server::api::access::audit;
use crate::server::api::access::gate::{Gate, Pass};
use crate::server::api::errors::Failure;
use crate::server::api::executor::{Call, Executor};
use crate::server::api::request::Violation;
use crate::server::callers::check_name;
use crate::server::runtime::Handle;

/// # Errors
/// If the request is invalid, too many have quotas, or the replica refuses.
pub(super) async fn set(
    replica: &Handle,
    gate: &Arc<Gate>,
    request: &Request<SetQuotaRequest>,
) -> Result<SetQuotaResponse, Failure> {
    let (holder, resource) = check(request.get_ref()).map_err(|(field, allowed)| {
        Failure::Invalid(vec![Violation::OutOfRange {
            field: field.to_owned(),
            allowed: allowed.to_owned(),
        }])
    })?;
    let limit = request.get_ref().limit;
    let work = JobOp::SetQuota { holder: holder.as_str().into(), resource, limit };
    let executor = Executor::new(replica.clone(), Arc::clone(gate));
    let Executed { sequence, duplicate, result } =
        executor.execute(Call::of(request), work.into()).await?;
    let previous_limit = match result {
        Ok(Reply::Job(JobReply::Quota(before))) => before,
        Ok(other) => unreachable!("a quota was answered with {other:?}"),
        Err(rejection) => return Err(Failure::Rejected { rejection, sequence, duplicate }),
    };
    audit::quota_set(
        request.extensions().get::<Pass>(),
        (&holder, resource),
        [previous_limit, limit],
        sequence,
    );
    Ok(SetQuotaResponse { previous_limit, sequence })
}

/// An address gets the spelling that the ports give it. The error is a field, and what is allowed there.
fn check(
    SetQuotaRequest { resource, holder, limit }: &SetQuotaRequest,
) -> Result<(String, Resource), (&'static str, &'static str)> {
    let known = Resource::ALL.into_iter().find(|it| it.has_quotas() && it.name() == resource);
    let resource = known
        .ok_or(("resource", "must be memory, disk, queues, schedules, connections or waits"))?;
    if *limit > MAX_LIMIT {
        return Err(("limit", "must be below 2^48"));
    }
    match (resource.is_of_callers(), holder.parse::<IpAddr>()) {
        (true, Ok(address)) => Ok((address.to_canonical().to_string(), resource)),
        (true, _) if check_name(holder).is_ok() => Ok((holder.clone(), resource)),
        (true, _) => {
            Err(("holder", "must be a caller's name, or the IP address of callers without one"))
        }
        (false, _) if is_prefix(holder) && holder.len() <= MAX_NAME => {
            Ok((holder.clone(), resource))
        }
        (false, _) => Err((
            "holder",
            "must be the first part of queues' names: 1 to 100 bytes, without '.', ':', '/' or '*'",
        )),
    }
}
