//! The queues whose jobs workers give back. The replicas' own statuses say nothing of single queues.

use serde_json::{Value, json};

use super::TIMEOUT;
use crate::cli::output::paste::quoted_visibly;
use crate::client::{Client, ClientOptions, Credentials, Endpoint};
use crate::model::text::shown_apart;
use crate::net::proto::{ListQueueStatusesRequest, Stall};

/// How many pages of queues are looked at, of 1,000 each.
const PAGES: usize = 10;

/// By the queues' names. What this replica does not tell in time is left out.
pub(super) async fn ask(endpoint: Endpoint, credentials: Credentials) -> Vec<(String, Stall)> {
    let options = ClientOptions::default().timeout(TIMEOUT).credentials(credentials);
    let (client, mut stalls) = (Client::new(vec![endpoint], options), Vec::new());
    let mut request = ListQueueStatusesRequest { page_size: 1_000, ..Default::default() };
    for _ in 0..PAGES {
        let Ok(page) = client.read(request.clone()).await else { break };
        stalls.extend(page.queues.into_iter().filter_map(|it| Some((it.name, it.stall?))));
        request.after = page.next_after;
        if request.after.is_empty() {
            break;
        }
    }
    stalls
}

/// One for each cause.
pub(super) fn paragraphs(stalls: &[(String, Stall)]) -> Vec<String> {
    let mut sorted = Vec::from_iter(stalls);
    sorted.sort_by_key(|(_, stall)| &stall.cause);
    let paragraph = |same: &[&(String, Stall)]| {
        let (queue, Stall { waits_for, advice, item_id, .. }) = same[0];
        let others = match same.len() - 1 {
            0 => String::new(),
            1 => " and 1 other queue".to_owned(),
            count => format!(" and {count} other queues"),
        };
        let (name, word) = (shown_apart(queue), quoted_visibly(queue));
        format!(
            "Jobs of {name}{others} wait for {waits_for}. {advice} See `ftqueue peek {word} --id {item_id}`."
        )
    };
    sorted.chunk_by(|one, next| one.1.cause == next.1.cause).map(paragraph).collect()
}

pub(super) fn object((queue, stall): &(String, Stall)) -> Value {
    json!({ "queue": queue, "cause": stall.cause, "item_id": stall.item_id })
}
