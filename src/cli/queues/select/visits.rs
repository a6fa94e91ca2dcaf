//! Goes through the jobs that a filter finds, page by page.

use crate::client::{CallError, Client, Filter, Job};

/// Shows `note` each job of a queue that matches the filter.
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
