//! No lease and no item's id is given out twice, whatever is lost or restored. Otherwise, a worker that still has an old lease
//! could finish the item of another worker.

use super::Queues;
use crate::core::planted::planted;
use crate::model::types::ViewNumber;

/// More leases or items than a cluster gives out in a millisecond.
const PER_ROUND: u64 = 1 << 10;
/// More milliseconds than have passed since 1970, until 2109. A member that lies may say more.
const MOST_ROUNDS: u64 = 1 << 42;

impl Queues {
    /// The cluster's random id; 0 until it has one.
    pub(crate) fn cluster_id(&self) -> u64 {
        self.cluster_id
    }

    /// A new cluster's leases start from the clock, so that a worker of an earlier cluster at its address holds none of them.
    pub(in crate::core::jobs::queue) fn identify(&mut self, id: u64, now: u64) {
        if self.cluster_id == 0 && !self.is_frozen() {
            self.cluster_id = id;
            if self.last_lease == 0 {
                self.last_lease = now.min(MOST_ROUNDS) * PER_ROUND;
            }
        }
    }

    /// The state goes on as that of a new cluster, which may not be mistaken for the old one: its further leases and items
    /// have higher numbers than the old one can have given out since, and than those of other clusters that began with
    /// the same state. `cluster` is 1 to 4,096, by the new one's name.
    pub(crate) fn begin_cluster(&mut self, cluster: u64) {
        // Its members give it an id of its own.
        self.cluster_id = 0;
        self.skip_numbers(cluster << 36);
    }

    /// What follows in the log is of this view. Where its number is far above that of the one before, an operator accepted a
    /// loss between them, and what is lost may have given out more numbers.
    pub(super) fn enter_view(&mut self, view: ViewNumber) {
        let before = ViewNumber { round: self.round, ..view };
        let rounds = view.round.saturating_sub(before.round);
        self.round = view.round;
        if self.has_worked && rounds >= before.gap_of_loss(self.level) {
            self.skip_lost_numbers(rounds);
        }
    }

    /// The state was read, and the last entry that it stands for is of this view.
    pub(crate) fn go_on_in(&mut self, view: ViewNumber) {
        self.round = view.round;
    }

    /// The first call of `Queues` is executed, as far as this log knows: there may have been others, and they were lost.
    pub(super) fn begin_numbers(&mut self) {
        if self.round >= ViewNumber::NONE.gap_of_loss(self.level) {
            self.skip_lost_numbers(self.round);
        }
    }

    /// After a loss, rounds follow the clock in milliseconds. So this skips more than the lost entries can have given out, and
    /// more after each further loss.
    fn skip_lost_numbers(&mut self, rounds: u64) {
        self.skip_numbers(rounds.min(MOST_ROUNDS) * PER_ROUND);
    }

    fn skip_numbers(&mut self, more: u64) {
        if planted!(in self.planted, ReuseLeases) {
            return;
        }
        self.last_lease += more;
        // Where nobody called `Queues`, nobody knows an item's id, and integers take least room where ids have no gap.
        if self.has_worked {
            self.least_id += more;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::jobs::queue::Limits;
    use crate::core::planted::PlantedBug;
    use crate::model::operation::work::{Content, JobOp, JobReply};
    use crate::model::operation::{Operation, Reply};
    use crate::model::types::{Incarnation, Level, Member, ReplicaId};

    const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };

    fn view(round: u64) -> ViewNumber {
        ViewNumber { round, proposer: ReplicaId(0) }
    }

    /// Pushes an item and receives it; gives its id and lease.
    fn hand_out(queues: &mut Queues) -> (u64, u64) {
        let items = vec![Content::new(1, Vec::new(), b"a")];
        let push = Operation::new(JobOp::Push { queue: "mail".into(), items }, None);
        let receive = JobOp::Receive {
            queues: vec!["mail".into()],
            most: 1,
            lease: None,
            extras: Default::default(),
        };
        queues.deliver(ORIGIN, &push);
        let executed = queues.deliver(ORIGIN, &Operation::new(receive, None)).unwrap();
        match executed.result {
            Ok(Reply::Job(JobReply::Received(items))) => (items[0].id, items[0].lease),
            other => panic!("{other:?}"),
        }
    }

    /// What a cluster gives out once its log has gone on with these views, from one state.
    fn given_out(worked: bool, rounds: &[u64], planted: Option<PlantedBug>) -> Vec<(u64, u64)> {
        let mut queues = Queues::new(Limits::DEFAULT);
        queues.plant(planted);
        queues.begin_view(view(1), &[ORIGIN]);
        if worked {
            hand_out(&mut queues);
        }
        rounds.iter().for_each(|round| queues.begin_view(view(*round), &[ORIGIN]));
        (0..5).map(|_| hand_out(&mut queues)).collect()
    }

    /// Whether what each cluster gives out is above all that those before it did.
    fn rise(worked: bool, planted: Option<PlantedBug>) -> bool {
        let now = 1_800_000_000_000;
        // Nothing is lost; then all of that is, and then all that followed the first loss.
        let clusters = [&[2, 3][..], &[now, now + 1], &[now + 60_000]];
        let given = clusters.map(|rounds| given_out(worked, rounds, planted)).concat();
        given.is_sorted_by(|one, other| one.0 < other.0 && one.1 < other.1)
    }

    #[test]
    fn no_number_comes_again_after_a_loss() {
        for worked in [false, true] {
            assert!(rise(worked, None));
            #[cfg(feature = "planted-bugs")]
            assert!(!rise(worked, Some(PlantedBug::ReuseLeases)));
        }
        assert_eq!(given_out(false, &[2, 3], None)[0], (1, 1), "a view is no loss");
    }

    #[test]
    fn a_loss_a_second_after_another_skips_numbers_once_all_replicas_would() {
        let now = 1_800_000_000_000;
        for (level, rounds, skipped) in [
            (Level::V0_6, [now, now + 1000], 1000 * PER_ROUND),
            (Level::V0_5, [now, now + 1000], 0),
            (Level::V0_6, [now, now + 3], 0),
            (Level::V0_6, [2, 1002], 0),
        ] {
            let mut queues = Queues::new(Limits::DEFAULT);
            queues.level = level;
            let [first, second] = rounds.map(|round| {
                queues.begin_view(view(round), &[ORIGIN]);
                hand_out(&mut queues).1
            });
            assert_eq!(second - first - 1, skipped, "{level:?} {rounds:?}");
        }
    }
}
