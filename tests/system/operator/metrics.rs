//! `serve --metrics`: what is scraped, and what scraping cannot do.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{NewItem, PushRequest, RenewRequest};
use rustix::process::Signal;

use crate::cluster::{Cluster, LIMIT};
use crate::tool::{call, run, serving, until_status};

/// The most connections that the page has at a time.
const MAX_CONNECTIONS: usize = 16;

/// A cluster whose replicas have metrics, and where.
pub(crate) async fn start(size: usize, settings: &[(&str, &str)]) -> (Cluster, Vec<String>) {
    Cluster::start_listening(size, "FTQUEUE_METRICS", settings).await
}

/// What is answered to a request: its head and its body.
pub(crate) fn ask(address: &str, request: &str) -> (String, String) {
    ask_for(address, request, "*/*")
}

/// The same, for one who accepts these formats.
fn ask_for(address: &str, request: &str, accept: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    write!(stream, "{request} HTTP/1.1\r\nHost: x\r\nAccept: {accept}\r\n\r\n").unwrap();
    let mut said = String::new();
    stream.read_to_string(&mut said).unwrap();
    let (head, body) = said.split_once("\r\n\r\n").expect("a head and a body");
    (head.to_owned(), body.to_owned())
}

/// The value of a metric, with its labels as they are written.
pub(crate) fn value(page: &str, metric: &str) -> f64 {
    let line = page.lines().find_map(|line| line.strip_prefix(metric)?.strip_prefix(' '));
    line.unwrap_or_else(|| panic!("no {metric} in:\n{page}")).parse().unwrap()
}

#[tokio::test]
async fn a_replica_says_what_it_does_and_how_far_it_is() {
    let (cluster, addresses) = start(3, &[]).await;
    let scrape = |id: usize| {
        let (head, page) = ask(&addresses[id], "GET /metrics");
        assert!(head.starts_with("HTTP/1.1 200 OK\r\n"), "{head}");
        page
    };
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    assert_eq!(call(&cluster, 1, &["push", "1", "5"]).0, 0);
    let page = scrape(1);
    for metric in [
        "ftqueue_serving",
        "ftqueue_status{status=\"member\"}",
        "ftqueue_disk{state=\"sound\"}",
        "ftqueue_durability{durability=\"fsync\"}",
    ] {
        assert_eq!(value(&page, metric), 1.0, "{metric}");
    }
    assert_eq!(value(&page, "ftqueue_view_members"), 3.0);
    assert_eq!(value(&page, "ftqueue_sequence"), 2.0);
    assert_eq!(value(&page, "ftqueue_open_calls"), 0.0);
    assert_eq!(value(&page, "ftqueue_copied_bytes"), 0.0);
    assert_eq!(value(&page, "ftqueue_runtime_answers_total"), 1.0);
    assert!(value(&page, "ftqueue_ring_views_installed_total") >= 1.0);
    assert!(value(&page, "ftqueue_log{mark=\"delivered\"}") >= 3.0, "{page}");
    assert!(value(&page, "ftqueue_peer_round_trip_seconds{peer=\"0\"}") > 0.0);
    assert_eq!(value(&page, "ftqueue_peer_suspected{peer=\"2\"}"), 0.0);

    cluster.replicas[2].signal(Signal::KILL);
    until_status(&cluster, "two serving", |replicas| serving(replicas) == 2);
    let since = Instant::now();
    while value(&scrape(0), "ftqueue_view_members") != 2.0 {
        assert!(since.elapsed() < LIMIT, "the view keeps its members");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(value(&scrape(0), "ftqueue_peer_suspected{peer=\"2\"}"), 1.0);
}

/// The sum of a counter over replicas.
fn sum(addresses: &[String], metric: &str) -> f64 {
    addresses.iter().map(|address| value(&ask(address, "GET /metrics").1, metric)).sum()
}

#[tokio::test]
async fn queues_items_and_calls_show() {
    let (cluster, addresses) = start(3, &[]).await;
    let endpoint = cluster.replicas[1].grpc.to_string();
    let tool = |words: &[&str]| {
        let ran = run(&[words, &["--endpoints", &endpoint]].concat());
        assert_eq!((ran.exit, ran.err.as_str()), (0, ""), "{words:?}");
        ran.out
    };
    let receive = |lease| {
        let received = tool(&["receive", "mail", "--wait", "20s", "--lease", lease]);
        received.lines().next().expect("an item").to_owned()
    };
    tool(&["send", "mail", "a", "b", "c", "d", "e"]);
    tool(&["send", "\u{202e}\"x\"\n\\", "f"]);
    assert_eq!(call(&cluster, 1, &["create", "7"]).0, 0);
    assert_eq!(call(&cluster, 1, &["push", "3", "5"]).0, 0);
    tool(&["ack", &receive("60s")]);
    tool(&["release", &receive("60s"), "--delay", "1h"]);
    tool(&["release", &receive("60s"), "--dead"]);
    receive("60s");

    let (_, page) = ask(&addresses[1], "GET /metrics");
    let mail = |page: &str, state| {
        value(page, &format!("ftqueue_queue_items{{queue=\"mail\",state=\"{state}\"}}"))
    };
    assert_eq!(["ready", "leased", "delayed", "dead"].map(|state| mail(&page, state)), [1.0; 4]);
    for (metric, expected) in [
        ("ftqueue_queues", 3.0),
        ("ftqueue_items{state=\"ready\"}", 3.0),
        ("ftqueue_items{state=\"dead\"}", 1.0),
        // As `ftqueue queues` shows it, and then as the format has it.
        (r#"ftqueue_queue_items{queue="\\u{202e}\"x\"\\n\\\\",state="ready"}"#, 1.0),
        ("ftqueue_items_pushed_total", 7.0),
        ("ftqueue_items_done_total", 1.0),
        ("ftqueue_attempts_failed_total", 2.0),
        ("ftqueue_items_died_total", 1.0),
        ("ftqueue_leases_ended_total", 0.0),
        ("ftqueue_calls_total{method=\"Push\",code=\"OK\",reason=\"\"}", 2.0),
        ("ftqueue_call_duration_seconds_count{method=\"Receive\"}", 4.0),
    ] {
        assert_eq!(value(&page, metric), expected, "{metric}");
    }
    let age = value(&page, "ftqueue_queue_oldest_item_age_seconds{queue=\"mail\"}");
    assert!(age > 0.0 && age <= value(&page, "ftqueue_oldest_item_age_seconds"), "{page}");
    assert!(!page.contains("ftqueue_queue_oldest_item_age_seconds{queue=\"7\"}"), "{page}");
    // All have the same queues, but each event counts once.
    assert_eq!(mail(&ask(&addresses[0], "GET /metrics").1, "dead"), 1.0);
    assert_eq!(sum(&addresses, "ftqueue_items_pushed_total"), 7.0);

    receive("1s");
    let since = Instant::now();
    while sum(&addresses, "ftqueue_leases_ended_total") != 1.0 {
        assert!(since.elapsed() < LIMIT, "no lease ends");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(call(&cluster, 1, &["pop", "99"]).0, 1);
    let (_, page) = ask(&addresses[1], "GET /metrics");
    let refused =
        "ftqueue_calls_total{method=\"QPop\",code=\"NOT_FOUND\",reason=\"QUEUE_NOT_FOUND\"}";
    assert_eq!(value(&page, refused), 1.0);

    // What people are told to alert on is there.
    let told = [
        include_str!("../../../deploy/alerts.yml"),
        include_str!("../../../docs/operations/alerts.md"),
        include_str!("../../../docs/operations/monitoring.md"),
        include_str!("../../../docs/operations/full-disks.md"),
        include_str!("../../../docs/reference/metrics.md"),
    ];
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let words = told.iter().flat_map(|text| text.split(|letter| !is_name(letter)));
    // The relay's tests look for its own.
    let words = words.filter(|word| !word.starts_with("ftqueue_relay_"));
    let metrics: BTreeSet<_> = words.filter(|word| word.starts_with("ftqueue_")).collect();
    assert!(metrics.len() > 5, "{metrics:?}");
    // The tests of secured clusters look for those that only they have.
    let secured = include_str!("../../../docs/reference/security.md");
    for metric in metrics.into_iter().filter(|metric| !secured.contains(&format!("`{metric}`"))) {
        let is_there = page.lines().any(|line| line.split(['{', ' ']).next() == Some(metric));
        assert!(is_there || page.contains(&format!("# TYPE {metric} ")), "no {metric}");
    }
}

#[tokio::test]
async fn short_queues_are_named_for_an_old_dead_or_held_item() {
    let (cluster, addresses) = start(1, &[]).await;
    let endpoint = cluster.replicas[0].grpc.to_string();
    let tool = |words: &[&str]| {
        let ran = run(&[words, &["--endpoints", &endpoint]].concat());
        assert_eq!(ran.exit, 0, "{ran:?}");
        ran.out.lines().next().unwrap_or_default().to_owned()
    };
    for queue in ["old", "dead", "held"] {
        tool(&["send", queue, "x"]);
    }
    let lease = tool(&["receive", "held", "--lease", "1h"]);
    tool(&["release", &tool(&["receive", "dead"]), "--dead"]);
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let pushes = (0..110).map(|queue| {
        let (mut client, items) = (client.clone(), vec![NewItem::default(); 2]);
        let push = PushRequest { queue: format!("long{queue}"), items, ..Default::default() };
        async move { client.push(push).await.unwrap() }
    });
    pushes.collect::<tokio::task::JoinSet<_>>().join_all().await;

    let scrape = || ask(&addresses[0], "GET /metrics").1;
    let page = scrape();
    assert_eq!(value(&page, r#"ftqueue_queue_items{queue="dead",state="dead"}"#), 1.0);
    assert!(value(&page, r#"ftqueue_queue_oldest_item_age_seconds{queue="old"}"#) > 0.0);
    let since = Instant::now();
    while value(&scrape(), r#"ftqueue_queue_longest_held_item_seconds{queue="held"}"#) < 3.0 {
        assert!(since.elapsed() < LIMIT, "renewals hide how long the item is held");
        tokio::time::sleep(Duration::from_millis(200)).await;
        let renew = RenewRequest { leases: vec![lease.parse().unwrap()], ..Default::default() };
        client.renew(renew).await.unwrap();
    }
    assert!(value(&scrape(), "ftqueue_longest_held_item_seconds") >= 3.0);
    tool(&["ack", &lease]);
    let since = Instant::now();
    while value(&scrape(), "ftqueue_longest_held_item_seconds") > 0.0 {
        assert!(since.elapsed() < LIMIT, "an item that is done counts as held");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn memory_disk_and_bodies_show() {
    /// Nine tenths of a third of the memory.
    const LIMIT_OF_PUSHES: u64 = 500_000_000 / 3 / 100 * 90;
    let (cluster, addresses) = start(1, &[("FTQUEUE_MEMORY", "500M")]).await;
    until_status(&cluster, "limits that are known", |all| {
        let usage = &all[0]["usage"];
        usage["disk_size_bytes"] != 0 && usage["items_memory_limit_bytes"] == LIMIT_OF_PUSHES
    });
    let endpoint = cluster.replicas[0].grpc.to_string();
    assert_eq!(run(&["send", "mail", &"x".repeat(20_000), "--endpoints", &endpoint]).exit, 0);
    let (_, page) = ask(&addresses[0], "GET /metrics");
    let of = |name: &str| value(&page, &format!("ftqueue_{name}"));
    assert_eq!(of("memory_limit_bytes"), 500e6);
    assert_eq!(of("item_bytes_limit"), LIMIT_OF_PUSHES as f64);
    assert!((96.0..2_000.0).contains(&of("item_bytes")), "a long body does not count");
    assert!((20_000.0..20_100.0).contains(&of("body_bytes")), "{page}");
    assert_eq!(of("loose_body_bytes"), of("body_bytes"));
    let disk = ["reserve", "free", "size"].map(|what| of(&format!("disk_{what}_bytes")));
    assert!(disk[0] > 0.0 && disk.is_sorted(), "{disk:?}");
    assert_eq!(["disk_short", "missing_bodies", "lost_bodies"].map(of), [0.0; 3]);
}

/// A worker that waits for items makes no call slow.
#[tokio::test]
async fn waits_for_items_are_no_call_times() {
    let (cluster, addresses) = start(1, &[]).await;
    let endpoint = cluster.replicas[0].grpc.to_string();
    let began = Instant::now();
    assert_eq!(run(&["receive", "mail", "--wait", "2s", "--endpoints", &endpoint]).exit, 0);
    let waited = began.elapsed().as_secs_f64();
    let (_, page) = ask(&addresses[0], "GET /metrics");
    assert_eq!(value(&page, "ftqueue_call_duration_seconds_count{method=\"Receive\"}"), 1.0);
    let took = value(&page, "ftqueue_call_duration_seconds_sum{method=\"Receive\"}");
    assert!(waited > 1.5 && took > 0.0 && took < waited / 2.0, "{took} of {waited}");
}

/// The families of a page, by the names that their TYPE lines have, and the samples, by theirs. Checks what every reader
/// relies on: a family's samples follow its HELP and TYPE, and none comes twice.
fn names(page: &str) -> (Vec<(&str, &str)>, BTreeSet<&str>) {
    let (mut types, mut samples, mut seen) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    let mut described = "";
    for line in page.lines().filter(|line| !line.starts_with("# UNIT ") && *line != "# EOF") {
        assert!(!line.contains(char::is_control), "{line:?}");
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (family, text) = help.split_once(' ').expect(line);
            assert!(text.starts_with(char::is_uppercase) || text.starts_with("ftqueue_"), "{line}");
            described = family;
        } else if let Some(family) = line.strip_prefix("# TYPE ") {
            let (family, kind) = family.split_once(' ').expect(line);
            assert_eq!(family, described);
            assert!(!types.contains(&(family, kind)), "twice: {line}");
            types.push((family, kind));
        } else {
            let (series, number) = line.rsplit_once(' ').expect(line);
            assert!(number.parse::<f64>().is_ok() && seen.insert(series), "{line}");
            let name = series.split('{').next().unwrap();
            let suffix = name.strip_prefix(described).expect(line);
            assert!(["", "_total", "_bucket", "_sum", "_count"].contains(&suffix), "{line}");
            samples.insert(name);
        }
    }
    (types, samples)
}

#[tokio::test]
async fn each_format_keeps_its_own_rules() {
    let (cluster, addresses) = start(1, &[]).await;
    assert_eq!(call(&cluster, 0, &["create", "7"]).0, 0);
    let (head, page) = ask(&addresses[0], "GET /metrics");
    assert!(head.contains("content-type: text/plain; version=0.0.4"), "{head}");
    assert!(!page.contains("# EOF") && !page.contains("# UNIT"), "{page}");
    let (types, samples) = names(&page);
    let histograms =
        ["call_duration", "job_wait", "job_run"].map(|name| format!("ftqueue_{name}_seconds_"));
    let histogram = |name: &str| histograms.iter().any(|family| name.starts_with(family));
    let is_family = |name: &&str| types.iter().any(|(family, _)| family == name);
    assert!(samples.iter().all(|name| histogram(name) || is_family(name)), "{page}");
    assert!(types.contains(&("ftqueue_runtime_answers_total", "counter")), "{page}");

    let (head, page) = ask_for(&addresses[0], "GET /metrics", "application/openmetrics-text");
    assert!(head.contains("content-type: application/openmetrics-text; version=1.0.0"), "{head}");
    assert!(page.ends_with("\n# EOF\n"), "{page}");
    let (types, open_samples) = names(&page);
    assert!(types.contains(&("ftqueue_runtime_answers", "counter")), "{page}");
    assert!(types.iter().all(|(family, _)| !family.ends_with("_total")), "{page}");
    assert_eq!(open_samples, samples);
}

#[tokio::test]
async fn async_durability_shows() {
    let (_cluster, addresses) = start(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let (_, page) = ask(&addresses[0], "GET /metrics");
    assert_eq!(value(&page, "ftqueue_durability{durability=\"async\"}"), 1.0);
}

#[tokio::test]
async fn other_requests_and_too_many_get_nothing() {
    let (_cluster, addresses) = start(1, &[]).await;
    let address = &addresses[0];
    assert!(ask(address, "GET /").0.starts_with("HTTP/1.1 404 "));
    let (refused, _) = ask(address, "DELETE /metrics");
    assert!(refused.starts_with("HTTP/1.1 405 "), "{refused}");
    assert!(refused.contains("\r\nallow: GET, HEAD\r\n"), "{refused}");
    let (head, page) = ask(address, "HEAD /metrics");
    assert!(head.starts_with("HTTP/1.1 200 ") && head.contains("\r\ncontent-length: "), "{head}");
    assert_eq!(page, "");
    let mut endless = TcpStream::connect(address).unwrap();
    endless.set_read_timeout(Some(LIMIT)).unwrap();
    let mut said = String::new();
    let asked = endless.write_all(format!("GET /{}", "x".repeat(20_000)).as_bytes());
    // It may be closed before all of that was sent.
    let cut_off = asked.and_then(|()| endless.read_to_string(&mut said)).is_err();
    assert!(cut_off || said.starts_with("HTTP/1.1 4"), "{said}");

    // Those that say nothing take all places. A scrape gets in, and closes the oldest of them.
    let idle: Vec<_> = (0..MAX_CONNECTIONS).map(|_| TcpStream::connect(address).unwrap()).collect();
    assert!(ask(address, "GET /metrics").0.starts_with("HTTP/1.1 200 OK"));
    let mut oldest = &idle[0];
    // One that keeps its place and says nothing is closed after 10 s.
    oldest.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
    match oldest.read(&mut [0]) {
        Ok(read) => assert_eq!(read, 0, "nothing was asked"),
        Err(error) => assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset),
    }
}

#[tokio::test]
async fn a_job_that_sleeps_is_no_parent_and_no_backlog() {
    let (cluster, addresses) = start(1, &[]).await;
    let client = crate::secure::site::client(&cluster, ftqueue::ClientOptions::default());
    client.send_jobs("orders", ["{}"]).await.unwrap();
    let received = client.receive_jobs(&["orders"], ftqueue::ReceiveOptions::default()).await;
    let save = ftqueue::Save::new(received.unwrap().answer.jobs[0].lease, 1);
    client.save(save.sleep(Duration::from_secs(3_600))).await.unwrap();
    crate::tool::until("it is counted", || sum(&addresses, "ftqueue_waiting_for_signals") > 0.0)
        .await;
    for metric in ["ftqueue_waiting_parents", "ftqueue_oldest_item_age_seconds"] {
        assert!(sum(&addresses, metric) <= 0.0, "{metric}");
    }
}
