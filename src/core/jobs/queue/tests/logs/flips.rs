//! Turns one comparison of levels into its opposite, while the program runs. So one build can try them all.

use std::cell::{Cell, RefCell};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, Location, catch_unwind};

use crate::model::types::Level;

/// A comparison in the source, when the level on its left is this one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Case {
    pub(crate) line: u32,
    pub(crate) level: u8,
    pub(crate) file: &'static str,
}

thread_local! {
    static FLIPPED: Cell<Option<Case>> = const { Cell::new(None) };
    static REACHED: RefCell<Option<BTreeSet<Case>>> = const { RefCell::new(None) };
}

/// The cases that `run` comes to.
pub(crate) fn reached_by(run: impl FnOnce()) -> BTreeSet<Case> {
    REACHED.set(Some(BTreeSet::new()));
    run();
    REACHED.take().unwrap()
}

/// Whether `check` gives false or panics while this case is flipped.
pub(crate) fn fails_with(case: Case, check: impl FnOnce() -> bool) -> bool {
    FLIPPED.set(Some(case));
    let passed = catch_unwind(AssertUnwindSafe(check)).unwrap_or(false);
    FLIPPED.set(None);
    !passed
}

#[track_caller]
fn is_flipped(level: Level) -> bool {
    let place = Location::caller();
    let case = Case { file: place.file(), line: place.line(), level: level.0 };
    REACHED.with_borrow_mut(|reached| reached.as_mut().map(|it| it.insert(case)));
    FLIPPED.get() == Some(case)
}

impl PartialOrd for Level {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }

    #[track_caller]
    fn lt(&self, other: &Self) -> bool {
        (self.0 < other.0) != is_flipped(*self)
    }

    #[track_caller]
    fn le(&self, other: &Self) -> bool {
        (self.0 <= other.0) != is_flipped(*self)
    }

    #[track_caller]
    fn gt(&self, other: &Self) -> bool {
        (self.0 > other.0) != is_flipped(*self)
    }

    #[track_caller]
    fn ge(&self, other: &Self) -> bool {
        (self.0 >= other.0) != is_flipped(*self)
    }
}
