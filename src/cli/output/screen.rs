//! Text as a terminal shows it.

use std::io::{self, IsTerminal as _};

use comfy_table::{ContentArrangement, Table};

/// The width that every terminal has.
pub(crate) const WIDTH: u16 = 80;

/// Wraps a table's cells to that width, but only on a terminal: in a pipe, `grep` and `awk` need each name in one piece.
pub(crate) fn fit(table: &mut Table) {
    table.set_content_arrangement(ContentArrangement::Dynamic);
    if io::stdout().is_terminal() {
        table.set_width(WIDTH);
    }
}

/// A paragraph in lines of that width. Words that are longer have a line of their own. It can contain text from a replica,
/// so control characters are removed.
pub(crate) fn wrapped(paragraph: &str) -> String {
    let mut lines = vec![String::new()];
    for word in words(paragraph) {
        let line = lines.last().map_or(0, |line| line.chars().count());
        if line > 0 && line + 1 + word.chars().count() > usize::from(WIDTH) {
            lines.push(String::new());
        }
        if let Some(line) = lines.last_mut() {
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(&word);
        }
    }
    lines.join("\n")
}

/// A command in quotes counts as one word, so that it can be pasted.
fn words(paragraph: &str) -> Vec<String> {
    let (mut words, mut is_in_command) = (Vec::<String>::new(), false);
    for word in paragraph.split_whitespace() {
        let shown: String = word.chars().filter(|letter| !letter.is_control()).collect();
        match words.last_mut().filter(|_| is_in_command) {
            Some(command) => command.extend([" ", shown.as_str()]),
            None => words.push(shown),
        }
        is_in_command = word == "'ftqueue" || is_in_command && !word.contains('\'');
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_as_long_as_they_may_be() {
        let word = "123456789";
        let text = [word; 9].join(" ");
        assert_eq!(wrapped(&text), format!("{}\n{word}", [word; 8].join(" ")));
        assert_eq!(wrapped(&[word; 8].join(" ")).len(), 79);
        let long = "x".repeat(90);
        assert_eq!(wrapped(&format!("a {long} b")), format!("a\n{long}\nb"));
    }

    #[test]
    fn a_command_stays_on_one_line() {
        let (before, command) = ("x".repeat(60), "'ftqueue purge a --state dead'.");
        let text = format!("{before} {command} {before}");
        assert_eq!(wrapped(&text), format!("{before}\n{command}\n{before}"));
    }

    #[test]
    fn no_escape_sequence_gets_through() {
        assert_eq!(wrapped("why: \u{1b}[2Jno\nroom\u{7}"), "why: [2Jno room");
    }
}
