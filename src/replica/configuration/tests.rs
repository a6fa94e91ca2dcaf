//! What a replica makes of a configuration that it is told, where the simulator never goes.

use crate::config::Config;
use crate::entry::{Body, Configuration, DiskState, Entry, Record};
use crate::replica::{Event, Fate, Replica};
use crate::types::{DiskId, Incarnation, Instant, List, ReplicaId, ReplicaSet, Seq, ViewNumber};
use crate::wire::{ClusterId, ClusterKey};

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

/// It gives place 0 a new tenure, at the same address.
fn told(round: u64, first_disk: u64) -> Configuration {
    let all = ReplicaSet::below(3);
    let mut told = Configuration {
        number: 2,
        view: view(round),
        places: list(&[0, 1, 2]),
        ..Configuration::default()
    };
    (told.wanted, told.voters, told.first, told.first_disk) = (all, all, all, DiskId(first_disk));
    told.tenures[0] = 1;
    told
}

#[test]
fn a_tenure_begins_only_once_the_disk_says_that_it_is_lost() {
    let mut replica = started(&[0, 1, 2], Record::Formatted(vec![DiskId(9); 3]));
    replica.on_configuration(NOW, told(5, 9));
    replica.settle(NOW, &mut Vec::new());
    assert_eq!((replica.disk_state(), replica.fate()), (DiskState::Lost, None));
    replica.handle(NOW, Event::Synced { writes: 1 }, &mut Vec::new());
    assert_eq!(replica.fate(), Some(Fate::NewTenure(1)));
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
    assert_eq!(replica.fate(), Some(Fate::OtherCluster));
    assert!(!replica.takes_part());
}

#[test]
fn a_list_that_cannot_be_the_first_never_says_who_votes() {
    assert!(!started(&[0, 1, 4], Record::Recovered).takes_part());
    let replica = started(&[0, 1, 4], Record::Formatted(vec![DiskId(9); 5]));
    assert!(replica.takes_part());
    assert_eq!(replica.quorum().voters, ReplicaSet::below(5));
}
