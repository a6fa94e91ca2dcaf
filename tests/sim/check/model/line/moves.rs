//! What an item takes along to another queue.

use ftqueue::testing::work::{Past, Source, State};

use super::{Known, Line};

impl Line {
    /// What this item is in a dead queue, with this lease number. None if it has to stay.
    pub(crate) fn dead_letter(&self, id: u64, lease: u64) -> Option<Known> {
        let item = self.items.get(&id).filter(|it| !it.is_integer && !it.has_expired)?;
        let here = Source { queue: self.name.to_string().into(), id, attempts: 0 };
        let mut source = item.past.source.clone().unwrap_or(here);
        source.attempts += item.attempts;
        Some(Known {
            lease,
            error: item.error.clone(),
            ended: item.ended,
            worker: item.worker.clone(),
            past: Past { source: Some(source), ..item.past.clone() },
            ..item.anew()
        })
    }

    /// What this item is after a move at this time. None if it has to stay.
    pub(crate) fn moved(&self, id: u64, move_time: u64) -> Option<Known> {
        let item = self.items.get(&id).filter(|it| !it.is_integer && it.state == State::Ready)?;
        Some(Known { past: Past { move_time, ..Past::default() }, ..item.anew() })
    }
}

impl Known {
    pub(crate) fn has_source(&self) -> bool {
        self.past.source.is_some()
    }

    /// The same content, which neither waits nor expires.
    fn anew(&self) -> Self {
        Self { due: None, expires: None, ..Self::new(self.content.clone(), self.bytes) }
    }
}
