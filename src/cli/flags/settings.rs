//! Settings: flags on the command line, or variables in the environment. One rule holds for both, in all commands: blanks
//! around a value or an item of a list are ignored, and so are empty items. An empty variable is not set, and a flag
//! overrides its variable.

use std::ffi::{OsStr, OsString};

use clap::builder::Resettable;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command, Error, Parser};

/// Reads a command line, whose first word is the program, and the variables that the command's flags name.
///
/// Clap can read variables itself, but an empty one is a value to it. So it gets them as flags instead.
///
/// # Errors
/// Clap's: what is wrong with an argument or a variable, or the help that was asked for.
pub(in crate::cli) fn parse<P: Parser>(
    line: Vec<OsString>,
    variable: impl Fn(&OsStr) -> Option<OsString>,
) -> Result<P, Error> {
    let declared = P::command();
    // The program, and the words of a command such as `schedule set`.
    let (mut command, mut names) = (&declared, 1);
    while let Some(inner) = line.get(names).and_then(|name| command.find_subcommand(name)) {
        (command, names) = (inner, names + 1);
    }
    let (words, taken) = complete(command, names, line.clone(), variable);
    let mut command = without_variables(declared.clone());
    let matches = command.try_get_matches_from_mut(words);
    let parsed = matches.and_then(|mut matches| {
        P::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command))
    });
    parsed.map_err(|error| match error.kind() {
        // This help names the variables.
        ErrorKind::DisplayHelp => declared.try_get_matches_from(line).err().unwrap_or(error),
        _ => with_variable(error, &taken),
    })
}

fn without_variables(command: Command) -> Command {
    command.mut_args(|argument| argument.env(Resettable::Reset)).mut_subcommands(without_variables)
}

/// The value of a variable, without the blanks around it. Nothing if it is not set, or empty.
pub(in crate::cli) fn variable(name: &str) -> Option<OsString> {
    let value = std::env::var_os(name)?;
    let value = value.to_str().map_or_else(|| value.clone(), |text| text.trim().into());
    Some(value).filter(|value| !value.is_empty())
}

/// A flag whose value comes from a variable.
struct Taken {
    flag: String,
    variable: String,
    takes_value: bool,
}

/// Trims the values in a command line, and adds a flag for each variable that is set and not overridden. Tells which.
fn complete(
    command: &Command,
    names: usize,
    line: Vec<OsString>,
    variable: impl Fn(&OsStr) -> Option<OsString>,
) -> (Vec<OsString>, Vec<Taken>) {
    let mut line = line.into_iter().peekable();
    let mut words: Vec<_> = line.by_ref().take(names).collect();
    let mut typed = Vec::new();
    // No flag follows `--`.
    while let Some(word) = line.next_if(|word| word != "--") {
        let Some((flag, value)) = flag_and_value(command, &word) else {
            words.push(word);
            continue;
        };
        typed.push(flag.get_id());
        match value {
            Some(value) => words.push(assignment(flag, &value)),
            None => {
                words.push(word);
                let value = line.next_if(|_| flag.get_action().takes_values());
                words.extend(value.map(|value| trimmed(flag, &value)));
            }
        }
    }
    let mut taken = Vec::new();
    for flag in command.get_arguments().filter(|flag| !typed.contains(&flag.get_id())) {
        let (Some(name), Some(long)) = (flag.get_env(), flag.get_long()) else { continue };
        let value = variable(name).map(|value| trimmed(flag, &value));
        let Some(value) = value.filter(|value| !value.is_empty()) else { continue };
        let takes_value = flag.get_action().takes_values();
        match yes_or_no(&value).filter(|_| !takes_value) {
            Some(true) => words.push(format!("--{long}").into()),
            Some(false) => {}
            None => words.push(assignment(flag, &value)),
        }
        let variable = name.to_string_lossy().into_owned();
        taken.push(Taken { flag: format!("--{long}"), variable, takes_value });
    }
    words.extend(line);
    (words, taken)
}

/// The flag that a word is, and the value that it has behind `=`.
fn flag_and_value<'a>(command: &'a Command, word: &OsStr) -> Option<(&'a Arg, Option<OsString>)> {
    let word = word.to_str()?.strip_prefix("--")?;
    let (name, value) = match word.split_once('=') {
        Some((name, value)) => (name, Some(value.into())),
        None => (word, None),
    };
    let is_called = |flag: &&Arg| {
        let aliases = flag.get_all_aliases().unwrap_or_default();
        flag.get_long() == Some(name) || aliases.contains(&name)
    };
    Some((command.get_arguments().find(is_called)?, value))
}

/// `--flag=value`.
fn assignment(flag: &Arg, value: &OsStr) -> OsString {
    let mut word = OsString::from(format!("--{}=", flag.get_long().unwrap_or_default()));
    word.push(trimmed(flag, value));
    word
}

/// A value without the blanks around it and around its items. What is not text is a path, and stays as it is.
fn trimmed(flag: &Arg, value: &OsStr) -> OsString {
    match (value.to_str(), flag.get_value_delimiter()) {
        (None, _) => value.to_owned(),
        (Some(text), None) => text.trim().into(),
        (Some(text), Some(delimiter)) => {
            let items = list(text, delimiter);
            items.join(&delimiter.to_string()).into()
        }
    }
}

/// The items of a list, without blanks around them and without empty ones. A list with nothing else is returned unchanged,
/// so that it is refused and does not turn into the default.
pub(crate) fn list(text: &str, delimiter: char) -> Vec<&str> {
    let items: Vec<_> =
        text.split(delimiter).map(str::trim).filter(|item| !item.is_empty()).collect();
    if items.is_empty() { vec![text.trim()] } else { items }
}

/// What the variable of a flag without a value says.
fn yes_or_no(value: &OsStr) -> Option<bool> {
    match value.to_str()?.to_ascii_lowercase().as_str() {
        "1" | "true" | "yes" | "on" | "t" | "y" => Some(true),
        "0" | "false" | "no" | "off" | "f" | "n" => Some(false),
        _ => None,
    }
}

/// Adds to an error which variable a wrong value comes from: the flag that the error names was not typed.
fn with_variable(mut error: Error, taken: &[Taken]) -> Error {
    let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else {
        return error;
    };
    let flag = argument.split([' ', '[', '=']).next().unwrap_or_default();
    if let Some(Taken { variable, takes_value, .. }) = taken.iter().find(|it| it.flag == flag) {
        let allowed = if *takes_value { "" } else { ", which must be true or false" };
        let tip = format!("the value is from the environment variable {variable}{allowed}");
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::time::Duration;

    use super::*;
    use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments, positive_duration};

    #[derive(Parser, Debug)]
    enum Program {
        Run(Arguments),
    }

    #[derive(clap::Args, Debug)]
    struct Arguments {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        output: OutputArguments,
        #[arg(long, env = "FTQUEUE_DATA")]
        data: Option<PathBuf>,
        #[arg(long, env = "FTQUEUE_ID")]
        id: u8,
        #[arg(long, env = "FTQUEUE_WARMUP", value_parser = positive_duration, default_value = "1s")]
        warmup: Duration,
        words: Vec<String>,
    }

    fn read(line: &[&str], variables: &[(&str, &str)]) -> Result<Arguments, String> {
        let line = ["ftqueue", "run"].iter().chain(line).map(OsString::from).collect();
        let value = |name: &OsStr| variables.iter().find(|(known, _)| name == *known);
        let parsed = parse(line, |name| value(name).map(|(_, value)| value.into()));
        parsed.map(|Program::Run(arguments)| arguments).map_err(|error| error.to_string())
    }

    #[test]
    fn an_empty_variable_is_not_set() {
        for empty in ["", " ", "\r\n"] {
            let names = ["ENDPOINTS", "TIMEOUT", "JSON", "DATA", "WARMUP"];
            let names = names.map(|name| format!("FTQUEUE_{name}"));
            let variables = names.each_ref().map(|name| (name.as_str(), empty));
            let read_them = read(&["--id", "1"], &variables).unwrap();
            assert_eq!((read_them.data, read_them.output.json), (None, false));
            assert_eq!(read_them.warmup, Duration::from_secs(1));
            assert_eq!(read_them.connection.endpoints.len(), 3);
            let missing = read(&[], &[("FTQUEUE_ID", empty)]).unwrap_err();
            assert!(missing.contains("required") && missing.contains("--id <ID>"), "{missing}");
        }
    }

    #[test]
    fn blanks_around_values_and_items_are_ignored() {
        let endpoints = " a:1, b:2 ,c:3\r";
        let expected = ["a:1", "b:2", "c:3"].map(|text| text.parse().unwrap());
        let by_variables =
            read(&[], &[("FTQUEUE_ENDPOINTS", endpoints), ("FTQUEUE_ID", " 7 ")]).unwrap();
        let typed = read(&["--endpoints", endpoints, "--id= 7 "], &[]).unwrap();
        for read in [by_variables, typed] {
            assert_eq!((read.connection.endpoints.as_slice(), read.id), (&expected[..], 7));
        }
    }

    #[test]
    fn a_flag_overrides_its_variable() {
        let variables = [("FTQUEUE_ENDPOINTS", "a:1"), ("FTQUEUE_ID", "x"), ("FTQUEUE_DATA", "/d")];
        let line =
            ["--endpoints", "b:1", "--endpoints=c:1", "--id", "2", "--", "--data", "no flag"];
        let read = read(&line, &variables).unwrap();
        assert_eq!(read.connection.endpoints, ["b:1", "c:1"].map(|text| text.parse().unwrap()));
        assert_eq!((read.id, read.data), (2, Some("/d".into())));
        assert_eq!(read.words, ["--data", "no flag"]);
    }

    #[test]
    fn a_flag_without_a_value_has_a_variable_that_says_yes_or_no() {
        let json =
            |value| read(&["--id", "1"], &[("FTQUEUE_JSON", value)]).map(|it| it.output.json);
        for (value, expected) in [("1", true), ("Yes", true), (" on ", true), ("0", false)] {
            assert_eq!(json(value), Ok(expected), "{value}");
        }
        let wrong = json("maybe").unwrap_err();
        assert!(wrong.contains("'maybe' for '--json'"), "{wrong}");
        assert!(wrong.contains("FTQUEUE_JSON, which must be true or false"), "{wrong}");
        let typed = read(&["--id", "1", "--json"], &[("FTQUEUE_JSON", "no")]).unwrap();
        assert!(typed.output.json);
    }

    #[test]
    fn a_wrong_value_is_named_with_its_variable() {
        let wrong = read(&[], &[("FTQUEUE_ID", "300")]).unwrap_err();
        assert!(wrong.contains("invalid value '300' for '--id <ID>'"), "{wrong}");
        assert!(wrong.contains("from the environment variable FTQUEUE_ID"), "{wrong}");
        let typed = read(&["--id", "300"], &[("FTQUEUE_ID", "1")]).unwrap_err();
        assert!(typed.contains("'300'") && !typed.contains("FTQUEUE_ID"), "{typed}");
    }

    #[test]
    fn help_names_the_variables() {
        for line in [&["--help"][..], &["-h"]] {
            let help = read(line, &[("FTQUEUE_JSON", "maybe")]).unwrap_err();
            assert!(help.contains("FTQUEUE_WARMUP") && help.contains("Usage: "), "{help}");
        }
    }
}
