//! Copies of a replica's storage: serving them, and taking them over.

use bytes::Bytes;
use ftqueue::testing::{
    Copied, CopyPosition, Event, Piece, ReadRequest, ReplicaId, Snapshot, keep_piece, read_copy,
    read_piece,
};

use super::{Happening, World};
use crate::options::{MILLISECOND, SECOND};

/// The pause after a copy found no space.
const PAUSE_IF_FAILED: u64 = SECOND;

impl World {
    /// A replica reads its disk for another one, a little later.
    pub(super) fn serve(&mut self, index: usize, to: ReplicaId, request: ReadRequest) {
        if self.nodes[index].hangs {
            return self.probes.hit("lent_nothing");
        }
        let (at, most) = request.span();
        let read = read_piece(&self.nodes[index].disk, at.snapshot, (at.segment, at.offset), most);
        let Ok(Piece { snapshot, segment, offset, length: file, last_segment, bytes }) = read
        else {
            // A newer snapshot removed the file.
            return self.probes.hit("lent_nothing");
        };
        let at = CopyPosition { snapshot, segment, offset };
        let pieces = request.answer(at, (file, last_segment), bytes.into());
        let (incarnation, event) =
            (self.nodes[index].incarnation.0, Event::CopyRead { to, pieces });
        let later = self.now + self.random.below(MILLISECOND);
        self.schedule(later, Happening::Read { node: index, incarnation, event });
    }

    /// A replica adds bytes to the files of a copy.
    pub(super) fn keep_copied(&mut self, index: usize, at: CopyPosition, bytes: &Bytes) {
        let node = &mut self.nodes[index];
        node.inbox.push(Event::CopyKept(bytes.len()));
        node.has_copied_files = true;
        // Each copy begins with the snapshot, or with the first segment if there is none.
        node.copy_has_failed &= at.offset > 0 || at.segment > 1;
        let mut folder = node.disk.copied();
        if !node.copy_has_failed
            && keep_piece(&mut folder, at.snapshot, (at.segment, at.offset), bytes).is_err()
        {
            node.copy_has_failed = true;
            folder.clear();
            self.probes.hit("copy_not_kept");
            let (incarnation, event) = (node.incarnation.0, Event::CopyUnreadable);
            self.schedule(
                self.now + PAUSE_IF_FAILED,
                Happening::Read { node: index, incarnation, event },
            );
        }
    }

    /// The files of a copy go once none is in progress.
    pub(super) fn discard_copied(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if node.has_copied_files && node.replica.as_ref().is_some_and(|it| !it.is_copying()) {
            node.has_copied_files = false;
            node.disk.copied().clear();
        }
    }

    /// A replica reads what it copied, a little later.
    pub(super) fn read_copy(&mut self, index: usize, copied: &Copied) {
        let node = &self.nodes[index];
        let state = self.empty_state()().beside(node.store.stored());
        let mut state = state.keeping(self.options.keeping.copied_loose);
        let (incarnation, mut folder) = (node.incarnation.0, node.disk.copied());
        let later = self.now + self.random.below(50 * MILLISECOND);
        let read = read_copy(&mut folder, copied.snapshot, &copied.segments, &mut state);
        folder.clear();
        let happening = match read {
            Ok(()) if !node.copy_has_failed => {
                state.find_missing();
                Happening::TakeOver { node: index, incarnation, state: Box::new(state) }
            }
            _ => {
                self.probes.hit("copy_unreadable");
                Happening::Read { node: index, incarnation, event: Event::CopyUnreadable }
            }
        };
        self.schedule(later, happening);
    }

    /// The copy replaces a replica's log.
    pub(super) fn take_over(&mut self, index: usize, incarnation: u64, state: Snapshot) {
        let node = &mut self.nodes[index];
        let local = node.local(self.now);
        let Some(replica) = node.replica.as_mut().filter(|_| node.incarnation.0 == incarnation)
        else {
            return;
        };
        let mut effects = Vec::new();
        let loose: Vec<_> =
            replica.service().queues().bodies().all_loose().map(|(stub, _)| stub).collect();
        replica.take_over(local, state, &mut effects);
        let missing = replica.service().queues().bodies().missing();
        let dropped = loose.iter().find(|stub| missing.get(&stub.number) == Some(stub));
        assert_eq!(dropped, None, "r{index} misses a body that it had before its copy");
        node.pieces_taken_over = replica.counters().copy_pieces_taken;
        if !replica.service().queues().bodies().missing().is_empty() {
            self.probes.hit("copy_without_all_bodies");
        }
        self.carry_out_all(index, &mut effects);
        self.check_delivered(index);
        self.wake_soon(index);
    }
}
