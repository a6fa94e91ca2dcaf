//! What the options in `proto/` say about each call. `build/calls.rs` implements these traits for all requests.

use std::fmt;

use prost::Message;
use prost_types::Duration;

use super::proto::{self, RequestName};

/// A release of FTQueue: major, minor and patch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Version(pub u16, pub u16, pub u16);

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

/// A field that replicas before some release do not know.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct NewField {
    pub since: Version,
    pub name: &'static str,
}

/// A request, or a message within one.
pub(crate) trait Fields {
    /// The newest field that is set, at any depth, and that a replica must not ignore. None is later than `NEWEST_FIELD`.
    fn newest(&self) -> Option<NewField>;
}

/// The request of a call with one response. The defaults are for messages without the field in question.
pub(crate) trait Call: Message + Clone + Fields {
    type Answer: Message + Default + 'static;
    const NAME: &str;
    const PATH: &str;
    /// The first release that has it.
    const SINCE: Version;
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

pub(crate) use generated::NEWEST_FIELD;

#[allow(clippy::all, clippy::use_self, unused_qualifications)]
mod generated {
    use super::{Call, Duration, Fields, NewField, RequestName, Version, proto};

    include!(concat!(env!("OUT_DIR"), "/calls.rs"));
}

#[cfg(test)]
mod tests {
    use super::proto::change_items_request::Action;
    use super::proto::*;
    use super::{Call as _, Fields as _};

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

    #[test]
    fn the_newest_field_is_found_at_any_depth_unless_it_is_harmless() {
        let newest = |items: &[NewItem]| {
            let pushes = vec![Batch { items: items.to_vec(), ..Default::default() }];
            let new = CommitRequest { pushes, ..Default::default() }.newest()?;
            Some(format!("{} {}", new.name, new.since))
        };
        let items = [
            NewItem::default(),
            NewItem { ttl: Some(Default::default()), ..Default::default() },
            NewItem { replace: true, ..Default::default() },
        ];
        assert_eq!(newest(&items[..1]), None);
        assert_eq!(newest(&items[..2]).unwrap(), "ttl 0.3.0");
        assert_eq!(newest(&items).unwrap(), "replace 0.4.0");
        assert_eq!(ReleaseRequest { snooze: true, ..Default::default() }.newest(), None);
    }
}
