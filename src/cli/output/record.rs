//! A call as JSON: what `--json` prints, with the field names of histories.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::Serialize;

use crate::cli::history::{Arguments, ErrorRecord, ResultRecord, op_name};
use crate::client::{Answered, Called, Failure, Outcome, code_name};
use crate::model::operation::{IntegerOp, RequestName};

/// What `--json` prints of a call.
#[derive(Serialize)]
pub(crate) struct CallRecord<'a> {
    op: &'static str,
    arguments: Arguments,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<NameRecord<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<ResultRecord>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<FailureRecord<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sequence: Option<u64>,
    /// Set for named requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    duplicate: Option<bool>,
    endpoint: &'a str,
    /// Which replica it was, if the endpoint is a name that has several addresses.
    #[serde(skip_serializing_if = "Option::is_none")]
    address: Option<SocketAddr>,
}

impl<'a> CallRecord<'a> {
    /// The record of a call.
    pub(crate) fn new(action: IntegerOp, called: &'a Called) -> Self {
        Self {
            op: op_name(action),
            arguments: action.into(),
            request: called
                .request
                .as_ref()
                .map(|RequestName { client, number }| NameRecord { client, number: *number }),
            result: called.result.as_ref().ok().map(|answered| answered.answer.into()),
            error: called.result.as_ref().err().map(FailureRecord::new),
            sequence: sequence(&called.result),
            duplicate: called
                .result
                .as_ref()
                .ok()
                .map(|answered| answered.duplicate)
                .filter(|_| called.request.is_some()),
            endpoint: called.location.endpoint.as_str(),
            address: called.location.address,
        }
    }
}

/// The operation's sequence, if it is known to have been executed.
pub(crate) fn sequence(result: &Result<Answered, Failure>) -> Option<u64> {
    match result {
        Ok(answered) => Some(answered.sequence),
        Err(Failure { outcome: Outcome::Executed { sequence }, .. }) => Some(*sequence),
        Err(_) => None,
    }
}

/// A request's name.
#[derive(Serialize)]
struct NameRecord<'a> {
    client: &'a str,
    number: u64,
}

/// All that is known of a failure.
#[derive(Serialize)]
pub(crate) struct FailureRecord<'a> {
    #[serde(flatten)]
    error: ErrorRecord<'a>,
    message: &'a str,
    metadata: &'a BTreeMap<String, String>,
}

impl<'a> FailureRecord<'a> {
    /// The record of a failure.
    pub(crate) fn new(failure: &'a Failure) -> Self {
        Self { error: error(failure), message: &failure.message, metadata: &failure.metadata }
    }
}

/// A failure as histories have it.
pub(crate) fn error(failure: &Failure) -> ErrorRecord<'_> {
    ErrorRecord {
        code: code_name(failure.code).into(),
        reason: failure.reason.as_str().into(),
        outcome: failure.outcome.name().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{Endpoint, Location};
    use crate::model::operation::Answer;

    fn location() -> Location {
        "127.0.0.1:7001".parse::<Endpoint>().unwrap().into()
    }

    fn json(action: IntegerOp, result: Result<Answered, Failure>) -> String {
        let called = Called { location: location(), request: None, result };
        serde_json::to_string(&CallRecord::new(action, &called)).unwrap()
    }

    #[test]
    fn an_answer_is_one_object() {
        let cases = [
            (
                IntegerOp::Create { label: -7 },
                Answer::Queue(1),
                r#""op":"create","arguments":{"label":-7},"result":{"queue_id":1}"#,
            ),
            (
                IntegerOp::Id { label: 7 },
                Answer::Label(None),
                r#""op":"id","arguments":{"label":7},"result":{"queue_id":-1}"#,
            ),
            (
                IntegerOp::Id { label: 7 },
                Answer::Label(Some(3)),
                r#""op":"id","arguments":{"label":7},"result":{"queue_id":3}"#,
            ),
            (
                IntegerOp::Push { queue: 1, item: -5 },
                Answer::Pushed,
                r#""op":"push","arguments":{"queue_id":1,"item":-5},"result":{}"#,
            ),
            (
                IntegerOp::Pop { queue: 1 },
                Answer::Item(Some(0)),
                r#""op":"pop","arguments":{"queue_id":1},"result":{"item":0}"#,
            ),
            (
                IntegerOp::Top { queue: 1 },
                Answer::Item(None),
                r#""op":"top","arguments":{"queue_id":1},"result":{"empty":true}"#,
            ),
            (
                IntegerOp::Size { queue: 1 },
                Answer::Size(0),
                r#""op":"size","arguments":{"queue_id":1},"result":{"size":0}"#,
            ),
            (
                IntegerOp::Destroy { queue: 1 },
                Answer::Destroyed,
                r#""op":"destroy","arguments":{"queue_id":1},"result":{}"#,
            ),
        ];
        for (action, answer, expected) in cases {
            let answered = Answered { answer, sequence: 9, duplicate: false };
            let expected = format!("{{{expected},\"sequence\":9,\"endpoint\":\"127.0.0.1:7001\"}}");
            assert_eq!(json(action, Ok(answered)), expected);
        }
    }

    #[test]
    fn a_request_has_its_name_and_its_answer_says_whether_it_is_a_duplicate() {
        let request = Some(RequestName { client: "me".into(), number: 7 });
        let answered = Answered { answer: Answer::Pushed, sequence: 9, duplicate: true };
        let mut called = Called { location: location(), request, result: Ok(answered) };
        let push = IntegerOp::Push { queue: 1, item: -5 };
        let text = |called: &Called| serde_json::to_string(&CallRecord::new(push, called)).unwrap();
        let expected = "{\"op\":\"push\",\"arguments\":{\"queue_id\":1,\"item\":-5},\
            \"request\":{\"client\":\"me\",\"number\":7},\"result\":{},\"sequence\":9,\"duplicate\":true,\
            \"endpoint\":\"127.0.0.1:7001\"}";
        assert_eq!(text(&called), expected);
        called.result = Err(Failure::no_answer());
        called.location.address = Some("10.0.0.2:7001".parse().unwrap());
        let failed = text(&called);
        assert!(failed.contains(r#""request":{"client":"me","number":7},"error""#), "{failed}");
        let one_of_several = r#""endpoint":"127.0.0.1:7001","address":"10.0.0.2:7001"}"#;
        assert!(failed.ends_with(one_of_several), "{failed}");
        assert!(!failed.contains("duplicate"), "{failed}");
    }

    #[test]
    fn a_failure_is_one_object_too() {
        let mut failure = Failure::no_answer();
        let expected = "{\"op\":\"pop\",\"arguments\":{\"queue_id\":1},\"error\":{\"code\":\"DEADLINE_EXCEEDED\",\
            \"reason\":\"NO_ANSWER\",\"outcome\":\"unknown\",\"message\":\"no answer came in time\",\"metadata\":{}},\
            \"endpoint\":\"127.0.0.1:7001\"}";
        assert_eq!(json(IntegerOp::Pop { queue: 1 }, Err(failure.clone())), expected);
        failure.outcome = Outcome::Executed { sequence: 4 };
        failure.metadata.insert("sequence".to_owned(), "4".to_owned());
        let text = json(IntegerOp::Pop { queue: 1 }, Err(failure));
        assert!(text.contains(r#""metadata":{"sequence":"4"}},"sequence":4"#), "{text}");
    }
}
