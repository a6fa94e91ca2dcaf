//! Asks all replicas at once, for what each keeps by itself.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::asking::Asking;
use super::replica::Replica;
use super::{Ask, CallError, Called, Client};

/// How long the other replicas have after the first answer. One that is down must not cost the whole timeout.
const GRACE: Duration = Duration::from_secs(1);

impl Client {
    /// The answers of all replicas that give one in time: at least one.
    pub(crate) async fn read_everywhere<A>(&self, request: A) -> Result<Vec<A::Answer>, CallError>
    where
        A: Ask + Clone + 'static,
    {
        let (timeout, mut hosts) = (self.timeout(), JoinSet::new());
        let (answers, mut answered) = mpsc::unbounded_channel();
        for host in self.inner.replicas.all_hosts() {
            let (request, answers) = (request.clone(), answers.clone());
            hosts.spawn(async move {
                let mut asked = JoinSet::new();
                for replica in host.replicas().await.unwrap_or_default() {
                    asked.spawn(ask(replica, request.clone(), timeout));
                }
                while let Some(answer) = asked.join_next().await {
                    answer.into_iter().flatten().for_each(|answer| drop(answers.send(answer)));
                }
            });
        }
        drop(answers);
        let (mut all, mut deadline) = (Vec::new(), Instant::now() + timeout);
        while let Ok(Some(answer)) = timeout_at(deadline, answered.recv()).await {
            all.push(answer);
            deadline = deadline.min(Instant::now() + GRACE);
        }
        // An ordinary call tries again, and can say what is wrong.
        if all.is_empty() { Ok(vec![self.read(request).await?]) } else { Ok(all) }
    }
}

async fn ask<A: Ask>(replica: Arc<Replica>, request: A, timeout: Duration) -> Option<A::Answer> {
    let (location, asking) = (replica.location().clone(), Asking::new(request));
    let result = replica.connect().await.ok()?.call(&asking, None, timeout).await;
    Some(asking.answered(Called { location, request: None, result }).result.ok()?.answer)
}
