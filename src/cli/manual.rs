//! `ftqueue completions` and `ftqueue manual`: the help, for a shell and for `man`.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::{Args, Command, CommandFactory as _};
use clap_complete::Shell;
use clap_mangen::Man;

use super::Cli;
use super::exit::Exit;

/// The arguments of `completions`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  source <(ftqueue completions bash)
  ftqueue completions fish > ~/.config/fish/completions/ftqueue.fish")]
pub(super) struct CompletionsArguments {
    /// The shell
    shell: Shell,
}

/// The arguments of `manual`.
#[derive(Args, Debug)]
#[command(after_help = "\
Writes ftqueue.1, and a page for each command, such as ftqueue-send.1.

Example:
  ftqueue manual ~/.local/share/man/man1")]
pub(super) struct ManualArguments {
    /// Where to write the pages. It is created if needed
    folder: PathBuf,
}

/// Prints the script for a shell.
///
/// # Errors
/// When the output cannot be written.
pub(super) fn completions(arguments: &CompletionsArguments) -> io::Result<Exit> {
    // The library panics if it cannot write.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut program(), "ftqueue", &mut script);
    io::stdout().write_all(&script)?;
    Ok(Exit::Ok)
}

/// Writes the pages.
///
/// # Errors
/// When they cannot be written.
pub(super) fn manual(ManualArguments { folder }: &ManualArguments) -> io::Result<Exit> {
    let named = |error: io::Error| io::Error::other(format!("{}: {error}", folder.display()));
    fs::create_dir_all(folder).map_err(named)?;
    let mut program = program().disable_help_subcommand(true);
    program.build();
    for command in program.get_subcommands().chain([&program]) {
        let page = Man::new(command.clone()).source(concat!("FTQueue ", env!("CARGO_PKG_VERSION")));
        fs::write(folder.join(page.get_filename()), roff(&page, command)?).map_err(named)?;
    }
    Ok(Exit::Ok)
}

/// The program without its hidden commands, which shells would offer.
fn program() -> Command {
    let all = Cli::command();
    Command::new("ftqueue")
        .version(env!("CARGO_PKG_VERSION"))
        .about(all.get_about().cloned().unwrap_or_default())
        .long_about(all.get_long_about().cloned().unwrap_or_default())
        .after_help(all.get_after_help().cloned().unwrap_or_default())
        .subcommands(all.get_subcommands().filter(|it| !it.is_hide_set()).cloned())
}

/// A page. The library would run the examples together like prose, so the last section is written here.
fn roff(page: &Man, command: &Command) -> io::Result<Vec<u8>> {
    let mut out = Vec::new();
    page.render_title(&mut out)?;
    page.render_name_section(&mut out)?;
    page.render_synopsis_section(&mut out)?;
    page.render_description_section(&mut out)?;
    page.render_options_section(&mut out)?;
    if command.has_subcommands() {
        page.render_subcommands_section(&mut out)?;
    }
    writeln!(out, ".SH NOTES")?;
    for line in command.get_after_help().map(ToString::to_string).unwrap_or_default().lines() {
        let text = line.replace('\\', r"\e").replace('-', r"\-").replace('\'', r"\(aq");
        match line.chars().next() {
            None => writeln!(out, ".PP")?,
            Some(' ') => writeln!(out, ".nf\n{text}\n.fi")?,
            Some(_) => writeln!(out, r"\&{text}")?,
        }
    }
    Ok(out)
}
