//! The quotas that admins have set.

use std::sync::Arc;

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::tree::Tree;
use crate::model::operation::Resource;
use crate::model::operation::work::limits::MAX_QUOTAS;

/// By the name of a prefix or a caller, in the order of [`Resource::ALL`]. 0 is no quota.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Quotas(Tree<Arc<str>, [u64; Resource::ALL.len()]>);

impl Quotas {
    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::core::jobs::queue) fn of(&self, holder: &str, resource: Resource) -> Option<u64> {
        self.0.get(holder)?.get(resource as usize).copied().filter(|limit| *limit > 0)
    }

    pub(in crate::core::jobs::queue) fn iter(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, Resource, u64)> {
        self.0.iter().flat_map(|(holder, limits)| {
            let set = Resource::ALL.into_iter().zip(*limits).filter(|(_, limit)| *limit > 0);
            set.map(move |(resource, limit)| (holder, resource, limit))
        })
    }

    /// Gives the quota before, or 0. None if too many holders would have quotas.
    pub(in crate::core::jobs::queue) fn set(
        &mut self,
        holder: &str,
        resource: Resource,
        limit: u64,
    ) -> Option<u64> {
        let mut limits = self.0.get(holder).copied().unwrap_or_default();
        let before = std::mem::replace(limits.get_mut(resource as usize)?, limit);
        if limits.iter().all(|limit| *limit == 0) {
            self.0.remove(holder);
        } else if self.0.len() < MAX_QUOTAS || self.0.contains_key(holder) {
            self.0.insert(holder.into(), limits);
        } else {
            return None;
        }
        Some(before)
    }

    /// Adds nothing if there are none.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for (holder, resource, limit) in self.iter() {
            digest.add_bytes(holder.as_bytes());
            [resource as u64, limit].into_iter().for_each(|word| digest.add(word));
        }
    }
}
