//! The queues that this check cannot judge. It knows no due times, priorities, groups, keys, expiries, schedules, topics,
//! dead queues, moves, reports by id, or limits on hand-outs and ages. With those, a correct queue passes items over, drops
//! them, or has items that no call pushed.

use std::collections::BTreeSet;

use ftqueue::testing::Name;

use crate::check::history::Outcome;
use crate::check::history::work::{Asked, Call, Told};

/// The queues of which any call or answer shows such a thing. Answers count too: a policy, a schedule or a
/// subscription can be older than the history.
pub(crate) fn unjudged(calls: &[Call]) -> BTreeSet<Name> {
    let mut names = BTreeSet::new();
    for call in calls {
        if let Asked::Other { queues, .. } = &call.action
            && call.outcome != Outcome::NotExecuted
        {
            names.extend(queues.iter().cloned());
        }
        let Outcome::Executed { result, .. } = &call.outcome else { continue };
        match result {
            Told::Handed(items) | Told::Exchanged(_, items) | Told::Page(items, _) => {
                names.extend(items.iter().filter(|it| it.has_options).map(|it| it.queue.clone()));
            }
            Told::Queues(queues) => {
                names.extend(queues.iter().filter(|it| it.has_limits).map(|it| it.name.clone()));
            }
            _ => {}
        }
    }
    names
}
