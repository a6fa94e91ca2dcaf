//! The vocabulary as types. The words are those of the glossary, docs/internals/glossary.md.

use std::fmt;
use std::ops::{Add, BitAnd, BitOr, Sub};
use std::time::Duration;

/// The stack of each of a replica's background threads, in bytes. A limit on data counts a whole stack, used or not. At Rust's
/// 2 MiB, these threads would take a quarter of the least memory.
#[cfg(feature = "server")]
pub(crate) const BACKGROUND_STACK: usize = 512 << 10;

/// The most replicas that can vote.
pub const MAX_REPLICAS: usize = 9;

/// Ids are below this. A replica that replaces another needs a free one, even in the largest cluster.
pub const MAX_SLOTS: usize = 12;

/// Which operations a replica can execute. Each level includes those below it.
#[derive(Clone, Copy, PartialEq, Eq, Ord, Hash, Debug, Default)]
// The tests of the state machine bring comparisons that they can flip: `tests/logs/flips.rs` there.
#[cfg_attr(not(all(test, feature = "server")), derive(PartialOrd))]
#[allow(clippy::derive_ord_xor_partial_ord, reason = "the two agree unless a test flips one")]
pub struct Level(pub u8);

impl Level {
    /// The tag of the operation that raises the level. Storage looks for it, to begin the new format in time.
    pub(crate) const RAISE_TAG: u8 = 37;

    /// Release 0.1.0: the seven calls on queues of integers.
    pub const V0_1: Self = Self(0);
    /// Release 0.2.0: work queues.
    pub const V0_2: Self = Self(1);
    /// Release 0.3.0.
    pub const V0_3: Self = Self(2);
    /// Release 0.4.0.
    pub const V0_4: Self = Self(3);
    /// Release 0.5.0.
    pub const V0_5: Self = Self(4);
    /// Release 0.6.0.
    pub const V0_6: Self = Self(5);
    /// Release 0.7.0.
    pub const V0_7: Self = Self(6);
    /// That of the previous release: the oldest one that is served. Lower ones are only replayed.
    pub const PREVIOUS: Self = Self::V0_6;
    /// The highest level that this program knows.
    pub const HIGHEST: Self = Self::V0_7;

    /// The release that brought it, such as `0.7.0`.
    pub(crate) fn release(self) -> String {
        format!("0.{}.0", u16::from(self.0) + 1)
    }

    /// The level of a release such as `0.7.1`, which can be above [`Self::HIGHEST`]. None if the text is no release.
    pub(crate) fn of_release(release: &str) -> Option<Self> {
        let numbers: Result<Vec<u32>, _> = release.split('.').map(str::parse).collect();
        match numbers.ok()?[..] {
            [0, minor, _] => Some(Self(minor.checked_sub(1)?.try_into().unwrap_or(u8::MAX))),
            [_, _, _] => Some(Self(u8::MAX)),
            _ => None,
        }
    }
}

/// A replica's slot in the cluster: below [`MAX_SLOTS`], and 0 to N-1 at the first start.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ReplicaId(pub u8);

impl ReplicaId {
    /// The id as an index into per-replica tables.
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

impl fmt::Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}", self.0)
    }
}

/// A set of replicas.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct ReplicaSet(u16);

impl ReplicaSet {
    /// No replica.
    pub const EMPTY: Self = Self(0);
    /// Every id that a cluster can have.
    pub const ANY: Self = Self::below(MAX_SLOTS);

    /// The ids from 0 to `count - 1`; `count` is at most [`MAX_SLOTS`].
    pub const fn below(count: usize) -> Self {
        Self((1 << count) - 1)
    }

    /// One replica.
    pub fn of(id: ReplicaId) -> Self {
        Self(1 << id.0)
    }

    /// Bit k stands for replica k.
    pub(crate) fn bits(self) -> u16 {
        self.0
    }

    /// None if a bit stands for no possible id.
    pub(crate) fn from_bits(bits: u64) -> Option<Self> {
        u16::try_from(bits).ok().map(Self).filter(|set| Self::ANY.includes(*set))
    }

    /// Adds a replica.
    pub fn insert(&mut self, id: ReplicaId) {
        *self = *self | Self::of(id);
    }

    /// Whether it has this replica.
    pub fn contains(self, id: ReplicaId) -> bool {
        self.includes(Self::of(id))
    }

    /// Whether it has all of these.
    pub fn includes(self, other: Self) -> bool {
        (other - self).is_empty()
    }

    /// Whether it has no replica.
    pub fn is_empty(self) -> bool {
        self == Self::EMPTY
    }

    /// How many replicas it has.
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// One more than its highest id; 0 if it is empty.
    pub fn end(self) -> usize {
        (u16::BITS - self.0.leading_zeros()) as usize
    }

    /// How many of its replicas are more than half.
    pub fn majority(self) -> usize {
        self.len() / 2 + 1
    }

    /// Whether `among` has more than half of its replicas.
    pub fn has_majority_in(self, among: Self) -> bool {
        (self & among).len() >= self.majority()
    }

    /// Its replicas, in id order.
    pub fn iter(mut self) -> impl Iterator<Item = ReplicaId> + Clone {
        std::iter::from_fn(move || {
            let lowest = (!self.is_empty()).then(|| ReplicaId(self.0.trailing_zeros() as u8))?;
            self.0 &= self.0 - 1;
            Some(lowest)
        })
    }

    /// Those of its replicas that pass a test.
    pub fn filter(self, test: impl Fn(ReplicaId) -> bool) -> Self {
        self.iter().filter(|id| test(*id)).collect()
    }

    /// The largest of its subsets that pass a test; of several, the one with the lowest ids.
    pub(crate) fn largest_subset(self, test: impl Fn(Self) -> bool) -> Option<Self> {
        if test(self) {
            return Some(self);
        }
        let smaller = |set: &Self| (!set.is_empty()).then(|| Self((set.0 - 1) & self.0));
        let subsets = std::iter::successors(smaller(&self), smaller).filter(|set| test(*set));
        subsets.max_by_key(|set| (set.len(), set.0.reverse_bits()))
    }
}

impl fmt::Debug for ReplicaSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter().map(|id| id.0)).finish()
    }
}

impl FromIterator<ReplicaId> for ReplicaSet {
    fn from_iter<I: IntoIterator<Item = ReplicaId>>(ids: I) -> Self {
        ids.into_iter().map(Self::of).fold(Self::EMPTY, Self::bitor)
    }
}

impl BitOr for ReplicaSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for ReplicaSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Sub for ReplicaSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

/// Whose promises and acks count (docs/internals/members.md, A2).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Quorum {
    /// The replicas that vote; at least one.
    pub voters: ReplicaSet,
    /// The previous voters, until the change is known to be over; then empty.
    pub before: ReplicaSet,
}

impl Quorum {
    /// A quorum of these voters, with no change in progress.
    pub fn of(voters: ReplicaSet) -> Self {
        Self { voters, before: ReplicaSet::EMPTY }
    }

    /// All replicas that count.
    pub fn all(self) -> ReplicaSet {
        self.voters | self.before
    }

    /// Whether `set` has a majority of the voters, and also a majority of the previous voters.
    pub fn is_met_by(self, set: ReplicaSet) -> bool {
        self.voters.has_majority_in(set)
            && (self.before.is_empty() || self.before.has_majority_in(set))
    }
}

/// Replicas in id order, each with the `host:port` at which it takes datagrams.
pub type List = Vec<(ReplicaId, String)>;

/// The ids of a list.
pub fn ids_of(list: &List) -> ReplicaSet {
    list.iter().map(|(id, _)| *id).collect()
}

/// The address that a list has for a replica.
pub fn address_in(list: &List, id: ReplicaId) -> Option<&str> {
    list.iter().find(|(other, _)| *other == id).map(|(_, address)| address.as_str())
}

/// Checks the number of voters.
///
/// # Errors
/// Says, for users, that the number is even, too large or zero.
pub fn check_count(replicas: usize) -> Result<(), String> {
    if replicas == 0 || replicas > MAX_REPLICAS {
        return Err(format!("a cluster has 1 to {MAX_REPLICAS} replicas, not {replicas}"));
    }
    if replicas.is_multiple_of(2) {
        return Err(format!(
            "a cluster has an odd number of replicas, not {replicas}: one more than an odd number \
             survives no more failures"
        ));
    }
    Ok(())
}

/// Checks a list of voters, and sorts it by id.
///
/// # Errors
/// Says, for users, what is wrong with its length, an id or an address.
pub fn check_list(list: &mut List) -> Result<(), String> {
    list.sort();
    for (index, (id, address)) in list.iter().enumerate() {
        let (number, earlier) = (id.0, &list[..index]);
        if id.index() >= MAX_SLOTS {
            return Err(format!("replica ids are 0 to {}, not {number}", MAX_SLOTS - 1));
        }
        if !(1..=MAX_ADDRESS).contains(&address.len()) || address.contains(char::is_control) {
            return Err(format!(
                "the address of replica {number} must be text of 1 to {MAX_ADDRESS} bytes"
            ));
        }
        if earlier.iter().any(|(other, _)| other == id) {
            return Err(format!("replica {number} is in the list twice"));
        }
        if let Some((other, _)) = earlier.iter().find(|(_, other)| other == address) {
            return Err(format!("replicas {} and {number} have the same address", other.0));
        }
    }
    check_count(list.len())
}

/// The longest address, in bytes.
pub const MAX_ADDRESS: usize = 255;

/// The most bytes of all addresses of a configuration: it must fit one datagram.
pub const MAX_ADDRESSES: usize = 800;

/// Replicas as sentences name them: `replica 1`, `replicas 0 and 2`.
pub fn in_words(ids: &[ReplicaId]) -> String {
    let numbers: Vec<_> = ids.iter().map(|id| id.0.to_string()).collect();
    match numbers.as_slice() {
        [] => "no replica".to_owned(),
        [one] => format!("replica {one}"),
        [others @ .., last] => format!("replicas {} and {last}", others.join(", ")),
    }
}

/// Identifies one run of a replica. It rises with every start, so messages of an earlier run can be told apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Incarnation(pub u64);

impl Incarnation {
    /// The highest generation. Incarnations stay below half of what datagrams can carry.
    pub const MAX_GENERATION: u16 = 2_047;
    /// Milliseconds since 1970 fit this many bits until the year 2527.
    const CLOCK_BITS: u32 = 44;

    /// The lowest incarnation of a generation. It is above all incarnations of the machines that had the slot before
    /// (docs/internals/members.md, A10).
    pub fn first_of(generation: u16) -> Self {
        Self(u64::from(generation) << Self::CLOCK_BITS)
    }

    /// How often its slot had been given an address when it began; 0 for the machines of the first start.
    pub fn generation(self) -> u16 {
        u16::try_from(self.0 >> Self::CLOCK_BITS).unwrap_or(u16::MAX)
    }

    /// The bits below the generation: normally the time of its start, in milliseconds since 1970.
    pub fn within_generation(self) -> u64 {
        self.0 & ((1 << Self::CLOCK_BITS) - 1)
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A message's number among those of its origin's incarnation: 1, 2, 3 … 0 stands for "none yet".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct LocalSeq(pub u64);

impl LocalSeq {
    /// The number after this one.
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// An entry number (k in docs/internals/protocol.md): the position of a message in the total order: 1, 2, 3 …
/// 0 stands for "none yet". Callers never see it: the sequence that they see counts operations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Seq(pub u64);

impl Seq {
    /// The number after this one.
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// The name of a message: its origin, the origin's incarnation, and its local number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct MessageName {
    /// The replica that multicast it first.
    pub origin: ReplicaId,
    /// The origin's incarnation then.
    pub incarnation: Incarnation,
    /// Its number among that incarnation's messages, from 1.
    pub local: LocalSeq,
}

impl MessageName {
    /// The origin, in the incarnation that sent the message.
    pub(crate) fn member(self) -> Member {
        Member { id: self.origin, incarnation: self.incarnation }
    }
}

impl fmt::Display for MessageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.origin, self.incarnation, self.local.0)
    }
}

/// A view's number: (round, proposer), compared in that order. `ViewNumber::NONE` is below all others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ViewNumber {
    /// The round; 0 in `NONE` only.
    pub round: u64,
    /// The replica that proposed the view.
    pub proposer: ReplicaId,
}

impl ViewNumber {
    /// A cluster that began empty counts its rounds from 1, and never counts this far.
    const FIRST_RESTORED_ROUND: u64 = 1 << 32;

    /// The number with which a restored cluster begins. `mark` tells its backup from others.
    pub(crate) fn of_restore(mark: u32) -> Self {
        Self { round: Self::FIRST_RESTORED_ROUND + u64::from(mark), proposer: ReplicaId(0) }
    }

    /// False once a loss was accepted: the rounds of any cluster then follow the clock in milliseconds, which is far higher.
    pub(crate) fn is_of_restored_cluster(self) -> bool {
        (Self::FIRST_RESTORED_ROUND..3 * Self::FIRST_RESTORED_ROUND).contains(&self.round)
    }

    /// Whether this view is of a cluster that was restored from another backup than the one that `beginning` stands for.
    pub(crate) fn is_of_other_backup(self, beginning: Self) -> bool {
        // A cluster's views count on from its beginning, and two random beginnings are hardly ever this near.
        self.is_of_restored_cluster()
            && !(0..1 << 16).contains(&self.round.wrapping_sub(beginning.round))
    }

    /// How many rounds above this view show an accepted loss, in a state of this level.
    pub(crate) fn gap_of_loss(self, level: Level) -> u64 {
        let follows_clock = self.round >= 3 * Self::FIRST_RESTORED_ROUND;
        // Half of it: a sound disk may know of some later views than the disk of which the loss was accepted.
        if follows_clock && level >= Level::V0_6 { NEXT_LOSS_ROUNDS } else { LOST_ROUNDS / 2 }
    }

    /// No view.
    pub const NONE: Self = Self { round: 0, proposer: ReplicaId(0) };
}

/// After an operator has accepted a loss, view numbers continue this many rounds above the known ones, unless the clock is
/// far enough ahead. The lost views cannot have used that many, since there are only a few a second. Consecutive views are
/// never this far apart otherwise.
pub const LOST_ROUNDS: u64 = 1 << 20;
/// Fewer milliseconds than any recovery takes. An emptied disk knows nothing of the previous loss, so only the time since
/// then is between their rounds.
const NEXT_LOSS_ROUNDS: u64 = 100;

impl fmt::Display for ViewNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}.{}", self.round, self.proposer.0)
    }
}

/// A replica of a view, with the incarnation in which it takes part.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Member {
    /// The replica.
    pub id: ReplicaId,
    /// Its incarnation.
    pub incarnation: Incarnation,
}

/// A disk's unique id. It is drawn at random when a replica first uses the disk, and is never 0.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct DiskId(pub u64);

/// Where a view's entries begin in a log: those from `first` on, up to the next boundary, carry `view`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Boundary {
    /// The view.
    pub view: ViewNumber,
    /// The number of its first entry.
    pub first: Seq,
}

/// What the state keeps of a long body. The bytes themselves are in memory, in a file, or at other replicas.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Stub {
    /// Long bodies are numbered from 1, in the order of their pushes.
    pub number: u64,
    /// How long the body is with its headers and push time, in bytes: 1 to [`Self::LONGEST`].
    pub length: u32,
    /// The XXH3-64 of those bytes. It also tells two bodies apart that got one number because a loss was accepted.
    pub check: u64,
}

impl Stub {
    /// No body is longer, in bytes.
    pub const LONGEST: u32 = (1 << 20) + (64 << 10);
}

#[cfg(feature = "server")]
impl Stub {
    /// The stub of these bytes.
    pub fn of(number: u64, bytes: &[u8]) -> Self {
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        Self { number, length, check: twox_hash::XxHash3_64::oneshot(bytes) }
    }

    /// Whether these bytes have the stub's length and checksum.
    pub fn matches(self, bytes: &[u8]) -> bool {
        Self::of(self.number, bytes) == self
    }
}

/// A point on the local monotonic clock: nanoseconds since an origin that only this replica knows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Instant(pub u64);

impl Instant {
    /// The time from `earlier` to this point; zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl fmt::Display for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}ms", self.0 / 1_000_000, self.0 / 1_000 % 1_000)
    }
}
