//! The flags that give a new caller its rights.

use clap::Args;
use serde_json::json;

use crate::server::callers::{Right, check_pattern};

const HINT: &str = r#"# Add its rights: push, work, read, monitor, manage or signal = ["QUEUE", "PREFIX*"]; publish or subscribe = ["TOPIC", "PREFIX*"]; backup or admin = true"#;

/// What the caller can do.
#[derive(Args, Debug)]
#[command(next_help_heading = "Permissions")]
pub(super) struct RightsArguments {
    /// Send jobs to this queue
    #[arg(long, value_name = "QUEUE", value_parser = pattern)]
    push: Vec<String>,

    /// Receive and finish the jobs of this queue
    #[arg(long, value_name = "QUEUE", value_parser = pattern)]
    work: Vec<String>,

    /// Look at the jobs of this queue
    #[arg(long, value_name = "QUEUE", value_parser = pattern)]
    read: Vec<String>,

    /// See the metrics and other figures of this queue, but not its jobs
    #[arg(long, value_name = "QUEUE", value_parser = pattern)]
    monitor: Vec<String>,

    /// Set, purge, retry and delete this queue
    #[arg(long, value_name = "QUEUE", value_parser = pattern)]
    manage: Vec<String>,

    /// Send signals to the jobs of this queue
    #[arg(long, value_name = "QUEUE", value_parser = pattern)]
    signal: Vec<String>,

    /// Publish to this topic
    #[arg(long, value_name = "TOPIC", value_parser = pattern)]
    publish: Vec<String>,

    /// Subscribe queues to this topic
    #[arg(long, value_name = "TOPIC", value_parser = pattern)]
    subscribe: Vec<String>,

    /// Make backups
    #[arg(long, conflicts_with = "sqs")]
    backup: bool,

    /// Do everything
    #[arg(long)]
    admin: bool,
}

impl RightsArguments {
    /// The lines for the caller's section. Without any right, a comment says how to add some.
    pub(super) fn lines(&self) -> String {
        let lists = [
            (Right::Push, &self.push),
            (Right::Work, &self.work),
            (Right::Read, &self.read),
            (Right::Monitor, &self.monitor),
            (Right::Manage, &self.manage),
            (Right::Signal, &self.signal),
            (Right::Publish, &self.publish),
            (Right::Subscribe, &self.subscribe),
        ];
        let lists = lists.map(|(right, names)| (!names.is_empty()).then(|| (right, json!(names))));
        let switches = [(Right::Backup, self.backup), (Right::Admin, self.admin)];
        let switches = switches.map(|(right, is_on)| is_on.then_some((right, json!(true))));
        let given = lists.into_iter().chain(switches).flatten();
        let lines: Vec<_> =
            given.map(|(right, value)| format!("{} = {value}", right.name())).collect();
        // TOML writes these values as JSON does, but escapes DEL too.
        if lines.is_empty() { HINT.to_owned() } else { lines.join("\n").replace('\x7f', r"\u007f") }
    }
}

fn pattern(text: &str) -> Result<String, String> {
    check_pattern(text).map(|()| text.to_owned())
}
