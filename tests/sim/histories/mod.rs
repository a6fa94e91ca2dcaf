//! The check of recorded calls, on seeded histories: what the state machine answers is right, and what a wrong one answers is found.

mod options;
mod rules;
mod service;

use self::service::{Bug, Kind, history};
use crate::check::history::{Checks, Findings, History};

/// How many histories of each kind are tried.
const HISTORIES: u64 = 1_500;

const CERTAIN: Kind = Kind { unknown: false, integers: false, manages: false };

fn found(history: &History) -> Vec<(&'static str, Findings)> {
    history.check(Checks::default())
}

/// All findings of a history, with the calls that show them.
fn told(history: &History, found: &[(&'static str, Findings)]) -> String {
    let mut told = String::new();
    for (check, findings) in found {
        for finding in findings.each() {
            told += &format!("{check}: {:?}: {}\n", finding.class, finding.what);
            for index in &finding.calls {
                told += &match index.checked_sub(history.calls.len()) {
                    None => format!("    {:?}\n", history.calls[*index]),
                    Some(index) => format!("    {:?}\n", history.work[index]),
                };
            }
        }
    }
    told
}

#[test]
fn what_the_state_machine_answers_is_right() {
    let mut wrong = Vec::new();
    for unknown in [false, true] {
        for integers in [false, true] {
            for manages in [false, true] {
                let kind = Kind { unknown, integers, manages };
                let mut unchecked = 0;
                for seed in 0..HISTORIES {
                    let (history, _) = history(seed, kind, None);
                    let found = found(&history);
                    unchecked += found[2].1.unchecked;
                    let told = told(&history, &found);
                    if !told.is_empty() {
                        wrong.push(format!("seed {seed}, {kind:?}:\n{told}"));
                        break;
                    }
                }
                println!("{kind:?}: {unchecked} calls are left out");
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn what_a_wrong_service_answers_is_found() {
    for (bug, least) in [
        (Bug::LeaseEndsEarly, 30),
        (Bug::ItemLost, 90),
        (Bug::LostLeaseCounts, 90),
        (Bug::OutOfOrder, 75),
        (Bug::AttemptsWrong, 90),
        (Bug::EmptyAnswer, 90),
        (Bug::EndedItemComes, 90),
    ] {
        let (mut happened, mut found_in) = (0, 0);
        for seed in 0..HISTORIES {
            let (history, did) = history(seed, CERTAIN, Some(bug));
            if did {
                happened += 1;
                let right = found(&history).iter().all(|(_, findings)| findings.is_empty());
                found_in += usize::from(!right);
            }
        }
        println!("{bug:?}: found in {found_in} of {happened}");
        assert!(happened > 500, "{bug:?} happened {happened} times");
        assert!(100 * found_in >= least * happened, "{bug:?}: {found_in} of {happened}");
    }
}
