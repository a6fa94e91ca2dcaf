//! The calls of `Monitor` that the commands make. They are not ordered, so their sequence is 0.

use std::time::Duration;

use prost::Message as _;

use super::link::{Link, decode};
use super::{Answered, Ask, CallError, Client, Failure};
use crate::model::operation::RequestName;
use crate::net::proto::{
    ListEventsRequest, ListEventsResponse, ListQueueStatusesRequest, ListQueueStatusesResponse,
    ListWorkersRequest, ListWorkersResponse,
};

macro_rules! read {
    ($request:ident, $response:ident, $method:literal) => {
        impl Ask for $request {
            type Answer = $response;

            fn is_named(&self) -> bool {
                false
            }

            async fn send(
                &self,
                link: Link,
                _: Option<&RequestName>,
                timeout: Duration,
            ) -> Result<Answered<$response>, Failure> {
                let path = concat!("/ftqueue.v1.Monitor/", $method);
                let answer = decode(link.unary(path, self.encode_to_vec(), timeout).await?)?;
                Ok(Answered { answer, sequence: 0, duplicate: false })
            }
        }
    };
}

read!(ListQueueStatusesRequest, ListQueueStatusesResponse, "ListQueueStatuses");
read!(ListEventsRequest, ListEventsResponse, "ListEvents");
read!(ListWorkersRequest, ListWorkersResponse, "ListWorkers");

impl Client {
    /// What the first replica that answers says.
    pub(crate) async fn read<A: Ask>(&self, request: A) -> Result<A::Answer, CallError> {
        Ok(self.call(request).await.typed(Some)?.answer)
    }
}
