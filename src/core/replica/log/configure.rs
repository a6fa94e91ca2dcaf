//! What delivered entries do to the configuration (docs/internals/members.md, A1). It depends only on the log, so all
//! replicas and snapshots arrive at the same one.

use crate::core::messages::entry::Configuration;
use crate::model::operation::{Command, Configure, Objection};
use crate::model::types::{
    DiskId, Incarnation, List, Quorum, ReplicaSet, ViewNumber, address_in, ids_of,
};

impl Configuration {
    /// Executes a command of an entry of `view`, if it is about the list. Gives its caller's answer, if it has one.
    pub fn execute(
        &mut self,
        view: ViewNumber,
        command: &Command,
    ) -> Option<Result<u64, Objection>> {
        match command {
            Command::Configure(asked) if self.wants(&asked.list) => Some(Ok(self.number)),
            Command::Configure(asked) => Some(self.followed_by(asked).map(|next| {
                *self = Self { view, ..next };
                self.number
            })),
            Command::InForce(number) if *number == self.number && self.is_settling() => {
                (self.in_force, self.view) = (true, view);
                (self.former, self.moved) = (ReplicaSet::EMPTY, ReplicaSet::EMPTY);
                self.slots.retain(|(id, _)| self.wanted.contains(*id));
                None
            }
            _ => None,
        }
    }

    /// The first entry of a view is delivered.
    pub fn begin_view(&mut self, view: ViewNumber, quorum: Option<Quorum>) {
        if let Some(Quorum { voters, .. }) = quorum
            && voters != self.voters
            && !self.is_first()
        {
            // The view waited for the moved replicas.
            (self.former, self.moved) = (self.voters, ReplicaSet::EMPTY);
            (self.voters, self.view) = (voters, view);
        }
    }

    /// Whether the wanted replicas vote, but that is not in force yet.
    pub(crate) fn is_settling(&self) -> bool {
        self.voters == self.wanted && !self.in_force
    }

    /// Whether it asks for this very list.
    pub(crate) fn wants(&self, list: &List) -> bool {
        self.slots.iter().filter(|(id, _)| self.wanted.contains(*id)).eq(list)
    }

    /// The configuration that an operation makes of this one.
    pub(crate) fn followed_by(&self, asked: &Configure) -> Result<Self, Objection> {
        let number = self.number;
        if asked.number != number + 1 || self.is_first() && asked.first.is_empty() {
            return Err(Objection::Outdated { number });
        }
        let wanted = ids_of(&asked.list);
        if !self.former.is_empty() && wanted != self.voters {
            return Err(Objection::UnderWay { number });
        }
        let mut next = Self { number: asked.number, in_force: false, wanted, ..self.clone() };
        if self.is_first() {
            (next.voters, next.first) = (ids_of(&asked.first), ids_of(&asked.first));
            next.slots.clone_from(&asked.first);
        }
        if next.first_disk == DiskId(0) {
            next.first_disk = asked.first_disk;
        }
        next.assign_slots(&asked.list)?;
        if next.is_too_long() { Err(Objection::TooLong) } else { Ok(next) }
    }

    /// Each slot that gets a new address begins a generation (A10). Replicas that leave keep their slots while they are
    /// needed.
    fn assign_slots(&mut self, list: &List) -> Result<(), Objection> {
        let leaving = (self.voters | self.former) - self.wanted;
        for (id, address) in list {
            if address_in(&self.slots, *id) == Some(address) {
                continue;
            }
            let holder =
                self.slots.iter().find(|(other, its)| leaving.contains(*other) && its == address);
            if let Some((id, _)) = holder {
                return Err(Objection::AddressTaken { id: *id });
            }
            if self.generation_of(*id) == Incarnation::MAX_GENERATION {
                return Err(Objection::WornOut { id: *id });
            }
            self.generations[id.index()] += 1;
            self.moved.insert(*id);
        }
        self.moved = self.moved & self.voters & self.wanted;
        self.slots.retain(|(id, _)| leaving.contains(*id));
        self.slots.extend_from_slice(list);
        self.slots.sort();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::codec::{Reader, Writer};
    use crate::model::types::ReplicaId;

    const VIEW: ViewNumber = ViewNumber { round: 1, proposer: ReplicaId(0) };

    /// "0a 1b" has replica 0 at the address "a".
    fn list(text: &str) -> List {
        let slot = |word: &str| (ReplicaId(word.as_bytes()[0] - b'0'), word[1..].to_owned());
        text.split(' ').map(slot).collect()
    }

    fn set(configuration: &mut Configuration, number: u64, text: &str) -> Result<u64, Objection> {
        let asked = Configure::new(number, list(text)).unwrap();
        let asked = Configure { first: list("0a 1b 2c"), ..asked };
        configuration.execute(VIEW, &asked.into()).unwrap()
    }

    fn take_up(configuration: &mut Configuration) {
        let quorum = Quorum { voters: configuration.wanted, before: configuration.voters };
        configuration.begin_view(VIEW, Some(quorum));
    }

    #[test]
    fn a_removed_replica_keeps_its_slot_until_the_change_is_in_force() {
        let mut it = Configuration::default();
        let mut versions = vec![it.version()];
        assert_eq!(set(&mut it, 2, "0a 1b 3d"), Ok(2));
        it.execute(VIEW, &Command::InForce(2));
        assert!(!it.in_force, "the voters have not changed");
        versions.push(it.version());
        take_up(&mut it);
        versions.push(it.version());
        assert_eq!(it.slots, list("0a 1b 2c 3d"));
        assert_eq!(set(&mut it, 3, "0a"), Err(Objection::UnderWay { number: 2 }));
        it.execute(VIEW, &Command::InForce(2));
        versions.push(it.version());
        assert_eq!(it.slots, list("0a 1b 3d"));
        assert!(versions.is_sorted_by(|one, next| one < next), "{versions:?}");

        let mut bytes = Vec::new();
        it.encode(&mut Writer::new(&mut bytes));
        assert_eq!(Configuration::decode(&mut Reader::new(&bytes)), Ok(it));
    }

    #[test]
    fn a_command_counts_once_and_a_late_one_not_at_all() {
        let mut it = Configuration::default();
        assert_eq!(set(&mut it, 2, "0a 1b 3d"), Ok(2));
        assert_eq!(set(&mut it, 2, "0a 1b 3d"), Ok(2));
        assert_eq!(set(&mut it, 2, "0a"), Err(Objection::Outdated { number: 2 }));
        assert_eq!(set(&mut it, 3, "0a 1b 2c"), Ok(3), "taken back");
        assert_eq!(set(&mut it, 2, "0a 1b 3d"), Err(Objection::Outdated { number: 3 }));
        assert_eq!(it.slots, list("0a 1b 2c"));
    }

    #[test]
    fn each_address_of_a_slot_has_a_generation() {
        let mut it = Configuration::default();
        set(&mut it, 2, "0a 1x 2c 3d 4e").unwrap();
        assert_eq!(
            (&it.generations[..5], it.moved),
            (&[0, 1, 0, 1, 1][..], ReplicaSet::of(ReplicaId(1)))
        );
        set(&mut it, 3, "0a 1x 2c").unwrap();
        set(&mut it, 4, "0a 1x 3d").unwrap();
        assert_eq!(it.generations[..5], [0, 1, 0, 2, 1], "the same address, after a time without");
        it.generations[4] = Incarnation::MAX_GENERATION;
        assert_eq!(set(&mut it, 5, "4e"), Err(Objection::WornOut { id: ReplicaId(4) }));
    }

    #[test]
    fn addresses_are_distinct_and_fit_a_datagram() {
        let mut it = Configuration::default();
        assert_eq!(set(&mut it, 2, "0a 1b 3c"), Err(Objection::AddressTaken { id: ReplicaId(2) }));
        let long = (3..8).map(|id| format!("{id}{id:0160}")).collect::<Vec<_>>().join(" ");
        assert_eq!(set(&mut it, 2, &long), Err(Objection::TooLong));
        assert_eq!(it, Configuration::default());
    }
}
