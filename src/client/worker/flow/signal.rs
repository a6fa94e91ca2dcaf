//! Waits for a signal or for a time, without a worker.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::Flow;
use super::entry::is_shallow;
use super::log::timeout_of;
use super::run::End;
use super::turn::Turn;
use crate::client::worker::saver::Wait;
use crate::client::{Release, Signal, Trouble, WaitState};
use crate::net::proto::{SaveRequest, SignalWait};

const LONGEST_WAIT: Duration = Duration::from_secs(366 * 86_400);
/// How long a signal waits for a worker that can read it.
const UNREADABLE_SIGNAL_KEPT: Duration = Duration::from_secs(3_600);

/// What has ended a [wait](Flow::wait_for).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct SignalValue<T> {
    /// The signal's name.
    pub name: String,
    /// Its value.
    pub value: T,
    /// The name of the caller that sent it; none without a callers file.
    pub sender: Option<String>,
}

/// No signal came in time. If it is passed on with `?`, the job is dead. A retry then waits again.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimedOut(String);

impl Flow {
    /// Gives the job's next [signal](crate::Client::send_signal) with this name, also one that came earlier. Until then the job
    /// holds no worker. The name has 1 to 100 bytes, and can repeat. `timeout` is up to 366 days, or `None`.
    ///
    /// The body is read as JSON. An empty one is `null`, and any other is its text. A value that is no `T` waits up to an hour for a
    /// worker with other code, and the job's last error says why. Then it is dropped. After [`TimedOut`], the function can go on
    /// with further calls.
    ///
    /// # Errors
    /// The outer one means that the job is dead, as after an invalid name or timeout.
    pub async fn wait_for<T: DeserializeOwned>(
        &self,
        name: &str,
        timeout: impl Into<Option<Duration>>,
    ) -> Result<Result<SignalValue<T>, TimedOut>, Release> {
        self.run.call(self.signal("wait", &[name], timeout.into())).await
    }

    /// As [`Self::wait_for`], for the first signal with one of 1 to 8 names. The first name identifies the wait, so a deploy can add others.
    ///
    /// # Errors
    /// As [`Self::wait_for`].
    pub async fn wait_for_any<T: DeserializeOwned>(
        &self,
        names: &[&str],
        timeout: impl Into<Option<Duration>>,
    ) -> Result<Result<SignalValue<T>, TimedOut>, Release> {
        self.run.call(self.signal("any", names, timeout.into())).await
    }

    /// Goes on after this time, of up to 366 days. Until then the job holds no worker.
    ///
    /// # Errors
    /// The job is dead if the time is longer.
    pub async fn sleep(&self, time: Duration) -> Result<(), Release> {
        self.run.call(self.pause(Some(time), None)).await
    }

    /// As [`Self::sleep`], until this time by the replicas' clocks. A past time means now. A sleep that has begun keeps its end.
    ///
    /// # Errors
    /// The job is dead if the time is over 366 days ahead.
    pub async fn sleep_until(&self, time: SystemTime) -> Result<(), Release> {
        self.run.call(self.pause(None, Some(time.max(UNIX_EPOCH)))).await
    }

    async fn pause(&self, time: Option<Duration>, end: Option<SystemTime>) -> Result<(), Release> {
        let mut turn = self.run.begin("sleep", "")?;
        self.end_wait(&mut turn, &[], (time, end), |_| Ok(())).await.map(|()| turn.end())
    }

    async fn signal<T: DeserializeOwned>(
        &self,
        kind: &str,
        names: &[&str],
        timeout: Option<Duration>,
    ) -> Result<Result<SignalValue<T>, TimedOut>, Release> {
        if !(1..=8).contains(&names.len()) || names.contains(&"") {
            return Err(self.run.die("a wait needs 1 to 8 signals, each with a name"));
        }
        let (mut turn, mut name) = (self.run.begin(kind, names[0])?, names[0].to_owned());
        self.end_wait(&mut turn, names, (timeout, None), |it| T::deserialize(it).map(drop)).await?;
        let Some(sender) = turn.entry.sender.take() else {
            turn.end();
            return Ok(Err(TimedOut(name)));
        };
        if kind == "any" {
            (name, turn.entry.value) = turn.value().map(|Any { signal, value }| (signal, value))?;
        }
        let (value, sender) = (turn.value()?, Some(sender).filter(|it| !it.is_empty()));
        turn.end();
        Ok(Ok(SignalValue { name, value, sender }))
    }

    /// Succeeds once the entry has an outcome.
    async fn end_wait(
        &self,
        turn: &mut Turn<'_>,
        names: &[&str],
        (timeout, end): (Option<Duration>, Option<SystemTime>),
        check: fn(&Value) -> serde_json::Result<()>,
    ) -> Result<(), Release> {
        if turn.entry.is_finished() {
            return Ok(());
        }
        let (is_any, end) = (turn.entry.call.kind == "any", turn.entry.until.or(end));
        let begun = self.saved().and_then(|it| it.wait_for.as_ref()).filter(|_| turn.log.replays());
        if begun.is_some_and(|it| it.state == WaitState::TimedOut) {
            turn.entry.timed_out = true;
            return turn.finish_step(SaveRequest::default()).await;
        }
        let mut misfits = Vec::new();
        for signal @ Signal { name, number, .. } in self.signals() {
            if !names.contains(&&**name) || turn.log.read_signals.contains(number) {
                continue;
            }
            let (value, sender) =
                (value_of(&signal.body), signal.sender.clone().unwrap_or_default());
            let Err(error) = check(&value) else {
                turn.log.read_signals.insert(*number);
                let value = if is_any { json!({ "signal": name, "value": value }) } else { value };
                (turn.entry.value, turn.entry.sender) = (value, Some(sender));
                let request = SaveRequest { read_signal: *number, ..SaveRequest::default() };
                return turn.finish_step(request).await;
            };
            let from = if sender.is_empty() { sender } else { format!(" from {sender}") };
            misfits.push((signal, format!("'{name}'{from} does not fit: {error}")));
        }
        // The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
        if let Some(wait) = begun {
            self.hold_or_drop(misfits, wait.end_time).await?;
        } else if !turn.log.replays() {
            // A worker of 0.6.0 notes this by itself, but only for the waits that it knows.
            turn.entry.until =
                timeout.filter(|it| is_any && *it <= LONGEST_WAIT).map(|it| SystemTime::now() + it);
            turn.save(SaveRequest::default()).await?;
        }
        // Such a follow-up can be the very request for the signal.
        if !names.is_empty() && !self.run.notes().follow_ups.is_empty() {
            self.run.saver.worker.tell(Trouble::FollowUpsHeld(self));
        }
        // The cluster refuses the longest one, and names the field.
        let longest = prost_types::Duration { seconds: i64::MAX, nanos: 0 };
        let wait = SignalWait {
            name: turn.entry.call.name.clone(),
            other_names: names.iter().skip(1).map(|&it| it.to_owned()).collect(),
            timeout: timeout.filter(|_| end.is_none()).map(|it| it.try_into().unwrap_or(longest)),
            end_time: end.map(Into::into),
            ..SignalWait::default()
        };
        Err(self.run.end(End::Wait(Wait::Signal(wait))))
    }

    /// Ends the run if a worker of another deploy can still come for one of these signals.
    async fn hold_or_drop(
        &self,
        misfits: Vec<(&Signal, String)>,
        deadline: Option<SystemTime>,
    ) -> Result<(), Release> {
        let (mut held, now) = (None, SystemTime::now());
        for (signal, why) in misfits {
            if signal.send_time.is_some_and(|it| now < it + UNREADABLE_SIGNAL_KEPT)
                && deadline.is_none_or(|it| now < it)
            {
                held = Some(format!("the signal {why}"));
                continue;
            }
            self.run.saver.worker.tell(Trouble::SignalDropped { item: self, why: &why });
            // Without a checkpoint, the wait keeps its deadline.
            self.run
                .save(SaveRequest { read_signal: signal.number, ..SaveRequest::default() })
                .await?;
        }
        held.map_or(Ok(()), |why| Err(self.run.differ(why)))
    }
}

/// The saved value of a wait for several signals.
#[derive(serde::Deserialize)]
struct Any {
    signal: String,
    value: Value,
}

/// A sender in a shell can leave out the value, or its quotes.
fn value_of(body: &[u8]) -> Value {
    match serde_json::from_slice::<Value>(body) {
        Ok(value) if is_shallow(&value.to_string()) => value,
        _ if body.is_empty() => Value::Null,
        _ => String::from_utf8_lossy(body).into(),
    }
}

impl fmt::Display for TimedOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&timeout_of(&self.0))
    }
}

/// It is no `Error`, because `?` would then ask for another attempt.
impl From<TimedOut> for Release {
    fn from(timed_out: TimedOut) -> Self {
        Self::failed(timed_out.to_string()).dead()
    }
}
