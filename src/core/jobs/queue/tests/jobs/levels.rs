//! The effects that release 0.4.0 has changed, before and after the level rises.

use super::*;
use crate::model::types::Level;

pub(super) fn at(level: Level) -> Queues {
    let mut queues = Queues::new(Limits::DEFAULT);
    internal(&mut queues, InternalOp::Raise { level });
    queues
}

fn set(queues: &mut Queues, changes: SettingChanges) {
    call(queues, JobOp::Set { queue: "q".into(), changes, texts: Default::default() }).unwrap();
}

#[test]
fn expiry_keeps_the_last_error() {
    let both = ["broken", "lease ended", "late"].map(|it| format!("expired; last error: {it}"));
    let only = ["expired"; 3].map(str::to_owned);
    for (level, expected) in [(Level::V0_3, only), (Level::V0_4, both)] {
        let mut queues = at(level);
        let options = ItemOptions { ttl: Some(5), ..Default::default() };
        let items = vec![Content::with_options(1, &options, Vec::new(), b""); 4];
        call(&mut queues, JobOp::Push { queue: "q".into(), items }).unwrap();
        let held = receive(&mut queues, "q", 3, Some(1));
        assert_eq!(
            release(&mut queues, held[0].lease, Released::Failed(None), "broken"),
            NONE_LOST
        );
        internal(&mut queues, InternalOp::Due { now: 6 });
        assert_eq!(release(&mut queues, held[2].lease, Released::Failed(None), "late"), NONE_LOST);
        (0..2).for_each(|_| tick(&mut queues));

        let list =
            JobOp::ListItems { queue: "q".into(), state: Some(State::Dead), after: 0, most: 9 };
        let Ok(JobReply::Items(dead, _)) = call(&mut again(&queues), list) else {
            panic!("no list")
        };
        let errors: Vec<_> = dead.iter().map(|it| it.last_error.as_deref().unwrap()).collect();
        assert_eq!(
            (&errors[..3], errors[3]),
            (&expected.each_ref().map(|it| &**it)[..], "expired")
        );
    }
}

#[test]
fn a_firing_that_its_key_blocks_counts_as_skipped() {
    let mut queues = at(Level::V0_4);
    let options = ItemOptions { key: Some("k".into()), ..Default::default() };
    let (name, cron, zone) = ("s".into(), "c".into(), "z".into());
    let (item, next) = (Content::with_options(1, &options, Vec::new(), b""), Default::default());
    let schedule = Schedule { name, cron, zone, item, next, last: 0, skips: Skips::default() };
    let fire = |queues: &mut Queues, at| {
        // Each deployment can set it again.
        call(queues, JobOp::SetSchedule { queue: "q".into(), schedule: schedule.clone() }).unwrap();
        let (_, version, _) = queues.firings().next().unwrap();
        let next = Occurrence { time: at + 1, local: 0 };
        internal(queues, InternalOp::Fire { version, now: at, at, next });
        let fired = queues.take_events().fired;
        *queues = again(queues);
        let (.., it) = queues.firings().next().unwrap();
        (fired, it.last_pushed(), it.skips.count, it.skips.last)
    };
    assert_eq!(fire(&mut queues, 10), (1, 10, 0, 0));
    assert_eq!(fire(&mut queues, 20), (0, 10, 1, 20));
    assert_eq!(fire(&mut queues, 30), (0, 10, 2, 30));
    call(&mut queues, JobOp::Remove { queue: "q".into(), which: Which::Key("k".into()) }).unwrap();
    assert_eq!(fire(&mut queues, 40), (1, 40, 2, 30));
    assert_eq!(fire(&mut queues, 50), (0, 40, 3, 50));
}

/// Without any `Refill`, as when the replica that answered has died.
#[test]
fn ticks_free_a_slot_one_tick_after_its_time() {
    for (count, period, at_once, ticks) in [(5, 1, 5, 2), (1, 10, 1, 11), (500, 86_400, 1, 174)] {
        let mut queues = at(Level::V0_4);
        push(&mut queues, "q", &["a"; 100]);
        let (max_per_period, rate_period) = (Some(count), Some(period));
        for tick_number in 0..=2 * ticks {
            set(&mut queues, SettingChanges { max_per_period, rate_period, ..Default::default() });
            let expected = if tick_number % ticks == 0 { at_once } else { 0 };
            assert_eq!(
                receive(&mut queues, "q", 100, Some(999)).len(),
                expected,
                "{count}/{period}s"
            );
            tick(&mut queues);
            queues = again(&queues);
        }
    }
}

#[test]
fn an_upgrade_forgives_no_debt() {
    let mut queues = at(Level::V0_3);
    set(&mut queues, SettingChanges { max_per_period: Some(60), ..Default::default() });
    push(&mut queues, "q", &["a"; 3]);
    assert_eq!(receive(&mut queues, "q", 9, Some(999)).len(), 1);
    internal(&mut queues, InternalOp::Raise { level: Level::V0_4 });
    for _ in 0..60 {
        assert_eq!(receive(&mut queues, "q", 9, Some(999)), []);
        tick(&mut queues);
    }
    assert_eq!(receive(&mut queues, "q", 9, Some(999)).len(), 1);
}

/// A new cluster takes calls between its `Raise` and its first `Limit`. The cancelled job's neighbours get records too.
#[test]
fn a_cancel_before_the_first_limit_leaves_a_state_that_is_read_back() {
    for level in [Level::V0_4, Level::HIGHEST] {
        let mut queues = at(level);
        push(&mut queues, "q", &["a", "b", "c"]);
        let states = [State::Ready].into_iter().collect();
        let selection = Selection { ids: vec![2], states, before_lease: 0 };
        let cancel = JobOp::Change { queue: "q".into(), action: ItemAction::Cancel, selection };
        call(&mut queues, cancel).unwrap();
        assert_eq!(ids_of(&receive(&mut again(&queues), "q", 9, None)), [1, 3]);
    }
}
