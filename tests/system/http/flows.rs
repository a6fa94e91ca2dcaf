//! A flow as JSON, and what an operator sees of it.

use serde_json::{Value, json};

use super::port::{JSON, Port, Said, start};
use crate::cluster::free_ports;
use crate::tool::wait_for;

#[tokio::test]
async fn a_flow_is_run_and_watched_with_json_alone() {
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let (_cluster, ports) = start(1, &[("FTQUEUE_METRICS", &metrics)]).await;
    let port = &ports[0];
    let call = |method: &str, request| port.call(&format!("Queues/{method}"), request);
    let refusal =
        |method: &str, it: Value| port.post(&format!("Queues/{method}"), &it.to_string()).refusal();
    let receive = |queue| call("Receive", json!({ "queues": [queue] }))["items"][0]["lease"].take();
    call("Push", json!({ "queue": "flows", "items": [{}, { "delay": "3600s" }] }));
    let lease = receive("flows");
    call("Save", json!({ "lease": lease, "version": 1, "progress": { "done": 1, "total": 9 } }));
    // Longer than other requests can be.
    let children = json!([{ "queue": "parts", "items": [{}, { "text": "x".repeat(1 << 19) }] }]);
    call(
        "Save",
        json!({ "lease": lease, "version": 2, "checkpoint": "AQ==", "children": children }),
    );
    assert_eq!(refusal("Commit", json!({ "acks": [lease] })), "400 CHILDREN_LIVE");
    assert_eq!(refusal("Save", json!({ "lease": lease, "version": 4 })), "400 WRONG_VERSION");
    let wait = json!({ "lease": lease, "version": 3, "wait": 0 });
    assert_eq!([(); 2].map(|()| call("Save", wait.clone())["duplicate"] == true), [false, true]);

    let parent = &call("GetItem", json!({ "queue": "flows", "id": 1 }))["item"];
    assert!(parent["state"] == "STATE_DELAYED" && parent["timeLeft"].is_null(), "{parent}");
    let saved = &parent["saved"];
    assert_eq!(
        [&saved["checkpoint"], &saved["progress"]["total"], &saved["children"]["live"]],
        ["AQ==", "9", "2"]
    );
    call("Push", json!({ "queue": "parts", "items": [{}] }));
    let find = |queue, filter| {
        call("FindItems", json!({ "queue": queue, "filter": filter, "idsOnly": true }))["ids"]
            .take()
    };
    assert_eq!(find("flows", json!({ "hasChildren": true })), json!(["1"]));
    assert_eq!(
        find("parts", json!({ "parent": { "queue": "flows", "id": 1 } })),
        json!(["1", "2"])
    );
    assert!(find("parts", json!({ "parent": { "queue": "gone", "id": 1 } }))[0].is_null());
    assert_eq!(call("GetQueue", json!({ "queue": "parts" }))["queue"]["children"], "2");
    assert_eq!(call("GetQueue", json!({ "queue": "flows" }))["queue"]["waitingParents"], "1");
    let metrics = Port { address: metrics, ..port.clone() };
    wait_for("the parent is counted", || {
        metrics
            .get("/metrics")
            .body
            .contains("\nftqueue_waiting_parents 1\n")
            .then_some(())
            .ok_or(())
    });

    let waiting = port.begin_post("Queues/Receive", JSON, r#"{"queues":["flows"]}"#);
    let lease = receive("parts");
    call("Commit", json!({ "acks": [lease], "results": [{ "lease": lease, "body": "Ag==" }] }));
    call("DeleteQueue", json!({ "queue": "parts" }));
    let lease = Said::read(waiting).ok()["items"][0]["lease"].take();
    let page = call("ListResults", json!({ "lease": lease }));
    assert_eq!(
        [&page["results"][0]["body"], &page["children"]["done"], &page["children"]["removed"]],
        ["Ag==", "1", "1"]
    );
    call("Commit", json!({ "acks": [lease] }));
    wait_for("the result is swept", || {
        let bytes = call("GetQueue", json!({ "queue": "flows" }))["queue"]["bytes"].take();
        if bytes == "1" { Err(bytes) } else { Ok(()) }
    });
    wait_for("the history has all but the progress", || {
        let page = port.call("Monitor/ListEvents", json!({ "queue": "flows", "id": 1 }));
        let mut events = page["events"].as_array().cloned().unwrap_or_default();
        events.sort_by_key(|event| event["position"].to_string());
        let kinds = Vec::from_iter(events.iter().filter_map(|it| it["kind"].as_str())).join(" ");
        if kinds == "pushed handed_out saved saved woken handed_out done" {
            Ok(())
        } else {
            Err(kinds)
        }
    });

    let (long, result) = ("A".repeat(88_000), json!({ "lease": 1 }));
    let siblings = json!([{ "queue": "q", "items": [{}], "siblings": true }]);
    for (method, request) in [
        ("Save", json!({ "lease": 1 })),
        ("Save", json!({ "version": 1, "checkpoint": long })),
        ("Save", json!({ "version": 1, "children": siblings })),
        ("Save", json!({ "version": 1, "children": [{ "topic": "t", "items": [{}] }] })),
        (
            "Save",
            json!({ "version": 1, "children": vec![json!({ "queue": "q", "items": [{}] }); 9] }),
        ),
        ("Commit", json!({ "pushes": siblings })),
        ("Commit", json!({ "acks": [1, 2], "pushes": siblings })),
        ("Commit", json!({ "acks": [2], "results": [result] })),
        ("Commit", json!({ "acks": [1], "results": [result, result] })),
        ("Commit", json!({ "acks": [1], "results": [{ "lease": 1, "body": long }] })),
        ("ListResults", json!({})),
    ] {
        assert_eq!(refusal(method, request), "400 FIELD_OUT_OF_RANGE", "{method}");
    }
}
