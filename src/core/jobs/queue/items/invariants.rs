//! What holds in one queue between two operations. Only tests and the simulator call this.
//!
//! The items are the truth, and all else follows from them. So each part is built again from the items alone, and checks
//! itself against that copy.

use super::StoredQueue;
use super::flows::{Fate, Flows, Standing};
use super::indexes::{Indexes, Position};
use super::item_record::{ItemRecord, ItemState};
use super::ready_list::ReadyList;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::State;

impl StoredQueue {
    /// Panics with the invariant that does not hold. It reads every item.
    pub(in crate::core::jobs::queue) fn check_invariants(&self) {
        let given_out = 1..self.ready.next_id();
        let mut line = ReadyList::new(given_out.end, 0);
        line.tasks = self.ready.tasks.without_jobs();

        let (mut count, mut size, mut last) = (0, Size::default(), 0);
        for (id, value) in self.ready.plain_runs().after(0) {
            assert!(last < id && given_out.contains(&id), "ids in runs rise, and were given out");
            assert!(self.record(id).is_none(), "an item has a record or is in a run, never both");
            line.tasks.shift(id, &value, [None, Some(State::Ready)]);
            (count, size, last) = (count + 1, size + value.size(), id);
        }
        assert_eq!(self.ready.plain_runs().len(), count, "the runs count their items");
        assert_eq!(self.size, size, "a queue counts the size of its runs");

        if let Some(work) = self.work() {
            let (mut indexes, mut flows) = (Indexes::default(), Flows::default());
            let (mut size, mut dead_payload) = (Size::default(), 0);
            for (id, record) in work.records.iter() {
                assert!(given_out.contains(&id), "a record's id was given out");
                record.check_invariants();
                let positions = [None, Some(Position::of(&record))];
                let has_place = indexes.shift(&mut line, (id, &record), positions);
                assert!(has_place, "no two ready items have the same place");
                flows.shift(id, [None, Standing::of(&record)], Fate::Removed);
                line.tasks.shift(id, &record.value, [None, Some(record.state())]);
                (count, size) = (count + 1, size + record.size());
                dead_payload += record.dead_payload();
            }
            assert_eq!(work.size_of_records(), size, "a queue counts the size of its records");
            assert_eq!(work.dead_payload, dead_payload, "a queue counts the payload of its dead");
            work.indexes.check_against(&indexes);
            let none = Flows::default();
            work.flows.as_deref().unwrap_or(&none).check_against(flows);
        }
        self.ready.check_against(&line);
        assert_eq!(self.counts().iter().sum::<u64>(), count, "each item counts in one state");
    }
}

impl ItemRecord {
    fn check_invariants(&self) {
        let life = self.life();
        let has_ended = life.is_unsettled || life.leaves.is_some() || life.retry.is_some();
        assert!(self.is_dead() || !has_ended, "only a dead job is unsettled, leaves or returns");
        assert!(
            !life.is_blocked || self.is_dead() || self.state == ItemState::Waiting,
            "a blocked job waits"
        );
        match self.state {
            ItemState::Ready { claimed } => {
                assert!(!self.must_wait(), "a ready job waits for no child and no signal");
                assert!(!claimed || self.lease > 0, "a claimed item was handed out");
            }
            ItemState::Leased { .. } => assert!(self.lease > 0, "a leased item has a lease"),
            ItemState::Waiting => {
                assert!(self.must_wait() || life.is_blocked, "a waiting job has a cause")
            }
            ItemState::NotDue { .. } => assert!(self.has_options(), "a due time is an option"),
            ItemState::Dead { stop: Some(_), .. } => {
                assert!(self.lease > 0, "a stopping job was handed out")
            }
            ItemState::Delayed { .. } | ItemState::Dead { .. } => {}
        }
    }
}
