//! Notices in and out. Unlike ordinary datagrams, they are taken from any id and any incarnation.

use std::net::IpAddr;

use bytes::Bytes;

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{self, Notice, NoticeFrom, Rival};
use crate::core::replica::Replica;
use crate::model::types::{Instant, Member, ReplicaSet};

impl Replica {
    /// A notice came.
    pub(super) fn on_notice(
        &mut self,
        now: Instant,
        from: IpAddr,
        bytes: &Bytes,
        effects: &mut Vec<Effect>,
    ) {
        let notice = match wire::open_notice(&self.datagrams.opener, bytes) {
            Ok(notice) => notice,
            Err(dropped) => return self.count_dropped(now, dropped),
        };
        let NoticeFrom { sender: id, incarnation, number, notice } = notice;
        match notice {
            Notice::Knock => {
                self.on_knock(now, (&Rival { id, incarnation, number }, from), effects)
            }
            Notice::Configuration(told) => self.on_configuration(now, *told),
            Notice::Listed { address, port } => {
                self.on_listed(now, Member { id, incarnation }, (address, from, port), effects);
            }
            Notice::Path { to, notice } => {
                let sender = (Member { id, incarnation }, from, number);
                self.on_path_notice(now, sender, (to, notice), effects);
            }
            // An answer to another incarnation says nothing about this one.
            Notice::Taken { incarnation, .. } | Notice::Dismissed { incarnation, .. }
                if incarnation != self.me.incarnation => {}
            Notice::Taken { number, holder, .. } => self.on_taken(now, number, holder),
            Notice::Dismissed { configuration, is_replaced, .. } => {
                self.on_dismissed(now, configuration, is_replaced)
            }
        }
    }

    /// Seals a notice for one receiver.
    pub(in crate::core::replica) fn seal_notice(&mut self, notice: &Notice) -> Bytes {
        self.counters.datagrams_sent += 1;
        wire::seal_notice(&mut self.datagrams.sealer, notice)
    }

    /// Sends a notice to these replicas.
    pub(in crate::core::replica) fn send_notice(
        &mut self,
        notice: &Notice,
        receivers: ReplicaSet,
        effects: &mut Vec<Effect>,
    ) {
        let datagram = wire::seal_notice(&mut self.datagrams.sealer, notice);
        self.counters.datagrams_sent += receivers.len() as u64;
        let send = |to| Effect::Send { to, datagram: datagram.clone(), offload: false };
        effects.extend(receivers.iter().map(send));
    }
}
