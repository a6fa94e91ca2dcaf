//! Calls as JSON have the effects, errors, deadlines and rights of those by gRPC.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::port::{JSON, Port, Said, start};
use crate::secure::site::Site;
use crate::tool::{call, wait_for};

#[tokio::test]
async fn a_job_goes_through_three_replicas() {
    let (cluster, ports) = start(3, &[]).await;
    let body = BASE64_STANDARD.encode(vec![0xff; 1 << 20]);
    let request = json!({ "client": "c", "number": 1 });
    let items = json!([{ "body": body, "headers": { "to": "<ada>" } }]);
    let push = json!({ "queue": "mail", "items": items, "request": request });
    assert_eq!(ports[0].call("Queues/Push", push.clone())["ids"], json!(["1"]));
    assert_eq!(ports[1].call("Queues/Push", push)["duplicate"], true);
    let receive = json!({ "queues": ["mail"], "lease_duration": "60s", "maxItems": 5 });
    let item = &ports[1].call("Queues/Receive", receive)["items"][0];
    assert!(item["body"] == body);
    assert_eq!((&item["headers"]["to"], &item["state"]), (&json!("<ada>"), &json!("STATE_LEASED")));
    assert_eq!(
        ports[2].call("Queues/Ack", json!({ "leases": [item["lease"]] }))["lost"],
        Value::Null
    );
    assert_eq!(call(&cluster, 0, &["queues"]).1["leased"], 0);

    let id = &ports[0].call("FTQueue/QCreate", json!({ "label": 7 }))["queueId"];
    ports[1].call("FTQueue/QPush", json!({ "queueId": id, "item": i64::MIN.to_string() }));
    assert_eq!(
        ports[2].call("FTQueue/QPop", json!({ "queueId": id }))["item"],
        i64::MIN.to_string()
    );
    assert_eq!(ports[2].post("FTQueueAdmin/Status", "").ok()["replica"], 2);
}

#[tokio::test]
async fn errors_keep_their_reasons() {
    let (_cluster, ports) = start(1, &[]).await;
    let missing = ports[0].post("Queues/DeleteQueue", r#"{"queue":"none"}"#);
    assert_eq!(missing.refusal(), "404 QUEUE_NOT_FOUND");
    let error = missing.json();
    assert_eq!(
        (&error["code"], &error["metadata"]["sequence"]),
        (&json!("not_found"), &json!("1"))
    );
    assert_eq!(error["details"][0]["type"], "google.rpc.ErrorInfo");
    assert_eq!(ports[0].post("Queues/Push", "{}").refusal(), "400 FIELD_OUT_OF_RANGE");
    let hurried = ports[0].with("Connect-Timeout-Ms: 0").post("Queues/ListQueues", "{}");
    assert_eq!(hurried.refusal(), "504 DEADLINE_EXCEEDED");
    // The body never comes.
    let headers = format!("{JSON}Connect-Timeout-Ms: 50\r\nContent-Length: 9\r\n");
    let slow = Said::read(ports[0].begin("POST /ftqueue.v1.Queues/Push", &headers, "{"));
    assert_eq!(slow.refusal(), "504 DEADLINE_EXCEEDED");
}

fn until_open_calls(port: &Port, count: Value) {
    wait_for("a number of open calls", || {
        let status = port.call("FTQueueAdmin/Status", json!({}));
        if status["openCalls"] == count { Ok(()) } else { Err(status) }
    });
}

#[tokio::test]
async fn a_receive_waits_until_its_caller_goes_or_the_replica_stops() {
    let (mut cluster, ports) = start(1, &[]).await;
    let (port, patient) = (&ports[0], ports[0].with("Connect-Timeout-Ms: 60000"));
    let wait = || {
        let waiting = patient.begin_post("Queues/Receive", JSON, r#"{"queues":["q"]}"#);
        until_open_calls(port, json!("1"));
        waiting
    };
    drop(wait());
    until_open_calls(port, Value::Null);
    let waiting = wait();
    port.call("Queues/Push", json!({ "queue": "q", "items": [{}] }));
    assert_eq!(Said::read(waiting).ok()["items"][0]["attempts"], 1);
    let waiting = wait();
    cluster.replicas[0].signal(Signal::TERM);
    let said = Said::read(waiting);
    // If its operation was still in flight, it gets the empty answer.
    assert!(["503 SHUTTING_DOWN", "200 "].contains(&&*said.refusal()), "{said:?}");
    assert_eq!(cluster.replicas[0].exit_code().await, Some(0));
}

#[tokio::test]
async fn rights_and_the_audit_log_apply() {
    let site = Site::new();
    site.add_caller("web", "push = ['mail']");
    let (cluster, ports) = start(1, &site.settings(&[("FTQUEUE_TLS_OPTIONAL", "true")])).await;
    let as_caller = |name| ports[0].with(&format!("Authorization: Bearer {}", site.token(name)));
    let push = |queue| json!({ "queue": queue, "items": [{}] }).to_string();
    assert_eq!(ports[0].get("/").status, 200);
    // Before the body is looked at.
    assert_eq!(ports[0].post("Queues/Push", "no JSON").refusal(), "401 CREDENTIALS_MISSING");
    assert_eq!(as_caller("web").post("Queues/Push", &push("pay")).refusal(), "403 RIGHT_MISSING");
    as_caller("web").post("Queues/Push", &push("mail")).ok();
    as_caller("admin").call("Queues/DeleteQueue", json!({ "queue": "mail" }));
    wait_for("the audit's lines", || {
        let log = cluster.replicas[0].log();
        let has = |line| log.contains(line);
        let both = has(r#"refused caller="web""#) && has(r#"call="DeleteQueue" queue="mail""#);
        if both { Ok(()) } else { Err(log) }
    });

    let (_cluster, ports) = start(1, &site.settings(&[])).await;
    assert_eq!(ports[0].post("Queues/ListQueues", "{}").refusal(), "401 TLS_REQUIRED");
}
