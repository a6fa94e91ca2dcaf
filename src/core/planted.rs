//! Bugs that are planted on purpose, to see that the simulator's checks catch them. They exist only in builds with the
//! feature `planted-bugs`, which nothing but the test suite turns on.
//!
//! Some rules of docs/internals/protocol.md have no planted bug, because hundreds of seeds did not catch one. Unit tests
//! cover two of them: a promise below a fence does not count (`replica/views/choice.rs`); and a replica with a lost disk is
//! answered only from a view whose first entry is delivered and that names none of its earlier incarnations
//! (`replica/disk/lost.rs`). The rule that a view names its members' current incarnations has neither a bug nor a unit test:
//! a restarted replica is in no view, so it cannot reach a state in which the rule matters.

/// One planted bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedBug {
    /// A member assigns a number out of turn.
    NumberOutOfTurn,
    /// Numbering runs ahead of delivery without a bound.
    NoUndeliveredWindow,
    /// Numbering runs ahead of what all members hold without a bound.
    NoUnstableWindow,
    /// Messages are multicast no matter how many earlier ones still lack a number.
    NoUnnumberedWindow,
    /// All that is asked for is resent at once.
    NoResendBudget,
    /// All that is committed is executed in one turn.
    DeliverWithoutPause,
    /// A deleted queue is freed in one turn.
    FreeWithoutPause,
    /// A fragment that comes twice counts as two.
    CountFragmentTwice,
    /// A message counts as held once its last fragment is there.
    NumberPartial,
    /// Windows ignore losses and queues.
    WindowNeverShrinks,
    /// A single loss shrinks a window.
    ShrinkOnAnyLoss,
    /// More is asked for than the receive buffer holds.
    IgnoreReceiveBuffer,
    /// Messages are as long as they can be, however slow the links are.
    FixedLimit,
    /// A lost fragment that nothing overtakes is not asked for again.
    NoLastFragmentRetry,
    /// A long entry counts like a short one in the ring's bounds.
    CountNotWeigh,
    /// The members do not slow down for a replica that catches up.
    NoThrottle,
    /// A replica that is stuck throttles the members forever.
    ThrottleForEver,
    /// The fragments of an entry are taken from another view's entry with its number.
    MixEntriesOfViews,
    /// A locally durable entry is delivered without a majority.
    DeliverAtMinority,
    /// Missing data is never requested.
    NoNacks,
    /// Nothing is resent when the ring stalls.
    NoHandoverTimer,
    /// A member that acks nothing is not suspected.
    NoAckTimeout,
    /// Promises are waited for as if all disks were fast.
    HastyProposer,
    /// A slow member goes on taking turns.
    PatientWithSlow,
    /// One member's opinion makes another passive.
    OneFindsSlow,
    /// A passive member gives out numbers.
    PassiveTakesTurn,
    /// A live replica that was removed from the view is always readmitted at once.
    EagerReadmission,
    /// A stopping replica waits for the others, though they are too few for a view.
    LeaveInVain,
    /// The message before the requested one is resent.
    ResendWrongMessage,
    /// An entry is executed only at its origin.
    DeliverGap,
    /// A message that has a number is given another.
    NumberTwice,
    /// An origin's second waiting message is numbered before its first.
    BreakOriginOrder,
    /// A push is answered when its message has a number.
    AnswerBeforeDelivery,
    /// A read is answered from this replica's queues at once.
    ReadLocally,
    /// Every entry that is known to be numbered is acked, whether or not it is held.
    AckUnheld,
    /// A replayed datagram is accepted.
    AcceptReplays,
    /// What is appended is acked before it is durable.
    AckBeforeSync,
    /// A view is acked before its beginning is durable here.
    AckBeforeStart,
    /// A promise is sent before it is durable.
    PromiseBeforeSync,
    /// A view is proposed before the promise of its number is durable.
    PrepareBeforeSync,
    /// Promises are not written to disk.
    ForgetPromise,
    /// A proposal takes the next number after the present view, used or not.
    ViewNumberTwice,
    /// A view is formed as soon as the first promise arrives.
    MinorityPromises,
    /// An install drops all undelivered entries, even those in the chosen log.
    DropTooMuch,
    /// An install keeps entries that the chosen log does not have.
    KeepOwnTail,
    /// A view that is announced again is installed again.
    InstallAgain,
    /// A replica that catches up is told that undelivered entries were delivered.
    TeachUndelivered,
    /// A replica that catches up does not promise the view that it learns of.
    LearnWithoutPromise,
    /// A majority of the view's members commits.
    MajorityOfMembers,
    /// Acks of an earlier view count in the next.
    CountEarlierAcks,
    /// A replica keeps working in its current view after it has promised a later one.
    GoOnAfterPromise,
    /// The longest log is chosen, whatever the view of its last entry.
    LongestLog,
    /// When entries are dropped their messages still count as numbered.
    KeepNumbered,
    /// A promise that comes late makes a second NEWVIEW of one number.
    SecondNewView,
    /// Everything copied from a member counts as delivered.
    CopyUndelivered,
    /// A snapshot counts undelivered entries as delivered.
    SnapshotPastDelivered,
    /// A snapshot is renamed, and the files that it covers are removed, before it is durable.
    SnapshotNotSynced,
    /// The files that a snapshot covers are removed before its name is durable.
    SnapshotNameNotSynced,
    /// A named request is executed each time that it comes.
    ExecuteAgain,
    /// A request name gets its cached answer even if it now comes with another action.
    AnswerAnotherAction,
    /// A request of an unknown client is executed, whatever its number.
    BeginAnywhere,
    /// A client's first request is executed however late it comes.
    BeginLate,
    /// A number that is forgotten is executed.
    ExecuteForgotten,
    /// Snapshots lack the table of clients.
    TableNotInSnapshot,
    /// Only the replica that was called records the request name.
    NoteOwnNames,
    /// A replica that lost its disk promises and acks before it has recovered.
    LostDiskTakesPart,
    /// A replica answers a peer with a lost disk before the fence against that peer's earlier incarnations is durable.
    FenceNotSynced,
    /// A replica whose disk is an old copy ignores what the others know about it.
    TrustOldCopy,
    /// After a start, a replica does not wait for the members of its last view.
    HastyStart,
    /// A replica ignores what the others know about its disk once its wait for them is over.
    IgnoreLateWarning,
    /// A replica with a new disk takes part at once, even if others know that the cluster was started with another disk.
    TrustEmptyDisk,
    /// A log that is rewritten lacks what was not delivered.
    RewriteDeliveredOnly,
    /// The files of an untrusted disk are set aside one by one, with no marker that says so meanwhile.
    DistrustNotMarked,
    /// A tick that comes late or twice moves the clock of leases.
    LateTickCounts,
    /// No other member takes over if the first member sends no tick.
    FirstMemberTicksAlone,
    /// A lease ends one tick early.
    LeaseEndsEarly,
    /// A lease that is renewed ends when it would have ended before.
    RenewKeepsTimer,
    /// A lease that has ended cannot be acked, though nobody else has the item.
    EndedLeaseIsLost,
    /// An item that comes between a worker's empty answer and its wait wakes nobody.
    WaitUnwatched,
    /// Only one waiting receive is woken at a time.
    WakeOne,
    /// Items handed to a caller that has gone stay leased.
    KeepForGone,
    /// The slots of a rate are freed after half of their time.
    RefillEarly,
    /// The level is raised while a replica of the previous release is heard.
    WidenEarly,
    /// A replica that was downgraded to the previous release still counts as upgraded.
    OverlookDowngrade,
    /// A cluster that continues after a loss, or from a backup, reuses earlier lease numbers.
    ReuseLeases,
    /// A view that changes the voters begins with the acks of the new ones alone.
    CommitWithoutBefore,
    /// The previous voters keep committing until the next view.
    CommitByBefore,
    /// The acks of members that do not vote count.
    CountAnyAck,
    /// The promises of replicas that do not vote count.
    CountAnyPromise,
    /// Promises are counted by the voters of the proposer's own log.
    PromisesByOwnLog,
    /// Promises are counted by the proposer's command line.
    PromisesByCommandLine,
    /// While a change is not over, only the new voters must promise.
    PromisesOfNewOnly,
    /// While a change is not over, only the previous voters must promise.
    PromisesOfOldOnly,
    /// The next view drops the previous voters, though the change is not over.
    ForgetBefore,
    /// A view takes up the wanted voters, though the last change is not over.
    SecondChangeEarly,
    /// A replica that joins counts as one that has promised nothing.
    JoinAsNew,
    /// A replica with a lost disk counts answers by its command line.
    AnswersByCommandLine,
    /// A replica with a lost disk needs no more answers once one of them does not list it as a voter.
    RecoverUnlessVoter,
    /// A view's entry does not fence the earlier incarnations of its members.
    NoFenceByView,
    /// A slot goes to another machine without a new generation.
    NoGeneration,
    /// A configuration is in force though its voters miss bodies.
    InForceWithoutBodies,
    /// Bodies leave the memory although their file found no space.
    DropUnstoredBodies,
    /// Acks do not wait while bodies come faster than files are written.
    NoPushWait,
    /// A copy replaces the log together with the bodies that only that log has.
    CopyDropsOwnBodies,
    /// A log is written again without the bodies that are in no file.
    RewriteDropsLoose,
    /// A lost disk counts as recovered while bodies are missing.
    RecoveredWithoutBodies,
    /// A lost disk recovers before the body files that are left on it were read.
    RecoveredUnchecked,
    /// A replica with a full disk does not ask which of its bodies are garbage.
    KeepGarbageWhenFull,
    /// Pushes go on until the disk is full.
    NoReserve,
    /// A replica with a full disk stays a member, though the others have space.
    NeverStepAside,
    /// Only a growing log brings a snapshot, so a drained backlog keeps its files.
    NoSnapshotOnDrain,
    /// A file of bodies gets its name before its bytes are durable.
    BodiesNotSynced,
    /// Bodies leave the memory before their file's name is durable.
    BodyNameNotSynced,
    /// A snapshot leaves out the bodies that are still being written to a file.
    SnapshotBeforeBodies,
    /// A sweep treats numbers that its state has not assigned yet as garbage.
    SweepUnknownNumbers,
    /// The inputs of a merge are deleted before its output is durable.
    DeleteBeforeMerged,
    /// Files are never merged, so one old item keeps a whole file.
    NoMerge,
    /// A replica takes its own clock for the calendar.
    OwnClockAlone,
    /// A delay counts from the calendar, however far a wrong clock holds that back.
    StampWithoutAgreement,
    /// No other member takes over if the first member sends no `Due` and no `Fire`.
    FirstMemberKeepsCalendarAlone,
    /// A receive does not wait for overdue expiries.
    HandOutExpired,
    /// A receive that is woken forgets that its acks were done.
    WakeForgetsAcks,
    /// A receive waits for items, though one of its acks was lost.
    WaitAfterLostAck,
    /// A body that several items share is freed when the first of them leaves.
    FreeSharedBody,
    /// A full queue refuses a publisher, though its subscription is lossy.
    LossyHoldsUp,
    /// A signal that comes after the timeout still wins.
    LateSignalWins,
    /// A dead job gets its failure handler again with each tick.
    HandlerStaysOwed,
    /// A removal does not wait until its job is settled. This one and the next eight are for the oracle of the life cycle.
    RemoveUnsettled,
    /// A death cancels no child.
    ChildrenGoOn,
    /// A handler does not wait for its job's children.
    HandlerBeforeChildren,
    /// A job is delivered although another one has its key's turn.
    NoTurn,
    /// A job that runs skips a send with its key.
    RunningSkipsSend,
    /// A firing is skipped while any job has its key's turn.
    FlowSkipsFiring,
    /// A retry resumes, whatever a handler has undone.
    RetryGuesses,
    /// No job is outdated.
    RetryOutdated,
    /// A signal finds no dead letter.
    LetterNotFound,
    /// A receive that waits does not keep its queue from being deleted as idle.
    WaitKeepsNoQueue,
    /// A queue is deleted as idle while an item is leased.
    IdleWhileLeased,
}

impl PlantedBug {
    /// The bugs that the simulator finds: all but [`Self::ReuseLeases`], [`Self::MixEntriesOfViews`] and
    /// [`Self::HandOutExpired`], which unit tests find.
    pub const ALL: [Self; 126] = [
        Self::NumberOutOfTurn,
        Self::NoUndeliveredWindow,
        Self::NoUnstableWindow,
        Self::NoUnnumberedWindow,
        Self::NoResendBudget,
        Self::DeliverWithoutPause,
        Self::FreeWithoutPause,
        Self::CountFragmentTwice,
        Self::NumberPartial,
        Self::WindowNeverShrinks,
        Self::ShrinkOnAnyLoss,
        Self::IgnoreReceiveBuffer,
        Self::FixedLimit,
        Self::NoLastFragmentRetry,
        Self::CountNotWeigh,
        Self::NoThrottle,
        Self::ThrottleForEver,
        Self::DeliverAtMinority,
        Self::NoNacks,
        Self::NoHandoverTimer,
        Self::NoAckTimeout,
        Self::PatientWithSlow,
        Self::OneFindsSlow,
        Self::PassiveTakesTurn,
        Self::EagerReadmission,
        Self::LeaveInVain,
        Self::HastyProposer,
        Self::ResendWrongMessage,
        Self::DeliverGap,
        Self::NumberTwice,
        Self::BreakOriginOrder,
        Self::AnswerBeforeDelivery,
        Self::ReadLocally,
        Self::AckUnheld,
        Self::AcceptReplays,
        Self::AckBeforeSync,
        Self::AckBeforeStart,
        Self::PromiseBeforeSync,
        Self::PrepareBeforeSync,
        Self::ForgetPromise,
        Self::ViewNumberTwice,
        Self::MinorityPromises,
        Self::DropTooMuch,
        Self::KeepOwnTail,
        Self::InstallAgain,
        Self::TeachUndelivered,
        Self::LearnWithoutPromise,
        Self::MajorityOfMembers,
        Self::CountEarlierAcks,
        Self::GoOnAfterPromise,
        Self::LongestLog,
        Self::KeepNumbered,
        Self::SecondNewView,
        Self::CopyUndelivered,
        Self::SnapshotPastDelivered,
        Self::SnapshotNotSynced,
        Self::SnapshotNameNotSynced,
        Self::ExecuteAgain,
        Self::AnswerAnotherAction,
        Self::BeginAnywhere,
        Self::BeginLate,
        Self::ExecuteForgotten,
        Self::TableNotInSnapshot,
        Self::NoteOwnNames,
        Self::LostDiskTakesPart,
        Self::FenceNotSynced,
        Self::TrustOldCopy,
        Self::HastyStart,
        Self::IgnoreLateWarning,
        Self::TrustEmptyDisk,
        Self::RewriteDeliveredOnly,
        Self::DistrustNotMarked,
        Self::LateTickCounts,
        Self::FirstMemberTicksAlone,
        Self::LeaseEndsEarly,
        Self::RenewKeepsTimer,
        Self::EndedLeaseIsLost,
        Self::WaitUnwatched,
        Self::WakeOne,
        Self::KeepForGone,
        Self::RefillEarly,
        Self::WidenEarly,
        Self::OverlookDowngrade,
        Self::CommitWithoutBefore,
        Self::CommitByBefore,
        Self::CountAnyAck,
        Self::CountAnyPromise,
        Self::PromisesByOwnLog,
        Self::PromisesByCommandLine,
        Self::PromisesOfNewOnly,
        Self::PromisesOfOldOnly,
        Self::ForgetBefore,
        Self::SecondChangeEarly,
        Self::JoinAsNew,
        Self::AnswersByCommandLine,
        Self::RecoverUnlessVoter,
        Self::NoFenceByView,
        Self::NoGeneration,
        Self::InForceWithoutBodies,
        Self::DropUnstoredBodies,
        Self::NoPushWait,
        Self::CopyDropsOwnBodies,
        Self::RewriteDropsLoose,
        Self::RecoveredWithoutBodies,
        Self::RecoveredUnchecked,
        Self::KeepGarbageWhenFull,
        Self::NoReserve,
        Self::NeverStepAside,
        Self::NoSnapshotOnDrain,
        Self::BodiesNotSynced,
        Self::BodyNameNotSynced,
        Self::SnapshotBeforeBodies,
        Self::SweepUnknownNumbers,
        Self::DeleteBeforeMerged,
        Self::NoMerge,
        Self::OwnClockAlone,
        Self::StampWithoutAgreement,
        Self::FirstMemberKeepsCalendarAlone,
        Self::WakeForgetsAcks,
        Self::WaitAfterLostAck,
        Self::FreeSharedBody,
        Self::LossyHoldsUp,
        Self::LateSignalWins,
        Self::HandlerStaysOwed,
        Self::WaitKeepsNoQueue,
        Self::IdleWhileLeased,
    ];
}

/// Whether a bug is planted in this replica, or matches the given option. Always false without the feature.
macro_rules! planted {
    (any in $replica:expr) => {
        cfg!(feature = "planted-bugs") && $replica.config.planted.is_some()
    };
    (in $planted:expr, $bug:ident) => {
        cfg!(feature = "planted-bugs") && $planted == Some($crate::core::planted::PlantedBug::$bug)
    };
    ($replica:expr, $bug:ident) => {
        $crate::core::planted::planted!(in $replica.config.planted, $bug)
    };
}
pub(crate) use planted;

/// A bug for real processes: panics if the variable `FTQ_PLANTED_PANIC` is `STEP QUEUE`. Does nothing without the feature.
#[inline]
pub(crate) fn planted_panic(step: &str, queue: &dyn std::fmt::Display) {
    use std::sync::LazyLock;
    static PLANTED: LazyLock<Option<String>> =
        LazyLock::new(|| std::env::var("FTQ_PLANTED_PANIC").ok());
    if cfg!(feature = "planted-bugs")
        && let Some(planted) = &*PLANTED
    {
        assert_ne!(*planted, format!("{step} {queue}"), "a planted panic");
    }
}
