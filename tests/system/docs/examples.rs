//! The shell blocks of the pages.

use std::collections::BTreeMap;
use std::process::Command;

use super::page::{Block, Page};
use super::shell::Shell;
use crate::support::process::PROGRAM;

/// Stands in a page for output that is not shown, of any length.
const LEFT_OUT: &str = "…";

/// Runs a page's examples. Gives how many commands ran, and what went wrong.
pub(crate) fn run(page: &Page) -> (usize, Vec<String>) {
    let mut wrong = Vec::new();
    let mut examples = Vec::new();
    for block in page.blocks() {
        let is_shell = ["sh", "console"].contains(&block.language.as_str());
        match block.marker.as_deref() {
            Some("run") => examples.push((block, false)),
            Some("run: numbers differ") => examples.push((block, true)),
            Some(
                "run: the cluster" | "run: curl" | "run: grpcurl" | "run: python" | "run: secured"
                | "test command",
            ) => {}
            Some(marker) if marker.starts_with("not run: ") => {}
            _ if is_shell => {
                wrong.push(format!("{}: no marker says if it is run", page.at(block.line)))
            }
            _ => {}
        }
    }
    if examples.is_empty() {
        return (0, wrong);
    }
    let shell = Shell::start();
    let mut ran = 0;
    for (block, numbers_differ) in examples {
        for (command, expected) in commands(&block) {
            ran += 1;
            let (succeeded, seen) = shell.execute(&command);
            let masked = |text: &str| if numbers_differ { mask(text) } else { text.to_owned() };
            if !succeeded || !matches(&masked(&expected), &masked(&seen)) {
                let place = page.at(block.line);
                wrong.push(format!(
                    "{place}: {command}\n--- expected\n{expected}--- seen\n{seen}---"
                ));
            }
        }
    }
    (ran, wrong)
}

/// The commands of a block, each with the output that the page shows.
fn commands(block: &Block) -> Vec<(String, String)> {
    if block.language == "sh" {
        return vec![(block.lines.join("\n"), format!("{LEFT_OUT}\n"))];
    }
    let mut commands: Vec<(String, String)> = Vec::new();
    for line in &block.lines {
        match (line.strip_prefix("$ "), commands.last_mut()) {
            (Some(command), _) => commands.push((command.to_owned(), String::new())),
            (None, Some((_, output))) => *output += &format!("{line}\n"),
            (None, None) => panic!("line {}: a console block begins with a command", block.line),
        }
    }
    commands
}

/// Whether some output is what a page shows of it.
fn matches(expected: &str, seen: &str) -> bool {
    let left_out = format!("{LEFT_OUT}\n");
    match expected.split_once(&left_out) {
        None => expected == seen,
        Some((before, after)) => {
            seen.strip_prefix(before).is_some_and(|rest| rest.ends_with(after))
        }
    }
}

/// The same with one sign for each number, be it decimal or hexadecimal.
fn mask(text: &str) -> String {
    let (mut masked, mut word) = (String::new(), String::new());
    for letter in text.chars().chain(['\n']) {
        if letter.is_ascii_hexdigit() {
            word.push(letter);
            continue;
        }
        let is_number = word.contains(|digit: char| digit.is_ascii_digit());
        masked += if is_number { "#" } else { &word };
        masked.push(letter);
        word.clear();
    }
    masked
}

/// The flags that a page gives to a command that does not have them, in blocks and in the text.
pub(crate) fn unknown_flags(page: &Page) -> Vec<String> {
    let mut helps = BTreeMap::new();
    let mut unknown = Vec::new();
    let code = page.prose().flat_map(|(line, text)| {
        text.split('`').skip(1).step_by(2).map(move |code| (line, code.to_owned()))
    });
    let blocks = page.blocks().into_iter().filter(|block| block.language != "text");
    let blocks = blocks.map(|block| (block.line, block.lines.join("\n").replace("\\\n", " ")));
    for (line, code) in code.chain(blocks) {
        for call in code.lines().flat_map(|line| line.split("ftqueue ").skip(1)) {
            let mut words = call.split_whitespace();
            let is_command = |word: &&str| {
                word.starts_with(char::is_alphabetic)
                    && word.chars().all(|letter| letter.is_alphabetic() || letter == '-')
            };
            let Some(command) = words.next().filter(is_command) else { continue };
            let inner = words.clone().next().filter(is_command).unwrap_or_default().to_owned();
            let key = (command.to_owned(), inner);
            let help = helps.entry(key).or_insert_with_key(|(command, inner)| help(command, inner));
            let flags = words.take_while(|word| *word != "#").filter(|word| word.starts_with("--"));
            let known =
                |flag: &&str| help.split_whitespace().any(|word| word.trim_matches(',') == *flag);
            for flag in flags.filter(|flag| !known(flag)) {
                unknown.push(format!("{}: ftqueue {command} {flag}", page.at(line)));
            }
        }
    }
    unknown
}

/// `inner` is the word after the command. It counts if the command has commands of its own, as `schedule` has.
fn help(command: &str, inner: &str) -> String {
    let of = |words: &[&str]| {
        let output = Command::new(PROGRAM).args(words).arg("--help").output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let outer = of(&[command]);
    if outer.contains("\nCommands:\n") && !inner.is_empty() { of(&[command, inner]) } else { outer }
}
