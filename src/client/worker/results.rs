//! What children return to their parents, as docs/reference/task-convention.md has it. Results that are ready together share a commit.

use std::mem::take;

use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

use crate::client::{Client, Commit, Job, Outcome, Release};
use crate::model::operation::work::limits::{MAX_BODY, MAX_IDS};
use crate::net::proto::NewResult;

/// The header by which a parent asks for a result.
pub(crate) const LABEL: &str = "ftqueue-child";
/// The most bytes of a result, and of a checkpoint.
pub(super) const LONGEST: usize = 64 << 10;

#[derive(Serialize, Deserialize)]
pub(super) struct Labelled<T> {
    pub(super) child: String,
    #[serde(default)]
    pub(super) value: T,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) siblings: u32,
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The job whose parent expects a result.
pub(super) struct Child {
    label: String,
    lease: u64,
}

impl Child {
    pub(super) fn of(job: &Job) -> Option<Self> {
        let label = job.is_child().then(|| job.headers.get(LABEL))??;
        Some(Self { label: label.clone(), lease: job.lease })
    }

    /// Adds the result to its follow-ups, and labels the siblings among them.
    pub(super) fn returns(
        self,
        value: &impl Serialize,
        mut commit: Commit,
    ) -> Result<Commit, Release> {
        let mut siblings = 0;
        for job in commit.0.pushes.iter_mut().filter(|it| it.siblings).flat_map(|it| &mut it.items)
        {
            job.headers.insert(LABEL.to_owned(), format!("{}+", self.label.trim_end_matches('+')));
            siblings += 1;
        }
        // A stage can write its own.
        if commit.0.results.iter().any(|it| it.lease == self.lease) {
            return Ok(commit);
        }
        let why = match serde_json::to_vec(&Labelled { child: self.label, value, siblings }) {
            Ok(result) if result.len() <= LONGEST => return Ok(commit.result(self.lease, result)),
            Ok(result) => format!(
                "its result has {} bytes, but the limit is 64 KiB: store it elsewhere, and return its name",
                result.len()
            ),
            Err(error) => format!("its result is not JSON: {error}"),
        };
        Err(Release::failed(why).dead())
    }
}

type Waiting = (NewResult, oneshot::Sender<Result<(), Outcome>>);

/// Has one commit in flight. The results that arrive meanwhile form the next one.
pub(super) struct Committer(mpsc::Sender<Waiting>);

impl Committer {
    /// Also gives the task that makes the calls.
    pub(super) fn new(client: Client) -> (Self, impl Future<Output = ()>) {
        let (sender, mut arriving) = mpsc::channel::<Waiting>(MAX_IDS);
        (Self(sender), async move {
            let mut waiting = Vec::new();
            while arriving.recv_many(&mut waiting, MAX_IDS).await > 0 {
                let (results, jobs): (Vec<_>, Vec<_>) = take(&mut waiting).into_iter().unzip();
                let commit = results
                    .into_iter()
                    .fold(Commit::default(), |all, it| all.result(it.lease, it.body));
                let ended = client.commit(commit).await.map(drop).map_err(|error| error.outcome());
                jobs.into_iter().for_each(|job| job.send(ended).unwrap_or_default());
            }
        })
    }

    /// Tries a commit together with others, if it has only a short result.
    ///
    /// # Errors
    /// The caller must commit it alone. One lost lease fails them all.
    pub(super) async fn share(&self, Commit(commit): &Commit) -> Result<(), Outcome> {
        match (&commit.results[..], &commit.acks[..], &commit.pushes[..]) {
            ([result], [_], []) if result.body.len() <= MAX_BODY / MAX_IDS => {
                let (tell, told) = oneshot::channel();
                drop(self.0.send((result.clone(), tell)).await);
                told.await.unwrap_or(Err(Outcome::Unknown))
            }
            _ => Err(Outcome::NotExecuted),
        }
    }
}
