//! The scope of a key. Two items share a key unless they have different scopes.

use std::sync::Arc;

use twox_hash::XxHash3_64;

use crate::core::jobs::packed::{Buffer, Pack};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::By;

/// The hash of a key's scope. A table has no space for a second name. Callers gain nothing from a collision, because they can also
/// push without a scope.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(in crate::core::jobs::queue) struct Scope(pub(super) u64);

impl Scope {
    pub(in crate::core::jobs::queue) const NONE: Self = Self(0);
    /// In the index, each item that has a scope also stands under this one.
    pub(super) const ANY: Self = Self(1);
    /// The lowest that a name can have.
    pub(super) const FIRST: Self = Self(2);

    pub(in crate::core::jobs::queue) fn of(name: Option<&str>) -> Self {
        name.map_or(Self::NONE, |name| Self(XxHash3_64::oneshot(name.as_bytes()).max(2)))
    }

    /// The next one in the index.
    pub(super) fn next(self) -> Option<Self> {
        self.0.checked_add(1).map(Self)
    }

    /// Whether two items with these scopes share their key.
    pub(in crate::core::jobs::queue) fn meets(self, other: Self) -> bool {
        self == other || self == Self::NONE || other == Self::NONE
    }

    /// For snapshots.
    pub(in crate::core::jobs::queue) fn number(self) -> u64 {
        self.0
    }

    /// The inverse of [`Self::number`].
    pub(in crate::core::jobs::queue) fn restored(number: u64) -> Option<Self> {
        Some(Self(number)).filter(|it| *it != Self::ANY)
    }
}

/// A key with its scope.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) struct Key {
    pub(in crate::core::jobs::queue) name: Arc<str>,
    pub(in crate::core::jobs::queue) scope: Scope,
}

impl Key {
    pub(in crate::core::jobs::queue) fn new(name: &str, scope: Option<&str>) -> Self {
        Self { name: name.into(), scope: Scope::of(scope) }
    }

    /// Whether items with these two share their key.
    pub(in crate::core::jobs::queue) fn meets(&self, other: &Self) -> bool {
        self.name == other.name && self.scope.meets(other.scope)
    }

    /// What it counts for while it is kept, with or without its job's id.
    pub(in crate::core::jobs::queue) fn kept_size(&self, has_id: bool) -> Size {
        Size::of_kept_key(&self.name, self.scope != Scope::NONE, has_id)
    }

    /// None for an id. With topics, it meets all scopes.
    pub(in crate::core::jobs::queue) fn of(by: &By) -> Option<Self> {
        let has_topics = matches!(by, By::Heard { .. });
        by.key().map(|(name, scope)| Self::new(name, scope.filter(|_| !has_topics)))
    }
}

impl Pack for Scope {
    fn pack(&self, buffer: &mut Buffer) {
        self.0.pack(buffer);
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        Self(Pack::unpack(bytes))
    }
}

impl Pack for Key {
    fn pack(&self, buffer: &mut Buffer) {
        self.name.pack(buffer);
        self.scope.pack(buffer);
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        Self { name: Pack::unpack(bytes), scope: Pack::unpack(bytes) }
    }
}
