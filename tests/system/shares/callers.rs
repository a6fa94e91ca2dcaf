//! Whose a connection is: that of a token until it is revoked, or else that of an address.

use super::stage::{ELSEWHERE, LONG_POLL, MEMORY, SHORT, Stage, WAITS, blames, hold, works};
use crate::cluster::Cluster;
use crate::secure::site::{IN_FORCE, change};
use crate::support::connection::Dialer;
use crate::tool::{endpoints, run, until, until_settled};

/// The first token's hash in a part of a callers file.
fn hash_in(text: &str) -> &str {
    text.split('"').find(|word| word.starts_with("sha256:")).unwrap()
}

#[tokio::test]
async fn only_the_connections_of_a_revoked_token_close() {
    let stage = Stage::start(1).await;
    let (file, made) = (stage.site.read("callers.toml"), run(&["token", "hog"]));
    let (old, new) = (hash_in(file.split_once("[callers.hog]").unwrap().1), hash_in(&made.err));
    let write = |hashes: &str| stage.site.write("callers.toml", &file.replace(old, hashes));
    change(&stage.cluster, IN_FORCE, || write(&format!("{old}\", \"{new}"))).await;

    let renewed = Dialer { token: Some(made.out.trim().to_owned()), ..stage.dialer("hog") };
    let kept = renewed.open().await.unwrap();
    let (idle, waiting) = (stage.connect("hog").await, stage.connect("hog").await);
    let poll = tokio::spawn(waiting.receive("hog.none", LONG_POLL));
    for connection in [&kept, &idle, &waiting] {
        connection.push("hog.jobs", 1, SHORT).await.unwrap();
    }
    change(&stage.cluster, IN_FORCE, || write(new)).await;
    until("the old token's connections close", || idle.is_closed() && waiting.is_closed()).await;
    poll.await.unwrap().expect_err("its connection has closed");
    // This comes after all connections were checked.
    let log = stage.cluster.replicas[0].until_logged("credentials are no longer valid");
    assert!(log.contains("caller=hog connections=2"), "{log}");
    kept.push("hog.jobs", 1, SHORT).await.unwrap();
}

#[tokio::test]
async fn without_tokens_callers_are_told_apart_by_address() {
    let cluster = Cluster::start_with(1, &[MEMORY]).await;
    until_settled(&cluster);
    let shop = Dialer::to(cluster.replicas[0].grpc);
    let elsewhere = Dialer { source: Some(ELSEWHERE), ..shop.clone() };
    let hog = elsewhere.open().await.unwrap();
    let _polls = hold(WAITS + 1, WAITS, |_| hog.receive("hog.none", LONG_POLL)).await;
    // A new connection from the same address has no share of its own.
    let again = elsewhere.open().await.unwrap();
    hold(1, 0, |_| again.receive("hog.none", LONG_POLL)).await;
    works(&shop, SHORT).await;
    blames(&run(&["usage", "--json", "--endpoints", &endpoints(&cluster)]), "waits", "127.0.0.2");
}
