//! What a replica does for workers, each rule by itself.

use std::time::Duration;

use super::open::Call;
use crate::config::UNSENT_BYTES;
use crate::operation::work::limits::MAX_IDS;
use crate::operation::work::{Content, Work};
use crate::operation::{Action, Command, Operation, Upkeep, decode_operations};
use crate::replica::view::NewView;
use crate::replica::*;
use crate::types::{Level, ReplicaId};
use crate::wire::ClusterId;

const START: Instant = Instant(1);

/// One that is alone, in a view that works.
fn member() -> Replica {
    let me = ReplicaId(0);
    let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
    let mut replica = Replica::new(Config::new(me, 1).unwrap(), Incarnation(7), &key, 1, START);
    let number = ViewNumber { round: 1, proposer: me };
    let view = View { number, members: vec![replica.me], start: Seq(1), quorum: replica.quorum() };
    let ring = replica.begin_ring(NewView {
        view,
        source: me,
        boundaries: Vec::new(),
        names_voters: false,
    });
    replica.status = Status::Member(ring);
    replica
}

fn push() -> Operation {
    let items = vec![Content::new(1, Vec::new(), b"a")];
    Operation::new(Work::Push { queue: "mail".into(), items }, None)
}

/// What waits to be multicast and is no caller's, as the others will read it.
fn upkeep(replica: &mut Replica) -> Vec<Upkeep> {
    let mut payload = Vec::new();
    if replica.calls.unsent.has_upkeep() {
        payload = replica.calls.pack(START, LocalSeq(1), usize::MAX, Level::WIDE, false);
    }
    let operations = decode_operations(&payload).expect("replicas read what replicas write");
    let upkeep = |operation: Operation| match operation.command {
        Command::Upkeep(upkeep) => Upkeep::clone(&upkeep),
        other => panic!("{other:?}"),
    };
    operations.into_iter().map(upkeep).collect()
}

/// An operation with more leases would be unreadable.
#[test]
fn however_much_was_handed_to_one_that_is_gone_is_given_back() {
    let mut replica = member();
    let handed: Vec<u64> = (1..=2 * MAX_IDS as u64 + 5).collect();
    replica.give_back(handed.clone());
    let given_back = upkeep(&mut replica).into_iter().flat_map(|upkeep| match upkeep {
        Upkeep::GiveBack { leases } => leases,
        other => panic!("{other:?}"),
    });
    assert_eq!(given_back.collect::<Vec<_>>(), handed);
}

/// Without a majority nothing can be multicast, perhaps for days.
#[test]
fn ticks_that_cannot_leave_do_not_pile_up() {
    let mut replica = member();
    let receive = Work::Receive {
        queues: vec!["mail".into()],
        most: 1,
        lease: None,
        riders: Default::default(),
    };
    for operation in [push(), Operation::new(receive, None)] {
        replica.queues.deliver(replica.me, &operation);
    }
    for second in 1..=100 {
        replica.tick(START + Duration::from_secs(second));
    }
    assert_eq!(upkeep(&mut replica), [Upkeep::Tick { from: 0 }]);
}

/// Otherwise, a producer that uploads much would keep workers from acking.
#[test]
fn long_pushes_that_wait_refuse_only_pushes() {
    let mut replica = member();
    let mut is_refused = |id, operation| {
        let mut effects = Vec::new();
        let deadline = START + Duration::from_secs(9);
        let call = Call { id: CallId(id), operation, deadline, wait_until: None };
        replica.on_call(START, call, &mut effects);
        if id == 1 {
            let bytes = vec![0; UNSENT_BYTES].into();
            replica.calls.unsent.add_upkeep(Upkeep::Piece { upload: 1, bytes });
        }
        match effects.as_slice() {
            [] => false,
            [Effect::Answer { result: Err(Refusal::Backlogged { .. }), .. }] => true,
            other => panic!("{other:?}"),
        }
    };
    assert!(!is_refused(1, push()));
    assert!(is_refused(2, push()));
    assert!(!is_refused(3, Operation::new(Work::Ack { leases: vec![1] }, None)));
    assert!(!is_refused(4, Operation::new(Action::Create { label: 7 }, None)));
}
