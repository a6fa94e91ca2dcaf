//! Sends batches so that a named `send` can be run again, and continues where it ended.
//!
//! The same input makes the same batches, and each has the next number. The replicas answer a number that they know with its
//! first answer. Three cases need more:
//!
//! - They know only the last numbers: see [`Resumed`].
//! - A batch was refused because a queue was full. That stays the answer to its number.
//! - The input ended early, so the last batch was short. The full batch does not match its number.
//!
//! In the last two, the rest of the batch goes out under a spare name, which every run derives in the same way. So later batches
//! keep their numbers.

use ring::digest::{SHA256, digest};

use crate::cli::call::{Resumed, forgotten_through};
use crate::client::{Called, Failure, NewJob};
use crate::model::operation::RequestName;
use crate::model::text::hex;

/// How many jobs went which way.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct Counts {
    pub added: u64,
    /// The replicas knew them from an earlier try.
    pub duplicate: u64,
    /// An earlier run sent them, and their ids are forgotten.
    pub skipped: u64,
}

impl Counts {
    /// How many are known to be sent. Skipped ones count once a duplicate has confirmed them.
    pub(super) fn sent(self) -> u64 {
        self.added + self.duplicate + if self.duplicate > 0 { self.skipped } else { 0 }
    }
}

/// The failed call that ends a `send`. It has its batch's request name.
pub(super) type Failed<T> = Box<Called<T>>;

/// The batches of one `send` or `publish`. `T` is the answer to one.
pub(super) struct Batches<T> {
    /// That of the next batch, if the user gave one.
    name: Option<RequestName>,
    /// Whether an earlier run may have seen only the beginning of the input.
    may_be_longer: bool,
    resumed: Resumed<T>,
    pub counts: Counts,
}

impl<T> Batches<T> {
    pub(super) fn new(name: Option<RequestName>, may_be_longer: bool) -> Self {
        Self { name, may_be_longer, resumed: Resumed::default(), counts: Counts::default() }
    }

    /// Sends the next batch by `push`, and gives each answer to `sent`, with the number of its jobs.
    pub(super) async fn send(
        &mut self,
        items: &[NewJob],
        mut push: impl AsyncFnMut(&[NewJob], Option<RequestName>) -> Called<T>,
        mut sent: impl FnMut(usize, T),
    ) -> Result<(), Failed<T>> {
        let Some(own) = self.name.clone() else {
            let called = push(items, None).await;
            let Ok(answered) = called.result else { return Err(called.into()) };
            self.counts.added += items.len() as u64;
            sent(items.len(), answered.answer);
            return Ok(());
        };
        self.name = Some(RequestName { number: own.number.saturating_add(1), ..own.clone() });
        let (mut name, mut done) = (own.clone(), 0);
        while done < items.len() {
            let rest = &items[done..];
            if self.resumed.skips(Some(&own)) {
                self.counts.skipped += rest.len() as u64;
                break;
            }
            let mut called = push(rest, Some(name.clone())).await;
            let mut length = rest.len();
            // The name is taken, so none of these calls adds anything.
            while self.may_be_longer && length > 1 && is_reused(&called) {
                length -= 1;
                called = push(&rest[..length], Some(name.clone())).await;
            }
            if name == own {
                let Some(judged) = self.resumed.judge(called) else { continue };
                called = judged;
            }
            match called.result {
                Ok(answered) => {
                    let Counts { added, duplicate, .. } = &mut self.counts;
                    *(if answered.duplicate { duplicate } else { added }) += length as u64;
                    sent(length, answered.answer);
                    done += length;
                    name = spare(&own, done);
                }
                Err(ref failure) if was_full(failure) && name == own => name = spare(&own, done),
                Err(ref failure) if was_full(failure) => name.number += 1,
                // All numbers of a spare name but its last were refused.
                Err(ref failure) => match forgotten_through(failure)
                    .filter(|last| name != own && *last >= name.number)
                {
                    Some(last) => name.number = last.saturating_add(1),
                    None => return Err(Called { request: Some(own), ..called }.into()),
                },
            }
        }
        Ok(())
    }

    /// The input has ended. That is a failure if nothing has shown that it is the input of the earlier run.
    pub(super) fn end(&mut self) -> Result<(), Failed<T>> {
        self.resumed.unconfirmed().map_or(Ok(()), |called| Err(called.into()))
    }
}

fn is_reused<T>(called: &Called<T>) -> bool {
    called.result.as_ref().is_err_and(|failure| failure.reason == "REQUEST_REUSED")
}

/// Whether this is the cached reply to an earlier try that was refused for lack of space.
fn was_full(failure: &Failure) -> bool {
    ["ITEMS_FULL", "QUEUES_FULL", "QUEUE_AT_LIMIT"].contains(&failure.reason.as_str())
        && failure.metadata.contains_key("duplicate")
}

/// The first name for the jobs of a batch after the first `done`. Changing this would double jobs across an upgrade.
fn spare(batch: &RequestName, done: usize) -> RequestName {
    let hash = digest(&SHA256, format!("{} {done} {}", batch.number, batch.client).as_bytes());
    RequestName { client: format!("send-{}", hex(&hash.as_ref()[..16])).into(), number: 1 }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::client::{Answered, FailureCause, Location};
    use crate::test_tools::Random;

    /// A queue with limited capacity, and the last 3 answers of each client.
    #[derive(Default)]
    struct Replicas {
        items: Vec<NewJob>,
        capacity: usize,
        /// What was asked, and whether it was added, by client and number.
        asked: BTreeMap<Box<str>, Vec<(Vec<NewJob>, bool)>>,
    }

    impl Replicas {
        fn push(&mut self, items: &[NewJob], name: &RequestName) -> Result<Answered<()>, Failure> {
            let refused = |reason: &str, key: &str, value: usize| {
                let metadata = [(key.to_owned(), value.to_string())].into();
                Err(Failure {
                    cause: FailureCause::Replica,
                    reason: reason.to_owned(),
                    metadata,
                    ..Failure::no_answer()
                })
            };
            let asked = self.asked.entry(name.client.clone()).or_default();
            let number = usize::try_from(name.number).unwrap();
            let duplicate = number <= asked.len();
            if !duplicate {
                let fits = self.items.len() + items.len() <= self.capacity;
                self.items.extend_from_slice(if fits { items } else { &[] });
                asked.push((items.to_vec(), fits));
            }
            match &asked[number - 1] {
                _ if number + 3 <= asked.len() => {
                    refused("REQUEST_FORGOTTEN", "forgotten_through", asked.len() - 3)
                }
                (first, _) if first != items => refused("REQUEST_REUSED", "", 0),
                (_, false) => refused("ITEMS_FULL", if duplicate { "duplicate" } else { "" }, 0),
                (_, true) => Ok(Answered { answer: (), sequence: 1, duplicate }),
            }
        }

        /// One run, which loses the answer to its call number `lost`.
        async fn import(&mut self, input: &[NewJob], lost: usize) -> Result<Counts, Failed<()>> {
            let mut batches =
                Batches::new(Some(RequestName { client: "import".into(), number: 1 }), true);
            let mut calls = 0;
            for batch in input.chunks(4) {
                let push = async |items: &[NewJob], request: Option<RequestName>| {
                    calls += 1;
                    let result = self.push(items, request.as_ref().unwrap());
                    let result = if calls == lost { Err(Failure::no_answer()) } else { result };
                    let location = Location { endpoint: "a:1".parse().unwrap(), address: None };
                    Called { location, request, result }
                };
                batches.send(batch, push, |_, ()| ()).await?;
            }
            batches.end().map(|()| batches.counts)
        }
    }

    #[tokio::test]
    async fn full_queues_short_input_and_lost_answers_neither_lose_nor_double_a_line() {
        let input: Vec<_> = (0..100).map(|line| NewJob::new(line.to_string())).collect();
        for seed in 1..200 {
            let mut random = Random::new(seed);
            let mut below = |most: u64| usize::try_from(random.next() % most).unwrap();
            let mut replicas = Replicas::default();
            for _ in 0..20 {
                replicas.capacity += below(30).saturating_sub(18);
                let read = input.len().min(replicas.items.len() + below(12));
                drop(replicas.import(&input[..read], below(20)).await);
                assert!(input.starts_with(&replicas.items), "seed {seed}");
            }
            replicas.capacity = usize::MAX;
            let missing = (input.len() - replicas.items.len()) as u64;
            let Counts { added, duplicate, skipped } = replicas.import(&input, 0).await.unwrap();
            assert_eq!((added, duplicate + skipped), (missing, 100 - missing), "seed {seed}");
            assert_eq!(replicas.items, input, "seed {seed}");
        }
    }
}
