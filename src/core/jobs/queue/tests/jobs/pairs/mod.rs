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
use self::table::{APART, ENDINGS, End, FEATURES, ROLES, ROUTES, WAITED};
use crate::net::proto::DESCRIPTORS;

const READY_AT_ONCE: &str = "no-wait wait-early untried not-begun move move-stall";
const RETRIED: &str = "revive resend uncancel join-retry";

fn has(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|it| it == name)
}

/// The plain route, and one other in turn. So each feature and each ending meets all. With `FTQ_FULL=1`, each pair does.
fn routes(turn: usize) -> impl Iterator<Item = &'static &'static str> {
    let is_full = std::env::vars().any(|(name, value)| name == "FTQ_FULL" && value == "1");
    let places = [0, 1 + turn % (ROUTES.len() - 1)];
    ROUTES.iter().enumerate().filter(move |(at, _)| is_full || places.contains(at)).map(|it| it.1)
}

/// Outside groups, the jobs that continue a flow take turns with the others. So the two sides have no order.
fn normal(outcome: &str, setup: &Setup, ending: &str) -> Vec<String> {
    let mut jobs = Vec::from_iter(outcome.split_whitespace().map(str::to_owned));
    let is_child = matches!(setup.role, Some(Role::Children | Role::Siblings));
    if setup.has_handler
        || setup.job.on_failure.is_some()
        || setup.job.group.is_none() && (is_child || has(WAITED, ending))
    {
        jobs.sort();
    }
    jobs
}

/// No key skips or replaces a firing, and no firing outdates another. So they end like sends with a bare key.
fn by_route(usual: &str, route: &str, setup: Setup, (ending, end): (&str, End)) -> String {
    match has(route, "SetSchedule") && setup.job.key.is_some() {
        // All letters of a schedule can go back at once, so none gets the turn by that.
        true if setup.has_dead_queue && has("revive resend", ending) => "2 1 3".to_owned(),
        true => Story::play("a bare key", setup.with_bare_key(), ROUTES[0], end),
        false => usual.to_owned(),
    }
}

#[test]
fn each_pair_ends_as_users_expect() {
    let neutral = || FEATURES.iter().filter(|(.., differences)| differences.is_empty());
    let mut wrong = Vec::new();
    for (row, feature @ (name, _, differences)) in FEATURES.iter().enumerate() {
        let mut mixes = vec![("alone", vec![feature])];
        if !differences.is_empty() {
            mixes.push(("with all neutral features", neutral().chain([feature]).collect()));
        }
        for (turn, (ending, _, end, usual)) in (row..).zip(ENDINGS) {
            let special = differences.iter().find(|(endings, _)| has(endings, ending));
            let expected = special.map_or(usual, |(_, outcome)| outcome);
            for (mix, features) in &mixes {
                let setup = Setup::of(features);
                let normal = |outcome: &str| normal(outcome, &setup, ending);
                wrong.extend(routes(turn).find_map(|route| {
                    let pair = format!("{name} ({mix}), {ending}, by {route}");
                    let outcome = Story::play(&pair, Setup::of(features), route, *end);
                    let expected = by_route(expected, route, Setup::of(features), (ending, *end));
                    (normal(&outcome) != normal(&expected))
                        .then(|| format!("{pair}: {outcome:?}, not {expected:?}"))
                }));
            }
        }
        for ending in differences.iter().flat_map(|(endings, _)| endings.split_whitespace()) {
            assert!(ENDINGS.iter().any(|it| it.0 == ending), "there is no ending {ending}");
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn jobs_of_flows_end_like_others_but_never_move_and_children_take_no_turns() {
    let mut wrong = Vec::new();
    for (row, feature) in FEATURES.iter().enumerate() {
        for (turn, (ending, _, end, _)) in (row..).zip(ENDINGS) {
            for (_, role) in ROLES {
                let plain =
                    || Setup { stays: true, has_dead_queue: false, ..Setup::of(&[feature]) };
                let (mut alike, is_parent) = (plain(), *role == Role::Parent);
                // Only a key that is kept counts for a child, and that of a version skips no later one.
                if !is_parent && (!alike.keeps_keys() || alike.job.replace.is_some()) {
                    alike = alike.with_bare_key();
                    (alike.job.key, alike.job.key_scope) = (None, None);
                }
                let pair = format!("{} as {role:?}, {ending}", feature.0);
                let mut expected = Story::play(&pair, alike, ROUTES[0], *end);
                let is_version = plain().job.replace.is_some();
                // A parent that is ready without a failed attempt is still at work, so its version goes on.
                if is_version && is_parent && has(READY_AT_ONCE, ending) {
                    expected = "1 2 3".to_owned();
                }
                // A child replaces no other. But a retried one stands for a later job with its kept key, unless it has children.
                if !is_parent && plain().keeps_keys() && has(RETRIED, ending) {
                    expected = match (is_version, *ending == "join-retry") {
                        (false, _) => expected.replace(" 1:dead", ""),
                        (true, false) => "2 3".to_owned(),
                        (true, true) if plain().queue.keep_keys.is_some() => {
                            "2 3 1:dead".to_owned()
                        }
                        (true, true) => expected,
                    };
                }
                // A window skips a sibling whatever has become of its job. But a child fails if that is dead.
                let has_window =
                    plain().job.key_window.is_some() || plain().queue.key_window.is_some();
                if *role == Role::Children
                    && has_window
                    && !is_version
                    && expected.contains("1:dead")
                {
                    expected += " 3:dead";
                }
                // The removal of a child ends its window.
                if !is_parent && has_window && !is_version && has("remove join-remove", ending) {
                    expected = "3".to_owned();
                }
                // Topics and schedules start no children.
                for route in routes(turn).filter(|it| is_parent || has(it, "Push")) {
                    let tied = || Setup { role: Some(*role), ..Setup::of(&[feature]) };
                    let outcome = Story::play(&pair, tied(), route, *end);
                    let expected = by_route(&expected, route, plain(), (ending, *end));
                    if normal(&outcome, &tied(), ending) != normal(&expected, &tied(), ending) {
                        wrong.push(format!("{pair}, by {route}: {outcome:?}, not {expected:?}"));
                        break;
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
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
