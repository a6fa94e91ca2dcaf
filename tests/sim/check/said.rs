//! What replicas were heard to say that they hold durably. Only a replica that heard it can tell the speaker that it lost it.

use ftqueue::testing::{Chunk, Datagram, ViewNumber};

/// What one replica said.
#[derive(Clone, Copy, Default)]
pub(crate) struct Said {
    /// The highest view that it was in, and how far it acked in that.
    acked: Option<(ViewNumber, u64)>,
    /// The highest view that it promised or proposed, in the last incarnation that did so.
    promised: Option<(u64, ViewNumber)>,
}

impl Said {
    /// What a datagram says.
    pub(crate) fn in_datagram(datagram: &Datagram) -> Self {
        let (view, incarnation) = (datagram.header.view, datagram.header.incarnation.0);
        let mut said = Self::default();
        if view != ViewNumber::NONE {
            said.acked = Some((view, 0));
        }
        for chunk in &datagram.chunks {
            match chunk {
                Chunk::Ack { through, .. } => said.acked = said.acked.max(Some((view, through.0))),
                Chunk::Prepare { number } | Chunk::Promise { number, .. } => {
                    said.promised = said.promised.max(Some((incarnation, *number)));
                }
                _ => {}
            }
        }
        said
    }

    /// Adds what it has said since.
    pub(crate) fn add(&mut self, other: Self) {
        self.acked = self.acked.max(other.acked);
        self.promised = self.promised.max(other.promised);
    }

    /// Whether a replica with this promise, and a log that ends with this view and number, lacks what it said it had.
    pub(crate) fn is_more_than(&self, promised: ViewNumber, end: (ViewNumber, u64)) -> bool {
        let lacks_promise = self.promised.is_some_and(|(_, said)| promised < said);
        let lacks_acked = self.acked.is_some_and(|(view, through)| {
            promised < view || promised == view && through > 0 && end < (view, through)
        });
        lacks_promise || lacks_acked
    }
}
