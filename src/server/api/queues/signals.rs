//! The requests and responses of signals.

use tonic::Status;

use super::QueuesService;
use super::answered::{Answered, unanswerable};
use super::request::Check;
use super::retries::Changes;
use super::scopes::is_of_task;
use super::times::{length, now, time, timestamp, until};
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::{MAX_AHEAD, MAX_OTHER_NAMES, MAX_SIGNAL};
use crate::model::operation::work::{By, JobOp, JobReply, Mailbox, Signal, WaitFor};
use crate::net::proto::signal_wait::State;
use crate::net::proto::{
    self, SendSignalRequest, SendSignalResponse, get_item_request, send_signal_request,
};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;

impl QueuesService {
    pub(super) async fn signal(
        &self,
        mut call: Call,
        request: SendSignalRequest,
    ) -> Result<SendSignalResponse, Status> {
        let SendSignalRequest {
            queue,
            by,
            name,
            body,
            text,
            one_time_name,
            key_scope,
            task,
            topics,
            dry_run,
        } = request;
        let (mut check, unnamed) = (Check::default(), call.clone());
        if let Some(name) = check.one_time_name(one_time_name, false) {
            call.name_once(&name);
        }
        let by = by.map(|by| match by {
            send_signal_request::By::Id(id) => get_item_request::By::Id(id),
            send_signal_request::By::Key(key) => get_item_request::By::Key(key),
        });
        let (queue, by, name) =
            (check.name("queue", queue), check.by(by, key_scope), check.name("name", name));
        let (field, value) =
            if text.is_empty() { ("body", &body[..]) } else { ("text", text.as_bytes()) };
        if !text.is_empty() && !body.is_empty() {
            check.wrong("text", "is set as well as body: give one of them");
        } else if value.len() > MAX_SIGNAL {
            check.wrong(
                field,
                format!("has {} bytes, but may have up to {MAX_SIGNAL}", value.len()),
            );
        }
        let sender = call.viewer().0.map(|caller| caller.name().into()).unwrap_or_default();
        let signal = Signal { number: 0, name, value: value.into(), sender, time: now() };
        let to = |by| JobOp::Signal { queue: queue.clone(), by, signal: signal.clone() };
        let mut by = check.heard(by, topics);
        if matches!(by, By::Id(_)) && !task.is_empty() {
            check.so_far()?;
            let mut is_its = self.has_task(&queue, &by, &task).await?;
            if is_its.is_none() {
                // No job has the id 0. This brings the replica up to date.
                self.executor.execute(unnamed.clone(), to(By::Id(0)).into()).await?;
                is_its = self.has_task(&queue, &by, &task).await?;
            }
            by = if is_its == Some(false) { By::Id(0) } else { by };
        }
        if dry_run {
            check.finish().map_err(Failure::Invalid)?;
            self.executor.require(&unnamed, to(by.clone()).into())?;
            let mut changes = Changes::new(self, unnamed);
            changes.catch_up(queue.clone()).await?;
            let (found, sequence) =
                (changes.read(move |it| it.target_of_signal(&queue, &by)).await?, changes.sequence);
            let (.., id) = found.map_err(|rejection| Failure::Rejected {
                rejection,
                sequence,
                duplicate: false,
            })?;
            return Ok(SendSignalResponse { id, sequence, ..Default::default() });
        }
        let Answered { done, sequence, duplicate, .. } = self.execute(call, check, to(by)).await?;
        let JobReply::Signalled(id, ended_wait) = done else { unanswerable(&done) };
        Ok(SendSignalResponse { id, ended_wait, sequence, duplicate })
    }

    /// None if this replica has no such job.
    async fn has_task(&self, queue: &str, by: &By, task: &str) -> Result<Option<bool>, Failure> {
        let (queue, by, task) = (Name::from(queue), by.clone(), task.to_owned());
        let read = move |it: &Queues| {
            Some(is_of_task(&it.named_jobs(&queue, &by, false).first()?.item, &task))
        };
        self.executor.replica().read(read).await.map_err(Failure::Refused)
    }
}

impl Check {
    pub(super) fn wait_for(
        &mut self,
        proto::SignalWait { name, timeout, end_time, other_names, state: _ }: proto::SignalWait,
    ) -> WaitFor {
        let field = if end_time.is_some() { "wait_for.end_time" } else { "wait_for.timeout" };
        let name = self.optional_name("wait_for.name", name).unwrap_or_default();
        if other_names.len() > if name.is_empty() { 0 } else { MAX_OTHER_NAMES } {
            self.wrong(
                "wait_for.other_names",
                format!("needs a name, and may have up to {MAX_OTHER_NAMES}"),
            );
        }
        let other_names = other_names.into_iter().take(MAX_OTHER_NAMES);
        let other_names = other_names.map(|it| self.name("wait_for.other_names", it)).collect();
        if timeout.is_some() && end_time.is_some() {
            self.wrong(field, "is set as well as timeout: give one of them");
        }
        let left = end_time.map(|it| if it.seconds < 0 { Some(0) } else { time(it).map(until) });
        let timeout = timeout.map(length).or(left).map(|it| it.unwrap_or(u64::MAX));
        match timeout {
            None if name.is_empty() => {
                self.wrong(field, "is not set, but a wait without a name needs it")
            }
            Some(timeout) if timeout > MAX_AHEAD => {
                self.wrong(field, "is out of its range: 0 s to 366 days")
            }
            _ => {}
        }
        // The replica sets the time, by the clocks of a majority.
        WaitFor { name, other_names, timeout, time: 0 }
    }
}

pub(super) fn signal(Signal { number, name, value, sender, time }: &Signal) -> proto::Signal {
    let (name, sender, send_time) = (name.to_string(), sender.to_string(), Some(timestamp(*time)));
    proto::Signal { number: *number, name, body: value.to_vec(), sender, send_time }
}

pub(super) fn wait(mailbox: &Mailbox) -> Option<proto::SignalWait> {
    let wait = mailbox.wait.as_ref()?;
    let state = match mailbox.open_wait() {
        Some(_) => State::Waiting,
        None if wait.has_timed_out => State::TimedOut,
        None => State::Signalled,
    };
    let (name, end_time) = (wait.name.to_string(), wait.end.map(timestamp));
    let other_names = wait.other_names.iter().map(ToString::to_string).collect();
    Some(proto::SignalWait { name, timeout: None, end_time, state: state.into(), other_names })
}
