//! Overrides hold until they are cleared.

use super::lean::*;
use super::*;
use crate::model::types::Level;

fn set(queues: &mut Queues, changes: SettingChanges, texts: TextChanges) -> QueueSummary {
    set_texts(queues, "q", changes, texts);
    *queues = again(queues);
    queues.summary("q").unwrap()
}

fn over() -> TextChanges {
    TextChanges { as_override: true, ..Default::default() }
}

fn clear(name: &str) -> TextChanges {
    TextChanges { clear: SettingSet::named(name).unwrap(), ..Default::default() }
}

fn leased(most: u32) -> SettingChanges {
    SettingChanges { max_leased: Some(most), ..Default::default() }
}

#[test]
fn an_override_holds_through_a_plain_set_whose_value_then_returns() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    push(queues, "q", &["a"; 9]);
    set(queues, leased(2), over());
    let queue = set(queues, SettingChanges { lease: Some(9), ..leased(8) }, TextChanges::default());
    assert_eq!((queue.settings.max_leased, queue.settings.lease), (2, 9));
    assert_eq!(queue.texts.unwrap().beneath(&queue.settings).0.max_leased, 8);
    assert_eq!(receive(queues, "q", 9, None).len(), 2);
    assert_eq!(set(queues, SettingChanges::default(), clear("paused")).settings.max_leased, 2);
    assert_eq!(set(queues, SettingChanges::default(), clear("max_leased")).texts, None);
    assert_eq!(receive(queues, "q", 9, None).len(), 6);
}

#[test]
fn a_rate_is_one_setting_and_so_is_a_dead_queue() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    let shown = |it: QueueSummary| {
        let Settings { max_per_period, rate_period, burst, .. } = it.settings;
        (max_per_period, rate_period, burst, it.texts.and_then(|it| it.dead_queue.clone()))
    };
    let slow = SettingChanges { max_per_period: Some(5), ..Default::default() };
    let fast =
        SettingChanges { max_per_period: Some(90), rate_period: Some(60), burst: Some(9), ..slow };
    set(queues, slow, TextChanges { dead_queue: Some("".into()), ..over() });
    let declared = TextChanges { dead_queue: Some("failed".into()), ..Default::default() };
    assert_eq!(shown(set(queues, fast, declared)), (5, 3_600, 0, None));
    let cleared = set(queues, SettingChanges::default(), clear("*"));
    assert_eq!(shown(cleared), (90, 60, 9, Some("failed".into())));
    assert_eq!(shown(set(queues, slow, TextChanges::default())).2, 0);
}

#[test]
fn the_timeline_and_the_audit_log_show_overrides() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    queues.recorder.notes_changes = true;
    for (changes, texts, line, beneath) in [
        (leased(2), over(), "override max-leased from 0 to 2", Some("0")),
        (leased(8), TextChanges::default(), "max-leased from 0 to 8 (overridden)", Some("8")),
        (
            SettingChanges::default(),
            clear("*"),
            "cleared the override of max-leased, from 2 to 8",
            None,
        ),
        (leased(8), over(), "override max-leased from 8 to 8", Some("8")),
    ] {
        let mut operation = Operation::new(JobOp::Set { queue: "q".into(), changes, texts }, None);
        operation.set_actor(Some(Default::default()));
        queues.deliver(ORIGIN, &operation);
        assert_eq!(queues.recorder.actions.pop().unwrap().detail, line);
        let audited = queues.recorder.changes.pop().unwrap().after.texts();
        assert_eq!(audited.get("max-leased beneath its override").map(|it| &**it), beneath);
    }
}
