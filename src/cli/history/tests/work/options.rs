//! What the check does not know is left out by name, and the rest is still judged.

use crate::cli::history::{Checks, Class, Findings, History};

const PUSH: [&str; 3] = ["Push", r#""queue":"mail","items":[{}]"#, r#""ids":["1"]"#];
const EMPTY: [&str; 3] = ["Receive", r#""queues":["mail"]"#, r#""items":[]"#];
const GETS: [&str; 3] = [
    "Receive",
    r#""queues":["mail"]"#,
    r#""items":[{"queue":"mail","id":1,"lease":1,"attempts":1}]"#,
];

/// The findings in a history of these calls, whose first one has this sequence.
fn check(first: u64, calls: &[[&str; 3]]) -> Findings {
    let line = |(at, [op, arguments, result]): (u64, &[&str; 3])| {
        format!(
            r#"{{"client":1,"op":"Queues/{op}","arguments":{{{arguments}}},"invoked_ns":{at}0,"returned_ns":{at}5,"sequence":{at},"result":{{{result}}}}}"#
        )
    };
    let lines: Vec<_> = (first..).zip(calls).map(line).collect();
    let history = History::read(lines.join("\n").as_bytes()).unwrap();
    history.check(Checks::default()).pop().unwrap().1
}

#[test]
fn a_queue_with_options_is_left_out_and_others_are_not() {
    for reason in [
        ["Push", r#""queue":"Q","items":[{"delay":"5s","body":"YQ=="}]"#, r#""ids":["9"]"#],
        ["Push", r#""queue":"Q","items":[{"key":"k"}]"#, r#""ids":["0"]"#],
        ["SendSignal", r#""queue":"Q","id":"1","name":"go""#, r#""id":"1","endedWait":true"#],
        ["ChangeFlow", r#""queue":"Q","key":"k","action":"ACTION_CANCEL""#, r#""jobs":"1""#],
        ["SetQueue", r#""queue":"Q","onFailure":{"ship":true}"#, r#""queue":{"name":"Q"}"#],
        ["SetQueue", r#""queue":"Q","policy":{"maxPerHour":1}"#, r#""queue":{"name":"Q"}"#],
        ["SetQueue", r#""queue":"Q","policy":{"rate":{"count":1}}"#, r#""queue":{"name":"Q"}"#],
        ["ListQueues", "", r#""queues":[{"name":"Q","policy":{"keepDead":"1s"}}]"#],
        ["ListItems", r#""queue":"Q""#, r#""items":[{"queue":"Q","id":9,"priority":-1}]"#],
        ["Commit", r#""pushes":[{"queue":"Q","items":[{}]}]"#, ""],
        ["SetSchedule", r#""schedule":{"queue":"Q"}"#, ""],
        ["SetQueue", r#""queue":"Q","policy":{"maxAge":"1s"}"#, r#""queue":{"name":"Q"}"#],
        ["ListQueues", "", r#""queues":[{"name":"Q","policy":{"max_idle":"1s"}}]"#],
        ["Subscribe", r#""subscription":{"queue":"Q","pattern":"*"}"#, r#""created":true"#],
        ["Unsubscribe", r#""queue":"Q","pattern":"*""#, r#""removed":true"#],
        ["ListSubscriptions", "", r#""subscriptions":[{"queue":"Q","pattern":"*"}]"#],
        ["ListItems", r#""queue":"Q""#, r#""items":[{"queue":"Q","id":9,"topic":"t"}]"#],
        ["ListQueues", "", r#""queues":[{"name":"Q","policy":{"deadQueue":"d"}}]"#],
        ["ListItems", r#""queue":"Q""#, r#""items":[{"queue":"Q","id":9,"source":{}}]"#],
        ["ListItems", r#""queue":"Q""#, r#""items":[{"queue":"Q","id":9,"moveTime":"x"}]"#],
        ["MoveItems", r#""queue":"Q""#, r#""moved":1"#],
        ["Ack", r#""queue":"Q","ids":["9"]"#, ""],
    ] {
        for (queue, stale) in [("mail", 0), ("other", 1)] {
            let reason = reason.map(|text| text.replace("\"Q\"", &format!("\"{queue}\"")));
            let findings = check(1, &[PUSH, EMPTY, GETS, reason.each_ref().map(String::as_str)]);
            assert_eq!(findings.unjudged, [queue], "{reason:?}");
            assert_eq!((findings.count(Class::Stale), findings.each().count()), (stale, stale));
        }
    }
}

#[test]
fn the_target_of_dead_letters_or_of_a_move_is_left_out_too() {
    for reason in [
        ["SetQueue", r#""queue":"other","policy":{"deadQueue":"mail"}"#, ""],
        ["MoveItems", r#""queue":"other","toQueue":"mail""#, ""],
    ] {
        let findings = check(1, &[PUSH, EMPTY, GETS, reason]);
        assert!(findings.is_empty() && findings.unjudged.len() == 2, "{reason:?}: {findings:?}");
    }
}

#[test]
fn only_a_push_that_requires_its_queue_can_miss_it() {
    for (must_exist, unexpected) in [(true, 0), (false, 1)] {
        let line = format!(
            r#"{{"client":1,"op":"Queues/Push","arguments":{{"queue":"mail","items":[{{}}],"mustExist":{must_exist}}},"invoked_ns":1,"returned_ns":2,"sequence":1,"error":{{"outcome":"executed","reason":"QUEUE_NOT_FOUND"}}}}"#
        );
        let history = History::read(line.as_bytes()).unwrap();
        let findings = history.check(Checks::default()).pop().unwrap().1;
        assert_eq!(findings.count(Class::Unexpected), unexpected);
    }
}

#[test]
fn a_queue_from_before_the_history_can_have_limits_until_its_policy_is_shown() {
    let findings = check(70, &[PUSH, EMPTY, GETS]);
    assert!(findings.is_empty() && findings.unchecked == 1, "{findings:?}");
    let shown =
        ["SetQueue", r#""queue":"mail""#, r#""queue":{"name":"mail","policy":{"maxLeased":0}}"#];
    assert_eq!(check(70, &[shown, PUSH, EMPTY, GETS]).count(Class::Stale), 1);
}

#[test]
fn a_max_age_from_before_the_history_can_end_a_lease() {
    let long = GETS[2].replace(r#""attempts":1"#, r#""attempts":1,"timeLeft":"60s""#);
    let calls = [PUSH, [GETS[0], GETS[1], &long], ["Ack", r#""leases":[1]"#, r#""lost":[1]"#]];
    assert!(check(70, &calls).is_empty());
    assert_eq!(check(1, &calls).count(Class::Unexpected), 1);
}

#[test]
fn an_ack_that_comes_with_another_call_ends_its_item() {
    let again = GETS[2].replace(r#""lease":1,"attempts":1"#, r#""lease":2,"attempts":2"#);
    for (ack, duplicated) in [
        (["Receive", r#""queues":["mail"],"acks":[1]"#, r#""acksDone":true"#], 1),
        (["Commit", r#""acks":[1]"#, ""], 1),
        (["Commit", r#""acks":[1],"pushes":[{"topic":"t","items":[{}]}]"#, ""], 1),
        (["Publish", r#""topic":"t","items":[{}]"#, r#""stored":2"#], 0),
        (["Receive", r#""queues":["mail"],"acks":[1]"#, ""], 0),
    ] {
        let findings = check(1, &[PUSH, GETS, ack, [GETS[0], GETS[1], &again]]);
        assert_eq!(findings.count(Class::Duplicated), duplicated, "{ack:?}: {findings:?}");
    }
}
