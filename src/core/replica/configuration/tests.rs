//! How a replica treats a configuration from another one, in cases that the simulator never reaches.

use std::time::Duration;

use crate::core::config::Config;
use crate::core::messages::entry::{Body, Configuration, DiskState, Entry, Record};
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::core::replica::{Effect, Event, ExitReason, Replica};
use crate::model::types::{
    DiskId, Incarnation, Instant, List, ReplicaId, ReplicaSet, Seq, ViewNumber,
};

const NOW: Instant = Instant(1);

fn list(ids: &[u8]) -> List {
    ids.iter().map(|id| (ReplicaId(*id), format!("host{id}:7100"))).collect()
}

fn view(round: u64) -> ViewNumber {
    ViewNumber { round, proposer: ReplicaId(0) }
}

/// Replica 0, which has delivered the beginning of view 5.
fn started(ids: &[u8], first: Record) -> Replica {
    let config = Config::with_list(ReplicaId(0), list(ids)).unwrap();
    let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
    let mut replica = Replica::new(config, Incarnation(7), &key, 1, NOW);
    let entry = Entry { seq: Seq(1), view: view(5), body: Body::View(vec![replica.me], None) };
    for record in
        [first, Record::Promise(view(5)), Record::Append(entry), Record::Delivered(Seq(1))]
    {
        replica.replay(record);
    }
    replica
}

/// A configuration that gives slot 0 a new generation, at the same address.
fn told(round: u64, first_disk: u64) -> Configuration {
    let all = ReplicaSet::below(3);
    let mut told = Configuration {
        number: 2,
        view: view(round),
        slots: list(&[0, 1, 2]),
        ..Configuration::default()
    };
    (told.wanted, told.voters, told.first, told.first_disk) = (all, all, all, DiskId(first_disk));
    told.generations[0] = 1;
    told
}

#[test]
fn a_generation_begins_only_once_the_disk_says_that_it_is_lost() {
    let mut replica = started(&[0, 1, 2], Record::Formatted(vec![DiskId(9); 3]));
    replica.on_configuration(NOW, told(5, 9));
    replica.settle(NOW, &mut Vec::new());
    assert_eq!((replica.disk_state(), replica.exit_reason()), (DiskState::Lost, None));
    replica.handle(NOW, Event::Synced { writes: 1 }, &mut Vec::new());
    assert_eq!(replica.exit_reason(), Some(ExitReason::NewGeneration(1)));
}

/// A machine of the cluster from whose backup this one was restored may still run.
#[test]
fn a_configuration_from_before_the_last_delivered_view_is_ignored() {
    let mut replica = started(&[0, 1, 2], Record::Recovered);
    replica.on_configuration(NOW, told(4, 9));
    assert!(replica.configuration().is_first() && replica.takes_part());
}

#[test]
fn a_replica_that_made_a_new_cluster_by_mistake_ends() {
    let mut replica = started(&[0], Record::Formatted(vec![DiskId(8)]));
    replica.on_configuration(NOW, told(5, 9));
    assert_eq!(replica.exit_reason(), Some(ExitReason::OtherCluster));
    assert!(!replica.takes_part());
}

#[test]
fn a_list_that_cannot_be_the_first_never_says_who_votes() {
    assert!(!started(&[0, 1, 4], Record::Recovered).takes_part());
    let replica = started(&[0, 1, 4], Record::Formatted(vec![DiskId(9); 5]));
    assert!(replica.takes_part());
    assert_eq!(replica.quorum().voters, ReplicaSet::below(5));
}

/// r0 was once the only voter, and has lost everything since. Its own promise must not suffice.
#[test]
fn an_accepted_disk_from_before_a_change_forms_no_view_alone() {
    let proposed = |is_told: bool, after: u64| {
        let mut replica = started(&[0], Record::Lost);
        replica.replay(Record::Accepted);
        if is_told {
            replica.on_configuration(
                NOW,
                Configuration { generations: Default::default(), ..told(6, 9) },
            );
        }
        for step in 0..after {
            let now = NOW + Duration::from_millis(step);
            replica.handle(now, Event::Timeout, &mut Vec::new());
            replica.settle(now, &mut Vec::new());
        }
        replica.counters().views_proposed > 0
    };
    assert!(!proposed(false, 250), "the others have had no time to tell it");
    assert!(proposed(false, 1_000) && !proposed(true, 1_000));
}

#[test]
fn a_silent_replica_is_looked_for_at_both_of_its_addresses() {
    let mut replica = started(&[0, 1, 2], Record::Recovered);
    let mut renumbered = Configuration { generations: Default::default(), ..told(5, 9) };
    renumbered.slots[1].1 = "old:7100".to_owned();
    replica.on_configuration(NOW, renumbered);
    let mut effects = Vec::new();
    for step in 0..160 {
        let now = NOW + Duration::from_millis(25 * step);
        replica.handle(now, Event::Timeout, &mut effects);
        replica.send(now, &mut effects);
    }
    let tried = effects.iter().filter_map(|effect| match effect {
        Effect::Addresses(list) => Some(list[0].1.as_str()),
        _ => None,
    });
    assert_eq!(Vec::from_iter(tried.take(3)), ["old:7100", "host1:7100", "old:7100"]);
}
