//! Tracebacks, and the arguments of finished jobs.

use super::*;
use crate::model::operation::work::Traceback;
use crate::model::operation::work::job_event::traceback_digest;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_TRACEBACK};

const HOUR: Duration = Duration::from_secs(3_600);
/// Tracebacks get 256 KiB of it.
const SIZE: u64 = 4 << 20;

fn rig(size: Option<u64>) -> Rig {
    let mut rig = Rig::new(Retention { time: HOUR, size });
    rig.one(internal(InternalOp::Raise { level: Level::V0_6 }));
    rig.journal.flush(START);
    rig
}

fn long(name: impl std::fmt::Display) -> String {
    format!("{name:-<MAX_TRACEBACK$}")
}

fn add(queue: &str, lease: u64, text: &str, has_text: bool) -> Operation {
    let (digest, text) = (traceback_digest(text), has_text.then(|| text.into()));
    let tracebacks = vec![Traceback { leases: vec![lease], digest, text }];
    call(JobOp::AddTracebacks { queue: queue.into(), tracebacks })
}

impl Rig {
    /// A new job dies. Gives its lease.
    fn fail(&mut self, queue: &str) -> u64 {
        let lease = self.queues.next_lease();
        let job = push(queue, &ItemOptions::default());
        self.run(&[vec![job, receive(queue, 1), release(lease, Released::Dead, "no")]]);
        lease
    }

    /// The same, and its worker sends this text, or only its digest.
    fn fail_with(&mut self, queue: &str, text: &str, has_text: bool) {
        let lease = self.fail(queue);
        self.one(add(queue, lease, text, has_text));
        self.journal.flush_tracebacks(self.stamp.time);
    }

    fn failures(&self, queue: &str) -> Search {
        Search { kind: Some(EventKind::Failed), with_tracebacks: true, ..self.everything(queue) }
    }

    /// That of each failure, oldest first.
    fn tracebacks(&self, queue: &str) -> Vec<String> {
        self.pages(self.failures(queue)).0.into_iter().map(|it| it.traceback).collect()
    }

    fn traceback_files(&self) -> Vec<PathBuf> {
        let folder = self.folder.path().join(FOLDER).join("tracebacks");
        fs::read_dir(folder).into_iter().flatten().map(|it| it.unwrap().path()).collect()
    }

    fn traceback_bytes(&self) -> u64 {
        self.traceback_files().iter().map(|file| fs::metadata(file).unwrap().len()).sum()
    }
}

#[test]
fn a_text_is_stored_once_and_outlasts_a_restart_that_executes_the_log_again() {
    let (mut rig, text) = (rig(None), long("ü"));
    let text = &text[..MAX_TRACEBACK];
    let run = |rig: &mut Rig| {
        rig.fail_with("mail", text, true);
        rig.fail("mail");
        rig.fail_with("mail", text, false);
        rig.fail_with("mail", text, true);
        rig.fail_with("mail", "never sent", false);
        assert_eq!(rig.tracebacks("mail"), [text, "", text, text, ""]);
    };
    run(&mut rig);
    let bytes = rig.traceback_bytes();
    assert!(bytes < 17_000, "{bytes}");
    let all = rig.pages(Search { kind: None, ..rig.failures("mail") }).0;
    assert!(all.iter().all(|it| it.traceback.is_empty() || it.kind == "failed"));
    assert_eq!(rig.missing_of(rig.everything("mail")), [], "a search has none unless it asks");

    rig.reopen();
    assert_eq!(rig.tracebacks("mail"), [text, "", text, text, ""]);
    rig.forget_state();
    rig.one(internal(InternalOp::Raise { level: Level::V0_6 }));
    run(&mut rig);
    assert_eq!(rig.traceback_bytes(), bytes);

    rig.settings.is_new = true;
    rig.reopen();
    rig.journal.flush_tracebacks(START);
    assert_eq!(rig.traceback_bytes(), 0, "they are of another cluster");
}

#[test]
fn a_call_for_one_queue_neither_reads_nor_attaches_anything_of_another() {
    let mut rig = rig(None);
    let theirs = rig.fail("mail");
    rig.fail_with("mail", "secret", true);
    rig.fail_with("hooks", "secret", false);
    rig.one(add("hooks", theirs, "forged", true));
    assert_eq!(rig.tracebacks("mail"), ["", "secret"]);
    assert_eq!(rig.tracebacks("hooks"), [""]);

    rig.one(call(JobOp::Delete { queue: "mail".into() }));
    rig.fail_with("mail", "secret", false);
    assert_eq!(rig.tracebacks("mail"), [""], "the name can have a new owner");
}

#[test]
fn a_storm_costs_no_event_and_only_its_own_prefix_loses_tracebacks() {
    let mut rig = rig(Some(SIZE));
    let steady = long("steady");
    rig.fail_with("mail", &long("quiet"), true);
    rig.fail_with("storm.steady", &steady, true);
    for number in 0..120 {
        rig.fail_with("storm.steady", &steady, false);
        rig.fail_with("storm.steady", &long(number), true);
        rig.fail_with(&format!("storm.{number}"), "short", true);
        assert!(rig.traceback_bytes() <= SIZE / 16);
    }
    assert_eq!(rig.tracebacks("mail"), [long("quiet")]);
    assert_eq!(rig.tracebacks("storm.119"), ["short"]);
    assert_eq!(rig.missing_of(rig.everything("storm.steady")), []);
    assert_eq!(rig.gaps(), []);
}

#[test]
fn a_text_that_is_still_referred_to_outlasts_its_file() {
    let mut rig = rig(Some(SIZE));
    let steady = long("steady");
    rig.fail_with("mail", &steady, true);
    for number in 0..60 {
        rig.fail_with("mail", &long(number), true);
        rig.fail_with("mail", &steady, false);
        if number == 30 {
            rig.journal.flush(START);
            rig.reopen();
            rig.journal.flush(START);
        }
    }
    let all = rig.tracebacks("mail");
    assert_eq!([&all[1], &all[119], &all[120]], ["", &long(59), &steady]);

    // Likewise if only its age ends the file.
    for _ in 0..20 {
        rig.stamp.time += 540_000;
        rig.fail_with("mail", &steady, false);
    }
    assert_eq!(rig.tracebacks("mail").last(), Some(&steady));
    assert!(rig.traceback_bytes() < 17_000);
    rig.journal.flush_tracebacks(rig.stamp.time + 3_600_001);
    assert_eq!(rig.traceback_bytes(), 0);
}

#[test]
fn tracebacks_count_as_space_of_the_journal_and_give_way_to_the_reserve() {
    let mut rig = rig(None);
    (0..10).for_each(|number| rig.fail_with("mail", &long(number), true));
    rig.journal.flush(START);
    assert!(rig.taken.load(Relaxed) > 160_000);
    rig.journal.set_reserve(DISK / 2);
    rig.journal.flush(START);
    rig.fail_with("mail", "more", true);
    rig.journal.flush(START);
    assert_eq!((rig.traceback_bytes(), rig.taken.load(Relaxed)), (0, 0));
}

#[test]
fn a_storm_leaves_room_to_wait_for_the_tracebacks_of_other_queues() {
    let mut rig = rig(None);
    for number in 0..200 {
        let lease = rig.fail("hooks");
        rig.one(add("hooks", lease, &long(number), true));
    }
    rig.fail_with("mail", &long("quiet"), true);
    assert_eq!(rig.tracebacks("mail"), [long("quiet")]);
    assert!((400_000..600_000).contains(&rig.traceback_bytes()));
}

#[test]
fn long_tracebacks_make_pages_shorter() {
    let mut rig = rig(None);
    let mut texts = Vec::from_iter((0..150).map(long));
    texts.iter().for_each(|text| rig.fail_with("mail", text, true));
    for oldest_first in [true, false] {
        let search = Search { oldest_first, ..rig.failures("mail") };
        let first = rig.journal.search(&search, TIMELESS).events;
        assert!(first.iter().map(prost::Message::encoded_len).sum::<usize>() <= MAX_ANSWER);
        assert!(rig.pages(search).0.iter().map(|it| &it.traceback).eq(&texts));
        texts.reverse();
    }
}

#[test]
fn a_damaged_file_gives_no_wrong_traceback_and_a_text_that_comes_again_is_written_again() {
    let mut random = Random::new(3);
    for round in 0..60_u32 {
        let mut rig = rig(None);
        ["one", "two", "one"].into_iter().for_each(|text| rig.fail_with("mail", text, true));
        let file = rig.traceback_files().remove(0);
        fs::write(&file, random.mutated(&fs::read(&file).unwrap())).unwrap();
        if round.is_multiple_of(2) {
            rig.journal.flush(START);
            rig.reopen();
        }
        let found = rig.tracebacks("mail");
        assert!(
            found.iter().zip(["one", "two", "one"]).all(|(it, text)| it.is_empty() || it == text)
        );
        rig.fail_with("mail", "two", true);
        assert_eq!(rig.tracebacks("mail")[3], "two", "round {round}");
    }
}

#[test]
fn a_finished_job_has_the_start_of_its_body_only_if_its_queue_asks_for_that() {
    let mut rig = rig(None);
    rig.recording.has_bodies = false;
    let changes = SettingChanges { keep_arguments: Some(true), ..SettingChanges::default() };
    rig.one(call(JobOp::Set { queue: "mail".into(), changes, texts: Default::default() }));
    let (short, long) = ("{}", long("on disk"));
    for (queue, body) in [("mail", short), ("mail", &*long), ("hooks", short)] {
        let items = vec![Content::new(START, vec![("task", "greet")], body.as_bytes())];
        let (job, lease) =
            (call(JobOp::Push { queue: queue.into(), items }), rig.queues.next_lease());
        rig.run(&[vec![job], vec![receive(queue, 1)], vec![ack(lease)]]);
    }
    let bodies = |queue| {
        Vec::from_iter(
            rig.pages(rig.everything(queue)).0.into_iter().filter_map(|it| it.body_start),
        )
    };
    assert_eq!(bodies("mail"), [short, &long[..200]]);
    assert_eq!(bodies("hooks"), [""; 0]);
    let search = Search { kind: Some(EventKind::Done), ..rig.everything("mail") };
    let done = rig.journal.search(&search, TIMELESS).events.remove(1);
    assert_eq!((done.attempt, &*done.task, &*done.worker), (1, "greet", "ann"));
    assert!(done.ran_ms == Some(STEP) && done.waited_ms.is_some() && done.headers.is_empty());
}
