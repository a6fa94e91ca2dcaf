//! Log messages about a replica's service: whether it answers calls, and which other replicas were lost or came back. Each
//! gets one line. The replica itself logs the steps in between, at `debug`.

use std::time::Duration;

use tracing::{error, info, warn};

use crate::core::messages::event::Reason;
use crate::core::replica::{Readiness, Replica, View};
use crate::model::types::{Instant, Member, ReplicaId, in_words};

/// How long calls go unanswered before the reason is logged, and before a changed reason is logged again.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What was logged last.
#[derive(Debug, Default)]
pub(super) struct ServiceLog {
    /// The view in which calls are answered; none while they are not.
    view: Option<View>,
    /// Why they are not, if that was logged.
    why: Option<String>,
    /// When calls stopped being answered, or when the reason was logged.
    since: Option<Instant>,
}

/// What is worth a line.
#[derive(Clone, PartialEq, Eq, Debug)]
enum News {
    /// Calls are answered.
    Serves,
    /// They are not any more.
    Stopped(String),
    /// They still are not.
    Waits(String),
    /// They will not be, until an operator acts.
    Diverged(String),
    /// Another replica was removed from the view.
    Lost(ReplicaId),
    /// Another replica was added to the view, or has been restarted.
    Back(ReplicaId),
    /// A member has become passive, or takes turns again.
    Slow(ReplicaId, bool),
}

impl ServiceLog {
    /// Logs what has changed, if anything.
    pub(super) fn tell(&mut self, now: Instant, replica: &Replica) {
        let delivered = replica.delivered_through();
        let view = replica.view().filter(|view| view.start <= delivered);
        for news in self.news(now, replica.readiness(), view) {
            let members = || view.map(members).unwrap_or_default();
            match news {
                News::Serves => info!(view = members(), "serving calls"),
                News::Stopped(reason) => {
                    warn!(reason, "no longer serving calls: 'ftqueue status' says what to do");
                }
                News::Waits(reason) => info!(reason, "not serving calls yet"),
                News::Diverged(reason) => {
                    error!(
                        reason,
                        "this replica has calls that the cluster lost: 'ftqueue status' says what to do"
                    );
                }
                News::Lost(peer) => {
                    let peers = replica.report(now).peers;
                    let reason =
                        peers.into_iter().find(|one| one.id == peer).and_then(|one| one.suspected);
                    info!(%peer, reason, view = members(), "replica removed from the view");
                }
                News::Back(peer) => {
                    info!(%peer, view = members(), "replica added to the view")
                }
                News::Slow(peer, true) => {
                    warn!(%peer, "replica is slow, and takes no turns: check its CPU limit and its network");
                }
                News::Slow(peer, false) => info!(%peer, "replica takes turns again"),
            }
        }
    }

    /// What has changed. `view` is this replica's view, once its first entry is delivered.
    fn news(&mut self, now: Instant, readiness: &Readiness, view: Option<&View>) -> Vec<News> {
        match (readiness, view) {
            // Calls only wait during a view change, and the next view may have the same members.
            (Readiness::Ready, None) => Vec::new(),
            (Readiness::Ready, Some(view)) => {
                let news = match &self.view {
                    Some(before) if before.number == view.number => return Vec::new(),
                    Some(before) => changes(before, view),
                    None => vec![News::Serves],
                };
                *self = Self { view: Some(view.clone()), why: None, since: None };
                news
            }
            (Readiness::NotReady(reason, why), _) => {
                let stopped = self.view.take().is_some();
                let waited = now.since(*self.since.get_or_insert(now)) >= TIMEOUT;
                if !stopped && (!waited || self.why.as_ref() == Some(why)) {
                    return Vec::new();
                }
                (self.why, self.since) = (Some(why.clone()), Some(now));
                vec![match reason {
                    Reason::Diverged => News::Diverged(why.clone()),
                    _ if stopped => News::Stopped(why.clone()),
                    _ => News::Waits(why.clone()),
                }]
            }
        }
    }
}

fn changes(before: &View, after: &View) -> Vec<News> {
    let lost = before.members.iter().filter(|one| after.incarnation_of(one.id).is_none());
    let back = after.members.iter().filter(|one| !before.members.contains(one));
    let slow = after.members.iter().filter_map(|&Member { id, .. }| {
        let is_slow = after.passive.contains(id);
        (is_slow != before.passive.contains(id)).then_some(News::Slow(id, is_slow))
    });
    let news = lost.map(|one| News::Lost(one.id)).chain(back.map(|one| News::Back(one.id)));
    news.chain(slow).collect()
}

fn members(view: &View) -> String {
    in_words(&view.members.iter().map(|member| member.id).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::replica::Reason;
    use crate::model::types::{Incarnation, Quorum, ReplicaSet, Seq, ViewNumber};

    fn at(seconds: u64) -> Instant {
        Instant(seconds * 1_000_000_000)
    }

    fn view(round: u64, members: &[(u8, u64)]) -> View {
        let member = |(id, incarnation): &(u8, u64)| Member {
            id: ReplicaId(*id),
            incarnation: Incarnation(*incarnation),
        };
        let number = ViewNumber { round, proposer: ReplicaId(0) };
        View {
            number,
            members: members.iter().map(member).collect(),
            start: Seq(1),
            quorum: Quorum::of(ReplicaSet::below(3)),
            passive: ReplicaSet::EMPTY,
        }
    }

    fn not_ready(why: &str) -> Readiness {
        Readiness::NotReady(Reason::NoMajority, why.to_owned())
    }

    #[test]
    fn a_loss_and_a_return_are_one_line_each() {
        let mut log = ServiceLog::default();
        let mut news = |view: Option<&View>| log.news(at(1), &Readiness::Ready, view);
        let all = view(1, &[(0, 1), (1, 1), (2, 1)]);
        assert_eq!(news(Some(&all)), [News::Serves]);
        assert_eq!(news(Some(&all)), []);
        assert_eq!(news(None), [], "the view changes");
        assert_eq!(news(Some(&view(2, &[(0, 1), (2, 1)]))), [News::Lost(ReplicaId(1))]);
        assert_eq!(news(Some(&view(3, &[(0, 1), (1, 2), (2, 1)]))), [News::Back(ReplicaId(1))]);
        assert_eq!(news(Some(&view(4, &[(0, 1), (1, 3), (2, 1)]))), [News::Back(ReplicaId(1))]);
        assert_eq!(news(Some(&view(5, &[(0, 1), (1, 3), (2, 1)]))), [], "all are there as before");
        let all = [(0, 1), (1, 3), (2, 1)];
        let slow = View { passive: ReplicaSet::of(ReplicaId(2)), ..view(6, &all) };
        assert_eq!(news(Some(&slow)), [News::Slow(ReplicaId(2), true)]);
        assert_eq!(news(Some(&view(7, &all))), [News::Slow(ReplicaId(2), false)]);
    }

    #[test]
    fn that_calls_are_not_answered_is_told_at_once_after_service_and_else_when_it_lasts() {
        let mut log = ServiceLog::default();
        assert_eq!(log.news(at(1), &not_ready("alone"), None), []);
        assert_eq!(log.news(at(5), &not_ready("alone"), None), []);
        assert_eq!(log.news(at(6), &not_ready("alone"), None), [News::Waits("alone".to_owned())]);
        assert_eq!(log.news(at(20), &not_ready("alone"), None), [], "it was told");
        assert_eq!(
            log.news(at(20), &not_ready("1 of 9"), None),
            [News::Waits("1 of 9".to_owned())]
        );
        assert_eq!(log.news(at(21), &not_ready("2 of 9"), None), []);
        let all = view(1, &[(0, 1)]);
        assert_eq!(log.news(at(22), &Readiness::Ready, Some(&all)), [News::Serves]);
        assert_eq!(
            log.news(at(23), &not_ready("full"), Some(&all)),
            [News::Stopped("full".to_owned())]
        );
        assert_eq!(log.news(at(40), &not_ready("full"), Some(&all)), []);
        assert_eq!(log.news(at(41), &Readiness::Ready, Some(&all)), [News::Serves]);
    }
}
