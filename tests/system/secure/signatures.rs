//! Who gets through the SQS port of a cluster with callers, and what a refusal leaves in the log and the metrics.

use std::net::SocketAddr;

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::line::{Tls, scrape, tls};
use super::signer::{Answer, Pair, Request};
use super::site::{IN_FORCE, Site, change};
use crate::cluster::{Cluster, free_ports};
use crate::tool::until;

/// One secured replica with the queue `orders`, and the caller `shop`, which may send to it and receive from it.
struct Door {
    site: Site,
    cluster: Cluster,
    tls: Tls,
    port: SocketAddr,
    metrics: String,
    shop: Pair,
}

impl Door {
    async fn open() -> Self {
        let site = Site::new();
        let shop = Pair::add(&site, "shop", "push = ['orders']\nwork = ['orders']");
        let ops = Pair::add(&site, "ops", "manage = ['*']");
        let ports = free_ports(2);
        let [port, metrics] = [0, 1].map(|at| format!("127.0.0.1:{}", ports[at]));
        let key = site.path("sqs.key");
        let more = [
            ("FTQUEUE_SQS", &*port),
            ("FTQUEUE_SQS_KEY_FILE", &key),
            ("FTQUEUE_METRICS", &metrics),
        ];
        let cluster = site.start(1, &more).await;
        let door =
            Self { tls: tls(&site), site, cluster, port: port.parse().unwrap(), metrics, shop };
        door.ask(&create("orders").signed(&ops)).await.is(200, &[]);
        door
    }

    async fn ask(&self, request: &Request) -> Answer {
        request.begin(self.port, &self.tls).await.finish(&request.body).await
    }

    /// The body is never sent, so a replica that waited for it would give another answer, or none.
    async fn ask_by_head(&self, request: &Request) -> Answer {
        request.begin(self.port, &self.tls).await.finish("").await
    }

    async fn has_metric(&self, line: &str) {
        let page = scrape(&self.metrics, &self.tls, Some(self.site.token("admin"))).await;
        let name = line.split(['{', ' ']).next().unwrap();
        let lines: Vec<_> = page.lines().filter(|it| it.starts_with(name)).collect();
        assert!(lines.contains(&line), "{line}: {lines:?}");
    }

    async fn has_refused(&self, reason: &str, count: usize) {
        self.has_metric(&format!("ftqueue_denied_calls_total{{reason=\"{reason}\"}} {count}"))
            .await;
        self.has_logged(&["audit: refused", reason]).await;
    }

    async fn has_logged(&self, texts: &[&str]) {
        let has_all = |line: &str| texts.iter().all(|text| line.contains(text));
        until(&texts.join(", "), || self.log().lines().any(has_all)).await;
    }

    fn log(&self) -> String {
        self.cluster.replicas[0].log()
    }

    fn items(&self) -> String {
        let peeked = self.site.run(&self.cluster, "admin", &["peek", "orders"]);
        assert_eq!(peeked.exit, 0, "{peeked:?}");
        peeked.out
    }
}

fn create(queue: &str) -> Request {
    Request::json("CreateQueue", &json!({ "QueueName": queue }))
}

fn send(body: &str) -> Request {
    Request::json("SendMessage", &json!({ "QueueUrl": "orders", "MessageBody": body }))
}

#[tokio::test]
async fn a_good_signature_makes_the_call_its_owners() {
    let door = Door::open().await;
    door.has_logged(&["audit: requested", "caller=\"ops\"", "queue=\"orders\""]).await;
    door.has_logged(&["audit: queue changed", "caller=\"ops\"", "queue=\"orders\""]).await;
    door.ask(&send("by-json").signed(&door.shop)).await.is(200, &["MessageId"]);
    let form = Request::form("Action=SendMessage&QueueUrl=orders&MessageBody=by-form");
    // A form names its action itself, so this header counts for nothing.
    let form = form.signed(&door.shop).with("x-amz-target", "AmazonSQS.ReceiveMessage");
    door.ask(&form).await.is(200, &["<SendMessageResult>"]);
    // A long body is hashed on another thread.
    door.ask(&send(&"long".repeat(50_000)).signed(&door.shop)).await.is(200, &["MessageId"]);
    let items = door.items();
    assert!(["by-json", "by-form", "long"].iter().all(|it| items.contains(it)), "{items}");
    let events = door.site.run(&door.cluster, "admin", &["events", "orders"]).out;
    assert_eq!(events.matches("sender shop").count(), 3, "{events}");
}

#[tokio::test]
async fn a_signature_must_be_right_recent_and_cover_the_request() {
    let door = Door::open().await;
    let (shop, target) = (&door.shop, "x-amz-target");
    let wrong = Pair { secret: "0".repeat(40), ..shop.clone() };
    let good = send("forged").signed(shop);
    let hour = SignedDuration::from_hours(1);
    let in_disguise = send("&Action=SendMessage&QueueUrl=orders&MessageBody=forged&");
    let in_disguise = in_disguise.without("content-type").signed(shop);
    let cases = [
        (send("forged").signed(&wrong), "does not match"),
        (send(&"forged".repeat(50_000)).signed(&wrong), "does not match"),
        (Request { body: send("forged too").body, ..good.clone() }, "does not match"),
        (good.clone().with(target, "AmazonSQS.ReceiveMessage"), "does not match"),
        (
            send("forged").without(target).signed(shop).with(target, "AmazonSQS.SendMessage"),
            "must include x-amz-target",
        ),
        (
            send("forged").with("x-amz-content-sha256", "UNSIGNED-PAYLOAD").signed(shop),
            "the body must be signed",
        ),
        (
            send("forged").with("x-amz-content-sha256", &"0".repeat(64)).signed(shop),
            "does not match",
        ),
        (in_disguise.with("content-type", "application/x-www-form-urlencoded"), "body is JSON"),
        (send("forged").at(Timestamp::now() - hour).signed(shop), "Signature expired"),
        (send("forged").at(Timestamp::now() + hour).signed(shop), "Signature not yet current"),
    ];
    for (request, words) in &cases {
        door.ask(request).await.is(403, &["SignatureDoesNotMatch", words]);
    }
    let cut = good.clone().with("authorization", &good.headers["authorization"][..60]);
    door.ask(&cut).await.is(400, &["IncompleteSignature"]);
    door.has_refused("SIGNATURE_INVALID", cases.len() + 1).await;
    assert!(!door.items().contains("forged"));
    assert!(door.log().contains(&shop.access_key) && !door.log().contains(&shop.secret));
    door.ask(&good).await.is(200, &[]);
}

#[tokio::test]
async fn a_stranger_is_refused_before_its_body_is_read() {
    let door = Door::open().await;
    let open_to_all = || door.site.append("callers.toml", "[anonymous]\nadmin = true\n");
    change(&door.cluster, IN_FORCE, open_to_all).await;
    let Pair { access_key, secret } = door.shop.clone();
    let swapped = Pair { access_key: secret.clone(), secret: access_key };
    let answer = door.ask_by_head(&send("x").signed(&swapped)).await;
    answer.is(403, &["InvalidClientTokenId", "expected FTQK"]);
    let unknown = Pair::add(&Site::new(), "shop", "admin = true");
    let refused = door.ask_by_head(&send("x").signed(&unknown)).await;
    refused.is(403, &["InvalidClientTokenId", &unknown.access_key]);
    door.has_refused("ACCESS_KEY_INVALID", 2).await;
    assert!(!answer.0.contains(&secret) && !door.log().contains(&secret));

    let token = format!("Bearer {}", door.site.token("admin"));
    for unsigned in [send("x"), send("x").with("authorization", &token)] {
        door.ask_by_head(&unsigned).await.is(403, &["MissingAuthenticationToken"]);
    }
    door.has_refused("CREDENTIALS_MISSING", 2).await;
    let plain = send("x").signed(&door.shop).begin(door.port, &None).await;
    plain.finish("").await.is(403, &["InvalidSecurity", "requires TLS"]);
    door.has_refused("TLS_REQUIRED", 1).await;
}

#[tokio::test]
async fn a_revoked_key_is_refused_also_in_the_middle_of_a_request() {
    let door = Door::open().await;
    let request = send("late").signed(&door.shop);
    let mut begun =
        request.clone().with("expect", "100-continue").begin(door.port, &door.tls).await;
    begun.until_body_is_wanted().await;
    let revoked =
        door.site.read("callers.toml").replace(&format!("\"{}\"", door.shop.access_key), "");
    change(&door.cluster, IN_FORCE, || door.site.write("callers.toml", &revoked)).await;
    begun.finish(&request.body).await.is(403, &["InvalidClientTokenId"]);
    door.ask_by_head(&request).await.is(403, &["InvalidClientTokenId"]);
}

#[tokio::test]
async fn a_signer_has_only_its_own_rights() {
    let door = Door::open().await;
    door.ask(&send("kept").signed(&door.shop)).await.is(200, &[]);
    let purge = Request::json("PurgeQueue", &json!({ "QueueUrl": "orders" }));
    let elsewhere = Request::json("SendMessage", &json!({ "QueueUrl": "pay", "MessageBody": "x" }));
    for (request, words) in [(purge, "manage on queue orders"), (elsewhere, "push on queue pay")] {
        door.ask(&request.signed(&door.shop))
            .await
            .is(403, &["AccessDenied", "caller shop", words]);
    }
    door.has_refused("RIGHT_MISSING", 2).await;
    door.has_logged(&["audit: refused", "caller=\"shop\""]).await;
    assert!(door.items().contains("kept"));
    // Frameworks create their queues at each start.
    door.ask(&create("orders").signed(&door.shop)).await.is(200, &[]);
    door.ask(&create("pay").signed(&door.shop)).await.is(403, &["AccessDenied"]);
}

#[tokio::test]
async fn both_lines_of_the_key_file_work_while_the_key_is_replaced() {
    let door = Door::open().await;
    let (old, new) = (door.site.read("sqs.key"), Site::new().read("sqs.key"));
    let write = async |logged, text: &str| {
        change(&door.cluster, logged, || door.site.write("sqs.key", text)).await;
    };
    write(IN_FORCE, &format!("{new}{old}")).await;
    let mut next = None;
    let add = || next = Some(Pair::add(&door.site, "next", "push = ['orders']"));
    change(&door.cluster, IN_FORCE, add).await;
    let next = next.unwrap();
    for pair in [&door.shop, &next, &next] {
        door.ask(&send("x").signed(pair)).await.is(200, &[]);
    }
    door.has_metric("ftqueue_second_sqs_key_calls_total 1").await;

    write("stays in force", &format!("{new}{}", &old[..60])).await;
    door.ask(&send("x").signed(&door.shop)).await.is(200, &[]);
    write(IN_FORCE, &new).await;
    door.ask(&send("x").signed(&door.shop)).await.is(403, &["SignatureDoesNotMatch"]);
    door.ask(&send("x").signed(&next)).await.is(200, &[]);
    assert!(![old, new].iter().any(|key| door.log().contains(&key[..20])));
}

#[tokio::test]
async fn the_key_file_is_needed_only_for_the_port_and_is_useless_without_callers() {
    let site = Site::new();
    let mut cluster = Cluster::start_some(1, &[]);
    let (good, missing) = (site.path("sqs.key"), site.path("missing"));
    let (port, file) = (("FTQUEUE_SQS", "127.0.0.1:0"), "FTQUEUE_SQS_KEY_FILE");
    for (settings, words) in [
        (site.settings(&[port]), "needs --sqs-key-file"),
        (site.settings(&[port, (file, &missing)]), "missing cannot be read"),
        (vec![port, (file, &good)], "--callers"),
    ] {
        let replica = &mut cluster.replicas[0];
        replica.start_with(&settings);
        assert_eq!(replica.exit_code().await, Some(2), "{words}");
        assert!(replica.log().contains(words), "{}", replica.log());
    }
    cluster.replicas[0].start_with(&site.settings(&[(file, &missing)]));
    assert!(cluster.all_serve().await);
}
