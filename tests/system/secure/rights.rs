//! Who a caller is, and what is its own: tokens, request names, leases, the metrics page, the audit log.

use std::time::Instant;

use ftqueue::{Client, NewJob, ReceiveOptions, RequestName};
use rustix::process::Signal;

use super::line::{Line, STATUS, scrape, tls};
use super::site::{IN_FORCE, Site, change, client};
use crate::cluster::{LIMIT, free_ports};
use crate::tool::until;

#[tokio::test]
async fn a_bad_token_is_never_taken_for_none() {
    let site = Site::new();
    let without_anonymous = site.read("callers.toml");
    site.append("callers.toml", "[anonymous]\nread = ['*']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let (token, foreign) = (site.token("admin"), Site::new().token("admin"));
    line.call(STATUS, &[]).await.unwrap();
    line.with(&format!("bearer  {token}")).call(STATUS, &[]).await.unwrap();
    for bad in
        ["", "Bearer", &token, &format!("Basic {token}"), &format!("Bearer {}", &token[..51])]
    {
        line.with(bad).is_refused("TOKEN_INVALID", "truncated or mistyped").await;
    }
    line.as_caller(&site, "admin").with("Bearer x").is_refused("TOKEN_INVALID", "one header").await;
    line.with(&format!("Bearer {foreign}")).is_refused("TOKEN_INVALID", "does not have").await;

    let reflection = "grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
    line.call(reflection, &[]).await.unwrap_err();
    let only_reflection = without_anonymous + "[anonymous]\nreflection = true";
    change(&cluster, IN_FORCE, || site.write("callers.toml", &only_reflection)).await;
    line.call(reflection, &[]).await.unwrap();
    line.is_refused("CREDENTIALS_MISSING", "send a token").await;
}

#[tokio::test]
async fn a_request_name_belongs_to_its_caller_whatever_its_token() {
    let site = Site::new();
    let only_admin = site.read("callers.toml");
    let rights = "work = ['7']";
    site.add_caller("worker", rights);
    let cluster = site.start(1, &[]).await;
    let [admin, worker] = ["admin", "worker"].map(|name| client(&cluster, site.options(name)));
    let queue = admin.create(7).await.unwrap().answer;
    admin.send_jobs("7", ["1", "2"]).await.unwrap();
    let pop = async |client: &Client| {
        let name = RequestName { client: "same".into(), number: 1 };
        client.named(name).pop(queue).await.map(|popped| (popped.answer, popped.duplicate)).unwrap()
    };
    assert_eq!(pop(&worker).await, (Some(1), false));
    assert_eq!(pop(&admin).await, (Some(2), false));
    // The worker's connection still has the old token, and the queue is gone when it asks again.
    change(&cluster, IN_FORCE, || site.write("callers.toml", &only_admin)).await;
    assert_eq!(worker.id(7).await.unwrap_err().reason(), "TOKEN_INVALID");
    change(&cluster, IN_FORCE, || site.add_caller("worker", rights)).await;
    admin.destroy(queue).await.unwrap();
    assert_eq!(pop(&worker).await, (Some(1), true));
}

#[tokio::test]
async fn a_receive_that_waits_gets_no_job_once_its_permission_is_gone() {
    let site = Site::new();
    site.add_caller("worker", "work = ['gone', 'kept']");
    let cluster = site.start(1, &[]).await;
    let [admin, worker] = ["admin", "worker"].map(|name| client(&cluster, site.options(name)));
    let receive = async |client: &Client, queue| {
        let options = ReceiveOptions::default().worker(queue).wait(LIMIT);
        let received = client.receive_jobs(&[queue], options).await;
        received.map(|it| it.answer.jobs[0].attempts).map_err(|error| error.reason().to_owned())
    };
    let take_away = async {
        let waits = || site.run(&cluster, "admin", &["workers"]).out;
        until("both receives wait", || ["gone", "kept"].iter().all(|it| waits().contains(it)))
            .await;
        let less = site.read("callers.toml").replace("'gone', ", "");
        change(&cluster, IN_FORCE, || site.write("callers.toml", &less)).await;
        for queue in ["gone", "kept"] {
            admin.send_jobs(queue, ["job"]).await.unwrap();
        }
    };
    let (gone, kept, ()) =
        tokio::join!(receive(&worker, "gone"), receive(&worker, "kept"), take_away);
    assert_eq!((gone, kept), (Err("RIGHT_MISSING".to_owned()), Ok(1)));
    assert_eq!(receive(&admin, "gone").await, Ok(1));
}

#[tokio::test]
async fn status_warns_while_a_token_keeps_being_refused() {
    let (site, stranger) = (Site::new(), Site::new());
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site))
        .await
        .unwrap()
        .as_caller(&stranger, "admin");
    let begun = Instant::now();
    while !site.status(&cluster, "/security/warnings")[0].to_string().contains("TOKEN_INVALID") {
        assert!(begun.elapsed() < 2 * LIMIT, "no warning");
        line.is_refused("TOKEN_INVALID", "sha256:").await;
    }
}

#[tokio::test]
async fn an_ack_finishes_only_the_callers_own_items() {
    let site = Site::new();
    site.add_caller("worker", "work = ['own']");
    let cluster = site.start(1, &[]).await;
    let [admin, worker] = ["admin", "worker"].map(|name| client(&cluster, site.options(name)));
    let mut leases = Vec::new();
    for queue in ["foreign", "own", "foreign"] {
        admin.send_jobs(queue, ["item"]).await.unwrap();
        leases.push(
            admin.receive_jobs(&[queue], ReceiveOptions::default()).await.unwrap().answer.jobs[0]
                .lease,
        );
    }
    assert_eq!(worker.ack(&leases).await.unwrap().answer, [leases[0], leases[2]]);
    assert_eq!(admin.ack(&leases).await.unwrap().answer, [leases[1]]);
}

#[tokio::test]
async fn a_replica_that_lags_behind_the_creation_of_a_queue_judges_it_by_its_name() {
    let site = Site::new();
    site.add_caller("pusher", "push = ['1']");
    let cluster = site.start(3, &[]).await;
    let at = |id: usize, name| {
        Client::new([cluster.replicas[id].grpc.into()], site.options(name).timeout(LIMIT))
    };
    let (admin, pusher) = (at(0, "admin"), at(2, "pusher"));
    // An id that nobody knows costs a read before it is refused.
    let before = admin.id(0).await.unwrap().sequence;
    assert_eq!(pusher.push(99, 0).await.unwrap_err().reason(), "QUEUE_NOT_FOUND");
    assert!(admin.id(0).await.unwrap().sequence >= before + 3);

    cluster.replicas[2].signal(Signal::STOP);
    let own = admin.create(1).await.unwrap().answer;
    let foreign = admin.create(2).await.unwrap().answer;
    let wake = async {
        // The pushes are sent while this call is on its way.
        admin.id(0).await.unwrap();
        cluster.replicas[2].signal(Signal::CONT);
    };
    let (to_own, to_foreign, ()) = tokio::join!(pusher.push(own, 1), pusher.push(foreign, 1), wake);
    to_own.unwrap();
    assert_eq!(to_foreign.unwrap_err().reason(), "QUEUE_NOT_FOUND");
    assert_eq!(admin.size(foreign).await.unwrap().answer, 0);
}

#[tokio::test]
async fn the_metrics_need_the_right_to_monitor_or_to_read() {
    let site = Site::new();
    site.add_caller("prometheus", "monitor = ['*']");
    site.add_caller("reader", "read = ['*']");
    site.add_caller("other", "work = ['*']\nmanage = ['*']");
    let ports = free_ports(2);
    let [address, sqs] = [0, 1].map(|index| format!("127.0.0.1:{}", ports[index]));
    let (ca, sqs_key) = (site.path("ca.pem"), site.path("sqs.key"));
    // Some of the page's metrics exist only with a client CA, or with the SQS port.
    let settings = [
        ("FTQUEUE_METRICS", &*address),
        ("FTQUEUE_TLS_CLIENT_CA", &ca),
        ("FTQUEUE_SQS", &sqs),
        ("FTQUEUE_SQS_KEY_FILE", &sqs_key),
    ];
    let _cluster = site.start(1, &settings).await;
    for (tls, caller, code, words) in [
        (None, Some("prometheus"), 401, "TLS_REQUIRED"),
        (tls(&site), None, 401, "CREDENTIALS_MISSING"),
        (tls(&site), Some("other"), 403, "lacks the right monitor or read on queue *"),
        (tls(&site), Some("reader"), 200, "\nftqueue_queues 0\n"),
        (tls(&site), Some("prometheus"), 200, "denied_calls_total{reason=\"RIGHT_MISSING\"} 1\n"),
    ] {
        let page = scrape(&address, &tls, caller.map(|caller| site.token(caller))).await;
        assert!(page.starts_with(&format!("HTTP/1.1 {code}")) && page.contains(words), "{page}");
        let words = include_str!("../../../docs/reference/security.md").split('`');
        for metric in words.filter(|word| word.starts_with("ftqueue_")) {
            assert_eq!(page.contains(&format!("\n{metric}")), code == 200, "{metric}");
        }
    }
}

#[tokio::test]
async fn many_busy_queues_take_no_metrics_from_a_team_and_its_page_has_only_its_own() {
    let site = Site::new();
    site.add_caller("team", "monitor = ['small.*']");
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let settings = [("FTQUEUE_METRICS", &*address), ("FTQUEUE_DURABILITY", "async")];
    let cluster = site.start(1, &settings).await;
    let admin = client(&cluster, site.options("admin"));
    let page = async |caller: &str| scrape(&address, &tls(&site), Some(site.token(caller))).await;
    // The monitor counts from its first look on.
    page("admin").await;
    let large = (0..120).map(|number| (format!("large.{number}"), "large", 3));
    for (queue, task, count) in large.chain([("small.mail".to_owned(), "greet", 2)]) {
        let jobs = (0..count).map(|_| NewJob::new("x").header("task", task));
        admin.send_jobs(&queue, jobs).await.unwrap();
        let received =
            admin.receive_jobs(&[&queue], ReceiveOptions::default()).await.unwrap().answer.jobs;
        admin.ack(&[received[0].lease]).await.unwrap();
    }
    let wanted = [
        r#"ftqueue_queue_items{queue="small.mail",state="dead"} 0"#,
        r#"ftqueue_queue_oldest_item_age_seconds{queue="small.mail"} "#,
        r#"ftqueue_queue_demand{queue="small.mail"} 1"#,
        r#"ftqueue_queue_prefix{queue="small.mail",prefix="small"} 1"#,
        r#"ftqueue_queue_events_total{queue="small.mail",event="pushed"} 2"#,
        r#"ftqueue_job_run_seconds_count{queue="small.mail"} 1"#,
        r#"ftqueue_task_events_total{queue="small.mail",task="greet",event="done"} 1"#,
        r#"ftqueue_prefix_items{prefix="small",state="ready"} 1"#,
        r#"ftqueue_resource_held{resource="queues",holder="small"} 1"#,
    ];
    for (caller, queues, holder) in [("admin", 121, "large"), ("team", 1, "n/a")] {
        let begun = Instant::now();
        // The journal takes its events a moment later, and a scan counts for a while.
        let page = loop {
            let page = page(caller).await;
            let Some(missing) = wanted.iter().find(|line| !page.contains(**line)) else {
                break page;
            };
            assert!(begun.elapsed() < LIMIT, "{caller} lacks {missing}:\n{page}");
        };
        assert!(page.contains(&format!("\nftqueue_queues {queues}\n")), "{page}");
        assert!(
            page.contains(&format!(r#"{{resource="queues",holder="{holder}"}} 120"#)),
            "{page}"
        );
        for foreign in ["=\"large", "=\"admin\"", "\nftqueue_calls_total"] {
            assert_eq!(page.contains(foreign), caller == "admin", "{foreign}");
        }
    }
}

#[tokio::test]
async fn the_audit_log_counts_every_refusal_in_few_lines_and_has_no_secrets() {
    let (site, stranger) = (Site::new(), Site::new());
    let cluster = site.start(1, &[]).await;
    let replica = &cluster.replicas[0];
    for words in
        [&["send", "mail", "a secret body"][..], &["pause", "mail"], &["backup", &site.path("b")]]
    {
        assert_eq!(site.run(&cluster, "admin", words).exit, 0, "{words:?}");
    }
    let line = Line::open(replica.grpc, &tls(&site)).await.unwrap().as_caller(&stranger, "admin");
    let begun = Instant::now();
    for _ in 0..200 {
        line.is_refused("TOKEN_INVALID", "sha256:").await;
    }
    let count = |rest: &str| rest.split(' ').next()?.parse::<u64>().ok();
    let counts = || replica.log().split("INVALID\" count=").filter_map(count).collect::<Vec<_>>();
    until("all refusals are logged", || counts().iter().sum::<u64>() == 200).await;
    assert!(counts().len() as u64 <= 1 + begun.elapsed().as_secs());
    let log = replica.log();
    for call in [r#"call="SetQueue" queue="mail""#, r#"call="Backup""#] {
        let by_admin = r#"requested caller="admin" address=127.0.0.1:"#;
        assert!(log.lines().any(|line| line.contains(by_admin) && line.ends_with(call)), "{call}");
    }
    for secret in [site.token("admin"), stranger.token("admin"), site.read("cluster.key")] {
        assert!(!log.contains(&secret[4..20]) && !log.contains("secret body"));
    }
}

#[tokio::test]
async fn the_challenge_of_the_metrics_has_the_parameters_of_rfc_6750() {
    let site = Site::new();
    site.add_caller("other", "");
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let _cluster = site.start(1, &[("FTQUEUE_METRICS", &address)]).await;
    for (token, code, error) in [
        (None, 401, ""),
        (Some("ftq_12".to_owned()), 401, r#", error="invalid_token""#),
        (Some(Site::new().token("admin")), 401, r#", error="invalid_token""#),
        (Some(site.token("other")), 403, r#", error="insufficient_scope""#),
    ] {
        let page = scrape(&address, &tls(&site), token).await;
        let challenge = format!("\r\nwww-authenticate: Bearer realm=\"ftqueue\"{error}\r\n");
        assert!(
            page.starts_with(&format!("HTTP/1.1 {code}")) && page.contains(&challenge),
            "{page}"
        );
    }
}

#[tokio::test]
async fn commands_on_many_items_or_queues_do_what_the_rights_allow() {
    let site = Site::new();
    site.add_caller("operator", "manage = ['*']\nread = ['open']");
    let cluster = site.start(1, &[]).await;
    let admin = client(&cluster, site.options("admin"));
    for _ in 0..11 {
        admin.send_jobs("closed", ["x"; 100]).await.unwrap();
        let options = ReceiveOptions::default().max_items(100);
        let jobs = admin.receive_jobs(&["closed"], options).await.unwrap().answer.jobs;
        let leases: Vec<_> = jobs.iter().map(|job| job.lease).collect();
        admin.release(&leases, ftqueue::Release::failed("no").dead()).await.unwrap();
    }
    let retried = site.run(&cluster, "operator", &["retry", "closed"]);
    assert_eq!(retried.out, "retried 1100 jobs of closed\n", "{retried:?}");

    for queue in ["closed", "open"] {
        admin.set_schedule(queue, "s", ftqueue::NewSchedule::new("0 0 1 1 *", "")).await.unwrap();
    }
    let (ca, token) = (site.path("ca.pem"), site.path("operator.token"));
    let endpoints = crate::tool::endpoints(&cluster);
    let flags = ["--endpoints", &endpoints, "--tls-ca", &ca, "--token-file", &token];
    let listed = crate::tool::run(&[&["schedule", "list", "--json"][..], &flags].concat());
    assert_eq!(listed.object()["queue"], "open");
    assert!(listed.err.contains("lacks the permission `read` on 1 of"), "{listed:?}");
}
