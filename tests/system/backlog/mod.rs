//! Backlogs on real processes whose memory is capped: larger than the memory, up to the refusal, on full and damaged
//! disks. `benches/backlog` uses the same producers, workers and replicas at full size.

mod backups;
mod capacity;
mod damage;
mod disks;
mod flows;
mod journal;
mod lost_disks;
mod memory;
mod quota;
mod room;
mod shrunk_files;
mod story;
mod topics;

use std::fs;
use std::path::PathBuf;

use crate::support::backlog::jobs::Jobs;
use crate::support::backlog::site::{Site, bytes_in, until};

const MIB: u64 = 1 << 20;
/// The least memory that a replica accepts. Bodies then move to files at 2 MiB.
const MEMORY: u64 = 64 * MIB;
/// The length of a body that moves to a file, and of one that does not.
const LONG: usize = 20_000;
const SHORT: usize = 240;
/// A few megabytes then bring a snapshot.
const SHORT_SEGMENTS: (&str, &str) = ("FTQUEUE_SEGMENT_LENGTH", "1048576");
const RESTORED: (&str, &str) = ("FTQUEUE_CLUSTER_NAME", "restored");

impl Site {
    /// Replicas with the least memory and short segments. None runs yet.
    pub(crate) fn small(size: usize) -> Self {
        let mut site = Self::new(&vec![MEMORY; size]);
        site.settings.push(SHORT_SEGMENTS);
        site
    }

    /// Three small replicas that serve, with so many long jobs.
    async fn with_backlog(count: usize) -> (Self, Jobs) {
        let mut site = Self::small(3);
        site.start_all().await;
        let jobs = site.backlog(count).await;
        (site, jobs)
    }

    /// Pushes so many long jobs.
    pub(crate) async fn backlog(&self, count: usize) -> Jobs {
        let jobs = Jobs::new(self.calls(), "backlog", LONG);
        jobs.push(count).await.unwrap();
        jobs
    }

    /// Fails if a replica had died before.
    pub(crate) async fn restart(&mut self) {
        self.kill_all().await;
        self.start_all().await;
    }

    /// Waits until a replica runs without serving.
    async fn until_steps_aside(&mut self, id: usize) {
        let is_aside = async || if self.serves(id).await { Err(()) } else { Ok(()) };
        until(&format!("r{id} steps aside"), is_aside).await;
    }

    fn backup_file(&self) -> PathBuf {
        self.cluster.replicas[0].log_file.with_file_name("all.backup")
    }

    /// Replaces all replicas with those of a new cluster, restored from the backup.
    async fn restore_all(&mut self) {
        self.settings.push(RESTORED);
        for id in self.cluster.all() {
            self.lose_disk(id).await;
            self.restore(id, &self.backup_file()).await;
        }
        self.start_all().await;
        crate::tool::resume_restored(&self.cluster);
    }

    /// The files in a folder of a replica's data whose names begin so, the oldest first.
    fn files(&self, id: usize, folder: &str, prefix: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.data(id).join(folder)).into_iter().flatten().flatten();
        let numbered = |entry: fs::DirEntry| {
            let number: u64 = entry.file_name().to_str()?.strip_prefix(prefix)?.parse().ok()?;
            Some((number, entry.path()))
        };
        let mut files: Vec<_> = entries.filter_map(numbered).collect();
        files.sort();
        files.into_iter().map(|(_, path)| path).collect()
    }

    fn body_bytes(&self, id: usize) -> u64 {
        bytes_in(&self.data(id).join("bodies"))
    }

    async fn until_bodies_reach(&self, id: usize, least: u64) {
        until(&format!("the body files of r{id} grow"), async || {
            let bytes = self.body_bytes(id);
            if bytes >= least { Ok(()) } else { Err(bytes) }
        })
        .await;
    }

    /// What `ftqueue status --json` says about how full a replica is.
    fn usage(&self, id: usize) -> serde_json::Value {
        crate::tool::status(&self.cluster).1["replicas"][id]["usage"].take()
    }

    /// Waits until a replica's body files take no more than so many bytes.
    pub(crate) async fn until_bodies_take(&self, id: usize, most: u64) {
        until(&format!("the body files of r{id} shrink"), async || {
            let bytes = self.body_bytes(id);
            if bytes <= most { Ok(()) } else { Err(bytes) }
        })
        .await;
    }
}

impl Jobs {
    /// Pushes until the cluster refuses for this reason, which it must do before `most` jobs. Returns how many are ready.
    async fn fill(&self, reason: &str, most: usize) -> usize {
        let refusal = self.push(most).await.expect_err("no push was refused");
        assert_eq!(refusal.reason, reason, "{}", refusal.message);
        self.counts().await.ready as usize
    }

    /// Waits until pushes are accepted again.
    async fn pushes_return(&self) {
        until("pushes return", async || self.push(1).await.map_err(|it| it.reason)).await;
    }
}
