//! What common tools write is taken. A refusal names the field and a form that works.

use std::io::Read as _;

use flate2::Compression;
use flate2::bufread::GzEncoder;
use serde_json::json;

use super::port::start;

fn push(item: &str) -> String {
    format!(r#"{{"queue":"q","items":[{{}},{item}]}}"#)
}

#[tokio::test]
async fn what_common_tools_write_is_taken() {
    let (_cluster, ports) = start(1, &[]).await;
    let port = &ports[0];
    let marked = format!("\u{feff}{}", push(r#"{"body":"aGVsbG8="}"#));
    for request in [
        push(r#"{"body":"aGVsbG8=","headers":[]}"#).into_bytes(),
        push(r#"{"body":"aGVs\r\nbG8=\n"}"#).into_bytes(),
        marked.clone().into_bytes(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ] {
        let id = &port.post("Queues/Push", &request).ok()["ids"][1];
        let got = port.call("Queues/GetItem", json!({ "queue": "q", "id": id }));
        assert_eq!(got["item"]["body"], "aGVsbG8=");
    }
    port.post("Queues/ListQueues", "[]").ok();
    port.call("Queues/SetQueue", json!({ "queue": "q", "policy": [] }));
    port.call("Queues/Receive", json!({ "queues": ["q"], "acks": {} }));
}

#[tokio::test]
async fn gzip_is_taken_within_the_limits() {
    let (_cluster, ports) = start(1, &[]).await;
    let port = ports[0].with("Content-Encoding: gzip");
    let padded = |method, json: &str, length: usize| {
        let (json, mut zipped) = (json.to_owned() + &" ".repeat(length - json.len()), Vec::new());
        GzEncoder::new(json.as_bytes(), Compression::fast()).read_to_end(&mut zipped).unwrap();
        port.post(method, &zipped).refusal()
    };
    for (method, json, limit) in
        [("Queues/Push", &*push("{}"), 2 << 20), ("Queues/ListQueues", "{}", 128 << 10)]
    {
        assert_eq!(padded(method, json, limit), "200 ");
        assert_eq!(padded(method, json, limit + 1), "400 REQUEST_TOO_LARGE");
    }
    assert_eq!(port.post("Queues/ListQueues", "").ok()["queues"][0]["ready"], "2");
    let other = ports[0].with("Content-Encoding: zstd").post("Queues/ListQueues", "{}");
    assert!(other.head.contains("accept-encoding: gzip") && other.message().contains("gzip"));
}

#[tokio::test]
async fn a_refusal_names_its_field_and_a_valid_form() {
    let (_cluster, ports) = start(1, &[]).await;
    let port = &ports[0];
    let item = |item: &str| port.post("Queues/Push", &push(item));
    let long = format!(r#"{{"ttl":"{}"}}"#, "9".repeat(9_000));
    for (said, field, form) in [
        (item(r#"{"body":"hello12"}"#), "items[1].body", r#"use the field "text""#),
        (item(r#"{"body":{"to":"ada"}}"#), "items[1].body", r#"use the field "text""#),
        (item(r#"{"text":{"to":"ada"}}"#), "items[1].text is an object", "a string"),
        (item(r#"{"delay":"5m"}"#), r#"items[1].delay is "5m""#, r#""300s""#),
        (item(r#"{"delay":300}"#), "items[1].delay is 300", r#""300s""#),
        (item(&long), "items[1].ttl", r#""300s""#),
        (item(r#"{"due_time":"2027-01-31 12:00"}"#), "items[1].due_time", "T12:00:00Z"),
        (item(r#"{"priority":"high"}"#), "items[1].priority", "a whole number"),
        (item(r#"{"headers":{"try":3}}"#), "items[1].headers.try is 3", "a string"),
        (item(r#"{"headers":["a: b"]}"#), "items[1].headers", r#"{"name": "value"}"#),
        (item(r#"{"dealy":"5s"}"#), "items[1].dealy is unknown", "delay"),
        (item(r#""hello""#), "items[1]", "text"),
        (port.post("Queues/Receive", r#"{"queues":"q"}"#), "queues", "a list"),
        (port.post("Queues/Ack", r#"{"leases":[-1]}"#), "leases[0]", "from 0"),
        (port.post("Queues/SetQueue", r#"{"paused":"true"}"#), "paused", "true or false"),
        (port.post("Queues/ListItems", r#"{"state":"dead"}"#), "state", r#""STATE_DEAD""#),
        (port.post("Queues/GetItem", r#"{"id":1,"key":"k"}"#), "key", "give one of them"),
        (port.post("Queues/Receive", r#"{"maxItems":1,"max_items":2}"#), "max_items", "give one"),
        (port.post("Queues/Push", "{queue:q}"), "column 2", r#"{"queue": "mail"}"#),
        (port.post("Queues/Push", b"{\"queue\":\"caf\xe9\"}"), "the body", "UTF-8"),
        (port.get("/status.json?limit=all"), "limit", "a whole number"),
        (port.get("/queue.json?name=caf%E9"), "name", "caf%C3%A9"),
    ] {
        assert_eq!(said.refusal(), "400 REQUEST_MALFORMED");
        assert!(said.message().contains(field) && said.message().contains(form), "{said:?}");
    }
}
