//! Feeds untrusted bytes to the decoders and a live core. Each target takes any bytes. Here they are the corpus, its mutations
//! and random bytes, the same in each run. `.fuzz/` has the same targets for a coverage-guided fuzzer. Its finds go into
//! `corpus/` if they are worth keeping.

mod run;
mod targets;
#[allow(dead_code, reason = "each user of the tools takes what it needs")]
#[path = "../../src/test_tools.rs"]
mod test_tools;

use ftqueue::testing::Dropped;

use crate::run::{Run, run};
use crate::targets::{chunks, datagram, jobs, liar, operations, seal};

#[test]
fn what_is_decoded_has_one_encoding_and_little_memory() {
    run(&Run { target: "datagram", feed: datagram::feed, random: 4_000, longest: 1_400 })
        .must_reach(&["read", "dropped"]);
}

#[test]
fn what_is_packed_is_unpacked() {
    run(&Run { target: "chunks", feed: chunks::feed, random: 2_000, longest: 2_000 })
        .must_reach(&["one datagram", "several datagrams"]);
}

#[test]
fn what_was_changed_is_not_opened() {
    let reached = run(&Run { target: "seal", feed: seal::feed, random: 8_000, longest: 120 });
    // A malformed body with a valid seal is covered by the target for datagrams.
    let by_seal: Vec<_> =
        Dropped::NAMES.into_iter().filter(|name| *name != "malformed_body").collect();
    reached.must_reach(&by_seal);
}

#[test]
fn operations_have_one_encoding_and_little_memory() {
    run(&Run { target: "operations", feed: operations::feed, random: 4_000, longest: 1_400 })
        .must_reach(&["read", "refused"]);
}

/// It also feeds each call to the target for operations. Random bytes would not reach these kinds there.
#[test]
fn any_calls_keep_the_invariants_also_across_snapshots() {
    run(&Run { target: "jobs", feed: jobs::feed, random: 1_000, longest: 2_000 }).must_reach(&[
        "move with a way",
        "resume",
        "undoes",
        "options of a task",
        "snapshot of a job that waits for its key",
        "snapshot of an unsettled job",
        "snapshot of a child that ended with its parent",
        "snapshot of a job that leaves",
        "snapshot of a retry",
        "snapshot of a firing",
        "snapshot of a letter that has returned",
        "snapshot of an outdated job",
        "damage read",
        "damage refused",
    ]);
}

/// All deep paths are reached, except those that need thousands of messages or a member that was silent for long.
#[test]
fn a_member_that_lies_breaks_nothing() {
    run(&Run { target: "liar", feed: liar::feed, random: 6_000, longest: 4_000 }).must_reach(&[
        "datagrams_accepted",
        "datagrams_dropped",
        "datagrams_replayed",
        "datagrams_of_old_incarnations",
        "datagrams_of_rivals",
        "datagrams_of_other_views",
        "messages_duplicate",
        "beyond_window",
        "foreign_names",
        "conflicting_numberings",
        "unreadable_payloads",
        "gaps_seen",
        "nacks_sent",
        "nacks_received",
        "messages_resent",
        "messages_resent_by_third",
        "numberings_resent",
        "numberings_resent_by_third",
        "resends_held_back",
        "unnumbered_resent",
        "handovers_resent",
        "acks_asked_for",
        "views_installed",
        "calls answered",
        "calls refused",
        "views_proposed",
        "promises_sent",
        "fetches_sent",
        "entries_sent",
        "impossible_views",
        "fragments_taken",
        "fragments_dropped",
        "fragment_nacks_sent",
        "fragment_nacks_dropped",
        "malformed_body",
        "bodies_stored",
        "bodies served",
        "bodies_fetched",
        "bodies_denied",
        "a limit of the liar",
    ]);
}
