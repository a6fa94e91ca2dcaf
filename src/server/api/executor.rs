//! The only path from both services to the replica. It checks the caller's rights for each operation.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use ring::digest::{Context, SHA256};
use tokio::time::Instant;
use tonic::Request;

use super::access::audit;
use super::access::denial::Denial;
use super::access::gate::{Gate, Pass, viewer};
use super::deadline::{no_time, timeout_of};
use super::errors::Failure;
use super::no_space::Explainer;
use super::queues::times::now;
use super::transport::origin::Origin;
use crate::core::jobs::queue::{Lookup, Queues};
use crate::model::operation::work::Item;
use crate::model::operation::{
    Actor, Command, Condition, Executed, IntegerOp, Operation, Rejection, Reply, RequestName,
    Sender, Terms,
};
use crate::server::callers::{AccessCheck, Blocked, Caller, Decision, Missing, Right, needs};
use crate::server::monitor::Viewer;
use crate::server::runtime::{Handle, Refusal, Stopped, Unavailable, Wait};

/// How long a call of `Queues` waits for the replicas to announce their levels and their clocks. That takes a moment after a start.
const KNOWN_WITHIN: Duration = Duration::from_secs(1);
/// How often it is tried meanwhile.
const TRIED_EVERY: Duration = Duration::from_millis(50);

/// How a call is made.
#[derive(Clone)]
pub(super) struct Call {
    /// How long its caller waits for an answer.
    pub timeout: Duration,
    /// How a receive waits for items.
    pub wait: Option<Wait>,
    pub request: Option<RequestName>,
    pub terms: Terms,
    /// The method that a denial names, if that is not the operation's own.
    pub method: Option<&'static str>,
    /// What the caller needs permissions for, if the replica has added to its command. It must have the same leases.
    pub asked: Option<Command>,
    pass: Option<Pass>,
    address: Option<IpAddr>,
}

impl Call {
    /// What the headers of a request say.
    pub(super) fn of<T>(request: &Request<T>) -> Self {
        Self::new(timeout_of(request), request.extensions())
    }

    fn new(timeout: Duration, extensions: &tonic::Extensions) -> Self {
        let (pass, terms) = (extensions.get().cloned(), Terms::default());
        let address = extensions.get::<Arc<Origin>>().map(|it| it.address.ip());
        Self { timeout, wait: None, request: None, terms, method: None, asked: None, pass, address }
    }

    /// What its caller may see.
    pub(super) fn viewer(&self) -> Viewer {
        viewer(self.pass.as_ref())
    }

    /// Requires that the call's queues exist, if that is asked for.
    pub(super) fn must_exist(&mut self, is_asked: bool) {
        self.terms.condition = is_asked.then_some(Condition::Exists);
    }

    /// Gives the call a one-time name. The hash covers its caller, so nobody can suppress the push of another.
    pub(super) fn name_once(&mut self, name: &str) {
        let caller = self.pass.as_ref().and_then(|pass| pass.caller.as_deref());
        let (caller, mut hash) = (caller.map_or("", Caller::name), Context::new(&SHA256));
        for part in [&(caller.len() as u64).to_le_bytes(), caller.as_bytes(), name.as_bytes()] {
            hash.update(part);
        }
        let hash = hash.finish();
        let (words, _) = hash.as_ref().as_chunks();
        self.terms.one_time_name = Some([words[0], words[1]].map(u64::from_le_bytes));
    }
}

/// Submits operations to the replica, if their callers have the rights.
pub(super) struct Executor {
    replica: Handle,
    gate: Arc<Gate>,
    /// Whether a call of `Queues` was executed: from then on the start is over.
    work_is_known: AtomicBool,
    explainer: Explainer,
}

impl Executor {
    pub(super) fn new(replica: Handle, gate: Arc<Gate>) -> Self {
        Self {
            replica,
            gate,
            work_is_known: AtomicBool::new(false),
            explainer: Explainer::default(),
        }
    }

    /// Executes the command of a valid request.
    ///
    /// # Errors
    /// If the caller lacks a right, the replica refuses, or the queues have no memory for it.
    pub(super) async fn execute(&self, call: Call, command: Command) -> Result<Executed, Failure> {
        let Call { timeout, wait, request, terms, method, asked, pass, address } = call;
        if timeout.is_zero() {
            return Err(Failure::Refused(no_time()));
        }
        let mut operation = Operation::new(command, request).with_terms(terms);
        let caller = pass.as_ref().and_then(|pass| pass.caller.as_deref());
        if let Some(caller) = caller.filter(|_| Sender::suits(&operation.command)) {
            operation.set_sender(Sender::new(caller.name()));
        }
        if let Some(address) = address.filter(|_| Actor::suits(&operation.command)) {
            let (caller, address) =
                (caller.map_or("", Caller::name).to_owned(), address.to_canonical().to_string());
            operation.set_actor(Some(Actor { caller, address, time: now() }));
        }
        let access_check = self.authorize(pass.as_ref(), method, asked.as_ref(), &mut operation)?;
        let audited = pass.as_ref().filter(|_| audit::tells_result(&operation.command));
        let audited = audited.map(|pass| (pass, operation.command.clone()));
        let deadline = access_check.as_ref().map(|_| Instant::now() + timeout);
        let answer = match (
            self.submit(operation, timeout, wait.clone(), access_check).await,
            pass.as_ref().zip(deadline),
        ) {
            (Ok(executed), _) => Ok(executed),
            // Boxed, so that the future of every other call stays small.
            (Err(Stopped::Blocked(held)), Some((pass, deadline))) => {
                Box::pin(self.go_on(*held, pass, deadline, wait)).await
            }
            (Err(stopped), _) => Err(Failure::Refused(stopped.unchecked())),
        };
        if let (Some((pass, command)), Ok(executed)) = (audited, &answer) {
            audit::executed(&self.gate, pass, &command, executed);
        }
        let failure = match answer {
            Ok(Executed {
                sequence,
                duplicate,
                result: Err(rejection @ Rejection::BytesFull { .. }),
            }) => Failure::Rejected { rejection, sequence, duplicate },
            Err(failure @ Failure::Refused(Refusal::DisksShort { .. })) => failure,
            answer => return answer,
        };
        let viewer = viewer(pass.as_ref());
        Err(Box::pin(self.explainer.explain(failure, &self.replica, viewer, timeout)).await)
    }

    /// Checks the permissions for a command that names its queues, without executing it.
    ///
    /// # Errors
    /// If the caller lacks one.
    pub(super) fn require(&self, call: &Call, command: Command) -> Result<(), Failure> {
        self.authorize(call.pass.as_ref(), call.method, None, &mut Operation::new(command, None))
            .map(drop)
    }

    /// The refusal of a call whose caller lacks a permission on a queue that only its answer has shown.
    pub(super) fn denial(&self, call: &Call, method: &str, queue: &str, right: Right) -> Failure {
        let pass = call.pass.as_ref().expect("only a caller can lack a permission");
        self.deny(pass, method, Missing::on(queue, right))
    }

    /// Tells the audit log of jobs that a call has read from the replica's state, and not by its operation.
    pub(super) fn note_read(&self, call: &Call, queue: &str, jobs: usize) {
        let method = call.method.unwrap_or_default();
        audit::read(&self.gate, call.pass.as_ref(), method, (Some(queue), None), jobs);
    }

    /// The replica, for what needs no rights.
    pub(super) fn replica(&self) -> &Handle {
        &self.replica
    }

    /// See [`Handle::give_back`].
    pub(super) fn give_back(&self, leases: Vec<u64>) {
        self.replica.give_back(leases);
    }

    /// Whether a caller that has waited has a permission by the present callers file.
    pub(super) fn still_has(&self, viewer: &Viewer, right: Right, queue: &str) -> bool {
        viewer.0.as_ref().zip(self.gate.callers.as_ref()).is_none_or(|(before, roster)| {
            roster.get().successor(before).is_some_and(|now| now.has(right, queue))
        })
    }

    /// Gives back the jobs on which a caller has lost the permission `work` while it waited. Its acks would not count.
    pub(super) fn withhold(&self, viewer: &Viewer, items: &mut Vec<Item>) {
        let Some((before, roster)) = viewer.0.as_ref().zip(self.gate.callers.as_ref()) else {
            return;
        };
        let roster = roster.get();
        let now = roster.successor(before);
        if now.is_some_and(|now| Arc::ptr_eq(now, before)) {
            return;
        }
        let is_denied =
            |item: &mut Item| !now.is_some_and(|it| it.has(Right::Work, &item.queue.to_string()));
        let leases: Vec<_> = items.extract_if(.., is_denied).map(|item| item.lease).collect();
        if !leases.is_empty() {
            self.give_back(leases);
        }
    }

    /// Gives back what these earlier tries of a receive got. The time for that comes off the call's.
    ///
    /// # Errors
    /// If the replica refuses.
    pub(super) async fn give_back_unanswered(
        &self,
        call: &mut Call,
        tries: Vec<u64>,
    ) -> Result<(), Failure> {
        let begun = Instant::now();
        // This replica may not have executed them yet.
        self.catch_up(call.timeout).await?;
        let viewer = call.viewer();
        let read = move |queues: &Queues| {
            let mut leases = queues.leases_of_tries(&tries);
            leases.retain(|lease| matches!(queues.look_up_lease(*lease), Lookup::Queue(it) if viewer.has(Right::Work, it)));
            leases
        };
        let leases = self.replica.read(read).await.map_err(Failure::Refused)?;
        self.replica.give_back_first(leases).await.map_err(Failure::Refused)?;
        call.timeout = call.timeout.saturating_sub(begun.elapsed());
        call.wait.iter_mut().for_each(|wait| wait.most = wait.most.min(call.timeout * 9 / 10));
        Ok(())
    }

    /// Decides what the operation alone can decide. Gives the check that is left for the replica, if any.
    fn authorize(
        &self,
        pass: Option<&Pass>,
        method: Option<&str>,
        asked: Option<&Command>,
        operation: &mut Operation,
    ) -> Result<Option<AccessCheck>, Failure> {
        if !self.gate.asks_who() {
            return Ok(None);
        }
        let pass = pass.expect("the call has passed the gate");
        let needs = needs(asked.unwrap_or(&operation.command));
        let mut access_check = None;
        if let Some(caller) = &pass.caller {
            match needs.decide(caller) {
                Decision::Allowed => {}
                Decision::Denied(missing) => {
                    return Err(self.deny(pass, method.unwrap_or(needs.call), missing));
                }
                Decision::LookUp => {
                    access_check =
                        Some(AccessCheck { caller: Arc::clone(caller), caught_up: false });
                }
            }
            operation.request.iter_mut().for_each(|request| caller.own(request));
        }
        let caller = pass.caller.as_deref();
        // A caller that manages nothing must not be able to flood the log by QDestroy.
        if needs.right == Right::Manage && caller.is_none_or(|it| it.has_on_some(Right::Manage)) {
            audit::managing(&self.gate, pass, &operation.command);
        }
        Ok(access_check)
    }

    /// Goes on with an operation that the replica did not order as it was.
    async fn go_on(
        &self,
        (mut operation, mut held): (Operation, Blocked),
        pass: &Pass,
        deadline: Instant,
        wait: Option<Wait>,
    ) -> Result<Executed, Failure> {
        let left = || deadline.saturating_duration_since(Instant::now());
        let needs = needs(&operation.command);
        let (call, asked_id) = (needs.call, needs.queue_id());
        let mut sequence = 0;
        let mut executed = loop {
            let access_check = match held {
                Blocked::Denied(missing) => return Err(self.deny(pass, call, missing)),
                Blocked::Listed(page) => {
                    break Executed { sequence, duplicate: false, result: Ok(Reply::Job(page)) };
                }
                Blocked::Behind => {
                    sequence = self.catch_up(left()).await?;
                    let caller = pass.caller.clone().expect("only callers have access checks");
                    Some(AccessCheck { caller, caught_up: true })
                }
                Blocked::Replaced(command, foreign) => {
                    if let Some(missing) = foreign {
                        // Only the log is told.
                        self.deny(pass, call, missing);
                    }
                    operation.command = command;
                    None
                }
            };
            let wait = wait.clone().map(|it| Wait { most: it.most.min(left() * 9 / 10), ..it });
            match self.submit(operation, left(), wait, access_check).await {
                Ok(executed) => break executed,
                Err(Stopped::Refused(refusal)) => return Err(Failure::Refused(refusal)),
                Err(Stopped::Blocked(again)) => (operation, held) = *again,
            }
        };
        if let Err(Rejection::QueueNotFound { queue }) = &mut executed.result {
            *queue = asked_id.unwrap_or(*queue);
        }
        Ok(executed)
    }

    /// Orders a read, and gives its sequence. After it the replica has executed every operation that any replica answered
    /// earlier.
    pub(super) async fn catch_up(&self, timeout: Duration) -> Result<u64, Failure> {
        self.prepare(IntegerOp::Id { label: 0 }.into(), timeout).await
    }

    /// Orders a command of the replica's own, before that of a caller. It needs no permission. Gives its sequence.
    ///
    /// # Errors
    /// If the replica refuses.
    pub(super) async fn prepare(
        &self,
        command: Command,
        timeout: Duration,
    ) -> Result<u64, Failure> {
        let own = self.replica.submit(Operation::new(command, None), timeout);
        own.await.map(|own| own.sequence).map_err(|mut refusal| {
            // The caller's operation was not sent.
            if let Refusal::DeadlineExceeded { sent, .. } | Refusal::Unavailable { sent, .. } =
                &mut refusal
            {
                *sent = false;
            }
            Failure::Refused(refusal)
        })
    }

    /// Executes a command of the replica's own, which needs no permission.
    ///
    /// # Errors
    /// If the replica refuses.
    pub(super) async fn execute_own(
        &self,
        command: Command,
        timeout: Duration,
    ) -> Result<Executed, Failure> {
        if timeout.is_zero() {
            return Err(Failure::Refused(no_time()));
        }
        let executed = self.submit(Operation::new(command, None), timeout, None, None).await;
        executed.map_err(|stopped| Failure::Refused(stopped.unchecked()))
    }

    fn deny(&self, pass: &Pass, call: &str, missing: Missing) -> Failure {
        let caller = pass.caller.as_deref().map(Caller::name).unwrap_or_default().to_owned();
        let denial = Denial::RightMissing { caller, missing };
        self.gate.audit.refused(pass.address, call, &denial);
        Failure::Denied(denial)
    }

    async fn submit(
        &self,
        operation: Operation,
        timeout: Duration,
        wait: Option<Wait>,
        access_check: Option<AccessCheck>,
    ) -> Result<Executed, Stopped> {
        if matches!(operation.command, Command::Integer(_)) || self.work_is_known.load(Relaxed) {
            return self.replica.submit_with(operation, timeout, wait, access_check).await;
        }
        // The refusal must reach the caller well before its deadline.
        let (begun, longest) = (Instant::now(), KNOWN_WITHIN.min(timeout / 2));
        loop {
            let left = timeout.saturating_sub(begun.elapsed());
            let (wait, access_check) = (wait.clone(), access_check.clone());
            match self.replica.submit_with(operation.clone(), left, wait, access_check).await {
                Err(Stopped::Refused(Refusal::Unavailable {
                    reason:
                        Unavailable::UpgradeUnderWay { is_held: false, .. } | Unavailable::ClocksDiffer,
                    ..
                })) if begun.elapsed() + TRIED_EVERY < longest => {}
                answer => {
                    self.work_is_known.fetch_or(answer.is_ok(), Relaxed);
                    return answer;
                }
            }
            tokio::time::sleep(TRIED_EVERY).await;
        }
    }
}
