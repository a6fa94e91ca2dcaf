//! Keys of different scopes.

use super::lean::*;
use super::*;
use crate::model::operation::work::filter::Filter;
use crate::model::types::Level;

/// It has no scope if that is empty.
fn keyed(scope: &str) -> ItemOptions {
    let key_scope = (!scope.is_empty()).then(|| scope.into());
    ItemOptions { key: Some("k".into()), key_scope, ..Default::default() }
}

#[test]
fn a_key_skips_its_own_scope_and_pushes_without_one() {
    let plain = SettingChanges::default();
    let kept = [
        SettingChanges { keep_keys: Some(9), ..plain },
        SettingChanges { key_window: Some(9), ..plain },
    ];
    for (first, second, is_stored) in
        [("a", "b", true), ("a", "a", false), ("a", "", false), ("", "a", false)]
    {
        let mut queues = lean_at(Level::V0_6, 1 << 30);
        assert_eq!(
            push_with(&mut queues, "one call", &[keyed(first), keyed(second)])[1] > 0,
            is_stored
        );
        for changes in [plain].into_iter().chain(kept) {
            call(&mut queues, JobOp::Delete { queue: "q".into() }).ok();
            configure(&mut queues, "q", changes);
            push_with(&mut queues, "q", &[keyed(first)]);
            if changes != plain {
                let leases = vec![receive(&mut queues, "q", 1, None)[0].lease];
                call(&mut queues, JobOp::Ack { leases }).unwrap();
            }
            let ids = push_with(&mut again(&queues), "q", &[keyed(second)]);
            assert_eq!(ids[0] > 0, is_stored, "{first:?} {second:?} {changes:?}");
        }
    }
}

#[test]
fn a_lookup_sees_its_scope_but_get_key_and_free_key_see_all() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    configure(queues, "q", SettingChanges { key_window: Some(9), ..Default::default() });
    push_with(queues, "q", &[keyed("a"), keyed("b")]);
    let find = |queues: &mut Queues, scope: &str| {
        let by = By::ScopedKey { key: "k".into(), scope: scope.into() };
        match call(queues, JobOp::GetItem { queue: "q".into(), by }) {
            Ok(JobReply::Items(items, _)) => items[0].id,
            _ => 0,
        }
    };
    assert_eq!(["a", "b", "c"].map(|scope| find(queues, scope)), [1, 2, 0]);
    let status = call(queues, JobOp::GetKey { queue: "q".into(), key: "k".into(), scope: None });
    std::assert_matches!(status, Ok(JobReply::Key(KeyStatus { holder: Some(2), .. })));
    let freed = call(queues, JobOp::FreeKey { queue: "q".into(), key: "k".into(), scope: None });
    assert_eq!(freed, Ok(JobReply::Changed(2)));
    push_with(queues, "q", &[keyed("")]);
    assert_eq!(find(queues, "c"), 3);
}

#[test]
fn a_send_that_is_repeated_with_a_scope_counts_once() {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    let duplicates = ["", "a"].map(|scope| {
        let items = vec![Content::with_options(1, &keyed(scope), Vec::new(), b"")];
        let name = Some(RequestName { client: "me".into(), number: 1 });
        queues.apply(&Operation::new(JobOp::Push { queue: "q".into(), items }, name)).duplicate
    });
    assert_eq!(duplicates, [false, true]);
}

#[test]
fn a_search_by_key_finds_all_scopes_at_once_behind_a_backlog() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    let mut ids = push_with(queues, "q", &[keyed("")]);
    assert_eq!(fail_each(queues, "q", Released::Dead, 9), 1);
    for _ in 0..30 {
        push_with(queues, "q", &vec![ItemOptions::default(); 100]);
    }
    ids.extend(push_with(queues, "q", &[keyed("a"), keyed("b")]));
    let filter = Filter { key: Some("k".into()), ..Filter::default() };
    for (after, expected) in [(0, &ids[..]), (ids[1], &ids[2..])] {
        let (items, next) = queues.find_items(&"q".into(), &filter, after, false).unwrap();
        assert_eq!((&*Vec::from_iter(items.iter().map(|it| it.id)), next), (expected, None));
    }
}

#[test]
fn a_job_holds_its_key_against_others_but_not_against_its_own_follow_up() {
    let plain = SettingChanges::default();
    for changes in [
        SettingChanges { keep_keys: Some(9), ..plain },
        SettingChanges { key_window: Some(9), ..plain },
    ] {
        for (level, stored) in [(Level::V0_6, 0), (Level::V0_7, 1)] {
            let queues = &mut lean_at(level, 1 << 30);
            configure(queues, "q", changes);
            push_with(queues, "q", &[keyed("a")]);
            push_with(queues, "q", &[keyed("b")]);
            let acks = vec![receive(queues, "q", 2, None)[0].lease];
            // The second repeats the first, and the third has the key of the job that still runs.
            let follow_up = |scope| Content::with_options(1, &keyed(scope), Vec::new(), b"");
            let pushes =
                vec![Batch { queue: "q".into(), items: ["a", "a", "b"].map(follow_up).into() }];
            call(queues, JobOp::Commit { acks, pushes }).unwrap();
            assert_eq!(push_with(queues, "q", &[keyed("a")]), [0]);
            let leases = Vec::from_iter(receive(queues, "q", 9, None).iter().map(|it| it.lease));
            assert_eq!(leases.len(), stored, "{changes:?}");
            if stored > 0 {
                // The chain has not succeeded yet, so its dead job is no duplicate.
                let dies = JobOp::Release { leases, as_what: Released::Dead, error: "".into() };
                call(queues, dies).unwrap();
                call(queues, JobOp::Retry { queue: "q".into(), ids: Vec::new() }).unwrap();
                assert_eq!(receive(&mut again(queues), "q", 9, None).len(), 1, "{changes:?}");
            }
        }
    }
}
