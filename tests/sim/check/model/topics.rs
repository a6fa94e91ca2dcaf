//! The topics of the model. Each queue gets copies of its own.

use ftqueue::testing::work::{Copies, JobOp, JobReply, Subscription, TopicPattern};
use ftqueue::testing::{QueueId, Rejection};

use super::{Model, answer_of, batches_of};

impl Model {
    pub(super) fn publish(&mut self, work: &JobOp) -> Result<JobReply, Rejection> {
        let publications = work.publications();
        let names: Vec<_> = self.queues.values().map(|line| line.name.to_string()).collect();
        let (mut strict, mut lossy) = (batches_of(work), Vec::new());
        let pushes = strict.len();
        for (place, publication) in (pushes as u8..).zip(publications) {
            for (name, line) in names.iter().zip(self.queues.values()) {
                let takes = |topic: &str, must_be_strict: bool| {
                    let mut all = line.subscriptions.iter();
                    all.any(|(it, lossy)| matches(it, topic) && !(must_be_strict && *lossy))
                };
                if takes(&publication.topic, false) {
                    // A queue that holds up the call for one topic does so for all of its topics.
                    let is_strict = publications.iter().any(|it| takes(&it.topic, true));
                    let kind = if is_strict { &mut strict } else { &mut lossy };
                    kind.push((&**name, &*publication.items, place));
                }
            }
        }
        let ids = self.commit(work, &strict)?;
        let mut copies = vec![Copies::default(); publications.len()];
        let count = |ids: &[u64]| ids.iter().filter(|id| **id > 0).count() as u32;
        for ((.., place), ids) in strict.iter().zip(&ids).skip(pushes) {
            copies[usize::from(*place) - pushes].stored += count(ids);
        }
        for batch @ (_, items, place) in lossy {
            let copies = &mut copies[usize::from(place) - pushes];
            match self.store(&[], &[batch]) {
                Ok(ids) => copies.stored += count(&ids[0]),
                Err(_) => copies.dropped += items.len() as u32,
            }
        }
        Ok(answer_of(&ids[..pushes], &copies))
    }

    pub(super) fn list_subscriptions(
        &self,
        queue: Option<&str>,
        topic: Option<&str>,
        after: Option<&(QueueId, TopicPattern)>,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let only = queue.map(|name| self.find(name).ok_or(Rejection::NameNotFound)).transpose()?;
        let all = self.queues.iter().flat_map(|(id, line)| {
            line.subscriptions.iter().map(|(pattern, lossy)| Subscription {
                queue: line.name.clone(),
                queue_id: *id,
                pattern: pattern.clone(),
                lossy: *lossy,
            })
        });
        let mut found = all.filter(|it| {
            only.is_none_or(|id| id == it.queue_id)
                && topic.is_none_or(|topic| matches(&it.pattern, topic))
                && after.is_none_or(|(id, last)| {
                    (it.queue_id, it.pattern.as_str()) > (*id, last.as_str())
                })
        });
        let page = found.by_ref().take(most as usize).collect();
        Ok(JobReply::Subscriptions(page, found.next().is_some()))
    }
}

fn matches(pattern: &TopicPattern, topic: &str) -> bool {
    let text = pattern.as_str();
    text == topic || text.ends_with('*') && topic.starts_with(&text[..text.len() - 1])
}
