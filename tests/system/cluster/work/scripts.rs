//! The commands in scripts: many items, pipes that close, and values that are copied from one command to the next.

use std::io::{Seek as _, Write as _};

use ftqueue::{Client, ClientOptions, ReceiveOptions};

use super::proxy::{Mode, Proxy};
use super::*;

/// One replica whose queue `q` has so many leased items, and their leases.
async fn with_leases(count: usize) -> (Cluster, Vec<String>) {
    let cluster = with_items(count).await;
    let options = ClientOptions::default().timeout(LIMIT);
    let client = Client::new([cluster.replicas[0].grpc.into()], options);
    let mut leases = Vec::new();
    while leases.len() < count {
        let options = ReceiveOptions::default().max_items(100).lease(Duration::from_secs(3_600));
        let jobs = client.receive_jobs(&["q"], options).await.unwrap().answer.jobs;
        leases.extend(jobs.iter().map(|job| job.lease.to_string()));
    }
    (cluster, leases)
}

fn with_numbers<'a>(words: &[&'a str], numbers: &'a [String]) -> Vec<&'a str> {
    words.iter().copied().chain(numbers.iter().map(String::as_str)).collect()
}

fn count(cluster: &Cluster, state: &str) -> u64 {
    json(cluster, &["queues"])[0][state].as_u64().unwrap()
}

#[tokio::test]
async fn retry_leaves_items_that_die_again_while_its_answer_is_lost() {
    let (cluster, leases) = with_leases(2_150).await;
    for some in leases.chunks(100) {
        ok(&cluster, &with_numbers(&["release", "--dead"], some));
    }
    let proxy = Proxy::start(&cluster, Mode::KillsFirstRetried).await;
    let mut retry = command(&cluster, &["retry", "q", "--endpoints", &proxy.address.to_string()]);
    let output = tokio::task::spawn_blocking(move || retry.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!([count(&cluster, "ready"), count(&cluster, "dead")], [2_050, 100]);
}

#[tokio::test]
async fn commands_take_more_numbers_than_a_call() {
    let (cluster, leases) = with_leases(250).await;
    let ids: Vec<_> = (1..=101).map(|id| id.to_string()).collect();
    assert_eq!(ok(&cluster, &with_numbers(&["release", "--dead"], &leases[..120])), "ok\n");
    assert_eq!(ok(&cluster, &with_numbers(&["retry", "q"], &ids)), "retried 101 jobs of q\n");
    let (exit, _, said) = run(&cluster, &with_numbers(&["ack"], &leases[119..]));
    assert!(exit == 1 && said.matches("no longer counts").count() == 1, "{said}");
    assert_eq!(["ready", "leased", "dead"].map(|state| count(&cluster, state)), [101, 0, 19]);
}

#[tokio::test]
async fn peek_says_that_its_json_stops() {
    let cluster = with_items(21).await;
    let (exit, out, said) = run(&cluster, &["peek", "q", "--json"]);
    assert_eq!((exit, out.lines().count()), (0, 20));
    assert_eq!(said, "there are more than these 20: see --limit\n");
    assert_eq!(json(&cluster, &["peek", "q", "--limit", "21"]).len(), 21);
}

#[tokio::test]
async fn a_reader_that_takes_only_the_lease_keeps_it() {
    let cluster = with_items(0).await;
    // The body is longer than a pipe holds, so `head` always leaves before its end.
    let script = r#"head -c 1000000 /dev/zero | "$0" send q &&
        lease=$("$0" receive q | head -1) && "$0" ack "$lease""#;
    let output = shell(&cluster, script).output().unwrap();
    assert!(output.stdout == b"1\nok\n" && output.stderr.is_empty(), "{output:?}");

    ok(&cluster, &["send", "q", "unread"]);
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    // A child that another test is starting can hold the reader for a moment.
    until("the pipe is closed", || (&writer).write(b"x").is_err());
    let output = command(&cluster, &["receive", "q"]).stdout(writer).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("is given back"), "{output:?}");
    assert_eq!(count(&cluster, "ready"), 1);
}

#[tokio::test]
async fn a_time_is_taken_as_peek_prints_it_and_a_capital_m_is_refused() {
    let cluster = with_items(0).await;
    ok(&cluster, &["send", "q", "x", "--delay", "1d"]);
    let table = ok(&cluster, &["peek", "q"]);
    let printed = table.split_once("due ").unwrap().1.trim();
    ok(&cluster, &["send", "q", "y", "--at", printed]);
    let due: Vec<_> = peek(&cluster).iter().map(|it| it["due_time_ms"].as_u64().unwrap()).collect();
    assert_eq!(due[1], due[0] - due[0] % 1_000);
    for words in [["set", "q", "--keep-dead", "1M"], ["send", "q", "--ttl", "1h30M"]] {
        let (exit, _, said) = run(&cluster, &words);
        assert!(exit == 2 && said.contains(words[2]) && said.contains("30d"), "{said}");
    }
}

#[tokio::test]
async fn an_interrupted_send_says_which_lines_of_a_pipe_it_holds() {
    let cluster = with_items(0).await;
    let mut send = command(&cluster, &["send", "q", "--lines", "--client", "me", "--number", "1"]);
    send.stdin(Stdio::piped());
    let mut send = Running::start(send);
    send.child.stdin.as_ref().unwrap().write_all("x\n".repeat(150).as_bytes()).unwrap();
    send.says("1");
    send.complains("lines are held back");
    send.signal(Signal::TERM);
    send.complains("not sent 50 lines from line 101 on, and the input that was not read yet");
    assert_eq!(send.exit_code(), Some(1));
}

#[tokio::test]
async fn an_interrupted_send_counts_the_rest_of_a_file() {
    let mut cluster = with_items(0).await;
    cluster.replicas[0].kill().await;
    let mut file = tempfile::tempfile().unwrap();
    file.write_all("line\n".repeat(9_000).trim_end().as_bytes()).unwrap();
    file.rewind().unwrap();
    let mut send = command(&cluster, &["send", "q", "--lines"]);
    send.stdin(file);
    let send = Running::start(send);
    send.complains("trying");
    send.signal(Signal::TERM);
    let said: Vec<_> = send.err.iter().collect();
    assert_eq!(said.last().unwrap(), "  not sent 9000 lines from line 1 on", "{said:?}");
}

#[tokio::test]
async fn the_two_unicode_forms_of_a_name_look_different() {
    let cluster = Cluster::start(1).await;
    for name in ["caf\u{e9}", "cafe\u{301}"] {
        ok(&cluster, &["send", name, "x"]);
    }
    let table = ok(&cluster, &["queues"]);
    assert!(table.contains("caf\u{e9} ") && table.contains("cafe\\u{301} "), "{table}");
}
