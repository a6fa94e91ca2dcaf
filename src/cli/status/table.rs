//! The replicas one by one: a row for each, and why one does not serve.

use comfy_table::{Table, presets};

use crate::cli::output::screen::fit;
use crate::net::proto::StatusResponse;
use crate::server::monitor::diagnosis::{Answer, disk_percent, latest, memory_percent, time, told};

/// What an operator needs first, in a width that every terminal has.
pub(super) fn narrow(answers: &[Answer]) -> Table {
    let furthest = told(answers).map(|status| status.sequence).max().unwrap_or(0);
    let mut header = vec!["replica", "address", "serves since", "behind"];
    if told(answers).any(|status| status.usage.is_some()) {
        header.extend(["memory full", "disk full"]);
    }
    let mut table = table(&header);
    fit(&mut table);
    for (place, (endpoint, answer)) in answers.iter().enumerate() {
        let (serves, behind) = match answer {
            Ok(status) => {
                let since = time(status.serving_ms);
                let serves = if status.serving {
                    format!("{since} ago")
                } else {
                    format!("no, for {since}")
                };
                (serves, (furthest - status.sequence).to_string())
            }
            Err(_) => ("no answer".to_owned(), "?".to_owned()),
        };
        let mut row = vec![id(answers, place), endpoint.clone(), serves, behind];
        if let Ok(StatusResponse { usage: Some(usage), .. }) = answer {
            let percents = [memory_percent(usage), disk_percent(usage)];
            row.extend(percents.map(|it| it.map_or_else(|| "?".to_owned(), |it| format!("{it}%"))));
        }
        table.add_row(row);
    }
    table
}

/// All that is told of each replica.
pub(super) fn wide(answers: &[Answer]) -> Table {
    let mut table = table(&[
        "replica",
        "endpoint",
        "serving",
        "status",
        "incarnation",
        "view",
        "members",
        "delivered",
        "committed",
        "durable",
        "sequence",
        "durability",
    ]);
    for (place, (endpoint, answer)) in answers.iter().enumerate() {
        let (id, endpoint) = (id(answers, place), endpoint.clone());
        table.add_row(match answer {
            Ok(status) => vec![
                id,
                endpoint,
                if status.serving { "yes" } else { "no" }.to_owned(),
                format!("{} ({})", status.status, time(status.status_ms)),
                status.incarnation.to_string(),
                status.view.as_ref().map_or_else(|| "-".to_owned(), |view| view.number.clone()),
                members(status),
                status.delivered.to_string(),
                status.committed.to_string(),
                status.durable.to_string(),
                status.sequence.to_string(),
                status.durability.clone(),
            ],
            Err(_) => vec![id, endpoint, "?".to_owned(), "no answer".to_owned()],
        });
    }
    table
}

/// An empty table in the style of `status`.
pub(in crate::cli) fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(header);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table
}

/// The id of a replica. One that did not answer has the id that is left, or that of its place among the endpoints where
/// all others have theirs.
fn id(answers: &[Answer], place: usize) -> String {
    if let Ok(status) = &answers[place].1 {
        return status.replica.to_string();
    }
    let in_order = |(place, (_, answer)): (usize, &Answer)| {
        answer.as_ref().map_or(true, |status| status.replica as usize == place)
    };
    let replicas = told(answers).map(|status| status.peers.len() + 1).max();
    let known = replicas == Some(answers.len()) && answers.iter().enumerate().all(in_order);
    let listed = || {
        let places = &latest(told(answers))?.places;
        places.iter().find(|it| it.endpoint == answers[place].0).map(|it| it.replica.to_string())
    };
    let is_first_list = latest(told(answers)).is_none_or(|list| list.number == 1);
    if known && is_first_list {
        place.to_string()
    } else {
        listed().unwrap_or_else(|| "?".to_owned())
    }
}

fn members(status: &StatusResponse) -> String {
    let members = status.view.iter().flat_map(|view| &view.members);
    let ids: Vec<_> = members.map(|member| member.replica.to_string()).collect();
    if ids.is_empty() { "-".to_owned() } else { ids.join(" ") }
}

/// Why a replica does not serve, and if asked for why others suspect each other.
pub(super) fn remarks(answers: &[Answer], suspicions: bool) -> Vec<String> {
    let mut remarks = Vec::new();
    for (endpoint, answer) in answers {
        match answer {
            Err(why) => remarks.push(format!("{endpoint} does not answer: {why}")),
            Ok(status) if !status.serving => {
                // The others know when it is added again.
                let others =
                    told(answers).filter(|other| other.serving).flat_map(|other| &other.peers);
                let mut kept_out = others
                    .filter(|peer| peer.replica == status.replica && !peer.suspected.is_empty());
                let kept_out = if status.reason == "NO_VIEW" { kept_out.next() } else { None };
                let why = kept_out.map_or(&status.why_not, |peer| &peer.suspected);
                remarks.push(format!("replica {} does not serve: {why}", status.replica));
            }
            Ok(_) => {}
        }
    }
    if suspicions {
        for status in told(answers) {
            for peer in status.peers.iter().filter(|peer| !peer.suspected.is_empty()) {
                let (from, of, why) = (status.replica, peer.replica, &peer.suspected);
                remarks.push(format!("replica {from} suspects replica {of}: {why}"));
            }
        }
    }
    remarks
}
