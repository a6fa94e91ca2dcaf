//! A push under a name that its caller chose. Another process can have made the first try.

use std::time::Duration;

use super::{Answered, Ask, Failure, Link, RequestName};
use crate::net::proto::{Batch, CommitRequest, CommitResponse, NewItem, PushRequest, PushResponse};

/// The cluster stores the kind of call with its name, and 0.6.0 sent jobs with options as a commit. So a repeat must be one too.
pub(crate) struct NamedPush(pub(crate) PushRequest);

impl Ask for NamedPush {
    type Answer = PushResponse;

    fn is_named(&self) -> bool {
        true
    }

    async fn send(
        &self,
        link: Link,
        name: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<PushResponse>, Failure> {
        let PushRequest { queue, items, .. } = &self.0;
        if items.iter().all(is_plain) {
            return self.0.send(link, name, timeout).await;
        }
        let batch = Batch { queue: queue.clone(), items: items.clone(), ..Batch::default() };
        let commit = CommitRequest { pushes: vec![batch], ..CommitRequest::default() };
        let committed = commit.send(link, name, timeout).await.map_err(|mut failure| {
            // The caller knows the fields of a push.
            failure.message = failure.message.replace("pushes[0].", "");
            failure
        })?;
        let CommitResponse { ids, sequence, duplicate, .. } = committed.answer;
        Ok(Answered { answer: PushResponse { ids, sequence, duplicate }, sequence, duplicate })
    }
}

fn is_plain(item: &NewItem) -> bool {
    let (body, headers) = (item.body.clone(), item.headers.clone());
    *item == NewItem { body, headers, ..NewItem::default() }
}
