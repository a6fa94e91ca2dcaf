//! The commands agree on which jobs there are: those of all tasks, and those in dead-letter queues.

use ftqueue::NewJob;

use super::*;

fn of_task(task: &str, body: &str) -> NewJob {
    NewJob::new(body).header("task", task).key("7").key_scope(task)
}

/// The cells of the line of a table that begins with these.
fn row<'a>(table: &'a str, first: &[&str]) -> Vec<&'a str> {
    let mut rows = table.lines().map(|line| Vec::from_iter(line.split_whitespace()));
    rows.find(|row| row.starts_with(first)).unwrap_or_else(|| panic!("no {first:?} in:\n{table}"))
}

#[tokio::test]
async fn peek_shows_all_that_a_purge_by_key_removes() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send failed stranger --key 7", "set q --create --dead-queue failed"]);
    client.send_jobs("q", [of_task("c", "letter"), of_task("a", "running")]).await.unwrap();
    bury(&client, "q", 1, "no").await;
    let running = leases(&take(&client, "q", "w", 1).await);
    client.send_jobs("q", [of_task("a", "waiting"), of_task("b", "other")]).await.unwrap();
    quietly(&cluster, &["send q unrelated --key 8"]);

    let table = ok(&cluster, &words("peek q --key 7"));
    has(&table, &["running", "waiting", "other", "letter", "now in failed"]);
    assert!(!table.contains("unrelated") && !table.contains("stranger"), "{table}");
    assert_eq!(bodies(&cluster, "q --key 7"), json!(["running", "waiting", "other", "letter"]));

    for export in ["export failed --state dead", "export q --state dead"] {
        has(&tells(&cluster, export, 0, &["exported 1 job"]), &["letter"]);
    }

    has(&said(&cluster, "purge q --key 7 --dry-run").0, &["found 4 jobs"]);
    assert_eq!(said(&cluster, "purge q --key 7 --yes").0, "removed 4 jobs of q\n");
    client.ack(&running).await.unwrap();
    tells(&cluster, "peek q --key 7", 1, &[]);
    assert_eq!(
        [bodies(&cluster, "q"), bodies(&cluster, "failed")],
        [json!(["unrelated"]), json!(["stranger"])]
    );
}

#[tokio::test]
async fn a_script_gets_all_jobs_of_a_key() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set failed --create", "set q --create --dead-queue failed"]);
    for body in ["first", "second"] {
        quietly(&cluster, &[&format!("send q {body} --key 7")]);
        bury(&client, "q", 1, "no").await;
    }
    assert_eq!(bodies(&cluster, "q --key 7"), json!(["first", "second"]));
    quietly(&cluster, &["send q third --key 7"]);
    assert_eq!(bodies(&cluster, "q --key 7"), json!(["third", "first", "second"]));
    has(&ok(&cluster, &words("peek q --key 7")), &["first", "second", "third"]);
}

#[tokio::test]
async fn dead_letters_count_as_dead_jobs_of_their_queue_and_task() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send failed stranger", "send q dead --header task=mail"]);
    bury(&client, "q", 1, "no").await;
    let long = "x".repeat(1_000);
    for (queue, task, body) in
        [("q", "mail", "x"), ("q", "mail", &*long), ("q", "sms", "x"), ("other", "mail", "x")]
    {
        quietly(&cluster, &[&format!("set {queue} --create --dead-queue failed")]);
        client.send_jobs(queue, [NewJob::new(body).header("task", task)]).await.unwrap();
        bury(&client, queue, 1, "no").await;
    }
    let counts = |line| {
        let record = record(&cluster, line);
        json!([record["dead"], record["dead_letters"]])
    };
    assert_eq!(
        ["queues q", "queues other", "queues failed", "tasks q --task mail", "tasks q --task sms"]
            .map(counts),
        [[1, 3], [0, 1], [0, 0], [1, 2], [0, 1]].map(|it| json!(it))
    );
    let (queues, tasks) = (ok(&cluster, &["queues"]), said(&cluster, "tasks").0);
    assert_eq!([row(&queues, &["q"])[4], row(&tasks, &["mail", "q"])[6]], ["4", "3"]);
    has(&queues, &["q: 3 of its dead jobs moved to the dead-letter queue failed"]);

    assert_eq!(said(&cluster, "purge q --state dead --yes").0, "removed 4 jobs of q\n");
    assert_eq!(["queues q", "queues other"].map(counts), [json!([0, 0]), json!([0, 1])]);
    assert_eq!(bodies(&cluster, "failed"), json!(["stranger", "x"]));
}

#[tokio::test]
async fn events_are_listed_by_the_topics_of_their_queue() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["subscribe audit order.*", "publish order.paid x", "send plain x"]);
    let tasks = said(&cluster, "tasks").0;
    assert_eq!(row(&tasks, &["(topic", "order.*)"])[2..4], ["audit", "1"]);
    assert_eq!(row(&tasks, &["(no", "task)"])[2], "plain");
}
