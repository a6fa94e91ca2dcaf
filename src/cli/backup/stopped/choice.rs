//! Which log holds the cluster's history, and whether that is certain. It is the choice of a change of view
//! (docs/internals/protocol.md, V4), with directories in the place of promises.

use super::directory::Directory;
use crate::core::panics::Place;
use crate::model::types::{ReplicaSet, in_words};

/// The directory with the greatest log; the first of equal ones.
///
/// # Errors
/// If the directories are not of different replicas of one cluster, or have no entry.
pub(super) fn greatest(all: &[Directory]) -> Result<&Directory, String> {
    let greatest = all.iter().rev().max_by_key(|it| it.outline.end());
    let greatest = greatest.filter(|it| it.outline.end().1.0 > 0).ok_or("the logs are empty")?;
    for (index, one) in all.iter().enumerate() {
        if one.owner.cluster != greatest.owner.cluster || one.outline.contradicts(&greatest.outline)
        {
            return Err(format!(
                "{} and {} are of different clusters, or one is from before `ftqueue recover`",
                one.name(),
                greatest.name()
            ));
        }
        if let Some(twin) = all[..index].iter().find(|other| other.owner == one.owner) {
            let id = one.owner.replica.0;
            return Err(format!("{} and {} are both of replica {id}", twin.name(), one.name()));
        }
    }
    Ok(greatest)
}

/// The first directory that has all of the greatest log before `cut`, and whose snapshot has nothing more.
///
/// # Errors
/// If there is none.
pub(super) fn source<'a>(
    all: &'a [Directory],
    greatest: &Directory,
    cut: Place,
) -> Result<&'a Directory, String> {
    let fits =
        |it: &&Directory| it.outline.snapshot_through < cut.entry && cut <= parting(it, greatest);
    all.iter().find(fits).ok_or_else(|| {
        format!(
            "no directory can go back to {cut}: the snapshot in {} already includes entry {}",
            greatest.name(),
            greatest.outline.snapshot_through.0
        )
    })
}

/// The first place that a log does not share with the greatest.
pub(super) fn parting(one: &Directory, greatest: &Directory) -> Place {
    Place::first_of(one.outline.shared_with(&greatest.outline).next())
}

/// Whether the greatest log is known to have every answered call. If not, the warnings say why.
pub(super) fn has_majority(
    all: &[Directory],
    greatest: &Directory,
    warnings: &mut Vec<String>,
) -> bool {
    let mut counted = ReplicaSet::EMPTY;
    for one in all {
        let is_outdated = all.iter().any(|other| other.outline.outdates(one.member, &one.outline));
        match one
            .doubt
            .or_else(|| is_outdated.then_some("its replica has used another directory since"))
        {
            Some(why) => {
                warnings.push(format!("{} does not count for a majority: {why}", one.name()))
            }
            None => counted.insert(one.member.id),
        }
    }
    // A replica that has delivered the view's first entry knows that a change of the voters is over.
    let of_view = all.iter().filter(|it| it.outline.end().0 == greatest.outline.end().0);
    let quorum = of_view.filter_map(|it| it.outline.quorum()).min_by_key(|it| it.before.len());
    let words = |set: ReplicaSet| in_words(&Vec::from_iter(set.iter()));
    let why = match quorum {
        Some(quorum) if quorum.is_met_by(counted) => return true,
        Some(quorum) => {
            let short =
                if quorum.voters.has_majority_in(counted) { quorum.before } else { quorum.voters };
            format!("That is no majority of {}, so", words(short))
        }
        None => {
            "A restored cluster does not record its size. Unless that is a majority,".to_owned()
        }
    };
    warnings.push(format!(
        "the backup relies on {}. {why} answered calls can be missing, and calls that were never executed can be included",
        words(counted)
    ));
    false
}
