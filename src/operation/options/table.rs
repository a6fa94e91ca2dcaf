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
            $(#[doc = $doc:literal])* $(#[cfg($cfg:meta)])?
            $name:ident: $type:ty = $default:expr, $tag:literal, $level:ident, $range:expr, $field:literal $refusal:literal;
        )*}
    ) => {
        options! {
            $(#[$changes_doc])* #[derive(Copy)] struct $changes {
                $($(#[doc = $doc])* $(#[cfg($cfg)])? $name: $type, $tag, $level, $range, $field $refusal;)*
            }
        }

        $(#[$whole_doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub struct $whole {
            $($(#[doc = $doc])* $(#[cfg($cfg)])? pub $name: $type,)*
        }

        impl Default for $whole {
            fn default() -> Self {
                Self { $($(#[cfg($cfg)])? $name: $default,)* }
            }
        }

        impl $whole {
            /// The same after these changes.
            pub(crate) fn with(self, changes: &$changes) -> Self {
                Self { $($(#[cfg($cfg)])? $name: changes.$name.unwrap_or(self.$name),)* }
            }

            /// The values that differ from their defaults.
            pub(crate) fn changes(&self) -> $changes {
                let default = Self::default();
                $changes { $($(#[cfg($cfg)])? $name: (self.$name != default.$name).then_some(self.$name),)* }
            }
        }
    };
    (
        $(#[$attribute:meta])* struct $options:ident {$(
            $(#[doc = $doc:literal])* $(#[cfg($cfg:meta)])?
            $name:ident: $type:ty, $tag:literal, $level:ident, $range:expr, $field:literal $refusal:literal;
        )*}
    ) => {
        $(#[$attribute])*
        #[derive(Clone, PartialEq, Eq, Hash, Default, Debug)]
        pub struct $options {
            $($(#[doc = $doc])* $(#[cfg($cfg)])? pub $name: Option<$type>,)*
        }

        #[allow(unused_imports, unused_variables, reason = "a table can be empty")]
        const _: () = {
            use $crate::operation::options::{Field, Options, Row, Value, longest};

            impl Options for $options {
                const ROWS: &'static [Row] = &[$($(#[cfg($cfg)])? Row {
                    tag: $tag,
                    level: $crate::types::Level::$level,
                    kind: <$type>::KIND,
                    range: *$range.start() as i128..=*$range.end() as i128,
                    field: $field,
                    refusal: $refusal,
                },)*];

                fn get(&self, tag: u8) -> Option<Value<'_>> {
                    match tag {
                        $($(#[cfg($cfg)])? $tag => self.$name.as_ref().map(Field::value),)*
                        _ => None,
                    }
                }

                fn put(&mut self, tag: u8, value: Value<'_>) -> bool {
                    match tag {
                        $($(#[cfg($cfg)])? $tag => {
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
