//! Asks before a command does what cannot be undone.

use std::io::{self, IsTerminal as _, Write as _};

use super::output::tell;
use crate::cli::exit::Exit;

/// Asks a person; gives the exit code if the answer is no, or nobody is there. No call may be in flight: a signal ends the
/// process.
pub(crate) fn refused(question: &str, nothing: &str) -> io::Result<Option<Exit>> {
    if !io::stdin().is_terminal() {
        tell(&format!("{question} Cannot ask without a terminal: pass --yes"));
        return Ok(Some(Exit::Usage));
    }
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    if ["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()) {
        return Ok(None);
    }
    tell(nothing);
    Ok(Some(Exit::Refused))
}
