//! Where the exported jobs of the last imports came from. So another input with the same jobs does not double them unasked.

use serde::{Deserialize, Serialize};

/// How many spans are kept. The checkpoint must fit beside the longest job.
const MOST: usize = 8;

/// What an export says about where a job was.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Origin {
    /// The hash of its queue's name.
    pub(super) queue: u64,
    pub(super) id: u64,
    /// In milliseconds since 1970. It tells queues of one name apart.
    pub(super) pushed: Option<u64>,
}

/// What one import took from one queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Span {
    queue: u64,
    /// The lowest and the highest of each.
    ids: [u64; 2],
    pushed: [u64; 2],
    /// Whether it is of the last input.
    is_own: bool,
}

impl From<Origin> for Span {
    fn from(Origin { queue, id, pushed }: Origin) -> Self {
        Self {
            queue,
            ids: [id; 2],
            pushed: pushed.map_or([0, u64::MAX], |it| [it; 2]),
            is_own: true,
        }
    }
}

/// The spans, newest first.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(super) struct Origins([Option<Span>; MOST]);

impl Origins {
    /// Another input begins.
    pub(super) fn close(&mut self) {
        self.0.iter_mut().flatten().for_each(|span| span.is_own = false);
    }

    pub(super) fn with(mut self, origin: Origin) -> Self {
        let join = |one: [u64; 2], other: [u64; 2]| [one[0].min(other[0]), one[1].max(other[1])];
        let new = Span::from(origin);
        if let Some(own) = self.0.iter_mut().flatten().find(|it| it.is_own && it.queue == new.queue)
        {
            (own.ids, own.pushed) = (join(own.ids, new.ids), join(own.pushed, new.pushed));
        } else {
            self.0.rotate_right(1);
            self.0[0] = Some(new);
        }
        self
    }

    /// The lowest and the highest id of an earlier input that can have had this job.
    pub(super) fn overlap(&self, origin: Origin) -> Option<[u64; 2]> {
        let meet = |one: [u64; 2], other: [u64; 2]| one[0] <= other[1] && other[0] <= one[1];
        let new = Span::from(origin);
        let mut earlier = self.0.iter().flatten().filter(|it| !it.is_own && it.queue == new.queue);
        earlier.find(|it| meet(it.ids, new.ids) && meet(it.pushed, new.pushed)).map(|it| it.ids)
    }
}
