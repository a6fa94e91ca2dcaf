//! What a replica that is behind still lacks, and when it asks again.

use crate::core::messages::entry::Entry;
use crate::core::messages::event::Reason;
use crate::core::replica::backoff::Backoff;
use crate::core::replica::log::boundaries::Boundaries;
use crate::model::types::{Instant, ReplicaId, Seq, ViewNumber};

/// How many entries are requested at a time: a holder's resend budget for one millisecond.
pub(super) const WINDOW: u64 = 64;

/// What a replica outside learns.
#[derive(Debug, Default)]
pub(crate) struct Learner {
    /// The fetch of the entries that members said they delivered.
    pub(crate) fetch: Option<Fetch>,
    /// When they are asked for more.
    pub(super) inquiry: Backoff,
    /// How far some member delivered, as last heard.
    pub(super) target: Seq,
    /// How far this replica delivered then.
    pub(crate) reached: Seq,
    /// The view that was formed without this replica, if that is why it is outside.
    pub(crate) left_out_of: Option<ViewNumber>,
}

impl Learner {
    /// For a replica that was left out of `view`.
    pub(crate) fn of_view(view: ViewNumber) -> Self {
        Self { left_out_of: Some(view), ..Self::default() }
    }

    /// Whether members are known to have delivered more.
    pub(crate) fn is_behind(&self) -> bool {
        self.reached < self.target
    }

    /// When something must be asked next.
    pub(crate) fn due(&self) -> Option<Instant> {
        let fetch = self.fetch.as_ref().and_then(Fetch::due);
        self.inquiry.due().into_iter().chain(fetch).min()
    }

    /// For people.
    pub(crate) fn describe(&self) -> (Reason, String) {
        match self.is_behind() {
            true => {
                let (reached, target) = (self.reached.0, self.target.0);
                (Reason::CatchingUp, format!("catching up: entry {reached} of {target}"))
            }
            false if self.target > Seq(0) => {
                (Reason::NoView, "caught up, waiting to be added to the view".to_owned())
            }
            false => (Reason::NoView, "not in a view yet".to_owned()),
        }
    }
}

/// The fetch of the missing part of a log.
#[derive(Debug)]
pub(crate) struct Fetch {
    /// The views of its entries.
    pub(crate) log: Boundaries,
    /// Its last number.
    pub(crate) last: Seq,
    /// The replica that is known to have had it.
    pub(crate) source: ReplicaId,
    /// Entries that arrived out of order, indexed by their distance from the end of this replica's log.
    ahead: Vec<Option<Entry>>,
    /// The last entry that was requested, and when to ask again.
    pub(super) asked_through: Seq,
    pub(crate) again: Backoff,
    /// When the last missing entry arrived.
    pub(crate) progress: Instant,
}

impl Fetch {
    pub(crate) fn new(log: Boundaries, last: Seq, source: ReplicaId, now: Instant) -> Self {
        let (ahead, again) = (Vec::new(), Backoff::default());
        Self { log, last, source, ahead, asked_through: Seq(0), again, progress: now }
    }

    /// When the last missing entry arrived.
    pub(crate) fn progress(&self) -> Instant {
        self.progress
    }

    /// When to ask again.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.again.due()
    }

    /// Whether this is one of the next entries of this log past `ordered`, and has not come.
    pub(super) fn lacks(&self, ordered: Seq, seq: Seq, view: ViewNumber) -> bool {
        let index = seq.0.checked_sub(ordered.0 + 1).filter(|index| *index < WINDOW);
        index.is_some_and(|index| self.ahead.get(index as usize).is_none_or(Option::is_none))
            && seq <= self.last
            && self.log.view_at(seq) == Some(view)
    }

    /// Accepts an entry that it [lacks](Self::lacks). Returns those that follow `ordered` without a gap.
    pub(super) fn take(&mut self, ordered: Seq, entry: Entry) -> Vec<Entry> {
        let index = usize::try_from(entry.seq.0 - ordered.0 - 1).expect("within the window");
        if self.ahead.len() <= index {
            self.ahead.resize(index + 1, None);
        }
        self.ahead[index] = Some(entry);
        let ready = self.ahead.iter().take_while(|entry| entry.is_some()).count();
        self.ahead.drain(..ready).flatten().collect()
    }
}
