//! Restarts, limits and damage: what is lost shows as a gap.

use super::*;

#[test]
fn a_restart_that_executes_entries_again_doubles_nothing_and_fills_in_what_was_lost() {
    let (log, mut random, mut rig) = (random_log(4, 200), Random::new(4), Rig::new(KEEP));
    let mut first_seen = Vec::new();
    for until in (20..=log.len()).step_by(20) {
        // The crash comes in the middle of an entry, or with events that were not written.
        rig.run(&log[rig.entry as usize..until - 1]);
        let mut is_alive = true;
        rig.execute(&log[until - 1], |rig| {
            is_alive &= random.below(3) > 0;
            if is_alive {
                rig.drain();
                rig.journal.flush(TIMELESS);
            }
        });
        rig.reopen();
        rig.forget_state();
        rig.stamp.is_late = true;
        log[..until].iter().for_each(|entry| rig.execute(entry, |_| {}));
        rig.drain();
        rig.stamp.is_late = false;

        let (search, positions) = (rig.everything("mail"), |it: &JobEvent| it.position.clone());
        let (expected, (found, gaps)) = (rig.expected(&search), rig.pages(search));
        assert!(found.iter().map(positions).eq(expected.iter().map(positions)));
        assert!(found.starts_with(&first_seen), "an event has lost its first time");
        assert_eq!(gaps, []);
        first_seen = found;
    }
    let late = first_seen.iter().filter(|event| event.late).count();
    assert!((1..first_seen.len() / 4).contains(&late), "{late} events are late");
}

#[test]
fn what_a_crash_loses_for_good_is_a_gap() {
    let (log, mut rig) = (random_log(5, 90), Rig::new(KEEP));
    rig.run(&log[..30]);
    let (written, last_time) = (rig.given.len(), rig.stamp.time);
    log[30..60].iter().for_each(|entry| rig.execute(entry, |_| {}));
    rig.drain();
    let (lost, next_time) = (rig.given.len() - written, rig.stamp.time + STEP);
    rig.reopen();
    rig.run(&log[60..]);
    assert_eq!(rig.missing().len(), lost);
    let times = Vec::from_iter(rig.gaps().iter().map(|gap| (gap.start_time_ms, gap.end_time_ms)));
    assert_eq!(times, [(last_time, next_time)]);
}

#[test]
fn a_new_data_directory_drops_the_journal_of_another_cluster() {
    let mut rig = Rig::new(KEEP);
    rig.run(&random_log(6, 90));
    rig.settings.is_new = true;
    rig.reopen();
    rig.forget_state();
    rig.run(&random_log(7, 30));
    assert_eq!((rig.missing(), rig.gaps()), (Vec::new(), Vec::new()));
}

#[test]
fn events_go_soon_after_their_time_and_never_before() {
    let (mut rig, keep) = (Rig::new(KEEP), KEEP.time.as_millis() as u64);
    for entries in random_log(8, 400).chunks(50) {
        rig.run(entries);
        let now = rig.stamp.time;
        rig.journal.flush(now);
        let (gone, kept) = rig.given.split_at(rig.missing_oldest());
        assert!(gone.iter().all(|(_, event)| event.time_ms < now - keep));
        assert!(kept.iter().all(|(_, event)| event.time_ms >= now - keep - keep / 16));
    }
    assert!(rig.missing_oldest() > 0);
    rig.journal.flush(rig.stamp.time + keep + 1);
    assert_eq!((rig.missing_oldest(), rig.files()), (rig.given.len(), Vec::new()));
}

#[test]
fn the_oldest_events_go_when_the_journal_has_its_size() {
    let size = 128 << 10;
    let mut rig = Rig::new(Retention { size: Some(size), ..KEEP });
    for entries in random_log(9, 600).chunks(3) {
        rig.run(entries);
        let taken = rig.taken.load(Relaxed);
        // A write can begin a segment and end another, which takes up to a page for each.
        assert!(rig.bytes_on_disk() <= taken && taken <= size + (8 << 10), "{taken} bytes");
    }
    assert!(rig.taken.load(Relaxed) > size * 3 / 4);
    assert!((1..rig.given.len() * 9 / 10).contains(&rig.missing_oldest()));
}

#[test]
fn the_journal_gives_way_to_the_reserve_and_comes_back() {
    let (log, mut rig) = (random_log(10, 300), Rig::new(KEEP));
    rig.run(&log[..150]);
    let half = rig.taken.load(Relaxed) / 2;
    rig.journal.set_reserve((DISK - half) / 2);
    rig.journal.flush(TIMELESS);
    assert!((half / 2..=half).contains(&rig.taken.load(Relaxed)));
    assert!((1..rig.given.len()).contains(&rig.missing_oldest()));

    rig.journal.set_reserve(DISK / 2);
    rig.run(&log[150..210]);
    let lost = rig.given.len();
    assert_eq!((rig.missing_oldest(), rig.taken.load(Relaxed), rig.files()), (lost, 0, Vec::new()));

    rig.journal.set_reserve(0);
    rig.run(&log[210..]);
    assert_eq!(rig.missing_oldest(), lost);
}

#[test]
fn what_overflows_the_inbox_is_a_gap() {
    let (log, mut rig) = (random_log(11, 60), Rig::new(KEEP));
    rig.run(&log[..30]);
    let header = "x".repeat(1_000);
    let items = vec![Content::new(START, vec![("long", &header)], b""); 100];
    let flood = [call(JobOp::Push { queue: "mail".into(), items })];
    let (room, more) = (buffer_for(0) / (100 * header.len()), 5);
    for _ in 0..room + more {
        rig.execute(&flood, |_| {});
        rig.drain();
    }
    assert_eq!(rig.gaps().len(), 1, "it shows before any further entry");
    rig.run(&log[30..]);
    assert!((100..=100 * more).contains(&rig.missing().len()));
    assert_eq!(rig.gaps().len(), 1);
}

#[test]
fn what_overflows_the_recorder_is_a_gap() {
    let (log, mut rig) = (random_log(12, 90), Rig::new(KEEP));
    let mut whole = Rig::new(KEEP);
    whole.run(&log);
    rig.recording.most_bytes = 1_500;
    rig.run(&log[..30]);
    log[30..60].iter().for_each(|entry| rig.execute(entry, |_| {}));
    rig.run(&log[60..]);
    let [gap] = &rig.gaps()[..] else { panic!("{:?}", rig.gaps()) };
    let positions = |rig: &Rig| Vec::from_iter(rig.given.iter().map(|(_, it)| it.position.clone()));
    let mut expected = positions(&whole);
    expected.retain(|position| !(&gap.start_position..&gap.end_position).contains(&position));
    assert!(expected.len() < whole.given.len());
    assert_eq!((positions(&rig), rig.missing()), (expected, Vec::new()));
}

#[test]
fn a_folder_that_cannot_be_written_leaves_a_gap() {
    let (log, mut rig) = (random_log(13, 60), Rig::new(KEEP));
    let folder = rig.folder.path().join(FOLDER);
    fs::write(&folder, "a file is in the way").unwrap();
    rig.run(&log[..30]);
    let lost = rig.given.len();
    fs::remove_file(&folder).unwrap();
    rig.run(&log[30..]);
    assert_eq!(rig.missing_oldest(), lost);
}

#[test]
fn an_answer_joins_the_oldest_of_very_many_gaps() {
    let mut rig = Rig::new(KEEP);
    for _ in 0..120 {
        rig.one(push("mail", &ItemOptions::default()));
        rig.journal.flush(TIMELESS);
        rig.execute(&[push("mail", &ItemOptions::default())], |_| {});
        rig.queues.drain_events(rig.recording, rig.entry, |_, bytes, _| {
            rig.given.extend(plain_list(bytes, rig.stamp));
        });
    }
    rig.run(&[Vec::new()]);
    assert_eq!((rig.missing_of(rig.everything("mail")).len(), rig.gaps().len()), (120, 100));
}

#[test]
fn damage_gives_no_wrong_event_and_what_it_takes_is_a_gap() {
    let (log, mut harmful) = (random_log(14, 66), 0);
    for seed in 0..100 {
        let (mut random, mut rig) = (Random::new(seed), Rig::new(KEEP));
        rig.run(&log[..60]);
        for _ in 0..=random.below(3) {
            let files = rig.files();
            let file = &files[random.index(files.len())];
            let bytes = fs::read(file).unwrap();
            match random.below(8) {
                0 => fs::remove_file(file),
                1 => fs::write(file, vec![0; bytes.len()]),
                2 => fs::write(file, random.bytes(bytes.len())),
                _ => fs::write(file, random.mutated(&bytes)),
            }
            .unwrap();
        }
        if seed % 2 == 0 {
            rig.reopen();
        }
        rig.run(&log[60..]);
        harmful += usize::from(!rig.missing().is_empty());
        for _ in 0..3 {
            rig.missing_of(random_search(&mut random, &rig));
        }
    }
    assert!((30..100).contains(&harmful), "{harmful} kinds of damage took events");
}

#[test]
fn lost_indexes_lose_no_event() {
    let mut rig = Rig::new(KEEP);
    rig.run(&random_log(15, 90));
    let is_index =
        |file: &PathBuf| file.file_name().unwrap().to_str().unwrap().starts_with("index");
    let indexes: Vec<_> = rig.files().into_iter().filter(is_index).collect();
    // The events do not name their prefixes, so only the filter can be the same again.
    let filter = |file| frame::frames(&fs::read(file).unwrap()).nth(1).unwrap().to_vec();
    let before: Vec<_> = indexes.iter().map(filter).collect();
    assert!(indexes.len() > 5);
    indexes.iter().for_each(|file| fs::remove_file(file).unwrap());
    assert_eq!(rig.missing(), []);
    rig.reopen();
    assert_eq!(rig.missing(), []);
    assert!(indexes.iter().map(filter).eq(before), "made again");
}
