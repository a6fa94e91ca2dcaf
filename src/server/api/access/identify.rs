//! Passes each gRPC call through the gate, before it gets a permit and before its body is read.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use super::audit;
use super::denial::Denial;
use super::gate::{Gate, Pass, Purpose};
use crate::server::api::errors::Failure;
use crate::server::api::transport::origin::Origin;
use crate::server::callers::{Caller, Right};

/// Gives calls their `Pass`, or refuses them.
#[derive(Clone)]
pub(in crate::server::api) struct Identify(pub(in crate::server::api) Arc<Gate>);

impl<S> Layer<S> for Identify {
    type Service = Identified<S>;

    fn layer(&self, service: S) -> Identified<S> {
        Identified { gate: (!self.0.is_open()).then(|| Arc::clone(&self.0)), service }
    }
}

/// A service behind the gate.
#[derive(Clone)]
pub(in crate::server::api) struct Identified<S> {
    /// None if it is open.
    gate: Option<Arc<Gate>>,
    service: S,
}

/// The future of the next layer, which is passed on as it is.
type Answer<E> = Pin<Box<dyn Future<Output = Result<Response<Body>, E>> + Send>>;

impl<S, E> Service<Request<Body>> for Identified<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = E, Future = Answer<E>>,
{
    type Response = Response<Body>;
    type Error = E;
    type Future = Answer<E>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), E>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Answer<E> {
        if let Some(gate) = &self.gate
            && let Err(denial) = identify(gate, &mut request)
        {
            return Box::pin(async { Ok(Status::from(Failure::Denied(denial)).into_http()) });
        }
        self.service.call(request)
    }
}

fn identify(gate: &Gate, request: &mut Request<Body>) -> Result<(), Denial> {
    let (service, call) = request.uri().path().rsplit_once('/').unwrap_or_default();
    let purpose = match (service, call) {
        // The probes of Docker and Kubernetes have neither TLS nor credentials.
        ("/grpc.health.v1.Health", _) => return Ok(()),
        ("/ftqueue.v1.FTQueue" | "/ftqueue.v1.Queues" | "/ftqueue.v1.Monitor", _)
        | ("/ftqueue.v1.FTQueueAdmin", "Status") => Purpose::Other,
        (
            "/grpc.reflection.v1.ServerReflection" | "/grpc.reflection.v1alpha.ServerReflection",
            _,
        ) => Purpose::Reflection,
        ("/ftqueue.v1.FTQueueAdmin", "Backup" | "ConfirmBackup") => {
            Purpose::AllQueues(Right::Backup)
        }
        // CheckBodies, SetReplicas, and whatever is added without a line here.
        _ => Purpose::AllQueues(Right::Admin),
    };
    // The SQS port has identified its caller already. Nothing that a caller sends can set an extension. A pass says only who
    // calls, so it cannot stand in for the gate where the gate checks a right.
    if matches!(purpose, Purpose::Other) && request.extensions().get::<Pass>().is_some() {
        return Ok(());
    }
    let origin = request.extensions().get::<Arc<Origin>>().expect("each connection has one");
    let pass = gate.admit(origin, request.headers(), call, purpose)?;
    if gate.asks_who() {
        if let Purpose::AllQueues(_) = purpose {
            let caller = pass.caller.as_deref().map(Caller::name);
            audit::requested(caller, pass.address, call, (None, None));
        }
        request.extensions_mut().insert(pass);
    }
    Ok(())
}
