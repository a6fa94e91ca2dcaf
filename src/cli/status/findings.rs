//! Prints what a replica finds wrong with queues. `server/monitor/diagnosis/queues` has the rules and the words.

use std::cmp::Reverse;

use serde_json::{Value, json};

use crate::client::Client;
use crate::model::types::Level;
use crate::net::proto::{ListQueueStatusesRequest, QueueFinding, StatusResponse};
use crate::server::monitor::diagnosis::words::in_sentence;

/// How many queues are looked at.
const MOST: u32 = 10_000;
/// How many of them one call takes. A busy replica must finish each call within the timeout.
const PAGE: u32 = 250;

#[derive(Default)]
pub(super) struct Findings {
    /// The gravest first.
    all: Vec<QueueFinding>,
    /// How many of the cluster's queues lie beyond those that were looked at.
    unsearched: u64,
    /// Why the replica has not told all.
    error: Option<String>,
}

/// Whether a replica runs this release. An older one would look as if it had found nothing.
pub(super) fn has_findings(replica: &StatusResponse) -> bool {
    let level = replica.upgrade.as_ref().and_then(|it| Level::of_release(&it.target_version));
    level >= Some(Level::HIGHEST)
}

impl Findings {
    /// `replica` is the status of the replica that `client` calls.
    pub(super) async fn ask(client: &Client, replica: &StatusResponse) -> Self {
        let why = "no replica of this release serves yet, but 'ftqueue queues' lists them";
        let error = (!has_findings(replica)).then(|| why.to_owned());
        let (mut found, mut seen) = (Self { error, ..Self::default() }, 0);
        let mut request = ListQueueStatusesRequest { page_size: PAGE, ..Default::default() };
        while found.error.is_none() && seen < MOST && (seen == 0 || !request.after.is_empty()) {
            match client.read(request.clone()).await {
                Ok(page) => {
                    found.all.extend(page.findings);
                    (request.after, seen) = (page.next_after, seen + PAGE);
                }
                Err(error) => found.error = Some(error.to_string()),
            }
        }
        if !request.after.is_empty() || found.error.is_some() {
            let mut resources = replica.usage.iter().flat_map(|it| &it.resources);
            let queues = resources.find(|it| it.name == "queues").map_or(0, |it| it.used);
            found.unsearched = queues.saturating_sub(seen.into());
        }
        found.all.sort_by_key(|it| Reverse(it.rank));
        found
    }

    /// One for each kind and severity. It has the gravest finding, and names the others.
    pub(super) fn paragraphs(&self) -> Vec<String> {
        let mut groups = Vec::<Vec<&QueueFinding>>::new();
        for finding in &self.all {
            let is_like =
                |it: &QueueFinding| (&it.kind, &it.severity) == (&finding.kind, &finding.severity);
            match groups.iter_mut().find(|group| is_like(group[0])) {
                Some(group) => group.push(finding),
                None => groups.push(vec![finding]),
            }
        }
        let rest = (self.unsearched > 0 && self.error.is_none()).then(|| {
            format!("Only the first {MOST} queues were checked. 'ftqueue queues PREFIX' shows the notes of others.")
        });
        let error =
            self.error.as_ref().map(|error| format!("Not all queues were checked: {error}."));
        let paragraph = |group: &Vec<&QueueFinding>| {
            format!("{}. {}{}", group[0].headline, group[0].advice, also(&group[1..]))
        };
        groups.iter().map(paragraph).chain(rest).chain(error).collect()
    }

    /// Its keys in the object of `--json`.
    pub(super) fn fields(&self) -> [(&'static str, Value); 9] {
        let mut by_name = Vec::from_iter(&self.all);
        by_name.sort_by_key(|it| (&it.queue, &it.schedule));
        let names = |is_meant: fn(&QueueFinding) -> bool| {
            Value::from_iter(by_name.iter().filter(|it| is_meant(it)).map(|it| &*it.queue))
        };
        let stalls = by_name.iter().filter_map(|it| {
            Some(json!({ "queue": it.queue, "cause": it.kind.strip_prefix("stall_")?, "item_id": it.item_id }))
        });
        let schedules = by_name.iter().filter_map(|it| {
            let cause = it.kind.strip_prefix("schedule_")?;
            Some(json!({ "queue": it.queue, "name": it.schedule, "cause": cause, "item_id": item_id(it) }))
        });
        [
            ("queue_findings", self.all.iter().map(object).collect()),
            ("stalls", stalls.collect()),
            ("full_queues", names(|it| it.kind == "at_limit")),
            (
                "paused_queues",
                names(|it| it.kind.starts_with("paused") && it.severity == "warning"),
            ),
            ("failing_queues", names(|it| it.kind == "failing")),
            ("queues_with_dead_jobs", names(|it| it.kind == "dead")),
            ("queues_without_workers", names(|it| it.kind == "no_worker_for_long")),
            ("blocked_schedules", schedules.collect()),
            ("unsearched_queues", self.unsearched.into()),
        ]
    }
}

fn item_id(finding: &QueueFinding) -> Option<u64> {
    Some(finding.item_id).filter(|id| *id > 0)
}

fn object(finding: &QueueFinding) -> Value {
    let QueueFinding { severity, kind, queue, headline, advice, .. } = finding;
    json!({ "severity": severity, "kind": kind, "queue": queue, "headline": headline, "advice": advice, "item_id": item_id(finding) })
}

/// A sentence that begins with a space, unless there are no others.
fn also(others: &[&QueueFinding]) -> String {
    let (name, count) = (|it: &QueueFinding| in_sentence(&it.queue), others.len());
    let those = match others {
        [] => return String::new(),
        [one, ..] if !one.schedule.is_empty() => {
            format!(
                "{count} other schedule{}: see 'ftqueue schedule list'",
                if count == 1 { "" } else { "s" }
            )
        }
        [one] => name(one),
        [one, other] => format!("{} and {}", name(one), name(other)),
        [one, ..] => format!("{} and {} other queues", name(one), count - 1),
    };
    format!(" The same holds for {those}.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ClientOptions;
    use crate::net::proto::Upgrade;

    #[tokio::test]
    async fn an_older_replica_does_not_pass_for_one_without_findings() {
        let upgrade = Upgrade { target_version: "0.6.0".into(), ..Upgrade::default() };
        let replica = StatusResponse { upgrade: Some(upgrade), ..StatusResponse::default() };
        let client = Client::new(["127.0.0.1:1".parse().unwrap()], ClientOptions::default());
        let [paragraph] = &Findings::ask(&client, &replica).await.paragraphs()[..] else {
            panic!()
        };
        assert!(paragraph.contains("no replica of this release serves"), "{paragraph}");
    }
}
