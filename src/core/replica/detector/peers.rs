//! What is known of the peers. Their datagrams show incarnations, silence and round trips. Their heartbeats say which
//! replicas each of them hears.

use std::time::Duration;

use super::links::Links;
use crate::core::messages::wire::{Chunk, Header, Heard};
use crate::core::replica::Replica;
use crate::core::replica::round_trip::RoundTrip;
use crate::core::replica::view::View;
use crate::model::types::{
    Incarnation, Instant, MAX_SLOTS, Quorum, ReplicaId, ReplicaSet, Seq, ViewNumber,
};

/// How many refused datagrams count as evidence. A single one may date from just before the peer started.
const REFUSALS: u32 = 2;

/// A replica that was not heard for this long counts as not answering.
const RECENT: Duration = Duration::from_secs(1);

/// No datagram is in flight for longer.
const LONGEST_WAY: Duration = Duration::from_secs(60);

/// Another replica that may not be reachable at its known address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Unreached {
    /// The other one.
    pub id: ReplicaId,
    /// Whether it is heard, but says that it does not hear this one. Then it certainly has another address. A replica that
    /// is not heard may just be down, or may have a wrong address for this one.
    pub heard: bool,
}

/// What a heartbeat says.
pub(crate) struct Heartbeat<'a> {
    pub(crate) sent_at: u32,
    pub(crate) delivered: Seq,
    pub(crate) leaving: bool,
    /// The highest view that its sender had promised.
    pub(crate) promised: ViewNumber,
    pub(crate) heard: &'a [Heard],
}

impl Replica {
    /// Tells every other replica that this one is up, which replicas it hears, and how long ago each heartbeat came.
    pub(in crate::core::replica) fn send_heartbeats(&mut self, now: Instant) {
        let heartbeat = self.heartbeat(now);
        self.outbox.for_all(heartbeat);
        self.tell_capacity(now);
        self.counters.heartbeats_sent += 1;
        self.tell_new_disks();
        self.tell_known(now);
    }

    /// What this replica says of itself now.
    pub(in crate::core::replica) fn heartbeat(&self, now: Instant) -> Chunk {
        // The next incarnation would have to learn again what is delivered but not durable here.
        let delivered = self.log.delivered_through().min(self.log.durable_through());
        let leaving = !self.can_take_part();
        let heard = self.peers.heard(now, self.config.silence);
        Chunk::Heartbeat { sent_at: microseconds(now), delivered, leaving, heard }
    }

    /// Whether this replica can be a member, as far as it depends on itself.
    pub(in crate::core::replica) fn can_take_part(&self) -> bool {
        !self.leaving && self.takes_part() && self.lacks_space().is_none() && !self.disk_hangs()
    }

    /// A heartbeat arrived.
    pub(in crate::core::replica) fn on_heartbeat(
        &mut self,
        now: Instant,
        from: ReplicaId,
        heartbeat: &Heartbeat<'_>,
    ) {
        if let Some(own) = heartbeat.heard.iter().find(|heard| heard.replica == self.me.id) {
            self.note_unheard(now, Duration::from_micros(own.held_for.into()));
        }
        if self.peers.on_heartbeat(now, (self.me.id, self.me.incarnation), from, heartbeat) {
            self.view_attention = true;
        }
        self.detector.slowness.note_heartbeat(from, self.peers.round_trip_to(from).latest());
    }

    /// A datagram to another replica was refused. A single refusal may date from just before that replica started, so a
    /// heartbeat is sent at once to find out.
    pub(in crate::core::replica) fn on_refused(&mut self, now: Instant, replica: ReplicaId) {
        self.view_attention |= self.peers.on_refused(now, replica);
        if !self.peers.is_refused(replica) {
            self.detector.hurry_heartbeat(now);
        }
    }

    /// The replicas that this one is connected to, itself included: each hears the other.
    pub(in crate::core::replica) fn connected(&self, now: Instant) -> ReplicaSet {
        let is_connected = |id| self.peers.is_connected(id, now, self.config.silence);
        self.replicas().filter(|id| *id == self.me.id || is_connected(*id)).collect()
    }

    /// Which voters and members hear which.
    pub(in crate::core::replica) fn links(&self, now: Instant) -> Links {
        let links = self.peers.links(now, self.config.silence, self.quorum());
        let members = self.status.view().map_or(ReplicaSet::EMPTY, View::set);
        Links { present: links.present & (links.quorum.all() | members), ..links }
    }

    /// The largest set out of `among` that meets a quorum, and whose replicas all hear each other; empty if there is none.
    pub(in crate::core::replica) fn best_set_for(
        &self,
        now: Instant,
        quorum: Quorum,
        among: ReplicaSet,
    ) -> ReplicaSet {
        self.peers.links(now, self.config.silence, quorum).best_set(among)
    }

    /// Whether a member of a view that may work is heard.
    pub(in crate::core::replica) fn hears_working_view(&self, now: Instant) -> bool {
        self.peers.hears_member(now, self.config.silence, self.quorum())
    }
}

/// What is known of one other replica.
#[derive(Debug)]
struct Peer {
    /// Its incarnation, once it was heard.
    incarnation: Option<Incarnation>,
    /// The view it was in when last heard, and the highest that it had promised.
    view: ViewNumber,
    promised: ViewNumber,
    /// When it was first heard to have promised that, if it said before that it had promised less.
    promised_more: Option<Instant>,
    /// When it was last heard in another view than now, or first heard.
    view_changed: Instant,
    last_heard: Instant,
    /// How many datagrams to it came back refused since it was heard.
    refusals: u32,
    last_refused: Instant,
    /// The replicas that it says it hears; this one among them only if it hears this incarnation.
    hears: ReplicaSet,
    /// How far it says it has delivered.
    delivered: Seq,
    /// If it asks for a view without it: the highest view that it had promised when it asked.
    leaving: Option<ViewNumber>,
    /// The `sent_at` of its last heartbeat, and when that came.
    last_heartbeat: Option<(u32, Instant)>,
    round_trip: RoundTrip,
}

/// What is known of the other replicas.
#[derive(Debug)]
pub(crate) struct Peers {
    me: ReplicaId,
    /// By slot. Only those that are `known` are used.
    all: Vec<Peer>,
    known: ReplicaSet,
    round_trip: Duration,
    highest_view: ViewNumber,
    /// Round trips are not measured before this time, because arriving datagrams have waited in the socket.
    measures_from: Instant,
}

impl Peers {
    /// The `known` replicas, none of them heard yet.
    pub(crate) fn new(me: ReplicaId, known: ReplicaSet, now: Instant) -> Self {
        let all = (0..MAX_SLOTS).map(|_| Peer::unheard(now)).collect();
        let round_trip = RoundTrip::default().bound();
        let highest_view = ViewNumber::NONE;
        Self { me, all, known, round_trip, highest_view, measures_from: now }
    }

    /// These are the replicas from now on.
    pub(crate) fn set_known(&mut self, known: ReplicaSet) {
        self.known = known;
    }

    /// The slot now has another machine, or none.
    pub(crate) fn forget(&mut self, now: Instant, id: ReplicaId) {
        self.all[id.index()] = Peer::unheard(now);
    }

    /// A datagram with this header arrived. Its incarnation is at least the known one, since the opener drops older ones.
    /// Returns whether its sender has restarted or changed its view.
    pub(crate) fn on_datagram(&mut self, now: Instant, header: &Header) -> bool {
        self.highest_view = self.highest_view.max(header.promised).max(header.view);
        let peer = &mut self.all[header.sender.index()];
        let restarted = peer.incarnation != Some(header.incarnation);
        if restarted {
            peer.incarnation = Some(header.incarnation);
            (peer.hears, peer.delivered, peer.leaving) = (ReplicaSet::EMPTY, Seq(0), None);
            peer.last_heartbeat = None;
        }
        // Promises only rise, so a datagram with a lower one was overtaken and is outdated.
        let moved = peer.view != header.view && (restarted || peer.promised <= header.promised);
        if restarted || moved {
            peer.view_changed = now;
            peer.view = header.view;
        }
        if restarted {
            (peer.promised, peer.promised_more) = (header.promised, None);
        } else if peer.promised < header.promised {
            (peer.promised, peer.promised_more) = (header.promised, Some(now));
        }
        (peer.last_heard, peer.refusals) = (now, 0);
        restarted || moved
    }

    /// Records what a heartbeat says. Returns whether that may call for another view.
    fn on_heartbeat(
        &mut self,
        now: Instant,
        (me, incarnation): (ReplicaId, Incarnation),
        from: ReplicaId,
        heartbeat: &Heartbeat<'_>,
    ) -> bool {
        let overtook = |(last, at): (u32, Instant)| {
            // After long silence, or a long pause of this replica, the sender's clock may have wrapped.
            let before = Duration::from_micros(last.wrapping_sub(heartbeat.sent_at).into());
            now.since(at) < LONGEST_WAY && !before.is_zero() && before <= LONGEST_WAY
        };
        if self.all[from.index()].last_heartbeat.is_some_and(overtook) {
            return false;
        }
        let mut hears = ReplicaSet::EMPTY;
        for heard in heartbeat.heard {
            let known = self.all[heard.replica.index()].incarnation;
            let present = if heard.replica == me { Some(incarnation) } else { known };
            if present.is_none_or(|present| present == heard.incarnation) {
                hears.insert(heard.replica);
            }
        }
        let of_me = heartbeat
            .heard
            .iter()
            .find(|heard| (heard.replica, heard.incarnation) == (me, incarnation));
        let peer = &mut self.all[from.index()];
        let leaving = heartbeat.leaving.then_some(heartbeat.promised);
        let news = peer.hears != hears || peer.leaving != leaving;
        peer.hears = hears;
        peer.delivered = heartbeat.delivered;
        peer.leaving = leaving;
        peer.last_heartbeat = Some((heartbeat.sent_at, now));
        if let Some(heard) = of_me
            && self.measures_from <= now
        {
            let total = microseconds(now).wrapping_sub(heard.echo);
            // A wrapped or implausible echo gives no sample.
            if let Some(measured) = total.checked_sub(heard.held_for)
                && measured < 1 << 30
            {
                peer.round_trip.sample(Duration::from_micros(measured.into()));
            }
        }
        // Only replicas that answer count. The round trips of the others are outdated.
        let answers = self
            .others()
            .filter(|(_, peer)| peer.hears.contains(me) && now.since(peer.last_heard) < RECENT);
        let bounds = answers.map(|(_, peer)| peer.round_trip.bound());
        self.round_trip = bounds.max().unwrap_or_else(|| RoundTrip::default().bound());
        news
    }

    /// This replica was paused. What arrives next has waited for it, and says nothing about the network.
    pub(crate) fn stood_still(&mut self, measures_from: Instant) {
        self.measures_from = measures_from;
    }

    /// A datagram to a replica came back refused. Gives whether it now counts as evidence.
    pub(crate) fn on_refused(&mut self, now: Instant, replica: ReplicaId) -> bool {
        self.all[replica.index()].last_refused = now;
        let refusals = &mut self.all[replica.index()].refusals;
        *refusals = refusals.saturating_add(1);
        *refusals == REFUSALS
    }

    /// The time after which an answer is overdue, for the slowest replica that answers at all.
    pub(crate) fn round_trip(&self) -> Duration {
        self.round_trip
    }

    /// The round trip to that replica.
    pub(crate) fn round_trip_to(&self, replica: ReplicaId) -> RoundTrip {
        self.all[replica.index()].round_trip
    }

    /// The highest view number that anybody was heard to know.
    pub(crate) fn highest_view(&self) -> ViewNumber {
        self.highest_view
    }

    fn heard(&self, now: Instant, silence: Duration) -> Vec<Heard> {
        self.others()
            .filter(|(_, peer)| peer.is_heard(now, silence))
            .filter_map(|(replica, peer)| {
                let (echo, at) = peer.last_heartbeat?;
                let held_for = u32::try_from(now.since(at).as_micros()).unwrap_or(u32::MAX);
                Some(Heard { replica, incarnation: peer.incarnation?, echo, held_for })
            })
            .collect()
    }

    fn others(&self) -> impl Iterator<Item = (ReplicaId, &Peer)> {
        (self.known - ReplicaSet::of(self.me)).iter().map(|id| (id, &self.all[id.index()]))
    }

    /// How long ago another replica was last heard, or this one started; none for this one.
    pub(crate) fn unheard_for(&self, replica: ReplicaId, now: Instant) -> Option<Duration> {
        (replica != self.me).then(|| now.since(self.all[replica.index()].last_heard))
    }

    /// The other replicas that may not be reachable at their known addresses.
    pub(crate) fn unreached(&self, now: Instant, silence: Duration) -> Vec<Unreached> {
        let unreached = |(id, peer): (ReplicaId, &Peer)| {
            let heard = peer.is_heard(now, silence);
            (!heard || !self.hears_me(id)).then_some(Unreached { id, heard })
        };
        self.others().filter_map(unreached).collect()
    }

    /// The incarnation of another replica, if it was ever heard.
    pub(crate) fn incarnation_of(&self, replica: ReplicaId) -> Option<Incarnation> {
        self.all[replica.index()].incarnation
    }

    /// The view that another replica said it is in.
    pub(crate) fn view_of(&self, replica: ReplicaId) -> ViewNumber {
        self.all[replica.index()].view
    }

    /// The highest view that another replica said it promised.
    pub(crate) fn promised_by(&self, replica: ReplicaId) -> ViewNumber {
        self.all[replica.index()].promised
    }

    /// Since when another replica says that it promised that, if it said before that it had promised less.
    pub(crate) fn promised_since(&self, replica: ReplicaId) -> Option<Instant> {
        self.all[replica.index()].promised_more
    }

    /// When another replica was first heard in its present view, or outside any view.
    pub(super) fn absent_since(&self, replica: ReplicaId) -> Instant {
        self.all[replica.index()].view_changed
    }

    /// How far another replica said it has delivered.
    pub(crate) fn delivered_by(&self, replica: ReplicaId) -> Seq {
        self.all[replica.index()].delivered
    }

    /// How far any member of a view said it has delivered.
    pub(crate) fn delivered_by_members(&self) -> Seq {
        let members = self.others().filter(|(_, peer)| peer.view != ViewNumber::NONE);
        members.map(|(_, peer)| peer.delivered).max().unwrap_or_default()
    }

    /// Whether another replica said that it wants a view without it: it is about to stop, or its disk is of no use.
    pub(crate) fn is_leaving(&self, replica: ReplicaId) -> bool {
        self.all[replica.index()].leaving.is_some()
    }

    /// All replicas that said so.
    pub(crate) fn leaving(&self) -> ReplicaSet {
        self.known.filter(|id| self.is_leaving(id))
    }

    /// Whether it said so once it had promised that view.
    pub(super) fn is_leaving_since(&self, replica: ReplicaId, view: ViewNumber) -> bool {
        self.all[replica.index()].leaving.is_some_and(|promised| promised >= view)
    }

    /// Whether datagrams to another replica come back refused.
    pub(super) fn is_refused(&self, replica: ReplicaId) -> bool {
        self.all[replica.index()].refusals >= REFUSALS
    }

    /// Whether another replica was heard within `silence`, or its port has refused a datagram within `refusal`.
    pub(crate) fn is_heard_or_down(
        &self,
        replica: ReplicaId,
        now: Instant,
        silence: Duration,
        refusal: Duration,
    ) -> bool {
        let peer = &self.all[replica.index()];
        peer.is_heard(now, silence) || peer.refusals > 0 && now.since(peer.last_refused) <= refusal
    }

    /// Whether another replica said that it hears this replica, in this incarnation of both.
    pub(super) fn hears_me(&self, replica: ReplicaId) -> bool {
        self.all[replica.index()].hears.contains(self.me)
    }

    /// The replicas that another one says it hears.
    pub(crate) fn hears(&self, replica: ReplicaId) -> Vec<ReplicaId> {
        self.all[replica.index()].hears.iter().collect()
    }

    /// Whether a replica in this view is heard.
    pub(crate) fn hears_in(&self, view: ViewNumber, now: Instant, silence: Duration) -> bool {
        self.others().any(|(_, peer)| peer.is_heard(now, silence) && peer.view == view)
    }

    /// Whether a replica in this view or a later one is heard.
    pub(crate) fn hears_from(&self, view: ViewNumber, now: Instant, silence: Duration) -> bool {
        self.others().any(|(_, peer)| peer.is_heard(now, silence) && peer.view >= view)
    }

    /// The replicas that are heard and are members of some view.
    pub(crate) fn members_heard(&self, now: Instant, silence: Duration) -> Vec<ReplicaId> {
        let member = |peer: &Peer| peer.is_heard(now, silence) && peer.view != ViewNumber::NONE;
        self.others().filter(|(_, peer)| member(peer)).map(|(id, _)| id).collect()
    }

    /// Whether a member of a view that may work is heard. That member has promised no other view, is not leaving, and hears
    /// this replica and a majority that includes itself. While the voters change, a majority of either set will do.
    pub(super) fn hears_member(&self, now: Instant, silence: Duration, quorum: Quorum) -> bool {
        self.others().any(|(id, peer)| {
            peer.is_heard(now, silence)
                && peer.view != ViewNumber::NONE
                && peer.promised == peer.view
                && peer.leaving.is_none()
                && peer.hears.contains(self.me)
                && [quorum.voters, quorum.before]
                    .iter()
                    .any(|set| set.has_majority_in(peer.hears | ReplicaSet::of(id)))
        })
    }

    /// Whether other replicas are agreeing on a view: a `sound` replica is heard, is in no view, and has reported a new
    /// promise since `since`. If the proposer is not sound, a majority must have promised that view.
    pub(crate) fn hears_change(
        &self,
        now: Instant,
        silence: Duration,
        since: Instant,
        (sound, quorum): (ReplicaSet, Quorum),
    ) -> bool {
        let changes = |peer: &Peer| {
            peer.is_heard(now, silence)
                && peer.view == ViewNumber::NONE
                && peer.promised_more.is_some_and(|at| at >= since)
        };
        let changing = || self.others().filter(|(_, peer)| changes(peer));
        let promised = |number| {
            changing().filter(|(_, peer)| peer.promised == number).map(|(id, _)| id).collect()
        };
        changing().filter(|(id, _)| sound.contains(*id)).any(|(_, peer)| {
            sound.contains(peer.promised.proposer) || quorum.is_met_by(promised(peer.promised))
        })
    }

    /// Whether this replica and another one hear each other.
    pub(crate) fn is_connected(&self, id: ReplicaId, now: Instant, silence: Duration) -> bool {
        let peer = &self.all[id.index()];
        peer.is_heard(now, silence) && peer.hears.contains(self.me)
    }

    fn links(&self, now: Instant, silence: Duration, quorum: Quorum) -> Links {
        let mut present = ReplicaSet::of(self.me);
        let mut hears = [ReplicaSet::EMPTY; MAX_SLOTS];
        for (id, peer) in self.others().filter(|(_, peer)| peer.is_heard(now, silence)) {
            present.insert(id);
            hears[id.index()] = peer.hears;
        }
        hears[self.me.index()] = present;
        Links { present, hears, quorum }
    }
}

impl Peer {
    fn unheard(now: Instant) -> Self {
        Self {
            incarnation: None,
            view: ViewNumber::NONE,
            promised: ViewNumber::NONE,
            promised_more: None,
            view_changed: now,
            last_heard: now,
            refusals: 0,
            last_refused: now,
            hears: ReplicaSet::EMPTY,
            delivered: Seq(0),
            leaving: None,
            last_heartbeat: None,
            round_trip: RoundTrip::default(),
        }
    }

    fn is_heard(&self, now: Instant, silence: Duration) -> bool {
        self.incarnation.is_some()
            && self.refusals < REFUSALS
            && now.since(self.last_heard) <= silence
    }
}

/// A point in time as heartbeats carry it.
fn microseconds(now: Instant) -> u32 {
    u32::try_from((now.0 / 1_000) & u64::from(u32::MAX)).expect("masked to 32 bits")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What waited in the socket while this replica was paused comes first, with the present time.
    #[test]
    fn heartbeats_after_a_long_pause_count() {
        let (me, other, incarnation) = (ReplicaId(0), ReplicaId(1), Incarnation(7));
        let heard = [Heard { replica: me, incarnation, echo: 0, held_for: 0 }];
        let hears_me = |sent_at: u64, heard, now| {
            let sent_at = u32::try_from(sent_at & u64::from(u32::MAX)).unwrap();
            let (delivered, promised) = (Seq(0), ViewNumber::NONE);
            let heartbeat = Heartbeat { sent_at, delivered, leaving: false, promised, heard };
            let mut peers = Peers::new(me, ReplicaSet::below(3), Instant(1));
            peers.on_heartbeat(now, (me, incarnation), other, &heartbeat);
            (peers, heartbeat)
        };
        let minute = 60_000_000;
        let now = Instant(100 * 60_000_000_000);
        for pause in [1, 35, 36, 40, 70, 72, 200] {
            let (mut peers, _) = hears_me(5, &[], now);
            assert_eq!(peers.hears(other), []);
            let (_, fresh) = hears_me(5 + pause * minute, &heard, now);
            peers.on_heartbeat(now, (me, incarnation), other, &fresh);
            assert_eq!(peers.hears(other), [me], "after {pause} minutes");
            let (_, overtaken) = hears_me(4 + pause * minute, &[], now);
            peers.on_heartbeat(now, (me, incarnation), other, &overtaken);
            assert_eq!(peers.hears(other), [me], "after {pause} minutes, one that was overtaken");
        }
    }
}
