//! `ftqueue status`: with all replicas, without one, and without a majority.

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{NewItem, PushRequest, QSizeRequest};
use serde_json::Value;
use tonic_health::pb::health_check_response::ServingStatus;

use crate::cluster::Cluster;
use crate::tool::{call, endpoints, run, serving, status, until_status};

const SIZE: usize = 3;

/// The ids of a view's members.
fn members(replica: &Value) -> Vec<u64> {
    let members = replica["view"]["members"].as_array().map(Vec::as_slice).unwrap_or_default();
    members.iter().map(|member| member["replica"].as_u64().unwrap()).collect()
}

/// Whether all replicas are members of one view of all, and have delivered the same.
fn all_level(replicas: &Value) -> bool {
    let replicas = replicas.as_array().unwrap();
    let same = |field: &str| replicas.iter().all(|one| one[field] == replicas[0][field]);
    let through = &replicas[0]["delivered"];
    let all = |field: &str| replicas.iter().all(|one| &one[field] == through);
    replicas.iter().all(|one| members(one) == [0, 1, 2] && one["serving"] == true)
        && same("view")
        && ["delivered", "committed", "durable", "ordered"].into_iter().all(all)
}

/// A cell of the table that `status` prints, by the column's name.
fn cell<'a>(table: &'a str, row: &str, column: &str) -> &'a str {
    // Columns are two spaces apart at least, cells may hold single ones.
    let mut lines = table.lines().skip_while(|line| !line.trim().starts_with("replica  "));
    let head = lines.next().unwrap_or_else(|| panic!("no table: {table}"));
    let at = head.find(column).unwrap_or_else(|| panic!("no column {column}: {table}"));
    let line = lines.find(|line| line.contains(&format!(" {row} ")));
    let line = line.unwrap_or_else(|| panic!("no row {row}: {table}"));
    line[at..].split("  ").next().unwrap().trim()
}

#[tokio::test]
async fn all_replicas_are_shown() {
    // Comparisons would add entries to the log at any time.
    let cluster = Cluster::start_with(SIZE, &[("FTQUEUE_NO_COMPARE", "true")]).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    for id in cluster.all() {
        assert_eq!(call(&cluster, id, &["push", "1", "5"]).0, 0);
    }
    let last = call(&cluster, 2, &["size", "1"]).1["sequence"].as_u64().unwrap();
    assert_eq!(last, 5);
    let (exit, all) = until_status(&cluster, "a status that is the same at all", all_level);
    assert_eq!((exit, &all["majority_serves"]), (0, &Value::Bool(true)));
    let replicas = all["replicas"].as_array().unwrap();
    for (id, one) in replicas.iter().enumerate() {
        assert_eq!(one["endpoint"], cluster.replicas[id].grpc.to_string());
        assert_eq!(one["replica"], id);
        assert_eq!((&one["status"], &one["durability"]), (&"member".into(), &"fsync".into()));
        assert_eq!((&one["sequence"], &one["open_calls"]), (&last.into(), &0.into()));
        // Its own view of itself is the view's.
        assert_eq!(one["view"]["members"][id]["incarnation"], one["incarnation"]);
        // The others hear it, and it hears them.
        let peers = one["peers"].as_array().unwrap();
        assert_eq!(peers.len(), SIZE - 1);
        for peer in peers {
            let other = &replicas[usize::try_from(peer["replica"].as_u64().unwrap()).unwrap()];
            assert_eq!(peer["incarnation"], other["incarnation"]);
            assert_eq!(peer["suspected"], "");
            assert!(peer["hears"].as_array().unwrap().contains(&id.into()), "{peer}");
        }
    }

    // A person is told that first, in a width that every terminal has.
    let ran = run(&["status", "--endpoints", &endpoints(&cluster)]);
    assert_eq!((ran.exit, ran.err.as_str()), (0, ""));
    assert!(ran.out.starts_with("All 3 replicas serve."), "{}", ran.out);
    assert!(ran.out.lines().all(|line| line.chars().count() <= 80), "{}", ran.out);
    for one in replicas {
        let row = one["endpoint"].as_str().unwrap();
        assert_eq!(cell(&ran.out, row, "behind"), "0");
        assert!(cell(&ran.out, row, "serves since").ends_with(" ago"), "{}", ran.out);
    }
    // The disk of this machine may be nearly full.
    let paragraphs = ran.out.split("\n\n").filter(|it| !it.starts_with("The disks of replicas"));
    let lines: Vec<_> = paragraphs.map(|paragraph| paragraph.lines().count()).collect();
    assert_eq!(lines, [1, 1 + SIZE], "there must be no remark: {}", ran.out);

    // And all the rest when asked for.
    let ran = run(&["status", "--verbose", "--endpoints", &endpoints(&cluster)]);
    assert_eq!((ran.exit, ran.err.as_str()), (0, ""));
    for one in replicas {
        let row = one["endpoint"].as_str().unwrap();
        let text = |field: &str| match &one[field] {
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        for column in [
            "replica",
            "incarnation",
            "delivered",
            "committed",
            "durable",
            "sequence",
            "durability",
        ] {
            assert_eq!(cell(&ran.out, row, column), text(column), "{column}: {}", ran.out);
        }
        assert_eq!(cell(&ran.out, row, "view"), one["view"]["number"].as_str().unwrap());
        assert_eq!(cell(&ran.out, row, "members"), "0 1 2");
        assert_eq!(cell(&ran.out, row, "serving"), "yes");
    }
}

#[tokio::test]
async fn one_that_is_gone_and_a_majority_that_is() {
    let mut cluster = Cluster::start(SIZE).await;
    let before = status(&cluster).1["replicas"][1].clone();
    cluster.replicas[1].kill().await;
    let (exit, all) = until_status(&cluster, "a view of the other two", |replicas| {
        serving(replicas) == 2 && [0, 2].iter().all(|&id| members(&replicas[id]) == [0, 2])
    });
    assert_eq!((exit, &all["majority_serves"]), (0, &Value::Bool(true)));
    let gone = &all["replicas"][1];
    let endpoint = cluster.replicas[1].grpc.to_string();
    assert_eq!(gone["endpoint"], endpoint);
    assert!(!gone["error"].as_str().unwrap().is_empty(), "{gone}");
    assert!(gone.get("serving").is_none(), "nobody says so: {gone}");
    let ran = run(&["status", "--endpoints", &endpoints(&cluster)]);
    assert_eq!((ran.exit, ran.err.as_str()), (0, ""));
    let told = "Replica 1 is down; calls go on. Start it before another one fails.\n";
    assert!(ran.out.starts_with(told), "{}", ran.out);
    assert_eq!(cell(&ran.out, &endpoint, "serves since"), "no answer");
    assert!(ran.out.contains(&format!("\n{endpoint} does not answer: ")), "{}", ran.out);

    // Without a majority the one that is left says why it does not serve, and for how long it has not.
    cluster.replicas[2].kill().await;
    let alone = "no majority: it reaches 1 of 3 replicas and needs 2";
    let (exit, all) = until_status(&cluster, "a survivor that does not serve", |replicas| {
        replicas[0]["why_not"] == alone
    });
    assert_eq!((exit, &all["majority_serves"]), (1, &Value::Bool(false)));
    let since = all["replicas"][0]["serving_ms"].as_u64().unwrap();
    let (_, later) = until_status(&cluster, "time passing", |replicas| {
        replicas[0]["serving_ms"].as_u64().unwrap() >= since + 1_000
    });
    assert_eq!(later["replicas"][0]["why_not"], alone, "it is one time and one reason");
    let peers = later["replicas"][0]["peers"].as_array().unwrap();
    assert!(peers.iter().all(|peer| peer["suspected"] != ""), "{peers:?}");
    let ran = run(&["status", "--endpoints", &endpoints(&cluster)]);
    assert_eq!((ran.exit, ran.err.as_str()), (1, ""));
    let told = "Replicas 1 and 2 are down; no call is answered. Start them: one is enough.\n";
    assert!(ran.out.starts_with(told), "{}", ran.out);
    let since = cell(&ran.out, &cluster.replicas[0].grpc.to_string(), "serves since").to_owned();
    assert!(since.starts_with("no, for ") && since != "no, for 0", "a second has passed: {since}");
    assert!(ran.out.contains(&format!("\nreplica 0 does not serve: {alone}\n")), "{}", ran.out);

    // A replica that comes back does so in another incarnation.
    cluster.replicas[1].start();
    let (exit, all) = until_status(&cluster, "a majority again", |all| serving(all) == 2);
    assert_eq!(exit, 0);
    let (old, new) = (&before["incarnation"], &all["replicas"][1]["incarnation"]);
    assert!(new.as_u64() > old.as_u64(), "{old} {new}");
    assert_eq!(all["replicas"][0]["why_not"], "");
}

/// One whose disk is lost takes no part before the others have said what was on it: with a second one down there is no majority,
/// for all that two replicas reach each other. Each says what is amiss, and callers are told so.
#[tokio::test]
async fn a_disk_is_lost_while_another_replica_is_down() {
    let mut cluster = Cluster::start(SIZE).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    cluster.replicas[1].kill().await;
    until_status(&cluster, "a view of the other two", |replicas| members(&replicas[0]) == [0, 2]);
    cluster.replicas[2].kill().await;
    std::fs::remove_dir_all(&cluster.replicas[2].data).unwrap();
    cluster.replicas[2].start();
    let alone =
        "no majority: it reaches 2 of 3 replicas and needs 2, but replica 2 cannot take part";
    let waits =
        "its disk was lost: 0 of 2 needed replicas have answered; it does not reach replica 1";
    let (exit, all) = until_status(&cluster, "two that say why they do not serve", |replicas| {
        replicas[0]["why_not"] == alone && replicas[2]["why_not"] == waits
    });
    assert_eq!((exit, &all["majority_serves"]), (1, &Value::Bool(false)));
    assert_eq!(cluster.replicas[0].health("").await, Some(ServingStatus::NotServing));
    // Not by the command: its last try may end with its time, and say only that.
    let size = QSizeRequest { queue_id: 1 };
    let refused = cluster.client(0).await.q_size(size).await.unwrap_err();
    assert!(refused.message().contains(alone), "{refused}");

    // The one that was down has its disk: that is all it takes.
    cluster.replicas[1].start();
    until_status(&cluster, "a view of all", all_level);
    assert_eq!(call(&cluster, 2, &["size", "1"]).0, 0);
}

#[tokio::test]
async fn a_person_is_warned_before_pushes_are_refused() {
    let cluster = Cluster::start_with(1, &[("FTQUEUE_MEMORY", "64MiB")]).await;
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    // Bodies as short as these stay in memory.
    let items = vec![NewItem { body: vec![7; 250].into(), ..NewItem::default() }; 100];
    let push = PushRequest { queue: "mail".to_owned(), items, request: None, ..Default::default() };
    let endpoint = endpoints(&cluster);
    let told = || run(&["status", "--endpoints", &endpoint]).out;
    let percent = || status(&cluster).1["replicas"][0]["usage"]["memory_full_percent"].as_u64();
    assert!(!told().contains("The queues are"));
    while percent().unwrap() < 80 {
        for _ in 0..25 {
            client.push(push.clone()).await.unwrap();
        }
    }
    let (warned, percent) = (told(), percent().unwrap());
    assert!(warned.contains(&format!("\nThe queues are {percent}% full. ")), "{warned}");
    assert_eq!(cell(&warned, &endpoint, "memory full"), format!("{percent}%"));
    assert!(cell(&warned, &endpoint, "disk full").ends_with('%'), "{warned}");

    while client.push(push.clone()).await.is_ok() {}
    assert!(told().contains("\nThe queues are full; pushes are refused. "), "{}", told());
    assert_eq!(run(&["purge", "mail", "--yes", "--endpoints", &endpoint]).exit, 0);
    until_status(&cluster, "room", |all| all[0]["usage"]["memory_full_percent"] == 0);
}

/// Where nobody at all is reached nothing is known, and that is no success.
#[test]
fn nobody_is_reached() {
    let ran = run(&["status", "--endpoints", "127.0.0.1:1", "--json"]);
    assert_eq!((ran.exit, ran.err.as_str()), (1, ""));
    assert_eq!(ran.object()["majority_serves"], false);
}
