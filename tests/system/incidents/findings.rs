//! The one list of findings about queues: its order, and what a caller may see of it.

use ftqueue::NewSchedule;
use ftqueue::testing::proto::{GetOverviewRequest, GetQueueReportRequest};
use serde_json::json;

use super::*;
use crate::secure::site::{Site, client};
use crate::tool::{until, words};

fn kinds(status: &Value) -> Vec<String> {
    let text =
        |it: &Value| format!("{} {}", it["queue"].as_str().unwrap(), it["kind"].as_str().unwrap());
    status["queue_findings"].as_array().unwrap().iter().map(text).collect()
}

#[tokio::test]
async fn fresh_deaths_rank_above_a_larger_deletion() {
    let cluster = &Cluster::start_with(1, &[QUICK]).await;
    let client = &client_of(cluster);
    for (queue, count) in [("abandoned", 2_000), ("cancelled", 300), ("payments", 125)] {
        send(client, queue, (0..count).map(|_| NewJob::new("job"))).await;
    }
    for count in [100, 25] {
        bury(client, "payments", count, "HTTP 503").await;
    }
    // A pause ends the finding on failing attempts at once, as the next minute would. Only the deaths are left.
    for line in ["pause payments", "cancel cancelled --waiting --yes", "delete abandoned --yes"] {
        said(cluster, line);
    }
    let expected = ["payments dead", "abandoned deleted", "cancelled dead", "payments paused"];
    assert_eq!(kinds(&json(cluster, &["status"])[0]), expected);
    let text = ok(cluster, &["status"]);
    let told = ["125 jobs of payments died in the last hour", "abandoned was deleted: 2,000 jobs"];
    assert!(told.map(|it| text.find(it).expect(&text)).is_sorted(), "{text}");
    assert!(ok(cluster, &words("queues payments")).contains("jobs died, paused"));

    // The console's list is the same, and its one row is that of the gravest finding.
    let mut monitor = MonitorClient::new(cluster.replicas[0].channel().await);
    let request = GetOverviewRequest { limit: 1, ..Default::default() };
    let overview = monitor.get_overview(request).await.unwrap().into_inner();
    assert_eq!(overview.queues[0].name, "payments");
    let first =
        overview.queue_findings.iter().take(2).map(|it| format!("{} {}", it.queue, it.kind));
    assert_eq!(Vec::from_iter(first), expected[..2]);

    said(cluster, "purge payments --state dead --yes");
    let request = GetQueueReportRequest { name: "payments".into() };
    let report = monitor.get_queue_report(request).await.unwrap().into_inner();
    assert_eq!(Vec::from_iter(report.findings.iter().map(|it| &it.kind)), ["purged", "paused"]);
}

#[tokio::test]
async fn a_caller_gets_only_the_findings_that_its_permissions_show() {
    let site = Site::new();
    site.add_caller("producer", "push = ['sync', 'gone']");
    site.add_caller("reader", "read = ['sync', 'gone']");
    let cluster = &site.start(1, &[QUICK]).await;
    let admin = &client(cluster, site.options("admin"));
    let run = |caller, line: &str| {
        let ran = site.run(cluster, caller, &words(line));
        assert_eq!(ran.exit, 0, "{ran:?}");
        ran.out
    };
    let status = |caller| run(caller, "status --json").parse::<Value>().unwrap();
    for line in
        ["send sync x", "purge sync --state ready --yes", "send gone x", "delete gone --yes"]
    {
        run("admin", line);
    }
    run("admin", "set secret --create");
    run("admin", "pause secret");
    send(admin, "sync", ["a", "b"].map(|body| NewJob::new(body).group("customer-42"))).await;
    let held = leases(&take(admin, "sync", "w", 1).await);
    let failure = Release::failed("HTTP 503").delay(Duration::from_secs(3_600));
    admin.release(&held, failure).await.unwrap();
    run("admin", "set sync --max-items 2");
    admin.set_schedule("sync", "tick", NewSchedule::new("@every 1s", "x")).await.unwrap();
    until("the schedule is named", || status("admin")["blocked_schedules"] != json!([])).await;

    let restricted = ["sync schedule_queue_full", "sync purged", "gone deleted", "secret paused"];
    for (caller, shown) in [("admin", 4), ("reader", 2), ("producer", 0)] {
        let status = status(caller);
        let kinds = kinds(&status);
        let seen = restricted.into_iter().filter(|it| kinds.iter().any(|kind| kind == it));
        assert_eq!(Vec::from_iter(seen), restricted[..shown], "{caller}");
        assert!(kinds.iter().any(|it| it == "sync group_blocked"), "{caller}: {kinds:?}");
        assert_eq!(status.to_string().contains("customer-42"), shown > 0, "{caller}");
    }
}
