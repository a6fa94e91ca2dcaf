use super::tally::Tally;
use crate::core::jobs::service::{Limits, ServiceState};
use crate::model::codec::Reader;
use crate::model::operation::work::{Content, ItemOptions, JobOp};
use crate::model::operation::{
    Ballot, Command, Compare, CompareStep, InternalOp, Operation, Scope, decode_operations,
};
use crate::model::types::{Incarnation, Level, Member, ReplicaId, ReplicaSet};
use crate::test_tools::Random;

const ALL: ReplicaSet = ReplicaSet::below(3);
const BEGIN: CompareStep = CompareStep::Begin(ALL);

fn member(id: usize) -> Member {
    Member { id: ReplicaId(id as u8), incarnation: Incarnation(7) }
}

/// Each letter is the hash of a replica, and a capital that of an echo. `-` abstains, and a space does not vote.
fn vote(tally: &mut Tally, scope: Scope, number: u64, votes: &str) {
    tally.execute(member(0), Compare { scope, number, step: BEGIN }, 0);
    for (id, letter) in votes.bytes().enumerate().filter(|(_, letter)| *letter != b' ') {
        let hash = (letter != b'-').then(|| letter.to_ascii_lowercase().into());
        let step = CompareStep::Vote(Ballot { hash, is_echo: letter.is_ascii_uppercase() });
        tally.execute(member(id), Compare { scope, number, step }, 0);
    }
}

#[test]
fn only_a_majority_of_voters_outvotes() {
    for (rounds, outvoted, alarm) in [
        ("aaa", None, false),
        ("baa", Some(0), false),
        ("aab", Some(2), false),
        ("a--", None, false),
        ("ab ", None, false),
        ("ab-", None, true),
        ("abc", None, true),
        ("ab-a", None, true),
        ("ab ,a--", None, true),
        ("ab-,abb", Some(0), false),
        ("ab-,abB", None, true),
        ("ab-,BbB", None, false),
    ] {
        let mut tally = Tally::default();
        (1..)
            .zip(rounds.split(','))
            .for_each(|(number, it)| vote(&mut tally, Scope::Whole, number, it));
        let outvoted: ReplicaSet = outvoted.into_iter().map(ReplicaId).collect();
        assert_eq!((tally.outvoted, tally.is_split(ALL)), (outvoted, alarm), "{rounds}");
    }
}

#[test]
fn equal_effects_end_no_alarm_about_the_whole_state() {
    let mut tally = Tally::default();
    vote(&mut tally, Scope::Effects, 1, "abc");
    vote(&mut tally, Scope::Whole, 1, "");
    vote(&mut tally, Scope::Effects, 2, "aaa");
    tally.change_holder();
    assert!(tally.is_split(ALL) && tally.is_echo);
    vote(&mut tally, Scope::Whole, 2, "aaA");
    assert!(!tally.is_split(ALL) && !tally.is_echo);
}

#[test]
fn a_copy_of_an_unnoticed_difference_cannot_outvote_the_third_replica() {
    let mut tally = Tally::default();
    vote(&mut tally, Scope::Whole, 1, "aa");
    tally.change_holder();
    vote(&mut tally, Scope::Whole, 1, "  a");
    vote(&mut tally, Scope::Effects, 1, "aAa");
    assert!(tally.is_echo);
    vote(&mut tally, Scope::Whole, 2, "bBa");
    assert!(tally.outvoted.is_empty() && tally.is_split(ALL));
}

#[test]
fn a_copy_is_not_judged_by_the_votes_of_the_state_that_it_replaced() {
    let mut tally = Tally::default();
    vote(&mut tally, Scope::Whole, 1, "aa");
    vote(&mut tally, Scope::Effects, 1, "aab");
    assert_eq!(tally.outvoted_as(ReplicaId(2)), Some(Incarnation(7)));
    tally.change_holder();
    vote(&mut tally, Scope::Whole, 1, "  b");
    vote(&mut tally, Scope::Whole, 2, "aa");
    vote(&mut tally, Scope::Whole, 1, "  b");
    assert_eq!(tally.outvoted_as(ReplicaId(2)), None);
}

/// The running hash and the state's hash, after one of two jobs was received.
fn hashes(priority: i32) -> (Option<u64>, u64) {
    let job = |priority| {
        let options = ItemOptions { priority: Some(priority), ..Default::default() };
        Content::with_options(1, &options, Vec::new(), b"job")
    };
    let (queues, extras) = (vec!["mail".into()], Default::default());
    let commands: [Command; 4] = [
        InternalOp::Raise { level: Level::V0_5 }.into(),
        InternalOp::Compare(Compare { scope: Scope::Effects, number: 1, step: BEGIN }).into(),
        JobOp::Push { queue: "mail".into(), items: vec![job(2), job(priority)] }.into(),
        JobOp::Receive { queues, most: 1, lease: None, extras }.into(),
    ];
    let mut state = ServiceState::new(Limits::DEFAULT, None);
    commands.into_iter().for_each(|it| state.replay(member(0), &Operation::new(it, None)));
    (state.tally.effects, state.queues.digest())
}

#[test]
fn another_delivery_changes_the_running_hash() {
    assert_ne!(hashes(1).0, hashes(3).0);
}

/// Otherwise, a rolling upgrade would raise a false alarm.
#[test]
fn the_hashes_of_a_level_never_change() {
    assert_eq!(hashes(1), (Some(8_843_957_233_573_456_298), 18_179_129_738_986_235_571));
}

#[test]
fn steps_and_tallies_are_read_back_and_junk_has_one_meaning() {
    let (mut random, mut tally) = (Random::new(1), Tally::default());
    for turn in 0..3_000 {
        let hash = random.below(4).checked_sub(1).map(|it| it / 2);
        let ballot = Ballot { hash, is_echo: random.below(9) == 0 };
        let step = if turn % 5 == 0 { BEGIN } else { CompareStep::Vote(ballot) };
        let scope = [Scope::Effects, Scope::Whole][random.index(2)];
        let compare = Compare { scope, number: 1 + turn / 30, step };
        let (operation, mut bytes) =
            (Operation::new(InternalOp::Compare(compare), None), Vec::new());
        operation.encode(&mut bytes);
        assert_eq!(decode_operations(&bytes), Ok(vec![operation]));
        drop(decode_operations(&random.mutated(&bytes)));

        tally.execute(member(random.index(4)), compare, turn);
        if random.below(50) == 0 {
            tally.change_holder();
        }
        let part = tally.to_part().unwrap();
        assert_eq!(Tally::of_part(&mut Reader::new(&part)).as_ref(), Ok(&tally));
        let junk = random.mutated(&part);
        if let Ok(mut read) = Tally::of_part(&mut Reader::new(&junk)) {
            assert_eq!(read.to_part().unwrap()[1..], junk[1..]);
            read.execute(member(0), compare, turn);
        }
    }
    assert!(tally.standings.values().any(|it| it.differences > 0));
}
