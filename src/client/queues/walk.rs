//! Where the children of flows lie.

use crate::client::{CallError, Client};

impl Client {
    /// The queues that hold children of any job, as far as the caller has a permission on them.
    pub(crate) async fn queues_with_children(&self) -> Result<Vec<String>, CallError> {
        let (mut names, mut next) = (Vec::new(), None);
        loop {
            let page = self.describe_queues("", 1_000, next.as_deref()).await?.answer;
            names.extend(
                page.entries.iter().filter(|it| it.children() > 0).map(|it| it.name.clone()),
            );
            next = page.next;
            if next.is_none() {
                return Ok(names);
            }
        }
    }
}
