//! The calls of `Queues` as a client's tries make them: which have names, and which can be tried again without one.

use std::time::Duration;

use prost::Message as _;

use crate::client::ask::on_the_wire;
use crate::client::link::{Link, decode};
use crate::client::{Answered, Ask, Failure};
use crate::operation::RequestName;
use crate::proto::{
    AckRequest, AckResponse, DeleteQueueRequest, DeleteQueueResponse, ListItemsRequest,
    ListItemsResponse, ListQueuesRequest, ListQueuesResponse, PushRequest, PushResponse,
    ReceiveRequest, ReceiveResponse, ReleaseRequest, ReleaseResponse, RemoveItemsRequest,
    RemoveItemsResponse, RenewRequest, RenewResponse, RetryItemsRequest, RetryItemsResponse,
    SetQueueRequest, SetQueueResponse,
};

/// A call that has a name: however often it is sent, it is executed once.
macro_rules! named {
    ($request:ident, $response:ident, $method:literal $(, $wait:ident)?) => {
        impl Ask for $request {
            type Answer = $response;

            fn is_named(&self) -> bool {
                true
            }

            $(fn wait(&self) -> Duration {
                $wait(self)
            })?

            async fn send(
                &self,
                link: Link,
                name: Option<&RequestName>,
                patience: Duration,
            ) -> Result<Answered<$response>, Failure> {
                let request = Self { request: name.map(on_the_wire), ..self.clone() };
                let path = concat!("/ftqueue.v1.Queues/", $method);
                let answer = link.unary(path, request.encode_to_vec(), patience).await?;
                let answer: $response = decode(answer)?;
                answered(answer.sequence, answer.duplicate, answer)
            }
        }
    };
}

/// A call without a name. Whether it can be tried again though it may have been executed is said of each.
macro_rules! nameless {
    ($request:ident, $response:ident, $method:literal, $is_repeatable:expr $(, $wait:expr)?) => {
        impl Ask for $request {
            type Answer = $response;

            fn is_named(&self) -> bool {
                false
            }

            fn is_repeatable(&self) -> bool {
                let is_repeatable: fn(&Self) -> bool = $is_repeatable;
                is_repeatable(self)
            }

            $(fn wait(&self) -> Duration {
                let wait: fn(&Self) -> Duration = $wait;
                wait(self)
            })?

            async fn send(
                &self,
                link: Link,
                _: Option<&RequestName>,
                patience: Duration,
            ) -> Result<Answered<$response>, Failure> {
                let path = concat!("/ftqueue.v1.Queues/", $method);
                let answer = link.unary(path, self.encode_to_vec(), patience).await?;
                let answer: $response = decode(answer)?;
                answered(answer.sequence, false, answer)
            }
        }
    };
}

named!(PushRequest, PushResponse, "Push", time_to_upload);
named!(AckRequest, AckResponse, "Ack");
// No item is lost if an answer is: its lease ends by itself, and the item is handed out again.
nameless!(ReceiveRequest, ReceiveResponse, "Receive", |_| true, wait_of);
// Twice is as good as once.
nameless!(RenewRequest, RenewResponse, "Renew", |_| true);
nameless!(SetQueueRequest, SetQueueResponse, "SetQueue", |_| true);
// What was released has another lease when it is handed out again, so the second try finds nothing to release.
nameless!(ReleaseRequest, ReleaseResponse, "Release", |_| true);
// Between two tries somebody may make a queue of the same name.
nameless!(DeleteQueueRequest, DeleteQueueResponse, "DeleteQueue", |_| false);
nameless!(ListQueuesRequest, ListQueuesResponse, "ListQueues", |_| true);
nameless!(ListItemsRequest, ListItemsResponse, "ListItems", |_| true);
// The second try would do it to other items, or count none.
nameless!(RemoveItemsRequest, RemoveItemsResponse, "RemoveItems", |_| false);
nameless!(RetryItemsRequest, RetryItemsResponse, "RetryItems", |_| false);

/// A long push takes seconds on a slow link, and until all replicas are upgraded. A second try would only add to that load.
fn time_to_upload(request: &PushRequest) -> Duration {
    const PER_MIB: Duration = Duration::from_secs(10);
    match request.encoded_len() >> 10 {
        ..64 => Duration::ZERO,
        kib => PER_MIB.mul_f64(kib.min(1_024) as f64 / 1_024.0),
    }
}

fn wait_of(request: &ReceiveRequest) -> Duration {
    let wait = request.wait.and_then(|wait| Duration::try_from(wait).ok());
    wait.unwrap_or_default()
}

fn answered<T>(sequence: u64, duplicate: bool, answer: T) -> Result<Answered<T>, Failure> {
    if sequence == 0 {
        return Err(Failure::bad_answer("the answer has no sequence"));
    }
    Ok(Answered { answer, sequence, duplicate })
}
