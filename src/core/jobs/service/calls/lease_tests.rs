//! The times of leases, on a whole replica.

use std::time::Duration;

use crate::core::config::Config;
use crate::core::messages::event::{CallId, Effect, Event, Readiness};
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::core::replica::Replica;
use crate::model::operation::Operation;
use crate::model::operation::work::{Content, ItemOptions, JobOp, SettingChanges};
use crate::model::types::{Incarnation, Instant, ReplicaId};

/// A replica without others, whose disk is as fast as it is told.
struct Alone {
    replica: Replica,
    now: Instant,
    writes: u64,
    last_call: u64,
}

impl Alone {
    fn start() -> Self {
        let config = Config::new(ReplicaId(0), 1).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let mut alone = Self { replica, now: Instant(1), writes: 0, last_call: 0 };
        alone.pass(Duration::from_secs(2), true);
        assert_eq!(*alone.replica.readiness(), Readiness::Ready);
        alone
    }

    fn call(&mut self, work: JobOp) {
        self.last_call += 1;
        let operation = Operation::new(work, None);
        let deadline = self.now + Duration::from_secs(60);
        let wait_until = Some(deadline);
        let call = Event::Call { call: CallId(self.last_call), operation, deadline, wait_until };
        self.replica.handle(self.now, call, &mut Vec::new());
    }

    /// Lets time pass. For each answer with leases, returns how long ago its operation was sent.
    fn pass(&mut self, time: Duration, syncs: bool) -> Vec<Duration> {
        let (end, mut ages) = (self.now + time, Vec::new());
        loop {
            let mut effects = Vec::new();
            if syncs {
                let synced = Event::Synced { writes: self.writes };
                self.replica.handle(self.now, synced, &mut effects);
            }
            if self.replica.next_timeout() <= self.now {
                self.replica.handle(self.now, Event::Timeout, &mut effects);
            }
            self.replica.settle(self.now, &mut effects);
            self.replica.send(self.now, &mut effects);
            let before = self.writes;
            for effect in effects {
                match effect {
                    Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_) => {
                        self.writes += 1;
                    }
                    Effect::Answer { sent, .. } => {
                        ages.extend(sent.map(|sent| self.now.since(sent)));
                    }
                    _ => {}
                }
            }
            if self.now >= end && (self.writes == before || !syncs) {
                return ages;
            }
            if self.writes == before || !syncs {
                let step = self.now + Duration::from_millis(1);
                self.now = self.replica.next_timeout().max(step).min(end.max(step));
            }
        }
    }
}

/// T3: a lease can have begun as soon as its operation was sent, however late the answer is.
#[test]
fn an_answer_tells_how_long_ago_its_leases_can_have_begun() {
    let mut alone = Alone::start();
    let receive = || JobOp::Receive {
        queues: vec!["mail".into()],
        most: 1,
        lease: None,
        extras: Default::default(),
    };
    let push =
        || JobOp::Push { queue: "mail".into(), items: vec![Content::new(1, Vec::new(), b"job")] };
    let second = Duration::from_secs(1);
    alone.call(push());
    alone.pass(second, true);
    alone.call(receive());
    assert!(alone.pass(second / 5, false).is_empty(), "the disk is slow");
    let [age] = alone.pass(second, true)[..] else { panic!("no lease") };
    assert!((second / 5..second / 4).contains(&age), "{age:?}");

    // The time for which it waited for an item does not count.
    alone.call(receive());
    assert!(alone.pass(10 * second, true).is_empty());
    alone.call(push());
    let [age] = alone.pass(second, true)[..] else { panic!("no lease") };
    assert!(age < second / 100, "{age:?}");
}

/// A slow disk stands for a busy machine here: it lets only a few sweeps pass in a second.
#[test]
fn the_clock_of_leases_goes_on_while_kept_keys_are_cleaned() {
    let (mut alone, second) = (Alone::start(), Duration::from_secs(1));
    let window = |seconds| JobOp::Set {
        queue: "keys".into(),
        changes: SettingChanges { key_window: Some(seconds), ..Default::default() },
        texts: Default::default(),
    };
    let item = |key: u32| {
        let options = ItemOptions { key: Some(key.to_string().into()), ..Default::default() };
        Content::with_options(1, &options, Vec::new(), b"")
    };
    alone.call(window(3_600));
    alone.call(JobOp::Push { queue: "mail".into(), items: vec![item(0)] });
    for first in (0..50_000).step_by(100) {
        alone.pass(Duration::ZERO, true);
        let items = (first..first + 100).map(item).collect();
        alone.call(JobOp::Push { queue: "keys".into(), items });
    }
    alone.pass(3 * second, true);
    let (queues, extras) = (vec!["mail".into()], Default::default());
    alone.call(JobOp::Receive { queues, most: 1, lease: Some(2), extras });
    assert_eq!(alone.pass(second / 100, true).len(), 1);

    alone.call(window(1));
    for _ in 0..40 {
        alone.pass(second * 9 / 100, false);
        let synced = Event::Synced { writes: alone.writes };
        alone.replica.handle(alone.now, synced, &mut Vec::new());
    }
    let queues = alone.replica.service().queues();
    assert!(queues.is_overdue(), "keys are left after 3.6 s");
    assert_eq!(queues.summary("mail").unwrap().counts, [1, 0, 0, 0]);
    alone.pass(2 * second, true);
    assert!(!alone.replica.service().queues().needs_clock(), "cleaning does not wait for ticks");
}
