//! A queue's settings as people meet them. The flags of `ftqueue set`, the commands' output and JSON, and the console's list and
//! dialog all come from one table.
//!
//! A row here is a field of the API. The rows in `model/operation/work/tables.rs` are what is stored: a rate has three of those,
//! and the dead-letter queue has none.

mod table;
mod value;

pub(crate) use self::table::SETTINGS;
pub(crate) use self::value::Value;
use crate::net::proto::SetQueueRequest;

/// What a setting's value means.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Switch,
    /// 0 is no limit.
    Count,
    /// The same in bytes.
    Size,
    /// A time that 0 turns off.
    Time,
    /// A time that cannot be 0.
    Delay,
    Rate,
    /// A queue's name, or empty.
    Queue,
}

/// One row. The console gets it as JSON.
#[derive(serde::Serialize)]
pub(crate) struct Setting {
    /// Its field in the API, which is also its name among the overrides.
    pub name: &'static str,
    /// Whether that is a field of `Policy`.
    pub in_policy: bool,
    pub kind: Kind,
    /// Whether operators change it in an incident. The console's dialog has these.
    pub is_limit: bool,
    /// Its name in the console.
    pub label: &'static str,
    /// How the console shows it, with `{}` for the value.
    pub shown: &'static str,
    /// What the console shows while it is off. If that is empty, the list leaves it out.
    pub off: &'static str,
    /// The help of its flag. Without one, it has no flag.
    #[serde(skip)]
    pub help: &'static str,
    /// What `ftqueue set` prints unless it is off, with `{}` for the value.
    #[serde(skip)]
    pub phrase: &'static str,
    /// A request can hold every setting, so it also stands for the values of a queue.
    #[serde(skip)]
    pub get: fn(&SetQueueRequest) -> Option<Value>,
    /// False if the value does not fit the field.
    #[serde(skip)]
    pub set: fn(&mut SetQueueRequest, Value) -> bool,
}

impl Setting {
    /// Its name in the commands' JSON, without a unit.
    pub(crate) fn short_name(&self) -> &'static str {
        self.name.trim_end_matches("_duration")
    }

    /// Its flag, without the hyphens in front.
    pub(crate) fn flag(&self) -> String {
        self.short_name().replace('_', "-")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use prost_reflect::DescriptorPool;

    use super::*;
    use crate::net::proto::DESCRIPTORS;

    #[test]
    fn each_field_of_a_policy_has_its_row() {
        let pool = DescriptorPool::decode(DESCRIPTORS).unwrap();
        let policy = pool.get_message_by_name("ftqueue.v1.Policy").unwrap();
        let fields: BTreeSet<_> = policy.fields().map(|it| it.name().to_owned()).collect();
        let rows = SETTINGS.iter().filter(|it| it.in_policy).map(|it| it.name);
        // That is another spelling of `rate`.
        assert_eq!(fields, rows.chain(["max_per_hour"]).map(str::to_owned).collect());
    }
}
