//! Executes one operation. A push goes through `deliver`, `apply`, `execute` and `work`, and then to `store.rs`.

use crate::core::jobs::queue::admission::questions::Leeway;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::requests::{Asked, Judgement, Owner};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{By, ForParents, JobOp, JobReply};
use crate::model::operation::{
    Command, Condition, Executed, InternalOp, Name, Operation, Rejection, Reply, Terms,
    decode_operations, prefix_of,
};
use crate::model::types::{Level, Member};

impl Queues {
    /// Executes the next operation in the order, which `origin` sent. Gives its caller's answer, if it has one.
    pub fn deliver(&mut self, origin: Member, operation: &Operation) -> Option<Executed> {
        self.steps += 1;
        // Nobody drains these while a copy executes its log. They must not pass for the slots of this operation.
        self.taken.clear();
        let (memory, items) = (self.items_memory(), self.items);
        self.begin_measuring();
        let executed = match &operation.command {
            Command::Internal(internal) => self.internal(origin, internal),
            Command::Integer(_) | Command::Job(_) => Some(self.apply(operation)),
            Command::Configure(_) | Command::InForce(_) => None,
        };
        self.note_deleted_children();
        match &operation.command {
            Command::Internal(it)
                if matches!(**it, InternalOp::Tick { .. } | InternalOp::Sweep { .. }) =>
            {
                self.go_on_walking()
            }
            _ => self.go_on(),
        }
        self.end_measuring();
        self.trim_notes();
        self.take_news();
        self.make_up_for(
            self.items_memory().saturating_sub(memory),
            self.items.saturating_sub(items),
        );
        executed
    }

    /// Executes a call, unless its request's name says that it was executed before: then the answer is the first
    /// one again. Every call takes the next sequence, reads, rejected ones and duplicates too; a rejected one
    /// changes nothing of the queues.
    pub fn apply(&mut self, operation: &Operation) -> Executed {
        self.sequence += 1;
        self.taken.clear();
        if let Some(name) = operation.terms().one_time_name {
            return self.apply_once(name, operation);
        }
        let named = operation
            .request
            .as_ref()
            .and_then(|name| Some((name, Asked::of(&operation.command, self.level)?)));
        let Some((name, asked)) = named else {
            return self.execute(operation);
        };
        let mut judge =
            |asked| self.requests.judge(name, asked, operation.unknown_at(), self.sequence);
        let judgement = match judge(asked) {
            // The first try may have come before the level rose, when pushes had another hash.
            reused @ Judgement::Refuse(Rejection::RequestReused) => {
                Asked::of(&operation.command, Level::V0_2).map_or(reused, judge)
            }
            other => other,
        };
        match judgement {
            Judgement::Execute => {
                let (owner, executed) = (self.owner_of(operation), self.execute(operation));
                self.requests.keep((name, owner), asked, &executed);
                executed
            }
            Judgement::Repeat(first) => first,
            Judgement::Refuse(rejection) => {
                Executed { sequence: self.sequence, duplicate: false, result: Err(rejection) }
            }
        }
    }

    /// Executes a push or a signal, unless one with the same one-time name, queue and bodies is still known to have been stored.
    ///
    /// Headers and options do not count: a proxy or a tracer can give each try a trace header of its own. Nor does the value of
    /// a signal: a webhook that is delivered again can have another time in it.
    fn apply_once(&mut self, name: [u64; 2], operation: &Operation) -> Executed {
        let Command::Job(work) = &operation.command else { return self.execute(operation) };
        let mut digest = Digest::new();
        match &**work {
            JobOp::Push { queue, items } => {
                digest.add_bytes(queue.as_bytes());
                items.iter().for_each(|item| digest.add_hash_of(item.body()));
            }
            JobOp::Signal { queue, by, signal } => {
                let id = if let By::Id(id) = by { *id } else { 0 };
                let (key, scope) = by.key().unwrap_or_default();
                // No push begins with this: it would be the length of its queue's name.
                digest.add(u64::MAX);
                digest.add(id);
                [queue, key, &signal.name]
                    .into_iter()
                    .for_each(|it| digest.add_bytes(it.as_bytes()));
                scope.into_iter().for_each(|it| digest.add_bytes(it.as_bytes()));
            }
            _ => return self.execute(operation),
        }
        let key = (name[0], name[1] ^ digest.finish());
        self.requests.one_time_answer(key, matches!(**work, JobOp::Signal { .. })).unwrap_or_else(
            || {
                let (owner, executed) = (self.owner_of(operation), self.execute(operation));
                self.requests.keep_one_time((key, owner), &executed);
                executed
            },
        )
    }

    /// Whose answer is kept: its sender's, or else that of the prefix which the call is about.
    fn owner_of(&self, operation: &Operation) -> Owner {
        if self.is_frozen() {
            return Owner::NONE;
        }
        let of_queue = |id| Some(self.queues.get(&id)?.name.prefix());
        let prefix = || match &operation.command {
            Command::Job(work) => match &**work {
                JobOp::Signal { queue, .. } | JobOp::ById { queue, .. } => Some(prefix_of(queue)),
                _ => (work.queues().next().or_else(|| Some(&*work.publications().first()?.topic)))
                    .map(prefix_of)
                    .or_else(|| of_queue(self.leases.get(*work.leases().first()?)?.0)),
            },
            _ => None,
        };
        let sender = operation.sender().map(|it| it.name());
        Owner::named(sender.unwrap_or_else(|| prefix().unwrap_or_default().as_bytes()))
    }

    /// An `IntegerOp` is a call of the service `FTQueue`, for integers. `JobOp` is a call of `Queues`.
    fn execute(&mut self, operation: &Operation) -> Executed {
        let (action, declared) = (self.action_of(operation), self.declared_by(&operation.command));
        self.recorder.sender = operation.sender().copied();
        let result = match &operation.command {
            Command::Integer(action) => self.act(*action).map(Reply::Integer),
            Command::Job(work) => {
                if !self.has_worked {
                    self.begin_work();
                }
                self.steps += self.listed_by(work);
                self.check(operation.terms().condition, work)
                    .and_then(|()| self.work(work, operation.terms()))
                    .map(Reply::Job)
            }
            Command::Internal(_) | Command::Configure(_) | Command::InForce(_) => {
                unreachable!("it is no call")
            }
        };
        self.recorder.sender = None;
        self.take_news();
        if let (Some(action), Ok(reply)) = (action, &result) {
            self.note_outcome(*action, reply);
        }
        if let Some(before) = declared {
            self.note_change(operation, *before);
        }
        Executed { sequence: self.sequence, duplicate: false, result }
    }

    fn check(&self, condition: Option<Condition>, work: &JobOp) -> Result<(), Rejection> {
        let exists = |name| self.find(name).is_some();
        match condition {
            Some(Condition::Exists) if !work.queues().all(exists) => Err(Rejection::NameNotFound),
            Some(Condition::IsNew) if work.queues().any(exists) => Err(Rejection::NameTaken),
            _ => Ok(()),
        }
    }

    fn work(&mut self, work: &JobOp, terms: Terms) -> Result<JobReply, Rejection> {
        let Terms { timing, try_id, exceeds_limits, .. } = terms;
        let leeway = Leeway::of(!work.leases().is_empty(), exceeds_limits);
        match work {
            _ if let Some(reply) = self.work_frozen(work) => reply,
            JobOp::Push { .. } | JobOp::Commit { .. } => {
                self.store(work.leases(), work.batches(), leeway)
            }
            JobOp::Publish { acks, pushes, publications } => {
                self.publish((acks, leeway), pushes, publications, &ForParents::default())
            }
            JobOp::Finish { acks, pushes, publications, for_parents } => {
                self.publish((acks, leeway), pushes, publications, for_parents)
            }
            JobOp::Save(save) => self.save(save),
            JobOp::Signal { queue, by, signal } => self.signal(queue, by, signal),
            JobOp::ListResults { whose, after, most } => self.list_results(whose, *after, *most),
            JobOp::Receive { queues, most, lease, extras } => {
                let reply = self.receive(queues, (*most, *lease), extras)?;
                try_id.into_iter().for_each(|id| self.tries.note(id, reply.handed_out()));
                Ok(reply)
            }
            JobOp::Ack { leases } => Ok(JobReply::Lost(self.ack(leases))),
            JobOp::Renew { leases, lease } => Ok(JobReply::Lost(self.renew(leases, *lease))),
            JobOp::Release { leases, as_what, error } => {
                Ok(JobReply::Lost(self.release(leases, (*as_what, timing), error)))
            }
            JobOp::ById { queue, ids, report } => self.report_by_id(queue, ids, report, timing),
            JobOp::Set { queue, changes, texts } => self.set(queue, changes, texts),
            JobOp::GetQueue { queue } => self
                .summary(queue)
                .map(Box::new)
                .map(JobReply::Settings)
                .ok_or(Rejection::NameNotFound),
            JobOp::Move { queue, to, ids, time, is_trusted, way } => {
                self.move_items((queue, to.as_deref()), ids, *time, (*is_trusted, *way))
            }
            JobOp::FreeOldestKeys { queue } => self.free_oldest_keys(queue),
            JobOp::Delete { queue } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                self.delete(id);
                Ok(JobReply::Deleted)
            }
            JobOp::ListQueues { prefix, after, most } => {
                Ok(self.list_queues(prefix, after.as_deref(), *most))
            }
            JobOp::ListItems { queue, state, after, most } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                self.list_items(id, *state, *after, *most)
            }
            JobOp::Remove { queue, which } => self.remove(queue, which),
            JobOp::Retry { queue, ids } => self.retry(queue, ids),
            JobOp::Change { queue, action, selection } => {
                self.change_items(queue, *action, selection)
            }
            JobOp::GetKey { queue, key, scope } => self.get_key(queue, key, scope.as_deref()),
            JobOp::FreeKey { queue, key, scope } => self.free_key(queue, key, scope.as_deref()),
            JobOp::GetItem { queue, by } => self.get_item(queue, by),
            JobOp::SetSchedule { queue, schedule } => self.set_schedule(queue, schedule),
            JobOp::DeleteSchedule { queue, name } => Ok(self.delete_schedule(queue, name)),
            JobOp::ListSchedules { queue, after, most } => self.list_schedules(queue, after, *most),
            JobOp::Subscribe { queue, pattern, lossy } => self.subscribe(queue, pattern, *lossy),
            JobOp::Unsubscribe { queue, pattern } => Ok(self.unsubscribe(queue, pattern)),
            JobOp::ListSubscriptions { queue, topic, after, most } => {
                self.list_subscriptions((queue.as_deref(), topic.as_deref()), after.as_ref(), *most)
            }
            JobOp::AddTracebacks { queue, tracebacks } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                let name = Name::from(&**queue);
                self.recorder.tracebacks((self.round, self.sequence), (id, &name), tracebacks);
                Ok(JobReply::Changed(0))
            }
            JobOp::SetQuota { holder, resource, limit } => {
                let before = self.quotas.set(holder, *resource, *limit);
                before.map(JobReply::Quota).ok_or(Rejection::QuotasFull)
            }
        }
    }

    /// An operation that replicas send by themselves. Only the end of an upload has an answer, and only if no piece is missing.
    fn internal(&mut self, origin: Member, internal: &InternalOp) -> Option<Executed> {
        match internal {
            InternalOp::Tick { from } => self.tick(*from),
            InternalOp::Sweep { at } => self.sweep(*at),
            InternalOp::Due { now } => self.reach(*now),
            InternalOp::Fire { version, now, at, next } => self.fire(*version, *now, *at, *next),
            InternalOp::Refill { batch, count } => self.refill(*batch, *count),
            InternalOp::RefillGroup { group, batch, count } => {
                self.refill_group(group, *batch, *count)
            }
            InternalOp::InUse { queue } => self.note_use(*queue),
            InternalOp::Compare(_) => {}
            InternalOp::Identify { id, now } => self.identify(*id, *now),
            InternalOp::Raise { level } => self.raise_frozen(*level),
            InternalOp::Limit { memory } => {
                self.level = self.level.max(Level::V0_3);
                self.budget.memory = Some(*memory);
                self.limit_answers();
            }
            InternalOp::DiskLimit { memory } => {
                self.budget.disk_limit = (*memory > 0).then_some(*memory);
                self.limit_answers();
            }
            InternalOp::GiveBack { leases } => self.give_back(leases),
            InternalOp::Piece { upload, bytes } => self.uploads.add(origin, *upload, bytes),
            InternalOp::Whole { upload, length, check } => {
                let bytes = self.uploads.take(origin, *upload, *length, *check)?;
                let operations = match decode_operations(&bytes) {
                    Ok(operations) => operations,
                    Err(malformed) => {
                        self.unreadable = Some(malformed);
                        return None;
                    }
                };
                // Only a member that lies can have sent another one, or more of them.
                return match &*operations {
                    [call @ Operation { command: Command::Integer(_) | Command::Job(_), .. }] => {
                        Some(self.apply(call))
                    }
                    _ => None,
                };
            }
        }
        None
    }
}
