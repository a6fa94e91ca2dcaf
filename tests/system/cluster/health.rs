//! The health service says whether the replica can answer.

use ftqueue::testing::proto::{DESCRIPTORS, QIdRequest};
use protox::prost_reflect::DescriptorPool;
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_types::StatusExt as _;

use super::SIZES;
use crate::cluster::Cluster;
use crate::tool::run;

const SERVICE: &str = "ftqueue.v1.FTQueue";

#[tokio::test]
async fn a_cluster_serves_under_the_name_of_each_service() {
    let protos = DescriptorPool::decode(DESCRIPTORS).unwrap();
    for size in SIZES {
        let cluster = Cluster::start(size).await;
        for replica in &cluster.replicas {
            assert_eq!(replica.health("").await, Some(ServingStatus::Serving));
            for service in protos.services() {
                let name = service.full_name();
                assert_eq!(replica.health(name).await, Some(ServingStatus::Serving), "{name}");
            }
        }
    }
}

#[tokio::test]
async fn another_service_is_not_known() {
    let cluster = Cluster::start(1).await;
    let mut client = HealthClient::new(cluster.replicas[0].channel().await);
    let request = HealthCheckRequest { service: "ftqueue.v1.Another".to_owned() };
    assert_eq!(client.check(request.clone()).await.unwrap_err().code(), Code::NotFound);
    let mut watch = client.watch(request).await.unwrap().into_inner();
    let told = watch.message().await.unwrap().unwrap();
    assert_eq!(told.status(), ServingStatus::ServiceUnknown);
}

#[tokio::test]
async fn a_replica_alone_of_three_does_not_serve() {
    let cluster = Cluster::start_some(3, &[1]);
    let replica = &cluster.replicas[1];
    replica.until(ServingStatus::NotServing).await;
    assert_eq!(replica.health(SERVICE).await, Some(ServingStatus::NotServing));
    assert_eq!(replica.health("ftqueue.v1.Queues").await, Some(ServingStatus::NotServing));
    // That is no reason to restart it.
    assert_eq!(replica.health("liveness").await, Some(ServingStatus::Serving));

    let mut client = cluster.client(1).await;
    let status = client.q_id(QIdRequest { label: 1 }).await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status:?}");
    let info = status.get_details_error_info().unwrap();
    assert_eq!(info.reason, "NO_MAJORITY");
    assert_eq!(info.metadata["reachable"], "1");
    assert_eq!(info.metadata["outcome"], "not_executed");
    assert_eq!(replica.health("").await, Some(ServingStatus::NotServing));
}

#[tokio::test]
async fn a_stop_waits_while_the_majority_rests_on_the_replica() {
    let mut cluster = Cluster::start(3).await;
    let endpoints: Vec<_> = cluster.replicas.iter().map(|it| it.grpc.to_string()).collect();
    let wait = |id: usize, time| {
        let ran = run(&["health", "--endpoint", &endpoints[id], "--require-spare", time]);
        (ran.exit, ran.out.split([':', '\n']).next().unwrap().to_owned())
    };
    assert_eq!(wait(2, "1m"), (0, "SPARE".to_owned()));

    cluster.replicas[0].kill().await;
    let is_needed = async {
        while cluster.replicas[2].health("spare").await != Some(ServingStatus::NotServing) {}
    };
    tokio::time::timeout(crate::cluster::LIMIT, is_needed).await.unwrap();
    assert_eq!(wait(2, "2s"), (1, String::new()));
    assert_eq!(wait(0, "1m"), (1, String::new()));

    cluster.replicas[0].start();
    assert_eq!(wait(2, "1m"), (0, "SPARE".to_owned()));
}

#[tokio::test]
async fn a_replica_that_is_spare_in_an_outage_must_keep_its_disk() {
    let mut cluster = Cluster::start(3).await;
    let endpoint = cluster.replicas[2].grpc.to_string();
    let wait = || run(&["health", "--endpoint", &endpoint, "--require-spare", "1m"]);
    assert!(!wait().err.contains("keep its disk"));

    cluster.replicas[0].kill().await;
    cluster.replicas[1].kill().await;
    let is_down =
        async { while cluster.replicas[2].health("").await != Some(ServingStatus::NotServing) {} };
    tokio::time::timeout(crate::cluster::LIMIT, is_down).await.unwrap();
    let ran = wait();
    assert_eq!((ran.exit, ran.out.as_str()), (0, "SPARE\n"));
    assert!(ran.err.contains("keep its disk"), "{}", ran.err);
}
