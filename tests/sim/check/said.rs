//! What replicas were heard to say that they hold durably. Only a replica that heard it can tell the speaker that it lost it.

use ftqueue::testing::{Chunk, Datagram, Member, ViewNumber};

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

    /// What a datagram reports of the incarnations before this one.
    pub(crate) fn before(member: Member, datagram: &Datagram) -> Self {
        let mut said = Self::default();
        for chunk in &datagram.chunks {
            let Chunk::Known { incarnations } = chunk else { continue };
            for known in incarnations.iter().filter(|known| known.member.id == member.id) {
                let (acked, promised) =
                    ((known.view, known.acked.0), (known.promised_in.0, known.promised));
                said.add(Self {
                    acked: (known.in_incarnation < member.incarnation).then_some(acked),
                    promised: (known.promised_in < member.incarnation).then_some(promised),
                });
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
