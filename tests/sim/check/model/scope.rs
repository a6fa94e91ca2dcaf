//! What the model can judge from [`Level::V0_7`] on: all that the life cycle of that level leaves as it was in 0.6.0.

use ftqueue::testing::work::{Content, ItemAction, JobOp, State, Way};
use ftqueue::testing::{Command, InternalOp, Level};

use super::Model;
use super::line::Line;

impl Model {
    /// False if the two life cycles can differ from this command on. The model must have judged all before it.
    pub(crate) fn can_judge(&self, command: &Command) -> bool {
        match command {
            Command::Internal(internal) => {
                !matches!(**internal, InternalOp::Raise { level } if level >= Level::V0_7)
                    || self.queues.values().all(Line::is_beyond_life_cycle)
            }
            Command::Job(work) => self.level < Level::V0_7 || self.is_unchanged(work),
            Command::Integer(_) | Command::Configure(_) | Command::InForce(_) => true,
        }
    }

    fn is_unchanged(&self, work: &JobOp) -> bool {
        let jobs =
            |queue: &str| self.find(queue).into_iter().flat_map(|id| self.queues[&id].items.iter());
        match work {
            JobOp::Save(_) | JobOp::Signal { .. } => false,
            JobOp::Set { texts, .. } => texts.on_failure.is_empty() && texts.undoes.is_empty(),
            JobOp::SetSchedule { schedule, .. } => is_unchanged(&schedule.item),
            // A dead letter that returns keeps the id with which it was sent.
            JobOp::Move { queue, to, ids, way, .. } => {
                let home = to.as_deref().and_then(|name| self.find(name));
                let is_home = |source: &str| home.is_some() && self.find(source) == home;
                *way == Way::ByTask
                    && !jobs(queue)
                        .any(|(id, it)| ids.contains(id) && it.source().is_some_and(is_home))
            }
            JobOp::Retry { queue, ids } if ids.is_empty() => {
                jobs(queue).all(|(_, it)| it.state != State::Dead || it.has_failed())
            }
            // A cancelled job is not settled until its worker has stopped.
            JobOp::Change { queue, action: ItemAction::Cancel, selection } => !jobs(queue)
                .filter(|(id, it)| selection.ids.contains(id) && it.is_among(selection))
                .any(|(_, it)| it.state == State::Leased),
            JobOp::Change { action, .. } => {
                matches!(action, ItemAction::Retry | ItemAction::RetryNow | ItemAction::Remove)
            }
            _ => work.items().all(is_unchanged),
        }
    }
}

impl Line {
    /// Whether it has nothing that the two life cycles treat differently.
    fn is_beyond_life_cycle(&self) -> bool {
        self.texts.on_failure.is_empty()
            && self.schedules.values().all(|(_, it)| is_unchanged(&it.item))
            && self.items.values().all(|it| it.is_on_its_own())
    }
}

fn is_unchanged(job: &Content) -> bool {
    let options = job.options();
    options.key.is_none() && options.on_failure.is_none()
}
