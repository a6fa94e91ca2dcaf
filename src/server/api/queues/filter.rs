//! The checks of filters, and of the requests that act on what they found.

use std::collections::{BTreeSet, HashMap};

use super::request::Check;
use super::times;
use crate::model::operation::work::filter::{Cause, Death, Filter};
use crate::model::operation::work::limits::{MAX_ERROR, MAX_HEADERS, MAX_TOUCHED};
use crate::model::operation::work::task::LONGEST_TASK;
use crate::model::operation::work::{ItemAction, Selection, StateSet};
use crate::net::proto::change_items_request::Action;
use crate::net::proto::{ChangeItemsRequest, ItemFilter, item_filter};

/// An item's last error can be a worker's with some words before it.
const LONGEST_ERROR: usize = MAX_ERROR + 100;
/// The longest text that is looked for in bodies, in bytes.
const LONGEST_PART: usize = 1_000;

impl Check {
    pub(super) fn filter(&mut self, filter: ItemFilter) -> Filter {
        let ItemFilter {
            states,
            group,
            key,
            error,
            error_pattern,
            headers,
            since_time,
            before_time,
            cause,
            source_queue,
            source_ids,
            task,
            body,
            parent,
            has_children,
        } = filter;
        Filter {
            states: self.states("filter.states", states),
            task: self.wanted_text("filter.task", task, LONGEST_TASK),
            body: self.wanted_text("filter.body", body, LONGEST_PART),
            group: self.optional_name("filter.group", group),
            key: self.optional_name("filter.key", key),
            error: self.error("filter.error", error),
            error_pattern: error_pattern
                .map(|it| self.error("filter.error_pattern", it).unwrap_or_default()),
            headers: self.headers("filter.headers", headers),
            since: self.time("filter.since_time", since_time),
            before: self.time("filter.before_time", before_time),
            parent: parent.map(|it| (self.name("filter.parent.queue", it.queue), it.id)),
            has_children,
            death: Death {
                cause: self.cause(cause),
                queue: source_queue
                    .map(|it| self.optional_name("filter.source_queue", it).unwrap_or_default()),
                ids: self.id_set("filter.source_ids", source_ids),
            },
        }
    }

    fn cause(&mut self, number: i32) -> Option<Cause> {
        match item_filter::Cause::try_from(number) {
            Ok(item_filter::Cause::Unspecified) => None,
            Ok(item_filter::Cause::Failed) => Some(Cause::Failed),
            Ok(item_filter::Cause::Expired) => Some(Cause::Expired),
            Ok(item_filter::Cause::Cancelled) => Some(Cause::Cancelled),
            Err(_) => {
                self.wrong("filter.cause", "must be a cause, such as CAUSE_FAILED");
                None
            }
        }
    }

    pub(super) fn id_set(&mut self, field: &str, ids: Vec<u64>) -> BTreeSet<u64> {
        if ids.len() > MAX_TOUCHED {
            self.wrong(
                field,
                format!("has {} numbers, but may have up to {MAX_TOUCHED}", ids.len()),
            );
        }
        ids.into_iter().take(MAX_TOUCHED).collect()
    }

    pub(super) fn change(
        &mut self,
        request: ChangeItemsRequest,
    ) -> (Box<str>, ItemAction, Selection) {
        let action = match request.action() {
            Action::Retry => ItemAction::Retry,
            Action::RetryNow => ItemAction::RetryNow,
            Action::Cancel => ItemAction::Cancel,
            Action::Remove => ItemAction::Remove,
            Action::Unspecified => {
                self.wrong("action", "must be an action, such as ACTION_RETRY");
                ItemAction::Retry
            }
        };
        let ChangeItemsRequest { queue, action: _, ids, states, before_lease, .. } = request;
        if !(1..=MAX_TOUCHED).contains(&ids.len()) {
            self.wrong(
                "ids",
                format!("has {} numbers, but may have 1 to {MAX_TOUCHED}", ids.len()),
            );
        }
        let selection = Selection { ids, states: self.states("states", states), before_lease };
        (self.name("queue", queue), action, selection)
    }

    /// A state that this release does not know must not widen a filter to all items.
    fn states(&mut self, field: &str, numbers: Vec<i32>) -> StateSet {
        let states: Option<StateSet> =
            numbers.into_iter().map(|it| Self::default().state(it)).collect();
        states.unwrap_or_else(|| {
            self.wrong(field, "must have only states, such as STATE_DEAD");
            StateSet::default()
        })
    }

    /// None if it is empty.
    pub(in crate::server::api) fn optional_name(
        &mut self,
        field: &str,
        name: String,
    ) -> Option<Box<str>> {
        (!name.is_empty()).then(|| self.name(field, name))
    }

    /// A part of an error, or its pattern. None if it is empty.
    pub(in crate::server::api) fn error(&mut self, field: &str, text: String) -> Option<Box<str>> {
        self.wanted_text(field, text, LONGEST_ERROR)
    }

    fn wanted_text(&mut self, field: &str, text: String, longest: usize) -> Option<Box<str>> {
        if text.len() > longest {
            self.wrong(field, format!("has {} bytes, but may have up to {longest}", text.len()));
        }
        (!text.is_empty()).then(|| text.into())
    }

    pub(in crate::server::api) fn headers(
        &mut self,
        field: &str,
        headers: HashMap<String, String>,
    ) -> Vec<(String, String)> {
        if headers.len() > MAX_HEADERS {
            self.wrong(
                field,
                format!("has {} headers, but may have up to {MAX_HEADERS}", headers.len()),
            );
        }
        headers.into_iter().collect()
    }

    fn time(&mut self, field: &str, time: Option<prost_types::Timestamp>) -> Option<u64> {
        let read = times::replica_time(time?);
        if read.is_none() {
            self.wrong(field, "is before 1970, or far too late");
        }
        read
    }
}
