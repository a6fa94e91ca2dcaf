//! What only some records have: the options of their items, read once, the names of their workers, their past and their flow.

use std::sync::Arc;

use super::ready_list::Rank;
use super::scopes::{Key, Scope};
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::codec::Writer;
use crate::model::operation::work::{Content, Flow, ItemOptions, Past};

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Details {
    pub(in crate::core::jobs::queue) worker: Option<Arc<str>>,
    /// Never the default.
    pub(in crate::core::jobs::queue) past: Option<Box<Past>>,
    /// Likewise.
    pub(in crate::core::jobs::queue) flow: Option<Box<Flow>>,
    /// Without options, the fields below have their defaults.
    pub(in crate::core::jobs::queue) has_options: bool,
    pub(in crate::core::jobs::queue) group: Option<Arc<str>>,
    pub(in crate::core::jobs::queue) key: Option<Arc<str>>,
    pub(in crate::core::jobs::queue) scope: Scope,
    pub(in crate::core::jobs::queue) rank: Rank,
    /// Whether it replaces, and can be replaced by, another item with its key.
    pub(in crate::core::jobs::queue) replaces: bool,
    /// Whether it has a key, and says for how long that is kept.
    pub(in crate::core::jobs::queue) keeps_key: bool,
    /// Whether it was pushed with a time to live.
    pub(in crate::core::jobs::queue) has_ttl: bool,
    /// Whether it has a `max_age` of its own instead.
    pub(in crate::core::jobs::queue) has_max_age: bool,
    /// In milliseconds since 1970. A retry of a dead item clears it.
    pub(in crate::core::jobs::queue) expires: Option<u64>,
    /// Whether the calendar has reached that time. The state does not keep the calendar.
    pub(in crate::core::jobs::queue) has_expired: bool,
    /// Whether it is outdated: it has died, and a later job with its key has ended since.
    pub(in crate::core::jobs::queue) is_superseded: bool,
}

impl Details {
    /// Those of a new item, and when it is due. None if it has no options, or only `on_failure`, which needs no index.
    pub(in crate::core::jobs::queue) fn of(content: &Content) -> Option<(Self, Option<u64>)> {
        if content.is_plain() {
            return None;
        }
        let (options, push_time) = (content.options(), content.push_time());
        if options.on_failure.is_some()
            && options == (ItemOptions { on_failure: Some(true), ..ItemOptions::default() })
        {
            return None;
        }
        let keeps_key = options.key.is_some() && options.keep_key.or(options.key_window).is_some();
        let (due, expires) = (options.due(push_time), options.expiry(push_time));
        let rank = Rank::try_from(-options.priority.unwrap_or(0)).unwrap_or(0);
        let has_max_age = options.removal(push_time).is_some();
        let scope = Scope::of(options.key_scope.as_deref().filter(|_| options.key.is_some()));
        let (group, key, has_ttl) = (options.group, options.key, expires.is_some());
        let replaces = options.replace.is_some();
        Some((
            Self {
                has_options: true,
                group,
                key,
                scope,
                rank,
                replaces,
                keeps_key,
                has_ttl,
                has_max_age,
                expires,
                ..Self::default()
            },
            due,
        ))
    }

    pub(in crate::core::jobs::queue) fn scoped_key(&self) -> Option<Key> {
        Some(Key { name: self.key.clone()?, scope: self.scope })
    }

    /// What the options add to the size of an item, from its push on.
    pub(in crate::core::jobs::queue) fn options_size(&self) -> Size {
        if !self.has_options {
            return Size::default();
        }
        let (key, has_end) = (self.key.as_deref(), self.has_ttl || self.has_max_age);
        let scoped = key.filter(|_| self.scope != Scope::NONE);
        Size::of_options(self.group.as_deref(), key, has_end)
            + scoped.map(Size::of_scope).unwrap_or_default()
    }

    /// Adds what the item's content does not have.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        digest.add_bytes(self.worker.as_deref().unwrap_or_default().as_bytes());
        let flags = [self.is_superseded, self.expires.is_some(), self.has_expired];
        digest.add(flags.into_iter().fold(0, |bits, flag| bits << 1 | u64::from(flag)));
        if let Some(past) = &self.past {
            let mut bytes = Vec::new();
            past.encode(&mut Writer::new(&mut bytes));
            digest.add_bytes(&bytes);
        }
        if let Some(flow) = &self.flow {
            let mut bytes = Vec::new();
            flow.encode(&mut Writer::new(&mut bytes));
            digest.add_bytes(&bytes);
        }
    }
}
