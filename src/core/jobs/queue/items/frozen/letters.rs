//! A new version removed the dead letters of earlier ones. So those have a further entry among the keys of their queue.

use std::sync::Arc;

use twox_hash::XxHash3_64;

use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::{CLASSES, Class, Keys};
use crate::core::jobs::queue::items::scopes::Scope;

/// In place of a class.
const LETTER: u8 = CLASSES;

/// The entry fits into what a letter pays for its move, because it leaves out the key's text.
fn letter_prefix(source: &str, key: &str) -> (Arc<str>, Class) {
    (Arc::default(), Class(LETTER, Scope::of_letters(source, key)))
}

impl Scope {
    /// Where the debounced dead letters of one source and key stand. A collision only costs a look, so half a hash is enough.
    fn of_letters(source: &str, key: &str) -> Self {
        let seed = XxHash3_64::oneshot(source.as_bytes());
        Self((XxHash3_64::oneshot_with_seed(seed, key.as_bytes()) >> 32).max(2))
    }
}

impl Keys {
    /// A job comes or goes. A debounced dead letter also stands under its source, or the letters of other queues would hide it.
    pub(in crate::core::jobs::queue) fn shift_letter_frozen(
        &mut self,
        (id, record): (u64, &ItemRecord),
        is_here: [bool; 2],
    ) {
        if let Some((source, key)) = record.source().zip(record.key()).filter(|_| record.replaces())
        {
            let entry = || (letter_prefix(&source.queue, key), id);
            self.items.shift(&is_here.map(|it| it.then(entry)), &());
        }
    }

    /// The ids of those, the newest first. Some can have another source or key.
    pub(in crate::core::jobs::queue) fn letters(
        &self,
        source: &str,
        key: &str,
    ) -> impl Iterator<Item = u64> + use<'_> {
        let prefix = letter_prefix(source, key);
        let below = move |end: &u64| self.items.last_under(&prefix, end).map(|(id, ())| id);
        std::iter::successors(below(&u64::MAX), below)
    }
}
