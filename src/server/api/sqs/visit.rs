//! One request, as its action sees it: who calls, at which address, and about which queue.

use std::sync::{Arc, Mutex, PoisonError};

use hyper::header::{AUTHORIZATION, HOST};
use hyper::http::request::Parts;

use super::fault::Fault;
use super::names::{self, Addresses};
use super::queue::Queue;
use super::services::Held;
use super::{Door, caller};
use crate::model::operation::work::limits::MAX_NAME;
use crate::net::calls::Call;
use crate::net::proto::GetQueueRequest;
use crate::server::api::access::denial::Denial;
use crate::server::api::access::gate::Pass;
use crate::server::api::errors::Failure;
use crate::server::api::transport::origin::Origin;
use crate::server::callers::{Missing, Right};

pub(super) struct Visit<'a> {
    pub door: &'a Arc<Door>,
    pub action: &'a str,
    head: Parts,
    origin: Arc<Origin>,
    pass: Pass,
    queue_url: Option<String>,
    /// That of the last call. It goes with the response, so an unread response counts as an unread answer of gRPC does.
    held: Mutex<Option<Held>>,
}

/// A request whose work goes on after its response.
pub(super) struct Detached {
    door: Arc<Door>,
    action: String,
    head: Parts,
    origin: Arc<Origin>,
    pass: Pass,
}

impl Detached {
    /// The request again, with the rights that its access key has now.
    pub(super) fn resume(&self) -> Result<Visit<'_>, Fault> {
        let Self { door, action, head, origin, pass } = self;
        let pass = caller::renewed(&door.gate, head, pass)?;
        Ok(Visit::new(door, head.clone(), (Arc::clone(origin), pass), action, None))
    }
}

impl<'a> Visit<'a> {
    pub(super) fn new(
        door: &'a Arc<Door>,
        head: Parts,
        (origin, pass): (Arc<Origin>, Pass),
        action: &'a str,
        queue_url: Option<String>,
    ) -> Self {
        Self { door, action, head, origin, pass, queue_url, held: Mutex::default() }
    }

    pub(super) fn detach(&self) -> Detached {
        Detached {
            door: Arc::clone(self.door),
            action: self.action.to_owned(),
            head: self.head.clone(),
            origin: Arc::clone(&self.origin),
            pass: self.pass.clone(),
        }
    }

    /// A header of the request, if it is ASCII.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// How this caller's queue URLs and ARNs are written.
    pub(super) fn addresses(&self) -> Addresses {
        let base = self.door.url.clone();
        let base =
            base.unwrap_or_else(|| names::base(self.header(HOST.as_str()), self.origin.is_tls));
        Addresses::new(base, self.header(AUTHORIZATION.as_str()))
    }

    /// Calls the service `Queues` as the request's caller.
    pub(super) async fn call<C: Call>(&self, request: &C) -> Result<C::Answer, Fault> {
        // Otherwise the answer could wait for the memory that the one before it holds.
        drop(self.take_held());
        let pass = self.door.gate.asks_who().then_some(&self.pass);
        let (answer, held) = self.door.services.call(request, &self.origin, pass).await?;
        self.hold(Some(held));
        Ok(answer)
    }

    pub(super) fn take_held(&self) -> Option<Held> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    pub(super) fn hold(&self, held: Option<Held>) {
        *self.held.lock().unwrap_or_else(PoisonError::into_inner) = held;
    }

    /// The name of the queue that the request is about. The caller has this right on it.
    pub(super) fn queue_name(&self, right: Right) -> Result<String, Fault> {
        let name = names::in_url(self.queue_url.as_deref().unwrap_or_else(|| self.head.uri.path()));
        // Two paths with dots or escapes can have one signature, so only a name that SQS allows is taken from the path.
        if self.queue_url.is_none() && !names::is_of_sqs(&name) {
            return Err(Fault::missing("QueueUrl"));
        }
        self.require(right, &name).map(|()| name)
    }

    /// Refuses a caller without this right. The name alone decides, so a refusal does not tell whether the queue exists.
    pub(super) fn require(&self, right: Right, name: &str) -> Result<(), Fault> {
        if !(1..=MAX_NAME).contains(&name.len()) {
            return Err(Fault::no_queue());
        }
        let Some(caller) = self.pass.caller.as_ref().filter(|it| !it.has(right, name)) else {
            return Ok(());
        };
        let (caller, missing) = (caller.name().to_owned(), Missing::on(name, right));
        let denial = Denial::RightMissing { caller, missing };
        self.door.gate.audit.refused(self.pass.address, self.action, &denial);
        Err(Failure::Denied(denial).into())
    }

    /// The request's queue, as this replica has it. A change that another replica has just answered can be missing.
    pub(super) async fn queue(&self, right: Right) -> Result<Queue, Fault> {
        let name = self.queue_name(right)?;
        // The copy of a replica that is not ready can be hours old.
        if self.door.replica.is_ready()
            && let Some(summary) = self.door.summaries.get(&name).await?
        {
            return Ok(Queue::new(name, summary));
        }
        Box::pin(self.latest(name)).await
    }

    /// A queue with all changes that any replica has answered. The caller needs some right on it.
    pub(super) async fn latest(&self, name: String) -> Result<Queue, Fault> {
        // The call checks the right, and brings this replica's copy up to date.
        let request = GetQueueRequest { queue: name };
        self.call(&request).await?;
        let summary = self.door.summaries.get(&request.queue).await?;
        Ok(Queue::new(request.queue, summary.ok_or_else(Fault::no_queue)?))
    }
}
