//! Calls as people and machines see them, on replicas that answer or do not.

use std::future::{pending, ready};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use super::*;
use crate::cli::flags::arguments::ConnectionArguments;
use crate::client::Endpoint;
use crate::client::test_replica::{Behaviour, Nobody, Queues, TestReplica};

const CREATE: IntegerOp = IntegerOp::Create { label: 7 };

fn unnamed(actions: &[IntegerOp]) -> Vec<(IntegerOp, Option<RequestName>)> {
    actions.iter().map(|&action| (action, None)).collect()
}

async fn people(client: &Client, actions: &[IntegerOp]) -> (Exit, String, String) {
    people_by_name(client, &unnamed(actions)).await
}

async fn people_by_name(
    client: &Client,
    requests: &[(IntegerOp, Option<RequestName>)],
) -> (Exit, String, String) {
    people_until(client, requests, pending()).await
}

async fn people_until(
    client: &Client,
    requests: &[(IntegerOp, Option<RequestName>)],
    stop: impl Future<Output = ()>,
) -> (Exit, String, String) {
    let stop = pin!(stop);
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let line = |words: &str| format!("ftqueue {words}");
    let exit = call_for_people(requests, client, stop, line, &mut out, &mut err).await.unwrap();
    (exit, String::from_utf8(out).unwrap(), String::from_utf8(err).unwrap())
}

fn calling(endpoint: &Endpoint, timeout: Duration) -> Client {
    ConnectionArguments {
        endpoints: vec![endpoint.clone()],
        timeout,
        credentials: Default::default(),
    }
    .client()
}

fn client(replica: &TestReplica) -> Client {
    calling(&replica.endpoint, Duration::from_millis(500))
}

#[tokio::test]
async fn people_see_the_value_alone() {
    let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
    let client = client(&replica);
    let push = [-5, 0].map(|item| IntegerOp::Push { queue: 1, item });
    let cases: [(&[IntegerOp], &str); 9] = [
        (&[IntegerOp::Id { label: 7 }], "-1\n"),
        (&[CREATE], "1\n"),
        (&[IntegerOp::Id { label: 7 }], "1\n"),
        (&push, "ok\n"),
        (&[IntegerOp::Top { queue: 1 }], "-5\n"),
        (&[IntegerOp::Pop { queue: 1 }, IntegerOp::Pop { queue: 1 }], "0\n"),
        (&[IntegerOp::Pop { queue: 1 }], "(empty)\n"),
        (&[IntegerOp::Size { queue: 1 }], "0\n"),
        (&[IntegerOp::Create { label: 8 }], "2\n"),
    ];
    for (actions, expected) in cases {
        let (exit, out, err) = people(&client, actions).await;
        assert_eq!((exit, out.as_str(), err.as_str()), (Exit::Ok, expected, ""), "{actions:?}");
    }
}

/// A reader that acts as soon as it gets a message.
#[derive(Default)]
struct Reader {
    read: Vec<u8>,
    told: Arc<Notify>,
}

impl Write for Reader {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.told.notify_one();
        self.read.write(text)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn people_are_told_at_once_that_nobody_listens_and_the_call_goes_on() {
    let nobody = Nobody::new();
    let endpoint = nobody.endpoint.clone();
    let client = calling(&endpoint, Duration::from_secs(60));
    let (mut out, mut err) = (Vec::new(), Reader::default());
    let told = err.told.clone();
    let requests = unnamed(&[CREATE]);
    let line = |words: &str| words.to_owned();
    let stop = pin!(pending());
    let call = call_for_people(&requests, &client, stop, line, &mut out, &mut err);
    let start = async {
        told.notified().await;
        drop(nobody);
        TestReplica::start_at(&Queues::default(), endpoint.as_str().parse().unwrap()).await
    };
    let (exit, _replica) = tokio::join!(call, start);
    assert_eq!((exit.unwrap(), out.as_slice()), (Exit::Ok, &b"1\n"[..]));
    let expected = format!(
        "no replica answers at {endpoint} (Connection refused); trying for 60 s (are the replicas running?)\n"
    );
    assert_eq!(String::from_utf8(err.read).unwrap(), expected);
}

#[tokio::test]
async fn one_replica_that_is_down_is_no_news() {
    let nobody = Nobody::new();
    let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
    let endpoints = vec![nobody.endpoint.clone(), replica.endpoint.clone()];
    let client = ConnectionArguments {
        endpoints,
        timeout: Duration::from_secs(60),
        credentials: Default::default(),
    }
    .client();
    assert_eq!(people(&client, &[CREATE]).await, (Exit::Ok, "1\n".to_owned(), String::new()));
}

#[tokio::test]
async fn people_are_told_how_many_items_went_with_a_queue() {
    let queues = Queues::default();
    let replica = TestReplica::start(&queues, Behaviour::Serve).await;
    let client = client(&replica);
    let push = |queue| IntegerOp::Push { queue, item: 5 };
    people(&client, &[CREATE, push(1), IntegerOp::Create { label: 8 }, push(2), push(2)]).await;
    let name = RequestName { client: "me".into(), number: 1 };
    let destroy = |queue| (IntegerOp::Destroy { queue }, Some(name.clone()));
    let (exit, out, err) = people_by_name(&client, &[destroy(1)]).await;
    // What scripts read stays as it is.
    assert_eq!((exit, out.as_str()), (Exit::Ok, "ok\n"));
    assert_eq!(err, "deleted queue 1 with 1 ready item\n");
    // It is gone already: what it held is not known any more.
    let (exit, out, err) = people_by_name(&client, &[destroy(1)]).await;
    assert_eq!((exit, out.as_str()), (Exit::Ok, "ok\n"));
    assert!(err.starts_with("duplicate: ") && !err.contains("item"), "{err}");
    let (_, _, err) = people(&client, &[IntegerOp::Destroy { queue: 2 }]).await;
    assert_eq!(err, "deleted queue 2 with 2 ready items\n");
}

#[tokio::test]
async fn a_label_that_is_given_as_an_id_is_recognised() {
    let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
    let client = client(&replica);
    people(&client, &[CREATE]).await;
    let push = IntegerOp::Push { queue: 7, item: 5 };
    for action in [push, IntegerOp::Destroy { queue: 7 }, IntegerOp::Top { queue: 7 }] {
        let (exit, _, err) = people(&client, &[action]).await;
        assert_eq!(exit, Exit::Refused);
        let expected = " failed: there is no queue 7; 7 is a label: its queue is 1\n";
        assert!(err.contains(expected), "{err}");
    }
    // With `--json`, no extra read is made.
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let line = |words: &str| words.to_owned();
    let requests = unnamed(&[push]);
    let stop = pin!(pending());
    let call = call_for_machines(&requests, &client, stop, line, &mut out, &mut err);
    assert_eq!(call.await.unwrap(), Exit::Refused);
    let out: serde_json::Value = serde_json::from_slice(&out).unwrap();
    assert_eq!(out["error"]["message"], "no queue has id 7");
}

/// A file on a full disk, or a pipe that nobody reads.
struct Unwritable;

impl Write for Unwritable {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn an_answer_that_cannot_be_written_is_not_lost() {
    let queues = Queues::default();
    let replica = TestReplica::start(&queues, Behaviour::Serve).await;
    let client = client(&replica);
    let push = [5, 6].map(|item| IntegerOp::Push { queue: 1, item });
    people(&client, &[CREATE, push[0], push[1]]).await;
    let pushed = unnamed(&[push[0]]);
    let pop = unnamed(&[IntegerOp::Pop { queue: 1 }]);
    let silent = TestReplica::start(&queues, Behaviour::Hang).await;
    let silent = calling(&silent.endpoint, Duration::from_millis(50));
    let repeat = "repeat   pop 1 --client ";
    for (requests, client, expected, told) in [
        (&pop, &client, Exit::Unknown, repeat),
        (&pop, &silent, Exit::Unknown, repeat),
        // Success is all that a script needs to know. With any other exit code it would push for ever.
        (&pushed, &client, Exit::Ok, "push was executed"),
    ] {
        for json in [false, true] {
            let line = |words: &str| words.to_owned();
            let stop = pin!(pending());
            let (out, mut err) = (&mut Unwritable, Vec::new());
            let exit = match json {
                true => call_for_machines(requests, client, stop, line, out, &mut err).await,
                false => call_for_people(requests, client, stop, line, out, &mut err).await,
            };
            assert_eq!(exit.unwrap(), expected);
            let err = String::from_utf8(err).unwrap();
            assert!(err.contains(told), "{err}");
        }
    }
    // The error output cannot be written either.
    let stop = pin!(pending());
    let line = |words: &str| words.to_owned();
    let top = unnamed(&[IntegerOp::Pop { queue: 2 }]);
    let (mut out, mut err) = (Unwritable, Unwritable);
    let exit = call_for_people(&top, &client, stop, line, &mut out, &mut err).await;
    assert_eq!(exit.unwrap(), Exit::Refused);
}

#[tokio::test]
async fn people_see_why_a_call_failed_and_what_became_of_it() {
    let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
    let push = [1, 2].map(|item| IntegerOp::Push { queue: 9, item });
    let (exit, out, err) = people(&client(&replica), &push).await;
    let endpoint = &replica.endpoint;
    let expected = format!(
        "push failed: no queue has id 9\n  \
         reason   QUEUE_NOT_FOUND (NOT_FOUND), from {endpoint}\n  \
         outcome  it changed nothing; its sequence is 1\n  \
         pushed   0 of 2 items\n"
    );
    assert_eq!((exit, out.as_str(), err), (Exit::Refused, "", expected));
}

#[tokio::test]
async fn an_unknown_outcome_and_an_unreachable_cluster_have_exit_codes_of_their_own() {
    let replica = TestReplica::start(&Queues::default(), Behaviour::Hang).await;
    let (exit, out, err) = people(&client(&replica), &[CREATE]).await;
    assert_eq!((exit, out.as_str()), (Exit::Unknown, ""));
    assert!(err.contains("outcome  unknown: a try may have been executed"), "{err}");

    let nobody = Nobody::new();
    let endpoint = &nobody.endpoint;
    let client = calling(endpoint, Duration::from_millis(100));
    let (exit, out, err) = people(&client, &[CREATE]).await;
    assert_eq!((exit, out.as_str()), (Exit::Unreachable, ""));
    let expected = format!(
        "create failed: no replica answers at {endpoint} (Connection refused)\n  \
         reason   NOT_CONNECTED (UNAVAILABLE)\n  outcome  not executed\n  \
         try      start the replica at {endpoint} (`ftqueue serve --help`), or name others with --endpoints\n"
    );
    assert!(err.ends_with(&expected), "{err}");
}

#[tokio::test]
async fn a_call_of_unknown_outcome_is_repeated_by_the_line_that_is_printed() {
    let queues = Queues::default();
    let serving = TestReplica::start(&queues, Behaviour::Serve).await;
    let hangs_then = TestReplica::start_with(&queues, Behaviour::Serve, 1, Behaviour::Hang).await;
    people(&client(&serving), &[CREATE]).await;
    let name = |number| RequestName { client: "it's me".into(), number };
    let push = [(4, 7), (5, 8), (6, -9)]
        .map(|(number, item)| (IntegerOp::Push { queue: 1, item }, Some(name(number))));
    let (exit, out, err) = people_by_name(&client(&hangs_then), &push).await;
    assert_eq!((exit, out.as_str()), (Exit::Unknown, ""));
    assert!(err.contains("  pushed   1 of 3 items\n"), "{err}");
    let line = r"  repeat   ftqueue push 1 8 -9 --client 'it'\''s me' --number 5";
    assert_eq!(err.lines().last(), Some(line), "{err}");

    let (exit, out, err) = people_by_name(&client(&serving), &push).await;
    assert_eq!((exit, out.as_str()), (Exit::Ok, "ok\n"));
    assert_eq!(err.lines().count(), 2, "{err}");
    assert!(err.lines().all(|line| line.starts_with("duplicate: ")), "{err}");
    assert_eq!(queues.items(), [7, 8, -9]);
}

#[tokio::test]
async fn an_interrupted_caller_gets_the_line_that_repeats_what_was_sent() {
    let queues = Queues::default();
    let serving = TestReplica::start(&queues, Behaviour::Serve).await;
    let hangs_then = TestReplica::start_with(&queues, Behaviour::Serve, 1, Behaviour::Hang).await;
    people(&client(&serving), &[CREATE]).await;
    let came_before = queues.came().len();
    let second_came = async {
        while queues.came().len() < came_before + 2 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let patient = calling(&hangs_then.endpoint, Duration::from_secs(60));
    let push = unnamed(&[7, 8, 9].map(|item| IntegerOp::Push { queue: 1, item }));
    let (exit, out, err) = people_until(&patient, &push, second_came).await;
    assert_eq!((exit, out.as_str()), (Exit::Unknown, ""));
    let expected = "push failed: interrupted before an answer came\n  \
                    reason   INTERRUPTED (CANCELLED)\n  outcome  unknown: a try may have been executed";
    assert!(err.starts_with(expected), "{err}");
    let (name, number) = queues.came().pop().unwrap();
    let last = format!(
        "  pushed   1 of 3 items\n  repeat   ftqueue push 1 8 9 --client {name} --number {number}\n"
    );
    assert!(err.ends_with(&last), "{err}");
}

#[tokio::test]
async fn what_was_interrupted_before_it_was_sent_is_not_executed() {
    let queues = Queues::default();
    let replica = TestReplica::start(&queues, Behaviour::Serve).await;
    let (exit, out, err) = people_until(&client(&replica), &unnamed(&[CREATE]), ready(())).await;
    assert_eq!((exit, out.as_str()), (Exit::Unreachable, ""));
    assert!(
        err.ends_with("  reason   INTERRUPTED (CANCELLED)\n  outcome  not executed\n"),
        "{err}"
    );
    assert!(queues.came().is_empty());
}

#[tokio::test]
async fn a_forgotten_request_is_told_from_others() {
    let forgets =
        Behaviour::Refuse { code: tonic::Code::FailedPrecondition, reason: "REQUEST_FORGOTTEN" };
    let replica = TestReplica::start(&Queues::default(), forgets).await;
    let named = (CREATE, Some(RequestName { client: "me".into(), number: 2 }));
    let (exit, _, err) = people_by_name(&client(&replica), &[named]).await;
    // With the code of an unknown outcome a script would repeat it for ever.
    assert_eq!(exit, Exit::Refused);
    assert!(err.contains("outcome  unknown: the replicas no longer remember"), "{err}");
    assert!(!err.contains("repeat "), "{err}");
}

#[tokio::test]
async fn machines_see_an_object_for_each_call_up_to_the_first_failure() {
    let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
    let pop = |queue| IntegerOp::Pop { queue };
    let mut out = Vec::new();
    let actions = [CREATE, pop(1), pop(2), pop(1)];
    let (requests, stop) = (unnamed(&actions), pin!(pending()));
    let (client, line) = (client(&replica), |words: &str| words.to_owned());
    let mut err = Vec::new();
    let called = call_for_machines(&requests, &client, stop, line, &mut out, &mut err);
    assert_eq!(called.await.unwrap(), Exit::Refused);
    let out = String::from_utf8(out).unwrap();
    let lines: Vec<serde_json::Value> =
        out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.len(), 3);
    assert_eq!(lines[0]["result"]["queue_id"], 1);
    assert_eq!(lines[1]["result"]["empty"], true);
    assert_eq!(lines[2]["error"]["reason"], "QUEUE_NOT_FOUND");
    assert_eq!(lines[2]["error"]["metadata"]["queue_id"], "2");
    assert_eq!(lines[2]["sequence"], 3);
}
