//! Incoming datagrams are opened, judged by their header, and split into chunks. If one cannot be opened, nothing in it is
//! looked at.

use std::net::IpAddr;

use bytes::Bytes;

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{self, Chunk, Dropped, Header};
use crate::core::replica::Replica;
use crate::core::replica::detector::peers::Heartbeat;
use crate::core::replica::status::Status;
use crate::core::replica::view::{NewView, View};
use crate::model::types::{Instant, Member, ViewNumber};

impl Replica {
    /// A datagram arrived.
    pub(in crate::core::replica) fn on_datagram(
        &mut self,
        now: Instant,
        from: IpAddr,
        bytes: &Bytes,
        effects: &mut Vec<Effect>,
    ) {
        if wire::is_notice(bytes) {
            return self.on_notice(now, from, bytes, effects);
        }
        let is_there = |id| self.peers.is_connected(id, now, self.config.silence);
        let datagram = match wire::open(&mut self.datagrams.opener, bytes, from, is_there) {
            Ok(datagram) => datagram,
            Err(dropped) => {
                self.count_dropped(now, dropped);
                if let Dropped::IdInUse(rival) = dropped {
                    self.refuse_rival(now, (&rival, from), bytes.len(), effects);
                }
                return;
            }
        };
        let header = datagram.header;
        let sender = Member { id: header.sender, incarnation: header.incarnation };
        if !self.admits(sender) {
            return self.count_dropped(now, Dropped::OldIncarnation);
        }
        if self.is_of_other_cluster(now, &header, &datagram.chunks) {
            self.counters.datagrams_dropped += 1;
            return;
        }
        self.counters.datagrams_accepted += 1;
        self.datagrams.paths.note_arrival(sender, bytes.len());
        self.forget_outdated_level(sender);
        self.own_disk.listen(&header, &datagram.chunks);
        if self.peers.incarnation_of(sender.id) != Some(sender.incarnation) {
            self.note_start_of_other(now, sender.id);
        }
        self.view_attention |= self.peers.on_datagram(now, &header);
        self.judge_view(now, &header);
        self.note_member(now, &header, effects);
        for chunk in datagram.chunks {
            self.on_chunk(now, &header, chunk, effects);
        }
        if self.is_in_view(&header) {
            let window = self.known_window();
            self.status.ring_mut().order.note_highest(header.highest_seq, window);
            self.messages.note_highest(header.sender, header.highest_local);
        }
    }

    pub(super) fn count_dropped(&mut self, now: Instant, dropped: Dropped) {
        self.counters.datagrams_dropped += 1;
        if dropped.is_of_stranger() {
            if self.counters.datagrams_of_strangers == 0 {
                tracing::warn!(
                    replica = %self.me.id, %dropped,
                    "rejected a datagram {}: if this goes on, give all replicas the same cluster key, --cluster-name, \
                     --cluster list and version, and each its own --id",
                    dropped.in_words()
                );
            }
            self.counters.datagrams_of_strangers += 1;
            self.datagrams.stranger = Some((now, dropped));
        }
        match dropped {
            Dropped::Replayed | Dropped::Late => self.counters.datagrams_replayed += 1,
            Dropped::OldIncarnation => self.counters.datagrams_of_old_incarnations += 1,
            Dropped::IdInUse(_) => self.counters.datagrams_of_rivals += 1,
            _ => {}
        }
    }

    /// Why datagrams were rejected lately, if some were that another replica of this cluster may have sent.
    pub(in crate::core::replica) fn rejects(&self, now: Instant) -> Option<Dropped> {
        let (at, dropped) = self.datagrams.stranger?;
        (now.since(at) < self.config.silence).then_some(dropped)
    }

    /// Leaves a view that has been superseded.
    fn judge_view(&mut self, now: Instant, header: &Header) {
        if header.view > self.promised {
            // A majority promised that view without this replica, so its own view can deliver nothing more.
            let learns = matches!(self.status, Status::Outside(_));
            if !learns {
                self.enter_outside(now, &format!("{} is in view {}", header.sender, header.view));
            }
        }
        if self
            .status
            .view()
            .is_some_and(|view| header.view != view.number && header.view != ViewNumber::NONE)
        {
            self.counters.datagrams_of_other_views += 1;
        }
    }

    /// Sends NEWVIEW to a sender that promised this view but is not in it. Only heartbeats trigger this. Otherwise, two
    /// replicas that are installing a view would send it to each other for ever.
    fn tell_who_lacks_view(&mut self, header: &Header) {
        let new_view = self.status.new_view().map(|new_view| new_view.view.number);
        if new_view.is_some_and(|new_view| header.view != new_view && header.promised == new_view) {
            self.outbox.new_view_for(header.sender);
        }
    }

    /// Whether the datagram's chunks of the ring are for this replica: sender and receiver are in the same view, the
    /// sender in the incarnation that the view names.
    fn is_in_view(&self, header: &Header) -> bool {
        self.status.view().is_some_and(|view| {
            view.number == header.view && view.contains(header.sender, header.incarnation)
        })
    }

    fn on_chunk(&mut self, now: Instant, header: &Header, chunk: Chunk, effects: &mut Vec<Effect>) {
        let from = header.sender;
        let sender = Member { id: from, incarnation: header.incarnation };
        match chunk {
            _ if self.plant_in_chunk(now, sender, &chunk, effects) => {}
            Chunk::Heartbeat { sent_at, delivered, leaving, heard } => {
                let promised = header.promised;
                let heartbeat = Heartbeat { sent_at, delivered, leaving, promised, heard: &heard };
                self.on_heartbeat(now, from, &heartbeat);
                self.note_transit(now, from, &heard);
                self.tell_who_lacks_view(header);
            }
            Chunk::Slowness { late_ms, slow } => self.on_slowness(now, from, late_ms, slow),
            Chunk::Prepare { number } => self.on_prepare(now, sender, number, effects),
            Chunk::Promise { number, log } if self.status.installs(number) => {
                self.on_ready(now, sender, &log, effects);
            }
            Chunk::Promise { number, log } => self.on_promise(now, sender, number, *log, effects),
            Chunk::NewView { number, members, start, source, boundaries, quorum, passive } => {
                let view = View { number, members, start, quorum: self.or_first(quorum), passive };
                let names_voters = quorum.is_some();
                self.on_new_view(now, NewView { view, source, boundaries, names_voters }, effects);
            }
            Chunk::Fetch { from: first, to } => self.on_fetch(now, from, first, to),
            Chunk::Entry(entry) => self.on_entry(now, from, entry, effects),
            Chunk::Inquiry { from: first } => self.on_inquiry(now, from, first),
            Chunk::Summary { through, held_from, boundaries } => {
                let numbers = (through, held_from);
                self.on_summary(now, (from, header.view), numbers, &boundaries, effects);
            }
            Chunk::CopyRequest { at } => self.on_copy_request(from, at, effects),
            Chunk::Copy { at, length, last_segment, bytes } => {
                self.on_copy(now, from, (at, length, last_segment), bytes, effects);
            }
            Chunk::Announce(transfer) => self.on_announce(now, from, *transfer, 0),
            Chunk::Fragment(fragment) => self.on_fragment(now, from, &fragment, effects),
            Chunk::FragmentNack(nack) => self.on_fragment_nack(from, *nack, effects),
            Chunk::Capacity(capacity) => self.on_capacity(now, sender, &capacity),
            Chunk::NoBody { stub, is_sure } => self.on_no_body(now, from, stub, is_sure),
            Chunk::GarbageRequest { from: first } => self.on_garbage_request(from, first),
            Chunk::Garbage { runs } => self.on_garbage(now, from, runs, effects),
            Chunk::Attained(attained) => self.on_attained(sender, attained),
            Chunk::Endpoint(endpoint) => self.on_endpoint(from, endpoint),
            Chunk::Known { incarnations } => self.on_known(now, from, &incarnations, effects),
            Chunk::Vouch { incarnation } => self.on_vouch(from, incarnation),
            Chunk::NewDisks { disks } => self.on_new_disks(now, from, disks),
            Chunk::Formatted { disks } => self.on_formatted(now, sender, disks, effects),
            Chunk::Recover => self.on_recover(sender, effects),
            Chunk::Recovery { last_view, last, fences, voters } => {
                self.on_recovery(sender, header.promised, (last_view, last), fences, voters);
            }
            // The chunks of the ring count only within one view.
            _ if !self.is_in_view(header) => {}
            Chunk::Data { name, payload } => self.on_data(name, payload),
            Chunk::Sequence { first, names } => self.on_sequence(first, &names),
            Chunk::Ack { through, reply } => self.on_ack(from, through, reply),
            Chunk::Nack { sequences, messages } => self.on_nack(now, from, &sequences, &messages),
        }
    }
}
