//! `--cluster` cannot change who votes: a majority of another number of replicas need not have what was answered.

use crate::pool::Pool;
use crate::tool::wait_for;

#[tokio::test]
async fn fewer_replicas_are_no_majority() {
    let mut pool = Pool::of(3).begin(3).await;
    assert_eq!(pool.run(&[0], &["create", "7"]).await.exit, 0);
    pool.cluster.kill_all().await;
    pool.start(&[0], &[0], false);
    pool.cluster.replicas[0].until_logged("of 3 replicas, and --cluster names 1");
    wait_for("longer than a view takes", || {
        let status = crate::tool::status(&pool.cluster).1;
        let own = &status["replicas"][0];
        assert_ne!(own["serving"], true, "{own}");
        (own["serving_ms"].as_u64() > Some(2_000)).then_some(()).ok_or(status)
    });
    pool.cluster.replicas[0].kill().await;
    assert_eq!(pool.begin(3).await.run(&[0], &["id", "7"]).await.out, "1\n");
}

#[tokio::test]
async fn more_replicas_do_not_vote_until_they_are_added() {
    let mut pool = Pool::of(3).begin(1).await;
    assert_eq!(pool.run(&[0], &["create", "7"]).await.exit, 0);
    pool.cluster.replicas[0].kill().await;
    pool.start(&[0], &[0, 1, 2], false);
    pool.until_serving(&[0]).await;
    pool.cluster.replicas[0].until_logged("ftqueue replicas set");
    pool.start(&[1, 2], &[0, 1, 2], true);
    pool.set(&[0], &[0, 1, 2]).await;
    assert_eq!(pool.run(&[2], &["id", "7"]).await.out, "1\n");
}

#[tokio::test]
async fn a_replica_that_missed_a_shrink_starts_with_the_new_list() {
    let mut pool = Pool::of(5).begin(5).await;
    assert_eq!(pool.run(&[0], &["create", "7"]).await.exit, 0);
    pool.cluster.replicas[2].kill().await;
    pool.run(&[0], &["replicas", "set", &pool.list(&[0, 1, 2]), "--timeout", "1s"]).await;
    pool.start(&[2], &[0, 1, 2], true);
    pool.until_serving(&[2]).await;
    assert_eq!(pool.run(&[2], &["id", "7"]).await.out, "1\n");
}
