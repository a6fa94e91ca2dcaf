//! What a change of a record means for other jobs. Every change passes here, so no way to end lets a waiting job sleep on.

use crate::core::jobs::queue::items::flows::Fate;
use crate::core::jobs::queue::items::indexes::{Indexes, Position};
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::keys::KeyRole;
use crate::core::jobs::queue::items::scopes::Key;
use crate::model::operation::work::Failure;
use crate::model::operation::work::limits::MAX_TOUCHED;

/// The ids are those of the queue that has changed.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) enum News {
    /// This job may be able to go on.
    Look(u64),
    /// So may its children.
    Walk(u64),
    /// The handler of the job with this id was acked. That job died in the queue with this name.
    Handled(u64, Box<str>),
    /// A job with this key has ended after it had begun. It is as old as the job with this id.
    Ended(Key, u64),
}

/// What few queues have at any one time. The others pay one word for it.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Pending(Option<Box<(Vec<News>, u64)>>);

impl Pending {
    pub(in crate::core::jobs::queue) fn push(&mut self, news: News) {
        self.0.get_or_insert_default().0.push(news);
    }

    pub(in crate::core::jobs::queue) fn extend(&mut self, all: impl IntoIterator<Item = News>) {
        all.into_iter().for_each(|news| self.push(news));
    }

    /// Ends a change of the queue.
    pub(in crate::core::jobs::queue) fn take_news(&mut self) -> Vec<News> {
        let news = self.0.as_mut().map(|it| std::mem::take(&mut it.0));
        self.0.take_if(|it| it.1 == 0);
        news.unwrap_or_default()
    }

    /// `max_age` has cancelled all jobs up to this id that are still there; 0 if it never had to wait for one.
    pub(in crate::core::jobs::queue) fn aged_through(&self) -> u64 {
        self.0.as_ref().map_or(0, |it| it.1)
    }

    pub(in crate::core::jobs::queue) fn set_aged_through(&mut self, id: u64) {
        self.0.get_or_insert_default().1 = id;
    }
}

/// What other jobs can be waiting for, as it was before a change.
#[derive(Clone, Copy)]
pub(in crate::core::jobs::queue) struct Watched {
    role: Option<KeyRole>,
    is_busy_handler: bool,
    is_dead: bool,
    /// Whether it has live ones, and whether any.
    has_children: [bool; 2],
}

impl ItemRecord {
    /// Whether it is dead, and nothing of it goes on.
    pub(in crate::core::jobs::queue) fn is_settled(&self) -> bool {
        self.is_dead() && !self.life().is_unsettled
    }

    /// Whether any of its children is still there.
    pub(in crate::core::jobs::queue) fn has_children(&self) -> bool {
        self.children().is_some_and(|it| it.live + it.dead > 0)
    }

    /// Whether it runs, waits for its children, or was just woken by them. A later version lets it go on.
    pub(in crate::core::jobs::queue) fn is_at_work(&self) -> bool {
        match self.state {
            ItemState::Leased { .. } => true,
            ItemState::Ready { .. } if self.attempts == 0 && self.children().is_some() => true,
            _ => self.has_live_children(),
        }
    }

    /// A handler that waits does not count. It can be waiting for a child whose handler needs the room.
    pub(in crate::core::jobs::queue) fn is_busy_handler(&self) -> bool {
        self.failure().is_some() && !self.is_dead() && self.state != ItemState::Waiting
    }

    /// Its key, unless it is a child or a dead letter. Those take no turn: a child could wait for its ancestor.
    pub(in crate::core::jobs::queue) fn turn_key(&self) -> Option<Key> {
        self.scoped_key().filter(|_| self.parent().is_none() && self.source().is_none())
    }

    /// The id with which it was sent. A dead letter gets another one, and so does its retry.
    pub(in crate::core::jobs::queue) fn first_id(&self, id: u64) -> u64 {
        match self.life().first_id {
            0 => self.source().map_or(id, |source| source.id),
            first => first,
        }
    }

    /// The ids by which senders can know a dead letter, or a job that has returned as one.
    pub(in crate::core::jobs::queue) fn former_ids(&self) -> impl Iterator<Item = u64> {
        let first = Some(self.life().first_id).filter(|id| *id > 0);
        self.source().map(|it| it.id).into_iter().chain(first)
    }

    /// What its end tells, if it has begun.
    pub(in crate::core::jobs::queue) fn end_of_turn(&self, id: u64) -> Option<News> {
        Some(News::Ended(self.turn_key().filter(|_| self.lease > 0)?, self.first_id(id)))
    }
}

impl Watched {
    #[inline]
    pub(in crate::core::jobs::queue) fn of(record: &ItemRecord, position: Position) -> Self {
        Self {
            role: position.key_role(),
            is_busy_handler: record.is_busy_handler(),
            is_dead: record.is_dead(),
            has_children: [record.has_live_children(), record.has_children()],
        }
    }

    #[inline]
    pub(in crate::core::jobs::queue) fn report_change(
        self,
        (id, record): (u64, &ItemRecord),
        position: Position,
        indexes: &Indexes,
        news: &mut Pending,
    ) {
        if record.details.is_none() {
            return;
        }
        let (life, after) = (record.life(), Self::of(record, position));
        let is_counted = after.is_dead && after.has_children != self.has_children;
        if is_counted || life.is_replaced && !after.is_dead && !record.is_at_work() {
            news.push(News::Look(id));
        }
        if self.is_dead != after.is_dead {
            news.extend(record.failure().map(|it| News::Look(it.id)));
        }
        self.wake_others(record, Some(after), indexes, news);
    }

    #[inline]
    pub(in crate::core::jobs::queue) fn report_removal(
        self,
        record: &ItemRecord,
        ending: Fate,
        indexes: &Indexes,
        news: &mut Pending,
    ) {
        if let Some(Failure { queue, id, .. }) = record.failure() {
            news.push(if ending == Fate::Done {
                News::Handled(*id, queue.clone())
            } else {
                News::Look(*id)
            });
        }
        self.wake_others(record, None, indexes, news);
    }

    #[inline]
    fn wake_others(
        self,
        record: &ItemRecord,
        after: Option<Self>,
        indexes: &Indexes,
        news: &mut Pending,
    ) {
        if self.is_busy_handler && after.is_none_or(|it| !it.is_busy_handler) {
            news.extend(indexes.dead.first_owing().map(News::Look));
        }
        if matches!(self.role, Some(KeyRole::Turn | KeyRole::Blocked))
            && after.is_none_or(|it| it.role != self.role)
            && let Some((keys, name)) = indexes.keys().zip(record.key())
        {
            news.extend(keys.first_blocked(name).take(MAX_TOUCHED).map(News::Look));
        }
    }
}
