//! A row of a table is all that an option needs to pass through logs, snapshots and hashes.

use super::*;
use crate::model::operation::decode_operations;
use crate::model::types::Level;
use crate::test_tools::unhex;

fn set(count: Option<u64>) -> JobOp {
    let changes = SettingChanges { lease: Some(7), max_items: count, ..Default::default() };
    JobOp::Set { queue: "q".into(), changes, texts: Default::default() }
}

fn push_with(number: Option<i32>, push_time: u64) -> JobOp {
    let options = ItemOptions { priority: number, ..Default::default() };
    let item = Content::with_options(push_time, &options, vec![("k", "v")], b"b");
    JobOp::Push { queue: "q".into(), items: vec![item] }
}

fn after(work: JobOp) -> Queues {
    let mut queues = Queues::new(Limits::DEFAULT);
    call(&mut queues, work).unwrap();
    again(&queues)
}

#[test]
fn only_operations_with_new_options_have_new_bytes_and_a_new_level() {
    for (work, level, bytes) in [
        (set(None), Level::V0_2, "0d 0171 00 08 00"),
        (set(Some(9)), Level::V0_3, "13 0171 0207 0409 00"),
        (push_with(None, 1), Level::V0_2, "08 0171 01 07 01 01 016b0176 62"),
        (push_with(Some(-1), 1), Level::V0_3, "08 0171 01 0a 01 41 0401 00 016b0176 62"),
    ] {
        let (operation, mut encoded) = (Operation::new(work, None), Vec::new());
        operation.encode(&mut encoded);
        assert_eq!((operation.level(), &encoded), (level, &unhex(bytes)));
        assert_eq!(decode_operations(&encoded), Ok(vec![operation]));
    }
}

#[test]
fn a_setting_is_in_snapshots_and_digests_and_can_return_to_its_default() {
    let Ok(JobReply::Settings(queue)) = call(&mut after(set(Some(9))), set(None)) else { panic!() };
    assert_eq!(queue.settings, Settings { lease: 7, max_items: 9, ..Settings::default() });
    assert_ne!(after(set(Some(9))).digest(), after(set(Some(8))).digest());

    let mut queues = after(set(Some(9)));
    call(&mut queues, set(Some(Settings::default().max_items))).unwrap();
    let Ok(JobReply::Settings(queue)) = call(&mut again(&queues), set(None)) else { panic!() };
    assert_eq!(queue.settings.changes(), SettingChanges { lease: Some(7), ..Default::default() });
}

#[test]
fn an_item_keeps_its_options_in_snapshots_before_and_after_a_hand_out() {
    let mut queues = after(push_with(Some(3), 1));
    assert_ne!(queues.digest(), after(push_with(Some(4), 1)).digest());
    for _ in 0..2 {
        let Item { content, lease, .. } = receive(&mut queues, "q", 1, None).remove(0);
        assert_eq!(content.options().priority, Some(3));
        assert_eq!((content.headers(), content.body()), (vec![("k", "v")], &b"b"[..]));
        assert_eq!(release(&mut queues, lease, Released::Untried(0), ""), NONE_LOST);
        queues = again(&queues);
    }
}

#[test]
fn a_request_name_covers_the_options() {
    let mut queues = Queues::new(Limits::DEFAULT);
    let name = RequestName { client: "c".into(), number: 1 };
    let mut named = |work| queues.apply(&Operation::new(work, Some(name.clone())));
    assert!(named(push_with(Some(3), 1)).result.is_ok());
    assert!(named(push_with(Some(3), 2)).duplicate);
    assert_eq!(named(push_with(Some(4), 1)).result, Err(Rejection::RequestReused));
}
