//! Rates with bursts.

use std::time::Duration;

use super::lean::*;
use super::*;
use crate::model::types::Level;
use crate::test_tools::Random;

const DAY: u32 = 86_400;

/// The rate of the queue, or else of its groups.
fn rate(is_of_group: bool, [count, period, burst]: [u32; 3]) -> SettingChanges {
    let mut changes =
        SettingChanges { max_leased_per_group: Some(0), lease: Some(43_200), ..Default::default() };
    let rate = (Some(count), Some(period), Some(burst));
    match is_of_group {
        false => (changes.max_per_period, changes.rate_period, changes.burst) = rate,
        true => (changes.max_per_group, changes.group_period, changes.group_burst) = rate,
    }
    changes
}

/// A backlog in one group, under such a rate.
fn rated(is_of_group: bool, numbers: [u32; 3]) -> Queues {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    configure(&mut queues, "q", rate(is_of_group, numbers));
    (0..6).for_each(|_| drop(push_with(&mut queues, "q", &vec![in_group("g"); 100])));
    queues
}

#[test]
fn a_whole_day_can_go_at_once_and_what_has_not_begun_comes_back() {
    for is_of_group in [false, true] {
        let queues = &mut rated(is_of_group, [500, DAY, 500]);
        assert_eq!(queues.demand(&"q".into(), Duration::from_secs(1)), 500);
        let jobs = Vec::from_iter((0..9).flat_map(|_| receive(queues, "q", 100, None)));
        assert_eq!(jobs.len(), 500);
        *queues = again(queues);
        release(queues, jobs[7].lease, Released::NotBegun(0), "").unwrap();
        release(queues, jobs[8].lease, Released::Untried(0), "").unwrap();
        assert_eq!(receive(queues, "q", 100, None).len(), 1);
    }
}

#[test]
fn no_period_has_more_than_the_count_and_a_backlog_gets_nearly_that() {
    let mut random = Random::new(1);
    for rate @ [count, period, burst] in [[50, 400, 50], [50, 400, 15], [7, 300, 4], [60, 500, 31]]
    {
        for (is_of_group, is_eager) in [(false, true), (false, false), (true, false)] {
            let (queues, mut times) = (&mut rated(is_of_group, rate), Vec::new());
            assert_eq!(queues.available(&"q".into()), u64::from(burst));
            for second in 0..4 * period {
                let most = if is_eager { 100 } else { u32::from(random.below(3) == 0) };
                times.extend(receive(queues, "q", most, None).iter().map(|_| second));
                tick(queues);
            }
            again(queues);
            // Two deliveries whose ticks differ by n can be little more than n - 1 seconds apart.
            let is_slow = |it: &[u32]| it[count as usize] - it[0] > period;
            assert!(times.windows(count as usize + 1).all(is_slow), "{rate:?}: {times:?}");
            assert!(times.len() as u32 * 10 >= 4 * count * 9, "{rate:?}: only {}", times.len());
        }
    }
}

#[test]
fn a_refill_frees_the_slots_of_a_burst_after_their_share_of_the_period() {
    let queues = &mut rated(false, [100, 10, 15]);
    assert_eq!(receive(queues, "q", 100, None).len(), 15);
    let taken = Vec::from_iter(queues.drain_taken());
    let times = Vec::from_iter(taken.iter().map(|it| (it.count, it.time.as_millis())));
    assert_eq!(times, [(10, 1_429), (5, 1_667)]);
    internal(queues, InternalOp::Refill { batch: taken[0].batch, count: 10 });
    assert_eq!(receive(queues, "q", 100, None).len(), 10);
}

#[test]
fn a_burst_that_is_turned_off_and_on_stays_spent_but_holds_back_no_faster_one() {
    for is_of_group in [false, true] {
        let queues = &mut rated(is_of_group, [50, DAY, 50]);
        let mut received_under = |new, ticks| {
            configure(queues, "q", rate(is_of_group, new));
            (0..ticks).for_each(|_| tick(queues));
            let count = receive(queues, "q", 100, None).len();
            *queues = again(queues);
            count
        };
        assert_eq!(received_under([50, DAY, 50], 0), 50);
        assert_eq!(received_under([60, DAY, 60], 0), 10);
        assert_eq!(received_under([50, DAY, 0], 0), 1);
        assert_eq!(received_under([50, DAY, 50], 9), 0);
        assert_eq!(received_under([10, 4, 5], 0), 0);
        assert_eq!(received_under([10, 4, 5], 3), 5);
    }
}

#[test]
fn a_group_that_cleaning_has_not_reached_keeps_its_spent_burst_too() {
    const GROUPS: u64 = MAX_TOUCHED as u64 + 100;
    for sweeps in [false, true] {
        let queues = &mut lean_at(Level::V0_6, 1 << 30);
        configure(queues, "q", rate(true, [3, DAY, 3]));
        let work = |queues: &mut Queues, each| {
            for group in (0..GROUPS).flat_map(|number| name(number, 16)) {
                push_with(queues, "q", &vec![in_group(&group); each]);
            }
            let counts = std::iter::repeat_with(|| receive(queues, "q", 100, None).len() as u64);
            counts.take_while(|count| *count > 0).sum::<u64>()
        };
        assert_eq!(work(queues, 2), 2 * GROUPS);
        configure(queues, "q", rate(true, [4, DAY, 4]));
        *queues = again(queues);
        assert!(queues.is_overdue());
        if sweeps {
            internal(queues, InternalOp::Sweep { at: queues.clock() });
        }
        assert_eq!(work(queues, 3), 2 * GROUPS);
    }
}

#[test]
fn an_exempt_wake_gives_back_no_slot_and_other_jobs_do() {
    for stays_exempt in [true, false] {
        let queues = &mut rated(true, [3, DAY, 3]);
        let exempt = |queues: &mut Queues, is_on| {
            let exempt_wakes = Some(is_on);
            configure(queues, "q", SettingChanges { exempt_wakes, ..Default::default() });
        };
        let give_back = |queues: &mut Queues, job: &Item| {
            release(queues, job.lease, Released::NotBegun(0), "").unwrap();
            receive(queues, "q", 100, None)
        };
        exempt(queues, true);
        let jobs = receive(queues, "q", 100, None);
        assert_eq!(give_back(queues, &jobs[2]).len(), 1);
        signals::wait_for(queues, jobs[0].lease, "go");
        signals::send(queues, By::Id(jobs[0].id), "go", 0).unwrap();
        let woken = receive(queues, "q", 100, None);
        assert_eq!(ids_of(&woken), [jobs[0].id]);
        exempt(queues, stays_exempt);
        assert_eq!(give_back(queues, &woken[0]), []);
    }
}
