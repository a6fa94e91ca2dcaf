//! The trace of the run on this thread, and the rare paths that it has reached.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Arguments;

#[derive(Default)]
struct Story {
    is_traced: bool,
    second: u64,
    lines: u64,
    paths: BTreeSet<Path>,
}

thread_local! {
    static STORY: RefCell<Story> = RefCell::default();
}

/// Adds a line to the trace.
macro_rules! tell {
    ($($text:tt)*) => { $crate::story::add(format_args!($($text)*)) };
}
pub(crate) use tell;

pub(crate) fn begin(is_traced: bool) {
    STORY.set(Story { is_traced, ..Story::default() });
}

pub(crate) fn set_time(second: u64) {
    STORY.with_borrow_mut(|story| story.second = second);
}

pub(crate) fn add(line: Arguments<'_>) {
    STORY.with_borrow_mut(|story| {
        story.lines += 1;
        if story.is_traced {
            println!("{:3} s  {line}", story.second);
        }
    });
}

/// How many lines the trace has, or would have.
pub(crate) fn length() -> u64 {
    STORY.with_borrow(|story| story.lines)
}

pub(crate) fn paths() -> BTreeSet<Path> {
    STORY.with_borrow(|story| story.paths.clone())
}

macro_rules! paths {
    ($($path:ident,)*) => {
        /// Something that the seeds must reach. Otherwise a check could pass because it has nothing to judge.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub(crate) enum Path { $($path,)* }

        impl Path {
            pub(crate) const ALL: &[Self] = &[$(Self::$path,)*];
        }
    };
}

paths! {
    StepAfterCancel,
    GrandchildEndsWithFlow,
    ChildOutlivesFailedSpawner,
    CascadeInSlices,
    HandlerAfterChildsHandler,
    HandlerFails,
    HandlerRetried,
    HandlerInFullMemory,
    PurgeWaits,
    Expired,
    Aged,
    BegunVersionReplaced,
    WaitsForTurn,
    SendSkipped,
    SendSkippedByKeptKey,
    ChildSkipped,
    ChildFailsForKey,
    FiringSkipped,
    OtherCodeGivesUp,
    RetryWaits,
    RetryWaitsAndStaysDead,
    RetryOfOutdatedJobRefused,
    RetryRefused,
    ResumesAfterHandler,
    RepeatsUndoneStep,
    ResumesByChoice,
    RestartsByChoice,
    CancelledJobReturns,
    ChildReturnsWithParent,
    LetterReturns,
    LetterSignalled,
    SaveRefused,
    UpgradeInMidFlow,
    SnapshotOfUnsettledJob,
}

impl Path {
    pub(crate) fn reach_if(self, is_reached: bool) {
        if is_reached {
            STORY.with_borrow_mut(|story| story.paths.insert(self));
        }
    }

    pub(crate) fn reach(self) {
        self.reach_if(true);
    }
}
