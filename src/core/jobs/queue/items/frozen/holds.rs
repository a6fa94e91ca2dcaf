//! The index of the waits that release 0.6.0 has for failure handlers. Those that have begun go on after the upgrade.

use crate::core::jobs::packed::Table;
use crate::core::jobs::queue::digest::listed_as;
use crate::core::jobs::queue::items::indexes::shift_entry;
use crate::core::jobs::queue::items::item_record::ItemRecord;

/// All of a record that [`Holds`] depends on.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(in crate::core::jobs::queue) struct Holding {
    /// For a handler that holds up a key: what that key is [`listed_as`].
    key: Option<u64>,
    pub(in crate::core::jobs::queue) is_behind_handler: bool,
}

impl Holding {
    #[inline]
    pub(in crate::core::jobs::queue) fn of_frozen(record: &ItemRecord) -> Self {
        let key = record.held_key().map(|key| listed_as(key, 0));
        Self { key, is_behind_handler: record.behind_handler().is_some() }
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Holds {
    /// The failure handlers that hold up a key, by that. Their own ids are inverted, so that the newest comes first.
    pub(super) key_handlers: Table<(u64, u64)>,
    /// How many retried jobs wait for a handler.
    pub(in crate::core::jobs::queue) behind_handlers: u64,
}

impl Holds {
    pub(in crate::core::jobs::queue) fn shift_frozen(
        &mut self,
        id: u64,
        both @ [before, after]: [Holding; 2],
    ) {
        shift_entry(&mut self.key_handlers, both.map(|it| Some((it.key?, !id))), &());
        self.behind_handlers += u64::from(after.is_behind_handler);
        self.behind_handlers -= u64::from(before.is_behind_handler);
    }
}
