//! A signal needs exactly one job that is not dead.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::value::Value;
use crate::model::operation::Rejection;
use crate::model::operation::work::{By, State};

impl StoredQueue {
    /// The id of the job that a signal is for.
    pub(in crate::core::jobs::queue) fn signalled_frozen(&self, by: &By) -> Result<u64, Rejection> {
        match by {
            By::Id(id) => match self.state_of(*id) {
                Some((State::Dead, _)) => Err(Rejection::JobDead),
                Some(_)
                    if !matches!(self.ready().plain_runs().get(*id), Some(Value::Integer(_))) =>
                {
                    Ok(*id)
                }
                _ => Err(Rejection::ItemNotFound),
            },
            _ => {
                match *Vec::from_iter(Key::of(by).iter().flat_map(|it| self.live_with(it)).take(2))
                {
                    [id] => Ok(id),
                    [] if self.find(by, 0).is_some() => Err(Rejection::JobDead),
                    [] => Err(Rejection::ItemNotFound),
                    _ => Err(Rejection::KeyAmbiguous),
                }
            }
        }
    }
}
