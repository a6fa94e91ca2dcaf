//! The arguments that name a queue or a topic.

use clap::Args;

use super::options::short_text;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::queues::common::caller::Caller;
use crate::model::operation::work::is_topic;
use crate::model::operation::work::limits::MAX_NAME;

/// A queue, and how it is called.
#[derive(Args, Debug)]
pub(crate) struct QueueArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    pub(crate) name: String,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

impl QueueArguments {
    pub(crate) fn caller(&self) -> Caller {
        Caller::new(&self.connection, self.output)
    }
}

/// Reads a queue's name.
pub(crate) fn queue_name(text: &str) -> Result<String, String> {
    if (1..=MAX_NAME).contains(&text.len()) {
        return Ok(text.to_owned());
    }
    Err(format!("a queue's name has 1 to {MAX_NAME} bytes"))
}

/// Reads a topic's name.
pub(crate) fn topic_name(text: &str) -> Result<String, String> {
    if !is_topic(text) {
        return Err("a topic has no *: only the pattern of a subscription can have one".to_owned());
    }
    short_text(text)
}
