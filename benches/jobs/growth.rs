//! What many items, queues, leases and waiting workers cost.

use std::rc::Rc;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::{ListQueuesRequest, NewItem, ReceiveRequest, RenewRequest};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::compare::Cycle;
use crate::options::Options;
use crate::rig::{self, BATCH, Rig, name_of, plain_item};
use crate::support::backlog::calls::seconds;
use crate::support::figures::Figures;
use crate::support::probe::Probe;

const CLIENTS: usize = Cycle::SINGLE.clients;

/// So many short items.
fn filler(count: usize) -> Vec<NewItem> {
    vec![NewItem { body: vec![b'x'; 32].into(), ..NewItem::default() }; count]
}

/// One queue grows to ten million items, of which a tenth are leased.
pub(crate) async fn items() {
    let rig = Rig::start(None).await;
    let mut filled = 0;
    for items in [10_000, 100_000, 1_000_000, 10_000_000] {
        rig.share(CLIENTS, filled / BATCH..items / BATCH, async |caller, step| {
            caller.push(filler(BATCH)).await;
            if step % 10 == 0 {
                caller.lease_batch().await;
            }
        })
        .await;
        filled = items;
        report(&rig, &format!("items: {items}"), 1).await;
    }
}

/// How long twelve workers take for a backlog, in batches.
pub(crate) async fn drain(options: &Options) {
    let with_options: fn(usize) -> NewItem = |number| NewItem {
        key: format!("{number:036}"),
        group: format!("group-{}", number % 10_000),
        priority: [0, 1, 2][number / 10_000 % 3],
        ..plain_item()
    };
    let (rig, batches) = (Rig::start(None).await, options.items as usize / BATCH);
    for (what, item) in [("with options", with_options), ("without options", |_| plain_item())] {
        let mut times = Vec::new();
        for _ in 0..options.rounds {
            rig.share(12, 0..batches, async move |caller, step| {
                caller.push((step * BATCH..).take(BATCH).map(item).collect()).await;
            })
            .await;
            let begun = Instant::now();
            rig.share(12, 0..batches, async |caller, _| {
                let jobs = caller.receive(BATCH, Vec::new()).await;
                assert_eq!(jobs.len(), BATCH);
                caller.ack(rig::leases(&jobs)).await;
            })
            .await;
            times.push(begun.elapsed().as_secs_f64());
        }
        println!("drain: {} jobs {what} took {} s", batches * BATCH, Figures(times));
    }
}

/// The number of queues grows to 100,000, with one item each. Then a client lists them again and again.
pub(crate) async fn queues() {
    let rig = Rig::start(None).await;
    let mut made = 0;
    for queues in [1, 1_000, 100_000] {
        rig.share(CLIENTS, made..queues, async |caller, queue| {
            caller.queue = queue;
            caller.push(filler(1)).await;
        })
        .await;
        made = queues;
        report(&rig, &format!("queues: {queues}"), queues).await;
    }
    let calm = others_during(&rig, sleep(Duration::from_secs(3))).await;
    println!("queues: other calls while nobody lists: {calm}");
    let (mut service, mut lists) = (rig.service().await, 0);
    let listing = others_during(&rig, async {
        let (begun, mut page_token) = (Instant::now(), String::new());
        while begun.elapsed() < Duration::from_secs(3) {
            let list = ListQueuesRequest { prefix: String::new(), page_size: 1_000, page_token };
            page_token = service.list_queues(list).await.unwrap().into_inner().next_page_token;
            lists += usize::from(page_token.is_empty());
        }
    })
    .await;
    println!("queues: other calls while all are listed {lists} times: {listing}");
}

/// 100,000 leases end at the same time.
pub(crate) async fn leases() {
    let rig = Rig::start(None).await;
    let leases = rig.share(CLIENTS, 0..1_000, async |caller, _| {
        caller.push(filler(BATCH)).await;
        caller.lease_batch().await
    });
    let (leases, service) = (Rc::new(leases.await), rig.service().await);
    rig.share(CLIENTS, 0..leases.len(), async move |_, step| {
        let renew = RenewRequest {
            leases: leases[step].clone(),
            lease_duration: seconds(2),
            ..Default::default()
        };
        service.clone().renew(renew).await.unwrap();
    })
    .await;
    let (mut service, mut all_leased) = (rig.service().await, Instant::now());
    let ending = others_during(&rig, async {
        loop {
            let list = ListQueuesRequest { prefix: name_of(0), ..ListQueuesRequest::default() };
            match service.list_queues(list).await.unwrap().into_inner().queues[0].leased {
                0 => break,
                100_000 => all_leased = Instant::now(),
                _ => {}
            }
            sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    println!("leases: 100000 ended within {:.0?}; other calls: {ending}", all_leased.elapsed());
}

/// 10,000 workers wait at one replica.
pub(crate) async fn parked() {
    let rig = Rig::start(None).await;
    rig.caller().push(filler(1)).await;
    let (replica, mut waiting) = (&rig.cluster.replicas[0], JoinSet::new());
    for workers in [0, 10_000] {
        for _ in 0..workers / 500 {
            for mut service in vec![rig.service().await; 500] {
                let (queues, wait) = (vec![name_of(1)], seconds(50));
                let receive = ReceiveRequest { queues, wait, ..ReceiveRequest::default() };
                waiting.spawn(async move { service.receive(receive).await });
            }
        }
        // Heartbeats slow down once all is quiet.
        sleep(Duration::from_secs(4)).await;
        let (before, time) = (replica.processor_time(), Duration::from_secs(8));
        sleep(time).await;
        let share = 100.0 * (replica.processor_time() - before).div_duration_f64(time);
        assert!(waiting.try_join_next().is_none(), "all still wait");
        let memory = replica.memory("VmRSS") / 1_000_000;
        println!("parked: {workers}: {share:.2} % of a core, {memory} MB");
    }
}

/// Prints how fast jobs are done on so many queues, and the memory of a replica.
async fn report(rig: &Rig, what: &str, queues: usize) {
    let load = Cycle { queues, ..Cycle::SINGLE };
    load.run(rig, Duration::from_secs(1)).await;
    let (rate, times) = load.run(rig, Duration::from_secs(5)).await;
    let memory = rig.memory().await;
    println!("{what}: {memory:.0} MB; {rate:.0} items a second; a round: {}", times.spread());
}

/// How long the calls of one client at each replica take while something goes on.
async fn others_during(rig: &Rig, something: impl Future<Output = ()>) -> String {
    let others = Probe::at(&rig.cluster, 1).await;
    let from = Instant::now();
    something.await;
    others.took(&rig.cluster.all(), from).spread()
}
