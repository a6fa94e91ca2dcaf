//! The name of the outbox's table, and the names that follow from it.

use std::str::FromStr;

use clap::Args;

/// The channel on which the trigger of each outbox notifies.
pub(super) const CHANNEL: &str = "ftqueue_outbox";

/// Which table is the outbox.
#[derive(Args, Debug)]
pub(super) struct TableArguments {
    /// The outbox's table, as NAME or SCHEMA.NAME. Case matters
    #[arg(long, env = "FTQUEUE_OUTBOX_TABLE", value_name = "NAME")]
    #[arg(default_value = "ftqueue_outbox")]
    pub(super) table: TableName,
}

/// A table, with or without its schema. No part has a character that could end a quotation in SQL.
#[derive(Clone, Debug)]
pub(super) struct TableName {
    schema: Option<String>,
    /// Without its schema, and not quoted.
    pub(super) name: String,
}

impl TableName {
    /// The table, for SQL.
    pub(super) fn quoted(&self) -> String {
        self.beside(&self.name)
    }

    /// Something else in the table's schema, for SQL.
    pub(super) fn beside(&self, name: &str) -> String {
        match &self.schema {
            Some(schema) => format!("\"{schema}\".\"{name}\""),
            None => format!("\"{name}\""),
        }
    }
}

impl FromStr for TableName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (schema, name) = text.split_once('.').map_or((None, text), |it| (Some(it.0), it.1));
        let is_plain = |part: &str| {
            (1..=63).contains(&part.len())
                && part.chars().all(|letter| letter.is_alphanumeric() || "_-".contains(letter))
        };
        if !(is_plain(name) && schema.is_none_or(is_plain)) {
            return Err("expected NAME or SCHEMA.NAME, each with 1 to 63 letters, digits, _ or -");
        }
        Ok(Self { schema: schema.map(str::to_owned), name: name.to_owned() })
    }
}
