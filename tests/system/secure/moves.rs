//! A move shows bodies to the workers of its target, so it needs rights on both queues. A denied call changes nothing.

use std::time::Duration;

use ftqueue::testing::proto::{NewItem, PushRequest, PushResponse};
use ftqueue::{Client, QueueUpdate, ReceiveOptions, Release};
use prost::Message as _;

use super::line::{Line, tls};
use super::site::{Site, client};
use super::topics::verdict;
use crate::cluster::Cluster;

/// Each caller, its rights, and what it gets if it connects `from` to `to`. The last one has all that is needed.
const CALLERS: [(&str, &str, &str); 4] = [
    (
        "no-manage",
        "work = ['*']\npush = ['*']\nread = ['*']\nmanage = ['to']",
        "manage on queue from",
    ),
    ("no-work", "manage = ['*']\npush = ['*']\nread = ['*']\nwork = ['to']", "work on queue from"),
    ("no-push", "manage = ['*']\nwork = ['*']\nread = ['*']\npush = ['from']", "push on queue to"),
    ("mover", "manage = ['from']\nwork = ['from']\npush = ['to']", "OK"),
];

/// A replica with those callers, and the empty queues `from` and `to`.
async fn start() -> (Site, Cluster, Client) {
    let site = Site::new();
    CALLERS.iter().for_each(|(name, rights, _)| site.add_caller(name, rights));
    let cluster = site.start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let admin = client(&cluster, site.options("admin"));
    for queue in ["from", "to"] {
        admin.update_queue(queue, QueueUpdate::default()).await.unwrap();
    }
    (site, cluster, admin)
}

/// A job dies in `to`, and becomes a dead letter in `from`.
async fn bury_secret(admin: &Client) {
    admin.update_queue("to", QueueUpdate::default().dead_queue("from")).await.unwrap();
    admin.send_jobs("to", ["secret"]).await.unwrap();
    let long = ReceiveOptions::default().lease(Duration::from_secs(3_600));
    let lease = admin.receive_jobs(&["to"], long).await.unwrap().answer.jobs[0].lease;
    admin.release(&[lease], Release::failed("no").dead()).await.unwrap();
}

/// How many items are ready in `from` and in `to`.
async fn ready(admin: &Client) -> [u64; 2] {
    let of = async |queue| admin.get_queue(queue).await.unwrap().answer.ready;
    [of("from").await, of("to").await]
}

#[tokio::test]
async fn a_move_needs_each_of_its_rights() {
    let (site, cluster, admin) = start().await;
    admin.send_jobs("from", ["secret"]).await.unwrap();
    for (caller, _, expected) in CALLERS {
        assert_eq!(ready(&admin).await, [1, 0], "before {caller}");
        let own = client(&cluster, site.options(caller));
        assert_eq!(verdict(own.move_jobs("from", Some("to"), None, drop).await), expected);
    }
    assert_eq!(ready(&admin).await, [0, 1]);
}

#[tokio::test]
async fn a_move_back_needs_the_same_rights_though_it_names_no_target() {
    let (site, cluster, admin) = start().await;
    bury_secret(&admin).await;
    for (caller, _, expected) in CALLERS {
        assert_eq!(ready(&admin).await, [1, 0], "before {caller}");
        let own = client(&cluster, site.options(caller));
        assert_eq!(verdict(own.move_jobs("from", None, None, drop).await), expected);
    }
    assert_eq!(ready(&admin).await, [0, 1]);
}

#[tokio::test]
async fn a_dead_letter_is_shown_and_retried_only_with_rights_where_it_lies() {
    let site = Site::new();
    CALLERS.iter().for_each(|(name, rights, _)| site.add_caller(name, rights));
    site.add_caller("no-read", "manage = ['*']\nwork = ['*']\npush = ['*']\nread = ['to']");
    let cluster = site.start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let admin = client(&cluster, site.options("admin"));
    admin.update_queue("from", QueueUpdate::default()).await.unwrap();
    bury_secret(&admin).await;
    for caller in ["no-read", "no-manage", "no-work", "no-push", "admin"] {
        assert_eq!(ready(&admin).await, [1, 0], "before {caller}");
        let seen = site.run(&cluster, caller, &["peek", "to", "--state", "dead"]);
        assert_eq!((seen.exit, seen.out.contains("secret")), (0, caller != "no-read"), "{caller}");
        let is_barred = ["no-manage", "no-work", "no-push"].contains(&caller);
        if is_barred {
            let barred = site.run(&cluster, caller, &["retry", "to", "--failed", "--json"]);
            assert_eq!(
                (barred.exit, barred.out.contains("\"unreached\":1")),
                (1, true),
                "{caller}"
            );
        }
        let retried = site.run(&cluster, caller, &["retry", "to", "--error", "no"]);
        assert_eq!(
            (retried.exit, retried.err.contains("letter")),
            (i32::from(is_barred), caller != "admin"),
            "{caller}"
        );
    }
    assert_eq!(ready(&admin).await, [0, 1]);
}

#[tokio::test]
async fn a_dead_queue_needs_the_rights_of_a_move() {
    let (site, cluster, admin) = start().await;
    let state = async || admin.get_queue("from").await.unwrap().answer;
    let before = state().await;
    for (caller, _, expected) in CALLERS {
        assert_eq!(state().await, before, "before {caller}");
        let update =
            QueueUpdate::default().dead_queue("to").max_attempts(1).annotation("by", caller);
        let own = client(&cluster, site.options(caller));
        assert_eq!(verdict(own.update_queue("from", update).await), expected);
    }
    assert_eq!(state().await.dead_queue(), Some("to"));
    // Turning it off reveals nothing.
    let manager = client(&cluster, site.options("no-work"));
    manager.update_queue("from", QueueUpdate::default().dead_queue("")).await.unwrap();
    assert_eq!(state().await.dead_queue(), None);
}

#[tokio::test]
async fn one_time_names_of_two_callers_do_not_collide() {
    let (site, cluster, admin) = start().await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let (queue, items, one_time_name) = ("to".into(), vec![NewItem::default()], "same".into());
    let push = PushRequest { queue, items, one_time_name, ..Default::default() }.encode_to_vec();
    for (caller, id) in [("mover", 1), ("admin", 2), ("mover", 1), ("admin", 2)] {
        let answer = line.as_caller(&site, caller).call("ftqueue.v1.Queues/Push", &push).await;
        assert_eq!(PushResponse::decode(answer.unwrap()).unwrap().ids, [id], "{caller}");
    }
    assert_eq!(ready(&admin).await, [0, 2]);
}
