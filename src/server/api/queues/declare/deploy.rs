//! A deploy step. It stores all, and counts for no release.

use std::collections::BTreeSet;

use tonic::Status;

use super::app::App;
use super::cluster::Cluster;
use super::neighbours::{Neighbours, owner};
use super::renames::Survey;
use super::report::Report;
use super::{advice, names, store, tasks};
use crate::model::operation::work::{DECLARED, Schedule};
use crate::server::callers::Right;

/// With `prunes`, it also deletes the schedules that are in no code any more.
pub(super) async fn store_all(
    cluster: &Cluster<'_>,
    app: &App,
    prunes: bool,
    report: &mut Report,
) -> Result<(), Status> {
    let notes = names::notes_of(cluster, app, Right::Manage).await?.and_then(Result::ok);
    let queues = Vec::from_iter(app.queues.keys().cloned());
    // The workers that follow would take the new values for the earlier ones.
    if let Some(notes) = &notes {
        let actual = cluster.look(queues.clone(), false).await?;
        let before = queues.iter().flat_map(|it| store::values_before(app, notes, it, &actual));
        notes.write(cluster, before.collect()).await?;
    }
    let (mut refused, _) = store::store(cluster, app, &queues).await?;
    if prunes {
        let others = Neighbours::of(cluster, app).await?.schedules;
        for (queue, present) in cluster.look(queues.clone(), true).await? {
            let own = &app.wanted(&queue).schedules;
            let outdated = present
                .schedules
                .values()
                .filter(|it| is_declared(it) && !own.contains_key(&it.name))
                .filter(|it| owner(&others, &queue, &it.name).is_none());
            let names = BTreeSet::from_iter(outdated.map(|it| &*it.name));
            store::delete_schedules(cluster, &queue, &names, report).await?;
        }
        // That can have made room.
        (refused, _) = store::store(cluster, app, &Vec::from_iter(refused.into_keys())).await?;
    }
    if let Some((_, why)) = refused.into_values().next() {
        return Err(why);
    }
    while let all = tasks::changes(cluster, app, true).await?
        && !all.is_empty()
    {
        for request in all {
            tasks::store(cluster, request).await?;
        }
    }
    if let Some(notes) = &notes {
        Survey::new(cluster, app, notes).await?.finish(cluster, (app, notes), true, report).await?;
    }
    Ok(advice::tell(cluster, app, report).await?)
}

/// Whether it is from the code of some app, and not from an operator.
pub(super) fn is_declared(schedule: &Schedule) -> bool {
    schedule.item.headers().iter().any(|(name, _)| *name == DECLARED)
}
