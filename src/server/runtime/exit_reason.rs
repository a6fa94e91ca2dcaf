//! What the event loop does when the cluster has given this replica's id to this machine, or taken it away.

use std::time::Duration;

use tracing::{info, warn};

use super::NotStarted;
use super::event_loop::{EventLoop, Failure};
use super::incarnation::Running;
use crate::core::replica::{
    ConfigurationReport, ExitReason, Readiness, Reason, Refusal, Unavailable,
};
use crate::model::types::Incarnation;

/// How long a removed replica still tells callers where the others are. Idle clients ask every 10 s.
const LINGER: Duration = Duration::from_secs(12);

impl EventLoop {
    /// The exit reason that ends this incarnation now, if there is one.
    pub(super) fn due_exit(&mut self) -> Option<ExitReason> {
        let exit_reason = self.replica.exit_reason();
        let Some(ExitReason::Removed { configuration }) = exit_reason else {
            // A later list can include this replica again.
            self.removed_until = None;
            return exit_reason.filter(|_| self.stopped_by.is_none());
        };
        let now = self.clock.now();
        let until = *self.removed_until.get_or_insert_with(|| {
            warn!(configuration, "removed from the list of replicas: it ends in {LINGER:?}");
            now + LINGER
        });
        exit_reason.filter(|_| now >= until)
    }

    /// A leaving replica may never deliver the entry that puts its removal in force. But it is dismissed only after that, so
    /// a dismissal lets the report show the removal as in force.
    pub(super) fn note_dismissal(&self, list: &mut ConfigurationReport) {
        let leaves = list.slots.iter().any(|it| it.id == self.recipe.config.id && !it.wanted);
        if leaves
            && self.replica.exit_reason()
                == Some(ExitReason::Removed { configuration: list.number })
        {
            list.in_force = true;
            list.slots.retain(|slot| slot.wanted);
            list.slots.iter_mut().for_each(|slot| slot.votes = true);
        }
    }

    /// Adds the endpoints of the present replicas to the refusal of a removed one.
    pub(super) fn name_endpoints(&self, refusal: &mut Refusal) {
        if let Refusal::Unavailable { reason: Unavailable::Removed, detail, .. } = refusal {
            let slots = self.replica.report(self.clock.now()).configuration.slots;
            let others = slots.into_iter().filter(|it| it.wanted && it.id != self.recipe.config.id);
            let endpoints: Vec<_> = others.filter_map(|slot| slot.endpoint).collect();
            if !endpoints.is_empty() {
                *detail += &format!("; the cluster is at {}", endpoints.join(","));
            }
        }
    }

    /// Ends the incarnation. If the slot has a new generation, the next incarnation follows, and callers keep their
    /// connections.
    ///
    /// # Errors
    /// [`Failure::Dismissed`] for every other exit reason, or a failure of storage.
    pub(super) async fn meet(mut self, exit_reason: ExitReason) -> Result<Self, Failure> {
        self.write_records();
        self.disk.end().await.map_err(Failure::Storage)?;
        let ExitReason::NewGeneration(generation) = exit_reason else {
            return Err(Failure::Dismissed(exit_reason));
        };
        self.readiness.send_replace(Readiness::NotReady(Reason::Starting, "starting".to_owned()));
        self.calls.give_up_all();
        // Memory holds only one state, and the files must have only one writer.
        drop((self.replica, self.copies, self.bodies, self.scrubber));
        self.threads.recv().await;
        let incarnation = (self.next_incarnation)(Incarnation::first_of(generation))
            .map_err(|error| Failure::Storage(error.to_string()))?;
        info!(%incarnation, "this machine is in the list of replicas now: it copies the queues from the others");
        let Running { replica, disk, copies, bodies, scrubber, threads } =
            self.recipe.begin(incarnation, None).await.map_err(|why| match why {
                NotStarted::Other(why) => Failure::System(std::io::Error::other(why)),
                NotStarted::Storage(error) => Failure::Storage(error.to_string()),
            })?;
        Ok(Self {
            replica,
            disk,
            copies,
            bodies,
            scrubber,
            threads,
            space: None,
            hasher: None,
            durable: 0,
            full: false,
            unreadable: 0,
            images: (0, 0),
            keeps_pace: false,
            records: Vec::new(),
            write_by: None,
            effects: Vec::new(),
            ..self
        })
    }
}
