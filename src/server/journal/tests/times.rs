//! Durations of attempts, and the figures made of them.

use super::*;

#[test]
fn the_end_of_an_attempt_has_its_durations_though_the_hand_out_is_far_back() {
    let mut rig = Rig::new(KEEP);
    let filler = vec![vec![push("hooks", &ItemOptions::default())]; 50];
    rig.run(&[vec![push("mail", &ItemOptions::default())], vec![receive("mail", 1)]]);
    rig.run(&filler);
    rig.one(release(1, Released::Failed(Some(0)), "no"));
    rig.run(&[vec![receive("mail", 1)], vec![ack(2)]]);
    for (kind, expected) in [
        (EventKind::HandedOut, (Some(2 * STEP), None)),
        (EventKind::Failed, (Some(2 * STEP), Some(51 * STEP))),
        (EventKind::Done, (None, Some(STEP))),
    ] {
        let search = Search { kind: Some(kind), ..rig.everything("mail") };
        let event = rig.journal.search(&search, TIMELESS).events.remove(0);
        assert_eq!((event.waited_ms, event.ran_ms), expected, "{kind:?}");
    }
}

#[test]
fn the_figures_of_tasks_outlast_a_restart_and_their_events_or_else_have_a_gap() {
    let mut rig = Rig::new(Retention { time: Duration::from_secs(3_600), size: Some(256 << 10) });
    let job = |lease| [push("mail", &ItemOptions::default()), receive("mail", 1), ack(lease)];
    let log = Vec::from_iter((1..=6_000).flat_map(job));
    let log = Vec::from_iter(log.chunks(50).map(<[_]>::to_vec));
    let figures = |rig: &Rig| {
        rig.journal.flush(TIMELESS);
        let query = TaskQuery { queues: vec![rig.tag("mail")], since: 0, before: 0 };
        let mut report = rig.journal.tasks(&query, rig.stamp.time);
        (report.tasks.remove(0).1.figures.unwrap(), report.answer.gaps.len())
    };
    rig.run(&log);
    let before = figures(&rig);
    assert!(before.0.done == 6_000 && before.1 == 0 && !rig.gaps().is_empty(), "{before:?}");
    rig.reopen();
    assert_eq!(figures(&rig), before);
    rig.forget_state();
    rig.run(&log);
    assert_eq!(figures(&rig), before, "a log that is executed again counts once");
    assert_eq!(rig.journal.task_totals()[0].1.done, 0, "the metrics begin with the process");

    fs::write(rig.folder.path().join(FOLDER).join("tasks"), "damaged").unwrap();
    rig.reopen();
    let (rest, gaps) = figures(&rig);
    assert!((1..6_000).contains(&rest.done) && gaps == 1, "{rest:?}");
}

/// The sum of a histogram in seconds, and its buckets that are not empty.
fn filled(spread: &Spread) -> (f64, Vec<(f64, u64)>) {
    (spread.sum(), spread.buckets().into_iter().filter(|(_, count)| *count > 0).collect())
}

#[test]
fn timings_have_the_wait_for_the_first_worker_and_each_attempt() {
    let mut rig = Rig::new(KEEP);
    let delayed = ItemOptions { delay: Some(2_000), ..ItemOptions::default() };
    for (time, is_late, operation) in [
        (100, false, push("mail", &ItemOptions::default())),
        (110, false, push("mail", &delayed)),
        (250, false, receive("mail", 1)),
        (750, false, release(1, Released::Failed(Some(0)), "no")),
        (1_000, false, receive("mail", 1)),
        (2_000, false, internal(InternalOp::Due { now: START + 2_000 })),
        (2_500, false, receive("mail", 1)),
        (3_000, false, ack(2)),
        // A replica that catches up does not know the real times.
        (4_000, true, push("mail", &ItemOptions::default())),
        (4_100, true, receive("mail", 1)),
        (5_000, false, ack(4)),
    ] {
        rig.stamp = Stamp { time: START + time - STEP, is_late };
        rig.one(operation);
    }
    rig.journal.flush(TIMELESS);
    let [(queue, times), (None, others)] = &rig.journal.timings()[..] else { panic!() };
    assert_eq!(*queue, Some(rig.tag("mail").id));
    assert_eq!(filled(&times.waited), (0.75, vec![(0.25, 1), (1.0, 1)]));
    assert_eq!(filled(&times.ran), (2.5, vec![(1.0, 1), (5.0, 1)]));
    assert_eq!([filled(&others.waited).1, filled(&others.ran).1], [[], []]);
}

#[test]
fn a_hundred_queues_have_timings_of_their_own_until_they_are_idle() {
    let mut rig = Rig::new(KEEP);
    let pass = |rig: &mut Rig, queue: &str| {
        rig.run(&[vec![push(queue, &ItemOptions::default()), receive(queue, 1)]]);
        rig.journal.flush(TIMELESS);
    };
    (0..103).for_each(|number| pass(&mut rig, &format!("q{number}")));
    let counts = |rig: &Rig| {
        let count = |times: QueueTimes| times.waited.buckets().iter().map(|it| it.1).sum::<u64>();
        Vec::from_iter(rig.journal.timings().into_iter().map(|(_, times)| count(times)))
    };
    assert_eq!(counts(&rig), [vec![1; 100], vec![3]].concat());
    rig.stamp.time += 600_000;
    pass(&mut rig, "q102");
    assert_eq!(counts(&rig), [1, 3]);
}

#[test]
fn a_prefix_with_many_busy_queues_leaves_timings_to_another() {
    let mut rig = Rig::new(KEEP);
    let large = || (0..120).map(|number| format!("large.{number}"));
    for queue in large().chain(["small.mail".to_owned()]).chain(large()) {
        rig.run(&[vec![push(&queue, &ItemOptions::default()), receive(&queue, 1)]]);
    }
    rig.journal.flush(TIMELESS);
    let (timings, small) = (rig.journal.timings(), Some(rig.tag("small.mail").id));
    assert!(timings.len() == 101 && timings.iter().any(|(id, _)| *id == small));
}
