//! Signals, failure handlers, and whether a queue trusts what a job has saved.

use ftqueue::testing::work::{
    By, Cause, Content, Failure, Flow, Home, JobReply, Mailbox, Save, Saved, Signal, SignalWait,
    State,
};
use ftqueue::testing::{QueueId, Rejection};

use super::keys::{Key, key_of};
use super::{Known, Line, bytes_of};

fn open_wait(Mailbox { signals, wait, .. }: &Mailbox) -> Option<&SignalWait> {
    wait.as_ref()
        .filter(|wait| !wait.has_timed_out && signals.iter().all(|it| it.name != wait.name))
}

fn hide_untrusted(saved: &mut Saved) {
    if saved.home.is_some_and(|it| !it.is_trusted) {
        (saved.checkpoint, saved.mailbox) = (None, None);
    }
}

impl Known {
    pub(super) fn has_open_wait(&self) -> bool {
        self.flow.saved.as_ref().and_then(|it| open_wait(it.mailbox.as_ref()?)).is_some()
    }

    /// The wait for a signal that delays it now.
    pub(super) fn awaited(&self) -> Option<&SignalWait> {
        open_wait(self.flow.saved.as_ref()?.mailbox.as_ref()?).filter(|_| self.awaits_children)
    }

    pub(super) fn shown_flow(&self) -> Flow {
        let mut flow = self.flow.clone();
        flow.saved.iter_mut().for_each(|saved| hide_untrusted(saved));
        flow
    }

    /// A caller writes to it in this queue.
    pub(crate) fn settle_in(&mut self, queue: QueueId) -> &mut Saved {
        let saved = self.flow.saved.get_or_insert_default();
        hide_untrusted(saved);
        saved.home = Some(Home { queue, is_trusted: true });
        saved
    }

    /// It moves to this queue. `made_in` holds if its saves have noted no queue.
    pub(crate) fn vouch(
        &mut self,
        made_in: QueueId,
        to: QueueId,
        is_trusted: bool,
    ) -> Option<&'static str> {
        let home =
            self.flow.saved.as_mut()?.home.get_or_insert(Home { queue: made_in, is_trusted: true });
        let was_trusted = home.is_trusted;
        home.is_trusted = home.queue == to || was_trusted && is_trusted;
        (home.is_trusted != was_trusted).then_some(if was_trusted {
            "checkpoint_hidden"
        } else {
            "checkpoint_home_again"
        })
    }

    /// What a save does to its signals. A new wait begins later, but in the same operation.
    pub(super) fn save_signals(&mut self, save: &Save) {
        let saved = self.flow.saved.get_or_insert_default();
        if let Some(mailbox) = &mut saved.mailbox {
            mailbox.signals.retain(|it| it.number != save.read_signal);
            mailbox.wait = mailbox.wait.take().filter(|_| save.checkpoint.is_none());
        }
        if let Some(new) = &save.wait_for {
            let wait = &mut saved.mailbox.get_or_insert_default().wait;
            if wait.as_ref().is_none_or(|old| old.name != new.name) {
                let end = new.timeout.map(|it| new.time + it);
                *wait = Some(SignalWait {
                    name: new.name.clone(),
                    other_names: Vec::new(),
                    end,
                    has_timed_out: false,
                    is_roused: false,
                });
            }
        }
    }
}

impl Line {
    /// The values of a run are too short for the limit on bytes.
    pub(crate) fn signal(
        &mut self,
        queue: QueueId,
        by: &By,
        signal: &Signal,
    ) -> Result<JobReply, Rejection> {
        let all = match by {
            By::Id(id) => Vec::from_iter(
                self.items.get(id).filter(|it| !it.is_integer || it.lease > 0).map(|_| *id),
            ),
            _ => self.with_key(by.key().unwrap()),
        };
        let id = match *Vec::from_iter(all.iter().filter(|id| self.items[id].state != State::Dead))
        {
            [id] => *id,
            [] if by.key().map_or(all.is_empty(), |key| self.named(key).is_none()) => {
                return Err(Rejection::ItemNotFound);
            }
            [] => return Err(Rejection::JobDead),
            _ => return Err(Rejection::KeyAmbiguous),
        };
        let mut item = self.items[&id].clone();
        let mailbox = item.settle_in(queue).mailbox.get_or_insert_default();
        let ends_wait = open_wait(mailbox).is_some_and(|it| it.name == signal.name);
        if mailbox.signals.len() >= 32 + usize::from(ends_wait) {
            return Err(Rejection::SignalsFull);
        }
        let is_late =
            mailbox.wait.as_ref().is_some_and(|it| it.has_timed_out && it.name == signal.name);
        mailbox.last += 1;
        mailbox.signals.push(Signal { number: mailbox.last, ..signal.clone() });
        self.items.insert(id, item);
        self.follow_children(id);
        self.seen.push(match (ends_wait, is_late) {
            (true, _) => "signal_ends_wait",
            (_, true) => "signal_late",
            _ => "signal_early",
        });
        Ok(JobReply::Signalled(id, ends_wait))
    }

    pub(super) fn time_out(&mut self, id: u64) {
        let mailbox = self.item(id).flow.saved.as_mut().and_then(|it| it.mailbox.as_mut());
        mailbox.and_then(|it| it.wait.as_mut()).expect("it waits").has_timed_out = true;
        self.seen.push("wait_timed_out");
        self.follow_children(id);
    }

    /// Each death since the last time gets its handler. Here memory never runs out.
    pub(crate) fn send_handlers(&mut self, clock: u64) {
        for id in std::mem::take(&mut self.owed) {
            let Some(dead) = self.items.get(&id).filter(|it| it.flow.failure.is_none()) else {
                continue;
            };
            let Some(task) = self.texts.on_failure.iter().find(|task| dead.has_task(task)) else {
                continue;
            };
            let error = dead.error.as_deref().unwrap_or_default();
            let (cause, seen) = match error {
                "cancelled" => (Cause::Cancelled, "handler_of_cancel"),
                _ if dead.has_expired && error.starts_with("expired") => {
                    (Cause::Expired, "handler_of_expiry")
                }
                "lease ended" => (Cause::Failed, "handler_of_crash"),
                _ => (Cause::Failed, "handler_of_failure"),
            };
            let (queue, key) =
                (self.name.to_string().into(), dead.key.as_deref().unwrap_or_default().into());
            let failure = Failure {
                queue,
                id,
                task: task.clone(),
                cause,
                error: error.into(),
                attempts: dead.attempts,
                was_delivered: dead.lease > 0
                    || dead.past.move_time > 0
                    || dead.past.source.is_some(),
                key,
            };
            let (name, time) = (format!("{task}.on_failure"), dead.content.push_time());
            let headers = dead
                .content
                .headers()
                .into_iter()
                .map(|it| if it.0 == "task" { ("task", &*name) } else { it });
            let content = Content::new(time, headers.collect(), dead.body());
            let mut handler = Known::new(content.clone(), bytes_of(&content));
            if dead.is_long() {
                // Its stub cannot tell the options of the shared content from its payload.
                handler.bytes = (dead.content.shared().len()
                    - Content::new(time, Vec::new(), b"").shared().len())
                    as u64;
                handler.shared = Some(dead.content.clone());
                self.seen.push("handler_long");
            }
            handler.flow.failure = Some(Box::new(failure));
            self.seen.push(seen);
            let (stops_at, id) = (dead.stops_at, self.append(handler));
            if let Some(tick) = stops_at {
                let handler = self.item(id);
                (handler.state, handler.tick) = (State::Delayed, tick);
            }
            self.review_successors(&self.items[&id].clone(), clock);
        }
    }

    /// Whether a flow has begun with this key, so that a schedule skips its firing.
    pub(crate) fn has_flow_with(&self, key: Key<'_>) -> bool {
        self.live_with(key).iter().any(|id| self.items[id].resumes())
    }

    /// A job begins to wait. A later firing of its schedule goes, unless that has begun too.
    pub(super) fn skip_overlapping_firing(&mut self, id: u64) {
        let options = self.items[&id].content.options();
        let key = key_of(&options);
        let Some(later) = key.and_then(|key| self.live_with(key).into_iter().find(|it| *it > id))
        else {
            return;
        };
        let item = &self.items[&later];
        let is_firing = self.schedules.values().any(|(_, it)| {
            Some(it.last_pushed()) == item.content.options().due_time
                && key_of(&it.item.options()) == key_of(&item.content.options())
        });
        if is_firing && item.lease == 0 && item.flow == Flow::default() {
            self.remove(later);
            self.seen.push("firing_withdrawn");
        }
    }

    /// The first 16 that are not dead: those that run, and then those that wait. The newest come first.
    fn live_with(&self, key: Key<'_>) -> Vec<u64> {
        let with = |runs| {
            self.with_key(key).into_iter().rev().filter(move |id| self.items[id].holds_key(runs))
        };
        with(true).chain(with(false)).take(16).collect()
    }
}
