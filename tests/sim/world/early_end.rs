//! Runs that leave what the protocol promises. Nothing that follows can be judged, so they skip all final checks.

/// Why a run has ended early.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum EarlyEnd {
    /// A disk lost its last durable write, and no running replica had heard of that write (docs/internals/protocol.md, D5).
    LostWriteWithoutWitness,
    /// A replica joined a view with an outdated disk, before any warning could reach it (D5).
    OutdatedDiskNotWarned,
    /// A majority of the disks was lost, and no entry was left for the operator to accept (D6).
    NothingLeftToAccept,
}

/// A few runs say little about a rate. So many more can end early for each cause.
const BY_CHANCE: u64 = 4;

impl EarlyEnd {
    pub(crate) const ALL: [Self; 3] =
        [Self::LostWriteWithoutWitness, Self::OutdatedDiskNotWarned, Self::NothingLeftToAccept];

    /// How many of so many runs can end for this cause. More would mean that an excuse has grown, and can hide bugs.
    pub(crate) fn ceiling(self, runs: u64) -> u64 {
        let per_mille = match self {
            Self::LostWriteWithoutWitness => 10,
            Self::OutdatedDiskNotWarned => 1,
            // Only one test has this cause, and nearly each of its runs loses a majority.
            Self::NothingLeftToAccept => 100,
        };
        BY_CHANCE + runs * per_mille / 1_000
    }
}
