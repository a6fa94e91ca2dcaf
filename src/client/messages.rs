//! A single try of any request of `proto/`, as its options demand.

use std::time::Duration;

use super::ask::on_the_wire;
use super::link::{Link, decode};
use super::{Answered, Ask, Failure};
use crate::model::operation::RequestName;
use crate::net::calls::Call;
use crate::net::proto;

impl<C: Call> Ask for C {
    type Answer = <C as Call>::Answer;

    fn is_named(&self) -> bool {
        C::TAKES_NAME
    }

    fn is_repeatable(&self) -> bool {
        Call::is_repeatable(self, C::TAKES_NAME)
    }

    fn wait(&self) -> Duration {
        let for_items = self.wait_for_items().and_then(proto::length).unwrap_or_default();
        for_items + time_to_upload(self.encoded_len())
    }

    async fn send(
        &self,
        link: Link,
        name: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<<C as Call>::Answer>, Failure> {
        let request = match name {
            Some(name) => {
                let mut named = self.clone();
                named.set_name(on_the_wire(name));
                named.encode_to_vec()
            }
            None => self.encode_to_vec(),
        };
        let answer = decode(link.unary(C::PATH, request, timeout).await?)?;
        // A call that is not ordered has no sequence.
        let (sequence, duplicate) = (C::sequence(&answer), C::is_duplicate(&answer));
        if sequence == Some(0) {
            return Err(Failure::bad_answer("the answer has no sequence"));
        }
        Ok(Answered { answer, sequence: sequence.unwrap_or(0), duplicate })
    }
}

/// A long push takes seconds on a slow link. A second try would only add to that load.
fn time_to_upload(bytes: usize) -> Duration {
    const PER_MIB: Duration = Duration::from_secs(10);
    match bytes >> 10 {
        ..64 => Duration::ZERO,
        kib => PER_MIB.mul_f64(kib.min(1_024) as f64 / 1_024.0),
    }
}
