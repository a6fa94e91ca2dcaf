//! `serve --http`: calls as JSON, what is refused, and what the page reads.

mod calls;
mod floods;
mod flows;
mod monitor;
pub(crate) mod port;
mod refusals;
mod spellings;
pub(crate) mod sqs;
mod text;
mod topics;
