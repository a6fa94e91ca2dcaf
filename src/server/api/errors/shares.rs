//! The errors of callers and prefixes that hold their share or their quota. They have the reasons that older clients know.

use bytesize::ByteSize;
use tonic::Code;

use super::{Row, outcome};
use crate::model::operation::Resource;
use crate::server::api::shares::Crowded;

pub(super) fn crowded(Crowded { resource, what, caller, held, limit, is_quota }: Crowded) -> Row {
    let mut metadata = vec![
        outcome(false),
        ("limit", limit.to_string()),
        ("resource", resource.to_owned()),
        ("caller", caller.to_string()),
        ("held", held.to_string()),
    ];
    metadata.extend(is_quota.then(|| ("quota", resource.to_owned())));
    let message = match is_quota {
        true => format!(
            "caller {caller} has {held} {what} at this replica, and its quota is {limit}: use fewer, or have an admin raise it with 'ftqueue quota'"
        ),
        false => format!(
            "this replica has room for {limit} {what}, and caller {caller} has {held}, which is its share now: try again, or try another replica. \
             'ftqueue usage' shows who has the most"
        ),
    };
    Row { code: Code::ResourceExhausted, reason: "OVERLOADED", message, metadata }
}

pub(super) fn over_quota(
    resource: Resource,
    limit: u64,
    metadata: &mut Vec<(&'static str, String)>,
) -> (Code, &'static str, String) {
    let name = resource.name();
    let (reason, key, quota, cure) = match resource {
        Resource::Queues => ("QUEUES_FULL", "limit", format!("{limit} {name}"), "delete some"),
        Resource::Schedules => {
            ("SCHEDULES_FULL", "limit", format!("{limit} {name}"), "delete some")
        }
        _ => (
            "QUEUE_AT_LIMIT",
            "limit_bytes",
            format!("{} of {name}", ByteSize(limit)),
            "add workers, remove jobs",
        ),
    };
    metadata.extend([("quota", name.to_owned()), (key, limit.to_string())]);
    let message = format!(
        "the quota of {quota} would be exceeded: {cure}, or have an admin raise it with 'ftqueue quota'"
    );
    (Code::ResourceExhausted, reason, message)
}
