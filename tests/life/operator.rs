//! The operator cancels, purges and retries what the listings show, at the worst moments.

use ftqueue::testing::work::{
    Item, ItemAction, JobOp, JobReply, Selection, State, StateSet, Way, Which,
};
use ftqueue::testing::{Name, RetryAsked};

use crate::oracle::Actor;
use crate::plan::{LETTERS, QUEUES};
use crate::story::{Path, tell};
use crate::world::World;

fn selection(ids: Vec<u64>) -> Selection {
    Selection { ids, states: StateSet::default(), before_lease: 0 }
}

fn is_letter(item: &Item) -> bool {
    item.queue == Name::from(LETTERS)
}

fn has_changed(answer: &JobReply) -> bool {
    matches!(answer, JobReply::Changed(1..) | JobReply::ChangedExcept(1.., _))
}

impl World<'_> {
    pub(crate) fn meddle(&mut self) {
        let overrides = self.plan.overrides && self.is_upgraded();
        let way = match overrides {
            true => self.random.pick(&[Way::ByTask, Way::Resume, Way::Restart]),
            false => Way::ByTask,
        };
        match self.random.below(20) {
            0..5 => self.cancel(),
            5..7 => self.purge(),
            7..11 => self.retry_failed(way),
            11..16 => self.retry_by_id(way),
            19 if overrides => self.free_key(),
            _ => self.move_back(way),
        }
    }

    /// What the operator may touch of all that is listed. Handlers are among it only if the plan has overrides.
    fn listed(&self, is_meant: impl Fn(&Item) -> bool) -> Vec<(Actor, Item)> {
        let may_touch = |actor: &Actor| {
            self.unnoticed != Some(*actor)
                && (self.plan.overrides || matches!(actor, Actor::Job(_)))
        };
        let all = self.oracle.listed().filter(|(actor, item)| may_touch(actor) && is_meant(item));
        all.map(|(actor, item)| (actor, item.clone())).collect()
    }

    fn pick(&mut self, is_meant: impl Fn(&Item) -> bool) -> Option<(Actor, Item)> {
        let mut all = self.listed(is_meant);
        (!all.is_empty()).then(|| all.swap_remove(self.random.index(all.len())))
    }

    fn cancel(&mut self) {
        let takes_dead = self.random.per_mille(200);
        let Some((actor, item)) = self.pick(|it| takes_dead || it.state != State::Dead) else {
            return;
        };
        self.cancel_item(actor, &item);
    }

    pub(crate) fn cancel_job(&mut self, job: usize) {
        let listed = self.oracle.listed().find(|(actor, _)| *actor == Actor::Job(job));
        let item = listed.expect("it is listed").1.clone();
        self.cancel_item(Actor::Job(job), &item);
    }

    fn cancel_item(&mut self, actor: Actor, item: &Item) {
        let (queue, selection) = (item.queue.to_string().into(), selection(vec![item.id]));
        let answer =
            self.cluster.call(JobOp::Change { queue, action: ItemAction::Cancel, selection });
        tell!("the operator cancels {actor}: {answer:?}");
        if has_changed(&answer.expect("a cancel is never refused")) {
            self.oracle.cancelled(actor);
        }
        self.look();
    }

    fn purge(&mut self) {
        let Some((actor, item)) = self.pick(|_| true) else { return };
        let queue = item.queue.to_string().into();
        let purge = match self.random.per_mille(500) {
            true => JobOp::Remove { queue, which: Which::Ids(vec![item.id]) },
            false => JobOp::Change {
                queue,
                action: ItemAction::Remove,
                selection: selection(vec![item.id]),
            },
        };
        let answer = self.cluster.call(purge);
        tell!("the operator purges {actor}: {answer:?}");
        self.oracle.purged(actor);
        self.look();
        Path::PurgeWaits.reach_if(self.oracle.listed().any(|(it, _)| it == actor));
    }

    /// `ftqueue retry QUEUE`.
    fn retry_failed(&mut self, way: Way) {
        let queue = Name::from(self.random.pick(&QUEUES));
        let dead = self.listed(|it| it.queue == queue && it.state == State::Dead);
        self.retry(&dead, RetryAsked { way, failed_only: true });
    }

    fn retry_by_id(&mut self, way: Way) {
        let is_dead = |it: &Item| it.state == State::Dead && !is_letter(it);
        let Some(first) = self.pick(is_dead) else { return };
        let other = self.pick(|it| is_dead(it) && it.queue == first.1.queue && it.id != first.1.id);
        let other = other.filter(|_| self.random.per_mille(300));
        let named = Vec::from_iter([first].into_iter().chain(other));
        self.retry(&named, RetryAsked { way, failed_only: false });
    }

    /// What the API does for jobs of one queue.
    fn retry(&mut self, named: &[(Actor, Item)], asked: RetryAsked) {
        let Some((_, Item { queue, .. })) = named.first() else { return };
        let selection = selection(named.iter().map(|(_, it)| it.id).collect());
        let (taken, operations) = if self.is_upgraded() {
            let plan = self.cluster.state().plan_retry(queue, &selection, asked);
            let is_outdated = |id| named.iter().any(|(_, it)| it.id == id && it.is_outdated);
            for left in &plan.left {
                tell!("a retry leaves {queue} {} dead: {:?}", left.id, left.obstacle);
                Path::RetryRefused.reach();
                Path::RetryOfOutdatedJobRefused.reach_if(is_outdated(left.id));
            }
            let taken = plan.roots.iter().flat_map(|(_, ids)| ids.clone()).collect();
            (taken, Vec::from_iter(plan.operations().cloned()))
        } else {
            let (queue, ids) = (queue.to_string().into(), selection.ids.clone());
            (ids, vec![JobOp::Change { queue, action: ItemAction::Retry, selection }])
        };
        for (actor, _) in named.iter().filter(|(_, it)| taken.contains(&it.id)) {
            tell!("the operator retries {actor}: {asked:?}");
            self.oracle.retried(*actor, asked);
        }
        for operation in operations {
            let answer = self.cluster.call(operation.clone());
            tell!("    {operation:?}: {answer:?}");
            answer.map_or_else(|rejection| self.refused(rejection), drop);
            self.look();
        }
    }

    fn move_back(&mut self, way: Way) {
        let Some((actor, item)) = self.pick(|it| is_letter(it) && it.state == State::Ready) else {
            return;
        };
        let source = item.past.and_then(|it| it.source).expect("a letter has a source");
        let (queue, to) = (LETTERS.into(), Some((*source.queue).into()));
        let (ids, time) = (vec![item.id], self.time());
        let answer = self.cluster.call(JobOp::Move { queue, to, ids, time, is_trusted: true, way });
        tell!("the operator moves {actor} back, {way:?}: {answer:?}");
        match answer {
            Ok(answer) if has_changed(&answer) => {
                Path::LetterReturns.reach();
                self.oracle.retried(actor, RetryAsked { way, failed_only: true });
            }
            Ok(_) => {}
            Err(rejection) => self.refused(rejection),
        }
        self.look();
    }

    fn free_key(&mut self) {
        let Some((Actor::Job(job), _)) = self.pick(|it| it.is_outdated) else { return };
        let address = self.oracle.address_of(job);
        let Some((scope, key)) = address.key else { return };
        tell!("the operator frees the key of job {job}");
        let free = JobOp::FreeKey { queue: address.queue, key, scope: Some(scope) };
        self.cluster.call(free).expect("the queue exists");
        self.oracle.key_freed(job);
        self.look();
    }
}
