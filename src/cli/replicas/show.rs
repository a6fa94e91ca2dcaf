//! A list of replicas, for people.

use crate::cli::status::table;
use crate::model::text::shown;
use crate::net::proto::{Configuration, Place};

/// How far a configuration is, in one line.
pub(super) fn progress(configuration: &Configuration) -> String {
    let number = configuration.number;
    if configuration.in_force {
        return format!("configuration {number} is in force");
    }
    let each: Vec<_> = awaited(configuration)
        .map(|place| format!("replica {} {}", place.replica, state(place)))
        .collect();
    match each.is_empty() {
        true => format!("configuration {number} is wanted: the replicas are changing over"),
        false => format!("configuration {number} is wanted: {}", each.join(", ")),
    }
}

/// The wanted replicas that are no members yet, or lack bodies.
pub(super) fn awaited(configuration: &Configuration) -> impl Iterator<Item = &Place> {
    configuration.places.iter().filter(|place| place.role != "leaving" && place.state != "member")
}

/// What a replica does, after its name.
fn state(place: &Place) -> String {
    let state = match place.state.as_str() {
        "unheard" => "is not heard",
        "unable" => "cannot take part",
        "recovering" | "catching_up" => "copies",
        "fetching_bodies" => "copies bodies",
        "ready" => "is ready",
        "member" => "takes part",
        other => other,
    };
    place.percent.map_or_else(|| state.to_owned(), |percent| format!("{state} ({percent} %)"))
}

/// A row for each replica.
pub(super) fn table(configuration: &Configuration) -> String {
    let mut table = table::table(&["replica", "address", "endpoint", "role", "state"]);
    for place in &configuration.places {
        let endpoint = if place.endpoint.is_empty() { "?" } else { &place.endpoint };
        let (id, state) = (place.replica.to_string(), state(place));
        let row: [&str; 5] = [&id, &place.address, endpoint, &place.role, &state];
        table.add_row(row.map(shown));
    }
    table.trim_fmt()
}

/// The wanted replicas, as `--cluster` takes them.
pub(super) fn list(configuration: &Configuration) -> String {
    let places = configuration.places.iter().filter(|place| place.role != "leaving");
    let each: Vec<_> = places.map(|place| format!("{}={}", place.replica, place.address)).collect();
    shown(each.join(","))
}
