//! What an operator sees of a flow, and does to it.

use std::fs;

use super::*;
use crate::secure::site::Site;

/// The counts of ready, delayed and dead jobs.
async fn counts(client: &Client, queue: &str) -> [u64; 3] {
    let queue = client.get_queue(queue).await.unwrap().answer;
    [queue.ready, queue.delayed, queue.dead]
}

#[tokio::test]
async fn peek_events_and_move_explain_a_flow() {
    let (cluster, client) = start().await;
    ok(&cluster, &words("send top book"));
    ok(&cluster, &words("send b stranger"));
    let save =
        Save::new(take(&client, "top").await.lease, 1).progress(1_250, 5_000).checkpoint("here");
    client
        .save(save.children("a", ["1", "2", "3"]).children("b", ["4", "5"]).wait(0))
        .await
        .unwrap();
    ok(&cluster, &words("cancel a 1 2"));

    let table = ok(&cluster, &words("peek top"));
    has(&table, "waits for 3 of 5 children; 2 are dead");
    has(&table, "progress 1,250 of 5,000 (25%)");
    let parent = json(&cluster, &words("peek top --id 1")).remove(0);
    assert_eq!(parent["progress"], json!({ "done": 1_250, "total": 5_000 }));
    assert_eq!((&parent["checkpoint"], &parent["children"]["dead"]), (&json!("here"), &json!(2)));
    let bodies =
        |line| Value::from_iter(json(&cluster, &words(line)).iter().map(|it| it["body"].clone()));
    assert_eq!(bodies("peek top --parent 1"), json!(["1", "2", "3", "4", "5"]));
    assert_eq!(bodies("peek top --parent 1 --state dead"), json!(["1", "2"]));
    assert_eq!(bodies("peek top --parent 2"), json!([]));
    has(&run(&cluster, &words("peek top --parent 1 --limit 3")).2, "there are more");
    has(&ok(&cluster, &words("peek a")), "child of top, job 1");

    has(&run(&cluster, &words("move b --to a")).2, "2 jobs stay: parents and children cannot");
    has(&run(&cluster, &words("move top --to a")).2, "1 job stays: parents and children cannot");
    ok(&cluster, &words("cancel a 3"));
    ok(&cluster, &words("purge b --id 2"));
    client.ack(&[take(&client, "b").await.lease]).await.unwrap();
    has(&ok(&cluster, &words("peek top")), "1 of 5 children done; 3 are dead; 1 was removed");
    crate::tool::until("it was woken", || {
        run(&cluster, &words("events top --kind woken")).1.contains("woken")
    })
    .await;
    has(&run(&cluster, &words("events top --kind saved")).1, "waits for its children");
    has(
        &run(&cluster, &words("retry top 1 --with-children")).2,
        "leaves out 1 removed descendant: a job that was removed cannot be retried; if its join",
    );
}

#[tokio::test]
async fn one_command_cancels_a_tree_and_one_retries_it() {
    let (cluster, client) = start().await;
    ok(&cluster, &words("send top wide narrow"));
    branch(&client, "top", "middle", 20).await;
    branch(&client, "top", "middle", 1).await;
    for _ in 0..21 {
        branch(&client, "middle", "leaves", 2).await;
    }
    let all = async || {
        [
            counts(&client, "top").await,
            counts(&client, "middle").await,
            counts(&client, "leaves").await,
        ]
    };
    let before = all().await;
    let reach = async |expected| {
        until("the flow follows", async || {
            Some(all().await).filter(|it| *it == expected).ok_or(())
        })
        .await;
    };
    for line in ["cancel top --with-children", "retry top --state ready"] {
        assert_eq!(run(&cluster, &words(line)).0, 2, "{line}");
    }
    assert_eq!(
        ok(&cluster, &words("cancel top 1 --with-children")),
        "cancelled 1 job of top and 60 descendants\n"
    );
    reach([[0, 1, 1], [0, 1, 20], [2, 0, 40]]).await;
    assert_eq!(ok(&cluster, &words("cancel top 2")), "cancelled 1 job of top\n");
    let all_dead = [[0, 0, 2], [0, 0, 21], [0, 0, 42]];
    reach(all_dead).await;
    assert_eq!(
        ok(&cluster, &words("retry top 1 --with-children")),
        "retried 1 job of top and 60 descendants\n"
    );
    assert_eq!(ok(&cluster, &words("retry top 2")), "retried 1 job of top\n");
    reach(before).await;

    has(&run(&cluster, &words("cancel top --with-children --yes")).1, "2 jobs of top and 63");
    reach(all_dead).await;
    has(&run(&cluster, &words("retry top --with-children")).1, "retried 0 jobs");
    for retried in ["2 jobs of top and 63", "0 jobs of top and 0"] {
        has(&run(&cluster, &words("retry top --cause cancelled --with-children")).1, retried);
        reach(before).await;
    }
}

#[tokio::test]
async fn a_cancel_catches_a_chain_that_grows_among_many_other_jobs() {
    let (cluster, client) = start().await;
    ok(&cluster, &words("send chain first"));
    branch(&client, "chain", "chain", 1).await;
    let later = NewJob::from("other").delay(Duration::from_secs(3_600));
    for _ in 0..1_000 {
        client.send_jobs("chain", vec![later.clone(); 100]).await.unwrap();
    }
    let (grower, (length, mut grown)) = (client.clone(), watch::channel(1));
    tokio::spawn(async move {
        let options = ReceiveOptions::default().wait(LIMIT);
        while let Ok(jobs) = grower.receive_jobs(&["chain"], options.clone()).await {
            for job in jobs.answer.jobs {
                let save = Save::new(job.lease, 1).children("chain", ["next"]).wait(0);
                let has_grown = grower.save(save).await.is_ok();
                length.send_modify(|length| *length += u64::from(has_grown));
            }
        }
    });
    grown.wait_for(|length| *length > 200).await.unwrap();
    client.cancel_with_children("chain", &[1], drop).await.unwrap();
    until("the chain has ended", async || match counts(&client, "chain").await {
        [0, 100_000, dead] if dead > 200 => Ok(()),
        counts => Err(counts),
    })
    .await;
}

#[tokio::test]
async fn a_flow_is_cancelled_retried_and_restarted_by_its_key() {
    let (cluster, client) = start().await;
    ok(&cluster, &words("send top book --key atlas"));
    let save = Save::new(take(&client, "top").await.lease, 1).checkpoint("here").progress(0, 3);
    client.save(save.children("parts", ["1", "2", "3"]).wait(0)).await.unwrap();
    has(&run(&cluster, &words("retry top 1 --from-start")).2, "only a dead job can start again");
    assert_eq!(run(&cluster, &words("cancel top --key other --with-children")).0, 1);
    has(
        &run(&cluster, &words("cancel top --key atlas --group g --with-children")).1,
        "cancelled 0",
    );

    let cancel = words("cancel top --key atlas --with-children");
    assert_eq!(ok(&cluster, &cancel), "cancelled 1 job of top and 3 descendants\n");
    has(&ok(&cluster, &words("peek top")), "0 of 3 children done; 3 are dead");
    ok(&cluster, &words("retry top --key atlas --with-children"));
    assert_eq!(counts(&client, "parts").await, [3, 0, 0]);
    ok(&cluster, &cancel);
    let (_, out, err) = run(&cluster, &words("retry top --key atlas --from-start"));
    assert_eq!(out, "retried 1 job of top from the start, and removed 3 descendants\n");
    has(&err, "signals are gone too");
    assert_eq!(counts(&client, "parts").await, [0, 0, 0]);
    let again = take(&client, "top").await;
    assert!(again.saved().is_none_or(|it| it.checkpoint.is_empty()), "{again:?}");
}

#[tokio::test]
async fn only_the_retry_of_a_live_job_needs_permissions_on_its_children() {
    let site = Site::new();
    site.add_caller("half", "read = ['top']\nmanage = ['top']\npush = ['parts']");
    let cluster = site.start(1, &[QUICK]).await;
    let admin = client(&cluster, site.options("admin"));
    admin.send_jobs("top", ["{}"]).await.unwrap();
    branch(&admin, "top", "parts", 3).await;
    admin
        .release(&[take(&admin, "parts").await.lease], Release::failed("no").dead())
        .await
        .unwrap();
    for (line, exit, said) in [
        ("retry top 1 --with-children", 1, "leaves out 1 descendant: you need"),
        ("peek top --parent 1", 0, "parts is left out"),
        ("cancel top 1 --with-children", 0, ""),
    ] {
        let ran = site.run(&cluster, "half", &words(line));
        assert!(ran.exit == exit && ran.err.contains(said), "{ran:?}");
    }
    assert_eq!(counts(&admin, "parts").await, [0, 0, 3]);
    assert_eq!(site.run(&cluster, "half", &words("retry top 1")).exit, 0);
    assert_eq!(counts(&admin, "parts").await, [3, 0, 0]);
}

#[tokio::test]
async fn an_export_has_links_and_checkpoints_and_an_import_cuts_them_only_if_told() {
    let ((cluster, client), folder) = (start().await, tempfile::tempdir().unwrap());
    let [backup, file] =
        ["backup", "jobs"].map(|name| folder.path().join(name).display().to_string());
    crate::tool::until_settled(&cluster);
    ok(&cluster, &words("send q progress short long parent"));
    let (first, long) = (async || Save::new(take(&client, "q").await.lease, 1), "x".repeat(60_000));
    for save in [
        first().await.progress(1, 2),
        first().await.checkpoint([0xff]),
        first().await.checkpoint(&*long),
    ] {
        client.save(save).await.unwrap();
    }
    branch(&client, "q", "q", 2).await;
    assert_eq!(run(&cluster, &["backup", &backup]).0, 0);
    for export in [&["export", "q"][..], &["export", "q", "--backup", &backup]] {
        let (_, out, err) = run(&cluster, export);
        has(&err, "parent, children or checkpoint of 5 of them");
        let lines: Vec<Value> = out.lines().map(|line| line.parse().unwrap()).collect();
        assert!(
            lines[1]["checkpoint_base64"] == "/w==" && lines[2]["checkpoint"] == long,
            "{export:?}"
        );
        assert_eq!(
            (&lines[3]["children"]["live"], &lines[4]["parent"]),
            (&json!(2), &json!({ "queue": "q", "id": 4 }))
        );
        fs::write(&file, out).unwrap();
    }
    for (how, ready) in [("skip", 1), ("rerun", 4), ("detach", 6)] {
        let (exit, _, err) = run(&cluster, &["import", how, &file]);
        assert!(exit == 1 && err.starts_with("line 2: this job has a parent"), "{err}");
        assert_eq!(run(&cluster, &["import", how, &file, "--flow-jobs", how]).0, 0);
        assert_eq!(counts(&client, how).await, [ready, 0, 0], "{how}");
    }
}
