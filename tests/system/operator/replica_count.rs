//! `--cluster` cannot change who votes: a majority of another number of replicas need not have what was answered.

use crate::pool::Pool;

const CANNOT_START: i32 = 3;

#[tokio::test]
async fn fewer_replicas_do_not_start() {
    let mut pool = Pool::of(3).begin(3).await;
    assert_eq!(pool.run(&[0], &["create", "7"]).await.exit, 0);
    pool.cluster.kill_all().await;
    pool.start(&[0], &[0], false);
    assert_eq!(pool.cluster.replicas[0].exit_code().await, Some(CANNOT_START));
    let log = pool.cluster.replicas[0].log();
    let last = log.lines().last().unwrap();
    for expected in ["of 3 replicas", "names 1", "ftqueue replicas set"] {
        assert!(last.starts_with("error: ") && last.contains(expected), "{last}");
    }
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
