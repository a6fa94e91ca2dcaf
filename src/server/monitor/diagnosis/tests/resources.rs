//! Limits that run short, and quotas.

use crate::net::proto::{Holding, Resource, Usage};
use crate::server::monitor::diagnosis::finding::Severity::{self, Critical, Warning};
use crate::server::monitor::diagnosis::{Answer, diagnose};

/// Its limit is 1,000. Each holder has a name, an amount and a quota. One without a name is hidden.
fn resource(name: &str, holders: &[(&str, u64, u64)]) -> Resource {
    let holding = |&(holder, held, quota): &(&str, u64, u64)| Holding {
        holder: holder.to_owned(),
        hidden: holder.is_empty(),
        held,
        quota,
    };
    Resource {
        name: name.to_owned(),
        of_callers: ["connections", "calls", "waits", "streams"].contains(&name),
        used: holders.iter().map(|it| it.1).sum(),
        limit: 1_000,
        refused: 0,
        holders: holders.iter().map(holding).collect(),
    }
}

/// Three replicas that serve. The first ones report one of these each.
fn cluster(resources: Vec<Resource>) -> Vec<Answer> {
    let mut answers = super::cluster("ok ok ok");
    for ((_, answer), resource) in answers.iter_mut().zip(resources) {
        let usage = Usage { resources: vec![resource], ..Usage::default() };
        answer.as_mut().unwrap().usage = Some(usage);
    }
    answers
}

/// The findings after the verdict.
fn said(answers: &[Answer]) -> Vec<(Severity, String)> {
    diagnose(answers, None)[1..].iter().map(|it| (it.severity, it.to_string())).collect()
}

/// The only finding, if all replicas report this.
fn only(resource: Resource) -> (Severity, String) {
    let mut all = said(&cluster(vec![resource; 3]));
    assert_eq!(all.len(), 1, "{all:?}");
    all.remove(0)
}

#[test]
fn each_limit_warns_from_80_percent_and_names_its_largest_holder() {
    for (name, holder, command) in [
        ("connections", "Caller", "'ftqueue quota --caller hog --connections 500'"),
        ("waits", "Caller", "'ftqueue quota --caller hog --waits 500'"),
        ("calls", "Caller", ""),
        ("streams", "Caller", ""),
        ("queues", "Prefix", "'ftqueue quota hog --queues 500'"),
        ("schedules", "Prefix", "'ftqueue quota hog --schedules 500'"),
        ("subscriptions", "Prefix", ""),
        ("jobs", "Prefix", ""),
    ] {
        let holding = |held: u64| resource(name, &[("hog", held, 0), ("other", 10, 0)]);
        assert!(said(&cluster(vec![holding(780); 3])).is_empty(), "{name}");
        for (held, expected) in [(790, Warning), (990, Critical)] {
            let (severity, text) = only(holding(held));
            assert_eq!(severity, expected, "{text}");
            let named = format!("{holder} hog holds the most: {held} of 1000.");
            assert!(text.contains(&named) && text.contains(command), "{text}");
            assert_eq!(text.contains("ftqueue quota"), !command.is_empty(), "{text}");
        }
    }
}

#[test]
fn the_fullest_replica_is_described_and_the_others_are_named() {
    let resources = [850, 10, 900].map(|held| resource("waits", &[("::1", held, 0)]));
    let (_, text) = said(&cluster(resources.to_vec())).remove(0);
    assert!(text.starts_with("Replica 2 uses 90% of its limit on waiting receives. "), "{text}");
    assert!(text.contains("is also taken at replica 0."), "{text}");
    assert!(text.contains("'ftqueue quota --caller ::1 --waits 500'"), "{text}");
}

#[test]
fn a_peak_of_calls_is_told_only_once_calls_were_refused() {
    for (refused, findings) in [(0, 0), (1, 1)] {
        let mut answers =
            cluster(vec![Resource { refused, ..resource("calls", &[("a", 900, 0)]) }]);
        answers[0].1.as_mut().unwrap().open_calls = 500;
        assert_eq!(said(&answers).len(), findings);
    }
}

#[test]
fn no_quota_is_advised_for_a_small_a_hidden_or_a_hostile_holder() {
    for (holders, expected) in [
        (&[("a", 450, 0), ("b", 450, 0)][..], "Prefix a holds"),
        (&[("", 900, 0)], "Another prefix holds"),
    ] {
        let (_, text) = only(resource("schedules", holders));
        assert!(text.contains(expected) && !text.contains("ftqueue quota"), "{text}");
    }
    let (_, text) = only(resource("schedules", &[("'ftqueue delete x'\x1b", 900, 0)]));
    assert!(text.contains("quota NAME --") && !text.contains("delete x"), "{text}");
}

#[test]
fn a_quota_is_only_a_warning_however_full_it_is() {
    assert!(said(&cluster(vec![resource("queues", &[("a", 79, 100)])])).is_empty());
    for (reported, headline, command) in [
        (
            resource("queues", &[("a", 80, 100)]),
            "Prefix a uses 80% of its quota of queues. It holds 80 of 100.",
            "'ftqueue quota a --queues 200'",
        ),
        (
            resource("memory", &[("large", 9 << 20, 0), ("a", 3 << 20, 2 << 20)]),
            "Prefix a uses 150% of its quota of memory. It holds 3.0 MiB of 2.0 MiB.",
            "'ftqueue quota a --memory 6MiB'",
        ),
        (
            resource("connections", &[("b", 90, 100), ("a", 5, 5)]),
            "Caller a uses 100% of its quota of connections at replica 0.",
            "'ftqueue quota --caller a --connections 10'. Caller b uses 80% or more",
        ),
    ] {
        let (severity, text) = only(reported);
        assert_eq!(severity, Warning);
        assert!(text.starts_with(headline) && text.contains(command), "{text}");
    }
}

#[test]
fn a_replica_that_does_not_serve_speaks_only_for_its_callers() {
    for (name, findings) in [("schedules", 0), ("connections", 1)] {
        let mut answers = cluster(vec![resource(name, &[("a", 1_000, 0)])]);
        answers[0].1.as_mut().unwrap().serving = false;
        assert_eq!(said(&answers).len(), findings, "{name}");
    }
}
