//! Which kind of pause holds a queue, and which command ends it.

use std::collections::HashMap;

use super::queues::{PAGES, first_of, holds_jobs_back};
use crate::cli::output::paste::quoted_visibly;
use crate::client::Client;
use crate::net::proto::QueueStatus;

/// The pause of `restore --paused` is stored as an override, so nothing tells the two apart.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Ordinary,
    Override,
    Both,
}

/// By queue. One that the cluster has not described in time passes for ordinary: `resume` then names an override.
#[derive(Default)]
pub(super) struct Pauses(HashMap<String, Kind>);

impl Pauses {
    /// These calls are written to the log, so it makes none unless a pause holds jobs back.
    pub(super) async fn ask(client: &Client, queues: &[QueueStatus]) -> Self {
        let (mut kinds, mut next) = (HashMap::new(), None::<String>);
        for _ in 0..if queues.iter().any(holds_jobs_back) { PAGES } else { 0 } {
            let Ok(page) = client.describe_queues("", 1_000, next.as_deref()).await else { break };
            for queue in page.answer.entries.iter().filter(|it| it.paused) {
                let kind = match queue
                    .overrides()
                    .filter(|it| it.settings.iter().any(|it| it == "paused"))
                {
                    None => Kind::Ordinary,
                    Some(beneath) if beneath.paused => Kind::Both,
                    Some(_) => Kind::Override,
                };
                kinds.insert(queue.name.clone(), kind);
            }
            next = page.answer.next;
            if next.is_none() {
                break;
            }
        }
        Self(kinds)
    }

    /// A sentence for each kind among these queues. Each begins with a space.
    pub(super) fn cures(&self, queues: &[&str]) -> String {
        let cure = |kind: Kind| {
            let mut held = queues
                .iter()
                .copied()
                .filter(|it| *self.0.get(*it).unwrap_or(&Kind::Ordinary) == kind);
            let first = held.next()?;
            let others = Vec::from_iter(held);
            let (all, name) = (first_of(first, &others), quoted_visibly(first));
            let rest = if others.is_empty() { "" } else { " Do the same for the others." };
            Some(
                match kind {
                    Kind::Ordinary => {
                        format!(" For {all}, run `ftqueue resume {name}`.")
                    }
                    Kind::Override => format!(
                        " An override, from `restore --paused` or `pause --override`, holds {all}: run `ftqueue resume {name} --restored`."
                    ),
                    Kind::Both => format!(
                        " Both an override and an ordinary pause hold {all}: run `ftqueue resume {name} --restored`, and then `ftqueue resume {name}`."
                    ),
                } + rest,
            )
        };
        [Kind::Ordinary, Kind::Override, Kind::Both].into_iter().filter_map(cure).collect()
    }
}
