//! What is compared with what.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use ftqueue::testing::proto::{NewItem, Policy, SetQueueRequest};
use tokio::task::JoinSet;

use crate::compare::{Cycle, compare};
use crate::options::Options;
use crate::rig::{BATCH, Caller, Rig, leases, name_of, plain_item};
use crate::support::backlog::calls::seconds;
use crate::support::figures::Figures;
use crate::support::tool::{endpoints, run};

/// Jobs without options, at this tree's server and at another.
pub(crate) async fn plain(options: &Options, other: &Path) {
    let start = async || [Rig::start(None).await, Rig::start(Some(other)).await];
    let rigs = start().await;
    let batches = Cycle { clients: 12, batch: BATCH, ..Cycle::SINGLE };
    for (what, load) in [("single plain jobs", Cycle::SINGLE), ("plain jobs in batches", batches)] {
        let sides = rigs.each_ref().map(|rig| (rig, load));
        compare(options, &format!("{what}, against --other"), "0.95 or more", sides).await;
    }
    // A faster server would hold more of the log.
    drop(rigs);
    let ([own, other], items) = (start().await, items(options));
    let print = async |what: &str| {
        let (own, other) = tokio::join!(own.memory(), other.memory());
        let ratio = own / other;
        println!(
            "memory with {what}, against --other: ratio {ratio:.2}, target 1.05 or less; {own:.0} against {other:.0} MB"
        );
    };
    for rig in [&own, &other] {
        rig.fill(items, |_| plain_item()).await;
    }
    print(&format!("{items} plain items")).await;
    for rig in [&own, &other] {
        rig.take(items / 10, false).await;
    }
    print("a tenth of them leased").await;
}

/// Replicas that compare their states against ones that do not, and one comparison of a large state.
pub(crate) async fn hashes(options: &Options) {
    let rigs = [Rig::start(None).await, Rig::start_with(None, &["--no-compare"]).await];
    let check = || {
        let begun = Instant::now();
        let checked = run(&["check-replicas", "--endpoints", &endpoints(&rigs[0].cluster)]);
        assert_eq!(checked.exit, 0, "{checked:?}");
        begun.elapsed()
    };
    let batches = Cycle { clients: 12, batch: BATCH, ..Cycle::SINGLE };
    for (what, load) in [("single jobs", Cycle::SINGLE), ("jobs in batches", batches)] {
        let sides = rigs.each_ref().map(|rig| (rig, load));
        compare(options, &format!("{what}, against --no-compare"), "0.98 or more", sides).await;
    }
    rigs[0].fill(items(options), delayed_item).await;
    println!("check-replicas with {} delayed items: {:.2?}", items(options), check());
}

/// Jobs of 40 tasks, against jobs with another header of the same size.
pub(crate) async fn tasks(options: &Options) {
    fn job<const IS_TASK: bool, const BODY: usize>(caller: &Caller) -> NewItem {
        let name = format!("shop.tasks.send_mail_{:02}", caller.pushes % 40);
        let headers = [(if IS_TASK { "task" } else { "kind" }.to_owned(), name)].into();
        NewItem { headers, body: vec![b'x'; BODY].into(), ..NewItem::default() }
    }
    let rig = Rig::start(None).await;
    let batches = Cycle { clients: 12, batch: BATCH, ..Cycle::SINGLE };
    let short: [fn(&Caller) -> NewItem; 2] = [job::<true, 100>, job::<false, 100>];
    let long: [fn(&Caller) -> NewItem; 2] = [job::<true, 600>, job::<false, 600>];
    for (what, load, items) in [
        ("single jobs", Cycle::SINGLE, short),
        ("jobs in batches", batches, short),
        ("long jobs in batches", batches, long),
    ] {
        let sides = items.map(|item| (&rig, Cycle { item, ..load }));
        compare(options, &format!("{what} with tasks, against without"), "above 0.97", sides).await;
    }
}

/// Two calls for a job against three.
pub(crate) async fn riding(options: &Options) {
    let rig = Rig::start(None).await;
    let sides = [(&rig, Cycle { rides: true, ..Cycle::SINGLE }), (&rig, Cycle::SINGLE)];
    compare(options, "single jobs with riding acks, against without", "1.25 or more", sides).await;
}

/// The SQS port against gRPC, at the same replicas.
pub(crate) async fn sqs(options: &Options) {
    let rig = Rig::start(None).await;
    let sides = [(&rig, Cycle { sqs: Some("standard"), ..Cycle::SINGLE }), (&rig, Cycle::SINGLE)];
    compare(options, "single jobs through SQS, against gRPC", "0.5 or more", sides).await;
    let batches = Cycle { batch: 10, ..Cycle::SINGLE };
    let sides = [(&rig, Cycle { sqs: Some("ordered.fifo"), ..batches }), (&rig, batches)];
    let what = "one FIFO queue in batches of 10, against plain batches through gRPC";
    compare(options, what, "3,000 jobs a second", sides).await;
}

/// Plain jobs in a queue of delayed items, and how late further ones are handed out.
pub(crate) async fn delayed(options: &Options) {
    let rigs = pair().await;
    rigs[0].fill(items(options), delayed_item).await;
    beside(options, "delayed items", &rigs, Cycle::SINGLE).await;
    lateness(&rigs[0]).await;
}

/// Due between an hour and a day from now, in no order.
fn delayed_item(number: usize) -> NewItem {
    NewItem { delay: seconds(3_600 + (number * 7_919 % 82_800) as i64), ..plain_item() }
}

/// Jobs with groups, in a queue of groups that each have a leased item and one that waits behind it.
pub(crate) async fn groups(options: &Options) {
    let (rigs, groups) = (pair().await, items(options));
    let item = |number| NewItem { group: format!("group-{number}"), ..plain_item() };
    rigs[0].fill(groups, item).await;
    rigs[0].take(groups, false).await;
    rigs[0].fill(groups, item).await;
    let item = |caller: &Caller| NewItem { group: caller.name.clone(), ..plain_item() };
    beside(options, "blocked groups", &rigs, Cycle { item, ..Cycle::SINGLE }).await;
}

/// Jobs with new keys, in a queue that keeps those of jobs that are done.
pub(crate) async fn keys(options: &Options) {
    let (rigs, keys) = (pair().await, items(options));
    for rig in &rigs {
        let policy = Some(Policy { keep_keys: seconds(86_400), ..Policy::default() });
        let set = SetQueueRequest { queue: name_of(0), policy, ..Default::default() };
        rig.service().await.set_queue(set).await.unwrap();
    }
    rigs[0].fill(keys, |number| NewItem { key: format!("key-{number}"), ..plain_item() }).await;
    rigs[0].take(keys, true).await;
    let load = Cycle {
        item: |caller| NewItem {
            key: format!("key-{}-{}", caller.pushes, caller.name),
            ..plain_item()
        },
        ..Cycle::SINGLE
    };
    beside(options, "kept keys", &rigs, load).await;
}

/// One to fill, and one that stays empty.
async fn pair() -> [Rig; 2] {
    [Rig::start(None).await, Rig::start(None).await]
}

fn items(options: &Options) -> usize {
    (options.items as usize).next_multiple_of(BATCH)
}

async fn beside(options: &Options, what: &str, rigs: &[Rig; 2], load: Cycle) {
    let memory = rigs[0].memory().await;
    let what = format!("jobs beside {} {what} ({memory:.0} MB), against none", items(options));
    compare(options, &what, "above 0.80", rigs.each_ref().map(|rig| (rig, load))).await;
}

/// Items are due 17 ms apart, and workers wait for them at all replicas.
async fn lateness(rig: &Rig) {
    const WORKERS: u32 = 12;
    const EACH: u32 = 25;
    let first = SystemTime::now() + Duration::from_secs(1);
    let due = |number: u32| Some((first + number * Duration::from_millis(17)).into());
    let items: Vec<_> = (0..WORKERS * EACH)
        .map(|number| NewItem { due_time: due(number), ..plain_item() })
        .collect();
    for batch in items.chunks(BATCH) {
        rig.caller().push(batch.to_vec()).await;
    }
    let mut workers = JoinSet::new();
    for _ in 0..WORKERS {
        let mut caller = rig.caller();
        workers.spawn(async move {
            let mut late = Vec::new();
            for _ in 0..EACH {
                let items = caller.receive(1, Vec::new()).await;
                let due = SystemTime::try_from(items[0].due_time.unwrap()).unwrap();
                late.push(due.elapsed().expect("an item came early").as_secs_f64() * 1e3);
                caller.ack(leases(&items)).await;
            }
            late
        });
    }
    let late = Figures(workers.join_all().await.concat()).spread();
    println!("lateness of delayed items beside these: {late}, target 200 ms or less");
}
