//! Collects the long bodies of a state. A replica that has just copied the state can lack many, so all directories are searched.

use std::collections::BTreeSet;
use std::io::Write;

use bytes::Bytes;

use super::choice::parting;
use super::directory::Directory;
use crate::cli::backup::check::NotMade;
use crate::core::jobs::queue::{Queues, Stored, body_part};
use crate::core::panics::Place;
use crate::core::storage::BackupWriter;
use crate::model::types::Stub;

/// How many bodies are read at a time. Each can have 1 MiB.
const AT_ONCE: usize = 64;

/// Writes the bodies of the state before `cut`. Returns how many no directory has.
pub(super) fn write_bodies(
    state: Queues,
    (all, greatest): (&[Directory], &Directory),
    cut: Place,
    backup: &mut BackupWriter<impl Write>,
) -> Result<usize, NotMade> {
    let mut wanted: Vec<Stub> = state.stubs().collect();
    wanted.sort_unstable();
    wanted = write_found(&wanted, backup, move |some| Ok(in_memory(&state, some)))?;
    for one in all {
        wanted = write_found(&wanted, backup, |some| one.bodies(some))?;
    }
    // The rest can be in a snapshot or a log.
    for one in all {
        if !wanted.is_empty() {
            let kept = BTreeSet::from_iter(wanted.iter().copied());
            let others = Stored::by(move |stub| !kept.contains(&stub));
            // One bad directory must not end the rescue. The report counts the bodies that are missing.
            let Ok(state) = one.state_before(cut.min(parting(one, greatest)), others) else {
                continue;
            };
            wanted = write_found(&wanted, backup, |some| Ok(in_memory(&state, some)))?;
        }
    }
    Ok(wanted.len())
}

fn in_memory(state: &Queues, stubs: &[Stub]) -> Vec<Option<Bytes>> {
    stubs.iter().map(|stub| Some(state.bodies().loose(*stub)?.shared())).collect()
}

/// Writes the bodies that `find` has. Returns the stubs of the others.
fn write_found(
    wanted: &[Stub],
    backup: &mut BackupWriter<impl Write>,
    find: impl Fn(&[Stub]) -> Result<Vec<Option<Bytes>>, NotMade>,
) -> Result<Vec<Stub>, NotMade> {
    let (mut rest, mut part) = (Vec::new(), Vec::new());
    for some in wanted.chunks(AT_ONCE) {
        for (stub, body) in some.iter().zip(find(some)?) {
            if let Some(body) = body {
                body_part(stub.number, &body, &mut part);
                backup.part(&part)?;
            } else {
                rest.push(*stub);
            }
        }
    }
    Ok(rest)
}
