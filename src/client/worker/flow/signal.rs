//! Waits for a signal or for a time, without a worker.

use std::fmt;
use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Flow;
use super::log::timeout_of;
use super::run::Turn;
use crate::client::worker::patience::{OTHER_CODE, next_offer_of_signal};
use crate::client::worker::saver::Wait;
use crate::client::{Release, Signal, Trouble};
use crate::net::proto::SaveRequest;

const LONGEST_WAIT: Duration = Duration::from_secs(366 * 86_400);

/// What has ended a [wait](Flow::wait_for).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct SignalValue<T> {
    /// The signal's value.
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
    /// The outer one ends the run, also in order to wait. Pass it on.
    pub async fn wait_for<T: DeserializeOwned>(
        &self,
        name: &str,
        timeout: impl Into<Option<Duration>>,
    ) -> Result<Result<SignalValue<T>, TimedOut>, Release> {
        if name.is_empty() {
            return Err(self.run.die("a signal needs a name"));
        }
        let mut turn = self.run.begin("wait", name)?;
        self.end_wait(&mut turn, timeout.into(), |value| T::deserialize(value).map(drop)).await?;
        let outcome = match turn.entry.sender.clone() {
            Some(sender) => Ok(SignalValue {
                value: turn.value()?,
                sender: Some(sender).filter(|it| !it.is_empty()),
            }),
            None => Err(TimedOut(name.to_owned())),
        };
        turn.end();
        Ok(outcome)
    }

    /// Goes on after this time, of up to 366 days. Until then the job holds no worker.
    ///
    /// # Errors
    /// One that ends the run, also in order to wait. Pass it on.
    pub async fn sleep(&self, time: Duration) -> Result<(), Release> {
        let mut turn = self.run.begin("sleep", "")?;
        self.end_wait(&mut turn, Some(time), |_| Ok(())).await.map(|()| turn.end())
    }

    /// Succeeds once the entry has an outcome.
    async fn end_wait(
        &self,
        turn: &mut Turn<'_>,
        timeout: Option<Duration>,
        check: fn(&Value) -> serde_json::Result<()>,
    ) -> Result<(), Release> {
        if !turn.entry.is_waiting() {
            return Ok(());
        }
        if turn.log.replays() && turn.log.has_timed_out() {
            turn.entry.timed_out = true;
            return turn.finish_step(0).await;
        }
        let name = turn.entry.call.name.clone();
        let mut misfits = Vec::new();
        for signal in self.signals() {
            if signal.name != name || turn.log.read_signals.contains(&signal.number) {
                continue;
            }
            let (value, sender) =
                (value_of(&signal.body), signal.sender.clone().unwrap_or_default());
            let Err(error) = check(&value) else {
                turn.log.read_signals.insert(signal.number);
                (turn.entry.value, turn.entry.sender) = (value, Some(sender));
                return turn.finish_step(signal.number).await;
            };
            let from = if sender.is_empty() { sender } else { format!(" from {sender}") };
            misfits.push((signal, format!("'{name}'{from} does not fit: {error}")));
        }
        // The wait must begin first, so that it has a deadline. A misfit then wakes the job at once.
        let begun = self.saved().and_then(|it| it.wait_for.as_ref());
        if let Some(wait) = begun.filter(|_| turn.log.replays()) {
            self.hold_or_drop(misfits, wait.end_time).await?;
        }
        if !turn.log.replays() {
            turn.save(SaveRequest::default()).await?;
        }
        // Such a follow-up can be the very request for the signal.
        if !name.is_empty() && self.run.has_follow_ups() {
            self.run.saver.worker.tell(Trouble::FollowUpsHeld(self));
        }
        let left = turn
            .entry
            .until
            .map(|end| end.duration_since(SystemTime::now()).unwrap_or_default().min(LONGEST_WAIT));
        Err(self.run.wait_for(Wait::Signal(name, left.or(timeout))))
    }

    /// Ends the run if a worker of another deploy can still come for one of these signals.
    async fn hold_or_drop(
        &self,
        misfits: Vec<(&Signal, String)>,
        deadline: Option<SystemTime>,
    ) -> Result<(), Release> {
        let mut held = None;
        for (signal, why) in misfits {
            if let Some(delay) = next_offer_of_signal(signal.send_time, deadline) {
                let error = format!("{OTHER_CODE}: the signal {why}");
                held = Some(Release::untried().delay(delay).because(error));
                continue;
            }
            self.run.saver.worker.tell(Trouble::SignalDropped { item: self, why: &why });
            // Without a checkpoint, the wait keeps its deadline.
            self.run
                .save(SaveRequest { read_signal: signal.number, ..SaveRequest::default() })
                .await?;
        }
        held.map_or(Ok(()), |release| Err(self.run.stop(release.into())))
    }
}

/// A sender in a shell can leave out the value, or its quotes.
fn value_of(body: &[u8]) -> Value {
    // The parser must also accept it three levels down, in the checkpoint.
    let is_shallow = |it: &Value| serde_json::from_str::<Value>(&format!("[[[{it}]]]")).is_ok();
    match serde_json::from_slice(body) {
        Ok(value) if is_shallow(&value) => value,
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
