//! The life cycle of jobs, as an application sees it. A seeded application runs on the state machine alone, and an oracle
//! judges it by its deliveries, its listings and its books. The oracle shares no code with the life cycle.
//!
//! `FTQ_RUNS=20000` with `-- seeds` hunts further, from `FTQ_FIRST_SEED` on. `FTQ_SEED=…` with `-- replay --nocapture` tells
//! the story of one run.
//!
//! ```text
//! hunt      many seeds, and what their failures said
//! plan      what a seed chooses before its run: tasks, settings, faults
//! world     one run, second by second, up to its quiet end
//! senders   sends, firings and signals
//! workers   attempts of jobs and handlers
//! operator  cancels, purges and retries
//! cluster   the state machine, and its copy from a snapshot
//! oracle    the judge
//! story     the trace, and the rare paths
//! ```

mod cluster;
mod hunt;
mod operator;
mod oracle;
mod plan;
#[allow(dead_code, reason = "the simulator uses the rest")]
#[path = "../sim/random.rs"]
mod random;
mod senders;
mod story;
#[path = "../sim/threads.rs"]
mod threads;
mod workers;
mod world;

use crate::hunt::{RUNS, from_environment};
use crate::oracle::Property;
use crate::plan::Plan;
use crate::story::Path;

#[test]
fn seeds() {
    let first = from_environment("FTQ_FIRST_SEED").unwrap_or(1);
    let runs = from_environment("FTQ_RUNS").unwrap_or(RUNS);
    let reached = hunt::all(first..first + runs);
    println!("of {runs} seeds, so many reached each path: {reached:#?}");
    if first == 1 && runs >= RUNS {
        let missed = Vec::from_iter(Path::ALL.iter().filter(|it| !reached.contains_key(it)));
        assert!(missed.is_empty(), "no seed reached {missed:?}");
    }
}

/// Runs `FTQ_SEED` with a trace. Without that variable, it only checks that a seed gives one run.
#[test]
fn replay() {
    let told = from_environment("FTQ_SEED");
    let run = |is_traced| world::run(&Plan { is_traced, ..Plan::of(told.unwrap_or(1)) });
    assert_eq!(run(told.is_some()).digest, run(false).digest);
}

#[test]
fn the_rules_of_0_6_break_the_properties() {
    use Property::{Books, Handlers, Keys, Order, Retries};
    hunt::until_broken(&[Order, Handlers, Books, Keys, Retries], |seed| Plan::of(seed).frozen());
}

#[cfg(feature = "planted-bugs")]
mod planted {
    use ftqueue::testing::PlantedBug;

    use super::{Plan, Property, hunt};

    macro_rules! caught {
        ($($test:ident: $bug:ident breaks $property:ident,)*) => {$(
            #[test]
            fn $test() {
                let plan = |seed| Plan::of(seed).with_bug(PlantedBug::$bug);
                hunt::until_broken(&[Property::$property], plan);
            }
        )*};
    }

    caught! {
        a_job_is_removed_before_it_is_settled: RemoveUnsettled breaks Handlers,
        children_outlive_their_parent: ChildrenGoOn breaks Order,
        a_handler_does_not_wait_for_children: HandlerBeforeChildren breaks Order,
        a_key_has_no_turn: NoTurn breaks Keys,
        a_running_job_skips_a_send: RunningSkipsSend breaks Keys,
        a_flow_skips_a_firing: FlowSkipsFiring breaks Keys,
        a_retry_guesses_what_was_undone: RetryGuesses breaks Books,
        a_retry_takes_an_outdated_job: RetryOutdated breaks Retries,
        a_signal_misses_a_dead_letter: LetterNotFound breaks Signals,
    }
}
