//! Erases the types of a request and its answer. The client's retry logic is a lot of code. Without this, the compiler would
//! instantiate it for each kind of request, which takes longer than compiling the rest of the client.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use super::link::Link;
use super::{Answered, Ask, Called, Failure};
use crate::model::operation::RequestName;

/// How a try ends. The answer itself stays with the [`Asking`].
type Ended = Result<Answered<()>, Failure>;

/// The type-erased form of [`Ask`].
pub(super) trait AnyAsking: Send + Sync {
    fn is_named(&self) -> bool;
    fn is_repeatable(&self) -> bool;
    fn wait(&self) -> Duration;
    fn send<'a>(
        &'a self,
        link: Link,
        name: Option<&'a RequestName>,
        timeout: Duration,
    ) -> Pin<Box<dyn Future<Output = Ended> + Send + 'a>>;
}

/// A request, and the answer once there is one.
pub(super) struct Asking<A: Ask> {
    ask: A,
    answer: Mutex<Option<A::Answer>>,
}

impl<A: Ask> Asking<A> {
    pub(super) fn new(ask: A) -> Self {
        Self { ask, answer: Mutex::new(None) }
    }

    /// How the call ended, with the answer.
    pub(super) fn answered(self, called: Called<()>) -> Called<A::Answer> {
        let Called { location, request, result } = called;
        let result = result.and_then(|Answered { answer: (), sequence, duplicate }| {
            let answer = self.answer.into_inner().unwrap_or_else(PoisonError::into_inner);
            let answer = answer.ok_or_else(|| Failure::bad_answer("there is no answer"))?;
            Ok(Answered { answer, sequence, duplicate })
        });
        Called { location, request, result }
    }
}

impl<A: Ask> AnyAsking for Asking<A> {
    fn is_named(&self) -> bool {
        self.ask.is_named()
    }

    fn is_repeatable(&self) -> bool {
        self.ask.is_repeatable()
    }

    fn wait(&self) -> Duration {
        self.ask.wait()
    }

    fn send<'a>(
        &'a self,
        link: Link,
        name: Option<&'a RequestName>,
        timeout: Duration,
    ) -> Pin<Box<dyn Future<Output = Ended> + Send + 'a>> {
        Box::pin(async move {
            let answered = self.ask.send(link, name, timeout).await?;
            let Answered { answer, sequence, duplicate } = answered;
            *self.answer.lock().unwrap_or_else(PoisonError::into_inner) = Some(answer);
            Ok(Answered { answer: (), sequence, duplicate })
        })
    }
}
