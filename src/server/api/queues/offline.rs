//! The API's checks and answers without a replica. So `export` and `import` treat a file exactly as a cluster would.

use super::request::Check;
use super::{response, scopes, times};
use crate::model::operation::work::Item;
use crate::model::operation::work::filter::Filter;
use crate::net::proto;
use crate::server::api::request::Violation;

/// A filter as the state machine takes it.
///
/// # Errors
/// Says why a replica would refuse it.
pub(crate) fn filter(filter: proto::ItemFilter) -> Result<Filter, String> {
    let mut check = Check::default();
    let filter = check.filter(filter);
    finish(check).map(|()| filter)
}

/// Checks an item for a push.
///
/// # Errors
/// Says why a replica would refuse it.
pub(crate) fn check_item(item: &proto::NewItem) -> Result<(), String> {
    let mut check = Check::default();
    check.item(item, times::now(), None, str::to_owned);
    finish(check)
}

/// The scope that a replica gives to an item's key. Empty if it has none.
pub(crate) fn scope_of(item: &proto::NewItem, topic: Option<&str>) -> String {
    let implied = scopes::implied(item, topic.map(Into::into).as_ref());
    implied.as_deref().unwrap_or(&item.key_scope).to_owned()
}

/// An item as callers get it.
pub(crate) fn item(item: Item) -> proto::Item {
    response::listed(item, false)
}

fn finish(check: Check) -> Result<(), String> {
    check.finish().map_err(|violations| match violations.first() {
        Some(Violation::OutOfRange { field, allowed }) => format!("{field} {allowed}"),
        _ => unreachable!("only the name of a request and the id of a queue have other violations"),
    })
}
