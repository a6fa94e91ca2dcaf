//! The two protocols. Both are read into the same parameters, and both write the same results.
//!
//! ```text
//! json      reads JSON 1.0
//! form      reads the form of Query
//! record    a result, and how it is written in JSON and in XML
//! output    a response's body, whose long texts are escaped as they are sent
//! ```

mod form;
mod json;
mod output;
mod record;

use axum::body::Body;
use axum::response::Response;
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::{HeaderMap, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use self::output::Output;
pub(super) use self::output::is_allowed;
pub(super) use self::record::{Node, Record};
use super::fault::{Fault, Kind, quoted};

const JSON: &str = "application/x-amz-json-1.0";
const FORM: &str = "application/x-www-form-urlencoded";
const XML_BEGIN: &str = r#"<?xml version="1.0"?>"#;
const XML_NAMESPACE: &str = "http://queue.amazonaws.com/doc/2012-11-05/";
/// The most values of a request. A full batch has about 600. Each takes far more memory than the two bytes that can write it.
const MOST_VALUES: usize = 2_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Protocol {
    Json,
    /// A form comes in, and XML goes out.
    Query,
}

impl Protocol {
    /// Only the content type decides: some clients send `X-Amz-Target` with a form.
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        let given = headers.get(CONTENT_TYPE)?.to_str().ok()?.split(';').next()?.trim();
        let known = [(JSON, Self::Json), (FORM, Self::Query)];
        known.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(given)).map(|(_, it)| it)
    }
}

/// The parameters of a request, with the names and shapes that JSON has.
pub(super) struct Parameters(Map<String, Value>);

impl Parameters {
    pub(super) fn take_queue_url(&mut self) -> Result<Option<String>, Fault> {
        match self.0.remove("QueueUrl") {
            None => Ok(None),
            Some(Value::String(url)) => Ok(Some(url)),
            Some(_) => Err(Kind::InvalidParameterValue.because("QueueUrl must be a string.")),
        }
    }

    pub(super) fn read<T: DeserializeOwned>(self) -> Result<T, Fault> {
        serde_path_to_error::deserialize(Value::Object(self.0)).map_err(|error| {
            let [name, why] =
                [error.path().to_string(), error.inner().to_string()].map(|it| quoted(&it));
            Kind::InvalidParameterValue
                .because(format!("The parameter {name} has the wrong type: {why}."))
        })
    }
}

/// Reads the name of a request's action, and its parameters.
pub(super) fn read(
    protocol: Protocol,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<(String, Parameters), Fault> {
    let (action, parameters) = match protocol {
        Protocol::Json => {
            let target = headers.get("x-amz-target").and_then(|it| it.to_str().ok());
            let action = target.and_then(|it| it.strip_prefix("AmazonSQS."));
            (action.map(str::to_owned), json::read(body)?)
        }
        Protocol::Query => {
            let mut parameters = form::read(body)?;
            (parameters.remove("Action").and_then(|it| it.as_str().map(str::to_owned)), parameters)
        }
    };
    let action = action.ok_or_else(|| {
        Kind::MissingAction.because(
            "The request names no action: JSON needs the header X-Amz-Target: AmazonSQS.ACTION, and a form the parameter Action.",
        )
    })?;
    Ok((action, Parameters(parameters)))
}

fn malformed(why: impl std::fmt::Display) -> Fault {
    Kind::Malformed.because(format!("The request cannot be read: {}.", quoted(&why.to_string())))
}

fn too_many_values() -> Fault {
    malformed(format_args!("it has more than {MOST_VALUES} values"))
}

/// The response to an action that succeeded, so its name is a known one. `held` is kept until the response is sent.
pub(super) fn answer(
    protocol: Protocol,
    action: &str,
    result: Option<Record>,
    id: &str,
    held: impl Send + 'static,
) -> Response {
    let mut output = Output::new(protocol);
    match protocol {
        Protocol::Json => Node::from(result.unwrap_or_default()).write_json(&mut output),
        Protocol::Query => {
            output.markup(&[XML_BEGIN, "<", action, "Response xmlns=\"", XML_NAMESPACE, "\">"]);
            if let Some(result) = result {
                Node::from(result).write_xml(&format!("{action}Result"), &mut output);
            }
            output.markup(&[
                "<ResponseMetadata><RequestId>",
                id,
                "</RequestId></ResponseMetadata>",
            ]);
            output.markup(&["</", action, "Response>"]);
        }
    }
    response(protocol, output.into_body(held), id)
}

/// The response to a request that failed.
pub(super) fn refusal(protocol: Protocol, Fault { kind, message }: Fault, id: &str) -> Response {
    let (status, name, code) = kind.row();
    let side = if kind.is_of_sender() { "Sender" } else { "Receiver" };
    let mut output = Output::new(protocol);
    match protocol {
        Protocol::Json => {
            let error = Record::default().with("__type", format!("com.amazonaws.sqs#{name}"));
            Node::from(error.with("message", message)).write_json(&mut output);
        }
        Protocol::Query => {
            let message = match kind {
                Kind::QueueDoesNotExist => message.replace('.', " for this wsdl version."),
                _ => message,
            };
            let error = Record::default().with("Type", side).with("Code", code);
            let error = error.with("Message", message).with("Detail", Record::default());
            output.markup(&[XML_BEGIN, "<ErrorResponse xmlns=\"", XML_NAMESPACE, "\">"]);
            Node::from(error).write_xml("Error", &mut output);
            output.markup(&["<RequestId>", id, "</RequestId></ErrorResponse>"]);
        }
    }
    let mut response = response(protocol, output.into_body(()), id);
    *response.status_mut() = StatusCode::from_u16(status).expect("it has three digits");
    if protocol == Protocol::Json {
        // The SDKs give this older code to programs, which were written for Query.
        let code = format!("{code};{side}").try_into().expect("it is ASCII");
        response.headers_mut().insert("x-amzn-query-error", code);
    }
    if kind == Kind::WrongMethod {
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("POST"));
    }
    response
}

fn response(protocol: Protocol, body: Body, id: &str) -> Response {
    let content_type = if protocol == Protocol::Json { JSON } else { "text/xml; charset=utf-8" };
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert("x-amzn-requestid", id.try_into().expect("it is ASCII"));
    response
}

#[cfg(test)]
mod tests;
