//! One queue of the model.

mod by_id;
mod flows;
mod keys;
mod moves;
mod overlaps;
mod signals;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ftqueue::testing::work::{
    Content, Flow, Item, ItemAction, ItemOptions, Link, Past, QueueSummary, ReceiveExtras,
    Released, Schedule, Selection, Settings, State, TextChanges, Texts, TopicPattern,
};
use ftqueue::testing::{Name, QueueId, Rejection, Timing};

use self::keys::Kept;
pub(super) use self::keys::{Key, key_of, meet};
use self::overlaps::is_hold;
use super::group_rate::GroupRates;
use super::rate::{Rate, burst_of};
use super::settings::Layers;

type Group = Option<Arc<str>>;

/// An item with more bytes is kept as a stub.
const SHORT: u64 = 256;
/// Ordinary places begin here. A job that continues a flow has its id as its place.
const PLACES: u64 = 1 << 40;

/// At the same time, an item's timers end in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Due,
    Expiry,
    Wait,
}

/// An item as the model knows it.
#[derive(Clone)]
pub(super) struct Known {
    content: Content,
    /// For a handler with a long body: the dead job's content, which its stub leads to.
    shared: Option<Content>,
    /// Whether `QPush` made it.
    is_integer: bool,
    pub(super) bytes: u64,
    group: Group,
    key: Option<Arc<str>>,
    scope: Option<Arc<str>>,
    priority: i32,
    pub(super) lease: u64,
    seconds: u32,
    attempts: u32,
    /// Its place in the line; lower ones come first. 0 if it will join the end.
    place: u64,
    /// The place of its push, to which it returns as a parent.
    first_place: u64,
    pub(super) state: State,
    /// The tick at which its lease or the delay of its retry ends, or at which it died.
    tick: u64,
    /// When the calendar ends its last delay. No tick does then.
    ends: Option<u64>,
    /// When its own `max_age` is over.
    removal: Option<u64>,
    /// Only while it waits for that.
    due: Option<u64>,
    expires: Option<u64>,
    has_expired: bool,
    /// Whether a later version was pushed during its present attempt.
    is_outdated: bool,
    /// Whether it has died, and a later job with its key and scope has then succeeded.
    is_superseded: bool,
    /// While it is dead: whether it had failed before its cancel.
    had_failed: bool,
    /// Whether its lease ended by itself, and still counts.
    claimed: bool,
    /// While it is dead: whether it moves to the dead queue with a later tick.
    pub(super) waits: bool,
    /// After a cancel: the tick by which it has stopped.
    stops_at: Option<u64>,
    /// While it waits for a handler: the id with which it died.
    died_as: u64,
    error: Option<Arc<str>>,
    /// How many leases have ended since it had another error, up to 2.
    ended: u8,
    worker: Option<Arc<str>>,
    past: Past,
    pub(super) flow: Flow,
    /// How many children it has ever got.
    pub(super) started: u64,
    /// Whether it is delayed because too many of them are live, or for a signal.
    awaits_children: bool,
}

impl Known {
    /// As it is pushed, before it joins a line.
    pub(super) fn new(content: Content, bytes: u64) -> Self {
        let (options, pushed) = (content.options(), content.push_time());
        let due = options.due_time.or_else(|| options.delay.map(|delay| pushed + delay));
        Self {
            content,
            shared: None,
            is_integer: false,
            bytes,
            group: options.group,
            key: options.key,
            scope: options.key_scope,
            ends: None,
            removal: options.max_age.map(|age| pushed + age),
            priority: options.priority.unwrap_or(0),
            lease: 0,
            seconds: 0,
            attempts: 0,
            place: 0,
            first_place: 0,
            state: State::Delayed,
            tick: 0,
            due,
            expires: options.ttl.map(|ttl| due.unwrap_or(pushed) + ttl),
            has_expired: false,
            is_outdated: false,
            is_superseded: false,
            had_failed: false,
            claimed: false,
            waits: false,
            stops_at: None,
            died_as: 0,
            error: None,
            ended: 0,
            worker: None,
            past: Past::default(),
            flow: Flow::default(),
            started: 0,
            awaits_children: false,
        }
    }

    pub(super) fn is_long(&self) -> bool {
        self.bytes > SHORT
    }

    pub(super) fn has_task(&self, task: &str) -> bool {
        self.content.headers().contains(&("task", task))
    }

    pub(super) fn body(&self) -> &[u8] {
        self.content.body()
    }

    pub(super) fn integer(&self) -> Option<i64> {
        let text = str::from_utf8(self.content.body()).ok()?;
        text.parse::<i64>().ok().filter(|integer| integer.to_string() == text)
    }

    pub(super) fn is_among(&self, of: &Selection) -> bool {
        of.states.allows(self.state) && (of.before_lease == 0 || self.lease < of.before_lease)
    }

    /// Whether it has no key and no flow, and no worker has yet to stop it.
    pub(super) fn is_on_its_own(&self) -> bool {
        let is_stopping = self.stops_at.is_some() || self.awaits_stop();
        self.key.is_none() && self.flow == Flow::default() && !is_stopping
    }

    /// Whether its lease counts.
    pub(super) fn runs(&self) -> bool {
        self.state == State::Leased || self.claimed
    }

    fn awaits_retry(&self) -> bool {
        self.state == State::Delayed && self.due.is_none() && !self.awaits_children
    }

    fn delay_end(&self) -> Option<u64> {
        self.ends.filter(|_| self.awaits_retry())
    }

    /// Whether it keeps its place in its group meanwhile.
    fn holds_up_group(&self) -> bool {
        (self.awaits_retry() || self.stops_at.is_some()) && self.place > 0
    }
}

#[derive(Clone)]
pub(super) struct Line {
    pub(super) name: Name,
    pub(super) settings: Settings,
    pub(super) texts: Texts,
    pub(super) layers: Layers,
    /// That of the present call.
    pub(super) timing: Option<Timing>,
    /// The items that have died of their attempts or of a release in this step, in order.
    pub(super) just_died: Vec<u64>,
    /// The jobs with a scoped key that are done in this step.
    pub(super) succeeded: Vec<(u64, ItemOptions)>,
    /// The items that have died in any way, and have not got their handlers yet.
    owed: Vec<u64>,
    /// What rare things have happened here.
    pub(super) seen: Vec<&'static str>,
    /// The parents of the children that were acked since the last count.
    pub(super) acked_for: Vec<Link>,
    /// The same for those that were replaced.
    pub(super) replaced_for: Vec<Link>,
    /// By parent and number.
    results: BTreeMap<(u64, u64), Content>,
    pub(super) next_id: u64,
    pub(super) items: BTreeMap<u64, Known>,
    /// With their versions.
    pub(super) schedules: BTreeMap<Arc<str>, (u64, Schedule)>,
    /// Whether each is lossy.
    pub(super) subscriptions: BTreeMap<TopicPattern, bool>,
    /// The tick from which `max_idle` counts.
    pub(super) used_at: u64,
    /// Places and turns rise; each new one is above all before it.
    counter: u64,
    turns: BTreeMap<Group, u64>,
    pub(super) rate: Rate,
    pub(super) group_rates: GroupRates,
    /// That of the whole state.
    /// By key and scope.
    kept_keys: BTreeMap<(Arc<str>, Option<Arc<str>>), Kept>,
    keeps_dead_since: u64,
}

/// What an item counts for towards `max_bytes`.
pub(super) fn bytes_of(content: &Content) -> u64 {
    let texts = content.headers().into_iter().flat_map(|(key, value)| [key.len(), value.len()]);
    let with_length = |it: usize| it + 1 + usize::from(it >= 1 << 7) + usize::from(it >= 1 << 14);
    (content.body().len() + texts.map(with_length).sum::<usize>()) as u64
}

/// A queue's texts after changes, without its dead queue and its overrides, if they are within the limits.
pub(super) fn changed_texts(mut texts: Texts, changes: &TextChanges) -> Result<Texts, Rejection> {
    for (task, most) in &changes.task_attempts {
        texts.task_attempts.remove(task);
        texts.task_attempts.extend((*most > 0).then(|| (task.clone(), *most)));
    }
    for (key, value) in &changes.annotations {
        texts.annotations.remove(key);
        texts.annotations.extend(value.clone().map(|value| (key.clone(), value)));
    }
    for (task, is_on) in &changes.on_failure {
        texts.on_failure.remove(task);
        texts.on_failure.extend(is_on.then(|| task.clone()));
    }
    let bytes: usize = texts.annotations.iter().map(|(key, value)| key.len() + value.len()).sum();
    let fits = texts.annotations.len() <= 200 && bytes <= 64 << 10;
    if fits { Ok(texts) } else { Err(Rejection::AnnotationsFull) }
}

impl Line {
    pub(super) fn new(name: Name, next_id: u64) -> Self {
        let (items, schedules, turns, kept_keys, settings) = Default::default();
        Self {
            name,
            settings,
            texts: Texts::default(),
            layers: Layers::default(),
            timing: None,
            just_died: Vec::new(),
            succeeded: Vec::new(),
            owed: Vec::new(),
            seen: Vec::new(),
            acked_for: Vec::new(),
            replaced_for: Vec::new(),
            results: BTreeMap::new(),
            next_id,
            items,
            schedules,
            subscriptions: BTreeMap::new(),
            used_at: 0,
            counter: PLACES,
            turns,
            rate: Rate::default(),
            group_rates: GroupRates::default(),
            kept_keys,
            keeps_dead_since: 0,
        }
    }

    pub(super) fn renumber(&mut self) {
        self.items = (1..).zip(std::mem::take(&mut self.items).into_values()).collect();
        self.next_id = self.items.len() as u64 + 1;
    }

    pub(super) fn set(&mut self, settings: Settings, clock: u64) {
        self.group_rates.set(&settings, clock);
        self.rate.set_of_queue(&self.settings, &settings, clock);
        if self.settings.keep_dead == 0 {
            self.keeps_dead_since = clock;
        }
        (self.settings, self.used_at) = (settings, clock);
    }

    /// `comes` and `goes` are items and bytes. With a `leeway`, so much more fits, and dead jobs do not count.
    pub(super) fn admit(
        &mut self,
        comes: [u64; 2],
        goes: [u64; 2],
        (batch, leeway): (u8, Option<[u64; 2]>),
    ) -> Result<(), Rejection> {
        // Counting the bytes for each push would take most of the time of a long run.
        let bytes = if self.settings.max_bytes > 0 { self.report(0).bytes } else { goes[1] };
        let totals = [self.items.len() as u64, bytes];
        for (measure, limit) in
            [self.settings.max_items, self.settings.max_bytes].into_iter().enumerate()
        {
            let after = totals[measure] + comes[measure] - goes[measure];
            if limit > 0 && after > totals[measure] && after > limit {
                let dead = self
                    .items
                    .values()
                    .filter(|it| it.state == State::Dead || it.behind_handler().is_some());
                let live = after - dead.map(|it| [1, it.load()][measure]).sum::<u64>();
                if leeway.is_none_or(|more| live > limit + more[measure]) {
                    return Err(Rejection::QueueAtLimit { batch, of_bytes: measure == 1, limit });
                }
                self.seen.push(if live > limit { "limit_exceeded" } else { "dead_left_out" });
            }
        }
        Ok(())
    }

    pub(super) fn add_integer(&mut self, integer: i64) {
        let content = Content::new(0, Vec::new(), integer.to_string().as_bytes());
        self.append(Known { is_integer: true, ..Known::new(content, 8) });
    }

    /// Gives the new item's id.
    pub(super) fn append(&mut self, item: Known) -> u64 {
        let (id, is_ready) = (self.next_id, item.due.is_none());
        self.next_id += 1;
        self.counter += 1;
        self.items.insert(id, Known { first_place: self.counter, ..item });
        if is_ready {
            self.make_ready(id);
        }
        self.go_ahead(id);
        id
    }

    /// The run that this item begins, if it is of a group without a lease: the group's other ready items, in their order.
    pub(super) fn run_after(&self, first: u64) -> Vec<u64> {
        let group = &self.items[&first].group;
        if group.is_none() || self.leases_of(group) > 0 {
            return Vec::new();
        }
        let mut run = self.ids_in(State::Ready);
        run.retain(|id| *id != first && self.items[id].group == *group);
        run.sort_by_key(|id| (Reverse(self.items[id].priority), self.items[id].place));
        run
    }

    /// The item that is handed out next, if the queue's limits allow any.
    pub(super) fn next(&self) -> Option<u64> {
        let ready = self.items.iter().filter(|(_, item)| item.state == State::Ready);
        let claim = |item: &Known| {
            let turn = self.turns.get(&item.group).copied().unwrap_or(0);
            // Without groups, nothing needs the count.
            let leases = if self.turns.keys().any(Option::is_some) {
                self.leases_of(&item.group)
            } else {
                0
            };
            (Reverse(item.priority), leases, turn, item.place)
        };
        ready
            .filter(|(id, item)| self.has_capacity(&item.group) && self.is_within_group_rate(**id))
            .min_by_key(|(_, item)| claim(item))
            .map(|(id, _)| self.or_rival(*id))
    }

    pub(super) fn is_within_group_rate(&self, id: u64) -> bool {
        let item = &self.items[&id];
        let is_ahead = |it: &Known| {
            it.state == State::Ready && (-it.priority, it.place) < (-item.priority, item.place)
        };
        self.group_rates.allows(item.group.as_ref())
            || item.is_begun() && !self.of(&item.group).any(is_ahead)
    }

    pub(super) fn allows(&self) -> bool {
        !self.settings.paused && self.can_lease_more() && self.rate.allows(&self.settings)
    }

    /// How many items it hands out, one after the other.
    pub(super) fn available(mut self) -> u64 {
        let mut count = 0;
        while let Some(id) = self.next().filter(|_| self.allows()) {
            self.hand_out(id, (0, None), &ReceiveExtras::default(), 0);
            count += 1;
        }
        count
    }

    fn is_free_of_rate(&self, id: u64) -> bool {
        self.items[&id].flow.failure.as_ref().is_some_and(|it| !it.was_delivered)
    }

    /// A pop has the lease 0.
    pub(super) fn serve(&mut self, id: u64, lease: u64, clock: u64) {
        self.counter += 1;
        self.turns.insert(self.items[&id].group.clone(), self.counter);
        let item = self.item(id);
        if item.group.is_some() && item.is_begun() {
            item.place = item.first_place;
            self.seen.push("wake_exempt");
            self.group_rates.pass(self.items[&id].group.as_ref());
        } else {
            self.group_rates.serve(self.items[&id].group.clone(), clock, lease);
        }
        // Neither a pop nor the count of `available` knows of this exemption.
        if lease > 0 && self.is_free_of_rate(id) {
            self.seen.extend((self.settings.max_per_period > 0).then_some("handler_exempt"));
            return;
        }
        self.seen.extend((burst_of(&self.settings) > 0).then_some("served_in_burst"));
        self.rate.serve(&self.settings, clock, lease);
    }

    pub(super) fn hand_out(
        &mut self,
        id: u64,
        (lease, seconds): (u64, Option<u32>),
        extras: &ReceiveExtras,
        clock: u64,
    ) {
        self.serve(id, lease, clock);
        let seconds = seconds.unwrap_or(self.settings.lease);
        let item = self.item(id);
        if item.past.first_time == 0 || item.attempts == 0 && item.past.source.is_none() {
            item.past.first_time = extras.time;
        }
        (item.lease, item.worker, item.attempts) =
            (lease, extras.worker.clone(), item.attempts + 1);
        self.lease(id, seconds, clock);
    }

    pub(super) fn renew(&mut self, id: u64, seconds: Option<u32>, clock: u64) -> bool {
        let item = &self.items[&id];
        let is_ahead = |other: &Known| {
            (Reverse(other.priority), other.place) < (Reverse(item.priority), item.place)
        };
        let is_strict = item.group.is_some() && self.settings.max_leased_per_group == 1;
        let overtakes =
            is_strict && self.of(&item.group).any(|it| it.state == State::Ready && is_ahead(it));
        let counts = item.state == State::Leased
            || self.can_lease_more() && self.has_capacity(&item.group) && !overtakes;
        if counts {
            let was_late = item.state != State::Leased;
            self.lease(id, seconds.unwrap_or(item.seconds), clock);
            let item = self.item(id);
            item.ended = item.ended.saturating_sub(was_late.into());
        }
        counts
    }

    pub(super) fn ack(&mut self, id: u64, clock: u64) -> bool {
        let parent = Some(&self.items[&id])
            .filter(|it| it.children().is_some() || it.held_key().is_some())
            .cloned();
        let options = self.items[&id].options();
        let is_done = self.finish(id, clock);
        if let Some(key) = key_of(&options).filter(|(_, scope)| is_done && scope.is_some()) {
            self.supersede(Some(id), key, None);
            self.succeeded.push((id, options));
        }
        parent.iter().filter(|_| is_done).for_each(|it| self.review_successors(it, clock));
        is_done
    }

    pub(super) fn finish(&mut self, id: u64, clock: u64) -> bool {
        if self.items[&id].live_children() > 0 {
            return false;
        }
        self.acked_for.extend(self.items[&id].flow.parent);
        self.keep_key(id, clock);
        self.remove(id)
    }

    pub(super) fn remove(&mut self, id: u64) -> bool {
        let removed = self.items.remove(&id);
        removed.map(|item| self.drop_if_empty(&item.group)).is_some()
    }

    pub(super) fn release(&mut self, id: u64, as_what: Released, error: &str, clock: u64) {
        let lease = self.items[&id].lease;
        let payer = self.items[&id].group.as_ref();
        if matches!(as_what, Released::NotBegun(1..))
            && !self.is_free_of_rate(id)
            && self.items[&id].state == State::Leased
            && self.items[&id].tick == clock + u64::from(self.items[&id].seconds) + 1
            && self.rate.give_back_whole(&self.settings, lease, clock)
        {
            self.seen.push("whole_slot_given_back");
        }
        if matches!(as_what, Released::NotBegun(_))
            && !self.is_free_of_rate(id)
            && self.rate.give_back(&self.settings, lease) | self.group_rates.give_back(payer, lease)
        {
            self.seen.push("slot_given_back");
        }
        if self.remove_outdated(id) {
            return;
        }
        let settings = self.settings;
        let item = self.item(id);
        item.claimed = false;
        let has_waited = item.flow.saved.as_ref().is_some_and(|it| it.has_waited);
        let leaves_order = has_waited && matches!(as_what, Released::Untried(1..));
        let group = item.group.clone().filter(|_| leaves_order);
        if group.is_some() {
            item.place = 0;
        }
        if matches!(as_what, Released::Failed(_) | Released::Dead) || !error.is_empty() {
            item.ended = 0;
            item.error = (!error.is_empty()).then(|| error.into());
        }
        match as_what {
            Released::Dead => self.give_up(id, clock),
            Released::NotBegun(delay) if delay > 0 && burst_of(&settings) > 0 => {
                item.attempts -= 1;
                self.send_to_end(id, delay, clock);
                self.seen.push("not_begun_gives_way");
            }
            Released::Untried(delay) | Released::NotBegun(delay) => {
                item.attempts -= 1;
                self.take_back(id, delay, clock);
            }
            Released::Snoozed(delay) => {
                item.attempts -= 1;
                self.send_to_end(id, delay, clock);
            }
            Released::Failed(delay) => {
                let delay = delay.unwrap_or_else(|| retry_delay(&settings, item));
                self.fail(id, delay, clock);
            }
        }
        self.seen.extend(group.is_some().then_some("flow_frees_group"));
        self.drop_if_empty(&group);
        if !matches!(as_what, Released::Untried(_) | Released::NotBegun(_)) {
            self.remove_overtaken(id);
        }
    }

    pub(super) fn retry(&mut self, id: u64) -> bool {
        if self.items.get(&id).is_none_or(|item| item.state != State::Dead || item.is_outdated) {
            return false;
        }
        let item = self.item(id);
        (item.attempts, item.expires, item.has_expired) = (0, None, false);
        (item.is_superseded, item.had_failed) = (false, false);
        if !self.hold_behind_stop(id) {
            self.item(id).place = 0;
            self.make_ready(id);
        }
        self.drop_if_empty(&self.items[&id].group.clone());
        true
    }

    pub(super) fn change(
        &mut self,
        id: u64,
        action: ItemAction,
        of: &Selection,
        clock: u64,
    ) -> bool {
        let Some(item) = self.items.get_mut(&id).filter(|it| it.is_among(of)) else { return false };
        match (action, item.state) {
            (ItemAction::Remove, _) => return self.remove(id),
            (ItemAction::RetryNow, State::Delayed)
                if item.error.as_deref().is_some_and(is_hold) =>
            {
                return false;
            }
            (ItemAction::RetryNow, State::Delayed) if !item.awaits_children => self.make_ready(id),
            (ItemAction::RetryNow, State::Delayed)
                if item.awaited().is_some_and(|it| it.name.is_empty()) =>
            {
                self.time_out(id)
            }
            (ItemAction::Retry | ItemAction::RetryNow, _) => return self.retry(id),
            (ItemAction::Restart, _) => return self.restart(id),
            (ItemAction::Resume, _) => unreachable!("0.6.0 has no such action"),
            (ItemAction::Cancel, State::Dead) if item.has_failed() => {
                let told = item.error.as_deref().filter(|it| *it != "lease ended");
                let text = told.map_or_else(
                    || "cancelled".into(),
                    |it| format!("cancelled; last error: {it}"),
                );
                (item.error, item.ended, item.had_failed) = (Some(text.into()), 0, true);
                self.seen.push("failed_cancelled");
            }
            (ItemAction::Cancel | ItemAction::CancelQuietly, state) => {
                if state == State::Dead || item.is_integer && item.lease == 0 {
                    return false;
                }
                let is_outdated = item.is_outdated;
                self.begin_stop(id, clock);
                (self.item(id).error, self.item(id).ended) = (Some("cancelled".into()), 0);
                if is_outdated && !self.outlasts_replacement(id) {
                    return self.replace(id);
                }
                self.bury(id, clock);
                self.item(id).is_outdated = is_outdated;
                self.owed.retain(|it| *it != id || action == ItemAction::Cancel && !is_outdated);
            }
        }
        true
    }

    /// `must_wait` tells whether a job that died with this id has a live handler. Gives those ids for the waits that have ended.
    pub(super) fn sweep(
        &mut self,
        clock: u64,
        must_wait: impl Fn(&Self, u64, &Known) -> bool,
    ) -> Vec<u64> {
        let mut revived = Vec::new();
        let ended = self
            .items
            .iter()
            .filter(|(_, it)| (it.state == State::Leased || it.awaits_retry()) && it.tick <= clock);
        let mut ended: Vec<_> =
            ended.map(|(id, item)| (item.tick, item.awaits_retry(), *id)).collect();
        ended.sort_unstable();
        for (_, was_delayed, id) in ended {
            if was_delayed {
                self.send_handlers(clock);
            }
            // A new handler can have delayed it again, or ended its delay.
            if was_delayed
                && self.items.get(&id).is_none_or(|it| !it.awaits_retry() || it.tick > clock)
            {
                continue;
            }
            let died_as =
                |it: &Known| it.behind_handler().or_else(|| it.awaits_stop().then_some(id));
            if let Some(died_as) = self.items.get(&id).and_then(died_as) {
                if must_wait(self, died_as, &self.items[&id]) {
                    self.seen.push("still_behind_handler");
                    self.hold_behind_handler([id, died_as], clock);
                    continue;
                }
                revived.push(died_as);
            }
            if was_delayed {
                self.make_ready(id);
                self.hold_behind_flow(id, clock);
            } else if !self.remove_outdated(id) {
                let most = 2;
                let item = self.item(id);
                (item.error, item.ended) = (Some("lease ended".into()), (item.ended + 1).min(most));
                self.fail(id, 0, clock);
                let item = self.item(id);
                item.claimed = item.state == State::Ready;
                self.remove_overtaken(id);
            }
        }
        let stopped = self.items.iter().filter(|(_, it)| it.stops_at.is_some_and(|it| it <= clock));
        Vec::from_iter(stopped.map(|(id, _)| *id)).into_iter().for_each(|id| self.end_stop(id));
        self.remove_kept(clock);
        revived
    }

    /// Removes the keys and the dead items that were kept long enough by this tick, and the results without a parent.
    pub(super) fn remove_kept(&mut self, clock: u64) {
        let (keys, dead, since) =
            (self.key_seconds(), self.settings.keep_dead, self.keeps_dead_since);
        self.kept_keys.retain(|_, (since, ..)| clock <= *since + keys);
        let old = self.items.iter().filter(|(_, it)| {
            it.state == State::Dead && dead > 0 && clock > it.tick.max(since) + u64::from(dead)
        });
        for id in Vec::from_iter(old.map(|(id, _)| *id)) {
            self.remove(id);
        }
        self.results.retain(|(parent, _), _| self.items.contains_key(parent));
    }

    /// Whether `max_idle` deletes it now. If a lease prevents that, the time starts again.
    pub(super) fn ends_idle(&mut self, clock: u64) -> bool {
        let seconds = u64::from(self.settings.max_idle);
        if seconds == 0 || clock <= self.used_at + seconds {
            return false;
        }
        self.used_at = clock;
        self.ids_in(State::Leased).is_empty()
    }

    /// Removes the first items while they are as old as `max_age`. Gives how many.
    fn remove_aged(&mut self, now: u64) -> usize {
        let age = u64::from(self.settings.max_age) * 1_000;
        let since = |it: &Known| match it.past.move_time {
            0 => it.content.push_time(),
            moved => moved,
        };
        let is_aged = |it: &Known| age > 0 && !it.is_integer && since(it) + age <= now;
        let aged = self.items.iter().take_while(|(_, item)| is_aged(item));
        let aged: Vec<_> = aged.map(|(id, _)| *id).collect();
        aged.into_iter().filter(|id| self.remove(*id)).count()
    }

    /// Gives how many times have come.
    pub(super) fn reach(&mut self, now: u64, clock: u64) -> usize {
        let mut timers = Vec::new();
        for (id, item) in self.items.iter().filter(|(_, item)| item.state != State::Leased) {
            timers.extend(item.delay_end().map(|time| (time, *id, Timer::Due)));
        }
        for (id, item) in self.items.iter().filter(|(_, item)| item.state != State::Dead) {
            timers.extend(item.due.map(|time| (time, *id, Timer::Due)));
            timers.extend(
                item.expires.filter(|_| !item.has_expired).map(|time| (time, *id, Timer::Expiry)),
            );
            timers.extend(item.awaited().and_then(|it| Some((it.end?, *id, Timer::Wait))));
        }
        timers.sort_unstable();
        timers.retain(|(time, ..)| *time <= now);
        for &(_, id, timer) in &timers {
            let item = self.items.get_mut(&id).expect("it is there");
            item.has_expired |= timer == Timer::Expiry;
            match timer {
                Timer::Due if item.state == State::Delayed => {
                    self.seen.extend(item.delay_end().map(|_| "delay_ended_by_calendar"));
                    self.make_ready(id);
                    self.hold_behind_flow(id, clock);
                    // A wait that the delay has hidden can be over too.
                    if self.items[&id].awaited().and_then(|it| it.end).is_some_and(|it| it <= now) {
                        self.time_out(id);
                    }
                }
                Timer::Expiry if item.state != State::Leased => {
                    self.take_back(id, 0, clock);
                    self.send_handlers(clock);
                }
                Timer::Wait if item.awaited().is_some() => self.time_out(id),
                Timer::Due | Timer::Expiry | Timer::Wait => {}
            }
        }
        let is_old =
            |it: &Known| it.state != State::Leased && it.removal.is_some_and(|at| at <= now);
        let old = Vec::from_iter(self.items.iter().filter(|(_, it)| is_old(it)).map(|(id, _)| *id));
        for id in &old {
            self.seen.push("removed_by_own_age");
            self.remove(*id);
        }
        timers.len() + old.len() + self.remove_aged(now)
    }

    pub(super) fn ids_in(&self, state: State) -> Vec<u64> {
        self.items.iter().filter(|(_, item)| item.state == state).map(|(id, _)| *id).collect()
    }

    pub(super) fn with_key(&self, key: Key<'_>) -> Vec<u64> {
        self.items
            .iter()
            .filter(|(_, item)| {
                item.key.as_deref().is_some_and(|its| meet((its, item.scope.as_deref()), key))
            })
            .map(|(id, _)| *id)
            .collect()
    }

    pub(super) fn report(&self, id: QueueId) -> QueueSummary {
        let states = [State::Ready, State::Leased, State::Delayed, State::Dead];
        let counts = states.map(|state| self.ids_in(state).len() as u64);
        let results = self.results.values().map(bytes_of);
        let bytes = self.items.values().map(Known::load).chain(results).sum();
        QueueSummary {
            name: self.name.clone(),
            id,
            settings: self.settings,
            counts,
            bytes,
            children: self.items.values().filter(|it| it.flow.parent.is_some()).count() as u64,
            waiting_parents: self
                .items
                .values()
                .filter(|it| it.awaits_children && it.awaited().is_none())
                .count() as u64,
            waiting_for_signals: self.items.values().filter_map(Known::awaited).count() as u64,
            texts: (self.texts != Texts::default()).then(|| Arc::new(self.texts.clone())),
        }
    }

    /// An item as callers see it.
    pub(super) fn show(&self, id: u64, clock: u64) -> Item {
        let item = &self.items[&id];
        let has_time = item.state == State::Leased || item.awaits_retry() && item.ends.is_none();
        Item {
            queue: self.name.clone(),
            id,
            lease: item.lease,
            content: item.shared.as_ref().unwrap_or(&item.content).clone(),
            attempts: item.attempts,
            last_error: item.error.clone(),
            suspect: item.ended == 2,
            max_attempts: None,
            state: item.state,
            time_left: Duration::from_secs(if has_time {
                item.tick.saturating_sub(clock + 1)
            } else {
                0
            }),
            delay_end: item.delay_end(),
            expires: item.expires,
            worker: item.worker.clone(),
            past: (item.past != Past::default()).then(|| Box::new(item.past.clone())),
            flow: (item.flow != Flow::default()).then(|| Box::new(item.shown_flow())),
            waits_for: 0,
            is_outdated: item.is_superseded,
            dead_checkpoint: None,
            dead_archive: 0,
        }
    }

    fn lease(&mut self, id: u64, seconds: u32, clock: u64) {
        let item = self.item(id);
        (item.state, item.claimed) = (State::Leased, false);
        (item.seconds, item.tick) = (seconds, clock + u64::from(seconds) + 1);
    }

    /// 0 for no limit.
    pub(super) fn most_attempts(&self, id: u64) -> u32 {
        let Settings { max_attempts, caps_attempts, .. } = self.settings;
        let own = self.texts.task_attempts.iter().find(|(task, _)| self.items[&id].has_task(task));
        let is_capped = max_attempts > 0 && (max_attempts != 20 || caps_attempts);
        own.map_or(max_attempts, |(_, own)| if is_capped { max_attempts.min(*own) } else { *own })
    }

    fn fail(&mut self, id: u64, delay: u32, clock: u64) {
        let most = self.most_attempts(id);
        let item = self.item(id);
        if !item.has_expired && most > 0 && item.attempts >= most {
            return self.give_up(id, clock);
        }
        self.send_to_end(id, delay, clock);
    }

    fn send_to_end(&mut self, id: u64, delay: u32, clock: u64) {
        let item = self.item(id);
        if item.group.is_none() {
            item.place = 0;
        }
        self.take_back(id, delay, clock);
    }

    fn take_back(&mut self, id: u64, delay: u32, clock: u64) {
        let ends = self.timing.filter(|_| delay > 0);
        let ends = ends.map(|it| it.time + u64::from(delay) * 1_000 - it.surplus);
        if self.items[&id].expires.zip(ends).is_some_and(|(expiry, end)| expiry <= end) {
            self.item(id).has_expired = true;
            self.seen.push("expired_before_retry");
        }
        let item = self.item(id);
        if item.has_expired {
            item.ended = 0;
            item.error = Some(match item.error.take().filter(|it| !is_hold(it)) {
                Some(error) => format!("expired; last error: {error}").into(),
                None => "expired".into(),
            });
            self.bury(id, clock);
        } else if delay == 0 {
            self.make_ready(id);
        } else {
            item.ends = ends;
            let tick = if item.ends.is_some() { u64::MAX } else { clock + u64::from(delay) + 1 };
            (item.state, item.tick) = (State::Delayed, tick);
        }
    }

    fn make_ready(&mut self, id: u64) {
        if self.items[&id].awaits_stop() {
            (self.item(id).error, self.item(id).place) = (Some("cancelled".into()), 0);
        }
        self.item(id).error.take_if(|it| is_hold(it));
        if self.items[&id].must_wait() {
            return self.hold_for_children(id);
        }
        self.counter += 1;
        let counter = self.counter;
        let item = self.item(id);
        (item.state, item.claimed, item.due) = (State::Ready, false, None);
        item.awaits_children = false;
        if item.place == 0 {
            item.place = counter;
        }
        if let group @ Some(_) = item.group.clone() {
            self.turns.entry(group).or_insert(counter);
        }
    }

    fn give_up(&mut self, id: u64, clock: u64) {
        self.bury(id, clock);
        self.just_died.push(id);
    }

    fn bury(&mut self, id: u64, clock: u64) {
        let item = self.item(id);
        (item.state, item.claimed, item.due, item.tick) = (State::Dead, false, None, clock);
        item.is_outdated = false;
        (item.waits, item.awaits_children) = (false, false);
        let group = item.group.clone();
        self.drop_if_empty(&group);
        self.owed.push(id);
    }

    fn drop_if_empty(&mut self, group: &Group) {
        let takes_turns =
            |it: &Known| matches!(it.state, State::Ready | State::Leased) || it.holds_up_group();
        if group.is_some() && !self.of(group).any(takes_turns) {
            self.turns.remove(group);
        }
    }

    fn can_lease_more(&self) -> bool {
        let runs = |it: &&Known| {
            it.state == State::Leased
                || it.awaits_stop()
                || it.stops_at.is_some() && it.children().is_none()
        };
        self.settings.max_leased == 0
            || self.items.values().filter(runs).count() < self.settings.max_leased as usize
    }

    fn has_capacity(&self, group: &Group) -> bool {
        let limit = self.settings.max_leased_per_group as usize;
        let is_blocked = || limit == 1 && self.of(group).any(Known::holds_up_group);
        group.is_none() || limit == 0 || self.leases_of(group) < limit && !is_blocked()
    }

    fn leases_of(&self, group: &Group) -> usize {
        self.of(group).filter(|item| item.state == State::Leased).count()
    }

    fn of(&self, group: &Group) -> impl Iterator<Item = &Known> {
        self.items.values().filter(move |item| item.group == *group)
    }

    fn item(&mut self, id: u64) -> &mut Known {
        self.items.get_mut(&id).expect("it is there")
    }
}

fn retry_delay(settings: &Settings, item: &Known) -> u32 {
    let mut delay = settings.retry_delay;
    for _ in 1..item.attempts {
        delay = (2 * delay).min(settings.max_retry_delay).max(settings.retry_delay);
    }
    // Logs depend on this hash.
    let mixed = (0xcbf2_9ce4_8422_2325 ^ item.lease).wrapping_mul(0x0100_0000_01b3);
    let jitter = (mixed ^ mixed >> 32) % u64::from(delay.div_ceil(2) + 1);
    delay + if settings.retry_jitter { jitter as u32 } else { 0 }
}
