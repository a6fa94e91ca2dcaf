//! A command with many numbered requests that is run again, after the replicas have forgotten its first ones.
//!
//! A command makes a request only after the one before it has succeeded. So if the replicas know a later request as this
//! command's, the forgotten ones were executed.

use crate::client::{Called, Failure};
use crate::model::operation::RequestName;

/// Skips forgotten requests, until the next one confirms that an earlier run made them.
pub(crate) struct Resumed<T> {
    /// The last forgotten number, and the refusal that named it.
    forgotten: Option<(u64, Called<T>)>,
}

impl<T> Default for Resumed<T> {
    fn default() -> Self {
        Self { forgotten: None }
    }
}

impl<T> Resumed<T> {
    /// Whether the request of this name is known to be forgotten.
    pub(crate) fn skips(&self, name: Option<&RequestName>) -> bool {
        self.forgotten.as_ref().zip(name).is_some_and(|((last, _), name)| name.number <= *last)
    }

    /// What counts as the result of a call; none if it is skipped.
    pub(crate) fn judge(&mut self, called: Called<T>) -> Option<Called<T>> {
        let refusal = self.unconfirmed();
        match (&called.result, &called.request) {
            // No earlier run came this far, so the forgotten numbers were another command's.
            (Ok(answered), _) if !answered.duplicate => refusal.or(Some(called)),
            (Err(failure), Some(name)) => match forgotten_through(failure) {
                Some(last) if last >= name.number => {
                    self.forgotten = Some((last, called));
                    None
                }
                _ => Some(called),
            },
            _ => Some(called),
        }
    }

    /// The refusal of skipped requests that nothing has confirmed.
    pub(crate) fn unconfirmed(&mut self) -> Option<Called<T>> {
        self.forgotten.take().map(|(_, called)| called)
    }
}

/// The last forgotten number of a client that the replicas still know.
pub(crate) fn forgotten_through(failure: &Failure) -> Option<u64> {
    failure.metadata.get("forgotten_through").filter(|_| failure.is_forgotten())?.parse().ok()
}
