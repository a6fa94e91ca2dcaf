//! Whose events a full journal keeps.

use super::*;
use crate::model::operation::Sender;

const SIZE: u64 = 512 << 10;

/// A job of `hooks` fails with a long error. In every twentieth round `mail` gets jobs too, with a sender and tasks.
fn flood(rig: &mut Rig, rounds: Range<u64>) {
    for round in rounds {
        let lease = round + 1;
        let mut entry = vec![
            push("hooks", &ItemOptions::default()),
            receive("hooks", 1),
            release(lease, Released::Dead, &"e".repeat(1_000)),
        ];
        if round % 20 == 0 {
            let items = ["a", "a", "b"].map(|task| Content::new(START, vec![("task", task)], b""));
            let mut send = call(JobOp::Push { queue: "mail".into(), items: items.into() });
            send.set_sender(Sender::new("shop"));
            entry.insert(1, send);
        }
        rig.run(&[entry]);
        assert!(rig.bytes_on_disk() <= SIZE + (8 << 10));
    }
    rig.journal.flush(TIMELESS);
}

#[test]
fn the_failures_of_one_prefix_remove_no_event_of_another() {
    let mut rig = Rig::new(Retention { time: Duration::from_secs(3_600), size: Some(SIZE) });
    flood(&mut rig, 0..1_000);
    rig.reopen();
    flood(&mut rig, 1_000..2_000);
    rig.reopen();
    assert_eq!((rig.missing_of(rig.everything("mail")), rig.gaps()), (Vec::new(), Vec::new()));
    // The flood has lost most of its own, which a gap says, and has kept its newest.
    let (missing, all) =
        (rig.missing_of(rig.everything("hooks")), rig.expected(&rig.everything("hooks")));
    assert!((all.len() * 3 / 4..all.len() * 19 / 20).contains(&missing.len()), "{}", missing.len());
    assert!(missing.last().unwrap().position < all[all.len() * 19 / 20].position);

    rig.journal.flush(START + 2 * 3_600_000);
    assert_eq!(rig.files(), [] as [PathBuf; 0], "what was kept has its age like all else");
}

#[test]
fn a_loss_stays_a_gap_when_the_indexes_are_gone() {
    let mut rig = Rig::new(Retention { time: Duration::from_secs(3_600), size: Some(SIZE) });
    flood(&mut rig, 0..1_000);
    rig.reopen();
    let is_index = |path: &PathBuf| path.to_string_lossy().contains("index-");
    rig.files().into_iter().filter(is_index).for_each(|path| fs::remove_file(path).unwrap());
    rig.reopen();
    // This also checks that a gap covers each of them.
    assert_ne!(rig.missing_of(rig.everything("hooks")), []);
}
