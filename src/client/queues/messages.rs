//! The calls of `Queues` as single tries: which have request names, and which can be retried without one.

use std::time::Duration;

use prost::Message;

use super::older::{New, has_options, needing, push_by_commit, require, since_0_4};
use crate::client::ask::on_the_wire;
use crate::client::link::{Link, decode};
use crate::client::{Answered, Ask, Failure};
use crate::model::operation::RequestName;
use crate::net::proto::change_items_request::Action;
use crate::net::proto::{
    AckRequest, AckResponse, ChangeItemsRequest, ChangeItemsResponse, CheckLeasesRequest,
    CheckLeasesResponse, CommitRequest, CommitResponse, DeleteQueueRequest, DeleteQueueResponse,
    DeleteScheduleRequest, DeleteScheduleResponse, FindItemsRequest, FindItemsResponse,
    FreeKeyRequest, FreeKeyResponse, GetItemRequest, GetItemResponse, GetKeyRequest,
    GetKeyResponse, GetQueueRequest, GetQueueResponse, ListItemsRequest, ListItemsResponse,
    ListQueuesRequest, ListQueuesResponse, ListSchedulesRequest, ListSchedulesResponse,
    ListSubscriptionsRequest, ListSubscriptionsResponse, MoveItemsRequest, MoveItemsResponse,
    PublishRequest, PublishResponse, PushRequest, PushResponse, ReceiveRequest, ReceiveResponse,
    ReleaseRequest, ReleaseResponse, RemoveItemsRequest, RemoveItemsResponse, RenewRequest,
    RenewResponse, RetryItemsRequest, RetryItemsResponse, SetQueueRequest, SetQueueResponse,
    SetScheduleRequest, SetScheduleResponse, SubscribeRequest, SubscribeResponse,
    UnsubscribeRequest, UnsubscribeResponse,
};

/// One try of a method.
macro_rules! call {
    ($link:expr, $method:literal, $request:expr, $timeout:expr) => {{
        let path = concat!("/ftqueue.v1.Queues/", $method);
        let answer = $link.unary(path, $request.encode_to_vec(), $timeout).await;
        decode(answer.map_err(|failure| {
            needing(failure, concat!("the call ", $method), release_of($method))
        })?)?
    }};
}

/// A call that has a name: however often it is sent, it is executed once.
macro_rules! named {
    ($request:ident, $response:ident, $method:literal $(, new: $new:ident)?) => {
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
                $(let timeout = match $new(self) {
                    Some(new) => require(&link, new, timeout).await?,
                    None => timeout,
                };)?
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
    ($request:ident, $response:ident, $method:literal, repeatable: $is_repeatable:expr
        $(, wait: $wait:ident)? $(, new: $new:ident)?) => {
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

named!(CommitRequest, CommitResponse, "Commit", new: publishes_or_replaces);
named!(PublishRequest, PublishResponse, "Publish");
named!(AckRequest, AckResponse, "Ack");
// A lost answer loses no item: the lease ends by itself, and the item is handed out again.
nameless!(ReceiveRequest, ReceiveResponse, "Receive", repeatable: |_| true, wait: wait_of, new: runs);
// Renewing is idempotent.
nameless!(RenewRequest, RenewResponse, "Renew", repeatable: |_| true);
nameless!(SetScheduleRequest, SetScheduleResponse, "SetSchedule", repeatable: |_| true, new: fires_replacing);
nameless!(DeleteScheduleRequest, DeleteScheduleResponse, "DeleteSchedule", repeatable: |_| true);
nameless!(SubscribeRequest, SubscribeResponse, "Subscribe", repeatable: |_| true);
nameless!(UnsubscribeRequest, UnsubscribeResponse, "Unsubscribe", repeatable: |_| true);
// A second try would find the queue that the first one has made.
nameless!(SetQueueRequest, SetQueueResponse, "SetQueue", repeatable: |it| !it.must_be_new, new: policy);
// An item that has moved is no longer there for a second try.
nameless!(MoveItemsRequest, MoveItemsResponse, "MoveItems", repeatable: |_| true);
// A released item has another lease when it is handed out again, so the second try finds nothing to release.
nameless!(ReleaseRequest, ReleaseResponse, "Release", repeatable: |_| true);
// Between two tries somebody may make a queue of the same name.
nameless!(DeleteQueueRequest, DeleteQueueResponse, "DeleteQueue", repeatable: |_| false);
nameless!(GetQueueRequest, GetQueueResponse, "GetQueue", repeatable: |_| true);
nameless!(ListQueuesRequest, ListQueuesResponse, "ListQueues", repeatable: |_| true);
nameless!(ListItemsRequest, ListItemsResponse, "ListItems", repeatable: |_| true);
nameless!(GetItemRequest, GetItemResponse, "GetItem", repeatable: |_| true);
nameless!(ListSchedulesRequest, ListSchedulesResponse, "ListSchedules", repeatable: |_| true);
nameless!(ListSubscriptionsRequest, ListSubscriptionsResponse, "ListSubscriptions", repeatable: |_| true);
// A second try would affect other items, or count none.
nameless!(RemoveItemsRequest, RemoveItemsResponse, "RemoveItems", repeatable: |_| false, new: key);
nameless!(RetryItemsRequest, RetryItemsResponse, "RetryItems", repeatable: |_| false);
nameless!(FindItemsRequest, FindItemsResponse, "FindItems", repeatable: |_| true);
nameless!(ChangeItemsRequest, ChangeItemsResponse, "ChangeItems", repeatable: changes_once);
nameless!(GetKeyRequest, GetKeyResponse, "GetKey", repeatable: |_| true);
// Between two tries, another item with this key may be acked.
nameless!(FreeKeyRequest, FreeKeyResponse, "FreeKey", repeatable: |_| false);

/// It is not ordered, so it has no sequence.
impl Ask for CheckLeasesRequest {
    type Answer = CheckLeasesResponse;

    fn is_named(&self) -> bool {
        false
    }

    async fn send(
        &self,
        link: Link,
        _: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<CheckLeasesResponse>, Failure> {
        Ok(Answered {
            answer: call!(link, "CheckLeases", self, timeout),
            sequence: 0,
            duplicate: false,
        })
    }
}

/// The release that brought a method, if 0.2.0 lacks it.
fn release_of(method: &str) -> &'static str {
    match method {
        "FindItems" | "ChangeItems" | "GetKey" | "FreeKey" | "CheckLeases" | "Publish"
        | "Subscribe" | "Unsubscribe" | "ListSubscriptions" | "GetQueue" | "MoveItems" => "0.4.0",
        _ => "0.3.0",
    }
}

/// A second try of a retry could find an item that has run and died again, unless the request excludes that.
fn changes_once(request: &ChangeItemsRequest) -> bool {
    request.before_lease > 0 || matches!(request.action(), Action::Cancel | Action::Remove)
}

const REPLACE: New = New::Since0_4("the option replace");

fn publishes_or_replaces(request: &CommitRequest) -> Option<New> {
    if request.pushes.iter().any(|batch| !batch.topic.is_empty()) {
        return Some(New::Since0_4("topics"));
    }
    request.pushes.iter().flat_map(|batch| &batch.items).any(|item| item.replace).then_some(REPLACE)
}

fn fires_replacing(request: &SetScheduleRequest) -> Option<New> {
    request.schedule.as_ref()?.item.as_ref()?.replace.then_some(REPLACE)
}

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
    if let Some(what) = since_0_4(request) {
        return Some(New::Since0_4(what));
    }
    Some(match request.policy.as_ref()? {
        policy if policy.rate.is_some() => New::Rate,
        _ => New::Since0_3("a queue's policy"),
    })
}

fn runs(request: &ReceiveRequest) -> Option<New> {
    (request.runs || request.keep_first_time).then_some(New::Since0_4("runs and keep_first_time"))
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
