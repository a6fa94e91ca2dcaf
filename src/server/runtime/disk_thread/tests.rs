use crate::core::messages::entry::DiskState;
use std::sync::{Arc, Mutex, MutexGuard};

use super::*;
use crate::core::config::Config;
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::core::replica::Replica;
use crate::model::types::{self, Incarnation, ReplicaId, Seq, ViewNumber};

/// Far beyond what anything here takes.
const LONG: Duration = Duration::from_secs(30);

/// What was done with a store, and what it is to do.
#[derive(Default)]
struct State {
    done: Vec<String>,
    full: bool,
    fails_to_write: bool,
    fails_to_sync: bool,
    /// There is no space, and only a sync finds out.
    full_at_sync: bool,
    unreadable: bool,
    /// For each snapshot that was wanted, whether the last writes were durable by then.
    snapshots: Vec<bool>,
    space: Space,
    /// Syncs wait as long as someone holds this.
    gate: Arc<Mutex<()>>,
}

#[derive(Clone, Default)]
struct TestStore(Arc<Mutex<State>>);

impl TestStore {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn done(&self) -> Vec<String> {
        self.state().done.clone()
    }

    fn fill(&self, full: bool) {
        self.state().full = full;
    }
}

impl Store for TestStore {
    fn append(&mut self, records: &[Record]) -> Result<(), NotWritten> {
        let mut state = self.state();
        if state.fails_to_write {
            return Err(NotWritten::Failed("writing failed".to_owned()));
        }
        if state.full {
            state.done.push("full".to_owned());
            return Err(NotWritten::Full);
        }
        state.done.push(format!("append {}", records.len()));
        Ok(())
    }

    fn sync(&mut self) -> Result<(), NotWritten> {
        let gate = Arc::clone(&self.state().gate);
        drop(gate.lock().unwrap());
        let mut state = self.state();
        if state.fails_to_sync {
            return Err(NotWritten::Failed("syncing failed".to_owned()));
        }
        if state.full_at_sync {
            state.done.push("full at sync".to_owned());
            return Err(NotWritten::Full);
        }
        state.done.push("sync".to_owned());
        Ok(())
    }

    fn replace(&mut self, _: &Replacement) -> Result<(), NotWritten> {
        let mut state = self.state();
        if state.full {
            state.done.push("full".to_owned());
            return Err(NotWritten::Full);
        }
        state.done.push("replace".to_owned());
        Ok(())
    }

    fn look_after(&mut self, snapshot: bool) -> Result<Space, String> {
        let mut state = self.state();
        let is_synced = state.done.last().is_some_and(|last| last == "sync");
        state.snapshots.extend(snapshot.then_some(is_synced));
        Ok(state.space)
    }

    fn wants_image(&mut self) -> bool {
        false
    }

    fn begin_snapshot(&mut self, _: Image, _: bool) -> Result<(), String> {
        self.state().done.push("snapshot".to_owned());
        Ok(())
    }

    fn cannot_be_read_back(&mut self) -> bool {
        std::mem::take(&mut self.state().unreadable)
    }

    fn mark_async(&mut self, runs_ahead: bool) -> Result<(), NotWritten> {
        let mut state = self.state();
        if state.full {
            return Err(NotWritten::Full);
        }
        state.done.push(format!("mark {runs_ahead}"));
        Ok(())
    }
}

fn records(count: u64) -> Vec<Record> {
    (1..=count).map(|seq| Record::Delivered(Seq(seq))).collect()
}

fn promise() -> Vec<Record> {
    vec![Record::Promise(ViewNumber { round: 1, proposer: ReplicaId(0) })]
}

/// Waits until the progress meets a condition.
async fn until(disk: &mut DiskThread, wanted: impl Fn(&Progress) -> bool) -> Progress {
    let waiting = async {
        loop {
            // In this order, so that the thread's last report is not missed.
            let ended = disk.has_ended();
            let progress = disk.progress();
            if wanted(&progress) {
                return progress;
            }
            assert!(!ended, "it ended: {progress:?}");
            disk.progressed().await;
        }
    };
    tokio::time::timeout(LONG, waiting).await.unwrap()
}

#[expect(clippy::await_holding_lock, reason = "the gate holds up the disk's thread, not this one")]
#[tokio::test]
async fn what_came_during_a_sync_shares_the_next_one() {
    let store = TestStore::default();
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    let gate = Arc::clone(&store.state().gate);
    let held = gate.lock().unwrap();
    disk.write(records(2));
    let appended = async {
        while store.done().is_empty() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(LONG, appended).await.unwrap();
    disk.write(records(3));
    disk.write(records(4));
    assert_eq!(disk.progress().writes, 0, "nothing is durable before the sync");
    drop(held);
    until(&mut disk, |progress| progress.writes == 9).await;
    assert_eq!(store.done(), ["append 2", "sync", "append 7", "sync"]);
    disk.end().await.unwrap();
    assert_eq!(store.done().len(), 4, "there was nothing left to do");
}

/// The snapshot lacks those records, so they must not be in a segment that it replaces.
#[tokio::test]
async fn records_behind_an_image_wait_until_its_snapshot_has_begun() {
    let (config, key) =
        (Config::new(ReplicaId(0), 1).unwrap(), ClusterKey::new(0, &[1; 32], ClusterId(1)));
    let replica = Replica::new(config, Incarnation(1), &key, 1, types::Instant(1));
    let store = TestStore::default();
    let disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    {
        let gate = Arc::clone(&store.state().gate);
        let _held = gate.lock().unwrap();
        disk.write(records(2));
        disk.image(replica.image().unwrap());
        disk.write(records(3));
    }
    disk.end().await.unwrap();
    assert_eq!(store.done(), ["append 2", "sync", "snapshot", "append 3", "sync"]);
}

#[tokio::test]
async fn a_full_disk_is_reported_once_and_retried_until_there_is_space() {
    let store = TestStore::default();
    store.fill(true);
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    disk.write(records(2));
    let full = until(&mut disk, |progress| progress.full && progress.space.is_some()).await;
    assert_eq!(full.writes, 0);
    disk.write(records(1));
    let tried = async {
        while store.done().len() < 3 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(LONG, tried).await.unwrap();
    assert!(!disk.progress.has_changed().unwrap(), "it was told again");
    store.fill(false);
    let resumed = until(&mut disk, |progress| !progress.full).await;
    assert_eq!(resumed.writes, 3);
    disk.end().await.unwrap();
    assert!(store.state().snapshots.is_empty(), "a snapshot could fill the disk again");
}

/// A replica that stands aside delivers nothing more, so it would never ask again.
#[tokio::test]
async fn a_snapshot_that_overtook_waiting_writes_is_made_again() {
    let store = TestStore::default();
    store.fill(true);
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    disk.write(records(2));
    disk.snapshot();
    let wanted = async {
        while store.state().snapshots.is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(LONG, wanted).await.unwrap();
    store.fill(false);
    until(&mut disk, |progress| progress.writes == 2).await;
    disk.end().await.unwrap();
    assert_eq!(store.state().snapshots, [false, true]);
}

/// Otherwise the replica's first heartbeats claim space that it lacks.
#[tokio::test]
async fn the_free_space_is_known_from_the_start() {
    let store = TestStore::default();
    store.state().space.free = 7;
    let mut disk = DiskThread::start(store, Durability::Fsync).unwrap();
    assert_eq!(disk.progress().space.map(|space| space.free), Some(7));
}

/// An idle thread would check only once a second.
#[tokio::test]
async fn space_that_another_thread_has_used_is_reported_at_once() {
    let store = TestStore::default();
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    let files = async {
        for free in (0..100).rev() {
            store.state().space.free = free;
            disk.look();
            until(&mut disk, |progress| progress.space.is_some_and(|it| it.free == free)).await;
        }
    };
    tokio::time::timeout(LONG, files).await.unwrap();
}

/// Nothing is reported as durable, and nothing is written twice. Writes that arrive meanwhile share the first successful
/// sync.
#[tokio::test]
async fn a_disk_that_is_full_only_at_the_sync_is_a_full_disk() {
    let store = TestStore::default();
    store.state().full_at_sync = true;
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    disk.write(records(2));
    let full = until(&mut disk, |progress| progress.full).await;
    assert_eq!((full.writes, full.failure), (0, None));
    let tried = async {
        while store.done().len() < 3 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(LONG, tried).await.unwrap();
    store.state().full_at_sync = false;
    let resumed = until(&mut disk, |progress| !progress.full).await;
    assert_eq!(resumed.writes, 2);
    disk.end().await.unwrap();
    let done = store.done();
    let (tries, rest): (Vec<_>, Vec<_>) =
        done.iter().map(String::as_str).partition(|what| *what == "full at sync");
    assert_eq!((tries.len() >= 2, rest), (true, vec!["append 2", "sync"]));
}

/// The mark must stay: without it, acked writes that never reached the disk would seem to be there.
#[tokio::test]
async fn async_that_ends_without_space_leaves_its_mark() {
    let store = TestStore::default();
    store.state().full_at_sync = true;
    let mut disk = DiskThread::start(store.clone(), Durability::Async).unwrap();
    disk.write(records(2));
    until(&mut disk, |progress| progress.writes == 2).await;
    until(&mut disk, |progress| progress.full).await;
    let why = tokio::time::timeout(LONG, disk.end()).await.unwrap().unwrap_err();
    assert!(why.contains("free some space"), "{why}");
    assert!(!store.done().contains(&"mark false".to_owned()));
}

/// Nothing can be acked ahead of the disk before the mark is durable. A disk without space for the mark counts as full.
#[tokio::test]
async fn async_without_space_for_its_mark_waits_for_some() {
    let store = TestStore::default();
    store.fill(true);
    let mut disk = DiskThread::start(store.clone(), Durability::Async).unwrap();
    disk.write(records(2));
    assert_eq!(until(&mut disk, |progress| progress.full).await.writes, 0);
    store.fill(false);
    until(&mut disk, |progress| progress.writes == 2).await;
    disk.end().await.unwrap();
    assert_eq!(store.done(), ["mark true", "append 2", "sync", "mark false"]);
}

#[tokio::test]
async fn a_full_disk_does_not_hold_up_the_end() {
    let store = TestStore::default();
    store.fill(true);
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    disk.write(records(2));
    until(&mut disk, |progress| progress.full).await;
    tokio::time::timeout(LONG, disk.end()).await.unwrap().unwrap();
    assert_eq!(store.done(), ["full", "full"], "it was tried a last time");
}

#[tokio::test]
async fn a_failed_write_or_sync_ends_the_thread_and_is_not_tried_again() {
    for sync in [false, true] {
        let store = TestStore::default();
        store.state().fails_to_sync = sync;
        store.state().fails_to_write = !sync;
        let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
        disk.write(records(1));
        let failed = until(&mut disk, |progress| progress.failure.is_some()).await;
        assert_eq!(failed.writes, 0);
        disk.write(records(1));
        let why = tokio::time::timeout(LONG, disk.end()).await.unwrap().unwrap_err();
        assert!(why.ends_with("failed"), "{why}");
        assert_eq!(store.done().len(), usize::from(sync), "only the append that went well");
    }
}

#[expect(clippy::await_holding_lock, reason = "the gate holds up the disk's thread, not this one")]
#[tokio::test]
async fn async_runs_ahead_of_the_disk_but_not_with_promises() {
    let store = TestStore::default();
    let mut disk = DiskThread::start(store.clone(), Durability::Async).unwrap();
    let gate = Arc::clone(&store.state().gate);
    let held = gate.lock().unwrap();
    disk.write(records(2));
    until(&mut disk, |progress| progress.writes == 2).await;
    assert_eq!(store.done(), ["mark true", "append 2"], "the mark comes first, the sync later");
    drop(held);
    let synced = async {
        while store.done().len() < 3 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(LONG, synced).await.unwrap();
    disk.write(promise());
    until(&mut disk, |progress| progress.writes == 3).await;
    disk.write(records(1));
    disk.end().await.unwrap();
    let expected =
        ["mark true", "append 2", "sync", "append 1", "sync", "append 1", "sync", "mark false"];
    assert_eq!(store.done(), expected);
}

#[tokio::test]
async fn async_that_wrote_nothing_leaves_no_mark() {
    let store = TestStore::default();
    let disk = DiskThread::start(store.clone(), Durability::Async).unwrap();
    disk.end().await.unwrap();
    assert!(store.done().is_empty());
}

#[tokio::test]
async fn a_replacement_stands_for_what_waited_before_it() {
    let store = TestStore::default();
    store.fill(true);
    let mut disk = DiskThread::start(store.clone(), Durability::Fsync).unwrap();
    disk.write(records(2));
    until(&mut disk, |progress| progress.full).await;
    let (promised, delivered) = (ViewNumber::NONE, Seq(9));
    let (boundaries, parts) = (Vec::new(), Vec::new().into());
    disk.replace(Arc::new(Replacement {
        level: types::Level::V0_2,
        promised,
        delivered,
        last: delivered,
        disk: DiskState::Sound,
        boundaries,
        parts,
    }));
    disk.write(records(1));
    store.fill(false);
    let written = until(&mut disk, |progress| progress.writes > 0).await;
    assert!(written.writes == 3 || written.writes == 4, "{written:?}");
    until(&mut disk, |progress| progress.writes == 4).await;
    disk.end().await.unwrap();
    let done = store.done();
    let done: Vec<_> = done.iter().map(String::as_str).filter(|what| *what != "full").collect();
    let together = ["replace", "append 1", "sync"].as_slice();
    let apart = ["replace", "sync", "append 1", "sync"].as_slice();
    // Or the space was there before the replacement was.
    let late = ["append 2", "sync", "replace", "append 1", "sync"].as_slice();
    assert!([together, apart, late].contains(&done.as_slice()), "{done:?}");
}
