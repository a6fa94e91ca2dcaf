//! The list of commands in `ftqueue --help`, in groups. clap has only one heading for all of them.

use clap::{Command, Subcommand as _};

/// The headings, each with its commands.
const GROUPS: [(&str, &str); 10] = [
    ("Send jobs and work on them", "send schedule signal work receive ack release"),
    ("Send jobs to several queues", "publish subscribe unsubscribe subscriptions"),
    ("Send jobs in a database transaction", "relay outbox-schema"),
    (
        "Manage queues",
        "queues tasks workers peek events timeline search key set pause resume retry cancel move purge delete",
    ),
    ("Run a cluster", "cluster serve init status usage quota health replicas"),
    (
        "Back up and recover",
        "backup restore export import inspect check-bodies check-replicas recover",
    ),
    ("Secure a cluster", "certs token callers"),
    ("Test and measure", "test-server bench check-history"),
    ("Queues of integers", "create destroy id push pop top size shell"),
    ("Set up your shell", "completions manual"),
];

/// clap's template for the help of the whole program.
pub(super) fn template() -> String {
    let all = super::Command::augment_subcommands(Command::new("ftqueue"));
    let (header, literal) = (all.get_styles().get_header(), all.get_styles().get_literal());
    let width = all.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        text += &format!("\n{header}{heading}:{header:#}\n");
        for name in names.split(' ') {
            let about = all.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("a command with a description");
            text += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
    }
    text + &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}
