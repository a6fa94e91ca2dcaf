//! Why a retry has left jobs dead, in the words that all clients print. So they name no flag of a command.

use std::collections::BTreeMap;

use crate::core::jobs::queue::{LeftDead, Obstacle};
use crate::model::text::shown;
use crate::net::proto::{self, left_dead::Reason};
use crate::server::callers::Right;
use crate::server::monitor::Viewer;

/// How many jobs stay dead for each obstacle, and the first of them.
#[derive(Default)]
pub(super) struct Tally(BTreeMap<Obstacle, (u32, LeftDead)>);

impl Tally {
    pub(super) fn add(&mut self, all: impl IntoIterator<Item = LeftDead>) {
        all.into_iter().for_each(|it| self.0.entry(it.obstacle).or_insert((0, it)).0 += 1);
    }

    pub(super) fn count(&self) -> u32 {
        self.0.values().map(|(count, _)| count).sum()
    }

    pub(super) fn shown_to(self, viewer: &Viewer) -> Vec<proto::LeftDead> {
        let entry = |(count, first): (u32, LeftDead)| {
            let (reason, message) = explained(&first, viewer);
            proto::LeftDead { reason: reason.into(), count, id: first.id, message }
        };
        self.0.into_values().map(entry).collect()
    }
}

fn explained(
    LeftDead { obstacle, culprit: (queue, id, task), has_lost_child, .. }: &LeftDead,
    viewer: &Viewer,
) -> (Reason, String) {
    let (job, name, task) = match viewer.has(Right::Any, queue) {
        true => (
            format!("job {id} in {}", shown(queue.to_string())),
            shown(queue.to_string()).to_string(),
            shown(task.clone()).to_string(),
        ),
        false => {
            ("a job of its flow in another queue".to_owned(), "QUEUE".to_owned(), "TASK".to_owned())
        }
    };
    let choose = match has_lost_child {
        true => {
            "a child was removed, so its join fails again unless that allows failures: retry it from the start, which repeats all its steps and children"
        }
        false => "resume it to keep its saved steps, or retry it from the start to repeat them",
    };
    match obstacle {
        Obstacle::FlowEnded => (
            Reason::FlowEnded,
            format!(
                "{job} was cancelled or has expired, and its flow ended with it: retry that job by its id"
            ),
        ),
        Obstacle::Outdated => (
            Reason::Outdated,
            format!(
                "{job} is outdated, because a later job with its key has run: to run it all the same, let that one end, and free the key. \
                 A failure handler needs no free key: retry it by its id"
            ),
        ),
        Obstacle::KeyUsed => (
            Reason::KeyUsed,
            format!(
                "the key of {job} was used since: let the other job with it end, or free the key if it is kept and you want that work done twice"
            ),
        ),
        Obstacle::UndoesNotSet => (
            Reason::UndoesNotSet,
            format!(
                "the failure handler of {job} has begun, or that job went on after a step's error, and may have undone its saved steps: say if it does, by the task's option `undoes` \
                 or by `ftqueue set {name} --undoes {task}=true` (or false), as it was when the handler ran. Or choose for this retry: {choose}"
            ),
        ),
        Obstacle::UndoFailed => (
            Reason::NotUndone,
            format!(
                "the work of {job} was not wholly undone, because a failure handler in its flow has failed: retry that handler first, \
                 or cancel it if you have undone the work yourself; or resume the job to keep its saved steps"
            ),
        ),
        Obstacle::NotUndone => (
            Reason::NotUndone,
            format!(
                "the work of {job} was not wholly undone, because a child or a failure handler was cancelled or removed, or it went on after a step's error. \
                 Check what is left of it, and choose: {choose}"
            ),
        ),
        Obstacle::Gone => (
            Reason::Gone,
            format!(
                "{job} is being removed, or is the failure handler of a job that is gone: only its id retries such a handler"
            ),
        ),
        Obstacle::OutOfReach => (
            Reason::OutOfReach,
            format!(
                "the flow of {job} begins in a queue that you cannot manage, or over 100 jobs above it: retry its first job"
            ),
        ),
    }
}
