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
        let out = tells(
            &cluster,
            &format!("retry q --failed {ids}"),
            0,
            &["only for jobs that have failed"],
        );
        assert_eq!(out, "retried 1 job of q\n");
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
async fn a_plain_retry_takes_dead_letters_too_and_says_what_it_leaves() {
    for line in ["retry q", "retry q --state dead"] {
        let cluster = with_all_deaths().await;
        let cures = ["1 cancelled job", "--cause cancelled", "1 expired job", "--cause expired"];
        assert_eq!(tells(&cluster, line, 0, &cures), "retried 2 jobs of q\n");
        assert_eq!(bodies(&cluster, "q --state ready"), json!(["failed", "letter"]));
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

    assert_eq!(ok(&cluster, &words("retry q --failed")), "retried 1 job of q\n");
    until("the leaf returns", || bodies(&cluster, "leaves --state dead") == json!([]));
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
        (dead, "retry q --key 7 --yes"),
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
        tells(&cluster, retry, 1, &["dead", "free the key"]);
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
        tells(&cluster, retry, 1, &["1 job stays dead", "key"]);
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

        let before = dead();
        tells(&cluster, retry, 1, &["1 job stays dead", "leaves", "key"]);
        assert_eq!(dead(), before, "{retry}");
        quietly(&cluster, &["cancel leaves 4", retry]);
        until("the flow returns", || dead() == [json!([]), json!([]), json!(["again"])]);
    }
}

#[tokio::test]
async fn a_retry_drops_the_failed_handler_of_its_job() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set letters --create"]);
    for (queue, flags, retry) in [
        ("a", "", "retry a --failed"),
        ("b", "", "retry b 1 2"),
        ("c", "", "retry c --error 503"),
        ("d", " --dead-queue letters", "retry d"),
    ] {
        let set = format!("set {queue} --create --on-failure pay{flags}");
        quietly(&cluster, &[&set, &format!("send {queue} x --header task=pay")]);
        bury(&client, queue, 1, "503").await;
        bury(&client, queue, 1, "503 in the handler").await;
        assert_eq!(record(&cluster, &format!("peek {queue} --id 1"))["handler"], "failed");
        said(&cluster, retry);
        let left = json(&cluster, &["peek", queue]);
        let left = Value::from_iter(left.iter().map(|it| json!([it["task"], it["state"]])));
        assert_eq!(left, json!([["pay", "ready"]]), "{retry}");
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
    ] {
        let set = format!("set {queue} --create --on-failure pay{flags}");
        quietly(&cluster, &[&set, &format!("send {queue} handled waits --header task=pay")]);
        bury(&client, queue, 2, "no").await;
        let handlers = leases(&take(&client, queue, "w", 2).await);
        client.ack(&handlers[..1]).await.unwrap();

        assert_eq!(record(&cluster, retry)["retried"], 2, "{retry}");
        let with = |filter| bodies(&cluster, &format!("{queue} {filter}"));
        assert_eq!(with("--state ready"), json!(["handled"]), "{retry}");
        assert_eq!(with("--state delayed --error handler"), json!(["waits"]));
        client.ack(&handlers[1..]).await.unwrap();
        until("both are ready", || record(&cluster, &format!("queues {queue}"))["ready"] == 2);
    }
}

#[tokio::test]
async fn a_retried_flow_waits_until_the_handler_of_a_descendant_has_finished() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["set leaves --create --on-failure pay", "send q root alone"]);
    let root = branch(&client, "q", "parts", &["middle"], false).await;
    let middle = take(&client, "parts", "w", 1).await[0].lease;
    let leaf = NewJob::task("pay", json!({}));
    client.save(Save::new(middle, 1).children("leaves", [leaf])).await.unwrap();
    bury(&client, "leaves", 1, "503").await;
    client.release(&[middle, root], Release::failed("a child").dead()).await.unwrap();
    bury(&client, "q", 1, "503").await;

    assert_eq!(ok(&cluster, &words("retry q --failed")), "retried 2 jobs of q\n");
    let [handler] = &take(&client, "leaves", "w", 1).await[..] else { panic!("it has one") };
    assert_eq!(bodies(&cluster, "leaves --state ready"), json!([]));
    assert_eq!(bodies(&cluster, "q --state ready"), json!(["alone"]));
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
    quietly(&cluster, &["cancel q 1"]);
    tells(&cluster, "retry parts --failed", 1, &["1 job stays dead", "job 1 in q was cancelled"]);
    assert_eq!(bodies(&cluster, "parts --state dead"), json!(["unwanted"]));
}

#[tokio::test]
async fn a_retry_of_failed_children_takes_their_dead_parent_along() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q root"]);
    let root = branch(&client, "q", "parts", &["1", "2"], false).await;
    bury(&client, "parts", 2, "503").await;
    client.release(&[root], Release::failed("a child").dead()).await.unwrap();
    assert_eq!(ok(&cluster, &words("retry parts --failed")), "retried 2 jobs of parts\n");
    assert_eq!(bodies(&cluster, "q --state dead"), json!([]));
    assert_eq!(bodies(&cluster, "parts --state ready"), json!(["1", "2"]));
}

#[tokio::test]
async fn as_many_dead_letters_go_back_as_fit() {
    let (cluster, client) = start().await;
    let set = "set q --create --dead-queue letters";
    quietly(&cluster, &["set letters --create", set, "send q 1 2 3 4 5"]);
    bury(&client, "q", 5, "503").await;
    quietly(&cluster, &["set q --override --max-items 3"]);
    let told = ["QUEUE_AT_LIMIT", "retried 3 jobs", "the other jobs stay"];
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
    assert_eq!(run(&cluster, &cancel).1, "cancelled 3 jobs of q and 2 descendants\n");
    assert_eq!(bodies(&cluster, "q --state dead"), json!(["parent", "running", "ready"]));
}

#[tokio::test]
async fn a_cancel_by_a_filter_takes_the_children_and_names_the_flag_for_waiting_jobs() {
    let (cluster, client) = start().await;
    quietly(&cluster, &["send q --group g parent b c"]);
    branch(&client, "q", "parts", &["1", "2"], false).await;
    let cures = ["leaves out 2 ready or delayed jobs: add --waiting"];
    assert_eq!(tells(&cluster, "cancel q --group g --yes", 0, &cures), "cancelled 1 job of q\n");
    until("they end too", || bodies(&cluster, "parts --state dead") == json!(["1", "2"]));
}
