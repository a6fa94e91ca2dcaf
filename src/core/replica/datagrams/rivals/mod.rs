//! Two replicas with the same id: a copied command line, or two clusters of one name on one network. The first one, the
//! **holder** of the id, keeps its slot. The second one, its **rival**, takes no part until the holder is gone.
//!
//! The other replicas refuse the rival's datagrams, which come from another address than the holder's, and tell the
//! rival who holds its id. From then on the rival sends nothing but KNOCK every few seconds. Each KNOCK is answered as
//! long as the id is in use.

use std::net::IpAddr;
use std::time::Duration;

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{NOTICE_LEN, Notice, Rival};
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::types::{Incarnation, Instant, ReplicaId, ReplicaSet};

/// How many rivals are remembered. If there are more, all are refused, but not all are told why.
const MOST_RIVALS: usize = 8;
/// The shortest time between two answers to one rival.
const TELL_EACH: Duration = Duration::from_secs(1);
/// How often a rival asks whether its id is still in use.
const KNOCK_EACH: Duration = Duration::from_secs(2);
/// How long a rival waits after the last answer before it takes the id. A holder that restarts meanwhile finds its slot
/// free.
const FREE_AFTER: Duration = Duration::from_secs(10);

/// The rivals of others, and the holder of this replica's id.
#[derive(Debug, Default)]
pub(super) struct Rivals {
    /// The rivals that were refused last; at most [`MOST_RIVALS`].
    refused: Vec<Refused>,
    /// The holder of this replica's id, if that is another replica.
    holder: Option<Holder>,
    /// The last of this replica's datagrams that was answered by TAKEN.
    answered: u64,
}

/// A rival of another replica.
#[derive(Debug)]
struct Refused {
    id: ReplicaId,
    incarnation: Incarnation,
    since: Instant,
    last: Instant,
    /// The bytes that it sent since the last answer; an answer is never longer.
    bytes: usize,
    told: Option<Instant>,
}

/// The holder of this replica's id.
#[derive(Debug)]
struct Holder {
    address: IpAddr,
    /// When another replica last said so.
    told: Instant,
    /// When the next KNOCK is due.
    knocks: Instant,
}

impl Rivals {
    /// Whether another replica holds this one's id.
    pub(super) fn has_holder(&self) -> bool {
        self.holder.is_some()
    }

    /// Notes a rival's datagram of this many bytes.
    fn refuse(&mut self, now: Instant, rival: &Rival, bytes: usize) -> &mut Refused {
        let known =
            |refused: &Refused| (refused.id, refused.incarnation) == (rival.id, rival.incarnation);
        let at = self.refused.iter().position(known).unwrap_or_else(|| {
            if self.refused.len() == MOST_RIVALS {
                let longest_ago = self.refused.iter().enumerate().min_by_key(|(_, one)| one.last);
                let at = longest_ago.map_or(0, |(at, _)| at);
                self.refused.swap_remove(at);
            }
            let (id, incarnation) = (rival.id, rival.incarnation);
            self.refused.push(Refused {
                id,
                incarnation,
                since: now,
                last: now,
                bytes: 0,
                told: None,
            });
            self.refused.len() - 1
        });
        let refused = &mut self.refused[at];
        refused.last = now;
        refused.bytes = refused.bytes.saturating_add(bytes);
        refused
    }
}

impl Replica {
    /// A rival of another replica sent a datagram from this address. Tells it who holds its id.
    pub(super) fn refuse_rival(
        &mut self,
        now: Instant,
        (rival, from): (&Rival, IpAddr),
        bytes: usize,
        effects: &mut Vec<Effect>,
    ) {
        let Some((_, holder)) = self.datagrams.opener.present(rival.id) else {
            return;
        };
        let unheard_for = self.peers.unheard_for(rival.id, now).unwrap_or_default();
        let refused = self.datagrams.rivals.refuse(now, rival, bytes);
        // A replica that has just ended may be back at another address. There are two only if the holder was heard
        // after the rival.
        let both_live = unheard_for < now.since(refused.since);
        let may_tell = refused.told.is_none_or(|told| now.since(told) >= TELL_EACH);
        if !both_live || !may_tell || refused.bytes < NOTICE_LEN {
            return;
        }
        if refused.told.is_none() {
            tracing::warn!(
                replica = %self.me.id, id = rival.id.0, in_use_at = %holder, refused = %from,
                "two replicas have the same id: the second one is refused"
            );
        }
        (refused.told, refused.bytes) = (Some(now), 0);
        let (incarnation, number) = (rival.incarnation, rival.number);
        let taken = Notice::Taken { incarnation, number, holder };
        let datagram = self.seal_notice(&taken);
        effects.push(Effect::Tell { id: rival.id, address: from, port: None, datagram });
    }

    /// A replica asks whether its id is still in use.
    pub(super) fn on_knock(
        &mut self,
        now: Instant,
        (rival, from): (&Rival, IpAddr),
        effects: &mut Vec<Effect>,
    ) {
        let present = self.datagrams.opener.present(rival.id);
        let others =
            present.is_some_and(|(incarnation, at)| incarnation != rival.incarnation && at != from);
        if others && self.peers.is_connected(rival.id, now, self.config.silence) {
            self.refuse_rival(now, (rival, from), NOTICE_LEN, effects);
        }
    }

    /// Each answer counts once, so that nobody can keep this replica out by repeating one.
    pub(super) fn on_taken(&mut self, now: Instant, number: u64, holder: IpAddr) {
        if self.datagrams.rivals.answered < number && number <= self.datagrams.sealer.sealed() {
            self.datagrams.rivals.answered = number;
            self.on_id_in_use(now, holder);
        }
    }

    /// Another replica holds this one's id. A member of a view ignores that: the view needs it.
    fn on_id_in_use(&mut self, now: Instant, address: IpAddr) {
        if matches!(self.status, Status::Member(_)) {
            return;
        }
        if !matches!(self.status, Status::Outside(_)) {
            self.enter_outside(now, "another replica holds its id");
        }
        let knocks =
            self.datagrams.rivals.holder.as_ref().map_or(now + KNOCK_EACH, |holder| holder.knocks);
        self.datagrams.rivals.holder = Some(Holder { address, told: now, knocks });
        self.assess_readiness(now);
    }

    /// Asks whether this replica's id is still in use, and takes part once it is free.
    pub(in crate::core::replica) fn watch_own_id(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Some(holder) = &mut self.datagrams.rivals.holder else {
            return;
        };
        if now.since(holder.told) > FREE_AFTER {
            tracing::info!(replica = %self.me.id, was_at = %holder.address, "its id is free");
            self.datagrams.rivals.holder = None;
            self.view_attention = true;
        } else if holder.knocks <= now {
            holder.knocks = now + KNOCK_EACH;
            self.send_notice(&Notice::Knock, self.known() - ReplicaSet::of(self.me.id), effects);
        }
    }

    /// Which replica holds this one's id, and what to do, for people.
    pub(in crate::core::replica) fn describe_id_in_use(&self) -> Option<String> {
        let Holder { address, .. } = self.datagrams.rivals.holder.as_ref()?;
        let id = self.me.id.0;
        Some(format!(
            "the replica at {address} has the same id, {id}: give this one another --id, or another --cluster-name if \
             it belongs to another cluster, or stop the other one"
        ))
    }
}

#[cfg(test)]
mod tests;
