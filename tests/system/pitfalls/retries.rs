//! Which jobs `retry` and `cancel` take, and what they say of the others.

use ftqueue::{NewJob, Release};

use super::*;

/// `q` has a dead job of each cause, and a dead letter in `letters`.
async fn with_all_deaths() -> Cluster {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q failed", "set letters --create"]);
    bury(&client, "q", 1, "503").await;
    quietly(&cluster, &["set q --dead-queue letters", "send q letter"]);
    bury(&client, "q", 1, "404").await;
    quietly(&cluster, &["send q cancelled", "cancel q 3", "send q expired --ttl 1ms"]);
    until("it expires", || bodies(&cluster, "q --cause expired") == json!(["expired"]));
    cluster
}

#[tokio::test]
async fn failed_retries_dead_jobs_and_dead_letters_and_nothing_else() {
    let cluster = with_all_deaths().await;
    assert_eq!(ok(&cluster, &words("retry q --failed --dry-run")), "found 2 failed jobs of q\n");
    assert_eq!(record(&cluster, "retry q --failed --error 404 --dry-run")["found"], 1);
    assert_eq!(ok(&cluster, &words("retry q --failed")), "retried 2 jobs of q\n");
    assert_eq!(bodies(&cluster, "q --state ready"), json!(["failed", "letter"]));
    assert_eq!(bodies(&cluster, "q --state dead"), json!(["cancelled", "expired"]));
}

#[tokio::test]
async fn a_new_dead_letter_queue_tells_of_the_letters_in_the_old_one() {
    let cluster = with_all_deaths().await;
    assert_eq!(said(&cluster, "set q --dead-queue letters").1, "");
    let cure = "move letters --back --source q";
    tells(&cluster, "set q --no-dead-queue", 0, &["1 dead letter stays in letters", cure]);
    ok(&cluster, &words(cure));
    assert_eq!(bodies(&cluster, "q --state ready"), json!(["letter"]));
}

#[tokio::test]
async fn failed_with_ids_takes_only_those_that_have_failed() {
    let cluster = with_all_deaths().await;
    for (ids, ready) in [("4 3 2", json!(["letter"])), ("1 3", json!(["failed", "letter"]))] {
        assert_eq!(
            ok(&cluster, &words(&format!("retry q --failed {ids}"))),
            "retried 1 job of q\n"
        );
        assert_eq!(bodies(&cluster, "q --state ready"), ready);
    }
}

#[tokio::test]
async fn a_schedule_that_does_not_run_says_why() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["set full --create --max-items 1", "send full x", "send q x --key k"]);
    ok(&cluster, &["schedule", "set", "full", "s", "@every 1s", "x"]);
    ok(&cluster, &["schedule", "set", "q", "s", "@every 1s", "x", "--key", "k"]);
    until("it is overdue", || said(&cluster, "schedule list").1.contains("s of full is overdue"));
    let (_, err) = said(&cluster, "schedule list q");
    assert!(err.contains("`ftqueue events q --key k`") && !err.contains("overdue"), "{err}");
}

#[tokio::test]
async fn a_plain_retry_takes_dead_letters_too_and_says_what_it_revives() {
    let cluster = with_all_deaths().await;
    let cures = ["(1 cancelled, 1 expired); --failed leaves them out"];
    assert_eq!(tells(&cluster, "retry q", 0, &cures), "retried 4 jobs of q\n");
    assert_eq!(bodies(&cluster, "letters"), json!([]));
}

#[tokio::test]
async fn a_retry_of_the_dead_takes_the_letters_that_peek_shows() {
    for json_flag in ["", " --json"] {
        let cluster = with_all_deaths().await;
        let shown = bodies(&cluster, "q --state dead");
        assert_eq!(shown, json!(["failed", "cancelled", "expired", "letter"]));
        said(&cluster, &format!("retry q --state dead{json_flag}"));
        assert_eq!(bodies(&cluster, "q --state ready"), shown);
    }
}

#[tokio::test]
async fn failed_retries_the_failed_parts_of_a_flow_in_all_queues() {
    let (cluster, client) = start().await;
    let kill =
        async |lease| client.release(&[lease], Release::failed("a child").dead()).await.unwrap();
    quietly(&cluster, &["send q root", "send parts stranger"]);
    bury(&client, "parts", 1, "no").await;
    let root = branch(&client, "q", "parts", &["middle", "cancelled"], false).await;
    let middle = branch(&client, "parts", "leaves", &["leaf"], false).await;
    bury(&client, "leaves", 1, "no").await;
    quietly(&cluster, &["cancel parts 3"]);
    kill(middle).await;
    kill(root).await;

    let out = tells(&cluster, "retry q --failed", 0, &["were cancelled", "--with-children"]);
    assert_eq!(out, "retried 1 job of q and 2 descendants\n");
    let dead =
        ["q", "parts", "leaves"].map(|queue| bodies(&cluster, &format!("{queue} --state dead")));
    assert_eq!(dead, [json!([]), json!(["stranger", "cancelled"]), json!([])]);
}

#[tokio::test]
async fn no_retry_doubles_a_job_whose_key_is_kept() {
    let (dead, letters) = ("--no-dead-queue", "--dead-queue letters");
    let (cluster, client) = start().await;
    for (dead_queue, retry) in [
        (dead, "retry q 1 2 3"),
        (dead, "retry q"),
        (dead, "retry q --failed"),
        (dead, "retry q --key 7 --yes --json"),
        (letters, "retry q --failed"),
        (letters, "retry q --error 503"),
        (letters, "move letters --back"),
        (letters, "move letters --back --error 503"),
    ] {
        let set = format!("set q --create --keep-keys 1d {dead_queue}");
        quietly(&cluster, &["set letters --create", &set]);
        for (body, scope) in [("first", "invoice"), ("older", "receipt"), ("newer", "receipt")] {
            quietly(&cluster, &[&format!("send q {body} --key 7 --key-scope {scope}")]);
            bury(&client, "q", 1, "503").await;
        }
        quietly(&cluster, &["send q again --key 7 --key-scope invoice"]);
        tells(&cluster, retry, 0, &["left out 2 jobs whose key", "--free"]);
        let mut ready: Vec<String> =
            serde_json::from_value(bodies(&cluster, "q --state ready")).unwrap();
        ready.sort();
        assert_eq!(ready, ["again", "newer"], "{retry}");
        client.delete_queue("q").await.unwrap();
        client.delete_queue("letters").await.unwrap();
    }
}

#[tokio::test]
async fn no_retry_touches_a_flow_whose_key_is_kept() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set q --create --keep-keys 1d", "send q first --key 7"]);
    let root = branch(&client, "q", "parts", &["part"], false).await;
    bury(&client, "parts", 1, "no").await;
    client.release(&[root], Release::failed("a child").dead()).await.unwrap();
    quietly(&cluster, &["send q again --key 7"]);
    for retry in ["retry q --failed", "retry q 1 --with-children", "retry q 1 --from-start"] {
        tells(&cluster, retry, 0, &["whose key another job has used"]);
        let dead = ["q", "parts"].map(|queue| bodies(&cluster, &format!("{queue} --state dead")));
        assert_eq!(dead, [json!(["first"]), json!(["part"])], "{retry}");
    }
}

#[tokio::test]
async fn a_child_that_stays_dead_for_its_key_keeps_its_parents_dead() {
    for retry in ["retry q --failed", "retry q 1 --with-children"] {
        let (cluster, client) = start().await;
        let kill = async |lease| {
            client.release(&[lease], Release::failed("a child").dead()).await.unwrap()
        };
        let dead = || {
            ["q", "parts", "leaves"].map(|queue| bodies(&cluster, &format!("{queue} --state dead")))
        };
        quietly(&cluster, &["set leaves --create --keep-keys 1d", "send q root"]);
        let root = branch(&client, "q", "parts", &["middle", "aside"], false).await;
        let leaves = [NewJob::new("keyed").key("7"), NewJob::new("plain")];
        let middle = take(&client, "parts", "w", 1).await[0].lease;
        client.save(Save::new(middle, 1).children("leaves", leaves)).await.unwrap();
        let aside = branch(&client, "parts", "leaves", &["other"], false).await;
        bury(&client, "leaves", 3, "no").await;
        kill(aside).await;
        kill(middle).await;
        kill(root).await;
        quietly(&cluster, &["send leaves again --key 7"]);

        tells(&cluster, retry, 0, &["left out 1 job whose key", "its parents stay dead"]);
        assert_eq!(dead(), [json!(["root"]), json!(["middle"]), json!(["keyed"])], "{retry}");
        quietly(&cluster, &["cancel leaves 4", retry]);
        assert_eq!(dead(), [json!([]), json!([]), json!(["again"])], "{retry}");
    }
}

#[tokio::test]
async fn no_retry_runs_a_dead_handler_beside_the_retry_of_its_job_or_after_it() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set letters --create"]);
    let (dead, letters) = ("", " --dead-queue letters");
    for (queue, flags, retry) in [
        ("a", dead, "retry a --failed"),
        ("b", dead, "retry b"),
        ("c", dead, "retry c --error 503"),
        ("d", letters, "retry d --failed"),
        ("e", letters, "move letters --back"),
    ] {
        let set = format!("set {queue} --create --on-failure pay{flags}");
        quietly(&cluster, &[&set, &format!("send {queue} x --header task=pay")]);
        bury(&client, queue, 1, "503").await;
        bury(&client, queue, 1, "503 in the handler").await;
        for _ in 0..2 {
            said(&cluster, retry);
            assert_eq!(record(&cluster, &format!("peek {queue} --state ready"))["task"], "pay");
        }
        let outdated = record(&cluster, &format!("peek {queue} --state dead --error outdated"));
        assert_eq!(outdated["task"], "pay.on_failure", "{retry}");
        assert_eq!(record(&cluster, &format!("retry {queue} --failed --dry-run"))["found"], 0);
    }
}

#[tokio::test]
async fn an_outdated_handler_does_not_start_again_and_keeps_its_children() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set q --create --on-failure pay", "send q x --header task=pay"]);
    bury(&client, "q", 1, "503").await;
    let handler = branch(&client, "q", "parts", &["refund"], false).await;
    bury(&client, "parts", 1, "503").await;
    client.release(&[handler], Release::failed("a child").dead()).await.unwrap();
    said(&cluster, "retry q 1");
    for retry in ["retry q 2 --from-start", "retry q 2 --with-children", "retry parts 1"] {
        assert_eq!(record(&cluster, retry)["retried"], 0, "{retry}");
        assert_eq!(bodies(&cluster, "parts --state dead"), json!(["refund"]));
    }
}

#[tokio::test]
async fn a_filter_ends_no_sleep_unasked() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q trial --group a --key k", "send q later --group b --delay 1h"]);
    let lease = take(&client, "q", "w", 1).await[0].lease;
    client.save(Save::new(lease, 1).sleep(std::time::Duration::from_secs(86_400))).await.unwrap();
    tells(&cluster, "retry q --now --group a", 2, &["even those that sleep", "--yes"]);
    for retry in ["retry q --now --group b", "retry q --now --key k"] {
        assert_eq!(record(&cluster, retry)["retried"], 1);
    }
}

#[tokio::test]
async fn a_repeated_cancel_leaves_the_handlers_of_the_first_one() {
    let (cluster, _) = start().await;
    quietly(&cluster, &["set q --create --on-failure pay", "send q acme --header task=pay"]);
    let cancel = "cancel q --waiting --body acme --yes";
    tells(&cluster, cancel, 0, &["found 1 "]);
    for cancel in [cancel, &format!("{cancel} --with-children")] {
        tells(&cluster, cancel, 0, &["leaves out 1 failure handler"]);
    }
    assert_eq!(record(&cluster, &format!("{cancel} --task pay.on_failure"))["cancelled"], 1);
}

#[tokio::test]
async fn a_dead_letter_starts_again_without_its_steps() {
    let (cluster, client) = start().await;
    let set = "set q --create --dead-queue letters";
    quietly(&cluster, &["set letters --create", set, "send q x --key k"]);
    for (version, retry) in [(1, "retry q 1 --from-start"), (2, "retry q --key k --from-start")] {
        let job = take(&client, "q", "w", 1).await.remove(0);
        client.save(Save::new(job.lease, version).checkpoint("charged")).await.unwrap();
        client.release(&[job.lease], Release::failed("no").dead()).await.unwrap();
        assert_eq!(record(&cluster, retry)["retried"], 1);
        let job = client.get_job("q", job.id + 1).await.unwrap().answer;
        assert!(job.saved().is_none_or(|it| it.checkpoint.is_empty()), "{job:?}");
    }
}

#[tokio::test]
async fn a_retried_job_waits_until_its_handler_has_finished() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set letters --create"]);
    let (dead, letters) = ("", " --dead-queue letters");
    for (queue, flags, retry) in [
        ("a", dead, "retry a --failed"),
        ("b", dead, "retry b 1 2"),
        ("c", dead, "retry c 1 2 --with-children"),
        ("d", dead, "retry d 1 2 --from-start"),
        ("e", letters, "retry e --failed"),
        ("f", letters, "retry f 1 2 --from-start"),
        ("g", letters, "move letters --back"),
    ] {
        let set = format!("set {queue} --create --on-failure pay{flags}");
        quietly(&cluster, &[&set, &format!("send {queue} handled waits --header task=pay")]);
        bury(&client, queue, 2, "no").await;
        let handlers = leases(&take(&client, queue, "w", 2).await);
        client.ack(&handlers[..1]).await.unwrap();

        let (_, told) = said(&cluster, retry);
        assert_eq!(
            told.contains("1 failure handler has not ended"),
            retry.starts_with("retry"),
            "{told}"
        );
        let with = |filter| bodies(&cluster, &format!("{queue} {filter}"));
        assert_eq!(with("--state ready"), json!(["handled"]), "{retry}");
        assert_eq!(with("--state delayed --error handler"), json!(["waits"]));
        client.ack(&handlers[1..]).await.unwrap();
        until("the job is ready", || with("--state ready") == json!(["handled", "waits"]));
    }
}

#[tokio::test]
async fn a_child_that_stays_dead_for_its_key_does_not_hold_back_a_flow_with_a_cancelled_child() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set parts --create --keep-keys 1d", "send q held other"]);
    let held = take(&client, "q", "w", 1).await[0].lease;
    client
        .save(Save::new(held, 1).children("parts", [NewJob::new("keyed").key("7")]))
        .await
        .unwrap();
    let other = branch(&client, "q", "parts", &["failed", "cancelled"], false).await;
    bury(&client, "parts", 2, "no").await;
    client.release(&[held, other], Release::failed("a child").dead()).await.unwrap();
    quietly(&cluster, &["cancel parts 3", "send parts again --key 7"]);

    let out = tells(&cluster, "retry q --failed", 0, &["left out 1 job whose key"]);
    assert_eq!(out, "retried 1 job of q and 1 descendant\n");
    let dead = ["q", "parts"].map(|queue| bodies(&cluster, &format!("{queue} --state dead")));
    assert_eq!(dead, [json!(["held"]), json!(["keyed", "cancelled"])]);
}

#[tokio::test]
async fn of_two_dead_siblings_with_one_key_the_newer_returns_and_their_parent_stays_dead() {
    for retry in ["retry q --failed", "retry q 1 --with-children"] {
        let (cluster, client) = start().await;
        quietly(&cluster, &["set parts --create --keep-keys 1d", "send q root"]);
        let root = take(&client, "q", "w", 1).await[0].lease;
        for (number, body) in [(1, "older"), (2, "newer")] {
            let child = NewJob::new(body).key("7");
            client.save(Save::new(root, number).children("parts", [child])).await.unwrap();
            // After a failure of the newer one, the older one would be a duplicate by itself.
            match (body, retry.ends_with("--failed")) {
                ("newer", false) => quietly(&cluster, &["cancel parts 2"]),
                _ => bury(&client, "parts", 1, "no").await,
            }
        }
        client.release(&[root], Release::failed("a child").dead()).await.unwrap();

        tells(&cluster, retry, 0, &["left out 1 job whose key"]);
        let dead = ["q", "parts"].map(|queue| bodies(&cluster, &format!("{queue} --state dead")));
        assert_eq!(dead, [json!(["root"]), json!(["older"])], "{retry}");
        assert_eq!(bodies(&cluster, "parts --state ready"), json!(["newer"]), "{retry}");
    }
}

#[tokio::test]
async fn a_retried_descendant_waits_until_its_handler_has_finished() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set leaves --create --on-failure pay", "send q root alone"]);
    let root = branch(&client, "q", "parts", &["middle"], false).await;
    let middle = take(&client, "parts", "w", 1).await[0].lease;
    let leaf = NewJob::task("pay", json!({}));
    client.save(Save::new(middle, 1).children("leaves", [leaf])).await.unwrap();
    bury(&client, "leaves", 1, "503").await;
    client.release(&[middle, root], Release::failed("a child").dead()).await.unwrap();
    bury(&client, "q", 1, "503").await;

    assert_eq!(ok(&cluster, &words("retry q --failed")), "retried 2 jobs of q and 2 descendants\n");
    let [handler] = &take(&client, "leaves", "w", 1).await[..] else { panic!("it has one") };
    assert_eq!(record(&cluster, "peek leaves --state delayed")["task"], "pay");
    client.ack(&[handler.lease]).await.unwrap();
    until("the leaf is ready", || bodies(&cluster, "leaves --state ready") != json!([]));
}

#[tokio::test]
async fn failed_retries_no_child_of_a_cancelled_flow() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q cancelled waits"]);
    branch(&client, "q", "parts", &["unwanted"], false).await;
    branch(&client, "q", "parts", &["wanted"], false).await;
    bury(&client, "parts", 2, "503").await;
    quietly(&cluster, &["cancel q 1 --with-children"]);
    tells(&cluster, "retry parts --failed", 0, &["leaves out 1 job of cancelled flows"]);
    assert_eq!(bodies(&cluster, "parts --state dead"), json!(["unwanted"]));
}

#[tokio::test]
async fn a_retry_of_failed_children_tells_of_their_dead_parent() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q root"]);
    let root = branch(&client, "q", "parts", &["1", "2"], false).await;
    bury(&client, "parts", 2, "503").await;
    client.release(&[root], Release::failed("a child").dead()).await.unwrap();
    tells(
        &cluster,
        "retry parts --failed",
        0,
        &["leaves 1 flow dead", "`ftqueue retry q --failed`"],
    );
    assert_eq!(ok(&cluster, &words("retry q --failed")), "retried 1 job of q\n");
}

#[tokio::test]
async fn a_cancel_with_children_reaches_those_that_a_plain_cancel_has_left() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q --group g parent"]);
    branch(&client, "q", "parts", &["1", "2"], true).await;
    tells(&cluster, "cancel q --group g --waiting --yes", 0, &["add --with-children"]);
    let cancel = words("cancel q --group g --waiting --yes --with-children");
    assert_eq!(ok(&cluster, &cancel), "cancelled 0 jobs of q and 2 descendants\n");
}

#[tokio::test]
async fn as_many_dead_letters_go_back_as_fit() {
    let (cluster, client) = start().await;
    let set = "set q --create --dead-queue letters";
    quietly(&cluster, &["set letters --create", set, "send q 1 2 3 4 5"]);
    bury(&client, "q", 5, "503").await;
    quietly(&cluster, &["set q --override --max-items 3"]);
    let told = ["QUEUE_AT_LIMIT", "retried 3 jobs", "the other dead letters stay"];
    tells(&cluster, "retry q --failed", 1, &told);
    assert_eq!(bodies(&cluster, "q"), json!(["1", "2", "3"]));
    client.ack(&leases(&take(&client, "q", "w", 3).await)).await.unwrap();
    assert_eq!(ok(&cluster, &words("retry q --failed")), "retried 2 jobs of q\n");
}

#[tokio::test]
async fn a_cancel_with_children_also_takes_the_jobs_that_have_none_yet() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q --group g parent running ready"]);
    branch(&client, "q", "parts", &["1", "2"], true).await;
    take(&client, "q", "w", 1).await;
    quietly(&cluster, &["send q other"]);
    let cancel = words("cancel q --group g --waiting --with-children --yes");
    assert_eq!(ok(&cluster, &cancel), "cancelled 3 jobs of q and 2 descendants\n");
    assert_eq!(bodies(&cluster, "q --state dead"), json!(["parent", "running", "ready"]));
}

#[tokio::test]
async fn a_cancel_names_the_flags_for_waiting_jobs_and_for_children() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q --group g parent b c"]);
    branch(&client, "q", "parts", &["1", "2"], false).await;
    let cures =
        ["leaves out 2 ready or delayed jobs: add --waiting", "1 parent", "add --with-children"];
    assert_eq!(tells(&cluster, "cancel q --group g --yes", 0, &cures), "cancelled 1 job of q\n");
    branch(&client, "q", "parts", &["3"], true).await;
    tells(&cluster, "cancel q 2", 0, &["leaves out 1 live child of job 2: add --with-children"]);
    assert_eq!(bodies(&cluster, "parts --state ready"), json!(["1", "2", "3"]));
}
