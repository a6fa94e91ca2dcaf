//! The page token of `ChangeFlow`. All passes but `Retry` occur only while an upgrade is held.

use std::time::Duration;

use crate::core::jobs::queue::Walk;
use crate::model::operation::work::Link;

/// A call begins no further slice after this time.
pub(super) const LONGEST: Duration = Duration::from_millis(500);

/// What one walk through the flow does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pass {
    /// Cancels the live descendants, parents first.
    Cancel,
    /// The same again, until a walk finds none: a job can start children between the look at it and its cancel.
    Recheck,
    /// The same once it has found one.
    Found,
    /// Retries the dead ones, children first. A parent would otherwise find them dead, and die again.
    Retry,
    /// Removes all, children first.
    Remove,
    /// The rest of a retry, once a job stays dead for its key. Its parents stay too, or they would only fire their handlers again.
    Leaves,
}

const PASSES: [Pass; 6] =
    [Pass::Cancel, Pass::Recheck, Pass::Found, Pass::Retry, Pass::Remove, Pass::Leaves];

/// How far the change of a flow is. A forged one reaches only queues that its caller can manage.
#[derive(Clone, Copy)]
pub(super) struct Cursor {
    pub(super) pass: Pass,
    pub(super) walk: Walk,
    /// A retry leaves alone what has run since it began.
    pub(super) before_lease: u64,
}

impl Cursor {
    pub(super) fn token(self) -> String {
        let Walk { root, parent, after } = self.walk;
        let jobs = [root, parent, after].map(|it| format!("{}.{}", it.queue, it.id)).join(".");
        format!("{}.{}.{jobs}", self.pass as u8, self.before_lease)
    }

    pub(super) fn of_token(token: &str) -> Option<Self> {
        let numbers: Vec<u64> =
            token.splitn(9, '.').map(|it| it.parse().ok()).collect::<Option<_>>()?;
        let [pass, before_lease, a, b, c, d, e, f] = numbers[..] else { return None };
        let [root, parent, after] =
            [(a, b), (c, d), (e, f)].map(|(queue, id)| Link { queue: queue.cast_signed(), id });
        let pass = *PASSES.get(usize::try_from(pass).ok()?)?;
        Some(Self { pass, walk: Walk { root, parent, after }, before_lease })
    }
}
