//! Disks that are lost under a load: gone, damaged, put back to an old copy, and gone again in the midst of it. Their
//! replicas come back by themselves, and nothing is lost.

use std::cell::{Cell, RefCell};
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::rounds::{others, rounds};
use crate::cluster::{Cluster, LIMIT, Replica, STORAGE_FAILED};
use crate::load::{Load, now};
use crate::random::Random;
use crate::support::files::copy_folder;
use crate::tool::{call_within, endpoints, run, serving, until, until_status};

const SIZE: usize = 3;
/// The shortest that there are, so that there are snapshots.
const SETTINGS: [(&str, &str); 1] = [("FTQUEUE_SEGMENT_LENGTH", "65536")];

fn files(data: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(data).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    files
}

fn is_kind(file: &Path, kind: &str) -> bool {
    file.file_name().unwrap().to_string_lossy().starts_with(kind)
}

/// A file of a kind that the next start reads: of the log, none before the newest snapshot. A process that was killed may
/// have left such, and unfinished snapshots.
fn one_that_counts(data: &Path, kind: &str) -> PathBuf {
    let number = |file: &Path, kind: &str| -> Option<u64> {
        file.file_name().unwrap().to_str()?.strip_prefix(kind)?.parse().ok()
    };
    let all = files(data);
    let newest = all.iter().filter_map(|file| number(file, "snapshot-")).max();
    let counts = |file: &&PathBuf| match kind {
        "incarnation" => is_kind(file, kind),
        _ => number(file, kind).is_some_and(|number| Some(number) >= newest),
    };
    all.iter().find(counts).unwrap_or_else(|| panic!("no {kind} among {all:?}")).clone()
}

async fn has_snapshot(load: &mut Load, replica: &Replica) {
    let there = || {
        files(&replica.data)
            .iter()
            .any(|file| is_kind(file, "snapshot-") && file.extension().is_none())
    };
    load.works_until("a snapshot", now(), |_| there()).await;
}

fn count(replica: &Replica, said: &str) -> usize {
    replica.log().matches(said).count()
}

const RECOVERED: &str = "recovered from the other replicas";

#[tokio::test]
async fn a_data_directory_is_gone() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let mut load = Load::start(&cluster).await;
    for round in 0..rounds() {
        let lost = round % SIZE;
        cluster.replicas[lost].kill().await;
        load.goes_on(&others(SIZE, lost)).await;
        fs::remove_dir_all(&cluster.replicas[lost].data).unwrap();
        let before = count(&cluster.replicas[lost], RECOVERED);
        cluster.replicas[lost].start_with(&SETTINGS);
        load.goes_on(&cluster.all()).await;
        assert!(count(&cluster.replicas[lost], RECOVERED) > before, "r{lost} did not recover");
    }
    // What came back is as good as what was lost: any two have all.
    cluster.kill_all().await;
    cluster.start_all_with(&SETTINGS);
    load.goes_on(&cluster.all()).await;
    load.end(&cluster).await;
}

/// Whoever removes it beneath a running replica need not wait for its next start: it does not go on saying that it holds what
/// no start will find.
#[tokio::test]
async fn a_data_directory_goes_beneath_a_running_replica() {
    // Its segments are so long that it need not make a new file, which would fail anyway.
    let mut cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    fs::remove_dir_all(&cluster.replicas[1].data).unwrap();
    assert_eq!(cluster.replicas[1].exit_code().await, Some(STORAGE_FAILED));
    load.goes_on(&others(SIZE, 1)).await;
    cluster.replicas[1].start();
    load.goes_on(&cluster.all()).await;
    load.end(&cluster).await;
}

#[tokio::test]
async fn bytes_are_others_in_a_file_of_each_kind() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let mut load = Load::start(&cluster).await;
    let mut random = Random::new(1);
    for round in 0..rounds() {
        for kind in ["incarnation", "log-", "snapshot-"] {
            let lost = (round + kind.len()) % SIZE;
            has_snapshot(&mut load, &cluster.replicas[lost]).await;
            cluster.replicas[lost].kill().await;
            let data = cluster.replicas[lost].data.clone();
            let file = one_that_counts(&data, kind);
            let mut bytes = fs::read(&file).unwrap();
            let place = random.below(bytes.len() as u64) as usize;
            bytes[place] ^= 1 << random.below(8);
            fs::write(&file, bytes).unwrap();
            let before = count(&cluster.replicas[lost], RECOVERED);
            cluster.replicas[lost].start_with(&SETTINGS);
            load.goes_on(&cluster.all()).await;
            let said = count(&cluster.replicas[lost], RECOVERED);
            assert!(
                said > before,
                "r{lost} did not recover from byte {place} of {}",
                file.display()
            );
            let set_aside = files(&data).iter().any(|file| is_kind(file, "lost-"));
            assert!(!set_aside, "what was set aside goes with the recovery");
        }
    }
    load.end(&cluster).await;
}

/// A disk that says of a file's bytes that they cannot be read (EIO), as this one does of the process's first.
#[tokio::test]
async fn a_file_of_each_kind_cannot_be_read() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let mut load = Load::start(&cluster).await;
    for (lost, kind) in ["incarnation", "log-", "snapshot-"].into_iter().enumerate() {
        has_snapshot(&mut load, &cluster.replicas[lost]).await;
        cluster.replicas[lost].kill().await;
        let data = cluster.replicas[lost].data.clone();
        let file = one_that_counts(&data, kind);
        fs::remove_file(&file).unwrap();
        std::os::unix::fs::symlink("/proc/self/mem", &file).unwrap();
        let before = count(&cluster.replicas[lost], RECOVERED);
        cluster.replicas[lost].start_with(&SETTINGS);
        load.goes_on(&cluster.all()).await;
        let log = cluster.replicas[lost].log();
        assert!(count(&cluster.replicas[lost], RECOVERED) > before, "r{lost} did not recover");
        assert!(log.contains("Input/output error (os error 5)"), "of {kind}");
    }
    load.end(&cluster).await;
}

/// Changes a bit of the last segment that is not written to any more; gives its file, where there is one.
fn change_last_whole_segment(data: &Path) -> Option<PathBuf> {
    let segments: Vec<_> = files(data).into_iter().filter(|file| is_kind(file, "log-")).collect();
    let [.., whole, _] = &segments[..] else {
        return None;
    };
    // A snapshot may just have taken its place.
    let file = fs::File::options().read(true).write(true).open(whole).ok()?;
    let place = file.metadata().unwrap().len() / 2;
    let mut byte = [0];
    file.read_exact_at(&mut byte, place).unwrap();
    file.write_all_at(&[byte[0] ^ 1], place).unwrap();
    Some(whole.clone())
}

/// A running replica that finds damage in its log rewrites the whole log, and loses nothing.
#[tokio::test]
async fn what_cannot_be_read_back_is_written_anew() {
    for size in [1, SIZE] {
        let mut cluster = Cluster::start_with(size, &SETTINGS).await;
        let mut load = Load::start(&cluster).await;
        for round in 0..rounds() {
            let hit = round % size;
            let data = cluster.replicas[hit].data.clone();
            let rewrites = |replica: &Replica| count(replica, "cannot be read back");
            let before = rewrites(&cluster.replicas[hit]);
            let (last, changed) = (Cell::new(Instant::now() - LIMIT), RefCell::new(Vec::new()));
            load.works_until("a rewritten log", now(), |_| {
                let written = rewrites(&cluster.replicas[hit]) > before;
                // A snapshot may have been past that place.
                if !written && last.get().elapsed() > Duration::from_secs(1) {
                    changed.borrow_mut().extend(change_last_whole_segment(&data));
                    last.set(Instant::now());
                }
                written
            })
            .await;
            let changed = changed.into_inner();
            // The others answer meanwhile, whether it is durable or not.
            until("the changed files to go", || !changed.iter().any(|file| file.exists())).await;
            load.goes_on(&cluster.all()).await;
            let recovered = count(&cluster.replicas[hit], RECOVERED);
            cluster.replicas[hit].kill().await;
            cluster.replicas[hit].start_with(&SETTINGS);
            load.goes_on(&cluster.all()).await;
            assert_eq!(count(&cluster.replicas[hit], RECOVERED), recovered, "r{hit} lost its disk");
        }
        load.end(&cluster).await;
    }
}

/// A copy from before the present view lacks a promise; one of the same view lacks what was acked in it.
#[tokio::test]
async fn an_old_copy_is_put_back() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let mut load = Load::start(&cluster).await;
    for round in 0..rounds() {
        for views_between in [false, true] {
            let old = round % SIZE;
            let data = cluster.replicas[old].data.clone();
            let copy = tempfile::tempdir().unwrap();
            // In order, so that the copy is as of one moment.
            cluster.replicas[old].kill().await;
            copy_folder(&data, copy.path());
            cluster.replicas[old].start_with(&SETTINGS);
            load.goes_on(&cluster.all()).await;
            if views_between {
                let other = (old + 1) % SIZE;
                cluster.replicas[other].kill().await;
                load.goes_on(&others(SIZE, other)).await;
                cluster.replicas[other].start_with(&SETTINGS);
                load.goes_on(&cluster.all()).await;
            }
            cluster.replicas[old].kill().await;
            fs::remove_dir_all(&data).unwrap();
            fs::rename(copy.keep(), &data).unwrap();
            let before = count(&cluster.replicas[old], RECOVERED);
            cluster.replicas[old].start_with(&SETTINGS);
            load.goes_on(&cluster.all()).await;
            assert!(count(&cluster.replicas[old], RECOVERED) > before, "r{old} did not notice");
        }
    }
    load.end(&cluster).await;
}

#[tokio::test]
async fn one_that_recovers_is_killed_in_the_midst_of_it() {
    let mut cluster = Cluster::start_with(SIZE, &SETTINGS).await;
    let mut load = Load::start(&cluster).await;
    for round in 0..rounds() {
        let lost = round % SIZE;
        has_snapshot(&mut load, &cluster.replicas[(lost + 1) % SIZE]).await;
        cluster.replicas[lost].kill().await;
        fs::remove_dir_all(&cluster.replicas[lost].data).unwrap();
        for said in [
            "local state is lost or outdated",
            "copying from another replica",
            "installing the copy",
        ] {
            let before = count(&cluster.replicas[lost], said);
            let served = count(&cluster.replicas[lost], "serving calls");
            cluster.replicas[lost].start_with(&SETTINGS);
            // It need not copy twice: what it has it keeps.
            let replica = &cluster.replicas[lost];
            let or_done = |replica: &Replica| {
                count(replica, said) > before || count(replica, "serving calls") > served
            };
            until(said, || or_done(replica)).await;
            cluster.replicas[lost].kill().await;
        }
        cluster.replicas[lost].start_with(&SETTINGS);
        load.goes_on(&cluster.all()).await;
    }
    load.end(&cluster).await;
}

/// Replica 0 misses a job, and replica 2 forgets it. They are a majority, and the only witness is down.
#[tokio::test]
async fn a_machine_that_was_rolled_back_waits_for_its_witness() {
    let waits = [("FTQUEUE_WAIT_FOR_ALL", "true")];
    let mut cluster = Cluster::start_with(SIZE, &waits).await;
    let (data, copy) = (cluster.replicas[2].data.clone(), tempfile::tempdir().unwrap());
    // First, so that it knows of no view that the copy lacks.
    cluster.replicas[0].stop().await;
    cluster.replicas[2].stop().await;
    copy_folder(&data, copy.path());
    cluster.replicas[2].start();
    assert_eq!(call_within("20s", &cluster, 1, &["send", "mail", "answered"]).0, 0);
    cluster.replicas[1].kill().await;
    cluster.replicas[2].kill().await;
    fs::remove_dir_all(&data).unwrap();
    copy_folder(copy.path(), &data);

    cluster.replicas[0].start();
    cluster.replicas[2].start_with(&waits);
    let (_, all) = until_status(&cluster, "a long wait", |all| {
        all[2]["why_not"] == "--wait-for-all: it waits to hear from replica 1"
            && [0, 2].iter().all(|id| all[id]["serving_ms"].as_u64() > Some(3_000))
    });
    assert_eq!(serving(&all["replicas"]), 0);
    let told = run(&["status", "--endpoints", &endpoints(&cluster)]).out;
    assert!(
        told.starts_with("Replica 1 is down") && told.contains("replica 2 is waiting for all"),
        "{told}"
    );

    cluster.replicas[1].start_with(&waits);
    assert!(cluster.all_serve().await);
    let (_, job) = call_within("20s", &cluster, 2, &["receive", "mail"]);
    assert!(job.to_string().contains("answered"), "{job}");
}
