//! A run that is told as a story: its calls and pauses come from a script, its trace is kept.

use super::{Happening, Report, World};
use crate::check::check_answers;
use crate::options::{Cut, Fault, MILLISECOND};
use crate::story::{Asked, Fate, Story, Told};
use crate::workers::{WorkCall, Workers};
use crate::workload::{Call, Outcome};

impl World {
    /// What the story says of the datagram that was read last, sent to `to`.
    pub(super) fn told_exit(&mut self, from: usize, to: usize) -> Option<Fate> {
        let (story, read) = (self.story.as_mut()?, self.last_read[from].1.as_ref()?);
        let fate = story.fate(self.now, from, to, read);
        story.sent(self.now, from, to, read, fate);
        fate
    }

    /// Schedules a story's calls and pauses.
    pub(crate) fn tell(&mut self, story: Story, asked: Asked, events: Vec<(u64, Told)>) {
        self.story = Some(story);
        for (at, node, action) in asked.calls {
            let call = self.workload.tell(node, action);
            self.schedule(at, Happening::Told { node, call });
        }
        let mut workers = Workers::of_story(self.options.replicas);
        for (at, node, work, wait) in asked.work {
            let told = Told::Work(workers.tell(node, work, wait));
            self.schedule(at, Happening::Script { told });
        }
        self.workers = Some(workers);
        for (at, told) in events {
            self.schedule(at, Happening::Script { told });
        }
    }

    /// Runs to a point in time, or to an early end. Returns the story's trace.
    pub(crate) fn run_until(mut self, until: u64) -> Story {
        while self.next_at() <= until {
            self.step();
            if let Some(cause) = self.early_end {
                return self.story.expect("a story is told").ended_early(self.now, cause);
            }
        }
        let work = self.workers.as_ref().map_or(&[][..], |workers| &workers.calls);
        check_answers(&self.workload.calls, work, &self.ledger, &self.options);
        self.story.expect("a story is told")
    }

    /// Runs to a point in time with nobody calling; the network's faults do not end meanwhile.
    pub(crate) fn run_idle(mut self, until: u64) -> Report {
        self.story = Some(Story::default());
        while self.next_at() <= until {
            self.step();
        }
        self.report()
    }

    /// The script says that something happens.
    pub(super) fn scripted(&mut self, told: Told) {
        match told {
            Told::Pause(node, duration) => {
                let duration_ms = duration / MILLISECOND;
                self.story_line(format_args!("r{node}        pauses for {duration_ms} ms"));
                self.nodes[node].paused_until = self.now + duration;
            }
            Told::Crash(node) => self.crash(node, true),
            Told::Restart(node) => self.start(node),
            Told::LogUnreadable(node) => {
                self.story_line(format_args!("r{node}        cannot read its log back"));
                self.nodes[node].inbox.push(ftqueue::testing::Event::LogUnreadable);
                self.wake_soon(node);
            }
            Told::RollBack(node) => {
                self.options.not_upgraded.push(node);
                self.start(node);
            }
            Told::Leave(node) => {
                self.story_line(format_args!("r{node}        is told to leave"));
                self.fault(node, Fault::Leave);
            }
            Told::LoseDisk(node, how) => {
                self.story_line(format_args!("r{node}        has another disk: {how:?}"));
                self.lose_disk(node, how, MILLISECOND);
            }
            Told::Sync(node, duration) => {
                let duration_ms = duration / MILLISECOND;
                self.story_line(format_args!("r{node}        has syncs of {duration_ms} ms"));
                self.options.sync[node] = (duration, duration);
            }
            Told::Hang(node) => {
                self.story_line(format_args!("r{node}        has a disk that hangs"));
                self.nodes[node].hangs = true;
            }
            Told::Unhang(node) => {
                self.story_line(format_args!("r{node}        has a disk that works again"));
                self.nodes[node].hangs = false;
            }
            Told::CopyDisk(node) => {
                self.story_line(format_args!("r{node}        has its disk copied"));
                self.nodes[node].copy_disk();
            }
            Told::Cut(from, to) => {
                self.story_line(format_args!("r{from} -/ r{to}"));
                self.network.cut(Cut { from, to, since: 0, until: u64::MAX });
            }
            Told::Work(call) => self.ask_work(call),
            Told::Gone(node) => {
                self.story_line(format_args!("r{node}        has no workers any more"));
                self.workers_go(node);
            }
            Told::Answered => {
                let asked = 1..self.now;
                let lacks = |call: &Call| {
                    asked.contains(&call.invoked)
                        && !matches!(call.outcome, Outcome::Executed { .. })
                };
                let lacking = self.workload.calls.iter().filter(|call| lacks(call)).count();
                let lacks = |call: &&WorkCall| {
                    asked.contains(&call.invoked) && !call.gone && !call.is_served()
                };
                let workers = self.workers.iter().flat_map(|workers| &workers.calls);
                let lacking = lacking + workers.filter(lacks).count();
                assert_eq!(lacking, 0, "calls that should have been answered");
            }
            Told::Members(count) => {
                let views = self.nodes.iter().filter_map(|node| node.replica.as_ref()?.view());
                let newest = views.clone().map(|view| view.number).max();
                let of_it = views.filter(|view| Some(view.number) == newest);
                let sizes: Vec<_> = of_it.map(|view| view.members.len()).collect();
                assert_eq!(sizes, vec![count; count], "those who should be members of one view");
            }
            Told::Passive(views, ids) => {
                let last = self.views.values().next_back().expect("a view");
                let passive = Vec::from_iter(last.passive.iter().map(|id| id.0));
                let wanted = Vec::from_iter(ids.into_iter().flatten());
                assert_eq!(
                    (self.views.len(), passive),
                    (views, wanted),
                    "views, and who is passive"
                );
            }
            Told::Quick(since, most) => {
                for call in &self.workload.calls {
                    let is_done = matches!(call.outcome, Outcome::Executed { .. });
                    let end = if is_done { call.returned } else { self.now };
                    let took = end.saturating_sub(call.invoked);
                    assert!(call.invoked < since || took <= most, "a call takes {took} ns");
                }
            }
            Told::List(node, places) => self.tell_list(node, places),
            Told::Join(node, places) => self.tell_join(node, places),
            Told::InForce(places) => {
                let seen = &self.list.seen;
                assert!(
                    seen.in_force && seen.slots == self.list_of(places),
                    "another list is in force: {seen:?}"
                );
                self.check_replaced_are_unheard();
            }
            Told::Ended(node) => {
                assert!(self.nodes[node].replica.is_none(), "r{node} should have ended")
            }
            Told::Heal => {
                self.story_line("all links are whole again");
                self.network.heal();
            }
        }
    }

    pub(super) fn told(&mut self, node: usize, call: usize) {
        self.workload.calls[call].invoked = self.now;
        let action = self.workload.calls[call].action;
        self.story_line(format_args!("r{node}        is asked {action:?}"));
        self.ask(call);
    }

    /// Of what replicas do among themselves.
    pub(super) fn ring_line(&mut self, what: impl std::fmt::Display) {
        if let Some(story) = &mut self.story {
            story.ring_line(self.now, &what.to_string());
        }
    }

    pub(super) fn story_line(&mut self, what: impl std::fmt::Display) {
        if let Some(story) = &mut self.story {
            story.line(self.now, &what.to_string());
        }
    }
}
