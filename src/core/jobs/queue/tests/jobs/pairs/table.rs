//! All stories go like this. Job 1 runs, and job 2 is sent with the same options. Then job 1 meets its ending, and workers finish
//! what they get. At last job 3 is sent, and they work again.
//!
//! An outcome has the jobs that those workers ran, in their order, and then the jobs that are left, with their states. `@` names
//! another queue, and `h` a failure handler. Write down what a user expects before you run the test.

use super::super::lean::NOW;
use super::flows::Role;
use super::story::{Setup, Story};
use crate::model::operation::work::ItemAction::{Cancel, Remove, Retry, RetryNow};
use crate::model::operation::work::Released::{Dead, Failed, NotBegun, Snoozed, Untried};

pub(super) type End = fn(&mut Story) -> &mut Story;

/// A name, what it uses of the API, what happens, and the outcome for plain jobs.
#[rustfmt::skip]
pub(super) const ENDINGS: &[(&str, &str, End, &str)] = &[
    ("ack",          "Ack",                     |it| it.ack(),                                    "2 3"),
    ("ack-in-next",  "Receive.acks",            |it| it.ack_in_receive(),                         "2 3"),
    ("result",       "Commit Commit.acks Commit.pushes", |it| it.commit_result(),                  "2 3"),
    ("late-ack",     "Renew",                   |it| it.lose_lease().ack(),                       "2 3"),
    ("crash",        "",                        |it| it.lose_lease(),                             "2 1 3"),
    ("fail",         "Release Release.error",   |it| it.release(Failed(None)),                    "2 1 3"),
    ("overtaken",    "",                        |it| it.work().release(Failed(None)),             "2 1 3"),
    ("stall",        "",                        |it| it.pass_an_hour().release(Failed(None)),     "2 1 3"),
    ("hurry",        "ACTION_RETRY_NOW",        |it| it.release(Failed(Some(99))).change(RetryNow), "2 1 3"),
    ("untried",      "Release.untried",         |it| it.release(Untried(0)),                      "1 2 3"),
    ("not-begun",    "Release.not_begun",       |it| it.release(NotBegun(0)),                     "1 2 3"),
    ("snooze",       "Release.snooze Release.delay", |it| it.release(Snoozed(2)),                 "2 1 3"),
    ("reject",       "Release.dead",            |it| it.release(Dead),                            "2 3 1:dead"),
    ("revive",       "RetryItems",              |it| it.release(Dead).revive(),                   "2 1 3"),
    ("resend",       "",                        |it| it.release(Dead).resend().revive(),          "2 1 3"),
    ("cancel",       "ChangeItems ACTION_CANCEL", |it| it.change(Cancel),                         "2 3 1:dead"),
    ("uncancel",     "ACTION_RETRY",            |it| it.change(Cancel).change(Retry),             "2 1 3"),
    ("remove",       "ACTION_REMOVE",           |it| it.change(Remove),                           "2 3"),
    ("purge",        "RemoveItems FreeKey",     |it| it.purge(),                                  "3"),
    ("delete",       "DeleteQueue",             |it| it.delete(),                                 "3"),
    ("move",         "MoveItems MoveItemsById", |it| it.release(Untried(0)).move_away(),          "2 1@other 3"),
    ("move-retry",   "",                        |it| it.release(Snoozed(2)).move_away(),          "2 1@other 3"),
    ("move-stall",   "",                        |it| it.release(Untried(0)).move_away().pass_an_hour(), "2 1@other 3"),
    ("no-wait",      "Save.wait",               |it| it.wait(),                                   "1 2 3"),
    ("join",         "Save.drop_results_through", |it| it.join().pause(false).work().end_child(),   "2 1 3"),
    ("join-lost",    "",                        |it| it.join().lose_child(),                      "1 2 3"),
    ("early-ack",    "",                        |it| it.spawn().ack().wait().end_child(),         "1 2 3"),
    ("join-hurry",   "",                        |it| it.join().change(RetryNow).move_away().pause(false).work().end_child(), "2 1 3"),
    ("join-retry",   "",                        |it| it.join().change(Cancel).change(Retry).pause(false).work().end_child(), "2 1 3"),
    ("join-stall",   "",                        |it| it.join().pass_an_hour().end_child(),        "1 2 3"),
    ("join-cancel",  "ChangeFlow",              |it| it.join().change(Cancel),                  "2 3 1:dead"),
    ("join-remove",  "",                        |it| it.join().change(Remove),                    "2 3"),
    ("wait-signal",  "SendSignal Save.wait_for", |it| it.wait_for("yes").move_away().pause(false).work().signal(), "2 1 3"),
    ("wait-early",   "Save.read_signal",        |it| it.signal().wait_for("yes"),                 "1 2 3"),
    ("wait-sleep",   "",                        |it| it.wait_for("").pass(5),                     "1 2 3"),
];

const DONE: &str = "ack ack-in-next result late-ack";
const AGAIN: &str = "crash fail overtaken stall hurry untried not-begun snooze";
/// A wait ends the order of a group, and resets the attempts.
pub(super) const WAITED: &str = "no-wait join join-lost early-ack join-hurry join-retry join-stall wait-signal wait-early wait-sleep";
const MOVED: &str = "move move-retry move-stall";
const LAST_ATTEMPT: &str = "late-ack crash fail overtaken stall reject";

/// Endings, and the outcome that they have instead.
type Differences = &'static [(&'static str, &'static str)];

/// Job 1 has the turn until it ends, and a retry takes it again before job 2 has begun.
const IN_TURNS: Differences =
    &[(AGAIN, "1 2 3"), (WAITED, "1 2 3"), ("revive resend uncancel", "1 2 3")];
/// Old data never runs after new data. A parent that waits for its children can finish first.
#[rustfmt::skip]
const LATEST_WINS: Differences = &[
    (AGAIN, "2 3"), (MOVED, "2 3"), ("join join-lost early-ack join-hurry join-stall", "1 2 3"),
    ("reject revive resend cancel uncancel join-cancel join-retry no-wait wait-signal wait-early wait-sleep", "2 3"),
];
/// The key's job is done once. If it leaves undone, the key is free, and the job does not come back once another has used it.
#[rustfmt::skip]
const DONE_ONCE: Differences = &[
    (DONE, ""), (AGAIN, "1"), ("revive uncancel", "1"), ("reject cancel", "3 1:dead"), ("remove", "3"), (MOVED, "1@other 3"),
    (WAITED, "1"), ("join-cancel", "3 1:dead"), ("join-remove", "3"), ("resend", "2 1:dead"),
];
/// The same with a dead-letter queue.
#[rustfmt::skip]
const LETTER_ONCE: Differences = &[
    (DONE, ""), (AGAIN, "1"), ("revive uncancel", "1"), ("cancel join-cancel", "3 1:dead"), ("remove join-remove", "3"),
    (MOVED, "1@other 3"), (WAITED, "1"), ("reject", "3 1@failed:ready"), ("resend", "2 1@failed:ready"),
];
const HANDLED: Differences = &[
    ("reject cancel join-cancel", "h1 2 3 1:dead"),
    ("revive resend uncancel join-retry", "h1 2 1 3"),
];
/// The key's job is accepted once.
#[rustfmt::skip]
const SENT_ONCE: Differences = &[
    (DONE, ""), (AGAIN, "1"), ("revive resend uncancel", "1"), ("reject cancel", "1:dead"), ("remove", ""), (MOVED, "1@other"),
    (WAITED, "1"), ("join-cancel", "1:dead"), ("join-remove", ""),
];

/// Its fields in the API, how it is turned on, and its differences. One without any is neutral: it must not change the outcomes of
/// other features either. Limits are tight, so that an ending that fails to give capacity back stops the queue.
pub(super) type Feature = (&'static str, fn(&mut Setup), Differences);

#[rustfmt::skip]
pub(super) const FEATURES: &[Feature] = &[
    ("NewItem.body NewItem.text",       |it| it.length = 300, &[]),
    ("NewItem.headers",                 |it| it.headers = vec![("task", "mail")], &[]),
    ("NewItem.delay",                   |it| it.job.delay = Some(5), &[]),
    ("NewItem.due_time",                |it| it.job.due_time = Some(NOW + 5), &[]),
    ("NewItem.priority",                |it| it.job.priority = Some(3), &[]),
    ("Save Save.checkpoint Save.archive Save.progress Save.finished_step", |it| it.saves = true, &[]),
    ("Save.detached",                   |it| it.sends = true, &[]),
    ("SetQueue.paused",                 |it| it.pauses = true, &[]),
    ("SetQueue.lease_duration",         |it| it.queue.lease = Some(20), &[]),
    ("Policy.max_items",                |it| it.queue.max_items = Some(3), &[]),
    ("Policy.max_bytes",                |it| it.queue.max_bytes = Some(1_000), &[]),
    ("Policy.max_leased",               |it| it.queue.max_leased = Some(1), &[]),
    ("Policy.rate Policy.max_per_hour", |it| it.queue.max_per_period = Some(3_600), &[]),
    ("Policy.retry_delay",              |it| it.queue.retry_delay = Some(2), &[]),
    ("Policy.max_retry_delay",          |it| it.queue.max_retry_delay = Some(1), &[]),
    ("Policy.retry_jitter",             |it| it.queue.retry_jitter = Some(true), &[]),
    ("Policy.keep_arguments",           |it| it.queue.keep_arguments = Some(true), &[]),
    ("SetQueue.as_override SetQueue.clear_overrides", |it| it.overrides = true, &[]),
    ("Policy.max_idle",                 |it| it.queue.max_idle = Some(3), &[]),

    ("NewItem.key",                     |it| it.job.key = Some("k".into()), IN_TURNS),
    ("NewItem.key_scope",               |it| it.keyed().job.key_scope = Some("mail".into()), IN_TURNS),
    ("NewItem.key NewItem.group",       |it| it.keyed().job.group = Some("g".into()), IN_TURNS),
    ("NewItem.group",                   |it| it.job.group = Some("g".into()), &[(AGAIN, "1 2 3")]),
    ("Policy.max_leased_per_group",     |it| it.grouped().queue.max_leased_per_group = Some(2), &[("crash hurry", "1 2 3")]),
    ("Policy.rate_per_group",           |it| it.grouped().queue.max_per_group = Some(3_600), &[(AGAIN, "1 2 3")]),
    ("Policy.exempt_wakes",             |it| (it.grouped().queue.max_per_group, it.queue.exempt_wakes) = (Some(3_600), Some(true)),
        &[(AGAIN, "1 2 3")]),
    ("SetQueue.on_failure SetQueue.undoes", |it| (it.headers, it.has_handler) = (vec![("task", "mail")], true), HANDLED),
    ("NewItem.on_failure",              |it| (it.headers, it.job.on_failure) = (vec![("task", "mail")], Some(true)), HANDLED),
    // Its own code may have undone a step, and without a task no `undoes` can say so. With `undoes` false it returns as usual.
    ("Save.recovers",                   |it| (it.headers, it.recovers) = (Vec::new(), true),
        &[("revive resend uncancel join-retry", "2 3 1:dead")]),
    ("Save.recovers SetQueue.undoes",   |it| (it.headers, it.recovers) = (vec![("task", "mail")], true), &[("ack", "2 3")]),
    ("NewItem.ttl",                     |it| (it.job.ttl, it.job.due_time) = (Some(60_000), None),
        &[("stall join-stall", "3 1:dead 2:dead"), ("move-stall", "3 2:dead 1@other:dead")]),
    ("Policy.max_age",                  |it| it.queue.max_age = Some(60), &[("stall join-stall", "3"), ("move-stall", "1@other 3")]),
    ("SetQueue.max_attempts",           |it| it.queue.max_attempts = Some(1), &[(LAST_ATTEMPT, "2 3 1:dead")]),
    ("SetQueue.task_attempts SetQueue.default_attempts", |it| (it.headers, it.task_attempts) = (vec![("task", "mail")], 1),
        &[(LAST_ATTEMPT, "2 3 1:dead")]),
    ("NewItem.max_age",                 |it| it.job.max_age = Some(60_000), &[("stall join-stall move-stall", "3")]),
    ("Policy.keep_dead",                |it| it.queue.keep_dead = Some(1), &[("reject cancel join-cancel", "2 3")]),
    ("Policy.dead_queue",               |it| it.has_dead_queue = true, &[("reject", "2 3 1@failed:ready")]),
    ("Policy.keep_keys",                |it| it.keyed().queue.keep_keys = Some(300), DONE_ONCE),
    ("Policy.key_window",               |it| it.keyed().queue.key_window = Some(300), SENT_ONCE),
    ("NewItem.keep_key",                |it| it.keyed().job.keep_key = Some(300), DONE_ONCE),
    ("NewItem.key_window",              |it| it.keyed().job.key_window = Some(300), SENT_ONCE),
    ("NewItem.replace",                 |it| it.keyed().job.replace = Some(true), LATEST_WINS),

    // Bursts. The first one names a difference, so that it does not take the place of the even rate among the neutral features.
    ("Policy.rate",                     |it| (it.queue.max_per_period, it.queue.burst) = (Some(3_600), Some(3)), &[("ack", "2 3")]),
    ("Policy.rate_per_group",           |it| (it.grouped().queue.max_per_group, it.queue.group_burst) = (Some(3_600), Some(3)),
        &[(AGAIN, "1 2 3")]),
    // A FIFO queue of SQS, and a redrive policy.
    ("Policy.key_window NewItem.group", |it| it.keyed().grouped().queue.key_window = Some(300), SENT_ONCE),
    ("Policy.dead_queue SetQueue.max_attempts", |it| (it.has_dead_queue, it.queue.max_attempts) = (true, Some(1)),
        &[(LAST_ATTEMPT, "2 3 1@failed:ready"), ("hurry", "2 3 1@failed:ready")]),
    ("Policy.keep_keys Policy.dead_queue", |it| (it.keyed().queue.keep_keys, it.has_dead_queue) = (Some(300), true), LETTER_ONCE),
    ("NewItem.replace NewItem.group",   |it| it.debounced().job.group = Some("g".into()), LATEST_WINS),
    ("NewItem.replace NewItem.max_delay", |it| it.debounced().job.max_delay = Some(60_000), LATEST_WINS),
    ("NewItem.replace SetQueue.max_attempts", |it| it.debounced().queue.max_attempts = Some(1), LATEST_WINS),
    ("NewItem.replace Policy.dead_queue", |it| it.debounced().has_dead_queue = true, LATEST_WINS),
    ("NewItem.replace Policy.keep_keys", |it| it.debounced().queue.keep_keys = Some(300), LATEST_WINS),
    ("NewItem.replace Policy.key_window", |it| it.debounced().queue.key_window = Some(300), LATEST_WINS),
];

/// How jobs come, and how workers call. No route changes an outcome, except that no key skips or replaces a firing. The last two call as the SQS port does.
pub(super) const ROUTES: &[&str] = &[
    "Push Release.leases Receive.worker",
    // The calendar ends its delays.
    "Push Release.delay",
    "SetSchedule",
    "Publish Subscribe Subscription.lossy",
    "Push Release.ids Receive.keep_first_time",
    "Publish Receive.runs Receive.keep_first_time",
];

/// Each pair is also played in these roles. Its outcome must be that of jobs which nobody moves.
pub(super) const ROLES: &[(&str, Role)] = &[
    ("Save.children", Role::Children),
    ("Save.allow_siblings Batch.siblings", Role::Siblings),
    ("Commit.results", Role::Parent),
];

/// What needs no row.
pub(super) const APART: &[&str] = &[
    // Each story uses these.
    "SetQueue SetQueue.policy Receive Receive.max_items Receive.lease_duration",
    // These name things.
    "SetQueue.queue Receive.queues Release.queue Subscription.queue Subscription.pattern",
    "Save.lease Save.version Commit.request Batch.queue Batch.topic Batch.items",
    // These change no job.
    "SetQueue.must_exist SetQueue.must_be_new SetQueue.annotations SetQueue.remove_annotations SetQueue.remove_undoes",
    "Receive.wait Receive.as_text Receive.must_exist Commit.must_exist DeleteSchedule Unsubscribe AddTracebacks ReadArchive",
    // The first two only lead to the ending `not-begun`, and the last only admits more.
    "Receive.try_id Receive.unanswered Commit.exceed_limits",
    // The called replica turns these into other calls.
    "Declare SetQueue.override_declared ChangeJobs Release.misfit",
];
