//! A replica's status: outside of any view, changing to one, installing one, or a member of one.

use std::time::Duration;

use super::catch_up::learner::{Fetch, Learner};
use super::ring::state::Ring;
use super::view::{NewView, View};
use super::views::proposal::Proposal;
use crate::core::config::Config;
use crate::model::types::{Incarnation, Instant, ReplicaSet, ViewNumber};

/// A replica's status.
#[derive(Debug)]
pub(super) enum Status {
    /// In no view: it multicasts, numbers and acks nothing, and learns what others deliver.
    Outside(Learner),
    /// It promised a view and waits for it. It numbers, appends, acks and delivers nothing of earlier views.
    Changing(Change),
    /// It was told the view and fetches what it lacks of the chosen log.
    Installing(Install),
    /// A member of a view.
    Member(Box<Ring>),
}

/// A view that was promised.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) number: ViewNumber,
    /// The proposer's incarnation, if that is another replica. Its next incarnation knows nothing of the proposal.
    pub(super) proposer_incarnation: Option<Incarnation>,
    /// The write that makes the promise durable.
    pub(super) write: u64,
    /// Whether that write is durable.
    pub(super) durable: bool,
    /// The proposal, if it is this replica's own.
    pub(super) proposal: Option<Proposal>,
    /// When a member of that view was first heard. NEWVIEW is then in flight.
    pub(super) formed_at: Option<Instant>,
}

impl Change {
    /// How long the change can take before it is abandoned. The others must sync their promises too, each perhaps after a
    /// sync that was in progress, and only after the proposer. While its own disk hangs, this replica can promise nothing else.
    pub(super) fn timeout(&self, config: &Config, promise_time: Duration) -> Duration {
        let syncs = if self.proposal.is_some() { 3 } else { 2 };
        if self.durable { config.view_timeout + promise_time * syncs } else { config.ack_timeout }
    }
}

/// A view that is being installed.
#[derive(Debug)]
pub(super) struct Install {
    pub(super) new_view: NewView,
    pub(super) fetch: Fetch,
    /// Whether its log cannot be compared with the chosen one. A copy from the source then replaces it.
    pub(super) needs_copy: bool,
    /// The replicas that are ready to be members; none if the view does not wait for that.
    pub(super) ready: Option<ReplicaSet>,
}

impl Status {
    /// The state of the view that this replica is a member of.
    pub(super) fn as_member(&self) -> Option<&Ring> {
        match self {
            Self::Member(ring) => Some(ring),
            _ => None,
        }
    }

    /// The same, for the code of `ring` and `repair`, which only members run.
    #[track_caller]
    pub(super) fn ring(&self) -> &Ring {
        self.as_member().expect("only members run the ring")
    }

    /// The same, to change it.
    #[track_caller]
    pub(super) fn ring_mut(&mut self) -> &mut Ring {
        match self {
            Self::Member(ring) => ring,
            _ => panic!("only members run the ring"),
        }
    }

    pub(super) fn is_member(&self) -> bool {
        matches!(self, Self::Member(_))
    }

    /// The view that this replica is a member of.
    pub(super) fn view(&self) -> Option<&View> {
        self.as_member().map(Ring::view)
    }

    /// Its number; `NONE` for no member.
    pub(super) fn view_number(&self) -> ViewNumber {
        self.view().map_or(ViewNumber::NONE, |view| view.number)
    }

    /// The view that was installed or is being installed, as it was told.
    pub(super) fn new_view(&self) -> Option<&NewView> {
        match self {
            Self::Member(ring) => Some(&ring.new_view),
            Self::Installing(install) => Some(&install.new_view),
            _ => None,
        }
    }

    /// The view that this replica waits for, if another one proposed it and the promise is durable.
    pub(super) fn durable_promise_to_another(&self) -> Option<ViewNumber> {
        match self {
            Self::Changing(Change { number, durable: true, proposal: None, .. }) => Some(*number),
            _ => None,
        }
    }

    /// The view that this replica proposes, once its own promise is durable.
    pub(super) fn proposal(&self) -> Option<(ViewNumber, &Proposal)> {
        match self {
            Self::Changing(Change { number, durable: true, proposal: Some(proposal), .. }) => {
                Some((*number, proposal))
            }
            _ => None,
        }
    }

    /// Whether this replica is installing view `number`.
    pub(super) fn installs(&self, number: ViewNumber) -> bool {
        matches!(self, Self::Installing(install) if install.new_view.view.number == number)
    }

    /// Whether it is outside, and members are known to have delivered more.
    pub(super) fn is_behind(&self) -> bool {
        matches!(self, Self::Outside(learner) if learner.is_behind())
    }

    /// In a word or two, for people.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Outside(learner) if learner.is_behind() => "catching up",
            Self::Outside(_) => "outside",
            Self::Changing(_) => "changing view",
            Self::Installing(_) => "installing",
            Self::Member(_) => "member",
        }
    }
}
