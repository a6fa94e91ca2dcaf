//! Hands each call to its service. tonic's own router is a web framework, which every call and the first build would pay for.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tower::Service;

/// What a generated server answers.
pub(in crate::api) type Answer = BoxFuture<Response<Body>, Infallible>;

type Route = (&'static str, Arc<dyn Fn(Request<Body>) -> Answer + Send + Sync>);

/// Services by name. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Routes(Arc<Vec<Route>>);

impl Routes {
    /// Adds a generated server. Those are always ready.
    pub(crate) fn with<S>(self, server: S) -> Self
    where
        S: Service<Request<Body>, Future = Answer> + NamedService + Clone + Send + Sync + 'static,
    {
        self.with_function(S::NAME, move |request| server.clone().call(request))
    }

    /// Adds a function that answers the calls of the service with this name.
    pub(in crate::api) fn with_function(
        mut self,
        name: &'static str,
        answer: impl Fn(Request<Body>) -> Answer + Send + Sync + 'static,
    ) -> Self {
        Arc::make_mut(&mut self.0).push((name, Arc::new(answer)));
        self
    }
}

impl Service<Request<Body>> for Routes {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Answer;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Answer {
        let service =
            request.uri().path().rsplit_once('/').and_then(|(to, _)| to.strip_prefix('/'));
        match self.0.iter().find(|(name, _)| Some(*name) == service) {
            Some((_, answer)) => answer(request),
            None => Box::pin(async { Ok(Status::unimplemented("").into_http()) }),
        }
    }
}
