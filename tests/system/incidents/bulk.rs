//! `ChangeJobs` as a generated client calls it. The other tests here reach it through the commands.

use ftqueue::Save;
use ftqueue::testing::proto::change_jobs_request::Change;
use ftqueue::testing::proto::item::State;
use ftqueue::testing::proto::left_out::Why;
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{ChangeJobsRequest, ChangeJobsResponse, ItemFilter};
use tonic::Code;

use super::*;
use crate::tool::words;

fn request(change: Change) -> ChangeJobsRequest {
    ChangeJobsRequest { queue: "q".into(), change: change.into(), ..Default::default() }
}

/// Each page goes to the next replica.
async fn last_page(cluster: &Cluster, mut request: ChangeJobsRequest) -> ChangeJobsResponse {
    for replica in cluster.replicas.iter().cycle() {
        let mut client = QueuesClient::new(replica.channel().await);
        let page = client.change_jobs(request.clone()).await.unwrap().into_inner();
        if page.next_page_token.is_empty() {
            return page;
        }
        request.page_token = page.next_page_token;
    }
    unreachable!("a cluster has replicas")
}

fn left_out(page: &ChangeJobsResponse) -> Vec<(Why, u64)> {
    page.left_out.iter().map(|it| (it.why(), it.count)).collect()
}

#[tokio::test]
async fn a_dry_run_tells_what_a_retry_takes_and_its_token_spares_what_dies_later() {
    let cluster = Cluster::start_with(3, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", (0..2_503).map(|it| NewJob::new(it.to_string()))).await;
    ok(&cluster, &words("cancel q 2502 2503"));
    for _ in 0..12 {
        bury(&client, "q", 100, "503").await;
    }
    ok(&cluster, &words("set failed --create"));
    ok(&cluster, &words("set q --dead-queue failed"));
    for _ in 0..13 {
        bury(&client, "q", 100, "503").await;
    }

    let dry =
        last_page(&cluster, ChangeJobsRequest { dry_run: true, ..request(Change::Retry) }).await;
    assert_eq!((dry.found, dry.changed, left_out(&dry)), (2_500, 0, vec![(Why::Cancelled, 2)]));
    bury(&client, "q", 1, "later").await;
    let real = ChangeJobsRequest { page_token: dry.start_token, ..request(Change::Retry) };
    let done = last_page(&cluster, real.clone()).await;
    assert_eq!(
        (done.found, done.changed, left_out(&done)),
        (2_500, 2_500, vec![(Why::Cancelled, 2)])
    );

    bury(&client, "q", 100, "again").await;
    assert_eq!(last_page(&cluster, real).await.changed, 0, "a repeat retries no job twice");
    assert_eq!(client.get_queue("q").await.unwrap().answer.ready, 2_400);
}

#[tokio::test]
async fn a_move_takes_as_many_as_fit_and_tells_that_before_its_error() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    send(&client_of(&cluster), "q", (0..100).map(|it| NewJob::new(it.to_string()))).await;
    ok(&cluster, &words("set small --create --max-items 37"));
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let to_small = ChangeJobsRequest { to_queue: "small".into(), ..request(Change::Move) };
    let page = client.change_jobs(to_small.clone()).await.unwrap().into_inner();
    assert_eq!((page.found, page.changed), (37, 37));
    let rest = ChangeJobsRequest { page_token: page.next_page_token, ..to_small };
    assert_eq!(client.change_jobs(rest.clone()).await.unwrap_err().code(), Code::ResourceExhausted);
    ok(&cluster, &words("set small --max-items 0"));
    let done = last_page(&cluster, rest).await;
    assert_eq!((done.found, done.changed, left_out(&done)), (100, 100, Vec::new()));
}

#[tokio::test]
async fn a_request_that_could_change_more_than_it_names_is_refused() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    ok(&cluster, &words("send q a"));
    let mut client = QueuesClient::new(cluster.replicas[0].channel().await);
    let filter = Some(ItemFilter { states: vec![77], ..Default::default() });
    let of_cancel =
        last_page(&cluster, ChangeJobsRequest { dry_run: true, ..request(Change::Cancel) }).await;
    for wrong in [
        request(Change::Unspecified),
        ChangeJobsRequest { change: 77, ..request(Change::Remove) },
        ChangeJobsRequest { filter, ..request(Change::Remove) },
        ChangeJobsRequest { to_queue: "other".into(), ..request(Change::Remove) },
        ChangeJobsRequest { failed_only: true, ..request(Change::Remove) },
        ChangeJobsRequest { filter: Some(ItemFilter::default()), ..request(Change::Remove) },
        ChangeJobsRequest { page_token: of_cancel.start_token, ..request(Change::Remove) },
        ChangeJobsRequest { page_token: "?".into(), ..request(Change::Remove) },
    ] {
        assert_eq!(
            client.change_jobs(wrong.clone()).await.unwrap_err().code(),
            Code::InvalidArgument,
            "{wrong:?}"
        );
    }
    let done =
        last_page(&cluster, ChangeJobsRequest { ids: vec![0, 9], ..request(Change::Remove) }).await;
    assert_eq!((done.changed, left_out(&done)), (0, vec![(Why::NoSuchJob, 2)]));
    assert_eq!(bodies(&cluster, "q"), serde_json::json!(["a"]));
}

#[tokio::test]
async fn a_cancel_of_running_jobs_spares_those_that_begin_after_its_dry_run() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    send(&client, "q", (0..5).map(|it| NewJob::new(it.to_string()))).await;
    take(&client, "q", "w", 1).await;
    let filter = Some(ItemFilter { states: vec![State::Leased.into()], ..Default::default() });
    let cancel = ChangeJobsRequest { filter, ..request(Change::Cancel) };
    let dry = last_page(&cluster, ChangeJobsRequest { dry_run: true, ..cancel.clone() }).await;
    take(&client, "q", "w", 4).await;
    let done =
        last_page(&cluster, ChangeJobsRequest { page_token: dry.start_token, ..cancel }).await;
    assert_eq!(
        (dry.found, done.changed, bodies(&cluster, "q --state dead")),
        (1, 1, serde_json::json!(["0"]))
    );
}

#[tokio::test]
async fn letters_that_cannot_go_back_do_not_use_up_a_limit() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    ok(&cluster, &words("set failed --create"));
    for queue in ["gone", "q"] {
        ok(&cluster, &["set", queue, "--create", "--dead-queue", "failed"]);
        send(&client, queue, (0..3).map(|it| NewJob::new(it.to_string()))).await;
        bury(&client, queue, 3, "503").await;
    }
    ok(&cluster, &words("delete gone --yes"));
    assert_eq!(said(&cluster, "move failed --back --limit 2").0, "moved 2 jobs of failed back\n");
    assert_eq!(bodies(&cluster, "q"), serde_json::json!(["0", "1"]));
}

#[tokio::test]
async fn a_removal_takes_the_jobs_that_it_has_counted_although_some_have_died_since() {
    for (state, dead_queue, removed) in
        [(Some(State::Dead), "", 1), (None, "--dead-queue failed", 3)]
    {
        let cluster = Cluster::start_with(1, &[QUICK]).await;
        let client = client_of(&cluster);
        ok(&cluster, &words("set failed --create"));
        ok(&cluster, &words(format!("set q --create {dead_queue}").trim_end()));
        send(&client, "q", (0..3).map(|it| NewJob::new(it.to_string()).header("tenant", "b")))
            .await;
        bury(&client, "q", 1, "503").await;
        let running = leases(&take(&client, "q", "w", 2).await);
        let (states, headers) =
            (state.into_iter().map(Into::into).collect(), [("tenant".into(), "b".into())].into());
        let remove = ChangeJobsRequest {
            filter: Some(ItemFilter { states, headers, ..Default::default() }),
            ..request(Change::Remove)
        };
        let dry = last_page(&cluster, ChangeJobsRequest { dry_run: true, ..remove.clone() }).await;
        client.release(&running, Release::failed("503").dead()).await.unwrap();
        let done =
            last_page(&cluster, ChangeJobsRequest { page_token: dry.start_token, ..remove }).await;
        assert_eq!((dry.found, done.changed), (removed, removed), "{state:?}");
    }
}

#[tokio::test]
async fn a_cancelled_dead_letter_is_still_a_job_of_its_queue() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    ok(&cluster, &words("set failed --create"));
    ok(&cluster, &words("set q --create --dead-queue failed"));
    send(&client, "q", ["a", "b"].map(NewJob::new)).await;
    bury(&client, "q", 2, "503").await;
    ok(&cluster, &words("cancel q 1 2"));
    assert_eq!(bodies(&cluster, "q --state dead"), serde_json::json!(["a", "b"]));
    assert_eq!(said(&cluster, "retry q").0, "retried 0 jobs of q\n");
    assert_eq!(said(&cluster, "retry q 1").0, "retried 1 job of q\n");
    assert_eq!(said(&cluster, "purge q --state dead --yes").0, "removed 1 job of q\n");
    assert_eq!(
        [bodies(&cluster, "q"), bodies(&cluster, "failed")],
        [serde_json::json!(["a"]), serde_json::json!([])]
    );
}

#[tokio::test]
async fn no_move_forgets_a_refund_and_no_search_of_bodies_removes_one() {
    let cluster = Cluster::start_with(1, &[QUICK]).await;
    let client = client_of(&cluster);
    for line in [
        "set failed --create",
        "set parked --create",
        "set q --create --dead-queue failed --on-failure order",
    ] {
        ok(&cluster, &words(line));
    }
    for (body, is_refunded) in [("a52", true), ("a53", false)] {
        send(&client, "q", [NewJob::new(body).header("task", "order")]).await;
        let lease = take(&client, "q", "w", 1).await[0].lease;
        client.save(Save::new(lease, 1).checkpoint("charged")).await.unwrap();
        client.release(&[lease], Release::failed("no").dead()).await.unwrap();
        match is_refunded {
            true => drop(client.ack(&leases(&take(&client, "q", "w", 1).await)).await.unwrap()),
            false => bury(&client, "q", 1, "503").await,
        }
    }
    let (out, err) = said(&cluster, "move failed --to parked");
    assert!(out.starts_with("moved 0 jobs") && err.contains("can only go back"), "{out}{err}");
    assert_eq!(client.move_jobs("failed", Some("parked"), None, drop).await.unwrap().moved, 0);
    let (_, err) = said(&cluster, "purge q --body a53 --state dead --yes");
    assert!(err.contains("leaves out 1 failure handler"), "{err}");
    assert_eq!(bodies(&cluster, "q --task order.on_failure"), serde_json::json!(["a53"]));
}
