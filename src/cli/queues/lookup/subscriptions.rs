//! Subscriptions, which also explain jobs without a task.

use tokio::time::timeout;

use crate::cli::queues::common::caller::{Caller, HINT_TIMEOUT};
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::filter::FilterArguments;
use crate::client::{CallError, Client, Subscription};
use crate::model::operation::work::limits::HANDLER;
use crate::model::operation::work::task::NO_TASK;
use crate::net::proto::{ListTasksRequest, ListTasksResponse};

/// The subscriptions of a queue or of all. A cluster has 10,000 at most.
pub(crate) async fn all(
    client: &Client,
    queue: Option<&str>,
    topic: Option<&str>,
) -> Result<Vec<Subscription>, CallError> {
    let (mut subscriptions, mut next) = (Vec::new(), None);
    loop {
        let page = client.list_subscriptions(queue, topic, 1_000, next.as_deref()).await?.answer;
        subscriptions.extend(page.entries);
        next = page.next;
        if next.is_none() {
            return Ok(subscriptions);
        }
    }
}

/// The cluster does not know which task handles an event, so no filter by that task finds it.
pub(crate) async fn hint_at_events(caller: &Caller, queue: &str, filter: &FilterArguments) {
    if caller.json || filter.task().is_none_or(|it| it == NO_TASK || it.ends_with(HANDLER)) {
        return;
    }
    let search = async {
        let request = ListTasksRequest { queue: queue.to_owned(), ..Default::default() };
        topics(caller, Some(queue), &caller.client.read(request).await.unwrap_or_default()).await
    };
    if let [first, others @ ..] = &timeout(HINT_TIMEOUT, search).await.unwrap_or_default()[..] {
        tell(&format!(
            "this leaves out the events of {}{}, which have no task: --task '{NO_TASK}' finds all jobs without one",
            named(&first.pattern),
            if others.is_empty() { "" } else { " and other topics" }
        ));
    }
}

/// The subscriptions that can explain jobs without a task. They only name rows, so a failure is ignored.
pub(crate) async fn topics(
    caller: &Caller,
    queue: Option<&str>,
    list: &ListTasksResponse,
) -> Vec<Subscription> {
    if !(list.serving
        && list.may_list_subscriptions
        && list.tasks.iter().any(|it| it.task.is_empty()))
    {
        return Vec::new();
    }
    all(&caller.client, queue, None).await.unwrap_or_default()
}
