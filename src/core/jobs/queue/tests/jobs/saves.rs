//! What a save can bring besides a checkpoint and children: an archive, plain jobs, a recovery, and a wait for several signals.

use super::flows::{checkpoint, next};
use super::lean::*;
use super::*;
use crate::core::jobs::queue::items::item_record::ItemState;
use crate::core::jobs::queue::{Obstacle, RetryAsked};
use crate::model::operation::work::limits::{MAX_ARCHIVE, MAX_BODY, MAX_PIECES};
use crate::model::types::Level;

/// The queue `q` has one job, which is leased.
fn running() -> (Queues, u64) {
    let mut queues = lean_at(Level::HIGHEST, 1 << 30);
    let items = vec![Content::new(NOW, vec![("task", "t")], b"{}")];
    call(&mut queues, JobOp::Push { queue: "q".into(), items }).unwrap();
    let lease = next(&mut queues, "q").lease;
    (queues, lease)
}

fn append(
    queues: &mut Queues,
    (lease, version): (u64, u64),
    piece: &[u8],
) -> Result<JobReply, Rejection> {
    call(
        queues,
        JobOp::Save(Save {
            archive: vec![Content::of_body(piece)],
            ..checkpoint(lease, version, 9)
        }),
    )
}

fn archived(queues: &Queues, lease: u64, of_failure: bool) -> Vec<u8> {
    let archive = queues.archive_of(lease, of_failure).unwrap();
    archive
        .pieces()
        .iter()
        .flat_map(|it| queues.bodies().loose(*it).unwrap().body().to_vec())
        .collect()
}

fn first_job() -> Selection {
    Selection { ids: vec![1], states: StateSet::default(), before_lease: 0 }
}

#[test]
fn an_archive_counts_once_and_follows_its_job_through_a_snapshot_a_handler_and_a_move() {
    let (mut queues, lease) = running();
    let on_failure = [("t".into(), true)].into();
    let texts = TextChanges { on_failure, dead_queue: Some("dead".into()), ..Default::default() };
    set_texts(&mut queues, "q", SettingChanges::default(), texts);
    configure(&mut queues, "dead", SettingChanges::default());
    for (version, piece) in [(1, "one "), (1, "one "), (2, "two")] {
        append(&mut queues, (lease, version), piece.as_bytes()).unwrap();
    }
    queues = again(&queues);
    assert_eq!(archived(&queues, lease, false), b"one two");

    release(&mut queues, lease, Released::Dead, "").unwrap();
    assert_eq!(queues.archive_of(lease, false), None, "its lease no longer counts");
    let handler = next(&mut queues, "q");
    assert_eq!(
        (handler.dead_archive, &*archived(&queues, handler.lease, true)),
        (7, &b"one two"[..])
    );
    assert_eq!(archived(&queues, handler.lease, false), b"");
    call(&mut queues, JobOp::Ack { leases: vec![handler.lease] }).unwrap();

    queues = again(&queues);
    let letter = next(&mut queues, "dead");
    assert_eq!(archived(&queues, letter.lease, false), b"one two");
    call(&mut queues, JobOp::Ack { leases: vec![letter.lease] }).unwrap();
    assert_eq!(again(&queues).bodies().bytes(), 0);
}

#[test]
fn a_new_start_frees_the_archive() {
    let (mut queues, lease) = running();
    append(&mut queues, (lease, 1), b"one").unwrap();
    release(&mut queues, lease, Released::Dead, "").unwrap();
    call(
        &mut queues,
        JobOp::Change { queue: "q".into(), action: ItemAction::Restart, selection: first_job() },
    )
    .unwrap();
    let lease = next(&mut queues, "q").lease;
    assert_eq!((archived(&queues, lease, false), again(&queues).bodies().bytes()), (Vec::new(), 0));
}

#[test]
fn an_archive_ends_at_either_limit_and_a_refusal_changes_nothing() {
    for (piece, fit) in
        [(vec![1], MAX_PIECES as u64), (vec![1; MAX_BODY], MAX_ARCHIVE / MAX_BODY as u64)]
    {
        let (mut queues, lease) = running();
        (1..=fit).for_each(|version| drop(append(&mut queues, (lease, version), &piece).unwrap()));
        assert_eq!(append(&mut queues, (lease, fit + 1), &piece), Err(Rejection::ArchiveFull));
        assert_eq!(
            again(&queues).archive_of(lease, false).unwrap().bytes(),
            fit * piece.len() as u64
        );
        call(&mut queues, JobOp::Save(checkpoint(lease, fit + 1, 9))).unwrap();
    }
}

#[test]
fn a_detached_job_is_sent_once_and_outlives_its_sender() {
    let (mut queues, lease) = running();
    let children = vec![Batch { queue: "mail".into(), items: vec![content("hello")] }];
    let save = JobOp::Save(Save { children, is_detached: true, ..checkpoint(lease, 1, 9) });
    for is_repeat in [false, true] {
        assert_eq!(call(&mut queues, save.clone()), Ok(JobReply::Saved(Box::default(), is_repeat)));
    }
    call(
        &mut queues,
        JobOp::Change { queue: "q".into(), action: ItemAction::Cancel, selection: first_job() },
    )
    .unwrap();
    assert_eq!(
        again(&queues).summary("mail").map(|it| (it.counts, it.children)),
        Some(([1, 0, 0, 0], 0))
    );
}

#[test]
fn a_refused_parent_learns_how_many_children_fit_and_that_changes_nothing() {
    let (mut queues, lease) = running();
    configure(&mut queues, "parts", SettingChanges { max_items: Some(37), ..Default::default() });
    let with = |count| {
        let children = vec![Batch { queue: "parts".into(), items: vec![content("part"); count] }];
        Save { children, ..checkpoint(lease, 1, 9) }
    };
    assert_eq!((queues.children_that_fit(&with(100)), queues.take_events().refused), (37, 0));
    assert!(call(&mut queues, JobOp::Save(with(38))).is_err());
    call(&mut queues, JobOp::Save(with(37))).unwrap();
    assert_eq!(queues.children_that_fit(&Save { version: 2, ..with(5) }), 0);
}

#[test]
fn a_retry_never_guesses_what_a_job_has_undone_after_a_steps_error() {
    for (undoes, obstacle) in [
        (None, Some(Obstacle::UndoesNotSet)),
        (Some(true), Some(Obstacle::NotUndone)),
        (Some(false), None),
    ] {
        let (mut queues, lease) = running();
        let texts = TextChanges { undoes: [("t".into(), undoes)].into(), ..Default::default() };
        set_texts(&mut queues, "q", SettingChanges::default(), texts);
        call(&mut queues, JobOp::Save(Save { recovers: true, ..checkpoint(lease, 1, 9) })).unwrap();
        call(&mut queues, JobOp::Save(checkpoint(lease, 2, 9))).unwrap();
        release(&mut queues, lease, Released::Dead, "").unwrap();
        let plan = again(&queues).plan_retry(&"q".into(), &first_job(), RetryAsked::default());
        assert_eq!(plan.left.first().map(|it| it.obstacle), obstacle, "{undoes:?}");
    }
}

#[test]
fn any_of_its_names_ends_a_wait_and_a_new_name_keeps_the_timeout() {
    let (mut queues, lease) = running();
    let wait = |lease, version, other_names, time| {
        let wait_for =
            Some(WaitFor { name: "paid".into(), other_names, timeout: Some(60_000), time });
        JobOp::Save(Save { lease, version, wait_for, ..Save::default() })
    };
    call(&mut queues, wait(lease, 1, vec!["cancelled".into()], NOW)).unwrap();
    queues = again(&queues);
    for (name, ends) in [("other", false), ("cancelled", true), ("paid", false)] {
        assert_eq!(
            signals::send(&mut queues, By::Id(1), name, 0),
            Ok(JobReply::Signalled(1, ends)),
            "{name}"
        );
    }
    let lease = next(&mut queues, "q").lease;
    call(&mut queues, wait(lease, 2, vec!["other".into()], NOW + 9_000)).unwrap();
    let wait = next(&mut queues, "q").flow.unwrap().saved.unwrap().mailbox.unwrap().wait.unwrap();
    assert_eq!((wait.end, wait.other_names), (Some(NOW + 60_000), vec!["other".into()]));
}

#[test]
fn a_stream_of_versions_is_due_by_the_max_delay_of_the_first() {
    let mut queues = lean_at(Level::HIGHEST, 1 << 30);
    let (key, replace) = (Some("k".into()), Some(true));
    let options = ItemOptions {
        key,
        replace,
        delay: Some(5_000),
        max_delay: Some(12_000),
        ..Default::default()
    };
    let mut send = |after: u64| {
        let items = vec![Content::with_options(NOW + after, &options, Vec::new(), b"")];
        let id =
            call(&mut queues, JobOp::Push { queue: "q".into(), items }).unwrap().ids(&[1]).unwrap()
                [0];
        queues = again(&queues);
        assert_eq!(queues.summary("q").unwrap().counts, [0, 0, 1, 0]);
        queues.named(&"q".into()).unwrap().record(id).unwrap().state
    };
    for (after, due) in [(0, 5_000), (4_000, 9_000), (8_000, 12_000), (11_000, 12_000)] {
        assert_eq!(send(after), ItemState::NotDue { due: NOW + due });
    }
}
