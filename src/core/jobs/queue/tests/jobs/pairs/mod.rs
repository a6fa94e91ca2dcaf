//! Each option and setting, crossed with each way in which a job can end or move, and with each route by which it comes and goes.
//!
//! ```text
//! table  what a user expects of each pair
//! story  plays one pair
//! flows  what a story does with checkpoints, parents and children
//! ```

mod flows;
mod story;
mod table;

use std::collections::BTreeSet;

use prost_reflect::DescriptorPool;

use self::flows::Role;
use self::story::{Setup, Story};
use self::table::{APART, ENDINGS, FEATURES, PARENT_GOES, ROLES, ROUTES, WAITED};
use crate::net::proto::DESCRIPTORS;

fn has(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|it| it == name)
}

/// Outside groups, the jobs that continue a flow take turns with the others. So the two sides have no order.
fn normal(outcome: &str, setup: &Setup, ending: &str) -> Vec<String> {
    let mut jobs = Vec::from_iter(outcome.split_whitespace().map(str::to_owned));
    let is_child = matches!(setup.role, Some(Role::Children | Role::Siblings));
    if setup.has_handler || setup.job.group.is_none() && (is_child || has(WAITED, ending)) {
        jobs.sort();
    }
    jobs
}

/// A schedule skips its firings while a flow has its key. `signals.rs` tests that.
fn suits(route: &str, setup: &Setup, ending: &str) -> bool {
    let is_flow =
        setup.saves || setup.role.is_some() || has(WAITED, ending) || ending.starts_with("join");
    !(has(route, "SetSchedule") && setup.job.key.is_some() && is_flow)
}

/// No kept key skips a firing once its job has ended. So job 3 always runs, and so does a job 2 that is sent after a death.
fn by_route(usual: &str, route: &str, setup: &Setup, ending: &str) -> String {
    let has_window = setup.queue.key_window.is_some();
    let keeps_keys = has_window || setup.queue.keep_keys.is_some();
    let mut jobs = Vec::from_iter(usual.split_whitespace());
    if has(route, "SetSchedule") && keeps_keys && !jobs.contains(&"3") {
        jobs.insert(jobs.iter().take_while(|it| !it.contains(':')).count(), "3");
        if has_window && ending == "resend" {
            jobs.insert(0, "2");
        }
    }
    jobs.join(" ")
}

/// With a key and an ordered group, job 2 waits while job 1 is a parent, unless it is a child itself.
fn by_succession(usual: &str, setup: &Setup, ending: &str) -> String {
    let is_ordered = setup.job.group.is_some() && setup.queue.max_leased_per_group.is_none();
    let could_overtake = has("join join-hurry join-retry", ending)
        || setup.role == Some(Role::Parent) && has("revive resend uncancel", ending);
    match setup.role {
        _ if !is_ordered || setup.job.key.is_none() || !could_overtake => usual.to_owned(),
        Some(Role::Children | Role::Siblings) => usual.replace("1 2", "2 1"),
        Some(Role::Parent) | None => usual.replace("2 1", "1 2"),
    }
}

#[test]
fn each_pair_ends_as_users_expect() {
    let neutral = || FEATURES.iter().filter(|(.., differences)| differences.is_empty());
    let mut wrong = Vec::new();
    for feature @ (name, _, differences) in FEATURES {
        let mut mixes = vec![("alone", vec![feature])];
        if !differences.is_empty() {
            mixes.push(("with all neutral features", neutral().chain([feature]).collect()));
        }
        for (ending, _, end, usual) in ENDINGS {
            let special = differences.iter().find(|(endings, _)| has(endings, ending));
            let expected = special.map_or(usual, |(_, outcome)| outcome);
            for (mix, features) in &mixes {
                let setup = Setup::of(features);
                let normal = |outcome: &str| normal(outcome, &setup, ending);
                wrong.extend(ROUTES.iter().filter(|it| suits(it, &setup, ending)).find_map(
                    |route| {
                        let pair = format!("{name} ({mix}), {ending}, by {route}");
                        let outcome = Story::play(&pair, Setup::of(features), route, *end);
                        let expected = by_route(expected, route, &setup, ending);
                        let expected = by_succession(&expected, &setup, ending);
                        (normal(&outcome) != normal(&expected))
                            .then(|| format!("{pair}: {outcome:?}, not {expected:?}"))
                    },
                ));
            }
        }
        for ending in differences.iter().flat_map(|(endings, _)| endings.split_whitespace()) {
            assert!(ENDINGS.iter().any(|it| it.0 == ending), "there is no ending {ending}");
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn jobs_of_flows_end_like_others_but_never_move_and_no_running_parent_is_replaced() {
    for feature in FEATURES {
        for (ending, _, end, _) in ENDINGS {
            for (_, role) in ROLES {
                let mut plain =
                    Setup { stays: true, has_dead_queue: false, ..Setup::of(&[feature]) };
                // Without a group, job 2 is done before an overtaken parent fails, so nothing tells of it.
                let goes =
                    has(PARENT_GOES, ending) || *ending == "overtaken" && plain.job.group.is_some();
                let is_version =
                    plain.job.replace.take_if(|_| *role == Role::Parent && !goes).is_some();
                if is_version {
                    // Its key skips no later version.
                    (plain.queue.keep_keys, plain.queue.key_window) = (None, None);
                }
                let pair = format!("{} as {role:?}, {ending}", feature.0);
                let expected = Story::play(&pair, plain, ROUTES[0], *end);
                // Job 3 removes it if it is dead by then.
                let expected = if is_version { expected.replace("1:dead", "") } else { expected };
                // Topics and schedules start no children.
                for route in ROUTES.iter().filter(|it| *role == Role::Parent || has(it, "Push")) {
                    let tied = || Setup { role: Some(*role), ..Setup::of(&[feature]) };
                    if suits(route, &tied(), ending) {
                        let outcome = Story::play(&pair, tied(), route, *end);
                        let expected = by_succession(&expected, &tied(), ending);
                        let [outcome, expected] =
                            [&outcome, &expected].map(|it| normal(it, &tied(), ending));
                        assert_eq!(outcome, expected, "{pair}, by {route}");
                    }
                }
            }
        }
    }
}

#[test]
fn each_option_setting_and_call_of_the_api_is_in_the_table() {
    let pool = DescriptorPool::decode(DESCRIPTORS).unwrap();
    let service = pool.get_service_by_name("ftqueue.v1.Queues").unwrap();
    let mut api: BTreeSet<_> = service.methods().map(|it| it.name().to_owned()).collect();
    api.retain(|call| !["Get", "List", "Find", "Check"].iter().any(|it| call.starts_with(it)));
    for name in [
        "NewItem",
        "Policy",
        "SetQueueRequest",
        "ReceiveRequest",
        "ReleaseRequest",
        "Subscription",
        "SaveRequest",
        "CommitRequest",
        "Batch",
    ] {
        let message = pool.get_message_by_name(&format!("ftqueue.v1.{name}")).unwrap();
        let short = name.trim_end_matches("Request");
        api.extend(message.fields().map(|it| format!("{short}.{}", it.name())));
    }
    let actions = pool.get_enum_by_name("ftqueue.v1.ChangeItemsRequest.Action").unwrap();
    api.extend(actions.values().filter(|it| it.number() > 0).map(|it| it.name().to_owned()));

    let rows = FEATURES.iter().map(|it| it.0).chain(ENDINGS.iter().map(|it| it.1));
    let rows = rows.chain(ROLES.iter().map(|it| it.0)).chain(ROUTES.iter().chain(APART).copied());
    let table: BTreeSet<_> = rows.flat_map(str::split_whitespace).map(str::to_owned).collect();
    let unmatched: Vec<_> = api.symmetric_difference(&table).collect();
    assert!(
        unmatched.is_empty(),
        "give each of these a row in pairs/table.rs, or correct its name: {unmatched:?}"
    );
}
