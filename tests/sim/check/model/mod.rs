//! The queues, too simple to be wrong: plain lists that are searched, without an index. It knows no limit of the cluster.
//!
//! Its life cycle is that of 0.6.0. `scope` says what it can judge at later levels.

mod duplicates;
mod flows;
mod group_rate;
mod line;
mod moves;
mod rate;
mod schedules;
mod scope;
mod settings;
mod terms;
mod topics;

use std::collections::{BTreeMap, BTreeSet};

use ftqueue::testing::work::{
    By, Content, Copies, Item, ItemAction, ItemOptions, JobOp, JobReply, NewIds, ReceiveExtras,
    Released, Settings, State, Which, limits,
};
use ftqueue::testing::{Answer, Condition, IntegerOp, InternalOp, Level, Name, QueueId, Rejection};

use self::line::{Known, Line, bytes_of, changed_texts, key_of, meet};

/// A queue's name, items for it, and their place among the batches of their call.
type Batch<'a> = (&'a str, &'a [Content], u8);

/// All queues.
#[derive(Default)]
pub(crate) struct Model {
    queues: BTreeMap<QueueId, Line>,
    last_id: QueueId,
    highest_item: u64,
    leases: u64,
    has_id: bool,
    clock: u64,
    /// Whether a call of `Queues` came: from the first one on callers see ids.
    has_worked: bool,
    /// Until then no children are searched for.
    has_parents: bool,
    last_version: u64,
    pub(super) level: Level,
    stored: Vec<terms::Stored>,
    /// That of the present call: see `Line::admit`.
    leeway: Option<[u64; 2]>,
    /// A bit for each batch of the present call that has children.
    child_batches: u8,
    /// How often rare things happened.
    pub(crate) seen: BTreeMap<&'static str, u64>,
}

impl Model {
    pub(crate) fn act(&mut self, action: IntegerOp) -> Result<Answer, Rejection> {
        self.counted(|it| it.integers(action))
    }

    fn integers(&mut self, action: IntegerOp) -> Result<Answer, Rejection> {
        let queue = match action {
            IntegerOp::Create { label } => return Ok(Answer::Queue(self.make(&label.to_string()))),
            IntegerOp::Id { label } => return Ok(Answer::Label(self.find(&label.to_string()))),
            IntegerOp::Destroy { queue }
            | IntegerOp::Push { queue, .. }
            | IntegerOp::Pop { queue }
            | IntegerOp::Top { queue }
            | IntegerOp::Size { queue } => queue,
        };
        let line = self.queues.get_mut(&queue).ok_or(Rejection::QueueNotFound { queue })?;
        if matches!(action, IntegerOp::Pop { .. }) {
            line.used_at = self.clock;
        }
        let first = line.next();
        let item = first.map(|id| line.items[&id].integer().ok_or(Rejection::NotInteger { queue }));
        Ok(match action {
            IntegerOp::Push { item, .. } => {
                line.admit([1, 8], [0, 0], (0, None))?;
                line.add_integer(item);
                Answer::Pushed
            }
            IntegerOp::Pop { .. } if !line.allows() => Answer::Item(None),
            IntegerOp::Pop { .. } => {
                let item = item.transpose()?;
                if let Some(id) = first {
                    if line.items[&id].live_children() > 0 {
                        return Err(Rejection::ChildrenLive { place: 0 });
                    }
                    line.serve(id, 0, self.clock);
                    line.finish(id, self.clock);
                }
                Answer::Item(item)
            }
            IntegerOp::Top { .. } => Answer::Item(item.transpose()?),
            IntegerOp::Size { .. } => Answer::Size(line.ids_in(State::Ready).len() as u64),
            _ => {
                self.delete(queue);
                Answer::Destroyed
            }
        })
    }

    fn work(&mut self, work: &JobOp, condition: Option<Condition>) -> Result<JobReply, Rejection> {
        if !std::mem::replace(&mut self.has_worked, true) {
            self.highest_item = 0;
            self.queues.values_mut().for_each(Line::renumber);
        }
        if let Some(condition) = condition {
            self.check(work, condition)?;
        }
        let clock = self.clock;
        Ok(match work {
            JobOp::Push { .. } | JobOp::Commit { .. } => {
                answer_of(&self.store(work.leases(), &batches_of(work))?, &[])
            }
            JobOp::Publish { .. } | JobOp::Finish { .. } => self.publish(work)?,
            JobOp::Save(save) => self.save(save, &batches_of(work))?,
            JobOp::Signal { queue, by, signal } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                self.at(id).signal(id, by, signal)?
            }
            JobOp::ListResults { whose, after, most } => self.list_results(whose, *after, *most)?,
            JobOp::Subscribe { queue, pattern, lossy } => {
                let is_new = self.line(queue).is_err();
                self.make(queue);
                let line = self.line(queue)?;
                let before = line.subscriptions.insert(pattern.clone(), *lossy);
                let is_fifo = queue.ends_with(".fifo");
                if is_fifo && is_new {
                    line.set(Settings { key_window: 300, ..line.settings }, clock);
                    line.layers.plain.0 = line.settings;
                }
                JobReply::Changed(before.is_none().into())
            }
            JobOp::Unsubscribe { queue, pattern } => {
                let before = self.line(queue).ok().and_then(|it| it.subscriptions.remove(pattern));
                JobReply::Changed(before.is_some().into())
            }
            JobOp::ListSubscriptions { queue, topic, after, most } => {
                self.list_subscriptions(queue.as_deref(), topic.as_deref(), after.as_ref(), *most)?
            }
            JobOp::AddTracebacks { queue, .. } => self.line(queue).map(|_| JobReply::Changed(0))?,
            JobOp::SetQuota { .. } => unreachable!("the model knows no limit of the cluster"),
            JobOp::Receive { queues, most, lease, extras } => {
                self.receive(queues, *most, *lease, extras)
            }
            JobOp::Ack { leases } => JobReply::Lost(self.ack(leases)),
            JobOp::Renew { leases, lease } => {
                JobReply::Lost(self.each(leases, false, |line, id| line.renew(id, *lease, clock)))
            }
            JobOp::Release { leases, as_what, error } => {
                JobReply::Lost(self.release(leases, *as_what, error))
            }
            JobOp::ById { queue, ids, report } => {
                let (queue, mut lost) = (self.find(queue).ok_or(Rejection::NameNotFound)?, 0);
                for (place, id) in ids.iter().enumerate() {
                    let runs = self.queues[&queue].items.get(id).is_some_and(Known::runs);
                    let counts = self.at(queue).report_on(*id, report, clock);
                    self.supersede_letters(queue);
                    self.pass_on_dead(queue);
                    lost |= u128::from(!counts) << place;
                    self.hit("reported_by_id", counts);
                    self.hit("reported_after_release", counts && !runs);
                }
                JobReply::Lost(lost)
            }
            JobOp::Move { queue, to, ids, time, is_trusted, way: _ } => {
                self.move_items((queue, to.as_deref()), ids, *time, *is_trusted)?
            }
            JobOp::GetQueue { queue } => {
                let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
                JobReply::Settings(Box::new(self.queues[&id].report(id)))
            }
            JobOp::FreeOldestKeys { queue } => {
                let freed = self.line(queue)?.free_keys();
                self.hit("keys_freed", freed > 0);
                JobReply::Changed(freed)
            }
            JobOp::Set { queue, changes, texts: text_changes } => {
                let before = self.line(queue).map(|line| line.texts.clone()).unwrap_or_default();
                let texts = changed_texts(before, text_changes)?;
                let id = self.make(queue);
                let line = self.line(queue)?;
                line.texts = texts;
                line.layers.set(changes, text_changes);
                let settings;
                (settings, line.texts.dead_queue) = line.layers.held();
                line.texts.overrides = line.layers.overrides();
                line.seen.extend(line.texts.overrides.as_ref().map(|_| "overridden"));
                line.set(settings, clock);
                JobReply::Settings(Box::new(line.report(id)))
            }
            JobOp::Delete { queue } => {
                self.delete(self.find(queue).ok_or(Rejection::NameNotFound)?);
                JobReply::Deleted
            }
            // The simulated callers ask for all of them at once.
            JobOp::ListQueues { .. } => {
                let mut queues: Vec<_> =
                    self.queues.iter().map(|(id, line)| line.report(*id)).collect();
                queues.sort_by_key(|queue| queue.name.clone());
                JobReply::Queues(queues, None)
            }
            JobOp::ListItems { queue, state, after, .. } => {
                let line = self.line(queue)?;
                let items = line.items.range(after + 1..).map(|(id, _)| line.show(*id, clock));
                let items = items.map(Item::without_checkpoint);
                JobReply::Items(
                    items.filter(|it| state.is_none_or(|state| state == it.state)).collect(),
                    None,
                )
            }
            JobOp::GetItem { queue, by } => {
                let line = self.line(queue)?;
                let id = match by {
                    By::Id(id) => line.items.contains_key(id).then_some(*id),
                    _ => line.named(by.key().unwrap()),
                };
                JobReply::Items(vec![line.show(id.ok_or(Rejection::ItemNotFound)?, clock)], None)
            }
            JobOp::Remove { queue, which } => {
                let line = self.line(queue)?;
                let ids = match which {
                    Which::Ids(ids) => ids.clone(),
                    Which::State(state) => line.ids_in(*state),
                    Which::Key(key) => line.with_key((key, None)),
                };
                JobReply::Changed(ids.into_iter().map(|id| u32::from(line.remove(id))).sum())
            }
            JobOp::Retry { queue, ids } => {
                let queue = self.find(queue).ok_or(Rejection::NameNotFound)?;
                let mut ids =
                    if ids.is_empty() { self.at(queue).ids_in(State::Dead) } else { ids.clone() };
                let skipped = self.skip_duplicates([queue; 2], &mut ids);
                JobReply::Changed(self.retry_each(queue, &ids, Line::retry)).except(skipped)
            }
            JobOp::Change { queue, action, selection } => {
                let queue = self.find(queue).ok_or(Rejection::NameNotFound)?;
                let mut ids = selection.ids.clone();
                let change = |line: &mut Line, id| line.change(id, *action, selection, clock);
                if [ItemAction::Retry, ItemAction::RetryNow, ItemAction::Restart].contains(action) {
                    let items = &self.queues[&queue].items;
                    ids.retain(|id| items.get(id).is_some_and(|it| it.is_among(selection)));
                    if self.level >= Level::V0_7 {
                        // Delayed jobs come first.
                        ids.sort_by_key(|id| items[id].state == State::Dead);
                    }
                    let skipped = self.skip_duplicates([queue; 2], &mut ids);
                    JobReply::Changed(self.retry_each(queue, &ids, change)).except(skipped)
                } else {
                    let line = self.at(queue);
                    JobReply::Changed(ids.iter().filter(|id| change(line, **id)).count() as u32)
                }
            }
            JobOp::GetKey { queue, key, scope } => {
                JobReply::Key(self.line(queue)?.key_status((key, scope.as_deref()), clock))
            }
            JobOp::FreeKey { queue, key, scope } => {
                let key = (&**key, scope.as_deref());
                self.line(queue)?.supersede(None, key, None);
                self.supersede_letter(self.find(queue).unwrap(), None, key);
                JobReply::Changed(self.line(queue)?.free_key(key))
            }
            JobOp::SetSchedule { queue, schedule } => self.set_schedule(queue, schedule),
            JobOp::DeleteSchedule { queue, name } => {
                self.line(queue).into_iter().for_each(|line| drop(line.schedules.remove(&**name)));
                JobReply::Deleted
            }
            JobOp::ListSchedules { queue, after, most } => {
                let all = self.line(queue)?.schedules.values().map(|(_, schedule)| schedule);
                let mut later = all.filter(|schedule| *schedule.name > **after).cloned();
                JobReply::Schedules(
                    later.by_ref().take(*most as usize).collect(),
                    later.next().is_some(),
                )
            }
        })
    }

    pub(crate) fn internal(&mut self, internal: &InternalOp) {
        self.leeway = None;
        match internal {
            InternalOp::Tick { from } if *from == self.clock => {
                self.clock += 1;
                self.pass_on_waiting();
                self.queues.values_mut().for_each(|line| line.rate.tick(self.clock));
                self.queues.values_mut().for_each(|line| line.group_rates.tick(self.clock));
                self.sweep();
            }
            InternalOp::Sweep { at } if *at == self.clock => self.sweep(),
            InternalOp::GiveBack { leases } => {
                self.release(leases, Released::NotBegun(0), "");
            }
            InternalOp::Due { now } => {
                let ended: usize =
                    self.queues.values_mut().map(|line| line.reach(*now, self.clock)).sum();
                assert!(
                    ended <= limits::MAX_TOUCHED,
                    "a run has fewer items than an operation ends"
                );
            }
            InternalOp::Fire { version, now, at, next } => self.fire(*version, *now, *at, *next),
            InternalOp::InUse { queue } => self.note_use(*queue),
            InternalOp::Raise { level } => {
                self.level = self.level.max(*level);
            }
            InternalOp::Identify { now, .. } => {
                if !std::mem::replace(&mut self.has_id, true) && self.leases == 0 {
                    self.leases = now * 1_024;
                }
            }
            InternalOp::RefillGroup { group, batch, count } => {
                if let Some(line) = self.queues.get_mut(&batch.queue) {
                    line.group_rates.refill(group, *batch, *count);
                }
            }
            InternalOp::Refill { batch, count } => {
                if let Some(line) = self.queues.get_mut(&batch.queue) {
                    line.rate.refill(*batch, *count);
                }
            }
            _ => {}
        }
        self.end_operation();
    }

    /// How many items of a queue receives could get now.
    pub(crate) fn available(&self, name: &str) -> u64 {
        self.find(name).map_or(0, |id| self.queues[&id].clone().available())
    }

    /// Whether a queue has a ready job that is exempt from its group's rate. Of those, the state machine counts only each group's first.
    pub(crate) fn has_exempt(&self, name: &str) -> bool {
        self.find(name).is_some_and(|id| self.queues[&id].has_exempt())
    }

    /// How many queues there are, and how many items.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (self.queues.len(), self.queues.values().map(|line| line.items.len()).sum())
    }

    /// The bodies of all items, checkpoints and results that are kept as stubs, each once.
    pub(crate) fn long_bodies(&self) -> BTreeSet<&[u8]> {
        let all = self.queues.values().flat_map(|line| line.items.values());
        let saved = self.queues.values().flat_map(Line::long_saved_bodies);
        all.filter(|item| item.is_long()).map(Known::body).chain(saved).collect()
    }

    /// How many jobs with this header `task` are ready, leased, delayed and dead in a queue.
    pub(crate) fn counts_of_task(&self, queue: &Name, task: &str) -> [u64; 4] {
        let all =
            self.queues.values().filter(|it| it.name == *queue).flat_map(|it| it.items.values());
        let mut counts = [0; 4];
        for item in all.filter(|it| it.has_task(task)) {
            counts[item.state as usize] += 1;
        }
        counts
    }

    /// The order decides whether a dead queue is still there and has room: first what is overdue, then one queue after the other.
    fn sweep(&mut self) {
        self.hit("results_swept", self.queues.values().any(Line::has_orphaned_results));
        let clock = self.clock;
        self.queues.values_mut().for_each(|line| line.remove_kept(clock.saturating_sub(1)));
        for id in Vec::from_iter(self.queues.keys().copied()) {
            let mut line = self.queues.remove(&id).expect("only its own turn deletes it");
            let revived = line
                .sweep(clock, |line, died_as, job| self.has_live_handler((id, line), died_as, job));
            self.queues.insert(id, line);
            self.pass_on_dead(id);
            revived.into_iter().for_each(|died_as| self.outdate_handlers(id, died_as));
            if self.at(id).ends_idle(clock) {
                // The line knows which children this sweep has replaced.
                if !self.queues[&id].replaced_for.is_empty() {
                    self.count_children();
                }
                self.delete(id);
            }
        }
    }

    fn hit(&mut self, name: &'static str, has_happened: bool) {
        if has_happened {
            *self.seen.entry(name).or_default() += 1;
        }
    }

    /// The items of a commit's leases, if it can ack them all.
    fn holders_to_ack(&mut self, acks: &[u64]) -> Result<Vec<(QueueId, u64)>, Rejection> {
        let mut holders = Vec::new();
        for (place, lease) in (0..).zip(acks) {
            let holder = self.holder(*lease).filter(|holder| !holders.contains(holder));
            let (queue, id) = holder.ok_or(Rejection::LeaseLost { place })?;
            if self.queues[&queue].items[&id].live_children() > 0 {
                self.hit("commit_before_children", true);
                return Err(Rejection::ChildrenLive { place });
            }
            holders.push((queue, id));
        }
        Ok(holders)
    }

    /// All or nothing. Gives the ids of each batch's items; 0 for one that is skipped.
    fn store(&mut self, acks: &[u64], batches: &[Batch<'_>]) -> Result<Vec<Vec<u64>>, Rejection> {
        // Lossy copies come later, and have none.
        let (leeway, child_batches) = (self.leeway.take(), std::mem::take(&mut self.child_batches));
        let mut holders = self.holders_to_ack(acks)?;
        // Each item that is stored, with its batch and its place; and the item that it replaces.
        let (mut stored, mut goes) = (Vec::<(usize, &Content, usize)>::new(), BTreeMap::new());
        let all = batches.iter().enumerate().flat_map(|(batch, (_, items, _))| {
            items.iter().enumerate().map(move |(place, it)| (batch, it, place))
        });
        for (batch, item, place) in all {
            let (name, new) = (batches[batch].0, item.options());
            let Some(key) = key_of(&new) else {
                stored.push((batch, item, place));
                continue;
            };
            let line = self.find(name).map(|id| (id, &self.queues[&id]));
            let waiting =
                new.replace.and(line).and_then(|(id, line)| Some((id, line.replaceable(key)?)));
            let is_rival = |(of, it, _): &(usize, &Content, _)| {
                batches[*of].0 == name && key_of(&it.options()).is_some_and(|its| meet(its, key))
            };
            let both_replace = |it: &ItemOptions| it.replace.and(new.replace).is_some();
            let acked = |queue| holders.iter().filter(move |it| it.0 == queue).map(|it| it.1);
            if line.is_some_and(|(id, line)| line.is_stale_follow_up(acked(id), &new)) {
                self.hit("stale_follow_up", true);
                continue;
            }
            if line.is_some_and(|(_, line)| line.skips(&new))
                || stored.iter().any(|it| is_rival(it) && !both_replace(&it.1.options()))
            {
                continue;
            }
            let is_shared = line.is_some_and(|(_, it)| it.is_taken((key.0, None), false));
            let is_taken = line.is_some_and(|(_, it)| it.is_taken(key, new.replace.is_some()));
            stored.retain(|it| !(is_rival(it) && it.1.options().topic == new.topic));
            let own =
                |(id, _)| Some((id, *self.queues[&id].versions(&new, Some(false), None).first()?));
            let its = waiting.and_then(own);
            self.hit("spared_by_publisher", its != waiting);
            self.hit("stored_beside_other_scope", is_shared && !is_taken && key.1.is_some());
            self.hit("stored_despite_kept_key", is_taken && waiting.is_none());
            let its = its.filter(|(queue, id)| !self.queues[queue].outlasts_replacement(*id));
            goes.extend(its.map(|its| ((batch, place), its)));
            stored.push((batch, item, place));
        }
        let replaced =
            BTreeSet::from_iter(stored.iter().filter_map(|it| goes.get(&(it.0, it.2)).copied()));
        holders.extend(&replaced);
        for (name, _, batch) in batches {
            let Some(id) = self.find(name) else { continue };
            let line = &self.queues[&id];
            let comes = stored
                .iter()
                .filter(|(of, ..)| batches[*of].0 == *name)
                .map(|(_, it, _)| bytes_of(it));
            let goes =
                holders.iter().filter(|(of, _)| *of == id).map(|(_, it)| line.items[it].bytes);
            let total = |[items, all]: [u64; 2], bytes| [items + 1, all + bytes];
            let (comes, goes) = (comes.fold([0, 0], total), goes.fold([0, 0], total));
            self.at(id).admit(comes, goes, (*batch, leeway))?;
        }
        self.ack(acks);
        for (queue, id) in replaced {
            self.queues.get_mut(&queue).unwrap().replace(id);
        }
        for (name, ..) in batches {
            self.make(name);
        }
        for (batch, item, _) in &stored {
            let runs = self.line(batches[*batch].0)?.outdate(&item.options(), None);
            self.hit("outdated", runs);
            let (name, line) = (batches[*batch].0, self.line(batches[*batch].0)?);
            let dead_queue = line.texts.dead_queue.clone();
            if let Some(line) = dead_queue.and_then(|it| self.line(&it).ok()) {
                line.outdate(&item.options(), Some(name));
            }
        }
        let mut ids: Vec<_> = batches.iter().map(|(_, items, _)| vec![0; items.len()]).collect();
        for (batch, item, place) in stored {
            let (clock, line) = (self.clock, self.line(batches[batch].0)?);
            ids[batch][place] = line.append(Known::new(item.clone(), bytes_of(item)));
            line.open_window(ids[batch][place], clock);
            if child_batches >> batches[batch].2 & 1 == 0 {
                line.hold_behind_flow(ids[batch][place], clock);
            }
        }
        for ((name, ..), ids) in batches.iter().zip(&ids) {
            let has_window = self.line(name)?.settings.key_window > 0;
            self.hit("skipped_in_window", has_window && ids.contains(&0));
        }
        Ok(ids)
    }

    fn receive(
        &mut self,
        names: &[Box<str>],
        most: u32,
        seconds: Option<u32>,
        extras: &ReceiveExtras,
    ) -> JobReply {
        let (lost, mut handed) = (self.counted(|it| it.ack(&extras.acks)), Vec::new());
        for name in names {
            let Some(line) = self.find(name).and_then(|id| self.queues.get_mut(&id)) else {
                continue;
            };
            line.used_at = self.clock;
            let (mut run, mut has_run) = (Vec::new().into_iter(), false);
            while handed.len() < most as usize && line.allows() {
                let of_run = run.find(|id| line.is_within_group_rate(*id));
                let Some(id) = of_run.or_else(|| line.next()) else { break };
                if extras.runs && of_run.is_none() {
                    run = line.run_after(id).into_iter();
                }
                has_run |= of_run.is_some();
                self.leases += 1;
                line.hand_out(id, (self.leases, seconds), extras, self.clock);
                let max_attempts = Some(line.most_attempts(id));
                let is_own = max_attempts != Some(line.settings.max_attempts);
                line.seen.extend(is_own.then_some("attempts_of_task"));
                handed.push(Item { max_attempts, ..line.show(id, self.clock) });
            }
            self.hit("run_handed_out", has_run);
        }
        let is_later = |it: &Item| {
            it.past.as_ref().is_some_and(|it| (1..extras.time).contains(&it.first_time))
        };
        self.hit("first_time_kept", handed.iter().any(is_later));
        self.hit("suspect", handed.iter().any(|it| it.suspect));
        if extras.acks.is_empty() {
            JobReply::Received(handed)
        } else {
            JobReply::Exchanged(lost, handed)
        }
    }

    fn ack(&mut self, leases: &[u64]) -> u128 {
        let clock = self.clock;
        self.each(leases, true, |line, id| line.ack(id, clock))
    }

    fn release(&mut self, leases: &[u64], as_what: Released, error: &str) -> u128 {
        let clock = self.clock;
        let lost = self.each(leases, true, |line, id| {
            line.release(id, as_what, error, clock);
            true
        });
        self.hit(
            "snoozed",
            matches!(as_what, Released::Snoozed(_)) && (lost.count_ones() as usize) < leases.len(),
        );
        lost
    }

    /// Does something with the item of each lease that counts. Gives the others, and those for which that fails.
    fn each(
        &mut self,
        leases: &[u64],
        ends_attempt: bool,
        mut each: impl FnMut(&mut Line, u64) -> bool,
    ) -> u128 {
        let mut lost = 0;
        for (place, lease) in leases.iter().enumerate() {
            let holder = self.holder(*lease);
            if ends_attempt && holder.is_none() {
                self.queues.values_mut().for_each(|line| line.report_late(*lease, self.clock));
            }
            let counts =
                holder.is_some_and(|(queue, id)| each(self.queues.get_mut(&queue).unwrap(), id));
            lost |= u128::from(!counts) << place;
            if let Some((queue, _)) = holder.filter(|_| counts) {
                self.note_use(queue);
                self.supersede_letters(queue);
                self.pass_on_dead(queue);
            }
        }
        lost
    }

    fn note_use(&mut self, queue: QueueId) {
        self.queues.get_mut(&queue).into_iter().for_each(|line| line.used_at = self.clock);
    }

    /// The queue and the item of a lease that counts.
    fn holder(&self, lease: u64) -> Option<(QueueId, u64)> {
        self.queues.iter().find_map(|(queue, line)| {
            let (id, _) = line.items.iter().find(|(_, item)| item.lease == lease && item.runs())?;
            Some((*queue, *id))
        })
    }

    fn find(&self, name: &str) -> Option<QueueId> {
        let name = Name::from(name);
        self.queues.iter().find(|(_, line)| line.name == name).map(|(id, _)| *id)
    }

    fn line(&mut self, name: &str) -> Result<&mut Line, Rejection> {
        self.find(name).and_then(|id| self.queues.get_mut(&id)).ok_or(Rejection::NameNotFound)
    }

    fn at(&mut self, queue: QueueId) -> &mut Line {
        self.queues.get_mut(&queue).expect("it is there")
    }

    fn make(&mut self, name: &str) -> QueueId {
        if let Some(id) = self.find(name) {
            return id;
        }
        self.last_id += 1;
        self.queues.insert(self.last_id, Line::new(Name::from(name), self.highest_item.max(1)));
        self.last_id
    }

    fn delete(&mut self, queue: QueueId) {
        let line = self.queues.remove(&queue).expect("it is there");
        self.hit("children_deleted", line.report(queue).children > 0);
        self.highest_item = self.highest_item.max(line.next_id);
    }
}

fn batches_of(work: &JobOp) -> Vec<Batch<'_>> {
    work.batches().zip(0..).map(|((name, items), place)| (name, items, place)).collect()
}

/// The answer to a call whose batches got these ids, and whose publications made these copies.
fn answer_of(batches: &[Vec<u64>], publications: &[Copies]) -> JobReply {
    let first = |ids: &Vec<u64>| ids.iter().copied().find(|id| *id > 0).unwrap_or(0);
    let firsts = batches.iter().map(first).chain(publications.iter().map(|it| it.packed()));
    let mut ids = NewIds::default();
    ids.firsts.iter_mut().zip(firsts).for_each(|(place, first)| *place = first);
    for (place, id) in batches.iter().flatten().enumerate() {
        ids.skipped |= u128::from(*id == 0) << place;
    }
    match (batches.len() + publications.len(), ids.skipped) {
        (0 | 1, 0) => JobReply::Pushed { first: ids.firsts[0] },
        _ => JobReply::Stored(Box::new(ids)),
    }
}
