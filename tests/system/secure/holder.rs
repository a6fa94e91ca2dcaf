//! The queue that fills the memory is named only to callers with a right on it.

use std::time::Duration;

use ftqueue::NewJob;

use super::site::{Site, client};
use crate::cluster::LIMIT;
use crate::tool::until;

#[tokio::test]
async fn a_refusal_names_the_dead_queue_only_to_callers_with_a_right_on_it() {
    let site = Site::new();
    site.add_caller("other", "push = ['own']");
    let cluster = site.start(1, &[("FTQUEUE_MEMORY", "64MiB")]).await;
    let [admin, other] = ["admin", "other"].map(|name| client(&cluster, site.options(name)));
    let holder =
        |key: &str| site.status(&cluster, &format!("/usage/memory_holder/{key}")).remove(0);
    // Bodies as short as these stay in memory.
    let jobs = || vec![NewJob::from(vec![7; 250]).ttl(Duration::from_secs(1)); 100];
    until("the limit follows from the memory", || holder("small_queues_fit") == true).await;
    while admin.send_jobs("secret", jobs()).await.is_ok() {}
    until("the items expire", || holder("state") == "dead").await;

    // A refusal can rest on a report that is a moment old.
    let refusal_of = async |client: &ftqueue::Client, queue: &str| loop {
        if let Err(error) = client.send_jobs(queue, jobs()).await {
            assert_eq!(error.reason(), "ITEMS_FULL");
            if error.metadata().get("holder_state").is_some_and(|state| state == "dead") {
                return error;
            }
        }
    };
    let named = tokio::time::timeout(LIMIT, refusal_of(&admin, "secret")).await.unwrap();
    assert_eq!(named.metadata()["holder_queue"], "secret");
    assert!(named.message().contains("'ftqueue purge secret --state dead'"), "{named}");
    assert!(!named.message().contains("more workers"), "{named}");

    other.send_jobs("own", ["a small queue goes on"]).await.unwrap();
    let hidden = tokio::time::timeout(LIMIT, refusal_of(&other, "own")).await.unwrap();
    assert!(hidden.message().contains("Another queue"), "{hidden}");
    assert!(!format!("{hidden:?}").contains("secret"), "{hidden:?}");

    // `status` wraps its paragraphs.
    let status = |caller, words: &[&str]| site.run(&cluster, caller, words).out.replace('\n', " ");
    assert!(status("admin", &["status"]).contains("Queue secret holds"));
    assert!(status("other", &["status"]).contains("Another queue"));
    assert!(!status("other", &["status", "--json"]).contains("secret"));
}
