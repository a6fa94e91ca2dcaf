//! Two replicas that were given one id.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::{QCreateRequest, QPushRequest, QSizeRequest};
use tempfile::TempDir;

use crate::cluster::{Cluster, LIMIT, free_ports, ftqueue};
use crate::support::process::Owned;

/// A second replica 0 of a cluster, at another address of this machine.
struct Second {
    _process: Owned,
    endpoint: String,
    log_file: PathBuf,
    _directory: TempDir,
}

impl Second {
    fn start(cluster: &Cluster) -> Self {
        let first = &cluster.replicas[0];
        let directory = tempfile::tempdir().unwrap();
        let log_file = directory.path().join("log");
        let endpoint = format!("127.0.0.1:{}", free_ports(1)[0]);
        // Otherwise it would be silent.
        ftqueue().args(["init", "--data"]).arg(directory.path().join("data")).output().unwrap();
        let process = ftqueue()
            .args(["serve", "--id", "0", "--cluster", &first.members, "--listen", &endpoint])
            .args(["--ring-listen", &format!("127.0.0.9:{}", first.ring().port())])
            .arg("--data")
            .arg(directory.path().join("data"))
            .stderr(File::create(&log_file).unwrap())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        Self { _process: Owned(process), endpoint, log_file, _directory: directory }
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log_file).unwrap()
    }

    async fn says(&self, what: &str) {
        let started = Instant::now();
        while !self.log().contains(what) {
            assert!(started.elapsed() < LIMIT, "it does not say '{what}':\n{}", self.log());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test]
async fn a_second_replica_with_an_id_that_is_in_use_takes_no_part() {
    let mut cluster = Cluster::start(3).await;
    let mut client = cluster.client(0).await;
    let create = QCreateRequest { label: 7, request: None };
    let queue_id = client.q_create(create).await.unwrap().into_inner().queue_id;
    client.q_push(QPushRequest { queue_id, item: 42, request: None }).await.unwrap();

    let second = Second::start(&cluster);
    let why = "the replica at 127.0.0.1 has the same id, 0: give this one another --id";
    second.says(why).await;
    let status = ftqueue()
        .args(["status", "--endpoints", &second.endpoint])
        .stdout(Stdio::piped())
        .output()
        .unwrap();
    let status =
        String::from_utf8_lossy(&status.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(status.contains(why), "{status}");

    // The first one has noticed nothing, and the others say what is wrong, once.
    let size = client.q_size(QSizeRequest { queue_id }).await.unwrap().into_inner().size;
    assert_eq!(size, Some(1));
    let logs = [0, 1, 2].map(|id| cluster.replicas[id].log());
    assert!(!logs[0].contains("is suspected"), "{}", logs[0]);
    let warned = |log: &String| {
        let warnings = log.lines().filter(|line| line.contains("two replicas have the same id"));
        warnings
            .inspect(|line| {
                assert!(line.contains("id=0 in_use_at=127.0.0.1 refused=127.0.0.9"), "{line}");
            })
            .count()
    };
    let warned: Vec<_> = logs.iter().map(warned).collect();
    assert!(warned[0] == 0 && warned[1] + warned[2] >= 1 && warned.iter().all(|count| *count <= 1));

    // The id is free once the first one is gone.
    cluster.replicas[0].kill().await;
    second.says("its id is free").await;
    assert_eq!(second.log().matches(why).count(), 1, "{}", second.log());
}
