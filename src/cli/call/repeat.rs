//! The command line that repeats a call under its name, so that it counts once.

use crate::cli::history::op_name;
use crate::cli::output::paste::{quoted, quoted_visibly, typed};
use crate::client::{Called, Endpoint, Outcome};
use crate::model::operation::{IntegerOp, RequestName};

/// The command that fetches an unwritten answer again, if there is no other way to get it: a popped item is no longer in any
/// queue.
pub(crate) fn words_for_answer(
    request: &(IntegerOp, Option<RequestName>),
    called: &Called,
) -> Option<String> {
    let lost = matches!(request.0, IntegerOp::Pop { .. } | IntegerOp::Create { .. });
    let name = called.request.as_ref().filter(|_| lost)?;
    Some(words_by_name(std::slice::from_ref(request), name))
}

/// The command that repeats a call of unknown outcome under its name, followed by the remaining calls under the next
/// numbers. None if there is nothing to repeat, or repeating would not help.
pub(crate) fn words_to_repeat(
    requests: &[(IntegerOp, Option<RequestName>)],
    called: &Called,
) -> Option<String> {
    let (Some(name), Err(failure)) = (&called.request, &called.result) else {
        return None;
    };
    let useful = failure.outcome == Outcome::Unknown && !failure.is_forgotten();
    useful.then(|| words_by_name(requests, name))
}

/// The words for these calls, the first of which has this name.
fn words_by_name(requests: &[(IntegerOp, Option<RequestName>)], name: &RequestName) -> String {
    let RequestName { client, number } = name;
    let first = requests[0].0;
    let items: String = requests
        .iter()
        .filter_map(|(action, _)| match action {
            IntegerOp::Push { item, .. } => Some(format!(" {item}")),
            _ => None,
        })
        .collect();
    let arguments = match first {
        IntegerOp::Create { label } | IntegerOp::Id { label } => label.to_string(),
        IntegerOp::Push { queue, .. } => format!("{queue}{items}"),
        IntegerOp::Destroy { queue }
        | IntegerOp::Pop { queue }
        | IntegerOp::Top { queue }
        | IntegerOp::Size { queue } => queue.to_string(),
    };
    let (op, client) = (op_name(first), quoted_visibly(client));
    format!("{op} {arguments} --client {client} --number {number}")
}

/// The line that runs this program with these words, at these endpoints.
pub(crate) fn line_to_paste(words: &str, endpoints: &[Endpoint]) -> String {
    let program = std::env::current_exe().map_or_else(|_| "ftqueue".to_owned(), |it| typed(&it));
    let endpoints: Vec<_> = endpoints.iter().map(Endpoint::as_str).collect();
    format!("{program} {words} --endpoints {}", quoted(&endpoints.join(",")))
}
