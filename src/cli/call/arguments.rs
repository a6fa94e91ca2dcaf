//! The words of a call on the command line.

use clap::{Args, Subcommand};

use super::numbers::{item, label, queue_id};
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::model::operation::{IntegerOp, QueueId, RequestName};

/// What is asked of the queues, with further arguments: those of the command line, none at the shell's prompt.
#[derive(Subcommand, Debug)]
pub(crate) enum Call<Further: Args> {
    /// Print the id of the queue with a label; create the queue if there is none
    #[command(after_help = "\
Examples:
  ftqueue create 7
  ftqueue push \"$(ftqueue create 7)\" 17 18 19")]
    Create {
        /// Any 64-bit integer
        #[arg(allow_negative_numbers = true, value_parser = label)]
        label: i64,
        #[command(flatten)]
        name: NameArguments,
        #[command(flatten)]
        further: Further,
    },

    /// Delete a queue and all its items
    #[command(after_help = "\
Deletes all items, also those that workers have, and delayed and dead ones. It prints how many were ready. The queue's id is \
never used again; its label can be.

Example:
  ftqueue destroy 1")]
    Destroy {
        /// The queue's id
        #[arg(value_name = "ID", allow_negative_numbers = true, value_parser = queue_id)]
        queue: QueueId,
        #[command(flatten)]
        name: NameArguments,
        #[command(flatten)]
        further: Further,
    },

    /// Print the id of the queue with a label, or -1
    #[command(after_help = "\
Example:
  ftqueue id 7")]
    Id {
        /// Any 64-bit integer
        #[arg(allow_negative_numbers = true, value_parser = label)]
        label: i64,
        #[command(flatten)]
        further: Further,
    },

    /// Append items at the tail of a queue
    #[command(after_help = "\
Each item is a separate call. The first call that fails ends the command. A call is tried at all endpoints until \
--timeout, and is executed at most once. If its outcome is still unknown then, the command exits with 5, and prints a \
line that repeats this item and those after it.

A script that repeats calls by itself must give them idempotency keys: --client is a name that nobody else uses, and --number is 1 for its \
first request and rises with each. If you push several items, they have this number and those after it. If a named push \
reaches no replica, its outcome is unknown too, because an earlier try may have been executed.

The replicas can forget an idempotency key after many requests of other clients (docs/reference/clients.md says how many). \
Do not repeat a push with --number 1 after that: it can be executed again. With a higher number, it exits with 1, its outcome \
stays unknown, and repeating it does not help.

Examples:
  ftqueue push 1 17
  ftqueue push 1 -5 0 5 --json
  until ftqueue push 1 17 --client nightly-2026-07-01 --number 1 || [ $? != 5 ]; do sleep 1; done")]
    Push {
        /// The queue's id
        #[arg(value_name = "ID", allow_negative_numbers = true, value_parser = queue_id)]
        queue: QueueId,
        /// The items, 64-bit integers, in this order
        #[arg(value_name = "ITEM", required = true, allow_negative_numbers = true, value_parser = item)]
        items: Vec<i64>,
        #[command(flatten)]
        name: NameArguments,
        #[command(flatten)]
        further: Further,
    },

    /// Remove the first item of a queue and print it, or (empty)
    #[command(after_help = "\
The call is tried at all endpoints until --timeout, and is executed at most once. If its outcome is still unknown then, the \
command exits with 5, and prints a line that repeats it. Run that line: it prints the item, and removes no second one. If you \
do not, the item may be lost.

Examples:
  ftqueue pop 1
  ftqueue pop 1 --endpoints 127.0.0.1:7003 --json")]
    Pop {
        /// The queue's id
        #[arg(value_name = "ID", allow_negative_numbers = true, value_parser = queue_id)]
        queue: QueueId,
        #[command(flatten)]
        name: NameArguments,
        #[command(flatten)]
        further: Further,
    },

    /// Print the first item of a queue and leave it there, or (empty)
    #[command(after_help = "\
Example:
  ftqueue top 1")]
    Top {
        /// The queue's id
        #[arg(value_name = "ID", allow_negative_numbers = true, value_parser = queue_id)]
        queue: QueueId,
        #[command(flatten)]
        further: Further,
    },

    /// Print how many items of a queue are ready
    #[command(after_help = "\
Items that workers have do not count, nor do delayed and dead ones. `ftqueue queues` shows them all.

Example:
  ftqueue size 1")]
    Size {
        /// The queue's id
        #[arg(value_name = "ID", allow_negative_numbers = true, value_parser = queue_id)]
        queue: QueueId,
        #[command(flatten)]
        further: Further,
    },
}

impl<Further: Args> Call<Further> {
    /// The operations to execute, in order, and their names if the caller gives them.
    pub(crate) fn requests(&self) -> Vec<(IntegerOp, Option<RequestName>)> {
        let first = match self {
            Self::Create { name, .. }
            | Self::Destroy { name, .. }
            | Self::Push { name, .. }
            | Self::Pop { name, .. } => name.request(),
            Self::Id { .. } | Self::Top { .. } | Self::Size { .. } => None,
        };
        let name = |after| {
            let RequestName { client, number } = first.clone()?;
            Some(RequestName { client, number: number.saturating_add(after) })
        };
        self.actions().into_iter().zip(0..).map(|(action, after)| (action, name(after))).collect()
    }

    /// The operations alone.
    pub(crate) fn actions(&self) -> Vec<IntegerOp> {
        match *self {
            Self::Create { label, .. } => vec![IntegerOp::Create { label }],
            Self::Destroy { queue, .. } => vec![IntegerOp::Destroy { queue }],
            Self::Id { label, .. } => vec![IntegerOp::Id { label }],
            Self::Push { queue, ref items, .. } => {
                items.iter().map(|&item| IntegerOp::Push { queue, item }).collect()
            }
            Self::Pop { queue, .. } => vec![IntegerOp::Pop { queue }],
            Self::Top { queue, .. } => vec![IntegerOp::Top { queue }],
            Self::Size { queue, .. } => vec![IntegerOp::Size { queue }],
        }
    }

    pub(super) fn further(&self) -> &Further {
        match self {
            Self::Create { further, .. }
            | Self::Destroy { further, .. }
            | Self::Id { further, .. }
            | Self::Push { further, .. }
            | Self::Pop { further, .. }
            | Self::Top { further, .. }
            | Self::Size { further, .. } => further,
        }
    }
}

/// The name of a request.
#[derive(Args, Clone, Debug)]
pub(crate) struct NameArguments {
    /// With --number, the idempotency key: 1 to 64 bytes that no other client uses. A request with the same client and number
    /// is executed only once
    #[arg(long, value_name = "NAME", requires = "number", value_parser = client_name)]
    client: Option<Box<str>>,

    /// The request's number: 1 for the client's first, rising with each
    #[arg(
        long,
        value_name = "N",
        requires = "client",
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    number: Option<u64>,
}

impl NameArguments {
    /// The name, if one was given.
    pub(crate) fn request(&self) -> Option<RequestName> {
        let (client, number) = (self.client.clone()?, self.number?);
        Some(RequestName { client, number })
    }
}

fn client_name(text: &str) -> Result<Box<str>, String> {
    let name = RequestName { client: text.into(), number: 1 };
    let expected = || format!("expected 1 to {} bytes", RequestName::MAX_CLIENT_BYTES);
    if name.is_valid() { Ok(name.client) } else { Err(expected()) }
}

/// What the command line has besides the call.
#[derive(Args, Debug)]
pub(crate) struct CallArguments {
    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
    #[command(flatten)]
    pub(super) output: OutputArguments,
}
