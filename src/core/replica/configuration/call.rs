//! The call that asks for another list. The replica that is called checks what only it can see: which machines are running.
//! `log/configure.rs` checks everything else when the operation is delivered.

use crate::core::jobs::service::Call;
use crate::core::messages::event::Effect;
use crate::core::replica::Replica;
use crate::model::operation::{Command, Configure, Executed, Objection, Operation};
use crate::model::types::{DiskId, Instant, address_in, ids_of};

impl Replica {
    /// Completes a call's operation, if that is [`Configure`]. None if the call is answered with an objection instead.
    pub(in crate::core::replica) fn check_configure(
        &mut self,
        now: Instant,
        mut call: Call,
        effects: &mut Vec<Effect>,
    ) -> Option<Call> {
        let Command::Configure(asked) = &call.operation.command else { return Some(call) };
        let mut asked = Configure::clone(asked);
        if self.configuration().is_first() {
            asked.first = self.addresses();
        }
        asked.first_disk = self.own_disk.first_disks().first().copied().unwrap_or(DiskId(0));
        if self.cannot_answer(now).is_none()
            && let Err(objection) = self.check_machines(now, &asked)
        {
            let result = Ok(Executed::configured(self.service.state().sequence(), Err(objection)));
            effects.push(Effect::Answer { call: call.id, result, sent: None });
            return None;
        }
        call.operation = Operation::new(asked, None);
        Some(call)
    }

    /// A new address makes a slot's disk count as lost. So its machine must be gone, and a majority must stay (A10).
    fn check_machines(&self, now: Instant, asked: &Configure) -> Result<(), Objection> {
        if self.configuration().wants(&asked.list) {
            return Ok(());
        }
        let voters = self.configuration().followed_by(asked)?.voters;
        let (present, connected) = (self.addresses(), self.connected(now));
        let moving = (ids_of(&asked.list) & ids_of(&present))
            .filter(|id| address_in(&present, id) != address_in(&asked.list, id));
        if let Some(id) = (moving & connected).iter().next() {
            return Err(Objection::InUse { id });
        }
        let is_safe = moving.is_empty() || voters.has_majority_in(connected - self.peers.leaving());
        if is_safe { Ok(()) } else { Err(Objection::TooFewStay) }
    }
}
