//! The rights on topics: they must cover a whole pattern, and a subscription that can hold up publishers needs both.

use ftqueue::{CallError, Commit, NewSubscription, ReceiveOptions};

use super::site::{Site, client};
use crate::tool::run;

/// `OK`, or the right that is missing and what it is missing on.
pub(super) fn verdict<T>(result: Result<T, CallError>) -> String {
    let Err(error) = result else { return "OK".to_owned() };
    assert_eq!(error.reason(), "RIGHT_MISSING", "{error}");
    let on =
        ["queue", "topic"].into_iter().find(|key| error.metadata().contains_key(*key)).unwrap();
    format!("{} on {on} {}", error.metadata()["right"], error.metadata()[on])
}

#[tokio::test]
async fn a_subscription_needs_its_rights_on_the_whole_pattern() {
    let site = Site::new();
    let owner = "manage = ['own']\npush = ['own']\nread = ['own']\n";
    let topics = "subscribe = ['order.*', 'user']\npublish = ['order.paid*']";
    site.add_caller("shop", &format!("{owner}{topics}"));
    site.add_caller("publisher", &format!("{owner}publish = ['*']"));
    site.add_caller("manager", &format!("manage = ['own']\n{topics}"));
    let cluster = site.start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    for (caller, queue, pattern, lossy, expected) in [
        ("shop", "own", "order.*", true, "OK"),
        ("shop", "own", "user", true, "OK"),
        ("shop", "own", "order.paid.*", false, "OK"),
        ("shop", "own", "order*", true, "subscribe on topic order*"),
        ("shop", "own", "user*", true, "subscribe on topic user*"),
        ("shop", "own", "*", true, "subscribe on topic *"),
        ("shop", "own", "order.*", false, "publish on topic order.*"),
        ("shop", "foreign", "user", true, "manage on queue foreign"),
        ("publisher", "own", "user", false, "subscribe on topic user"),
        ("manager", "own", "user", true, "push on queue own"),
    ] {
        let subscription = NewSubscription::new(pattern).lossy(lossy);
        let result = client(&cluster, site.options(caller)).subscribe(queue, subscription).await;
        assert_eq!(verdict(result), expected, "{caller}, {pattern}, lossy: {lossy}");
    }
    let shop = client(&cluster, site.options("shop"));
    let own = shop.list_subscriptions(Some("own"), None, 10, None).await.unwrap().answer.entries;
    let own: Vec<_> = own.iter().map(|it| (it.pattern.as_str(), it.lossy)).collect();
    assert_eq!(own, [("order.*", true), ("order.paid.*", false), ("user", true)]);
    assert_eq!(verdict(shop.list_subscriptions(None, None, 10, None).await), "read on queue *");

    let shown = run(&["callers", &site.path("callers.toml")]).out;
    assert!(shown.contains("\n  publish   order.paid*\n  subscribe user, order.*\n"), "{shown}");
}

#[tokio::test]
async fn a_commit_needs_the_right_on_each_topic_and_none_on_its_subscribers() {
    let site = Site::new();
    site.add_caller("stage", "work = ['in']\npublish = ['order.*']");
    let cluster = site.start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let [admin, stage] = ["admin", "stage"].map(|name| client(&cluster, site.options(name)));
    admin.subscribe("audit", "*").await.unwrap();
    admin.send_jobs("in", ["job"]).await.unwrap();
    let lease =
        stage.receive_jobs(&["in"], ReceiveOptions::default()).await.unwrap().answer.jobs[0].lease;
    let commit = || Commit::default().ack(lease).publish("order.paid", ["7"]);
    for (commit, expected) in [
        (commit().publish("user", ["ada"]), "publish on topic user"),
        (commit().send("order.paid", ["7"]), "push on queue order.paid"),
        (commit(), "OK"),
    ] {
        assert_eq!(verdict(stage.commit(commit).await), expected);
    }
    assert_eq!(admin.list_jobs("audit", None, 10, None).await.unwrap().answer.entries.len(), 1);
}
