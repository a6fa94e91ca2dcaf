//! What the service does for workers, each rule by itself.

use std::time::Duration;

use super::admit::Call;
use crate::core::config::{Config, UNSENT_BYTES};
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{CallId, Effect, Refusal, Unavailable};
use crate::model::operation::work::limits::{MAX_DELAY, MAX_IDS};
use crate::model::operation::work::{
    Content, JobOp, ReceiveExtras, Released, Report, Save, SettingChanges,
};
use crate::model::operation::{
    Actor, Command, IntegerOp, InternalOp, Operation, Sender, decode_operations,
};
use crate::model::types::{
    Incarnation, Instant, Level, LocalSeq, Member, Quorum, ReplicaId, ReplicaSet,
};

const START: Instant = Instant(1);
const ME: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };

/// One member that knows this level, in a view that works. Another replica is away, and has told no level.
struct Alone(Level);

const ALONE: &Alone = &Alone(Level::HIGHEST);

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
        true
    }
    fn is_caught_up(&self) -> bool {
        true
    }
    fn levels(&self) -> impl Iterator<Item = (ReplicaId, Level)> {
        [(ME.id, self.0), (ReplicaId(1), Level::V0_1)].into_iter()
    }
    fn has_told_level(&self, id: ReplicaId) -> bool {
        id == ME.id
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
    fn message_limit(&self, _: Level) -> usize {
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
    Service::new(&Config::new(ME.id, 1).unwrap(), ME)
}

fn push() -> Operation {
    let items = vec![Content::new(1, Vec::new(), b"a")];
    Operation::new(JobOp::Push { queue: "mail".into(), items }, None)
}

/// The internal operations that wait to be multicast, as the others will read them.
fn internal(service: &mut Service) -> Vec<InternalOp> {
    let mut payload = Vec::new();
    if service.calls.unsent.least_message().is_some() {
        payload = service.calls.pack(START, LocalSeq(1), usize::MAX, Level::V0_3, false);
    }
    let operations = decode_operations(&payload).expect("replicas read what replicas write");
    let internal = |operation: Operation| match operation.command {
        Command::Internal(internal) => InternalOp::clone(&internal),
        other => panic!("{other:?}"),
    };
    operations.into_iter().map(internal).collect()
}

#[test]
fn the_first_call_of_a_new_cluster_follows_its_level_and_its_limit() {
    let (mut service, deadline) = (service(), START + Duration::from_secs(1));
    let call = Call { id: CallId(1), operation: push(), deadline, wait_until: None };
    service.call(ALONE, START, call, &mut Vec::new());
    assert_eq!(service.pending().bytes, 0, "nothing leaves yet");
    service.begin_turn(ALONE, START);
    assert_ne!(service.pending().bytes, 0);
    let sent = decode_operations(&service.pack(START, LocalSeq(1), 1_000, false)).unwrap();
    let expected = [
        InternalOp::Raise { level: Level::HIGHEST }.into(),
        InternalOp::Limit { memory: service.config.memory }.into(),
        push().command,
    ];
    assert_eq!(Vec::from_iter(sent.into_iter().map(|it| it.command)), expected);
}

#[test]
fn a_cluster_that_has_had_a_call_waits_for_the_level_of_a_replica_that_is_away() {
    let mut service = service();
    service.state.queues.deliver(ME, &push());
    service.raise_level(ALONE);
    assert!(!service.calls.unsent.has_internal());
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
fn during_an_upgrade_a_receive_goes_without_extras() {
    for (acks, waits) in [(&[][..], true), (&[1], false)] {
        let extras =
            ReceiveExtras { acks: acks.to_vec(), worker: Some("w".into()), ..Default::default() };
        let receive = JobOp::Receive { queues: vec!["mail".into()], most: 1, lease: None, extras };
        let (id, operation) = (CallId(1), Operation::new(receive, None));
        let mut call = Call { id, operation, deadline: Instant(9), wait_until: Some(Instant(8)) };
        service().strip_unknown_extras(&Alone(Level::V0_2), &mut call);
        assert_eq!(call.operation.level(), Level::V0_2);
        assert_eq!(call.wait_until.is_some(), waits);
    }
}

#[test]
fn during_an_upgrade_a_snooze_goes_as_untried_and_a_long_delay_is_refused() {
    use Released::{Failed, Snoozed, Untried};
    let forms: [fn(Released) -> JobOp; 2] = [
        |as_what| JobOp::Release { leases: vec![1], as_what, error: "".into() },
        |as_what| JobOp::ById {
            queue: "mail".into(),
            ids: vec![1],
            report: Report::Release(as_what, "".into()),
        },
    ];
    let admitted = |level, operation| {
        let call = Call { id: CallId(1), operation, deadline: Instant(9), wait_until: None };
        match service().admit(&Alone(level), START, call) {
            Ok(call) => Some(call.operation),
            Err(Refusal::Unavailable { reason: Unavailable::UpgradeUnderWay { .. }, .. }) => None,
            Err(other) => panic!("{other:?}"),
        }
    };
    for form in forms {
        let operation = |as_what| Operation::new(form(as_what), None);
        for (asked, meanwhile) in [
            (Snoozed(MAX_DELAY), Some(Untried(MAX_DELAY))),
            (Failed(Some(MAX_DELAY)), Some(Failed(Some(MAX_DELAY)))),
            (Snoozed(MAX_DELAY + 1), None),
            (Untried(MAX_DELAY + 1), None),
            (Failed(Some(MAX_DELAY + 1)), None),
        ] {
            assert_eq!(admitted(Level::V0_4, operation(asked)), meanwhile.map(operation));
            assert_eq!(admitted(Level::V0_5, operation(asked)), Some(operation(asked)));
        }
    }
}

#[test]
fn during_an_upgrade_a_call_goes_without_its_actor() {
    let commands: [Command; 2] =
        [JobOp::Delete { queue: "mail".into() }.into(), IntegerOp::Destroy { queue: 1 }.into()];
    for plain in commands.map(|command| Operation::new(command, None)) {
        let mut asked = plain.clone();
        asked.set_actor(Some(Actor::default()));
        for (level, expected) in [(Level::V0_4, &plain), (Level::V0_5, &asked)] {
            let call = Call {
                id: CallId(1),
                operation: asked.clone(),
                deadline: Instant(9),
                wait_until: None,
            };
            assert_eq!(service().admit(&Alone(level), START, call).unwrap().operation, *expected);
        }
    }
}

#[test]
fn below_level_5_a_call_goes_without_a_caller_that_older_replicas_cannot_read() {
    let mut sent = push();
    sent.set_sender(Sender::new("web"));
    let unschedule = JobOp::DeleteSchedule { queue: "mail".into(), name: "nightly".into() };
    let mut unschedule = Operation::new(unschedule, None);
    unschedule.set_actor(Some(Actor::default()));
    for asked in [sent, unschedule] {
        let plain = Operation::new(asked.command.clone(), None);
        // The level of the state, unless the cluster is new; and that of the replica.
        for (reached, known, expected) in [
            (None, Level::V0_5, &plain),
            (None, Level::V0_6, &asked),
            (Some(Level::V0_5), Level::V0_6, &plain),
            (Some(Level::V0_6), Level::V0_6, &asked),
        ] {
            let mut service = service();
            if let Some(level) = reached {
                let raise = Operation::new(InternalOp::Raise { level }, None);
                service.state.queues.deliver(ME, &raise);
                service.state.queues.deliver(ME, &push());
            }
            let operation = asked.clone();
            let call = Call { id: CallId(1), operation, deadline: Instant(9), wait_until: None };
            assert_eq!(service.admit(&Alone(known), START, call).unwrap().operation, *expected);
        }
    }
}

#[test]
fn during_an_upgrade_a_save_is_refused() {
    let admitted = |level| {
        let operation = Operation::new(JobOp::Save(Save::default()), None);
        let call = Call { id: CallId(1), operation, deadline: Instant(9), wait_until: None };
        service().admit(&Alone(level), START, call)
    };
    assert!(matches!(
        admitted(Level::V0_4),
        Err(Refusal::Unavailable { reason: Unavailable::UpgradeUnderWay { .. }, .. })
    ));
    assert!(admitted(Level::V0_5).is_ok());
}

#[test]
fn during_an_upgrade_a_job_goes_without_its_scope_and_its_age_but_an_interval_is_refused() {
    use crate::model::operation::work::{By, Content, ItemOptions, Schedule};
    let admitted = |level, work: JobOp| {
        let operation = Operation::new(work, None);
        let call = Call { id: CallId(1), operation, deadline: Instant(9), wait_until: None };
        service().admit(&Alone(level), START, call).map(|call| call.operation.command)
    };
    let old = ItemOptions { key: Some("k".into()), ..Default::default() };
    let new = ItemOptions { key_scope: Some("s".into()), max_age: Some(1_000), ..old.clone() };
    let item = |options| Content::with_options(1, options, vec![("task", "t")], b"job");
    let push = |options| JobOp::Push { queue: "q".into(), items: vec![item(options)] };
    let get = |by| JobOp::GetItem { queue: "q".into(), by };
    let scoped = By::ScopedKey { key: "k".into(), scope: "s".into() };
    for (asked, meanwhile) in [(push(&new), push(&old)), (get(scoped), get(By::Key("k".into())))] {
        assert_eq!(admitted(Level::V0_5, asked.clone()).ok(), Some(meanwhile.into()));
        assert_eq!(admitted(Level::V0_6, asked.clone()).ok(), Some(asked.into()));
    }

    let [name, cron, zone] = ["s", "@every 10s", "UTC"].map(Into::into);
    let (next, skips) = Default::default();
    let schedule = Schedule { name, cron, zone, item: item(&old), next, last: 0, skips };
    let set = JobOp::SetSchedule { queue: "q".into(), schedule };
    let refusal = |level| format!("{:?}", admitted(level, set.clone()).unwrap_err());
    assert!(refusal(Level::V0_5).contains("UpgradeUnderWay"));
    assert!(refusal(Level::V0_6).contains("run NTP"), "this cluster's clocks differ");
}

#[test]
fn a_release_goes_by_ticks_while_the_clocks_differ() {
    use crate::model::operation::Timing;
    let release =
        JobOp::Release { leases: vec![1], as_what: Released::Snoozed(1), error: "".into() };
    let (by_ticks, mut service) = (Operation::new(release, None), service());
    let raise = InternalOp::Raise { level: Level::V0_6 };
    service.state.queues.deliver(service.me, &Operation::new(raise, None));
    let mut operation = by_ticks.clone();
    operation.set_timing(Some(Timing { time: 0, surplus: 800 }));
    let call = Call { id: CallId(1), operation, deadline: Instant(9), wait_until: None };
    let admitted = service.admit(&Alone(Level::V0_6), START, call);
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
        let raise = Operation::new(InternalOp::Raise { level: Level::HIGHEST }, None);
        let first = [raise, push(), push(), set(&rates[0]), receive.clone()];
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
