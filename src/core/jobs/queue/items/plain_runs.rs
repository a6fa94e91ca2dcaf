//! The items of a queue that have no options and were never handed out, by their ids. Integers take eight bytes each: only the first of a run of
//! ids is written down.

use std::ops::Bound::Included;
use std::ops::Range;

use super::value::Value;
use crate::core::blocks::Blocks;
use crate::core::jobs::tree::Tree;
use crate::model::operation::work::Content;
use crate::model::types::Stub;

/// Items of one kind whose ids follow each other.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct Run {
    /// The first one's id.
    pub(in crate::core::jobs::queue) first: u64,
    pub(in crate::core::jobs::queue) values: Values,
}

#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) enum Values {
    Integers(Blocks<i64>),
    Contents(Blocks<Content>),
}

impl Run {
    fn of(id: u64, value: Value) -> Self {
        let values = match value {
            Value::Integer(_) => Values::Integers(Blocks::default()),
            Value::Content(_) => Values::Contents(Blocks::default()),
        };
        let mut run = Self { first: id, values };
        run.push(value).expect("it is of its kind");
        run
    }

    /// Appends a value, or gives it back where it is of the other kind.
    fn push(&mut self, value: Value) -> Result<(), Value> {
        match (&mut self.values, value) {
            (Values::Integers(items), Value::Integer(item)) => items.push_back(item),
            (Values::Contents(items), Value::Content(item)) => items.push_back(item),
            (_, value) => return Err(value),
        }
        Ok(())
    }

    fn len(&self) -> u64 {
        match &self.values {
            Values::Integers(items) => items.len() as u64,
            Values::Contents(items) => items.len() as u64,
        }
    }

    fn get(&self, place: usize) -> Option<Value> {
        match &self.values {
            Values::Integers(items) => items.get(place).copied().map(Value::Integer),
            Values::Contents(items) => items.get(place).cloned().map(Value::Content),
        }
    }

    /// Where the item of this id stands.
    fn place_of(&self, id: u64) -> Option<usize> {
        let place = id.checked_sub(self.first).filter(|place| *place < self.len())?;
        usize::try_from(place).ok()
    }

    fn pop_front(&mut self) -> Option<Value> {
        let value = match &mut self.values {
            Values::Integers(items) => items.pop_front().map(Value::Integer),
            Values::Contents(items) => items.pop_front().map(Value::Content),
        };
        self.first += u64::from(value.is_some());
        value
    }

    fn split_off(&mut self, place: usize) -> Self {
        let values = match &mut self.values {
            Values::Integers(items) => Values::Integers(items.split_off(place)),
            Values::Contents(items) => Values::Contents(items.split_off(place)),
        };
        Self { first: self.first + place as u64, values }
    }
}

/// The items, in the order of their ids.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct PlainRuns {
    /// How many there are.
    count: u64,
    /// Empty only where there are no others.
    head: Run,
    /// The runs after it, by their first ids. None of them is empty.
    more: Tree<u64, Run>,
}

impl Default for PlainRuns {
    fn default() -> Self {
        let head = Run { first: 0, values: Values::Integers(Blocks::default()) };
        Self { count: 0, head, more: Tree::default() }
    }
}

impl PlainRuns {
    /// Appends an item whose id is above all others.
    pub(in crate::core::jobs::queue) fn push(&mut self, id: u64, value: Value) {
        self.count += 1;
        let last = self.run_for(id);
        if last.len() == 0 {
            *last = Run::of(id, value);
            return;
        }
        let follows = last.first + last.len() == id;
        let value = if follows { last.push(value).err() } else { Some(value) };
        if let Some(value) = value {
            self.more.insert(id, Run::of(id, value));
        }
    }

    /// Whether a content with this id would begin a further run.
    pub(in crate::core::jobs::queue) fn would_begin_run(&self, id: u64) -> bool {
        let last = self.more.last_key_value();
        let last = last.map_or(&self.head, |(_, last)| last);
        last.len() > 0
            && (last.first + last.len() != id || matches!(last.values, Values::Integers(_)))
    }

    /// The ids of the run that has this id, if it is a further run of at most so many contents.
    pub(in crate::core::jobs::queue) fn short_run_with(
        &self,
        id: u64,
        most: u64,
    ) -> Option<Range<u64>> {
        let (_, run) = self.more.last_through(&id)?;
        let is_short = matches!(run.values, Values::Contents(_)) && run.len() <= most;
        Some(run.first..run.first + run.len()).filter(|ids| is_short && ids.contains(&id))
    }

    /// Whether this id is of an integer in the middle of a run.
    pub(in crate::core::jobs::queue) fn is_between_integers(&self, id: u64) -> bool {
        let ids = [id.saturating_sub(1), id, id.saturating_add(1)];
        ids.into_iter().all(|id| matches!(self.get(id), Some(Value::Integer(_))))
    }

    /// How many there are.
    pub(in crate::core::jobs::queue) fn len(&self) -> u64 {
        self.count
    }

    /// How many runs there are after the first.
    pub(in crate::core::jobs::queue) fn further_runs(&self) -> u64 {
        self.more.len() as u64
    }

    /// The ids of the first run begin with 1: the only one, where no item ever left but the first.
    pub(in crate::core::jobs::queue) fn renumber(&mut self) {
        debug_assert!(self.more.is_empty(), "no item has left from the middle");
        self.head.first = 1;
    }

    /// The first item's id.
    pub(in crate::core::jobs::queue) fn first_id(&self) -> Option<u64> {
        (self.head.len() > 0).then_some(self.head.first)
    }

    /// The last item's id.
    pub(in crate::core::jobs::queue) fn last_id(&self) -> Option<u64> {
        let last = self.more.last_key_value();
        let last = last.map_or(&self.head, |(_, last)| last);
        (last.len() > 0).then(|| last.first + last.len() - 1)
    }

    /// All ids, rising.
    pub(in crate::core::jobs::queue) fn ids(&self) -> impl Iterator<Item = u64> {
        self.runs().flat_map(|run| run.first..run.first + run.len())
    }

    /// The item of this id.
    pub(in crate::core::jobs::queue) fn get(&self, id: u64) -> Option<Value> {
        let after = self.more.last_through(&id);
        let run = after.map_or(&self.head, |(_, run)| run);
        run.get(run.place_of(id)?)
    }

    /// Takes the first item.
    fn pop_front(&mut self) -> Option<(u64, Value)> {
        let id = self.head.first;
        let value = self.head.pop_front()?;
        self.count -= 1;
        self.tidy();
        Some((id, value))
    }

    /// Takes an item from wherever it stands.
    pub(in crate::core::jobs::queue) fn remove(&mut self, id: u64) -> Option<Value> {
        if self.first_id() == Some(id) {
            return self.pop_front().map(|(_, value)| value);
        }
        let run = self.run_for(id);
        let mut rest = run.split_off(run.place_of(id)?);
        let value = rest.pop_front();
        // The head is never empty now: its first item was looked at before.
        let empty = (run.len() == 0).then_some(run.first);
        self.count -= u64::from(value.is_some());
        if let Some(first) = empty {
            self.more.remove(&first);
        }
        if rest.len() > 0 {
            self.more.insert(rest.first, rest);
        }
        self.tidy();
        value
    }

    /// The items with ids above `after`.
    pub(in crate::core::jobs::queue) fn after(
        &self,
        after: u64,
    ) -> impl Iterator<Item = (u64, Value)> {
        let from = after.saturating_add(1);
        // The last run that begins before them may have some; those before it have none.
        let begin = self.more.last_through(&from).map_or(from, |(first, _)| *first);
        let more = self.more.iter_from(Included(&begin)).map(|(_, run)| run);
        let runs = std::iter::once(&self.head).chain(more);
        runs.flat_map(move |run| {
            let skipped = from.saturating_sub(run.first).min(run.len());
            (skipped..run.len()).map_while(|place| {
                Some((run.first + place, run.get(usize::try_from(place).ok()?)?))
            })
        })
    }

    /// The stubs of the long bodies.
    pub(in crate::core::jobs::queue) fn stubs(&self) -> impl Iterator<Item = Stub> {
        let contents = self.runs().filter_map(|run| match &run.values {
            Values::Integers(_) => None,
            Values::Contents(items) => Some(items.iter()),
        });
        contents.flatten().filter_map(Content::stub)
    }

    /// The runs, in the order of their ids; the first may be empty.
    pub(in crate::core::jobs::queue) fn runs(&self) -> impl Iterator<Item = &Run> {
        std::iter::once(&self.head).chain(self.more.values())
    }

    /// Where the head has become empty the next run takes its place.
    fn tidy(&mut self) {
        if self.head.len() == 0
            && let Some((_, next)) = self.more.pop_first()
        {
            self.head = next;
        }
    }

    /// The last run that begins at this id or before it, or else the head.
    fn run_for(&mut self, id: u64) -> &mut Run {
        let first = self.more.last_through(&id).map(|(first, _)| *first);
        first.and_then(|first| self.more.get_mut(&first)).unwrap_or(&mut self.head)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::test_tools::Random;

    /// Callers choose after which id they go on.
    #[test]
    fn nothing_follows_the_last_ids() {
        let mut plain_runs = PlainRuns::default();
        for _ in 0..2 {
            for after in [u64::MAX, u64::MAX - 1] {
                assert_eq!(plain_runs.after(after).next(), None);
            }
            plain_runs.push(7, Value::Integer(7));
        }
    }

    #[test]
    fn runs_do_not_show() {
        let mut random = Random::new(1);
        let (mut plain_runs, mut model, mut next) = (PlainRuns::default(), BTreeMap::new(), 1);
        for _ in 0..60_000 {
            match random.below(12) {
                0 => next += random.below(3),
                1 => {
                    let id = random.below(next + 1);
                    assert_eq!(plain_runs.remove(id), model.remove(&id), "removing {id}");
                }
                2..5 => assert_eq!(plain_runs.pop_front(), model.pop_first()),
                kind => {
                    let item = random.next().cast_signed();
                    let value = if kind < 11 {
                        Value::Integer(item)
                    } else {
                        Value::Content(Content::new(1, Vec::new(), &item.to_le_bytes()))
                    };
                    plain_runs.push(next, value.clone());
                    model.insert(next, value);
                    next += 1;
                }
            }
            assert_eq!(plain_runs.len(), model.len() as u64);
            assert_eq!(plain_runs.first_id(), model.first_key_value().map(|(id, _)| *id));
            assert!(plain_runs.ids().take(50).eq(model.keys().copied().take(50)));
            if random.below(50) == 0 {
                let after = random.below(next + 1);
                let expected = model.range(after + 1..).map(|(id, value)| (*id, value.clone()));
                assert!(plain_runs.after(after).eq(expected), "after {after}");
                assert!(plain_runs.runs().skip(1).all(|run| run.len() > 0));
            }
        }
    }
}
