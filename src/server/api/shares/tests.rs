//! Pools and seats, without sockets.

use std::task::{Context, Waker};

use super::*;
use crate::test_tools::Random;

const SEATS: usize = 20;

fn shares() -> Shares {
    Shares::new(&Capacity { connections: SEATS, calls: 90, ..Capacity::of(0) }, 4)
}

fn connect(shares: &Shares, host: u8) -> Presence {
    shares.enter(([10, 0, 0, host], 1).into())
}

fn call(presence: &Presence, caller: &str) -> Result<(), Crowded> {
    presence.seat.claim(&presence.seat.account_of(Some(caller)))
}

fn seated(shares: &Shares, caller: &str, count: usize) -> Vec<Presence> {
    let one = |_| Some(connect(shares, 1)).filter(|it| call(it, caller).is_ok()).unwrap();
    (0..count).map(one).collect()
}

fn is_open(presence: &mut Presence) -> bool {
    presence.closing.poll(&mut Context::from_waker(Waker::noop())).is_pending()
}

fn open(all: &mut [Presence]) -> usize {
    all.iter_mut().map(is_open).filter(|it| *it).count()
}

fn fill(account: &Arc<Account>, pool: Pool) -> Vec<Place> {
    std::iter::from_fn(|| account.take(pool, 1).ok()).collect()
}

#[test]
fn a_lone_caller_gets_the_limit_and_each_further_one_most_of_what_is_left() {
    let shares = shares();
    let held = ["a", "b", "c"].map(|caller| fill(&shares.account(caller), Pool::Calls));
    assert_eq!(held.each_ref().map(Vec::len), [90, 9, 0]);
    let refusal = shares.account("a").take(Pool::Calls, 1).err().unwrap();
    assert_eq!(
        (&*refusal.caller, refusal.held, refusal.limit, refusal.is_quota),
        ("a", 90, 90, false)
    );
    drop(held);
    assert_eq!(shares.report(9, None)[1].used, 0);
}

#[test]
fn callers_that_take_all_they_can_end_with_equal_shares() {
    let (shares, mut random) = (shares(), Random::new(1));
    let accounts = ["a", "b", "c"].map(|caller| shares.account(caller));
    let mut held = fill(&accounts[0], Pool::Calls);
    for _ in 0..2_000 {
        held.swap_remove(random.index(held.len()));
        let first = random.index(3);
        (first..first + 3).for_each(|it| held.extend(fill(&accounts[it % 3], Pool::Calls)));
        assert!(held.len() <= 100);
    }
    assert!(accounts.iter().all(|it| (24..=40).contains(&it.held(Pool::Calls))));
}

#[test]
fn a_caller_that_holds_nothing_gets_one_long_request() {
    let (shares, longest) = (shares(), Capacity::of(0).long_requests);
    let take = |caller| shares.account(caller).take(Pool::LongRequests, longest);
    let held = ["a", "a", "b", "c"].map(take);
    assert_eq!(held.each_ref().map(Result::is_ok), [true, false, true, false]);
}

#[test]
fn a_new_caller_takes_the_idlest_seats_of_the_largest_until_both_have_half() {
    let shares = shares();
    let mut hog = seated(&shares, "hog", SEATS);
    let refusal = call(&connect(&shares, 1), "hog").unwrap_err();
    assert_eq!((refusal.held, refusal.limit, refusal.resource), (SEATS, SEATS, "connections"));

    let _busy = hog[0].seat.busy();
    let mut other = seated(&shares, "other", SEATS / 2);
    assert!(call(&connect(&shares, 1), "other").is_err());
    assert_eq!((open(&mut hog), open(&mut other)), (SEATS / 2, SEATS / 2));
    assert!(is_open(&mut hog[0]) && !is_open(&mut hog[1]));
}

#[test]
fn silent_connections_count_for_their_address_and_take_no_seat_from_others() {
    let shares = shares();
    let mut known = seated(&shares, "known", 2);
    let mut silent: Vec<_> = (0..10 * SEATS).map(|_| connect(&shares, 2)).collect();
    assert_eq!((open(&mut known), open(&mut silent)), (2, SEATS - 2 + 4));
    let holders = shares.report(9, None).swap_remove(0).holders;
    let holders: Vec<_> = holders.iter().map(|it| (&*it.holder, it.held)).collect();
    assert_eq!(holders, [("10.0.0.2", SEATS as u64 - 2), ("known", 2)]);
    assert!(call(&connect(&shares, 2), "known").is_ok());
}

#[test]
fn strangers_with_many_addresses_give_way_at_last_with_all_their_seats() {
    let shares = shares();
    let mut strangers: Vec<_> = (0..SEATS as u8).map(|host| connect(&shares, 100 + host)).collect();
    let _first = seated(&shares, "fleet", SEATS / 2);
    (0..10).for_each(|_| shares.pass_second());
    let _others = seated(&shares, "fleet", SEATS / 2);
    assert_eq!(open(&mut strangers), 0);
}

#[test]
fn a_flood_of_guests_closes_only_those_of_its_own_address() {
    let shares = shares();
    let (_hog, mut probe) = (seated(&shares, "hog", SEATS), connect(&shares, 9));
    let mut flood: Vec<_> = (0..100).map(|_| connect(&shares, 1)).collect();
    assert!(is_open(&mut probe));
    assert_eq!((open(&mut flood[..97]), open(&mut flood[97..])), (0, 3));
}

#[test]
fn a_leaked_connection_gives_way_to_its_own_holder() {
    let shares = shares();
    let mut leaked = seated(&shares, "hog", SEATS);
    let _busy: Vec<_> = leaked[1..].iter().map(|it| it.seat.busy()).collect();
    (0..10).for_each(|_| shares.pass_second());
    let fresh = [(); 2].map(|()| connect(&shares, 1));
    assert_eq!(fresh.each_ref().map(|it| call(it, "hog").is_ok()), [true, false]);
    assert!(!is_open(&mut leaked[0]) && open(&mut leaked) == SEATS - 1);
}

#[test]
fn quotas_close_the_surplus_and_refuse_more() {
    let shares = shares();
    let mut held = seated(&shares, "team", 9);
    shares.set_quotas(vec![
        ("team".into(), Resource::Connections, 3),
        ("team".into(), Resource::Waits, 2),
    ]);
    assert_eq!(open(&mut held), 3);
    let refusal = call(&connect(&shares, 1), "team").unwrap_err();
    assert_eq!((refusal.held, refusal.limit, refusal.is_quota), (3, 3, true));
    assert_eq!(fill(&shares.account("team"), Pool::Waits).len(), 2);
    assert!(fill(&shares.account("other"), Pool::Waits).len() > 2);
    let waits = shares.report(0, None).swap_remove(2).holders;
    assert_eq!((waits.len(), waits[0].quota), (1, 2));
}

#[test]
fn nothing_is_kept_of_callers_that_have_gone() {
    let shares = shares();
    drop((seated(&shares, "team", SEATS), connect(&shares, 7)));
    assert!(lock(&shares.0.accounts).is_empty() && lock(&shares.0.seats).all().is_empty());
}
