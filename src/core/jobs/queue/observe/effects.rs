//! The running hash of what operations did. Replicas of two releases compare it, so it can only change with a new level.

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{Item, JobReply};
use crate::model::operation::{Answer, Executed, Reply};

impl Queues {
    /// Extends the hash `before` by the operation that was just executed: by its response, and by the totals that it left.
    pub(crate) fn hash_effects(&self, before: u64, executed: Option<&Executed>) -> u64 {
        let mut digest = Digest::new();
        add(&mut digest, &[before, self.clock, self.last_lease]);
        add(&mut digest, &self.by_state);
        if let Some(Executed { sequence, result, .. }) = executed {
            add(&mut digest, &[*sequence, result.is_ok().into()]);
            match result {
                Ok(Reply::Integer(answer)) => add_answer(&mut digest, *answer),
                Ok(Reply::Job(reply)) => add_reply(&mut digest, reply),
                Ok(Reply::Configured(_)) | Err(_) => {}
            }
        }
        digest.finish()
    }
}

fn add(digest: &mut Digest, words: &[u64]) {
    words.iter().for_each(|word| digest.add(*word));
}

fn add_answer(digest: &mut Digest, answer: Answer) {
    match answer {
        Answer::Queue(number) | Answer::Label(Some(number)) | Answer::Item(Some(number)) => {
            digest.add(number.cast_unsigned());
        }
        Answer::Size(size) => digest.add(size),
        Answer::Destroyed | Answer::Pushed | Answer::Label(None) | Answer::Item(None) => {}
    }
}

fn add_reply(digest: &mut Digest, reply: &JobReply) {
    match reply {
        JobReply::Pushed { first } => digest.add(*first),
        JobReply::Stored(ids) => {
            add(digest, &ids.firsts);
            digest.add_bytes(&ids.skipped.to_le_bytes());
        }
        JobReply::Exchanged(lost, _) | JobReply::Lost(lost) => {
            digest.add_bytes(&lost.to_le_bytes())
        }
        JobReply::Changed(count) => digest.add((*count).into()),
        JobReply::ChangedExcept(count, skipped) => add(digest, &[*count, *skipped].map(u64::from)),
        JobReply::Saved(children, _) => add(digest, &children.numbers()),
        JobReply::Signalled(id, ends_wait) => add(digest, &[*id, (*ends_wait).into()]),
        // The others show parts of the state, which the hash of the whole state covers.
        _ => {}
    }
    for Item { id, lease, attempts, content, .. } in reply.handed_out() {
        add(digest, &[*id, *lease, (*attempts).into()]);
        // A long body is still a stub here, wherever it lies.
        digest.add_hash_of(content.bytes());
    }
}
