//! Bugs that are planted on purpose, to see that the simulator's checks catch them. They exist only in builds with the
//! feature `planted-bugs`, which nothing but the test suite turns on.
//!
//! For some rules of docs/internals/protocol.md there is none: hundreds of seeds did not catch them when they were planted. Unit tests hold them:
//! that a promise below a fence does not count (`replica/views/choice.rs`), and that a lost disk is answered only from a view that
//! names no earlier life of it, and whose beginning is delivered (`replica/disk/lost.rs`). That a view names its members'
//! present lives has neither: who starts anew is in no view, and cannot get to where that would matter.

/// One planted bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedBug {
    /// A number is given out by another member than the one whose turn it is.
    NumberOutOfTurn,
    /// Numbers run as far ahead of the delivered one as they like.
    NoUndeliveredWindow,
    /// Numbers run as far ahead of the one that all hold as they like.
    NoUnstableWindow,
    /// Messages are multicast however many before them have no number.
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
    /// A replica that is stuck goes on slowing the members down.
    ThrottleForEver,
    /// The fragments of an entry are taken from another view's entry with its number.
    MixEntriesOfViews,
    /// What is durable here is delivered, majority or not.
    DeliverAtMinority,
    /// Nothing that is missing is asked for.
    NoNacks,
    /// Nothing is repeated when nobody goes on.
    NoHandoverTimer,
    /// A member that acks nothing is not suspected.
    NoAckTimeout,
    /// Promises are waited for as if all disks were fast.
    HastyProposer,
    /// A member that stands still again and again is a member for good.
    PatientWithStutter,
    /// Who is left out though it is there is tried as a member again at once, each time.
    EagerReadmission,
    /// A replica that is to stop waits for others, though they are too few for a view.
    LeaveInVain,
    /// What is resent is the message before the one asked for.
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
    /// What is known to be numbered is acked, held or not.
    AckUnheld,
    /// A datagram that came before is taken in again.
    AcceptReplays,
    /// What is appended is acked before it is durable.
    AckBeforeSync,
    /// A view is acked before its beginning is durable here.
    AckBeforeStart,
    /// A promise is told before it is durable.
    PromiseBeforeSync,
    /// A view is proposed before the promise of its number is durable.
    PrepareBeforeSync,
    /// Promises are not written down.
    ForgetPromise,
    /// A proposal takes the next number after the present view, used or not.
    ViewNumberTwice,
    /// A view is formed of the first promise.
    MinorityPromises,
    /// At install all that is not delivered is dropped, though the chosen log has it.
    DropTooMuch,
    /// At install entries stay that the chosen log does not have.
    KeepOwnTail,
    /// A view that is told again is installed again.
    InstallAgain,
    /// Who catches up is told that more was delivered than was.
    TeachUndelivered,
    /// Who catches up does not promise the view it learns of.
    LearnWithoutPromise,
    /// A majority of the view's members commits.
    MajorityOfMembers,
    /// Acks of an earlier view count in the next.
    CountEarlierAcks,
    /// Who promised goes on in the view that it is in.
    GoOnAfterPromise,
    /// The longest log is chosen, of whatever view its end is.
    LongestLog,
    /// When entries are dropped their messages still count as numbered.
    KeepNumbered,
    /// A promise that comes late makes a second NEWVIEW of one number.
    SecondNewView,
    /// What was copied of a member counts as delivered, all of it.
    CopyUndelivered,
    /// A snapshot counts as delivered what was not.
    SnapshotPastDelivered,
    /// A snapshot gets its name, and what it stands for goes, before it is durable.
    SnapshotNotSynced,
    /// What a snapshot stands for goes before the snapshot's name is durable.
    SnapshotNameNotSynced,
    /// A named request is executed each time that it comes.
    ExecuteAgain,
    /// A name gets the answer that is kept for it, whatever else is asked by it now.
    AnswerAnotherAction,
    /// A number of a client that is not known is executed, whatever it is.
    BeginAnywhere,
    /// A client's first request is executed however late it comes.
    BeginLate,
    /// A number that is forgotten is executed.
    ExecuteForgotten,
    /// What is known of clients is not in a snapshot.
    TableNotInSnapshot,
    /// The replica that was asked notes the name, and no other does.
    NoteOwnNames,
    /// A replica that lost its disk promises and acks before it has recovered.
    LostDiskTakesPart,
    /// A replica answers one that lost its disk before it holds durably that its earlier lives do not count.
    FenceNotSynced,
    /// One whose disk is an old copy takes no heed of what others know of it.
    TrustOldCopy,
    /// A new disk takes part at once, though the cluster may have been started with another, whatever others know of that.
    TrustEmptyDisk,
    /// A log that is rewritten lacks what was not delivered.
    RewriteDeliveredOnly,
    /// What is set aside of a disk that is not trusted goes piece by piece, and nothing says so meanwhile.
    DistrustNotMarked,
    /// A tick that comes late or twice moves the clock of leases.
    LateTickCounts,
    /// Nobody steps in where the first member sends no tick.
    FirstMemberTicksAlone,
    /// A lease ends one tick early.
    LeaseEndsEarly,
    /// A lease that is renewed ends when it would have ended before.
    RenewKeepsTimer,
    /// A lease that has ended cannot be acked, though nobody else has the item.
    EndedLeaseIsLost,
    /// An item that comes between a worker's empty answer and its wait wakes nobody.
    WaitUnwatched,
    /// Of those who wait for items one is woken at a time.
    WakeOne,
    /// What was handed to a caller that is gone stays leased.
    KeepForGone,
    /// The slots of a rate are freed after half of their time.
    RefillEarly,
    /// The level is raised while a replica of the release before is heard.
    WidenEarly,
    /// A replica that was put back to the release before still counts as upgraded.
    OverlookDowngrade,
    /// A cluster that goes on after a loss, or from a backup, gives out leases of before again.
    ReuseLeases,
    /// A view that changes the voters begins with the acks of the new ones alone.
    CommitWithoutBefore,
    /// The voters before go on committing until the next view.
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
    /// While a change is not over, only the voters before must promise.
    PromisesOfOldOnly,
    /// The next view drops the voters before, though the change is not over.
    ForgetBefore,
    /// A view takes up the wanted voters, though the last change is not over.
    SecondChangeEarly,
    /// A replica that joins counts as one that has promised nothing.
    JoinAsNew,
    /// A replica with a lost disk counts answers by its command line.
    AnswersByCommandLine,
    /// It needs no more answers once one does not list it as a voter.
    RecoverUnlessVoter,
    /// A view's entry does not fence the earlier incarnations of its members.
    NoFenceByView,
    /// A place goes to another machine without a tenure.
    NoGeneration,
    /// A configuration is in force though its voters miss bodies.
    InForceWithoutBodies,
    /// Bodies leave the memory although their file found no room.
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
    /// A replica without room stays a member, though the others have room.
    NeverStepAside,
    /// Only a growing log brings a snapshot, so a drained backlog keeps its files.
    NoSnapshotOnDrain,
    /// A file of bodies gets its name before its bytes are durable.
    BodiesNotSynced,
    /// Bodies leave the memory before their file's name is durable.
    BodyNameNotSynced,
    /// A snapshot leaves out the bodies that are still being written to a file.
    SnapshotBeforeBodies,
    /// A sweep takes the numbers that its state has yet to give out for garbage.
    SweepUnknownNumbers,
    /// The inputs of a merge are deleted before its output is durable.
    DeleteBeforeMerged,
    /// Files are never merged, so one old item keeps a whole file.
    NoMerge,
    /// A replica takes its own clock for the calendar.
    OwnClockAlone,
    /// A delay counts from the calendar, however far a wrong clock holds that back.
    StampWithoutAgreement,
    /// Nobody steps in where the first member sends no `Due` and no `Fire`.
    FirstMemberKeepsCalendarAlone,
    /// A receive does not wait for overdue expiries.
    HandOutExpired,
    /// A receive that is woken forgets that its acks were done.
    WakeForgetsAcks,
    /// A receive waits for items, though one of its acks was lost.
    WaitAfterLostAck,
}

impl PlantedBug {
    /// Those that the simulator finds: all but [`Self::ReuseLeases`] and [`Self::MixEntriesOfViews`], which unit tests do.
    pub const ALL: [Self; 117] = [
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
        Self::PatientWithStutter,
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
        Self::HandOutExpired,
        Self::WakeForgetsAcks,
        Self::WaitAfterLostAck,
    ];
}

/// Whether a bug is planted in this replica, or is the one that was handed down: always false without the feature.
macro_rules! planted {
    (any in $replica:expr) => {
        cfg!(feature = "planted-bugs") && $replica.config.planted.is_some()
    };
    (in $planted:expr, $bug:ident) => {
        cfg!(feature = "planted-bugs") && $planted == Some($crate::planted::PlantedBug::$bug)
    };
    ($replica:expr, $bug:ident) => {
        $crate::planted::planted!(in $replica.config.planted, $bug)
    };
}
pub(crate) use planted;
