//! The calls of `Queues` as single tries: which have request names, and which can be retried without one.

use std::time::Duration;

use prost::Message;

use super::older::{New, explained, has_options, push_by_commit, require};
use crate::client::ask::on_the_wire;
use crate::client::link::{Link, decode};
use crate::client::{Answered, Ask, Failure};
use crate::operation::RequestName;
use crate::proto::{
    AckRequest, AckResponse, CommitRequest, CommitResponse, DeleteQueueRequest,
    DeleteQueueResponse, DeleteScheduleRequest, DeleteScheduleResponse, GetItemRequest,
    GetItemResponse, ListItemsRequest, ListItemsResponse, ListQueuesRequest, ListQueuesResponse,
    ListSchedulesRequest, ListSchedulesResponse, PushRequest, PushResponse, ReceiveRequest,
    ReceiveResponse, ReleaseRequest, ReleaseResponse, RemoveItemsRequest, RemoveItemsResponse,
    RenewRequest, RenewResponse, RetryItemsRequest, RetryItemsResponse, SetQueueRequest,
    SetQueueResponse, SetScheduleRequest, SetScheduleResponse,
};

/// One try of a method.
macro_rules! call {
    ($link:expr, $method:literal, $request:expr, $timeout:expr) => {{
        let path = concat!("/ftqueue.v1.Queues/", $method);
        let answer = $link.unary(path, $request.encode_to_vec(), $timeout).await;
        decode(answer.map_err(|failure| explained(failure, concat!("the call ", $method)))?)?
    }};
}

/// A call that has a name: however often it is sent, it is executed once.
macro_rules! named {
    ($request:ident, $response:ident, $method:literal) => {
        impl Ask for $request {
            type Answer = $response;

            fn is_named(&self) -> bool {
                true
            }

            fn wait(&self) -> Duration {
                time_to_upload(self)
            }

            async fn send(
                &self,
                link: Link,
                name: Option<&RequestName>,
                timeout: Duration,
            ) -> Result<Answered<$response>, Failure> {
                let request = Self { request: name.map(on_the_wire), ..self.clone() };
                let answer: $response = call!(link, $method, request, timeout);
                answered(answer.sequence, answer.duplicate, answer)
            }
        }
    };
}

/// A call without a name. Each says whether it can be retried after it may have been executed. `new` names what a request
/// has that an older replica would ignore.
macro_rules! nameless {
    ($request:ident, $response:ident, $method:literal, repeatable: $is_repeatable:literal
        $(, wait: $wait:ident)? $(, new: $new:ident)?) => {
        impl Ask for $request {
            type Answer = $response;

            fn is_named(&self) -> bool {
                false
            }

            fn is_repeatable(&self) -> bool {
                $is_repeatable
            }

            $(fn wait(&self) -> Duration {
                $wait(self)
            })?

            async fn send(
                &self,
                link: Link,
                _: Option<&RequestName>,
                timeout: Duration,
            ) -> Result<Answered<$response>, Failure> {
                $(let timeout = match $new(self) {
                    Some(new) => require(&link, new, timeout).await?,
                    None => timeout,
                };)?
                let answer: $response = call!(link, $method, self, timeout);
                answered(answer.sequence, false, answer)
            }
        }
    };
}

impl Ask for PushRequest {
    type Answer = PushResponse;

    fn is_named(&self) -> bool {
        true
    }

    fn wait(&self) -> Duration {
        time_to_upload(self)
    }

    async fn send(
        &self,
        link: Link,
        name: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<PushResponse>, Failure> {
        if self.items.iter().any(has_options) {
            return push_by_commit(self, link, name, timeout).await;
        }
        let request = Self { request: name.map(on_the_wire), ..self.clone() };
        let answer: PushResponse = call!(link, "Push", request, timeout);
        answered(answer.sequence, answer.duplicate, answer)
    }
}

named!(CommitRequest, CommitResponse, "Commit");
named!(AckRequest, AckResponse, "Ack");
// A lost answer loses no item: the lease ends by itself, and the item is handed out again.
nameless!(ReceiveRequest, ReceiveResponse, "Receive", repeatable: true, wait: wait_of);
// Renewing is idempotent.
nameless!(RenewRequest, RenewResponse, "Renew", repeatable: true);
nameless!(SetQueueRequest, SetQueueResponse, "SetQueue", repeatable: true, new: policy);
nameless!(SetScheduleRequest, SetScheduleResponse, "SetSchedule", repeatable: true);
nameless!(DeleteScheduleRequest, DeleteScheduleResponse, "DeleteSchedule", repeatable: true);
// A released item has another lease when it is handed out again, so the second try finds nothing to release.
nameless!(ReleaseRequest, ReleaseResponse, "Release", repeatable: true);
// Between two tries somebody may make a queue of the same name.
nameless!(DeleteQueueRequest, DeleteQueueResponse, "DeleteQueue", repeatable: false);
nameless!(ListQueuesRequest, ListQueuesResponse, "ListQueues", repeatable: true);
nameless!(ListItemsRequest, ListItemsResponse, "ListItems", repeatable: true);
nameless!(GetItemRequest, GetItemResponse, "GetItem", repeatable: true);
nameless!(ListSchedulesRequest, ListSchedulesResponse, "ListSchedules", repeatable: true);
// A second try would affect other items, or count none.
nameless!(RemoveItemsRequest, RemoveItemsResponse, "RemoveItems", repeatable: false, new: key);
nameless!(RetryItemsRequest, RetryItemsResponse, "RetryItems", repeatable: false);

/// A long push takes seconds on a slow link, and until all replicas are upgraded. A second try would only add to that load.
fn time_to_upload(request: &impl Message) -> Duration {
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

fn policy(request: &SetQueueRequest) -> Option<New> {
    let has_rate = request.policy.as_ref()?.rate.is_some();
    Some(if has_rate { New::Rate } else { New::Since0_3("a queue's policy") })
}

fn key(request: &RemoveItemsRequest) -> Option<New> {
    (!request.key.is_empty()).then_some(New::Since0_3("keys"))
}

fn answered<T>(sequence: u64, duplicate: bool, answer: T) -> Result<Answered<T>, Failure> {
    if sequence == 0 {
        return Err(Failure::bad_answer("the answer has no sequence"));
    }
    Ok(Answered { answer, sequence, duplicate })
}
