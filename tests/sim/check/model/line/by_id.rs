//! Reports that name an item by its id.

use ftqueue::testing::work::{Report, State};

use super::Line;

impl Line {
    /// False if the item is lost.
    pub(crate) fn report_on(&mut self, id: u64, report: &Report, clock: u64) -> bool {
        // A hand-out that was given back as untried never happened.
        let item = self.items.get(&id).filter(|it| it.attempts > 0 && it.state != State::Dead);
        let item = item.filter(|it| !it.awaits_children);
        let Some((runs, state)) = item.map(|it| (it.runs(), it.state)) else { return false };
        let keeps_keys = self.settings.keep_keys > 0 || self.settings.key_window > 0;
        let stands_in = !runs && !keeps_keys && self.items[&id].key.is_some();
        let counts = match report {
            Report::Ack | Report::Renew(_) if stands_in => false,
            Report::Ack => self.ack(id, clock),
            Report::Renew(seconds) => state != State::Delayed && self.renew(id, *seconds, clock),
            Report::Release(..) if !runs => return true,
            Report::Release(as_what, error) => {
                self.release(id, *as_what, error, clock);
                true
            }
        };
        if counts {
            self.used_at = clock;
        }
        counts
    }
}
