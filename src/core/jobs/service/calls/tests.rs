//! What the service does for workers, each rule by itself.

use std::time::Duration;

use super::admit::Call;
use crate::core::config::{Config, UNSENT_BYTES};
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{CallId, Effect, Refusal, Unavailable};
use crate::model::operation::work::limits::MAX_IDS;
use crate::model::operation::work::{Content, JobOp, Released, SettingChanges};
use crate::model::operation::{Command, IntegerOp, InternalOp, Operation, decode_operations};
use crate::model::types::{
    Incarnation, Instant, Level, LocalSeq, Member, Quorum, ReplicaId, ReplicaSet,
};

const START: Instant = Instant(1);
const ME: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };

/// One member, in a view that works. Another replica is away, and may have told its level.
struct Alone(Option<Level>);

const ALONE: &Alone = &Alone(None);

impl Cluster for Alone {
    fn rank(&self) -> Option<usize> {
        Some(0)
    }
    fn members(&self) -> ReplicaSet {
        ReplicaSet::of(ME.id)
    }
    fn is_leaving(&self) -> bool {
        false
    }
    fn quorum(&self) -> Quorum {
        Quorum::of(ReplicaSet::of(ME.id))
    }
    fn connected(&self, _: Instant) -> ReplicaSet {
        ReplicaSet::of(ME.id)
    }
    fn able(&self, _: Instant) -> ReplicaSet {
        ReplicaSet::of(ME.id)
    }
    fn sources(&self, _: Instant) -> ReplicaSet {
        ReplicaSet::EMPTY
    }
    fn all_take_part(&self) -> bool {
        false
    }
    fn is_caught_up(&self) -> bool {
        true
    }
    fn levels(&self) -> impl Iterator<Item = (ReplicaId, Option<Level>)> {
        [(ME.id, Some(Level::HIGHEST)), (ReplicaId(1), self.0)].into_iter()
    }
    fn cannot_answer(&self, _: Instant) -> Option<(Unavailable, String)> {
        None
    }
    fn lacks_majority(&self, _: Instant) -> Option<(Unavailable, String)> {
        None
    }
    fn removed_for_good(&self, _: Instant) -> Option<String> {
        None
    }
    fn describe_unsent(&self, _: Instant) -> String {
        "its turn".to_owned()
    }
    fn describe_undelivered(&self, _: Instant) -> String {
        "acks".to_owned()
    }
    fn next_message(&self) -> LocalSeq {
        LocalSeq(1)
    }
    fn message_limit(&self) -> usize {
        1_000
    }
    fn waits_for_slice(&self, _: LocalSeq) -> bool {
        false
    }
    fn calendar(&self, _: Instant) -> Option<u64> {
        None
    }
    fn time_of_call(&self, _: Instant) -> Option<u64> {
        None
    }
    fn disk_is_full(&self) -> bool {
        false
    }
    fn cannot_spill(&self) -> bool {
        false
    }
}

fn service() -> Service {
    Service::new(&Config::new(ME.id, 1).unwrap(), ME, 1)
}

fn push() -> Operation {
    let items = vec![Content::new(1, Vec::new(), b"a")];
    Operation::new(JobOp::Push { queue: "mail".into(), items }, None)
}

/// The internal operations that wait to be multicast, as the others will read them.
fn internal(service: &mut Service) -> Vec<InternalOp> {
    let mut payload = Vec::new();
    if service.calls.unsent.least_message().is_some() {
        payload = service.calls.pack(START, LocalSeq(1), usize::MAX, false);
    }
    let operations = decode_operations(&payload).expect("replicas read what replicas write");
    let internal = |operation: Operation| match operation.command {
        Command::Internal(internal) => InternalOp::clone(&internal),
        other => panic!("{other:?}"),
    };
    operations.into_iter().map(internal).collect()
}

/// What leaves for a first push, after these operations were executed. None if the push is refused for an upgrade.
fn sent_for_push(executed: &[Operation], cluster: &Alone) -> Option<Vec<Command>> {
    let (mut service, deadline) = (service(), START + Duration::from_secs(1));
    executed.iter().for_each(|it| drop(service.state.queues.deliver(ME, it)));
    let (call, mut effects) =
        (Call { id: CallId(1), operation: push(), deadline, wait_until: None }, Vec::new());
    service.call(cluster, START, call, &mut effects);
    assert_eq!(service.pending().bytes, 0, "nothing leaves yet");
    service.begin_turn(cluster, START);
    if let [Effect::Answer { result: Err(Refusal::Unavailable { reason, .. }), .. }] = &effects[..]
    {
        let waiting_for = vec![ReplicaId(1)];
        assert_eq!(*reason, Unavailable::UpgradeUnderWay { waiting_for, is_held: false });
        assert_eq!(service.pending().bytes, 0, "the level stays");
        return None;
    }
    let sent = decode_operations(&service.pack(START, LocalSeq(1), 1_000, false)).unwrap();
    Some(sent.into_iter().map(|it| it.command).collect())
}

fn opening(level: Level) -> Option<Vec<Command>> {
    let limit = InternalOp::Limit { memory: service().config.memory };
    let id = (level == Level::HIGHEST).then_some(InternalOp::Identify { id: 1, now: 7 });
    let internal = [InternalOp::Raise { level }].into_iter().chain(id).chain([limit]);
    Some(internal.map(Command::from).chain([push().command]).collect())
}

fn raise(level: Level) -> Operation {
    Operation::new(InternalOp::Raise { level }, None)
}

#[test]
fn the_first_call_of_a_new_cluster_follows_its_level_and_its_limit() {
    assert_eq!(sent_for_push(&[], ALONE), opening(Level::HIGHEST));
    assert_eq!(sent_for_push(&[], &Alone(Some(Level::PREVIOUS))), opening(Level::PREVIOUS));
}

#[test]
fn a_majority_raises_an_old_state_only_to_the_previous_level() {
    for old in [vec![push()], vec![raise(Level::V0_5), push()]] {
        for cluster in [ALONE, &Alone(Some(Level::HIGHEST))] {
            assert_eq!(sent_for_push(&old, cluster), opening(Level::PREVIOUS));
        }
    }
}

#[test]
fn no_rise_passes_a_replica_that_holds_an_earlier_upgrade() {
    assert_eq!(sent_for_push(&[raise(Level::V0_5), push()], &Alone(Some(Level::V0_5))), None);
}

#[test]
fn the_previous_rules_hold_until_all_replicas_have_told_a_higher_level() {
    for (level, told, expected) in [
        (Level::PREVIOUS, None, true),
        (Level::PREVIOUS, Some(Level::PREVIOUS), true),
        (Level::PREVIOUS, Some(Level::HIGHEST), false),
        (Level::HIGHEST, None, false),
    ] {
        let mut service = service();
        service.state.queues.deliver(ME, &raise(level));
        service.begin_turn(&Alone(told), START);
        assert_eq!(service.follows_previous_release(&Alone(told)), expected, "{level:?} {told:?}");
        // An upgraded cluster gets its id.
        if level == Level::HIGHEST {
            assert_eq!(internal(&mut service), [InternalOp::Identify { id: 1, now: 7 }]);
        }
        assert!(!service.calls.unsent.has_internal(), "one replica is away");
    }
}

/// An operation with more leases would be unreadable.
#[test]
fn however_much_was_handed_to_one_that_is_gone_is_given_back() {
    let mut service = service();
    let handed: Vec<u64> = (1..=2 * MAX_IDS as u64 + 5).collect();
    service.give_back(handed.clone());
    let given_back = internal(&mut service).into_iter().flat_map(|internal| match internal {
        InternalOp::GiveBack { leases } => leases,
        other => panic!("{other:?}"),
    });
    assert_eq!(given_back.collect::<Vec<_>>(), handed);
}

/// Without a majority nothing can be multicast, perhaps for days.
#[test]
fn ticks_that_cannot_leave_do_not_pile_up() {
    let mut service = service();
    let receive = JobOp::Receive {
        queues: vec!["mail".into()],
        most: 1,
        lease: None,
        extras: Default::default(),
    };
    for operation in [push(), Operation::new(receive, None)] {
        service.state.replay(ME, &operation);
    }
    for second in 1..=100 {
        service.tick(ALONE, START + Duration::from_secs(second));
    }
    assert_eq!(internal(&mut service), [InternalOp::Tick { from: 0 }]);
}

/// Otherwise, a producer that uploads much would keep workers from acking.
#[test]
fn long_pushes_that_wait_refuse_only_pushes() {
    let mut service = service();
    let mut is_refused = |id, operation| {
        let mut effects = Vec::new();
        let deadline = START + Duration::from_secs(9);
        let call = Call { id: CallId(id), operation, deadline, wait_until: None };
        service.call(ALONE, START, call, &mut effects);
        if id == 1 {
            let bytes = vec![0; UNSENT_BYTES].into();
            service.calls.unsent.add_internal(InternalOp::Piece { upload: 1, bytes });
        }
        match effects.as_slice() {
            [] => false,
            [Effect::Answer { result: Err(Refusal::Backlogged { .. }), .. }] => true,
            other => panic!("{other:?}"),
        }
    };
    assert!(!is_refused(1, push()));
    assert!(is_refused(2, push()));
    assert!(!is_refused(3, Operation::new(JobOp::Ack { leases: vec![1] }, None)));
    assert!(!is_refused(4, Operation::new(IntegerOp::Create { label: 7 }, None)));
}

#[test]
fn a_release_goes_by_ticks_while_the_clocks_differ() {
    use crate::model::operation::Timing;
    let release =
        JobOp::Release { leases: vec![1], as_what: Released::Snoozed(1), error: "".into() };
    let (by_ticks, mut service) = (Operation::new(release, None), service());
    let mut operation = by_ticks.clone();
    operation.set_timing(Some(Timing { time: 0, surplus: 800 }));
    let call = Call { id: CallId(1), operation, deadline: Instant(9), wait_until: None };
    let admitted = service.admit(ALONE, START, call);
    assert_eq!(admitted.ok().map(|call| call.operation), Some(by_ticks));
}

/// Seed 202701030300405 of `hunt::jobs` found the first case.
#[test]
fn no_refill_is_sent_for_a_slot_that_a_change_of_the_rate_has_discarded() {
    // A job is delivered under the first rate, and one under the last. The number is that of the slots that are refilled.
    let cases: [(&[[u32; 3]], u64); 5] = [
        (&[[5, 1, 0], [0, 1, 0], [5, 1, 0]], 1),
        (&[[1, 2, 0], [0, 1, 0], [1, 2, 0]], 1),
        (&[[1, 2, 0], [1, 9, 0], [1, 2, 0]], 1),
        (&[[3, 4, 2], [1, 2, 0]], 1),
        (&[[5, 1, 0], [7, 1, 0]], 2),
    ];
    let set = |rate: &[u32; 3]| {
        let [max_per_period, rate_period, burst] = rate.map(Some);
        let changes = SettingChanges { max_per_period, rate_period, burst, ..Default::default() };
        Operation::new(
            JobOp::Set { queue: "mail".into(), changes, texts: Default::default() },
            None,
        )
    };
    let (queues, extras) = (vec!["mail".into()], Default::default());
    let receive = Operation::new(JobOp::Receive { queues, most: 1, lease: None, extras }, None);
    for (rates, expected) in cases {
        let mut service = service();
        let first = [raise(Level::HIGHEST), push(), push(), set(&rates[0]), receive.clone()];
        for operation in
            first.into_iter().chain(rates[1..].iter().map(set)).chain([receive.clone()])
        {
            service.state.deliver(ME, &operation);
            service.refills.follow(&mut service.state.queues, true);
            service.refill(ALONE, START);
        }
        service.refill(ALONE, START + Duration::from_secs(3));
        let counts = internal(&mut service).into_iter().map(|internal| match internal {
            InternalOp::Refill { count, .. } => count,
            other => panic!("{other:?}"),
        });
        assert_eq!(counts.sum::<u64>(), expected, "{rates:?}");
    }
}
