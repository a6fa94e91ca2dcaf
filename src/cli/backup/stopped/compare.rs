//! Whether the directories hold the same state. A rescue follows a bug, so no single directory is trusted.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::choice::parting;
use super::directory::Directory;
use super::report::Report;
use crate::cli::backup::check::NotMade;
use crate::core::jobs::queue::Stored;
use crate::core::panics::Place;
use crate::model::text::shown;
use crate::model::types::Seq;

/// How many differing queues a refusal names.
const NAMED: usize = 5;

/// The hashes of a state.
struct Hashes {
    whole: u64,
    queues: BTreeMap<String, u64>,
}

/// Compares each other directory with the source, at the last place before `cut` that both have. Only one state is in memory
/// at a time.
///
/// # Errors
/// If two differ, or one cannot be executed that far.
pub(super) fn compare(
    (all, greatest): (&[Directory], &Directory),
    source: &Directory,
    cut: Place,
    report: &mut Report,
) -> Result<(), NotMade> {
    let reaches = |one: &Directory, place: Place| {
        one.outline.snapshot_through < place.entry && place <= parting(one, greatest)
    };
    for other in all.iter().filter(|it| it.owner != source.owner) {
        let place = cut.min(parting(other, greatest));
        if place <= Place::first_of(Seq(1)) || !reaches(source, place) || !reaches(other, place) {
            report.compared.push((other.name().to_string(), None));
            continue;
        }
        let of_source = hashes(source, place)?;
        let of_other = hashes(other, place).map_err(|not_made| match not_made {
            NotMade::Here(why) => NotMade::Here(format!(
                "{why}. That does not happen with {}, so first try without {}",
                source.name(),
                other.name()
            )),
            damaged => damaged,
        })?;
        let pair = of_source.and_then(|one| Ok((one, of_other?)));
        report.compared.push((other.name().to_string(), pair.is_ok().then_some(place)));
        match pair {
            Err(why) => report.warnings.push(format!("{} was not compared: {why}", other.name())),
            Ok((one, two)) if one.whole == two.whole => {}
            Ok((one, two)) => {
                let mut why = format!(
                    "{} and {} differ before operation {place}, {}.",
                    source.name(),
                    other.name(),
                    in_what(&one, &two)
                );
                let is_third =
                    |it: &&Directory| ![&source.owner, &other.owner].contains(&&it.owner);
                for third in all.iter().filter(is_third).filter(|it| reaches(it, place)) {
                    let Ok(Ok(its)) = hashes(third, place) else { continue };
                    let like = [(source, &one), (other, &two)]
                        .into_iter()
                        .find(|it| it.1.whole == its.whole);
                    let like =
                        like.map_or_else(|| "neither".to_owned(), |it| it.0.name().to_string());
                    why += &format!(" {} agrees with {like}.", third.name());
                }
                return Err(NotMade::Here(why + " Leave out the directory that you do not trust"));
            }
        }
    }
    Ok(())
}

/// The hashes of a directory's state before `place`, or why they say nothing.
fn hashes(one: &Directory, place: Place) -> Result<Result<Hashes, String>, NotMade> {
    // Long bodies count by their checksums, so none is kept.
    let log = one.execute(place, Stored::by(|_| true))?;
    if log.is_outvoted(one.member.id) {
        return Ok(Err(format!("the replicas have already outvoted the state of {}", one.name())));
    }
    let state = log.state().queues();
    let hash = || Hashes { whole: state.digest(), queues: state.digests().collect() };
    // The hashing itself can be what has stopped the replicas.
    Ok(catch_unwind(AssertUnwindSafe(hash)).map_err(|_| "a bug stops the hashing".to_owned()))
}

fn in_what(one: &Hashes, other: &Hashes) -> String {
    let names = one.queues.keys().chain(other.queues.keys());
    let differing: BTreeSet<_> =
        names.filter(|it| one.queues.get(*it) != other.queues.get(*it)).collect();
    let named = Vec::from_iter(differing.iter().take(NAMED).map(shown)).join(", ");
    match differing.len() {
        0 => "in no queue, but in schedules, idempotency keys or other shared state".to_owned(),
        1 => format!("in the queue {named}"),
        2..=NAMED => format!("in the queues {named}"),
        count => format!("in {count} queues, such as {named}"),
    }
}
