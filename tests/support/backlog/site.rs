//! Replicas whose memory the system caps, and what an operator does to them.

use std::fmt::Debug;
use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tonic_health::pb::health_check_response::ServingStatus;

use super::super::cluster::{Cluster, LIMIT, bare_command, ftqueue};
use super::super::process::{Owned, bytes_read, memory};
use super::super::tool::until_settled;
use super::calls::Calls;

const POLL: Duration = Duration::from_millis(20);

pub(crate) struct Site {
    pub(crate) cluster: Cluster,
    pub(crate) program: PathBuf,
    /// How many bytes each replica can allocate. A replica dies if it asks for more.
    pub(crate) caps: Vec<u64>,
    /// The variables that replicas start with. A later value replaces an earlier one.
    pub(crate) settings: Vec<(&'static str, &'static str)>,
    /// The most resident memory of each replica, as of its last kill or [`Self::note_peak`].
    pub(crate) peaks: Vec<u64>,
}

impl Site {
    /// One replica for each cap. None runs yet.
    pub(crate) fn new(caps: &[u64]) -> Self {
        Self {
            cluster: Cluster::start_some(caps.len(), &[]),
            program: ftqueue().get_program().into(),
            caps: caps.to_vec(),
            settings: Vec::new(),
            peaks: vec![0; caps.len()],
        }
    }

    pub(crate) fn calls(&self) -> Calls {
        Calls::at(&self.cluster.replicas)
    }

    pub(crate) fn calls_at(&self, ids: &[usize]) -> Calls {
        Calls::at(ids.iter().map(|id| &self.cluster.replicas[*id]))
    }

    pub(crate) fn data(&self, id: usize) -> &Path {
        &self.cluster.replicas[id].data
    }

    /// The program, with the cap of a replica.
    fn capped(&self, id: usize) -> Command {
        let mut command = bare_command("prlimit");
        command.arg(format!("--data={}", self.caps[id])).arg(&self.program);
        command
    }

    pub(crate) fn start(&mut self, id: usize) {
        let mut serve = self.capped(id);
        let replica = &mut self.cluster.replicas[id];
        serve.args(["serve", "--id", &replica.id.to_string(), "--cluster", &replica.members]);
        serve.args(["--listen", &replica.grpc.to_string(), "--data"]).arg(&replica.data);
        serve.envs(self.settings.iter().copied());
        replica.spawn(serve);
    }

    /// Starts all replicas, and waits until they serve under a limit on memory. Bodies from before that never move to files.
    pub(crate) async fn start_all(&mut self) {
        self.cluster.all().into_iter().for_each(|id| self.start(id));
        for id in self.cluster.all() {
            self.until_serves(id).await;
        }
        until_settled(&self.cluster);
    }

    /// Fails if the replica had died before.
    pub(crate) async fn kill(&mut self, id: usize) {
        self.note_peak(id);
        self.cluster.replicas[id].kill().await;
    }

    /// Fails if a replica had died before.
    pub(crate) async fn kill_all(&mut self) {
        self.cluster.all().into_iter().for_each(|id| self.note_peak(id));
        self.cluster.kill_all().await;
    }

    /// Fails if the replica has died.
    pub(crate) fn note_peak(&mut self, id: usize) {
        self.must_run(id);
        self.peaks[id] = self.peaks[id].max(self.cluster.replicas[id].memory("VmHWM"));
    }

    pub(crate) fn must_run(&mut self, id: usize) {
        assert_eq!(self.cluster.replicas[id].ended(), None, "r{id} died");
    }

    /// Kills a replica and deletes its data.
    pub(crate) async fn lose_disk(&mut self, id: usize) {
        self.kill(id).await;
        fs::remove_dir_all(self.data(id)).unwrap();
    }

    pub(crate) async fn serves(&mut self, id: usize) -> bool {
        self.must_run(id);
        self.cluster.replicas[id].health("").await == Some(ServingStatus::Serving)
    }

    /// Waits for as long as the replica's data grows, or it has more of that to read.
    pub(crate) async fn until_serves(&mut self, id: usize) {
        let mut most = 0;
        until(&format!("r{id} serves"), async || {
            most = most.max(bytes_in(self.data(id)) >> 20);
            let read = bytes_read(self.cluster.replicas[id].process_id()).unwrap_or(0) >> 20;
            if self.serves(id).await { Ok(()) } else { Err((most, read.min(most))) }
        })
        .await;
    }

    /// Runs `ftqueue backup` at a replica, under that replica's cap. Returns the command's peak memory.
    pub(crate) async fn back_up(&self, id: usize, file: &Path) -> u64 {
        self.back_up_at(&[id], file).await
    }

    /// The same at any of these replicas.
    pub(crate) async fn back_up_at(&self, ids: &[usize], file: &Path) -> u64 {
        let mut backup = self.capped(ids[0]);
        let endpoints: Vec<_> =
            ids.iter().map(|id| self.cluster.replicas[*id].grpc.to_string()).collect();
        backup.args(["backup", "--timeout", "30s", "--endpoints", &endpoints.join(",")]).arg(file);
        run(backup).await
    }

    /// Runs `ftqueue restore` for a replica, under its cap. Returns the command's peak memory.
    pub(crate) async fn restore(&self, id: usize, file: &Path) -> u64 {
        let mut restore = self.capped(id);
        restore.args(["restore", "--id", &id.to_string(), "--data"]).arg(self.data(id)).arg(file);
        restore.envs(self.settings.iter().copied());
        run(restore).await
    }
}

/// Runs a command that must succeed. Returns its peak resident memory, as last seen before its end.
pub(crate) async fn run(mut command: Command) -> u64 {
    let mut child = Owned(command.stderr(Stdio::piped()).spawn().unwrap());
    let mut peak = 0;
    loop {
        peak = memory(child.id(), "VmHWM").unwrap_or(peak);
        if let Some(ended) = child.try_wait().unwrap() {
            let mut errors = String::new();
            child.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
            assert!(ended.success(), "{command:?}: {ended}: {errors}");
            return peak;
        }
        tokio::time::sleep(POLL).await;
    }
}

/// The length of all files under a folder. Files can go while they are counted.
pub(crate) fn bytes_in(folder: &Path) -> u64 {
    let length = |entry: fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => bytes_in(&entry.path()),
        found => found.map_or(0, |file| file.len()),
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(length).sum()
}

/// Waits until `look` succeeds. Its error is the progress so far: the wait fails if that stays the same for too long.
pub(crate) async fn until<T, P: Debug + PartialEq>(
    what: &str,
    mut look: impl AsyncFnMut() -> Result<T, P>,
) -> T {
    let (mut last, mut since) = (None, Instant::now());
    loop {
        match look().await {
            Ok(found) => return found,
            Err(progress) if last.as_ref() == Some(&progress) => {
                assert!(since.elapsed() < LIMIT, "waited until {what}; stuck at {progress:?}");
            }
            Err(progress) => (last, since) = (Some(progress), Instant::now()),
        }
        tokio::time::sleep(POLL).await;
    }
}
