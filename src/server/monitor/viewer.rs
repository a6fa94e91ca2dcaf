//! What a caller may see.

use std::sync::Arc;

use crate::core::jobs::queue::{Pattern, QueueFacts, Queues};
use crate::model::operation::Name;
use crate::net::proto::{CallerInfo, QueueRights};
use crate::server::callers::{Caller, Right};

/// Who looks. None without a callers file: then everything is allowed.
#[derive(Clone)]
pub(crate) struct Viewer(pub Option<Arc<Caller>>);

impl Viewer {
    /// The caller, unless it has the right on all queues.
    pub(crate) fn limited(&self, right: Right) -> Option<&Caller> {
        self.0.as_deref().filter(|caller| !caller.has_on_all(right))
    }

    /// Its name, if it has one.
    pub(crate) fn name(&self) -> Option<&str> {
        self.0.as_deref().and_then(Caller::own_name)
    }

    pub(crate) fn has(&self, right: Right, queue: &Name) -> bool {
        self.limited(right).is_none_or(|caller| caller.has(right, &queue.to_string()))
    }

    /// Whether it may know of all queues.
    pub(super) fn sees_all(&self) -> bool {
        self.limited(Right::Any).is_none()
    }

    /// Whether it may see the figures of all queues.
    pub(crate) fn monitors_all(&self) -> bool {
        self.limited(Right::Figures).is_none()
    }

    /// Up to `most` of the queues that it may know of, by name, and whether more follow.
    pub(super) fn page(
        &self,
        queues: &Queues,
        prefix: &str,
        after: Option<&str>,
        most: u32,
    ) -> (Vec<QueueFacts>, bool) {
        let patterns = match self.limited(Right::Any) {
            Some(caller) => caller.patterns(Right::Any).collect(),
            None => vec![Pattern::Prefix("")],
        };
        queues.facts_among(patterns, prefix, after, most)
    }

    pub(super) fn rights_on(&self, queue: &Name) -> QueueRights {
        let [push, read, manage, signal] = [Right::Push, Right::Read, Right::Manage, Right::Signal]
            .map(|right| self.has(right, queue));
        QueueRights { push, read, manage, signal }
    }

    pub(super) fn info(&self) -> CallerInfo {
        CallerInfo {
            name: self.0.as_deref().map(Caller::name).unwrap_or_default().to_owned(),
            admin: self.limited(Right::Admin).is_none(),
            push: self.0.as_deref().is_none_or(|caller| caller.has_on_some(Right::Push)),
        }
    }
}
