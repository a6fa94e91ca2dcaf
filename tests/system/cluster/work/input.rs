//! What jobs are given, and what people type.

use super::*;

#[tokio::test]
async fn the_body_can_be_an_argument_and_no_shell_sees_it() {
    let cluster = with_items(0).await;
    let unfit = r#"printf 'a\0b' | "$0" send q && yes | head -c 1048576 | "$0" send q"#;
    assert!(shell(&cluster, unfit).output().unwrap().status.success());
    let body = " $(echo no) 'a  b'; * ";
    ok(&cluster, &["send", "q", body]);
    let worker =
        Running::start(command(&cluster, &["work", "q", "--body-arg", "--", "printf", r"[%s]\n"]));
    worker.says(&format!("[{body}]"));
    worker.complains("zero byte");
    worker.complains("too long");
    assert!(ok(&cluster, &["work", "--help"]).contains("body=$(cat)"));
}

#[tokio::test]
async fn a_worker_takes_several_queues_in_their_order() {
    let cluster = with_items(1).await;
    ok(&cluster, &["send", "urgent", "now"]);
    let worker = Running::work(&cluster, &["urgent", "none", "q"], "echo $FTQUEUE_ITEM_QUEUE");
    worker.says("urgent");
    worker.says("q");
    worker.complains("there is no queue none yet");
    assert_eq!(run(&cluster, &[&["work"][..], &["q"; 9], &["--", "true"]].concat()).0, 2);
}

#[tokio::test]
async fn two_headers_with_one_variable_are_warned_of() {
    let cluster = with_items(0).await;
    let warning = "a-b and a_b both map to FTQUEUE_HEADER_A_B";
    let (exit, _, err) = run(&cluster, &["send", "q", "job", "--header=a_b=2", "--header=a-b=1"]);
    assert!(exit == 0 && err.contains(warning), "{err}");
    let worker = Running::work(&cluster, &["q"], "echo $FTQUEUE_HEADER_A_B");
    worker.says("2");
    worker.complains(warning);
}

#[tokio::test]
async fn a_job_starts_without_a_header_that_no_variable_can_hold() {
    let cluster = with_items(0).await;
    let client = crate::secure::site::client(&cluster, ftqueue::ClientOptions::default());
    let job = ftqueue::NewJob::new("x").header("long", "v".repeat(200_000)).header("short", "v");
    client.send_jobs("q", [job]).await.unwrap();
    ok(&cluster, &["send", "q", "x", "--header", &format!("long={}", "v".repeat(100_000))]);
    let script = "echo ${#FTQUEUE_HEADER_LONG} ${#FTQUEUE_HEADER_SHORT} ${FTQUEUE_ITEM_OMITTED_HEADERS-none}";
    let worker = Running::work(&cluster, &["q", "--lease", "1h"], script);
    worker.says("0 1 1");
    worker.says("100000 0 none");
    worker.complains("the header long is too long for a variable");
}

#[tokio::test]
async fn a_list_can_have_spare_commas() {
    let cluster = with_items(0).await;
    ok(&cluster, &["queues", "--endpoints", &format!("{},", cluster.replicas[0].grpc)]);
    let script = r#"FTQUEUE_ENDPOINTS=", $FTQUEUE_ENDPOINTS,, "; "$0" status && "$0" health && "$0" backup -"#;
    let ran = shell(&cluster, script).output().unwrap();
    assert!(ran.status.success(), "{ran:?}");
    assert_eq!(run(&cluster, &["queues", "--endpoints", ","]).0, 2);
}

#[tokio::test]
async fn a_backup_comes_from_the_first_replica_that_can_make_it() {
    let (cluster, folder) = (with_items(3).await, tempfile::tempdir().unwrap());
    let minority = Cluster::start_some(3, &[1]);
    let endpoints = [&minority.replicas[0], &minority.replicas[1], &cluster.replicas[0]];
    let endpoints = endpoints.map(|replica| replica.grpc.to_string()).join(",");
    for file in ["backup", "-"] {
        let mut backup = command(&cluster, &["backup", file, "--timeout", "3s"]);
        let made =
            backup.env("FTQUEUE_ENDPOINTS", &endpoints).current_dir(&folder).output().unwrap();
        let said = String::from_utf8_lossy(if file == "-" { &made.stderr } else { &made.stdout });
        assert!(made.status.success() && said.contains("jobs 3"), "{made:?}");
    }
}

#[tokio::test]
async fn blanks_around_names_and_bodies_are_visible() {
    let cluster = with_items(1).await;
    ok(&cluster, &["send", "q ", " job"]);
    let table = ok(&cluster, &["queues"]);
    assert!(table.contains("\n q ") && table.contains("\n \"q \" "), "{table}");
    assert!(ok(&cluster, &["peek", "q "]).contains("\" job\""));
    assert!(ok(&cluster, &["pause", "q "]).starts_with("paused \"q \":"));
}

#[tokio::test]
async fn push_points_to_send() {
    let cluster = with_items(0).await;
    for queue in ["mail", "1"] {
        let (exit, _, err) = run(&cluster, &["push", queue, "hello"]);
        assert!(exit == 2 && err.contains("ftqueue send NAME BODY"), "{err}");
    }
}
