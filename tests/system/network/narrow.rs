//! Paths that drop long datagrams, as tunnels do.

use std::fs;

use serde_json::Value;

use super::User;
use crate::behind::start;
use crate::cluster::ftqueue;
use crate::relay::Faults;

/// What a packet of 1,280 bytes carries over IPv4.
const TUNNEL: usize = 1_252;
const NARROW: &str = "The network drops long datagrams";

#[tokio::test]
async fn jobs_pass_a_path_that_narrows_and_status_says_so_until_it_widens() {
    let (cluster, relay) = start(3, Faults::default()).await;
    let user = User::of(&cluster, ftqueue);
    user.send(0, 2_000);
    assert!(!user.status(&[]).contains(NARROW));

    relay.narrow(|_, _| TUNNEL);
    for (id, length) in [(1, 2_000), (2, 20_000), (0, 200_000)] {
        user.send(id, length);
    }
    for (id, length) in [(1, 2_000), (2, 2_000), (0, 20_000), (1, 200_000)] {
        user.finish(id, length);
    }
    let everywhere = format!("{NARROW} between replicas 0, 1 and 2.");
    user.until_status("naming the cause", |it| {
        it.contains(&everywhere) && it.contains("1232 bytes")
    });
    let status: Value = serde_json::from_str(&user.status(&["--json"])).unwrap();
    assert_eq!(status["replicas"][0]["peers"][0]["datagram_limit_bytes"], 1_232);

    relay.narrow(|from, to| if (from, to) == (2, 0) { TUNNEL } else { usize::MAX });
    let one_way = format!("{NARROW} from replica 2 to replica 0.");
    user.until_status("widening", |status| status.contains(&one_way));
}

/// The path is narrower than any value of `--max-datagram`.
#[tokio::test]
async fn what_was_made_on_a_wide_path_is_fetched_and_copied_over_a_narrow_one() {
    const LENGTHS: [usize; 3] = [1_000, 20_000, 200_000];
    let (mut cluster, relay) = start(3, Faults::default()).await;
    let user = User::of(&cluster, ftqueue);
    user.send(0, 1);
    user.finish(0, 1);
    cluster.replicas[2].kill().await;
    LENGTHS.iter().for_each(|length| user.send(0, *length));

    relay.narrow(|_, _| 1_000);
    cluster.replicas[2].start();
    user.until_all_serve();

    // Entries that all replicas hold are trimmed from memory, so an empty replica must copy files.
    cluster.replicas[1].kill().await;
    fs::remove_dir_all(&cluster.replicas[1].data).unwrap();
    cluster.replicas[1].start();
    user.until_all_serve();
    cluster.replicas[1].until_logged("installing the copy");
    cluster.replicas[0].kill().await;
    LENGTHS.iter().for_each(|length| user.finish(1, *length));
}
