//! The states of an item.

/// An item's state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum State {
    /// It waits for a worker.
    Ready,
    /// A worker has it.
    Leased,
    /// It waits for its due time, or for the time of its next attempt.
    Delayed,
    /// Its last attempt failed, it expired, or it was cancelled.
    Dead,
}

impl State {
    pub(crate) const ALL: [Self; 4] = [Self::Ready, Self::Leased, Self::Delayed, Self::Dead];

    /// Its byte in operations and in the journal: 1 to 4.
    pub(crate) fn tag(self) -> u8 {
        self as u8 + 1
    }

    pub(crate) fn of_tag(tag: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.tag() == tag)
    }

    /// Its word for people and in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Leased => "leased",
            Self::Delayed => "delayed",
            Self::Dead => "dead",
        }
    }
}

/// The states that a filter allows. The default names none, and allows all.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct StateSet(u8);

impl StateSet {
    /// Whether an item in this state passes.
    pub fn allows(self, state: State) -> bool {
        self.0 == 0 || self.0 & 1 << state as u8 != 0
    }

    /// The state, if it names exactly one.
    pub(crate) fn single(self) -> Option<State> {
        State::ALL.into_iter().find(|state| self.0 == 1 << *state as u8)
    }

    /// Its byte in operations.
    pub(super) fn bits(self) -> u8 {
        self.0
    }

    pub(super) fn of_bits(bits: u8) -> Option<Self> {
        (bits >> State::ALL.len() == 0).then_some(Self(bits))
    }
}

impl FromIterator<State> for StateSet {
    fn from_iter<I: IntoIterator<Item = State>>(states: I) -> Self {
        Self(states.into_iter().fold(0, |bits, state| bits | 1 << state as u8))
    }
}
