//! Pieces of sentences.

use bytesize::ByteSize;

use crate::model::text::{grouped, shown_apart};
use crate::model::types::{ReplicaId, in_words};
use crate::net::proto::{Holding, Resource};

/// Such as "replicas 1 and 2".
pub(super) fn named(ids: &[u32]) -> String {
    let id = |id: &u32| ReplicaId(u8::try_from(*id).unwrap_or(u8::MAX));
    in_words(&Vec::from_iter(ids.iter().map(id)))
}

/// A text with a capital.
pub(super) fn sentence(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().map_or_else(String::new, |first| first.to_uppercase().chain(rest).collect())
}

/// A duration in its largest unit.
pub(crate) fn time(milliseconds: u64) -> String {
    let seconds = milliseconds / 1_000;
    match seconds {
        0..10 => format!("{seconds}.{} s", milliseconds % 1_000 / 100),
        10..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// The same in whole seconds, for what is not measured that exactly.
pub(super) fn span(milliseconds: u64) -> String {
    if milliseconds < 10_000 { format!("{} s", milliseconds / 1_000) } else { time(milliseconds) }
}

/// Such as "1 job" or "2,000 jobs".
pub(super) fn jobs(count: u64) -> String {
    format!("{} job{}", grouped(count), if count == 1 { "" } else { "s" })
}

/// Whether the resource of this name is counted in bytes.
pub(super) fn is_in_bytes(resource: &str) -> bool {
    ["memory", "disk"].contains(&resource)
}

/// So much of the resource of this name.
pub(crate) fn amount(resource: &str, amount: u64) -> String {
    if is_in_bytes(resource) { ByteSize(amount).to_string() } else { amount.to_string() }
}

/// A prefix or a caller, at the beginning of a sentence.
pub(super) fn holder_name(resource: &Resource, holding: &Holding) -> String {
    let kind = if resource.of_callers { "caller" } else { "prefix" };
    match &*holding.holder {
        _ if holding.hidden => format!("Another {kind}"),
        "" => "The empty prefix".to_owned(),
        name if looks_like_command(name) => format!("One {kind} (see 'ftqueue usage')"),
        name => format!("{} {}", sentence(kind), shown_apart(name)),
    }
}

/// Advice has commands that people paste. A name must not pass for one.
pub(super) fn looks_like_command(name: &str) -> bool {
    name.contains('\'') || name.contains("--")
}

/// A name in a finding about a queue. Any caller with `push` can choose it, so it must not pass for advice.
pub(crate) fn in_sentence(name: &str) -> String {
    match name.split("ftqueue").skip(1).any(|rest| rest.starts_with(char::is_whitespace)) {
        true => "(a name like a command)".to_owned(),
        false => shown_apart(name),
    }
}

/// A name in a command that people paste. One that a shell or the command could misread is left for them to fill in.
pub(super) fn argument(name: &str) -> &str {
    let is_plain = name.starts_with(|first: char| first.is_alphanumeric() || ":_".contains(first))
        && name.chars().all(|char| char.is_alphanumeric() || "._-:/@".contains(char))
        && shown_apart(name) == name;
    if is_plain { name } else { "NAME" }
}
