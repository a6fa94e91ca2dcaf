//! What each path between two replicas carries: how long a datagram, and how long a run of them with offload.

use bytes::Bytes;
use ftqueue::testing::{
    ClusterKey, MAX_SLOTS, Notice, NoticeFrom, Opener, PathNotice, ReplicaId, is_notice,
    open_notice,
};

use crate::options::Options;

/// From `since` on, one direction carries only this.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) since: u64,
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// The largest datagram, in bytes.
    pub(crate) size: usize,
    /// How many datagrams of a run that is sent with offload.
    pub(crate) run: usize,
}

/// What happens to the paths of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Paths {
    pub(crate) are_probed: bool,
    /// In the order of time.
    pub(crate) changes: Vec<Change>,
}

/// The paths while a run lasts.
pub(crate) struct Carrier {
    changes: Vec<Change>,
    /// By sender and receiver: when the last datagram left with offload, its length, and its place in its run.
    runs: Vec<Vec<(u64, usize, usize)>>,
    opener: Opener,
    /// The parts of a datagram whose last part has not left yet, and what they carry.
    parts: (Vec<Bytes>, Vec<u8>),
}

impl Carrier {
    pub(crate) fn new(options: &Options, key: &ClusterKey) -> Self {
        Self {
            changes: options.paths.changes.clone(),
            runs: vec![vec![(0, 0, 0); options.replicas]; options.replicas],
            opener: Opener::new(key, ReplicaId(u8::MAX), MAX_SLOTS),
            parts: Default::default(),
        }
    }

    /// Holds parts back until their last one leaves, so that the checks can read what they carry. Returns the whole datagram, and
    /// the datagrams that carry it.
    pub(crate) fn gather(&mut self, datagram: Bytes) -> Option<(Bytes, Vec<Bytes>)> {
        let read = is_notice(&datagram).then(|| open_notice(&self.opener, &datagram));
        let Some(Ok(NoticeFrom {
            notice: Notice::Path { notice: PathNotice::Part(part), .. },
            ..
        })) = read
        else {
            return Some((datagram.clone(), vec![datagram]));
        };
        if part.index == 0 {
            // A crash can have cut the last ones short.
            self.parts = Default::default();
        }
        self.parts.0.push(datagram);
        self.parts.1.extend_from_slice(&part.bytes);
        (part.index + 1 == part.count).then(|| {
            let (parts, whole) = std::mem::take(&mut self.parts);
            (whole.into(), parts)
        })
    }

    /// Why a datagram is lost on its path, as the name of a probe. None if it is not.
    pub(crate) fn loses(
        &mut self,
        now: u64,
        (from, to): (usize, usize),
        length: usize,
        offload: bool,
    ) -> Option<&'static str> {
        let applies = |it: &&Change| (it.from, it.to) == (from, to) && it.since <= now;
        let change = self.changes.iter().rfind(applies)?;
        let run = &mut self.runs[from][to];
        if offload {
            *run = (now, length, if (run.0, run.1) == (now, length) { run.2 + 1 } else { 0 });
        }
        if length > change.size {
            Some("path_too_narrow")
        } else {
            (offload && run.2 >= change.run).then_some("offload_lost")
        }
    }
}
