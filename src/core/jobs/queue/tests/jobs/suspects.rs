//! Jobs whose leases end twice in a row.

use super::levels::at;
use super::*;
use crate::model::types::Level;

/// How an attempt ends.
#[derive(Clone, Copy, Debug)]
enum End {
    Crash,
    /// The lease ends, is renewed, and ends again.
    CrashAfterLateRenewal,
    Release(Released),
}

/// What a worker gets after these attempts. The state goes through a snapshot before each tick.
fn after(level: Level, attempts: &[End]) -> Item {
    let end_lease = |queues: &mut Queues| {
        for _ in 0..2 {
            *queues = again(queues);
            tick(queues);
        }
    };
    let mut queues = at(level);
    push(&mut queues, "q", &["a"]);
    for end in attempts {
        let lease = receive(&mut queues, "q", 1, Some(1))[0].lease;
        let renew = || JobOp::Renew { leases: vec![lease], lease: None };
        assert_eq!(call(&mut queues, renew()), NONE_LOST);
        match *end {
            End::Crash => end_lease(&mut queues),
            End::CrashAfterLateRenewal => {
                end_lease(&mut queues);
                assert_eq!(call(&mut queues, renew()), NONE_LOST);
                end_lease(&mut queues);
            }
            End::Release(how) => assert_eq!(release(&mut queues, lease, how, ""), NONE_LOST),
        }
    }
    receive(&mut again(&queues), "q", 1, None).remove(0)
}

#[test]
fn two_attempts_in_a_row_must_end_with_their_leases() {
    use End::{Crash, CrashAfterLateRenewal};
    let [failed, untried, snoozed] =
        [Released::Failed(Some(0)), Released::Untried(0), Released::Snoozed(0)].map(End::Release);
    for (attempts, suspect) in [
        (&[Crash][..], false),
        (&[Crash, Crash], true),
        (&[Crash, Crash, Crash], true),
        (&[Crash, Crash, failed, Crash], false),
        (&[Crash, untried, Crash, snoozed], true),
        (&[CrashAfterLateRenewal], false),
        (&[CrashAfterLateRenewal, Crash], true),
        (&[Crash, CrashAfterLateRenewal], true),
    ] {
        let item = after(Level::V0_5, attempts);
        assert_eq!(
            (item.suspect, item.last_error.as_deref()),
            (suspect, Some("lease ended")),
            "{attempts:?}"
        );
    }
    assert!(!after(Level::V0_4, &[Crash, Crash]).suspect);
}
