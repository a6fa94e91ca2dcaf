//! The value of any setting, and the types of the fields that hold one.

use std::time::Duration;

use crate::net::proto::{self, Rate};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Value {
    Switch(bool),
    Number(u64),
    Time(Duration),
    Rate(Rate),
    Queue(String),
}

impl Value {
    /// Whether it turns its setting off, or lifts its limit.
    pub(crate) fn is_off(&self) -> bool {
        match self {
            Self::Switch(is_on) => !is_on,
            Self::Number(number) => *number == 0,
            Self::Time(time) => time.is_zero(),
            Self::Rate(rate) => rate.count == 0,
            Self::Queue(name) => name.is_empty(),
        }
    }
}

/// The type of a field in the API.
pub(super) trait Field: Sized {
    fn value(&self) -> Value;

    /// None if the value does not fit.
    fn of(value: Value) -> Option<Self>;
}

macro_rules! field {
    ($type:ty, $variant:ident, $value:expr, $of:expr) => {
        impl Field for $type {
            fn value(&self) -> Value {
                Value::$variant($value(self))
            }

            fn of(value: Value) -> Option<Self> {
                if let Value::$variant(inner) = value { $of(inner) } else { None }
            }
        }
    };
}

field!(bool, Switch, Self::clone, Some);
field!(u32, Number, |&number| u64::from(number), |number| Self::try_from(number).ok());
field!(u64, Number, Self::clone, Some);
field!(prost_types::Duration, Time, |&time| proto::length(time).unwrap_or_default(), |time| {
    Self::try_from(time).ok()
});
field!(Rate, Rate, Self::clone, Some);
field!(String, Queue, Self::clone, Some);
