//! The kinds of jobs. A job's options follow from its number, so a push that is repeated is the same request.

use std::fmt;
use std::time::Duration;

use clap::ValueEnum;
use ftqueue::testing::proto::NewItem;

use super::super::random::Random;

/// No job expires during a run.
const TTL: Duration = Duration::from_secs(30 * 24 * 3_600);
const TENANTS: usize = 1_000;

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Kind {
    Plain,
    Priority,
    Delay,
    Ttl,
    Tenants,
    Key,
    Group,
    All,
}

impl Kind {
    /// How many such jobs must fit into 512 MiB.
    pub(super) fn target(self) -> usize {
        match self {
            Self::Plain | Self::Priority | Self::Delay | Self::Ttl | Self::Tenants => 1_500_000,
            Self::Key | Self::Group => 750_000,
            Self::All => 500_000,
        }
    }

    pub(super) fn has_delay(self) -> bool {
        matches!(self, Self::Delay | Self::All)
    }

    /// A job without its body. If it has a delay, that is between `delay` and twice as much.
    pub(super) fn options(self, job: usize, delay: Duration) -> NewItem {
        let (mut random, mut item) = (Random::new(job as u64), NewItem::default());
        match self {
            Self::Plain | Self::Delay => {}
            Self::Priority => item.priority = priority(&mut random),
            Self::Ttl => item.ttl = TTL.try_into().ok(),
            Self::Tenants => item.group = format!("tenant-{}", job % TENANTS),
            Self::Key => item.key = uuid(&mut random),
            Self::Group => item.group = group(&mut random),
            Self::All => (item.key, item.group) = (uuid(&mut random), group(&mut random)),
        }
        if self.has_delay() {
            let more = Duration::from_millis(random.between(0, delay.as_millis() as u64));
            item.delay = (delay + more).try_into().ok();
        }
        item
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().unwrap().get_name())
    }
}

/// A job with a group, a key and a priority, without its body.
pub(super) fn quick_options(job: usize) -> NewItem {
    let random = &mut Random::new(job as u64);
    let (group, key, priority) = (group(random), uuid(random), priority(random));
    NewItem { group, key, priority, ..NewItem::default() }
}

/// Any but 0.
fn priority(random: &mut Random) -> i32 {
    random.between(1, 9) as i32 * random.pick(&[-1, 1])
}

/// No two jobs have the same, because the n-th number of [`Random`] is different for each seed.
fn group(random: &mut Random) -> String {
    format!("{:016x}", random.next())
}

/// Likewise.
fn uuid(random: &mut Random) -> String {
    let mut text = format!("{:016x}{:016x}", random.next(), random.next());
    [8, 13, 18, 23].into_iter().for_each(|index| text.insert(index, '-'));
    text
}
