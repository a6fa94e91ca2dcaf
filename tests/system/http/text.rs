//! The field `text` is another spelling of `body`.

use serde_json::{Value, json};

use super::port::start;

/// The fields `text` and `body` of each item.
fn bodies(items: &Value) -> Value {
    items.as_array().unwrap().iter().map(|item| json!([item["text"], item["body"]])).collect()
}

#[tokio::test]
async fn text_is_stored_as_the_body_and_answered_on_request() {
    let (_cluster, ports) = start(1, &[]).await;
    let port = &ports[0];
    let push = |first| {
        let items = json!([first, { "body": "w6k=" }, { "body": "order-17" }, { "text": "" }]);
        let request = json!({ "client": "c", "number": 1 });
        port.call("Queues/Push", json!({ "queue": "q", "items": items, "request": request }))
    };
    push(json!({ "text": "order-17" }));
    assert_eq!(push(json!({ "body": "b3JkZXItMTc=" }))["duplicate"], true);

    let listed = port.call("Queues/ListItems", json!({ "queue": "q" }));
    let as_bytes =
        json!([[null, "b3JkZXItMTc="], [null, "w6k="], [null, "order+17"], [null, null]]);
    assert_eq!(bodies(&listed["items"]), as_bytes);
    let as_text = json!([["order-17", null], ["é", null], [null, "order+17"], ["", null]]);
    let listed = port.call("Queues/ListItems", json!({ "queue": "q", "asText": true }));
    assert_eq!(bodies(&listed["items"]), as_text);
    let got = port.call("Queues/GetItem", json!({ "queue": "q", "id": 1, "asText": true }));
    assert_eq!(got["item"]["text"], "order-17");
    let receive = json!({ "queues": ["q"], "maxItems": 9, "asText": true });
    assert_eq!(bodies(&port.call("Queues/Receive", receive)["items"]), as_text);

    let item = json!({ "text": "hi" });
    let schedule = json!({ "queue": "q", "name": "n", "cron": "0 0 29 2 *", "item": item });
    let set = port.call("Queues/SetSchedule", json!({ "schedule": schedule }));
    assert_eq!(set["schedule"]["item"], item);
    for (as_text, item) in [(true, item), (false, json!({ "body": "aGk=" }))] {
        let listed = port.call("Queues/ListSchedules", json!({ "queue": "q", "asText": as_text }));
        assert_eq!(listed["schedules"][0]["item"], item);
    }
}

#[tokio::test]
async fn text_has_the_limits_of_a_body() {
    let (_cluster, ports) = start(1, &[("FTQUEUE_MEMORY", "64MiB")]).await;
    let port = &ports[0];
    let commit = |item: Value| {
        let commit = json!({ "pushes": [{ "queue": "q", "items": [item] }] });
        port.post("Queues/Commit", &commit.to_string())
    };
    let longest = "é\"\0 plain words".repeat(1 << 16);
    assert_eq!(longest.len(), 1 << 20);
    commit(json!({ "text": longest })).ok();
    let received = port.call("Queues/Receive", json!({ "queues": ["q"], "asText": true }));
    assert!(received["items"][0]["text"] == longest);

    let item = json!({ "text": "x".repeat(40_000) });
    let schedule = json!({ "queue": "q", "name": "n", "cron": "0 0 29 2 *", "item": item });
    let schedule = port.post("Queues/SetSchedule", &json!({ "schedule": schedule }).to_string());
    for (said, beginning) in [
        (commit(json!({ "text": longest + "x" })), "pushes[0].items[0].text has 1048577 bytes"),
        (
            commit(json!({ "text": "hi", "body": "aGk=" })),
            "pushes[0].items[0].text is set as well as body",
        ),
        (schedule, "schedule.item.text has 40000 bytes"),
    ] {
        assert_eq!(said.refusal(), "400 FIELD_OUT_OF_RANGE");
        assert!(said.message().starts_with(beginning), "{said:?}");
    }
}
