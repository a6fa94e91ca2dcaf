//! Turns a table of options into structs.

/// Declares a struct with an optional field for each row, and implements [`super::Options`] for it.
///
/// ```text
/// name: type, tag, level, range, "field in the API" "what is wrong with a value outside the range";
/// ```
///
/// With two structs, each row has `= default` after its type. The first struct then holds the value of every option, and
/// the second one holds changes to it.
macro_rules! options {
    (
        $(#[$whole_doc:meta])* struct $whole:ident;
        $(#[$changes_doc:meta])* struct $changes:ident {$(
            $(#[doc = $doc:literal])*
            $name:ident: $type:ty = $default:expr, $tag:literal, $level:ident, $range:expr, $field:literal $refusal:literal;
        )*}
    ) => {
        options! {
            $(#[$changes_doc])* #[derive(Copy)] struct $changes {
                $($(#[doc = $doc])* $name: $type, $tag, $level, $range, $field $refusal;)*
            }
        }

        $(#[$whole_doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub struct $whole {
            $($(#[doc = $doc])* pub $name: $type,)*
        }

        impl Default for $whole {
            fn default() -> Self {
                Self::DEFAULT
            }
        }

        impl $whole {
            pub(crate) const DEFAULT: Self = Self { $($name: $default,)* };

            /// The same after these changes.
            pub(crate) fn with(self, changes: &$changes) -> Self {
                Self { $($name: changes.$name.unwrap_or(self.$name),)* }
            }

            /// All values.
            pub(crate) fn values(&self) -> $changes {
                $changes { $($name: Some(self.$name),)* }
            }

            /// The values that differ from their defaults.
            pub(crate) fn changes(&self) -> $changes {
                let default = Self::default();
                $changes { $($name: (self.$name != default.$name).then_some(self.$name),)* }
            }
        }
    };
    (
        $(#[$attribute:meta])* struct $options:ident {$(
            $(#[doc = $doc:literal])*
            $name:ident: $type:ty, $tag:literal, $level:ident, $range:expr, $field:literal $refusal:literal;
        )*}
    ) => {
        $(#[$attribute])*
        #[derive(Clone, PartialEq, Eq, Hash, Default, Debug)]
        pub struct $options {
            $($(#[doc = $doc])* pub $name: Option<$type>,)*
        }

        const _: () = {
            use $crate::model::operation::options::{Field, Options, Row, Value, longest};

            impl Options for $options {
                const ROWS: &'static [Row] = &[$(Row {
                    tag: $tag,
                    level: $crate::model::types::Level::$level,
                    kind: <$type>::KIND,
                    range: *$range.start() as i128..=*$range.end() as i128,
                    field: $field,
                    refusal: $refusal,
                },)*];

                fn get(&self, tag: u8) -> Option<Value<'_>> {
                    match tag {
                        $($tag => self.$name.as_ref().map(Field::value),)*
                        _ => None,
                    }
                }

                fn put(&mut self, tag: u8, value: Value<'_>) -> bool {
                    match tag {
                        $($tag => {
                            self.$name = Field::of(value);
                            self.$name.is_some()
                        })*
                        _ => false,
                    }
                }
            }

            longest($options::ROWS);
        };
    };
}

pub(crate) use options;
