//! One filter for `peek`, `retry`, `cancel`, `purge` and `FindItems`.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{FindItemsRequest, ItemFilter};
use serde_json::json;

use super::*;
use crate::support::backlog::site::{Site, bytes_in};

/// The ids on each page of a search in `q`.
async fn pages(cluster: &Cluster, filter: ItemFilter, size: Option<i32>) -> Vec<Vec<u64>> {
    let mut service = QueuesClient::new(cluster.replicas[0].channel().await);
    let mut request = FindItemsRequest {
        queue: "q".into(),
        filter: Some(filter),
        page_size: size.unwrap_or_default(),
        ids_only: size.is_none(),
        ..Default::default()
    };
    let mut pages = Vec::new();
    loop {
        let page = service.find_items(request.clone()).await.unwrap().into_inner();
        assert!(if size.is_none() { page.items.is_empty() } else { page.ids.is_empty() });
        pages.push(page.items.iter().map(|item| item.id).chain(page.ids).collect());
        if page.next_page_token.is_empty() {
            return pages;
        }
        request.page_token = page.next_page_token;
    }
}

#[tokio::test]
async fn pages_have_each_match_once() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let job = |id: u64| NewJob::new("x").group(if id.is_multiple_of(500) { "rare" } else { "" });
    send(&client_of(&cluster), "q", (1..=10_500).map(job)).await;
    let rare = ItemFilter { group: "rare".into(), ..Default::default() };
    for (filter, size, step) in [
        (rare.clone(), Some(4), 500),
        (rare, None, 500),
        (ItemFilter::default(), Some(1_000), 1),
        (ItemFilter::default(), None, 1),
    ] {
        let pages = pages(&cluster, filter, size).await;
        let most = usize::try_from(size.unwrap_or(10_000)).unwrap();
        assert!(pages.iter().all(|page| page.len() <= most), "{size:?}");
        assert!(pages.concat().into_iter().eq((step as u64..=10_500).step_by(step)), "{size:?}");
    }
}

#[tokio::test]
async fn headers_are_found_in_items_whose_bodies_are_on_disk() {
    let mut site = Site::small(1);
    site.start_all().await;
    let (cluster, body) = (&site.cluster, "x".repeat(20_000));
    let client = client_of(cluster);
    for id in 1..=400 {
        let job = NewJob::new(&*body).header("shop", (id % 100).to_string());
        send(&client, "q", [job.header("half", (id / 200).to_string())]).await;
    }
    let is_on_disk = || bytes_in(&site.data(0).join("bodies")) > 4 << 20;
    crate::tool::until("bodies move to files", is_on_disk).await;

    let found = json(cluster, &["peek", "q", "--header", "shop=7"]);
    assert_eq!(each(&found, "id"), json!([7, 107, 207, 307]));
    assert!(found.iter().all(|item| item["body"] == *body));
    assert_eq!(peek(cluster, &["--header", "shop=7", "--header", "half=1"]), json!([207, 307]));
    let purged = json(cluster, &["purge", "q", "--header", "half=0", "--yes"]);
    assert_eq!(purged, [json!({ "removed": 199 })]);
    assert_eq!(peek(cluster, &["--header", "shop=7"]), json!([207, 307]));
}

#[tokio::test]
async fn times_are_those_of_the_push() {
    let cluster = Cluster::start(1).await;
    let client = client_of(&cluster);
    for _ in 0..3 {
        send(&client, "q", [NewJob::new("x")]).await;
        next_millisecond();
    }
    let second = client.get_job("q", 2).await.unwrap().answer.push_time.unwrap();
    let time = Some(second.into());
    let since = ItemFilter { since_time: time, ..Default::default() };
    let before = ItemFilter { before_time: time, ..Default::default() };
    assert_eq!(pages(&cluster, since, None).await.concat(), [2, 3]);
    assert_eq!(pages(&cluster, before, None).await.concat(), [1]);

    let date = prost_types::Timestamp::from(second).to_string();
    assert_eq!(peek(&cluster, &["--since", &date]), json!([2, 3]));
    assert_eq!(peek(&cluster, &["--since", "1h", "--before", &date]), json!([1]));
    assert_eq!(peek(&cluster, &["--before", "1h"]), json!([]));
    assert_eq!(json(&cluster, &["purge", "q", "--before", &date, "--yes"])[0]["removed"], 1);
    assert_eq!(peek(&cluster, &[]), json!([2, 3]));
}

#[tokio::test]
async fn nothing_changes_without_consent_or_with_a_wrong_filter() {
    let cluster = Cluster::start(1).await;
    let client = client_of(&cluster);
    send(&client, "q", ["a", "b", "a", "b", "a"].map(|it| NewJob::new("x").group(it))).await;
    bury(&client, "q", 2, "boom").await;
    take(&client, "q", "w", 2).await;
    send(&client, "q", [NewJob::new("x").delay(Duration::from_secs(3_600))]).await;
    let states = || each(&json(&cluster, &["peek", "q"]), "state");
    let before = json!(["dead", "dead", "leased", "leased", "ready", "delayed"]);

    for (words, exit, said) in [
        (&["purge", "q", "--group", "a"][..], 2, "Remove 3 jobs of q for good? Cannot ask"),
        (&["purge", "q"], 2, "Remove 6 jobs of q for good?"),
        (&["cancel", "q"], 2, "Cancel 2 leased jobs of q? Cannot ask"),
        (&["cancel", "q", "--group", "a"], 2, "Cancel 1 leased job of q? Cannot ask"),
        (
            &["retry", "q", "--now"],
            2,
            "Run 3 dead or delayed jobs of q now, even those that sleep or are due much later? Cannot ask",
        ),
        (&["purge", "q", "--dry-run", "--yes"], 0, "found 6 jobs"),
        (&["purge", "q", "--dry-run", "--yes", "--state", "dead"], 0, "found 2 dead jobs"),
        (&["cancel", "q", "--dry-run", "--yes"], 0, "found 2 leased jobs"),
        (&["retry", "q", "--dry-run"], 0, "found 2 failed jobs"),
        (&["retry", "q", "1", "--dry-run"], 2, "--dry-run"),
        (&["purge", "q", "--yes", "--error", "BOOM"], 0, "removed 0 jobs"),
        // As from a shell variable that is not set.
        (&["purge", "q", "--yes", "--error", ""], 2, "--error"),
        (&["purge", "q", "--yes", "--group", ""], 2, "--group"),
        (&["purge", "q", "--yes", "--since", "1h", "--before", "2h"], 2, "must be earlier"),
        (&["purge", "q", "--yes", "--before", "yesterday"], 2, "such as 90m"),
        (&["cancel", "q", "--state", "dead"], 2, "Cancel 2 dead jobs of q? Cannot ask"),
        (&["retry", "q", "--state", "delayed"], 2, "--now"),
    ] {
        let ran = run(&cluster, words);
        assert!(ran.0 == exit && (ran.1.clone() + &ran.2).contains(said), "{words:?}: {ran:?}");
        assert_eq!(states(), before, "{words:?}");
    }
    assert_eq!(json(&cluster, &["cancel", "q", "--group", "a", "--yes"])[0]["cancelled"], 1);
    assert_eq!(json(&cluster, &["purge", "q", "--group", "b", "--yes"])[0]["removed"], 2);
    assert_eq!(states(), json!(["dead", "dead", "ready", "delayed"]));
}

#[tokio::test]
async fn a_filter_by_task_tells_how_to_choose_the_events_that_it_leaves_out() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let (client, long) = (client_of(cluster), "x".repeat(300));
    let jobs = ["short", &long].map(|body| NewJob::new(body).header("task", "mail"));
    send(&client, "q", jobs).await;
    said(cluster, "subscribe q order.*");
    let hint = "--task '(no task)'";
    assert!(!said(cluster, "peek q --task mail").1.contains(hint));
    said(cluster, &format!("publish order.paid short {long}"));
    said(cluster, "set other --create");
    for line in [
        "peek q",
        "events q",
        "export q",
        "retry q --failed",
        "cancel q --waiting --yes",
        "purge q --yes",
        "move q --to other",
    ] {
        let (_, err) = said(cluster, &format!("{line} --task bill"));
        assert!(err.contains("events of order.*") && err.contains(hint), "{line}: {err}");
    }
    assert_eq!(peek(cluster, &["--task", "(no task)"]), json!([3, 4]));
    assert_eq!(each(&json(cluster, &["events", "q", "--task", "(no task)"]), "id"), json!([3, 4]));
    ok(cluster, &["purge", "q", "--task", "(no task)", "--yes", "--json"]);
    assert_eq!(peek(cluster, &[]), json!([1, 2]));
}
