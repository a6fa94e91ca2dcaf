//! Calls that were tried more than once under one request name. The checks treat them as one call. Its other tries take
//! positions in the order at which nothing happens.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::{Call, Outcome};

/// How a call was tried.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tries {
    /// How often it was tried, from 1. Each try may have a position in the order, and at most one of them is executed.
    pub count: u64,
    /// Whether the answer is that of an earlier try, be it of this call or of another one in the history.
    pub duplicate: bool,
}

impl Tries {
    /// Asked once, and its own answer.
    pub const ONE: Self = Self { count: 1, duplicate: false };
}

/// A history in which no two calls are tries of one name.
pub struct Tried<'a, A: Clone, R: Clone> {
    /// The calls, with the tries of each name merged.
    pub calls: Cow<'a, [Call<A, R>]>,
    /// The start time of each try that may have a position at which nothing happened.
    idle: Vec<u64>,
    /// Which call of the history each is.
    origins: Option<Vec<usize>>,
}

impl<'a, A: Clone + PartialEq, R: Clone + PartialEq> Tried<'a, A, R> {
    /// Merges an executed call with the duplicates that report the same answer. Calls that disagree stay separate, for the
    /// checks to find.
    pub fn of(calls: &'a [Call<A, R>]) -> Self {
        if calls.iter().all(|call| call.tries == Tries::ONE) {
            return Self { calls: Cow::Borrowed(calls), idle: Vec::new(), origins: None };
        }
        let mut by_sequence: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
        for (index, call) in calls.iter().enumerate() {
            if let Outcome::Executed { sequence, .. } = call.outcome {
                by_sequence.entry(sequence).or_default().push(index);
            }
        }
        let mut tried = Self { calls: Cow::Owned(Vec::new()), idle: Vec::new(), origins: None };
        let mut origins = Vec::new();
        for (index, call) in calls.iter().enumerate() {
            let mut call = call.clone();
            if let Outcome::Executed { sequence, .. } = call.outcome
                && let Some(same) = by_sequence.get(&sequence)
                && agree(calls, same)
            {
                if index != same[0] {
                    continue;
                }
                call = together(calls, same, &mut tried.idle);
            } else {
                let idle = match call.outcome {
                    Outcome::NotExecuted => 0,
                    _ => call.tries.count - 1,
                };
                tried.idle.extend((0..idle).map(|_| call.invoked));
            }
            tried.calls.to_mut().push(call);
            origins.push(index);
        }
        tried.origins = Some(origins);
        tried
    }

    /// Which call of the history one of these is. An index beyond them stays as it is.
    pub fn origin(&self, index: usize) -> usize {
        self.origins.as_ref().and_then(|origins| origins.get(index).copied()).unwrap_or(index)
    }

    /// The start times of what can fill a gap in the order: calls of unknown outcome, and retries.
    pub fn begun(&self) -> impl Iterator<Item = u64> {
        let unknown = self.calls.iter().filter(|call| call.is_unknown());
        unknown.map(|call| call.invoked).chain(self.idle.iter().copied())
    }
}

/// Whether calls with the same sequence can be tries of one name. At most one was executed there, and all others are marked
/// as duplicates. They have the same request and answer, and none was answered before the executed one began.
fn agree<A: PartialEq, R: PartialEq>(calls: &[Call<A, R>], same: &[usize]) -> bool {
    let first = &calls[same[0]];
    let mut executed = same.iter().filter(|index| !calls[**index].tries.duplicate);
    let began = executed.next().map_or(0, |index| calls[*index].invoked);
    executed.next().is_none()
        && same.iter().all(|index| {
            let call = &calls[*index];
            call.action == first.action
                && call.outcome == first.outcome
                && call.returned.is_none_or(|returned| returned >= began)
        })
}

/// Merges these tries into one call. It was executed after the start of the executed try, if that is known, and before any
/// of them was answered.
fn together<A: Clone, R: Clone>(
    calls: &[Call<A, R>],
    same: &[usize],
    idle: &mut Vec<u64>,
) -> Call<A, R> {
    let executed = same.iter().find(|index| !calls[**index].tries.duplicate);
    let mut call = calls[*executed.unwrap_or(&same[0])].clone();
    let whole = same.len() == 1 && call.tries.count > 1;
    for index in same {
        let Call { invoked, tries, .. } = calls[*index];
        // Whether one of this line's tries is the executed one, which is not idle.
        let own = Some(index) == executed || whole;
        idle.extend((u64::from(own)..tries.count).map(|_| invoked));
    }
    if executed.is_none() && !whole {
        // The executed try was not answered, and may have begun long before.
        call.invoked = 0;
    }
    call.returned = same.iter().filter_map(|index| calls[*index].returned).min();
    call
}
