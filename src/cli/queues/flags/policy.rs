//! The flags of `ftqueue set` for a queue's policy, and the policy in words.

use std::time::Duration;

use bytesize::ByteSize;
use clap::Args;

use super::options::format_length;
use super::queue::queue_name;
use super::rate::Rate;
use crate::cli::flags::arguments::{duration, positive_duration};
use crate::cli::queues::common::output::named;
use crate::client::{Policy, QueueInfo, QueueUpdate};
use crate::model::operation::work::limits::LONGEST_DEFAULT_DELAY;

/// Changes to a policy.
#[derive(Args, Debug)]
pub(crate) struct PolicyArguments {
    /// Max jobs, for backpressure: refuse jobs beyond this many, in all states; 0 for no limit
    #[arg(long, value_name = "N")]
    max_items: Option<u64>,

    /// Refuse jobs beyond this size of all bodies and headers, such as 500MB; 0 for no limit
    #[arg(long, value_name = "SIZE", value_parser = size)]
    max_bytes: Option<u64>,

    /// Concurrency limit: max running jobs, across all workers; 0 for no limit
    #[arg(long, value_name = "N")]
    max_leased: Option<u32>,

    /// Concurrency limit of each group; 0 for no limit. 1 in a new queue, which keeps each group in order
    #[arg(long, value_name = "N")]
    max_leased_per_group: Option<u32>,

    /// Rate limit for starting jobs, such as 10/s, 100/min, 1/10s or 500/day; 0 for no limit
    #[arg(long, value_name = "RATE")]
    rate: Option<Rate>,

    /// With --rate: after enough idle time, this many jobs can start at once. 0 spreads them evenly, as in a new queue. Without it, the burst stays, up to the rate's count
    #[arg(long, value_name = "N", requires = "rate")]
    burst: Option<u32>,

    /// Rate limit of each group, such as 10/s or 500/day; 0 for no limit. Jobs without a group are exempt
    #[arg(long, value_name = "RATE")]
    rate_per_group: Option<Rate>,

    /// The same as --burst, with --rate-per-group
    #[arg(long, value_name = "N", requires = "rate_per_group")]
    burst_per_group: Option<u32>,

    /// Do not count it against --rate-per-group when a job wakes from a wait for its children or a signal, or from a sleep
    #[arg(long)]
    exempt_wakes: bool,

    /// Turn --exempt-wakes off
    #[arg(long, conflicts_with = "exempt_wakes")]
    no_exempt_wakes: bool,

    /// Keep the first 200 bytes of each finished job's body in the job history
    #[arg(long)]
    keep_arguments: bool,

    /// Turn --keep-arguments off
    #[arg(long, conflicts_with = "keep_arguments")]
    no_keep_arguments: bool,

    /// The delay after the first failed attempt, from 1s to 12h; 1s in a new queue. It doubles with each further one
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    retry_delay: Option<Duration>,

    /// The longest delay of the exponential backoff, from 1s to 12h; 10m in a new queue
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    max_retry_delay: Option<Duration>,

    /// Lengthen each retry delay by a random part, up to half
    #[arg(long)]
    retry_jitter: bool,

    /// Turn --retry-jitter off
    #[arg(long, conflicts_with = "retry_jitter")]
    no_retry_jitter: bool,

    /// Also skip a job while one with its key runs, and for this long after that one is done; 0s to turn it off
    #[arg(long, value_name = "TIME", value_parser = duration)]
    keep_keys: Option<Duration>,

    /// Skip a job for this long after one with its key was sent, and no longer; it overrides --keep-keys; 0s to turn it off
    #[arg(long, value_name = "TIME", value_parser = duration)]
    key_window: Option<Duration>,

    /// Dead-letter queue: move a job there when its last attempt fails, or its worker gives it up
    #[arg(long, value_name = "QUEUE", value_parser = queue_name)]
    pub(crate) dead_queue: Option<String>,

    /// Turn --dead-queue off
    #[arg(long, conflicts_with = "dead_queue")]
    no_dead_queue: bool,

    /// Remove dead jobs after this time; 0s to keep them forever
    #[arg(long, value_name = "TIME", value_parser = duration)]
    keep_dead: Option<Duration>,

    /// Remove jobs this long after they were sent, in any state, also those that already wait; 0s to turn it off
    #[arg(long, value_name = "TIME", value_parser = duration)]
    max_age: Option<Duration>,

    /// Delete the queue with its jobs once no worker has used it for this long; 0s to turn it off
    #[arg(long, value_name = "TIME", value_parser = duration)]
    max_idle: Option<Duration>,
}

impl PolicyArguments {
    /// Whether it sets a rate without saying what becomes of its burst.
    pub(crate) fn omits_burst(&self) -> bool {
        let omits = |rate: Option<Rate>, burst: Option<u32>| {
            rate.is_some_and(Rate::is_limit) && burst.is_none()
        };
        omits(self.rate, self.burst) || omits(self.rate_per_group, self.burst_per_group)
    }

    /// In the API, a rate and its burst are one setting. Here they are two flags, and a flag that is not given changes nothing.
    pub(crate) fn keep_bursts(&mut self, present: &Policy) {
        self.burst = self.burst.or_else(|| self.rate?.burst_from(Rate::of(present)));
        self.burst_per_group = self
            .burst_per_group
            .or_else(|| self.rate_per_group?.burst_from(Rate::of_groups(present)));
    }

    /// What these flags do to the groups of a queue with this policy, if that can surprise.
    pub(crate) fn note_on_groups(&self, policy: &Policy) -> Option<&'static str> {
        let is_ordered = policy.max_leased_per_group == 1;
        if !is_ordered && self.max_leased_per_group.is_some_and(|most| most != 1) {
            return Some("groups now lose their order: only --max-leased-per-group 1 keeps it");
        }
        let is_unaware = self.max_leased_per_group.is_none() && is_ordered;
        (is_unaware && self.rate_per_group.is_some_and(Rate::is_limit)).then_some(
            "a group runs one job at a time, so slow jobs can miss this rate: raise --max-leased-per-group if their order does not matter",
        )
    }

    /// Adds the flags that were given.
    pub(crate) fn apply(&self, update: QueueUpdate) -> QueueUpdate {
        let switch = |on: bool, off: bool| (on || off).then_some(on).into_iter();
        let update =
            switch(self.exempt_wakes, self.no_exempt_wakes).fold(update, QueueUpdate::exempt_wakes);
        let update = switch(self.keep_arguments, self.no_keep_arguments)
            .fold(update, QueueUpdate::keep_arguments);
        let jitter = switch(self.retry_jitter, self.no_retry_jitter);
        let update = self.max_items.into_iter().fold(update, QueueUpdate::max_items);
        let update = self.max_bytes.into_iter().fold(update, QueueUpdate::max_bytes);
        let update = self.max_leased.into_iter().fold(update, QueueUpdate::max_leased);
        let update =
            self.max_leased_per_group.into_iter().fold(update, QueueUpdate::max_leased_per_group);
        let update = self
            .rate
            .into_iter()
            .fold(update, |update, rate| rate.with_burst(self.burst).apply(update));
        let update = self.rate_per_group.into_iter().fold(update, |update, rate| {
            rate.with_burst(self.burst_per_group).apply_to_groups(update)
        });
        let update = self.retry_delay.into_iter().fold(update, QueueUpdate::retry_delay);
        let update = self.max_retry_delay.into_iter().fold(update, QueueUpdate::max_retry_delay);
        let update = jitter.fold(update, QueueUpdate::retry_jitter);
        let update = self.keep_keys.into_iter().fold(update, QueueUpdate::keep_keys);
        let update = self.key_window.into_iter().fold(update, QueueUpdate::key_window);
        let dead_queue = self.dead_queue.as_deref().or_else(|| self.no_dead_queue.then_some(""));
        let update = dead_queue.into_iter().fold(update, QueueUpdate::dead_queue);
        let update = self.keep_dead.into_iter().fold(update, QueueUpdate::keep_dead);
        let update = self.max_age.into_iter().fold(update, QueueUpdate::max_age);
        self.max_idle.into_iter().fold(update, QueueUpdate::max_idle)
    }
}

/// What differs from the policy of a new queue, a phrase for each.
pub(crate) fn phrases(queue: &QueueInfo) -> Vec<String> {
    let policy = &queue.policy();
    let Policy {
        max_items,
        max_bytes,
        max_leased,
        keep_keys,
        key_window,
        keep_dead,
        max_age,
        max_idle,
        ..
    } = *policy;
    let delays = [policy.retry_delay, policy.max_retry_delay];
    let [first, longest] = delays.map(format_length);
    let growth = if delays[0] < delays[1] { format!(" to {longest}") } else { String::new() };
    let are_usual = delays.map(|delay| delay.as_secs()) == [1, LONGEST_DEFAULT_DELAY.into()];
    let jitter = if policy.retry_jitter { " with jitter" } else { "" };
    let plural = if max_items == 1 { "" } else { "s" };
    let phrases = [
        (max_items > 0).then(|| format!("at most {max_items} job{plural}")),
        (max_bytes > 0).then(|| format!("at most {}", ByteSize(max_bytes))),
        (max_leased > 0).then(|| format!("{max_leased} at a time")),
        match policy.max_leased_per_group {
            0 => Some("no limit per group".to_owned()),
            1 => None,
            most => Some(format!("{most} at a time per group")),
        },
        Rate::of(policy).map(|rate| format!("rate {rate}")),
        Rate::of_groups(policy).map(|rate| format!("rate {rate} per group")),
        policy.exempt_wakes.then(|| "wakes exempt".to_owned()),
        policy.keep_arguments.then(|| "arguments kept".to_owned()),
        (!are_usual || policy.retry_jitter)
            .then(|| format!("retries after {first}{growth}{jitter}")),
        (!keep_keys.is_zero()).then(|| format!("keys kept for {}", format_length(keep_keys))),
        (!key_window.is_zero()).then(|| format!("key window {}", format_length(key_window))),
        queue.dead_queue().map(|name| format!("dead-letter queue {}", named(name))),
        (!keep_dead.is_zero()).then(|| format!("dead jobs kept for {}", format_length(keep_dead))),
        (!max_age.is_zero()).then(|| format!("jobs removed after {}", format_length(max_age))),
        (!max_idle.is_zero()).then(|| format!("deleted if idle for {}", format_length(max_idle))),
    ];
    phrases.into_iter().flatten().collect()
}

pub(crate) fn size(text: &str) -> Result<u64, String> {
    let size = text.parse::<ByteSize>().map(|size| size.0);
    size.map_err(|_| "expected a number with a unit, such as 500MB or 2GiB".to_owned())
}
