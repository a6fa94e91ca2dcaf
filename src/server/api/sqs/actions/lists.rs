//! Lists of queues. They have only the queues on which the caller has a right.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::Outcome;
use crate::model::operation::work::limits::MAX_NAME;
use crate::net::proto::{self, ListQueuesRequest};
use crate::server::api::sqs::fault::Fault;
use crate::server::api::sqs::requests::{List, within};
use crate::server::api::sqs::visit::Visit;
use crate::server::api::sqs::wire::{Node, Record};
use crate::server::callers::Right;

const LONGEST_PAGE: u32 = 1_000;

pub(super) async fn queues(visit: &Visit<'_>, given: List) -> Outcome {
    let (urls, token) = page(visit, given, None).await?;
    Ok(Some(Record::default().list(["QueueUrls", "QueueUrl"], urls).maybe("NextToken", token)))
}

pub(super) async fn sources(visit: &Visit<'_>, given: List) -> Outcome {
    let queue = visit.latest(visit.queue_name(Right::Any)?).await?;
    let (urls, token) = page(visit, given, Some(&queue.name)).await?;
    // The SDKs require this list, even if it is empty.
    let urls = Node::List("QueueUrl", urls.into_iter().map(Node::from).collect());
    Ok(Some(Record::default().with("queueUrls", urls).maybe("NextToken", token)))
}

/// Whether a queue has this one as its dead-letter queue.
pub(super) async fn has_source(visit: &Visit<'_>, name: &str) -> Result<bool, Fault> {
    Ok(!names(visit, ListQueuesRequest::default(), 1, Some(name)).await?.is_empty())
}

/// A page of URLs, and the token for the next one. Only a caller that gives `MaxResults` gets a token.
async fn page(
    visit: &Visit<'_>,
    List { queue_name_prefix: prefix, max_results, next_token }: List,
    dead_queue: Option<&str>,
) -> Result<(Vec<String>, Option<String>), Fault> {
    let asked = within("MaxResults", max_results, 1..=LONGEST_PAGE)?;
    let after = URL_SAFE_NO_PAD.decode(&next_token).ok().and_then(|it| String::from_utf8(it).ok());
    let page_token = after.filter(|after| after.len() <= MAX_NAME);
    let page_token =
        page_token.ok_or_else(|| Fault::invalid("NextToken", next_token, "No answer had it"))?;
    if prefix.len() > MAX_NAME {
        return Ok((Vec::new(), None));
    }
    let most = asked.unwrap_or(LONGEST_PAGE) as usize;
    let request = ListQueuesRequest { prefix, page_token, page_size: 0 };
    // One more tells whether a page follows.
    let mut names = names(visit, request, most + usize::from(asked.is_some()), dead_queue).await?;
    let token = (names.len() > most).then(|| URL_SAFE_NO_PAD.encode(&names[most - 1]));
    names.truncate(most);
    let addresses = visit.addresses();
    Ok((names.iter().map(|name| addresses.url(name)).collect(), token))
}

/// Up to `most` names. With `dead_queue`, only those of the queues whose dead letters go there.
async fn names(
    visit: &Visit<'_>,
    mut request: ListQueuesRequest,
    most: usize,
    dead_queue: Option<&str>,
) -> Result<Vec<String>, Fault> {
    let is_wanted = |queue: &proto::Queue| {
        dead_queue.is_none()
            || queue.policy.as_ref().and_then(|it| it.dead_queue.as_deref()) == dead_queue
    };
    request.page_size = if dead_queue.is_some() { LONGEST_PAGE as i32 } else { most as i32 };
    let mut names = Vec::new();
    loop {
        let page = visit.call(&request).await?;
        let wanted = page.queues.into_iter().filter(is_wanted).map(|queue| queue.name);
        names.extend(wanted.take(most - names.len()));
        if names.len() == most || page.next_page_token.is_empty() {
            return Ok(names);
        }
        request.page_token = page.next_page_token;
    }
}
