//! Records, messages and tables.

use std::io::{self, Write as _};

use comfy_table::{CellAlignment, Table, presets};
use serde::Serialize;

use crate::cli::output::screen::fit;
use crate::model::text::{shown_apart, shown_json};

/// Prints a record as a line of JSON.
pub(crate) fn print(record: &impl Serialize) -> io::Result<()> {
    let line = shown_json(serde_json::to_string(record)?);
    writeln!(io::stdout(), "{line}")
}

/// Prints a message for people. A failed write does not affect the calls.
pub(crate) fn tell(text: &str) {
    writeln!(io::stderr(), "{text}").unwrap_or_default();
}

/// A number of jobs, in words.
pub(crate) fn jobs(count: u64) -> String {
    if count == 1 { "1 job".to_owned() } else { format!("{count} jobs") }
}

/// A queue's name in a sentence.
pub(crate) fn named(queue: &str) -> String {
    shown_apart(queue)
}

/// An empty table; these columns have numbers.
pub(crate) fn table(header: &[&str], numbers: std::ops::Range<usize>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    fit(&mut table);
    table.set_header(header);
    for column in numbers {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}
