//! `serve --sqs`: what no SDK sends, and what only a caller of gRPC can bring about.

use std::io::Read as _;
use std::net::{Shutdown, TcpStream};

use serde_json::{Value, json};

use super::port::{Port, Said};
use crate::cluster::{Cluster, free_ports};
use crate::tool::until;

const AMAZON_JSON: &str = "Content-Type: application/x-amz-json-1.0\r\n";
const FORM: &str = "Content-Type: application/x-www-form-urlencoded\r\n";

/// One replica with the queue `mail`, its HTTP port and its SQS port.
pub(crate) async fn start() -> (Cluster, Port, Port) {
    let mut cluster = Cluster::start_some(1, &[]);
    let [http, sqs] = ports(&mut cluster);
    assert!(cluster.all_serve().await, "another program has a port");
    let sqs = sqs.with("Authorization: any");
    let url = call(&sqs, "CreateQueue", json!({"QueueName": "mail"})).ok();
    assert_eq!(url["QueueUrl"], "http://localhost/000000000000/mail");
    (cluster, http, sqs)
}

/// Starts the first replica with an HTTP port and an SQS port.
fn ports(cluster: &mut Cluster) -> [Port; 2] {
    let (free, headers) = (free_ports(2), "Host: localhost\r\n");
    let [http, sqs] = [0, 1]
        .map(|it| Port { address: format!("127.0.0.1:{}", free[it]), headers: headers.into() });
    cluster.replicas[0]
        .start_with(&[("FTQUEUE_HTTP", &http.address), ("FTQUEUE_SQS", &sqs.address)]);
    [http, sqs]
}

/// The SQS port of a replica without callers.
pub(crate) fn port_at(address: String) -> Port {
    Port { address, headers: "Host: localhost\r\n".into() }.with("Authorization: any")
}

/// The path names the queue `mail`.
fn begin(port: &Port, headers: &str, body: &str) -> TcpStream {
    port.begin(
        "POST /000000000000/mail",
        &format!("{headers}Content-Length: {}\r\n", body.len()),
        body,
    )
}

fn target(action: &str) -> String {
    format!("{AMAZON_JSON}X-Amz-Target: AmazonSQS.{action}\r\n")
}

pub(crate) fn call(port: &Port, action: &str, request: Value) -> Said {
    Said::read(begin(port, &target(action), &request.to_string()))
}

/// The status and the older code of a refusal, in either protocol.
fn refusal(said: &Said) -> String {
    let between =
        |text: &str, begin, end| Some(text.split_once(begin)?.1.split_once(end)?.0.to_owned());
    let code = between(&said.head, "x-amzn-query-error: ", ";")
        .or_else(|| between(&said.body, "<Code>", "<"));
    format!("{} {}", said.status, code.unwrap_or_default())
}

#[tokio::test]
async fn malformed_requests_are_refused() {
    let (_cluster, _, sqs) = start().await;
    let (send, deep) = (target("SendMessage"), format!(r#"{{"a":{}"#, "[".repeat(1_000)));
    for (headers, body, expected) in [
        (&*send, "{", "400 MalformedInput"),
        (&send, &deep, "400 MalformedInput"),
        (&send, r#"{"MessageBody": 1}"#, "400 InvalidParameterValue"),
        (&send, r#"{"MessageBody": "\u0000"}"#, "400 InvalidMessageContents"),
        (&send, "{}", "400 MissingParameter"),
        (&send, r#"{"QueueUrl": "none"}"#, "400 AWS.SimpleQueueService.NonExistentQueue"),
        (&target("DeleteMessage"), r#"{"ReceiptHandle": "1"}"#, "404 ReceiptHandleIsInvalid"),
        (&target("AddPermission"), "{}", "400 AWS.SimpleQueueService.UnsupportedOperation"),
        (AMAZON_JSON, "{}", "400 MissingAction"),
        (FORM, "Action=SendMessage&MessageBody=%ff", "400 MalformedInput"),
        (FORM, "Action=ReceiveMessage&WaitTimeSeconds=99999999999", "400 InvalidParameterValue"),
        ("Content-Type: text/plain\r\n", "Action=PurgeQueue", "415 UnsupportedMediaType"),
    ] {
        assert_eq!(refusal(&Said::read(begin(&sqs, headers, body))), expected, "{body}");
    }
    assert_eq!(refusal(&sqs.get("/mail?Action=PurgeQueue")), "405 MethodNotAllowed");
    let dots =
        sqs.begin("POST /mail/..", &format!("{FORM}Content-Length: 17\r\n"), "Action=PurgeQueue");
    assert_eq!(refusal(&Said::read(dots)), "400 MissingParameter");
    let unknown = Said::read(begin(&sqs, FORM, "Action=<b>"));
    assert!(unknown.body.contains("The action &lt;b&gt; is not valid"), "{unknown:?}");
}

#[tokio::test]
async fn a_web_page_cannot_call() {
    let (_cluster, _, sqs) = start().await;
    for (headers, expected) in [
        ("Host: localhost\r\n", "403 MissingAuthenticationToken"),
        ("Host: a.example\r\nAuthorization: a\r\n", "403 AccessDenied"),
        ("Host: localhost\r\nAuthorization: a\r\nOrigin: http://a.example\r\n", "403 AccessDenied"),
    ] {
        let port = Port { headers: headers.into(), ..sqs.clone() };
        assert_eq!(refusal(&Said::read(begin(&port, FORM, "Action=DeleteQueue"))), expected);
        assert_eq!(port.get("/health").status, 200);
    }
}

#[tokio::test]
async fn the_longest_message_fits_however_it_is_escaped_and_longer_requests_do_not() {
    let (_cluster, _, sqs) = start().await;
    let send = |length| {
        let body = format!(r#"{{"MessageBody": "{}"}}"#, r"\u0026".repeat(length));
        Said::read(begin(&sqs, &target("SendMessage"), &body))
    };
    send(1 << 20).ok();
    let received = Said::read(begin(&sqs, FORM, "Action=ReceiveMessage&WaitTimeSeconds=20"));
    assert_eq!(received.body.matches("&amp;").count(), 1 << 20);
    assert_eq!(refusal(&send((1 << 20) + 1)), "400 InvalidParameterValue");
    // It is refused before its body comes.
    let announced = sqs.begin("POST /", &format!("{FORM}Content-Length: 7000000\r\n"), "");
    assert_eq!(refusal(&Said::read(announced)), "413 InvalidParameterValue");
    let padded = call(&sqs, "ReceiveMessage", json!({"Padding": "a".repeat(300_000)}));
    assert_eq!(refusal(&padded), "413 InvalidParameterValue");
}

#[tokio::test]
async fn a_long_poll_whose_caller_has_gone_takes_no_message() {
    let (_cluster, http, sqs) = start().await;
    let poll = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 600, "AttributeNames": ["All"]});
    let mut gone = begin(&sqs, &target("ReceiveMessage"), &poll.to_string());
    until("it waits", || http.get("/workers.json").ok()["workers"] != json!([])).await;
    gone.shutdown(Shutdown::Write).unwrap();
    // The replica closes its side once it has dropped the call.
    assert_eq!(gone.read(&mut [0]).unwrap(), 0);
    call(&sqs, "SendMessage", json!({"MessageBody": "a"})).ok();
    let received = call(&sqs, "ReceiveMessage", poll).ok();
    assert_eq!(received["Messages"][0]["Attributes"]["ApproximateReceiveCount"], "1");
}

#[tokio::test]
async fn a_send_that_its_sdk_repeats_counts_once() {
    let (_cluster, _, sqs) = start().await;
    let send = |port: &Port| call(port, "SendMessage", json!({"MessageBody": "a"})).ok();
    for header in ["amz-sdk-invocation-id: 1", "aws-sdk-invocation-id: 2"] {
        assert_eq!(send(&sqs.with(header)), send(&sqs.with(header)));
    }
    assert_ne!(send(&sqs), send(&sqs));
    let queue = call(&sqs, "GetQueueAttributes", json!({"AttributeNames": ["All"]})).ok();
    assert_eq!(queue["Attributes"]["ApproximateNumberOfMessages"], "4");
}

#[tokio::test]
async fn a_parameter_of_the_wrong_type_is_named() {
    let (_cluster, _, sqs) = start().await;
    call(&sqs, "SendMessage", json!({"MessageBody": "a", "DelaySeconds": 5.0})).ok();
    for (action, request, name) in [
        ("SendMessage", json!({"DelaySeconds": 5.5}), "DelaySeconds"),
        ("SendMessageBatch", json!({"Entries": [{}, {"Id": 1}]}), "Entries[1].Id"),
        (
            "SetQueueAttributes",
            json!({"Attributes": {"DelaySeconds": 5.0}}),
            "Attributes.DelaySeconds",
        ),
    ] {
        let message = call(&sqs, action, request).message();
        assert!(message.starts_with(&format!("The parameter {name} has")), "{message}");
    }
}

#[tokio::test]
async fn a_published_message_has_its_topic() {
    let (_cluster, http, sqs) = start().await;
    http.call("Queues/Subscribe", json!({"subscription": {"queue": "mail", "pattern": "*"}}));
    let item = json!({"text": "a", "headers": {"ftqueue.topic": "other"}});
    for (asked, topic) in [("All", json!("order.paid")), ("colour", Value::Null)] {
        http.call("Queues/Publish", json!({"topic": "order.paid", "items": [item]}));
        let received = call(&sqs, "ReceiveMessage", json!({"MessageAttributeNames": [asked]})).ok();
        let message = &received["Messages"][0];
        assert_eq!(message["Body"], "a");
        assert_eq!(message["MessageAttributes"]["ftqueue.topic"]["StringValue"], topic);
    }
}

#[tokio::test]
async fn a_fifo_queue_that_a_subscription_created_deduplicates_and_another_is_warned_of() {
    let (cluster, http, sqs) = start().await;
    http.call("Queues/Subscribe", json!({"subscription": {"queue": "a.fifo", "pattern": "*"}}));
    http.call("Queues/SetQueue", json!({"queue": "b.fifo"}));
    for queue in ["a.fifo", "b.fifo"] {
        let message = json!({"QueueUrl": queue, "MessageBody": "a", "MessageGroupId": "g", "MessageDeduplicationId": "1"});
        let first = call(&sqs, "SendMessage", message.clone()).ok();
        let received = call(&sqs, "ReceiveMessage", json!({"QueueUrl": queue})).ok();
        assert_eq!(received["Messages"][0]["MessageId"], first["MessageId"]);
        let receipt = &received["Messages"][0]["ReceiptHandle"];
        call(&sqs, "DeleteMessage", json!({"QueueUrl": queue, "ReceiptHandle": receipt})).ok();
        assert_eq!(call(&sqs, "SendMessage", message).ok() == first, queue == "a.fifo");
    }
    let warned = async || cluster.replicas[0].log().find("does not deduplicate").ok_or(());
    crate::support::backlog::site::until("the log warns", warned).await;
}

#[tokio::test]
async fn an_item_that_sqs_forbids_comes_in_base64() {
    let (_cluster, http, sqs) = start().await;
    let item = json!({"body": "AP8=", "headers": {"kind": "raw", "aws.types": "{"}});
    http.call("Queues/Push", json!({"queue": "mail", "items": [item]}));
    let received = call(&sqs, "ReceiveMessage", json!({"MessageAttributeNames": ["All"]})).ok();
    let (message, text) =
        (&received["Messages"][0], |it| json!({"DataType": "String", "StringValue": it}));
    assert_eq!(message["Body"], "AP8=");
    assert_eq!(
        message["MessageAttributes"],
        json!({"ftqueue.encoding": text("base64"), "kind": text("raw")})
    );
}

#[tokio::test]
async fn a_replica_without_a_majority_is_not_healthy() {
    let mut cluster = Cluster::start_some(3, &[]);
    let [_, sqs] = ports(&mut cluster);
    until("it listens", || TcpStream::connect(&sqs.address).is_ok()).await;
    assert_eq!(sqs.get("/health").status, 503);
}
