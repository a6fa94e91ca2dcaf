//! The conditions and one-time names of the model. It forgets no name.

use ftqueue::testing::work::{JobOp, JobReply};
use ftqueue::testing::{Condition, Rejection, Terms};

use super::Model;

/// How many more jobs and bytes a queue takes from work that cannot wait.
pub(super) const BEYOND: [u64; 2] = [1_000, 16 << 20];

/// A push or a signal with a one-time name that was not rejected.
pub(super) struct Stored {
    name: [u64; 2],
    queue: Box<str>,
    bodies: Vec<Vec<u8>>,
    sequence: u64,
    reply: JobReply,
}

impl Model {
    /// Executes the call with this sequence. If it only repeats an earlier one, also gives that one's sequence.
    pub(crate) fn call(
        &mut self,
        work: &JobOp,
        terms: Terms,
        sequence: u64,
    ) -> (Result<JobReply, Rejection>, Option<u64>) {
        self.queues.values_mut().for_each(|line| line.timing = terms.timing);
        let more = if terms.exceeds_limits { BEYOND } else { [0, 0] };
        self.leeway = (!work.leases().is_empty()).then_some(more);
        let (name, queue, bodies) = match (terms.one_time_name, work) {
            (Some(name), JobOp::Push { queue, items }) => {
                (name, queue, Vec::from_iter(items.iter().map(|it| it.body().to_vec())))
            }
            (Some(name), JobOp::Signal { queue, by, signal }) => {
                (name, queue, vec![format!("{by:?} {}", signal.name).into_bytes()])
            }
            _ => return (self.counted(|it| it.work(work, terms.condition)), None),
        };
        let is_same = |it: &&Stored| it.name == name && it.queue == *queue && it.bodies == bodies;
        if let Some(first) = self.stored.iter().find(is_same) {
            let answer = (Ok(first.reply.clone()), Some(first.sequence));
            self.hit(
                if matches!(work, JobOp::Push { .. }) {
                    "one_time_push_repeated"
                } else {
                    "signal_repeated"
                },
                true,
            );
            return answer;
        }
        let result = self.counted(|it| it.work(work, terms.condition));
        if let Ok(reply) = result.clone() {
            self.stored.push(Stored { name, queue: queue.clone(), bodies, sequence, reply });
        }
        (result, None)
    }

    pub(super) fn check(&mut self, work: &JobOp, condition: Condition) -> Result<(), Rejection> {
        let names: Vec<&str> = match work {
            JobOp::Receive { queues, .. } => queues.iter().map(|name| &**name).collect(),
            JobOp::Set { queue, .. } => vec![queue],
            _ => work.batches().map(|(name, _)| name).collect(),
        };
        let found = names.iter().filter_map(|name| self.find(name)).count();
        let result = match condition {
            Condition::Exists if found < names.len() => Err(Rejection::NameNotFound),
            Condition::IsNew if found > 0 => Err(Rejection::NameTaken),
            _ => Ok(()),
        };
        self.hit("queue_missed", result == Err(Rejection::NameNotFound));
        result
    }
}
