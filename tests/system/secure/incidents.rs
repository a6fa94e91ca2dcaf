//! Who learns of a cancelled job, and what the audit log says of changed items.

use ftqueue::testing::proto::{CheckLeasesRequest, CheckLeasesResponse};
use ftqueue::{NewJob, ReceiveOptions};
use prost::Message as _;

use super::line::{Line, tls};
use super::site::{Site, client};

#[tokio::test]
async fn only_a_caller_that_works_on_a_queue_learns_of_its_cancelled_jobs() {
    let site = Site::new();
    site.add_caller("worker", "work = ['own']");
    site.add_caller("other", "push = ['*']\nread = ['*']\nmanage = ['*']");
    let cluster = site.start(1, &[]).await;
    let admin = client(&cluster, site.options("admin"));
    let mut leases = Vec::new();
    for queue in ["own", "foreign", "own"] {
        admin.send_jobs(queue, ["item"]).await.unwrap();
        leases.push(
            admin.receive_jobs(&[queue], ReceiveOptions::default()).await.unwrap().answer.jobs[0]
                .lease,
        );
    }
    for queue in ["own", "foreign"] {
        assert_eq!(site.run(&cluster, "admin", &["cancel", queue, "1"]).exit, 0);
    }
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let request = CheckLeasesRequest { leases: [&leases[..], &[1 << 60]].concat() }.encode_to_vec();
    for (caller, expected) in [("admin", &leases[..2]), ("worker", &leases[..1]), ("other", &[])] {
        let line = line.as_caller(&site, caller);
        let answer = line.call("ftqueue.v1.Queues/CheckLeases", &request).await.unwrap();
        assert_eq!(CheckLeasesResponse::decode(answer).unwrap().cancelled, expected, "{caller}");
    }
}

#[tokio::test]
async fn the_audit_log_has_the_ids_and_the_count_of_changed_items() {
    let site = Site::new();
    site.add_caller("blind", "manage = ['*']");
    let cluster = site.start(1, &[]).await;
    let jobs = ["a", "a", "a", "b", "a", "b", "b"].map(|group| NewJob::new("x").group(group));
    client(&cluster, site.options("admin")).send_jobs("q", jobs).await.unwrap();
    let executed = || -> Vec<_> {
        let log = cluster.replicas[0].log();
        log.lines().filter(|line| line.contains("audit: executed")).map(str::to_owned).collect()
    };
    // A filter would tell this caller what the items hold.
    let refused = site.run(&cluster, "blind", &["purge", "q", "--group", "a", "--yes"]);
    assert!(refused.exit != 0 && refused.err.contains("lacks the right read"), "{refused:?}");

    for (caller, words, parts) in [
        ("blind", "cancel q 4 99", [r#"action="cancel""#, r#"ids="4" count=1 "#]),
        ("blind", "retry q 4", [r#"action="retry""#, r#"ids="4" count=1 "#]),
        ("admin", "purge q --group a --yes", [r#"action="remove""#, r#"ids="1-3,5" count=4 "#]),
        ("blind", "purge q --id 4", [r#"call="RemoveItems""#, r#"ids="4" count=1 "#]),
        ("blind", "purge q --state ready --yes", [r#"action="remove""#, " count=2 "]),
    ] {
        let before = executed().len();
        let ran = site.run(&cluster, caller, &Vec::from_iter(words.split(' ')));
        assert_eq!(ran.exit, 0, "{ran:?}");
        crate::tool::until("it is logged", || executed().len() > before).await;
        let (line, by) = (&executed()[before], format!("caller=\"{caller}\""));
        let has = |part: &&str| line.contains(part);
        assert!(parts.iter().chain(&[&*by, r#"queue="q""#]).all(has), "{words}: {line}");
    }
    assert_eq!(executed().len(), 5);
}
