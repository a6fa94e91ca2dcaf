//! An answer with stubs waits for its bodies, as in the API: they come from the files, from memory, or from other replicas.

use ftqueue::testing::work::{JobOp, JobReply, Released};
use ftqueue::testing::{BodyStatus, Executed, Reply};

use super::World;
use super::store::Chore;
use crate::options::{MILLISECOND, SECOND};
use crate::workload::Outcome;

/// How long an answer waits for its bodies: half of the shortest lease.
const TIMEOUT: u64 = SECOND / 2;
/// The API waits no longer than its call has left. Every fourth call has only this.
const SHORT_TIMEOUT: u64 = 20 * MILLISECOND;
/// The first and the longest pause between two looks.
const FIRST_PAUSE: u64 = 2 * MILLISECOND;
const LONGEST_PAUSE: u64 = 50 * MILLISECOND;
/// For how many seconds an item without its body is not handed out again. The API takes ten, which would only make runs longer.
const DELAY: u32 = 1;

/// An answer that lacks bodies.
pub(super) struct Incomplete {
    call: usize,
    answer: Executed,
    /// What is known of each of its bodies.
    found: Vec<BodyStatus>,
    until: u64,
    pause: u64,
}

/// For each content of an answer: the lease of its item, or the number of its result.
fn owners_of_contents(answer: &mut Executed) -> Vec<u64> {
    if let Ok(Reply::Job(JobReply::Results(page))) = &answer.result {
        return page.results.iter().map(|(number, _)| *number).collect();
    }
    answer.items_mut().iter().flat_map(|item| item.contents().map(|_| item.lease)).collect()
}

impl World {
    /// A call of `Queues` was executed. It ends once its answer has the bodies, or has waited long enough.
    pub(super) fn end_with_bodies(&mut self, node: usize, call: usize, mut answer: Executed) {
        let found = answer.contents_mut().map(|content| match content.stub() {
            Some(_) => BodyStatus::Coming,
            None => BodyStatus::Here(content.clone()),
        });
        let found: Vec<_> = found.collect();
        let timeout = if call % 4 == 3 { SHORT_TIMEOUT } else { TIMEOUT };
        let (until, pause) = (self.now + timeout, FIRST_PAUSE);
        let answer = Incomplete { call, answer, found, until, pause };
        if answer.found.contains(&BodyStatus::Coming) {
            let after = self.body_random.below(MILLISECOND);
            self.begin_chore(node, after, Chore::Complete(Box::new(answer)));
        } else {
            self.hand_out(node, answer);
        }
    }

    /// Looks for the bodies that an answer still lacks.
    pub(super) fn complete(&mut self, index: usize, mut open: Incomplete) {
        let node = &mut self.nodes[index];
        let (Some(replica), true) = (&mut node.replica, node.working.contains(&open.call)) else {
            return;
        };
        for (content, found) in open.answer.contents_mut().zip(&mut open.found) {
            let Some(stub) = content.stub() else { continue };
            if *found != BodyStatus::Coming || node.hangs {
                continue;
            }
            let read = node.store.files.read(&node.disk.bodies(), &[stub]);
            *found = match read.expect("only damage fails a read").pop().flatten() {
                Some(body) => {
                    self.probes.hit("body_read_for_answer");
                    let pushed = self.bodies.content(stub, self.ledger.entries());
                    assert!(body == pushed.shared(), "r{index} reads other bytes for {stub:?}");
                    BodyStatus::Here(pushed.clone())
                }
                None => replica.look_for_body(stub),
            };
        }
        if open.found.contains(&BodyStatus::Coming) && self.now < open.until {
            self.probes.hit("answer_waits_for_body");
            self.wake_soon(index);
            let pause = open.pause;
            open.pause = LONGEST_PAUSE.min(2 * pause);
            return self.begin_chore(index, pause, Chore::Complete(Box::new(open)));
        }
        self.hand_out(index, open);
    }

    /// Ends a call with the bodies that came, and releases the items of the others.
    fn hand_out(&mut self, index: usize, Incomplete { call, mut answer, found, .. }: Incomplete) {
        let (mut late, mut lost) = (Vec::new(), Vec::new());
        let owners = owners_of_contents(&mut answer);
        for ((content, found), owner) in answer.contents_mut().zip(found).zip(owners) {
            let Some(stub) = content.stub() else { continue };
            if let BodyStatus::Here(whole) = found {
                *content = whole;
                continue;
            }
            if found == BodyStatus::Lost {
                self.probes.hit("body_lost");
                self.check_lost(index, stub);
                lost.push(owner);
            } else {
                self.probes.hit("body_late_or_gone");
                late.push(owner);
            }
            // The model still judges the rest of the item, and that the stub is the right one.
            *content = self.bodies.content(stub, self.ledger.entries()).clone();
        }
        // An item can lack both its body and its checkpoint.
        lost.dedup();
        late.dedup();
        late.retain(|owner| !lost.contains(owner));
        self.nodes[index].working.remove(&call);
        let workers = self.workers.as_mut().expect("it is their call");
        workers.calls[call].withheld = [&late[..], &lost].concat();
        let mut releases = Vec::new();
        if matches!(workers.calls[call].work, JobOp::Receive { .. }) {
            let kinds = [(late, Released::Untried(DELAY), ""), (lost, Released::Dead, "body lost")];
            for (leases, as_what, error) in kinds.into_iter().filter(|(all, ..)| !all.is_empty()) {
                let release = JobOp::Release { leases, as_what, error: error.into() };
                releases.push(workers.tell(index, release, None));
            }
        }
        let outcome = Outcome::Executed(answer);
        self.story_line(format_args!("r{index}        answers {}", outcome.told()));
        self.end_work(call, outcome);
        releases.into_iter().for_each(|release| self.ask_work(release));
    }
}
