//! Shares: which queues count together, what can run short, and who is refused first when it does.

use super::Name;
use super::work::limits::FIFO;
use crate::model::codec::Malformed;

/// What the name of a queue of results begins with. The name of its source follows.
pub(crate) const RESULTS: &str = "ftqueue.results.";
/// The same for the queue in which the workers of an app note their releases. The name of the app follows.
pub(crate) const RELEASES: &str = "ftqueue.releases.";
/// The reserve is this part of a limit, on top of it.
const RESERVE: u64 = 9;

/// Something that a prefix or a caller can hold.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Resource {
    /// The bytes that queues count for.
    Memory,
    /// The bytes of their bodies, headers, checkpoints and results.
    Disk,
    /// Queues.
    Queues,
    /// Schedules.
    Schedules,
    /// Jobs and integers.
    Jobs,
    /// Subscriptions.
    Subscriptions,
    /// Connections to one replica.
    Connections,
    /// Receives that wait at one replica.
    Waits,
}

impl Resource {
    /// By their bytes in logs and snapshots.
    pub const ALL: [Self; 8] = {
        use Resource::{Connections, Disk, Jobs, Memory, Queues, Schedules, Subscriptions, Waits};
        [Memory, Disk, Queues, Schedules, Jobs, Subscriptions, Connections, Waits]
    };

    /// Its word in calls, errors and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Disk => "disk",
            Self::Queues => "queues",
            Self::Schedules => "schedules",
            Self::Jobs => "jobs",
            Self::Subscriptions => "subscriptions",
            Self::Connections => "connections",
            Self::Waits => "waits",
        }
    }

    /// Whether callers hold it. Prefixes hold the others.
    pub fn is_of_callers(self) -> bool {
        matches!(self, Self::Connections | Self::Waits)
    }

    /// Whether an admin can set a quota on it.
    pub fn has_quotas(self) -> bool {
        !matches!(self, Self::Jobs | Self::Subscriptions)
    }

    /// Reads the byte of one that has quotas.
    pub(crate) fn decode(byte: u8) -> Result<Self, Malformed> {
        let known = Self::ALL.get(usize::from(byte)).copied();
        known.filter(|it| it.has_quotas()).ok_or(Malformed("a quota's resource is unknown"))
    }
}

/// The first part of a queue's name. Queues with the same one share their memory, disk and quotas.
///
/// It ends at the first `.`, `:` or `/`. A name without those ends it at `-` or `_`, because SQS allows nothing else.
/// Results have the prefix of their source, and notes on releases that of their app. Labels have the empty one.
/// This decides what is executed.
pub fn prefix_of(queue: &str) -> &str {
    let queue =
        queue.strip_prefix(RESULTS).or_else(|| queue.strip_prefix(RELEASES)).unwrap_or(queue);
    let queue = queue.strip_suffix(FIFO).unwrap_or(queue);
    let end = |ends: &[u8]| queue.bytes().position(|byte| ends.contains(&byte));
    match end(b".:/").or_else(|| end(b"-_")) {
        Some(end) => queue.split_at(end).0,
        None if super::integer(queue.as_bytes()).is_some() => "",
        None => queue,
    }
}

/// Whether some queue can have this prefix, and it is not the empty one.
pub(crate) fn is_prefix(text: &str) -> bool {
    !text.is_empty() && !text.contains(['.', ':', '/', '*'])
}

impl Name {
    /// See [`prefix_of`].
    pub fn prefix(&self) -> &str {
        match self {
            Self::Text(text) => prefix_of(text),
            Self::Label(_) => "",
        }
    }
}

/// The most that all can hold together, if one of them holds so much. None if that is more than the limit.
///
/// A lone holder can take the whole limit. Beyond it lies a reserve, and the more one holds, the less of that it can use. So the one
/// that holds the most is refused first, and the others go on.
pub(crate) fn most_for_all(held: u64, limit: u64) -> Option<u64> {
    Some(limit.saturating_add(limit.checked_sub(held)? / RESERVE))
}

/// A limit with its whole reserve.
pub(crate) const fn with_reserve(limit: u64) -> u64 {
    limit.saturating_add(limit / RESERVE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn a_prefix_is_the_first_part_of_a_name() {
        for (queue, prefix) in [
            ("mail", "mail"),
            ("billing.mail.dead", "billing"),
            ("team-a.mail", "team-a"),
            ("team_a:mail", "team_a"),
            ("shop/é", "shop"),
            ("billing-mail", "billing"),
            ("billing_mail.fifo", "billing"),
            ("ftqueue.results.billing.mail", "billing"),
            ("ftqueue.results.mail", "mail"),
            ("ftqueue.releases.shop", "shop"),
            ("ftqueue.other", "ftqueue"),
            ("007", "007"),
            ("7", ""),
            ("-7", ""),
            (".hidden", ""),
        ] {
            assert_eq!((prefix_of(queue), Name::from(queue).prefix()), (prefix, prefix), "{queue}");
        }
    }

    #[test]
    fn any_name_has_one_prefix_which_its_results_share() {
        let mut random = Random::new(1);
        let pieces = ["a", "é", "7", "0", ".", ":", "/", "-", "_", FIFO];
        for _ in 0..5_000 {
            let name: String = (0..=random.below(5)).map(|_| pieces[random.index(10)]).collect();
            let prefix = prefix_of(&name);
            assert!(name.starts_with(prefix) && (prefix.is_empty() || is_prefix(prefix)), "{name}");
            assert_eq!(Name::from(&*name).prefix(), prefix);
            assert_eq!(prefix_of(&format!("{RESULTS}{name}")), prefix);
        }
    }

    #[test]
    fn the_more_one_holds_the_less_of_the_reserve_it_can_use() {
        let most = |held| most_for_all(held, 900);
        assert_eq!([0, 450, 900, 901].map(most), [Some(1_000), Some(950), Some(900), None]);
        assert_eq!(most(0), Some(with_reserve(900)));
    }
}
