//! Who can use an app's name. The replica writes its notes with its own authority, and they count for the name's prefix.

use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Cluster, refusal};
use super::notes::{self, Notes};
use super::report::quoted;
use crate::model::operation::work::{JobOp, QueueSummary, TextChanges};
use crate::model::operation::{RELEASES, prefix_of};
use crate::server::callers::Right;

/// How many apps a caller can name without a permission on their notes.
const MOST_APPS: usize = 10;
/// The annotation with the name of that caller.
const CREATOR: &str = "ftqueue-named-by";

/// The notes of an app, unless it has no name or the caller has `right` on nothing of it. An inner error says why it cannot use them.
///
/// A name belongs to the callers that have `right` on one of the app's queues, or on that of its notes.
pub(super) async fn notes_of(
    cluster: &Cluster<'_>,
    app: &App,
    right: Right,
) -> Result<Option<Result<Notes, String>>, Status> {
    let queue = notes::queue_of(app);
    let is_granted = cluster.may(right, &queue);
    if app.name.is_empty() || !is_granted && !app.queues.keys().any(|it| cluster.may(right, it)) {
        return Ok(None);
    }
    let notes = Notes::read(cluster, queue).await?;
    let claimed = Vec::from_iter(notes.releases.iter().flat_map(|it| &it.queues));
    let why = if is_granted {
        None
    } else if !claimed.is_empty() && !claimed.iter().any(|it| cluster.may(right, it)) {
        Some("its name belongs to an app in other queues".to_owned())
    } else if notes.size.is_none() && right == Right::Manage {
        create(cluster, &notes.queue).await?
    } else {
        None
    };
    let cure = format!("or give the caller the permission manage on {}", quoted(&notes.queue));
    Ok(Some(why.map_or(Ok(notes), |why| Err(format!("{why}: choose another name, {cure}")))))
}

/// Says why if it cannot.
async fn create(cluster: &Cluster<'_>, queue: &str) -> Result<Option<String>, Status> {
    let prefix = prefix_of(queue);
    let names = cluster.queues(prefix).await?.into_iter().filter(|it| it.name.prefix() == prefix);
    let names = Vec::from_iter(names.map(|it| it.name.to_string()));
    let is_foreign = !names.is_empty() && !names.iter().any(|it| cluster.may(Right::Manage, it));
    if is_foreign || prefix.is_empty() {
        return Ok(Some("its name has the prefix of another team's queues".to_owned()));
    }
    let caller = cluster.viewer.name().unwrap_or_default();
    let count = |all: Vec<QueueSummary>| {
        let creators = all.iter().filter_map(|it| it.texts.as_ref()?.annotations.get(CREATOR));
        creators.filter(|it| ***it == *caller).count()
    };
    let too_many = Some(format!("this caller has named {MOST_APPS} apps already"));
    if count(cluster.queues(RELEASES).await?) >= MOST_APPS {
        return Ok(too_many);
    }
    let annotations = [(CREATOR.into(), Some(caller.into()))].into();
    let texts = TextChanges { annotations, ..<_>::default() };
    let set = JobOp::Set { queue: queue.into(), changes: <_>::default(), texts };
    if refusal(cluster.execute_own(set).await, &[Code::ResourceExhausted])?.is_some() {
        return Ok(Some("the cluster has no room for its notes".to_owned()));
    }
    // Calls at the same moment can all have counted too few.
    if count(cluster.queues(RELEASES).await?) > MOST_APPS {
        let delete = JobOp::Delete { queue: queue.into() };
        refusal(cluster.execute_own(delete).await, &[Code::NotFound])?;
        return Ok(too_many);
    }
    Ok(None)
}
