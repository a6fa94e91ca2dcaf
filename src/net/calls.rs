//! What the options in `proto/` say about each call. `build/calls.rs` implements this trait for all requests.

use prost::Message;
use prost_types::Duration;

use super::proto::{self, RequestName};

/// The request of a call with one response. The defaults are for messages without the field in question.
pub(crate) trait Call: Message + Clone {
    type Answer: Message + Default + 'static;
    const NAME: &str;
    const PATH: &str;
    const TAKES_NAME: bool = false;

    /// Whether it can be sent again though it may have been executed.
    fn is_repeatable(&self, is_named: bool) -> bool;

    fn set_name(&mut self, _: RequestName) {}

    fn wait_for_items(&self) -> Option<Duration> {
        None
    }

    fn sequence(_: &Self::Answer) -> Option<u64> {
        None
    }

    fn is_duplicate(_: &Self::Answer) -> bool {
        false
    }
}

#[allow(clippy::all, clippy::use_self, unused_qualifications)]
mod generated {
    use super::{Call, Duration, RequestName, proto};

    include!(concat!(env!("OUT_DIR"), "/calls.rs"));
}

#[cfg(test)]
mod tests {
    use super::Call as _;
    use super::proto::change_items_request::Action;
    use super::proto::*;

    #[test]
    fn names_and_fields_decide_whether_a_request_is_repeatable() {
        let push = PushRequest::default();
        assert!(push.is_repeatable(true) && !push.is_repeatable(false));
        let set = |must_be_new| SetQueueRequest { must_be_new, ..Default::default() };
        assert!(set(false).is_repeatable(false) && !set(true).is_repeatable(false));
        let change = |action: Action, before_lease| {
            ChangeItemsRequest { action: action.into(), before_lease, ..Default::default() }
                .is_repeatable(false)
        };
        assert!(!change(Action::Retry, 0) && change(Action::Retry, 7) && change(Action::Remove, 0));
    }
}
