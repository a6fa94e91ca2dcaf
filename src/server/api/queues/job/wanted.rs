//! Finds what is left of a job: its item, its dead letter, or its result.

use std::sync::Arc;

use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::{Item, State, TopicPattern};
use crate::net::proto::GetJobRequest;
use crate::server::api::errors::Failure;
use crate::server::api::queues::scopes::{self, shortened};
use crate::server::api::queues::times::now;
use crate::server::api::queues::{Check, kept};
use crate::server::callers::Right;
use crate::server::monitor::Viewer;
use crate::server::runtime::Handle;

/// How many dead-letter queues in a row are followed.
const DEPTH: usize = 4;

/// What is left of a job.
pub(in crate::server::api::queues) enum Trace {
    /// A dead letter looks as it did when it died.
    Job(Item),
    /// The job's id, and the item that keeps its result.
    Result(u64, Item),
}

impl Trace {
    /// The id with which a job was sent, if it has not ended.
    pub(in crate::server::api::queues) fn live_id(&self) -> Option<u64> {
        if let Self::Job(job) = self {
            (job.state != State::Dead).then(|| job.first_id())
        } else {
            None
        }
    }

    pub(super) fn item_mut(&mut self) -> &mut Item {
        let (Self::Job(item) | Self::Result(_, item)) = self;
        item
    }
}

/// Which job a caller means.
#[derive(Clone)]
pub(super) struct Wanted {
    queue: Name,
    results: Name,
    /// 0 for none.
    id: u64,
    /// Whether that id was found before, so that its task no longer matters.
    is_seen: bool,
    key: Option<Box<str>>,
    scope: Option<Arc<str>>,
    task: Option<String>,
    topics: Vec<TopicPattern>,
    viewer: Viewer,
}

impl Check {
    pub(super) fn wanted(&mut self, request: GetJobRequest, viewer: Viewer) -> Wanted {
        let GetJobRequest { queue, id, key, key_scope, task, topics, wait: _, as_text: _ } =
            request;
        if id == 0 && key.is_empty() {
            self.wrong("id", "is not set, and neither is key: give one of them");
        }
        let (queue, task) = (self.name("queue", queue), Some(task).filter(|it| !it.is_empty()));
        Wanted {
            results: Name::from(&*kept::queue_of(&queue)),
            queue: Name::from(&*queue),
            id,
            is_seen: false,
            key: (!key.is_empty()).then(|| self.name("key", key)),
            scope: self.scope(key_scope).map(Arc::from).or_else(|| task.as_deref().map(shortened)),
            task,
            topics: self.patterns(topics),
            viewer,
        }
    }
}

/// What `GetJob` would tell the viewer of a key.
pub(in crate::server::api::queues) fn trace_of_key(
    queues: &Queues,
    (queue, key, scope): (&str, &str, Option<Arc<str>>),
    viewer: &Viewer,
) -> Option<Trace> {
    let wanted = Wanted {
        queue: Some(Name::from(queue)).filter(|it| viewer.has(Right::Read, it))?,
        results: Name::from(&*kept::queue_of(queue)),
        id: 0,
        is_seen: false,
        key: Some(key.into()),
        scope,
        task: None,
        topics: Vec::new(),
        viewer: viewer.clone(),
    };
    wanted.by_key(queues)
}

impl Wanted {
    /// From now on it finds this job, or a later one with the key if this one is gone.
    pub(super) fn stay_with(&mut self, id: u64) {
        (self.id, self.is_seen) = (id, true);
    }

    /// None if the job is gone.
    ///
    /// # Errors
    /// If the replica is stopping.
    pub(super) async fn find(self: &Arc<Self>, replica: &Handle) -> Result<Option<Trace>, Failure> {
        if self.id > 0 {
            let mut found = self.read(replica, Self::by_id).await?;
            if found.as_mut().is_some_and(|it| self.is_seen || self.is_of_task(it.item_mut())) {
                return Ok(found);
            }
        }
        match self.key {
            Some(_) => self.read(replica, Self::by_key).await,
            None => Ok(None),
        }
    }

    async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        replica: &Handle,
        read: impl FnOnce(&Self, &Queues) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let wanted = Arc::clone(self);
        replica.read(move |queues| read(&wanted, queues)).await.map_err(Failure::Refused)
    }

    fn by_id(&self, queues: &Queues) -> Option<Trace> {
        let letter = |place: Name| self.as_it_died(queues.letter(&place, &self.queue, self.id)?);
        let job = queues.job_by_id(&self.queue, self.id).map(Trace::Job);
        job.or_else(|| Some(Trace::Result(self.id, self.result(queues, self.id)?)))
            .or_else(|| self.dead_queues(queues).into_iter().find_map(letter).map(Trace::Job))
    }

    /// The newest job if it has not ended. Otherwise the highest id among the dead ones and the last that has succeeded.
    fn by_key(&self, queues: &Queues) -> Option<Trace> {
        let key = self.key.as_deref()?;
        // Each event has the scope of its topic.
        let scope = self.scope.as_deref().filter(|_| self.topics.is_empty());
        // An earlier job had other arguments.
        let job = queues.newest_with_key(&self.queue, (key, scope), |it| self.owns(it));
        let job = job.filter(|it| it.id >= self.id);
        if job.as_ref().is_some_and(|it| it.state != State::Dead) {
            return job.map(Trace::Job);
        }
        let is_own_letter = |it: &Item| self.owns(it) && self.as_it_died(it.clone()).is_some();
        let letters = self.dead_queues(queues).into_iter().filter_map(|place| {
            self.as_it_died(queues.newest_with_key(&place, (key, scope), is_own_letter)?)
        });
        let dead = letters.chain(job).filter(|it| it.id >= self.id).max_by_key(|it| it.id);
        let dead = dead.filter(|it| !self.is_outdated(queues, it, key));
        let link = (&*kept::key_of_link(key), scope);
        let link = queues.newest_with_key(&self.results, link, |it| self.owns_link(queues, it));
        let least = dead.as_ref().map_or(self.id, |it| it.id + 1);
        match link.as_ref().and_then(kept::linked_id).filter(|id| *id >= least) {
            Some(id) => self.result(queues, id).map(|it| Trace::Result(id, it)),
            None => dead.map(Trace::Job),
        }
    }

    fn result(&self, queues: &Queues, id: u64) -> Option<Item> {
        let key = kept::key_of_result(id);
        queues.newest_with_key(&self.results, (&key, None), |it| !kept::is_over(it, now()))
    }

    /// Those that can have the job's letter, and that the caller may read.
    fn dead_queues(&self, queues: &Queues) -> Vec<Name> {
        let mut places = vec![self.queue.clone()];
        while let Some(next) = places.last().and_then(|it| queues.dead_queue_of(it))
            && places.len() <= DEPTH
            && !places.contains(&next)
        {
            places.push(next);
        }
        places.into_iter().skip(1).filter(|it| self.viewer.has(Right::Read, it)).collect()
    }

    /// None for a letter from another queue.
    fn as_it_died(&self, letter: Item) -> Option<Item> {
        let source = letter.past.as_ref()?.source.as_ref()?;
        let (queue, id, attempts) = (Name::from(&*source.queue), source.id, source.attempts);
        (queue == self.queue).then_some(Item { queue, id, attempts, state: State::Dead, ..letter })
    }

    /// Whether a dead job's kept key shows that another job has come after it, and is gone.
    fn is_outdated(&self, queues: &Queues, dead: &Item, key: &str) -> bool {
        let options = dead.content.options();
        let scope = options.key_scope.as_deref().or(self.scope.as_deref());
        let status = queues.status_of_key(&self.queue, key, scope);
        // A key that was kept before a job with `replace` does not skip that job.
        options.replace.is_none()
            && status.kept_for.is_some()
            && status.holder.is_none_or(|holder| holder > dead.id)
    }

    /// Whether a job with the key is meant.
    fn owns(&self, job: &Item) -> bool {
        let options = job.content.options();
        match (&options.key_scope, &self.scope) {
            (Some(its), Some(own)) => its == own || options.topic.is_some_and(|it| self.hears(&it)),
            _ => self.is_of_task(job),
        }
    }

    /// A link has no topic, and its scope can be any. Its result names the task.
    fn owns_link(&self, queues: &Queues, link: &Item) -> bool {
        let result = kept::linked_id(link).and_then(|id| self.result(queues, id));
        let named = result.filter(|it| self.task.is_some() && it.content.task_mark().is_some());
        let is_of_task = named.map(|it| self.is_of_task(&it));
        match (link.content.options().key_scope, &self.scope) {
            (Some(its), Some(own)) if its == *own => true,
            (Some(its), Some(_)) => {
                !self.topics.is_empty() && is_of_task.unwrap_or_else(|| self.hears(&its))
            }
            _ => is_of_task != Some(false),
        }
    }

    fn hears(&self, topic: &str) -> bool {
        self.topics.iter().any(|it| it.matches(topic))
    }

    fn is_of_task(&self, item: &Item) -> bool {
        self.task.as_deref().is_none_or(|task| scopes::is_of_task(item, task))
    }
}
