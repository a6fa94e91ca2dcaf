//! A caller of the SQS port that sends what an SDK would, without an SDK's cost.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::support::backlog::calls::REPEATED;
use crate::support::cluster::LIMIT;

/// Without `--callers`, only the presence of a signature is checked.
const AUTHORIZATION: &str = "AWS4-HMAC-SHA256 Credential=bench/20260101/us-east-1/sqs/aws4_request, SignedHeaders=host, Signature=0";

/// A number that no other call or message of this run has.
fn unique() -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    format!("{:036}", NEXT.fetch_add(1, Ordering::Relaxed))
}

/// One connection, with one call at a time.
pub(crate) struct SqsCaller {
    connection: SendRequest<Full<Bytes>>,
    host: String,
    queue: &'static str,
    group: String,
}

impl SqsCaller {
    /// Connects, and creates the queue if there is none.
    pub(crate) async fn open(address: SocketAddr, queue: &'static str) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let (connection, driver) = handshake(TokioIo::new(stream)).await.unwrap();
        tokio::spawn(driver);
        let mut caller = Self { connection, host: address.to_string(), queue, group: unique() };
        let attributes = if caller.is_fifo() { json!({"FifoQueue": "true"}) } else { json!({}) };
        caller.call("CreateQueue", json!({"QueueName": queue, "Attributes": attributes})).await;
        caller
    }

    fn is_fifo(&self) -> bool {
        self.queue.ends_with(".fifo")
    }

    /// Sends so many messages, receives up to as many, and deletes those. Returns how many that were.
    pub(crate) async fn pass(&mut self, batch: usize) -> usize {
        let message = |_| {
            let mut message = json!({"MessageBody": "x".repeat(100)});
            if self.is_fifo() {
                message["MessageGroupId"] = self.group.clone().into();
                message["MessageDeduplicationId"] = unique().into();
            }
            message
        };
        self.call_for_each("SendMessage", (0..batch).map(message).collect()).await;
        let receive =
            json!({"MaxNumberOfMessages": batch, "WaitTimeSeconds": 1, "VisibilityTimeout": 3_600});
        let received = self.call_on_queue("ReceiveMessage", receive).await;
        let messages = received["Messages"].as_array().map_or(&[][..], Vec::as_slice);
        let handles = messages.iter().map(|it| json!({"ReceiptHandle": it["ReceiptHandle"]}));
        self.call_for_each("DeleteMessage", handles.collect()).await;
        messages.len()
    }

    /// The action for one entry, or its batch for several.
    async fn call_for_each(&mut self, action: &str, mut entries: Vec<Value>) {
        if entries.len() > 1 {
            entries.iter_mut().enumerate().for_each(|(id, it)| it["Id"] = id.to_string().into());
            let count = entries.len();
            let answer =
                self.call_on_queue(&format!("{action}Batch"), json!({"Entries": entries})).await;
            assert_eq!(answer["Successful"].as_array().map(Vec::len), Some(count), "{answer}");
        } else if let Some(entry) = entries.pop() {
            self.call_on_queue(action, entry).await;
        }
    }

    async fn call_on_queue(&mut self, action: &str, mut request: Value) -> Value {
        request["QueueUrl"] = format!("http://{}/000000000000/{}", self.host, self.queue).into();
        self.call(action, request).await
    }

    /// Repeats a call while its replica is out of the view or overloaded, as on a busy machine.
    async fn call(&mut self, action: &str, request: Value) -> Value {
        let (begun, name, body) = (Instant::now(), unique(), Bytes::from(request.to_string()));
        loop {
            let request = Request::post("/")
                .header("host", &self.host)
                .header("authorization", AUTHORIZATION)
                .header("content-type", "application/x-amz-json-1.0")
                .header("x-amz-target", format!("AmazonSQS.{action}"))
                .header("amz-sdk-invocation-id", &name);
            self.connection.ready().await.unwrap();
            let response =
                self.connection.send_request(request.body(Full::new(body.clone())).unwrap());
            let (head, answer) = response.await.unwrap().into_parts();
            let answer = answer.collect().await.unwrap().to_bytes();
            if head.status.is_success() {
                return serde_json::from_slice(&answer).unwrap();
            }
            let passes = head.status == StatusCode::SERVICE_UNAVAILABLE;
            assert!(passes && begun.elapsed() < LIMIT, "{action}: {answer:?}");
            REPEATED.fetch_add(1, Ordering::Relaxed);
            sleep(Duration::from_millis(50)).await;
        }
    }
}
