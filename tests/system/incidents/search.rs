//! One search over all queues, and internal queues in lists.

use serde_json::json;

use super::*;
use crate::http::sqs;
use crate::secure::site::{Site, client};
use crate::tool::words;

/// The hits of `search --json`, such as `q key 1 7 ready`.
fn hits(out: &str) -> Vec<String> {
    let hit = |line| {
        let hit: Value = serde_json::from_str(line).unwrap();
        ["queue", "field", "stored", "id", "state"].map(|it| hit[it].to_string()).join(" ")
    };
    out.lines().map(|line| hit(line).replace('"', "").trim().to_owned()).collect()
}

#[tokio::test]
async fn keys_and_groups_are_found_in_the_queues_that_the_caller_can_read() {
    let site = Site::new();
    site.add_caller("shop", "read = ['shop.*']\nmanage = ['*']");
    let cluster = site.start(1, &[QUICK]).await;
    let admin = client(&cluster, site.options("admin"));
    // More than one slice has.
    for number in 0..260 {
        admin.send_jobs(&format!("a{number}"), ["x"]).await.unwrap();
    }
    let job = || NewJob::new("x");
    for queue in ["shop.done", "z.done"] {
        send(&admin, queue, [job().key("c-42")]).await;
        admin.ack(&leases(&take(&admin, queue, "w", 1).await)).await.unwrap();
    }
    send(&admin, "shop.mail", ["c-42", "c-42", "c-421"].map(|it| job().group(it))).await;
    bury(&admin, "shop.mail", 1, "no").await;
    send(&admin, "7", [job(), job().key("c-42")]).await;

    let all =
        ["7 key 1 2 ready", "shop.done key 0 1 done", "shop.mail group 2 0", "z.done key 0 1 done"];
    for (caller, expected) in [("admin", &all[..]), ("shop", &all[1..3])] {
        assert_eq!(hits(&site.run(&cluster, caller, &words("search c-42 --json")).out), expected);
    }
    let none = site.run(&cluster, "shop", &words("search c-4"));
    assert!(none.out.is_empty() && none.err.contains("finished jobs are known since"), "{none:?}");
}

#[tokio::test]
async fn a_message_id_is_found_in_a_backlog_as_a_dead_letter_and_when_it_is_done() {
    let (cluster, http, port) = sqs::start().await;
    let client = client_of(&cluster);
    let message = || {
        let sent = sqs::call(&port, "SendMessage", json!({ "MessageBody": "x" })).ok();
        sent["MessageId"].as_str().unwrap().to_owned()
    };
    let (done, dead) = (message(), message());
    send(&client, "mail", (0..1_100).map(|_| NewJob::new("x"))).await;
    let last = message().to_uppercase();
    ok(&cluster, &words("set morgue --create --lease 5m"));
    ok(&cluster, &words("set mail --dead-queue morgue"));
    client.ack(&leases(&take(&client, "mail", "w", 1).await)).await.unwrap();
    bury(&client, "mail", 1, "no").await;

    let found = |id: &str| hits(&ok(&cluster, &["search", id, "--json"]));
    assert_eq!(found(&done), ["mail message_id 0 1 done"]);
    assert_eq!(found(&dead), ["morgue message_id 1 1 ready"]);
    assert_eq!(found(&last), ["mail message_id 1 1103 ready"]);
    assert!(found("00000000-0000-4000-8000-000000000000").is_empty());
    for query in ["text=", "text=a&page_token=x"] {
        assert!(http.get(&format!("/search.json?{query}")).refusal().starts_with("400"), "{query}");
    }
}

#[tokio::test]
async fn internal_queues_are_folded_away_only_for_people() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let names = ["ftqueue.results.mail", "mail"];
    names.iter().for_each(|name| drop(ok(&cluster, &["send", name, "x"])));
    let (out, err) = said(&cluster, "queues");
    assert!(
        out.contains("mail") && !out.contains("results") && err.contains("1 internal"),
        "{out}{err}"
    );
    assert!(said(&cluster, "queues ftqueue.").0.contains("results"));
    assert_eq!(each(&json(&cluster, &["queues"]), "name"), json!(names));
}
