//! Release 0.3.0 went through groups by their names.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::groups::Groups;
use crate::model::operation::work::limits::MAX_TOUCHED;

impl Groups {
    fn ids_by_name(&self) -> impl Iterator<Item = u64> {
        self.ids_behind(self.groups.iter().filter_map(|(_, group)| group.head()))
    }
}

impl StoredQueue {
    /// The ids of the first ready items.
    pub(in crate::core::jobs::queue) fn first_ready_by_name(&self) -> Vec<u64> {
        let of_options = self.work().and_then(|work| work.indexes.of_options.as_deref());
        let grouped = of_options.into_iter().flat_map(|it| it.groups.ids_by_name());
        self.ready().ids().map(|(_, id)| id).chain(grouped).take(MAX_TOUCHED).collect()
    }
}
