//! `ftqueue outbox-schema`: the SQL that creates an outbox.

use std::io::{self, Write as _};

use clap::Args;

use super::name::{CHANNEL, TableArguments};
use crate::cli::exit::Exit;

/// PostgreSQL cuts names at 63 bytes, which could make two of the longer ones equal.
const MAX_NAME: usize = 54;

/// The arguments of `outbox-schema`.
#[derive(Args, Debug)]
#[command(after_help = "\
It needs PostgreSQL 14 or later. Run it again after an upgrade, or on the table of Django or SQLAlchemy: it keeps a table that exists. Its first run on a table revokes what default privileges have granted there.

With another --table, the functions are named after it: billing_outbox has billing_send, billing_publish, billing_signal and billing_cancel.

Examples:
  ftqueue outbox-schema | psql --single-transaction shop
  psql shop -c \"SELECT ftqueue_send('charge', jsonb_build_object('order', 7), delay => '5 min')\"")]
pub(crate) struct SchemaArguments {
    #[command(flatten)]
    table: TableArguments,
}

/// Runs the command.
///
/// # Errors
/// When the output cannot be written.
pub(crate) fn run(arguments: &SchemaArguments) -> io::Result<Exit> {
    let table = &arguments.table.table;
    if table.name.len() > MAX_NAME {
        crate::cli::complain(&format!("the name of a new table can have up to {MAX_NAME} bytes"));
        return Ok(Exit::Usage);
    }
    let prefix = table.name.strip_suffix("_outbox").unwrap_or(&table.name);
    // PostgreSQL does not convert json to jsonb in a call, so these functions exist for both. A literal would fit either. But
    // PostgreSQL prefers text to varchar, so the first parameter then decides.
    let senders = [("text", "jsonb"), ("varchar", "json")].map(|(text, json)| {
        include_str!("senders.sql").replace("{text}", text).replace("{json}", json)
    });
    let mut sql = include_str!("schema.sql")
        .replace("{senders}", &senders.join("\n"))
        .replace("{prefix}", prefix)
        .replace("{table}", &table.quoted())
        .replace("{name}", &table.name)
        .replace("{channel}", CHANNEL);
    let internal = ["add_row", "add_call", "field", "varint", "time", "seconds", "short", "wake"];
    for function in ["send", "publish", "signal", "cancel"].into_iter().chain(internal) {
        let name = table.beside(&format!("{prefix}_{function}"));
        sql = sql.replace(&format!("{{{function}}}"), &name);
    }
    io::stdout().write_all(sql.as_bytes())?;
    Ok(Exit::Ok)
}
