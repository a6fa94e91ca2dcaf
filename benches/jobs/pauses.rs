//! How long snapshots, a backup and a comparison hold up a cluster with many queues; and the cancel of a large flow.

use std::path::Path;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::change_flow_request::{Action, By};
use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{
    Batch, ChangeFlowRequest, CommitRequest, GetQueueRequest, NewItem, RenewRequest, SaveRequest,
    StatusRequest,
};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::options::Options;
use crate::rig::{BATCH, Rig, leases, name_of, plain_item};
use crate::support::backlog::calls::Calls;
use crate::support::capacity::snapshots::newest;
use crate::support::figures::{Figures, ms};
use crate::support::probe::Probe;
use crate::support::tool::{endpoints, run};

/// The most queues of a commit.
const AT_ONCE: usize = 8;
const LIMIT: Duration = Duration::from_secs(300);

/// Makes `--items` queues with one job each.
pub(crate) async fn pauses(options: &Options) {
    let rig = Rig::start(None).await;
    // A million is the limit, and the measurement needs queues too.
    let commits = options.items as usize / AT_ONCE - 1;
    let calls = Calls::at(&rig.cluster.replicas[..1]);
    rig.share(256, 0..commits, async move |_, step| {
        let batch =
            |queue| Batch { queue: name_of(queue), items: vec![plain_item()], ..Batch::default() };
        let pushes = (1 + step * AT_ONCE..).take(AT_ONCE).map(batch).collect();
        let commit = &CommitRequest { pushes, ..CommitRequest::default() };
        calls.make(|mut it| async move { it.commit(commit.clone()).await }).await.unwrap();
    })
    .await;
    println!("pauses: {} queues", commits * AT_ONCE);
    measure(&rig, "at rest", sleep(Duration::from_secs(3))).await;
    measure(&rig, "a backup", back_up(&rig)).await;
    measure(&rig, "a comparison", compare(&rig)).await;
    measure(&rig, "snapshots", cause_snapshots(&rig)).await;
}

/// One parent has `--items` children. It is cancelled, and then retried.
pub(crate) async fn cascade(options: &Options) {
    let rig = Rig::start(None).await;
    let (mut caller, calls) = (rig.caller(), Calls::at(&rig.cluster.replicas[..1]));
    caller.push(vec![plain_item()]).await;
    let parent = caller.receive(1, Vec::new()).await.remove(0);
    let (saves, mut service) = (u64::from(options.items) / BATCH as u64, rig.service().await);
    for version in 1..=saves {
        let items = vec![plain_item(); BATCH];
        let children = vec![Batch { queue: "parts".into(), items, ..Batch::default() }];
        let (lease, wait) = (parent.lease, (version == saves).then_some(0));
        let save = &SaveRequest { lease, version, children, wait, ..SaveRequest::default() };
        calls.make(|mut it| async move { it.save(save.clone()).await }).await.unwrap();
        if version % 1_000 == 0 {
            service
                .renew(RenewRequest { leases: vec![lease], ..RenewRequest::default() })
                .await
                .unwrap();
        }
    }
    let children = saves * BATCH as u64;
    println!("pauses: a flow of {children} children");
    for (what, action, dead) in
        [("a cancel", Action::Cancel, children), ("a retry", Action::Retry, 0)]
    {
        let change = async {
            let (queue, by, action) =
                (parent.queue.clone(), Some(By::Id(parent.id)), action.into());
            let request = ChangeFlowRequest { queue, by, action, ..ChangeFlowRequest::default() };
            assert_eq!(service.change_flow(request).await.unwrap().into_inner().jobs, 1);
            let parts = GetQueueRequest { queue: "parts".into() };
            while service.get_queue(parts.clone()).await.unwrap().into_inner().queue.unwrap().dead
                != dead
            {
                sleep(Duration::from_millis(100)).await;
            }
        };
        measure(&rig, what, change).await;
    }
}

async fn compare(rig: &Rig) {
    let all = endpoints(&rig.cluster);
    let ran = spawn_blocking(move || run(&["check-replicas", "--endpoints", &all])).await.unwrap();
    assert_eq!(ran.exit, 0, "{ran:?}");
}

async fn back_up(rig: &Rig) {
    let replica = &rig.cluster.replicas[0];
    let (file, endpoint) = (replica.data.with_file_name("backup"), replica.grpc.to_string());
    let command = move || run(&["backup", file.to_str().unwrap(), "--endpoints", &endpoint]);
    let ran = spawn_blocking(command).await.unwrap();
    assert_eq!(ran.exit, 0, "{ran:?}");
}

/// Passes long jobs until each replica has begun and finished a snapshot.
async fn cause_snapshots(rig: &Rig) {
    let folders: Vec<&Path> = rig.cluster.replicas.iter().map(|it| &*it.data).collect();
    let segments = Vec::from_iter(folders.iter().map(|folder| newest(folder, "log-")));
    let long = NewItem { body: vec![b'x'; 200_000].into(), ..NewItem::default() };
    let mut caller = rig.caller();
    for (folder, segment) in folders.into_iter().zip(segments) {
        while newest(folder, "snapshot-") <= segment {
            caller.push(vec![long.clone()]).await;
            let items = caller.receive(1, Vec::new()).await;
            caller.ack(leases(&items)).await;
        }
    }
}

/// `Status` waits for the replication thread, but for no disk or other replica. So it shows how long that thread is held.
async fn measure(rig: &Rig, what: &str, work: impl Future<Output = ()>) {
    let mut admin = FtQueueAdminClient::new(rig.cluster.replicas[0].channel().await);
    let (others, mut holds) = (Probe::at(&rig.cluster, 1).await, Figures::default());
    let from = Instant::now();
    let ask = async {
        loop {
            let asked = Instant::now();
            admin.status(StatusRequest::default()).await.unwrap();
            holds.add(ms(asked.elapsed()));
            sleep(Duration::from_millis(1)).await;
        }
    };
    let work = async {
        timeout(LIMIT, work).await.expect(what);
        // The image is dropped afterwards.
        sleep(Duration::from_secs(1)).await;
    };
    tokio::select! {
        () = work => {}
        _ = ask => {}
    }
    let calls = others.took(&rig.cluster.all(), from).spread();
    println!(
        "pauses: {what}, {:.0?}: the thread: {}; calls: {calls}",
        from.elapsed(),
        holds.spread()
    );
}
