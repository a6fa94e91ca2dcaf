//! A replica reads its snapshot and its log when it starts.

use bytes::Bytes;

use super::snapshot::Snapshot;
use crate::core::jobs::service::{ServiceState, Stored};
use crate::core::messages::entry::{LooseBodies, Record, Replay};
use crate::core::replica::Replica;
use crate::model::codec::Malformed;
use crate::model::types::Stub;

/// Replays what storage holds into a replica, when its incarnation begins.
pub struct Recovery<'a> {
    replica: &'a mut Replica,
    snapshot: Option<Snapshot>,
}

impl<'a> Recovery<'a> {
    /// For a replica that has just been made, and whose files have these bodies.
    pub fn new(replica: &'a mut Replica, stored: Stored) -> Self {
        replica.body_store.stored = stored;
        Self { replica, snapshot: None }
    }

    /// Storage has no more.
    pub fn finish(self) {
        self.replica.service.state_mut().find_missing(&self.replica.body_store.stored);
        self.replica.note_difference();
    }

    fn state(&self) -> &ServiceState {
        self.snapshot.as_ref().map_or_else(|| self.replica.service.state(), Snapshot::state)
    }

    fn snapshot(&mut self) -> &mut Snapshot {
        let Replica { config, body_store, .. } = &*self.replica;
        let empty =
            || Snapshot::new(config.limits, config.planted).beside(body_store.stored.clone());
        self.snapshot.get_or_insert_with(empty)
    }
}

impl Replay for Recovery<'_> {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.snapshot().part(part)
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.snapshot().parts_end()?;
        if let Some(snapshot) = self.snapshot.take() {
            self.replica.begin_with(snapshot);
            self.replica.note_peak();
        }
        Ok(())
    }

    fn record(&mut self, record: Record) {
        self.replica.replay(record);
    }
}

impl LooseBodies for Recovery<'_> {
    fn loose_bytes(&self) -> u64 {
        self.state().bodies().loose_bytes()
    }

    fn oldest_loose(&self, bytes: u64) -> Vec<(Stub, Bytes)> {
        self.state().bodies().oldest_loose(u64::MAX, bytes)
    }

    fn drop_loose(&mut self, stub: Stub) {
        match &mut self.snapshot {
            Some(snapshot) => snapshot.drop_loose(stub),
            None => self.replica.service.state_mut().bodies_mut().drop_loose(stub),
        }
    }
}
