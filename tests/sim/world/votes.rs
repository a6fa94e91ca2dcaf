//! The checks of a list that changes (docs/internals/members.md). Each looks at one rule from outside. So a broken rule shows at
//! once, not only in the rare run in which it loses an answered call.

use ftqueue::testing::{Body, Chunk, Datagram, Entry, Member, Quorum, Record, ReplicaSet};

use super::World;
use super::machines::{logs_of, machine_at};
use crate::check::{holders_of, meets, quorum_of};

impl World {
    /// A3 and A9: members have promised, so they must be enough. A promise fences those that its last view named.
    pub(super) fn check_votes_in(&self, index: usize, datagram: &Datagram) {
        for chunk in &datagram.chunks {
            match chunk {
                Chunk::NewView { number, members, quorum, passive, .. } => {
                    let quorum = quorum.unwrap_or_else(|| Quorum::of(self.ledger.first()));
                    let members = members.iter().map(|member| member.id).collect::<ReplicaSet>();
                    assert!(
                        meets(members, quorum),
                        "{number} has the promises of {members:?}, of {quorum:?}"
                    );
                    let takes_turns = meets(members - *passive, Quorum::of(quorum.voters));
                    assert!(takes_turns, "in {number}, no majority takes turns");
                }
                Chunk::Promise { log, .. } => {
                    let entry = log
                        .boundaries
                        .last()
                        .and_then(|last| self.nodes[index].log.get(last.first.0));
                    let Some(Entry { body: Body::View(members, _), .. }) = entry else { continue };
                    for member in members {
                        let covers = |fence: &Member| {
                            fence.id == member.id && fence.incarnation >= member.incarnation
                        };
                        assert!(
                            log.fences.iter().any(covers),
                            "r{index} promises without a fence for {member:?}"
                        );
                    }
                }
                _ => {}
            }
        }
    }

    /// Notes an answer to RECOVER on its way to a machine.
    pub(super) fn note_recovery(&mut self, from: usize, to: usize) {
        for chunk in self.last_read[from].1.iter().flat_map(|datagram| &datagram.chunks) {
            if let Chunk::Recovery { voters, .. } = chunk {
                let answer =
                    (self.nodes[from].machine.id, voters.unwrap_or_else(|| self.ledger.first()));
                self.nodes[to].machine.answers.push(answer);
            }
        }
    }

    /// A replica is about to write a record.
    pub(super) fn check_votes_before(&self, index: usize, record: &Record) {
        match record {
            Record::Append(entry) if entry.name().is_none() => {
                self.check_voters_follow(index, entry)
            }
            // A8: one of every majority has answered.
            Record::Recovered => {
                let answers = &self.nodes[index].machine.answers;
                let answered: ReplicaSet = answers.iter().map(|(from, _)| *from).collect();
                let is_enough =
                    |(_, voters): &(_, ReplicaSet)| 2 * (*voters - answered).len() < voters.len();
                assert!(
                    answers.iter().any(is_enough),
                    "r{index} recovers with the answers of {answered:?}"
                );
            }
            _ => {}
        }
    }

    /// A4: a view has the voters of the view before it. It changes or forgets them only after a change that can be over.
    fn check_voters_follow(&self, index: usize, entry: &Entry) {
        let (first, log) = (self.ledger.first(), &self.nodes[index].log);
        let mut earlier = (1..entry.seq.0).rev().filter_map(|seq| log.get(seq));
        let Some((last, old)) = earlier.find_map(|last| Some((last, quorum_of(last, first)?)))
        else {
            return;
        };
        let new = quorum_of(entry, first).expect("it begins a view");
        let is_over = old.before.is_empty()
            || self.ledger.entries().get(last.seq.0 as usize - 1) == Some(last)
            || meets(holders_of(&logs_of(&self.nodes), last), old);
        let follows = new == Quorum::of(old.voters) || new.before == old.voters;
        assert!(new == old || is_over && follows, "{} has {new:?} after {old:?}", entry.view);
    }

    /// A10: a replica that knows a slot's new address accepts no other machine for that slot.
    pub(super) fn check_replaced_are_unheard(&self) {
        for (index, node) in self.nodes.iter().enumerate() {
            let Some(report) = node.replica.as_ref().map(|it| it.report(node.local(self.now)))
            else {
                continue;
            };
            for place in report.configuration.slots.iter().filter(|place| place.generation > 0) {
                let heard = report
                    .peers
                    .iter()
                    .find(|peer| peer.id == place.id)
                    .and_then(|peer| peer.incarnation);
                let incarnation =
                    heard.filter(|incarnation| incarnation.generation() <= place.generation);
                let machine = incarnation
                    .and_then(|incarnation| self.machine_of(Member { id: place.id, incarnation }));
                assert!(
                    machine.is_none_or(|machine| machine == machine_at(&place.address).0),
                    "r{index} takes machine {machine:?} for {place:?}"
                );
            }
        }
    }
}
