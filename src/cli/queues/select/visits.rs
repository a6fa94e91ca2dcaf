//! Goes through the jobs that a filter finds, page by page.

use crate::client::{CallError, Client, Filter, Job, Selection};

/// Shows `note` each selected job of a queue that matches the filter.
pub(crate) async fn visit(
    client: &Client,
    (queue, selected): (&str, &Selection),
    filter: &Filter,
    mut note: impl FnMut(&Job),
) -> Result<(), CallError> {
    let if_selected = |job: &Job| {
        if selected.ids().binary_search(&job.id).is_ok() {
            note(job);
        }
    };
    visit_all(client, queue, filter, if_selected).await
}

pub(crate) async fn visit_all(
    client: &Client,
    queue: &str,
    filter: &Filter,
    mut note: impl FnMut(&Job),
) -> Result<(), CallError> {
    let mut after = None;
    loop {
        let page = client.find_jobs(queue, filter, 1_000, after.as_deref()).await?.answer;
        page.entries.iter().for_each(&mut note);
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}
