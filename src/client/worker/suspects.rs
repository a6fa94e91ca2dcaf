//! A job that may crash the worker runs alone. A crash costs an attempt of every job that the worker holds, started or not.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::attempt::Attempts;
use super::leases::{Asked, Unkept};
use super::{Trouble, Worker};
use crate::client::{CallError, Job};

/// How long a suspect waits for running jobs. One long job must not keep all other slots idle.
const LONGEST_WAIT: Duration = Duration::from_secs(30);

impl Worker {
    /// Gives back all of `held` but the first, which is a suspect, and waits for the running jobs. Gives the suspect with a
    /// renewed lease, unless that was lost. If this is dropped or fails, `held` has the jobs that the caller must give back.
    pub(super) async fn isolate(
        &self,
        held: &mut Vec<Job>,
        since: Asked,
        running: &mut Attempts,
    ) -> Result<Option<(Job, Asked)>, CallError> {
        let (suspect, end) = (held[0].clone(), Instant::now() + LONGEST_WAIT);
        self.tell(Trouble::Suspect(&suspect));
        let emptied = async {
            loop {
                self.give_back_surely(&held[1..]).await;
                held.truncate(1);
                let Ok(Some(ended)) = timeout_at(end, running.join_next()).await else { break };
                held.extend(ended.ok().flatten().map(|(next, _)| next));
            }
        };
        let unkept = tokio::select! {
            () = emptied => None,
            unkept = self.keep(&suspect, since) => Some(unkept),
        };
        if let Some(unkept) = unkept {
            self.tell(match unkept {
                Unkept::Lost => Trouble::Lost(&suspect),
                Unkept::Unrenewed => Trouble::Abandoned(&suspect),
            });
            self.give_back_surely(held).await;
            held.clear();
            return Ok(None);
        }
        // It may have been cancelled while it waited.
        let since = self.renew_unstarted(held).await?;
        Ok(held.pop().map(|suspect| (suspect, since)))
    }
}
