//! The calls of `Monitor` as GET requests. Their JSON suits scripts: every field is there, and numbers are numbers.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use hyper::Uri;
use percent_encoding::percent_decode_str;
use prost_reflect::SerializeOptions;
use serde_json::{Map, Value};

use super::connect::{Bridge, Format};
use super::json::from_json;
use super::refusal::Refusal;
use super::request::malformed;
use crate::server::api::errors::Failure;

/// Each path, and the method behind it. The query has the fields of its request.
pub(super) const READS: [(&str, &str); 8] = [
    ("/status.json", "/ftqueue.v1.Monitor/GetOverview"),
    ("/queue.json", "/ftqueue.v1.Monitor/GetQueueReport"),
    ("/actions.json", "/ftqueue.v1.Monitor/ListActions"),
    ("/search.json", "/ftqueue.v1.Monitor/SearchQueues"),
    ("/workers.json", "/ftqueue.v1.Monitor/ListWorkers"),
    ("/tasks.json", "/ftqueue.v1.Monitor/ListTasks"),
    ("/events.json", "/ftqueue.v1.Monitor/ListEvents"),
    ("/resources.json", "/ftqueue.v1.Monitor/ListResources"),
];

pub(super) async fn read(
    method: &'static str,
    State(bridge): State<Arc<Bridge>>,
    request: Request,
) -> Result<Response, Refusal> {
    let (mut head, _) = request.into_parts();
    let uri = std::mem::replace(&mut head.uri, Uri::from_static(method));
    let kind = bridge.method(method)?.input();
    let message = async move {
        from_json(kind, fields(uri.query().unwrap_or_default())?.to_string().as_bytes())
    };
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(false)
        .stringify_64_bit_integers(false);
    bridge.pass(head, message, Format::Json(options)).await
}

/// A query as a JSON object. Protobuf's JSON takes numbers as strings too, but no truth values. `headers.NAME` is an entry of
/// that map.
fn fields(query: &str) -> Result<Value, Failure> {
    let decoded = |text: &str| {
        percent_decode_str(&text.replace('+', " ")).decode_utf8().map(String::from).ok()
    };
    let (mut fields, mut headers) = (Map::new(), Map::new());
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let wrong = || malformed(&format_args!("{name} must be UTF-8, such as caf%C3%A9"));
        let (name, value) = decoded(name).zip(decoded(value)).ok_or_else(wrong)?;
        match (name.strip_prefix("headers."), value.parse::<bool>()) {
            (Some(header), _) => drop(headers.insert(header.to_owned(), value.into())),
            (None, Ok(truth)) if matches!(&*name, "oldest_first" | "with_tracebacks") => {
                drop(fields.insert(name, truth.into()))
            }
            (None, _) => drop(fields.insert(name, value.into())),
        }
    }
    if !headers.is_empty() {
        fields.insert("headers".to_owned(), headers.into());
    }
    Ok(fields.into())
}
