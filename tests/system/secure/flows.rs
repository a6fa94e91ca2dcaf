//! A child's worker needs no permission on the parent's queue, and learns nothing of it.

use ftqueue::testing::proto::*;
use prost::Message;

use super::line::{Line, reason, tls};
use super::site::Site;

/// Gives the response, or the reason of the refusal.
pub(super) async fn call<T: Message + Default>(
    line: &Line,
    method: &str,
    request: impl Message,
) -> Result<T, String> {
    let answer = line.call(&format!("ftqueue.v1.Queues/{method}"), &request.encode_to_vec()).await;
    answer.map(|bytes| T::decode(bytes).unwrap()).map_err(|status| reason(&status))
}

pub(super) async fn outcome(line: &Line, method: &str, request: impl Message) -> String {
    call::<()>(line, method, request).await.err().unwrap_or_else(|| "OK".into())
}

pub(super) async fn receive(line: &Line, queue: &str) -> Item {
    let request = ReceiveRequest { queues: vec![queue.into()], ..Default::default() };
    call::<ReceiveResponse>(line, "Receive", request).await.unwrap().items.remove(0)
}

fn one(queue: &str, siblings: bool) -> Vec<Batch> {
    vec![Batch {
        queue: queue.into(),
        items: vec![NewItem::default()],
        siblings,
        ..Batch::default()
    }]
}

#[tokio::test]
async fn a_flow_gives_nobody_more_than_their_permissions() {
    let site = Site::new();
    site.add_caller("lead", "work = ['flows']\npush = ['flows', 'parts']");
    site.add_caller("part", "work = ['parts']\nread = ['parts']\npush = ['parts']");
    site.add_caller("reader", "read = ['flows', 'parts']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [lead, part, reader] = &["lead", "part", "reader"].map(|it| line.as_caller(&site, it));
    let push = CommitRequest { pushes: one("flows", false), ..Default::default() };
    assert_eq!(outcome(lead, "Commit", push).await, "OK");
    let Item { lease, id, .. } = receive(lead, "flows").await;
    let save = |queue| SaveRequest {
        lease,
        version: 1,
        children: one(queue, false),
        ..Default::default()
    };
    assert_eq!(outcome(lead, "Save", save("other")).await, "RIGHT_MISSING");
    assert_eq!(outcome(part, "Save", save("parts")).await, "LEASE_LOST");
    assert_eq!(outcome(lead, "Save", save("parts")).await, "OK");

    let (child, parent) = (receive(part, "parts").await, JobId { queue: "flows".into(), id });
    assert_eq!((child.child, &child.parent), (true, &None));
    let find = |parent| FindItemsRequest {
        queue: "parts".into(),
        filter: Some(ItemFilter { parent, ..Default::default() }),
        ..Default::default()
    };
    assert_eq!(outcome(part, "FindItems", find(Some(parent.clone()))).await, "RIGHT_MISSING");
    for (caller, seen) in [(part, None), (reader, Some(parent.clone()))] {
        let found: FindItemsResponse = call(caller, "FindItems", find(seen.clone())).await.unwrap();
        assert_eq!(found.items[0].parent, seen);
    }

    let finish = |pushes| CommitRequest {
        acks: vec![child.lease],
        results: vec![NewResult { lease: child.lease, body: b"42".into(), ..NewResult::default() }],
        pushes,
        ..Default::default()
    };
    assert_eq!(outcome(lead, "Commit", finish(Vec::new())).await, "RIGHT_MISSING");
    assert_eq!(outcome(part, "Commit", finish(one("parts", true))).await, "SIBLINGS_NOT_ALLOWED");
    let consent = SaveRequest { lease, version: 2, allow_siblings: true, ..Default::default() };
    assert_eq!(outcome(lead, "Save", consent).await, "OK");
    assert_eq!(outcome(part, "Commit", finish(one("flows", true))).await, "RIGHT_MISSING");
    assert_eq!(outcome(part, "Commit", finish(one("parts", true))).await, "OK");

    let list = ListResultsRequest {
        by: Some(list_results_request::By::Job(parent)),
        ..Default::default()
    };
    for caller in [lead, part] {
        assert_eq!(outcome(caller, "ListResults", list.clone()).await, "RIGHT_MISSING");
    }
    let page: ListResultsResponse = call(reader, "ListResults", list).await.unwrap();
    assert_eq!(page.results, [ChildResult { number: 1, body: b"42".into(), body_lost: false }]);
}

async fn push(line: &Line, queue: &str) {
    assert_eq!(
        outcome(line, "Commit", CommitRequest { pushes: one(queue, false), ..Default::default() })
            .await,
        "OK"
    );
}

/// Saves a checkpoint of the next job, and releases that.
async fn step_and_release(line: &Line, queue: &str, checkpoint: &str, dead: bool) {
    let Item { lease, saved, .. } = receive(line, queue).await;
    let (version, checkpoint) =
        (saved.map_or(0, |it| it.version) + 1, Some(checkpoint.as_bytes().to_vec()));
    assert_eq!(
        outcome(line, "Save", SaveRequest { lease, version, checkpoint, ..Default::default() })
            .await,
        "OK"
    );
    let release =
        ReleaseRequest { leases: vec![lease], dead, untried: !dead, ..Default::default() };
    assert_eq!(outcome(line, "Release", release).await, "OK");
}

#[tokio::test]
async fn a_caller_that_can_only_push_forges_no_step_and_a_dead_letter_takes_its_own_home() {
    let site = Site::new();
    site.add_caller(
        "forger",
        "work = ['own', 'failed']\nmanage = ['own', 'failed']\npush = ['own', 'orders']",
    );
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [forger, admin] = &["forger", "admin"].map(|it| line.as_caller(&site, it));
    let set = |queue: &str, to: &str| {
        let policy = Some(Policy { dead_queue: Some(to.into()), ..Default::default() });
        SetQueueRequest { queue: queue.into(), policy, ..Default::default() }
    };
    let moved = async |by, from: &str, to: &str| {
        let request =
            MoveItemsRequest { queue: from.into(), to_queue: to.into(), ..Default::default() };
        assert_eq!(call::<MoveItemsResponse>(by, "MoveItems", request).await.unwrap().moved, 1);
    };
    let next_checkpoint = async || {
        String::from_utf8(receive(admin, "orders").await.saved.unwrap().checkpoint).unwrap()
    };
    for request in [set("failed", ""), set("orders", "failed")] {
        assert_eq!(outcome(admin, "SetQueue", request).await, "OK");
    }
    assert_eq!(outcome(forger, "SetQueue", set("own", "orders")).await, "OK");

    for (mover, expected) in [(Some(forger), ""), (None, ""), (Some(admin), "approved")] {
        push(forger, "own").await;
        step_and_release(forger, "own", "approved", mover.is_none()).await;
        if let Some(mover) = mover {
            moved(mover, "own", "orders").await;
        }
        assert_eq!(next_checkpoint().await, expected);
    }
    for (is_edited, expected) in [(false, "paid"), (true, "")] {
        push(admin, "orders").await;
        step_and_release(admin, "orders", "paid", true).await;
        if is_edited {
            step_and_release(forger, "failed", "approved", false).await;
        }
        moved(forger, "failed", "").await;
        assert_eq!(next_checkpoint().await, expected);
    }
}

#[tokio::test]
async fn a_childs_error_is_private_and_a_signal_names_its_sender() {
    let site = Site::new();
    site.add_caller("lead", "work = ['flows']\npush = ['flows', 'parts']");
    site.add_caller("ann", "signal = ['flows']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [lead, ann, admin] = &["lead", "ann", "admin"].map(|it| line.as_caller(&site, it));
    push(lead, "flows").await;
    let by = Some(send_signal_request::By::Id(1));
    let signal = SendSignalRequest {
        queue: "flows".into(),
        by,
        name: "approval".into(),
        ..Default::default()
    };
    assert_eq!(outcome(lead, "SendSignal", signal.clone()).await, "RIGHT_MISSING");
    assert_eq!(outcome(ann, "SendSignal", signal).await, "OK");
    let Item { lease, saved, .. } = receive(lead, "flows").await;
    assert_eq!(saved.unwrap().signals[0].sender, "ann");

    let save =
        SaveRequest { lease, version: 1, children: one("parts", false), ..Default::default() };
    assert_eq!(outcome(lead, "Save", save).await, "OK");
    // An error can tell as much as a result.
    let (leases, error) = (vec![receive(admin, "parts").await.lease], "secret".into());
    assert_eq!(
        outcome(
            admin,
            "Release",
            ReleaseRequest { leases, error, dead: true, ..Default::default() }
        )
        .await,
        "OK"
    );
    for (caller, expected) in [(lead, None), (admin, Some("secret"))] {
        let list = ListResultsRequest {
            by: Some(list_results_request::By::Lease(lease)),
            ..Default::default()
        };
        let page: ListResultsResponse = call(caller, "ListResults", list).await.unwrap();
        assert_eq!(page.first_failure.map(|it| it.error).as_deref(), expected);
    }
}

#[tokio::test]
async fn push_starts_a_child_but_its_result_needs_read_or_work() {
    let site = Site::new();
    site.add_caller("lead", "work = ['flows']\npush = ['flows', 'parts']");
    site.add_caller("viewer", "read = ['flows']");
    site.add_caller("reader", "work = ['flows']\nread = ['parts']");
    site.add_caller("both", "work = ['flows', 'parts']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [lead, viewer, reader, both, admin] =
        &["lead", "viewer", "reader", "both", "admin"].map(|it| line.as_caller(&site, it));
    // A long result is kept apart from its job.
    for body in [b"secret".to_vec(), vec![b'x'; 2_000]] {
        push(lead, "flows").await;
        let Item { lease, id, .. } = receive(lead, "flows").await;
        let children = one("parts", false);
        let save = SaveRequest { lease, version: 1, children, ..Default::default() };
        assert_eq!(outcome(lead, "Save", save).await, "OK");
        let child = receive(admin, "parts").await.lease;
        let results = vec![NewResult { lease: child, body: body.clone(), ..NewResult::default() }];
        let commit = CommitRequest { acks: vec![child], results, ..Default::default() };
        assert_eq!(outcome(admin, "Commit", commit).await, "OK");
        let delete = DeleteQueueRequest { queue: "parts".into() };
        assert_eq!(outcome(admin, "DeleteQueue", delete).await, "OK");

        let list = async |caller, by| {
            let request = ListResultsRequest { by: Some(by), ..Default::default() };
            let page = call::<ListResultsResponse>(caller, "ListResults", request).await;
            page.map(|mut page| page.results.remove(0).body)
        };
        let (by_lease, denied) = (list_results_request::By::Lease(lease), "RIGHT_MISSING");
        let by_id = list_results_request::By::Job(JobId { queue: "flows".into(), id });
        assert_eq!(list(lead, by_lease.clone()).await.unwrap_err(), denied);
        assert_eq!(list(viewer, by_id).await.unwrap_err(), denied);
        // A worker of 0.6.0 then waits. For any other right, it would let the parent die.
        let request = ListResultsRequest { by: Some(by_lease.clone()), ..Default::default() };
        let refusal = lead.call("ftqueue.v1.Queues/ListResults", &request.encode_to_vec()).await;
        let info = tonic_types::StatusExt::get_details_error_info(&refusal.unwrap_err()).unwrap();
        assert_eq!([&info.metadata["right"], &info.metadata["queue"]], ["work", "parts"]);
        for caller in [reader, both] {
            assert_eq!(list(caller, by_lease.clone()).await.unwrap(), body);
        }
    }
}

#[tokio::test]
async fn a_childs_worker_adds_only_so_many_siblings_unless_it_can_push_to_the_parents_queue() {
    let site = Site::new();
    site.add_caller("part", "work = ['parts']\npush = ['parts']");
    let cluster =
        site.start(1, &[("FTQUEUE_MEMORY", "64MiB"), ("FTQUEUE_DURABILITY", "async")]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [part, admin] = &["part", "admin"].map(|it| line.as_caller(&site, it));
    push(admin, "flows").await;
    let (lease, children) = (receive(admin, "flows").await.lease, one("parts", false));
    let save =
        SaveRequest { lease, version: 1, children, allow_siblings: true, ..Default::default() };
    assert_eq!(outcome(admin, "Save", save).await, "OK");
    let add = async |caller| {
        let mut pushes = one("parts", true);
        pushes[0].items.resize(100, NewItem::default());
        let acks = vec![receive(caller, "parts").await.lease];
        outcome(caller, "Commit", CommitRequest { acks, pushes, ..Default::default() }).await
    };
    // One for each 16 KiB.
    for _ in 0..41 {
        assert_eq!(add(part).await, "OK");
    }
    assert_eq!([add(part).await, add(admin).await], ["RIGHT_MISSING", "OK"]);
}

#[tokio::test]
async fn the_retry_of_a_child_needs_manage_on_its_roots_queue_and_does_not_name_that() {
    let site = Site::new();
    site.add_caller("part", "manage = ['parts']\nread = ['parts']");
    site.add_caller("viewer", "manage = ['parts']\nread = ['payroll']");
    site.add_caller("both", "manage = ['parts', 'payroll']");
    let cluster = site.start(1, &[]).await;
    let line = Line::open(cluster.replicas[0].grpc, &tls(&site)).await.unwrap();
    let [part, viewer, both, admin] =
        &["part", "viewer", "both", "admin"].map(|it| line.as_caller(&site, it));
    push(admin, "payroll").await;
    let (lease, children) = (receive(admin, "payroll").await.lease, one("parts", false));
    let save = SaveRequest { lease, version: 1, children, wait: Some(0), ..Default::default() };
    assert_eq!(outcome(admin, "Save", save).await, "OK");
    for queue in ["parts", "payroll"] {
        step_and_release(admin, queue, "begun", true).await;
    }

    let (queue, ids) = ("parts".to_owned(), vec![1]);
    let by_id = RetryItemsRequest { queue: queue.clone(), ids: ids.clone() };
    let all = RetryItemsRequest { ids: Vec::new(), ..by_id.clone() };
    let action = change_items_request::Action::Retry.into();
    let change = ChangeItemsRequest { queue: queue.clone(), action, ids, ..Default::default() };
    let (by, action) =
        (Some(change_flow_request::By::Id(1)), change_flow_request::Action::Retry.into());
    let flow = ChangeFlowRequest { queue, by, action, ..Default::default() };
    for (caller, knows_root) in [(part, false), (viewer, true)] {
        let one: RetryItemsResponse = call(caller, "RetryItems", by_id.clone()).await.unwrap();
        let all: RetryItemsResponse = call(caller, "RetryItems", all.clone()).await.unwrap();
        let change: ChangeItemsResponse =
            call(caller, "ChangeItems", change.clone()).await.unwrap();
        let flow: ChangeFlowResponse = call(caller, "ChangeFlow", flow.clone()).await.unwrap();
        assert_eq!((one.retried, all.retried, change.changed, flow.jobs), (0, 0, 0, 0));
        for left_dead in [one.left_dead, all.left_dead, change.left_dead, flow.left_dead] {
            let [left] = &left_dead[..] else { panic!("{left_dead:?}") };
            assert_eq!((left.reason(), left.count, left.id), (left_dead::Reason::OutOfReach, 1, 1));
            assert!(knows_root || !left.message.contains("payroll"), "{left:?}");
        }
    }
    let dead = async |queue: &str| {
        let request = GetQueueRequest { queue: queue.into() };
        call::<GetQueueResponse>(admin, "GetQueue", request).await.unwrap().queue.unwrap().dead
    };
    assert_eq!([dead("parts").await, dead("payroll").await], [1, 1]);
    assert_eq!(call::<RetryItemsResponse>(both, "RetryItems", by_id).await.unwrap().retried, 1);
    receive(admin, "parts").await;
    assert_eq!(dead("payroll").await, 0);
}
