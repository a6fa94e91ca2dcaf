//! A secured replica with little memory, its callers, and the checks that all tests share.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{
    AckRequest, NewItem, RenewRequest, Schedule, SetScheduleRequest, StatusRequest,
    SubscribeRequest, Subscription,
};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus::Serving;
use tonic_health::pb::health_client::HealthClient;

use crate::cluster::{Cluster, LIMIT, free_ports};
use crate::random::Random;
use crate::secure::line::{reason, tls};
use crate::secure::site::Site;
use crate::support::connection::{Connection, Dialer, allow_many_connections};
use crate::tool::{Ran, until};

pub(super) const MEMORY: (&str, &str) = ("FTQUEUE_MEMORY", "64MiB");
/// How many receives can wait with that memory.
pub(super) const WAITS: usize = 126;
/// Longer than a test takes.
pub(super) const LONG_POLL: Duration = Duration::from_secs(50);
/// A second address on loopback.
pub(super) const ELSEWHERE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// The length of an ordinary job's body.
pub(super) const SHORT: usize = 100;

pub(super) fn seeds() -> Range<u64> {
    let Ok(given) = std::env::var("FTQ_SHARES_SEEDS") else { return 1..2 };
    let (first, end) = given.split_once("..").expect("FTQ_SHARES_SEEDS is FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

pub(super) struct Stage {
    pub(super) cluster: Cluster,
    pub(super) site: Site,
    /// The address of the metrics port.
    pub(super) metrics: &'static str,
    /// The hog's own address. It can be that of the others too, as behind a proxy.
    pub(super) hog_address: Ipv4Addr,
    pub(super) random: Random,
    settings: Vec<(&'static str, &'static str)>,
}

impl Stage {
    pub(super) async fn start(seed: u64) -> Self {
        Self::start_with(seed, &[]).await
    }

    pub(super) async fn start_with(seed: u64, more: &[(&'static str, &'static str)]) -> Self {
        println!("FTQ_SHARES_SEEDS={seed}..{}", seed + 1);
        allow_many_connections();
        let site = Site::new();
        for team in ["hog", "shop"] {
            let rights = ["push", "work", "read", "manage", "subscribe", "publish"];
            site.add_caller(
                team,
                &rights.map(|right| format!("{right} = ['{team}.*']\n")).concat(),
            );
        }
        site.add_caller("prometheus", "read = ['*']");
        let metrics: &'static str = format!("127.0.0.1:{}", free_ports(1)[0]).leak();
        let own = [MEMORY, ("FTQUEUE_DURABILITY", "async"), ("FTQUEUE_METRICS", metrics)];
        let settings = site.settings(&[&own[..], more].concat());
        let cluster = Cluster::start_with(1, &settings).await;
        let limit = || site.status(&cluster, "/usage/items_memory_limit_bytes")[0].as_u64();
        until("the limits follow from the memory", || limit().unwrap() < (64 << 20)).await;
        let mut random = Random::new(seed);
        let hog_address = random.pick(&[ELSEWHERE, Ipv4Addr::LOCALHOST]);
        Self { cluster, site, metrics, hog_address, random, settings }
    }

    pub(super) async fn restart(&mut self) {
        self.cluster.stop_all().await;
        self.cluster.start_all_with(&self.settings);
        assert!(self.cluster.all_serve().await, "a port was taken");
    }

    /// A seeded number, both ends included.
    pub(super) fn between(&mut self, low: usize, high: usize) -> usize {
        low + self.random.index(high - low + 1)
    }

    pub(super) fn dialer(&self, caller: &str) -> Dialer {
        Dialer {
            source: (caller == "hog").then_some(self.hog_address),
            tls: tls(&self.site),
            token: Some(self.site.token(caller)),
            ..Dialer::to(self.cluster.replicas[0].grpc)
        }
    }

    pub(super) async fn connect(&self, caller: &str) -> Connection {
        self.dialer(caller).open().await.unwrap_or_else(|why| panic!("{caller}: {why}"))
    }

    /// Several connections of the hog.
    pub(super) async fn hogs(&mut self) -> Vec<Connection> {
        let mut all = Vec::new();
        for _ in 0..self.between(2, 6) {
            all.push(self.connect("hog").await);
        }
        all
    }

    /// The shop passes a job with a body of this length. Then a probe and an admin ask how the replica is.
    pub(super) async fn others_go_on(&self, length: usize) {
        works(&self.dialer("shop"), length).await;
        assert_eq!(self.cluster.replicas[0].health("").await, Some(Serving), "the probe");
        let mut admin = FtQueueAdminClient::new(self.connect("admin").await);
        admin.status(StatusRequest {}).await.expect("the admin's status");
    }

    /// The shop's worker declares a new schedule and a new subscription.
    pub(super) async fn shop_declares(&self) {
        let mut shop = self.connect("shop").await.queues();
        shop.set_schedule(schedule("shop.cron", 0)).await.expect("the shop's schedule");
        shop.subscribe(subscription("shop.news", 0)).await.expect("the shop's subscription");
    }

    pub(super) fn admin_finds(&self, resource: &str, culprit: &str) {
        blames(&self.site.run(&self.cluster, "admin", &["usage", "--json"]), resource, culprit);
    }
}

/// On a new connection, the shop sends, receives, renews, acks, waits at an empty queue, and watches the health.
pub(super) async fn works(shop: &Dialer, length: usize) {
    let calls = async {
        let shop = shop.open().await.expect("the shop's connection");
        shop.push("shop.orders", 1, length).await.expect("the shop's push");
        let wait = Duration::from_millis(100);
        let jobs = shop.receive("shop.orders", wait).await.expect("the shop's receive");
        assert_eq!(Vec::from_iter(jobs.iter().map(|job| job.body.len())), [length]);
        let renew = RenewRequest { leases: vec![jobs[0].lease], ..RenewRequest::default() };
        let renewed = shop.queues().renew(renew).await.expect("the shop's renewal");
        assert!(renewed.into_inner().lost.is_empty());
        let ack = AckRequest { leases: vec![jobs[0].lease], ..AckRequest::default() };
        let acked = shop.queues().ack(ack).await.expect("the shop's ack");
        assert!(acked.into_inner().lost.is_empty());
        assert!(shop.receive("shop.orders", wait).await.expect("the shop's wait").is_empty());
        let mut health = HealthClient::new(shop);
        health.watch(HealthCheckRequest::default()).await.expect("the shop's health watch");
    };
    timeout(LIMIT, Box::pin(calls)).await.expect("the shop's calls hang");
}

/// Checks that `ftqueue usage --json` names the culprit first, with over half of what is used.
pub(super) fn blames(ran: &Ran, resource: &str, culprit: &str) {
    let usage = ran.object();
    let all = usage["replicas"][0]["resources"].as_array().unwrap();
    let found = all.iter().find(|it| it["name"] == resource).expect(resource);
    let largest = &found["holders"][0];
    assert_eq!(largest["holder"], culprit, "{found}");
    assert!(2 * largest["held"].as_u64().unwrap() > found["used"].as_u64().unwrap(), "{found}");
}

/// Begins `count` calls that stay in progress, and waits until all are refused but the `limit` that fit. Those last as long as the result.
pub(super) async fn hold<T, F>(
    count: usize,
    limit: usize,
    call: impl FnMut(usize) -> F,
) -> JoinSet<tonic::Result<T>>
where
    T: Send + 'static,
    F: Future<Output = tonic::Result<T>> + Send + 'static,
{
    let mut calls: JoinSet<_> = (0..count).map(call).collect();
    while calls.len() > limit {
        let ended = timeout(LIMIT, calls.join_next()).await.expect("too few calls are refused");
        let Err(refusal) = ended.unwrap().unwrap() else { panic!("a call was answered") };
        assert_eq!(reason(&refusal), "OVERLOADED", "{refusal}");
    }
    calls
}

/// A schedule that fires seldom.
pub(super) fn schedule(queue: &str, number: usize) -> SetScheduleRequest {
    let schedule = Schedule {
        queue: queue.to_owned(),
        name: number.to_string(),
        cron: "0 0 29 2 *".to_owned(),
        item: Some(NewItem::default()),
        ..Schedule::default()
    };
    SetScheduleRequest { schedule: Some(schedule) }
}

pub(super) fn subscription(queue: &str, number: usize) -> SubscribeRequest {
    let (queue, pattern) = (queue.to_owned(), format!("{queue}.{number}"));
    SubscribeRequest { subscription: Some(Subscription { queue, pattern, lossy: false }) }
}
