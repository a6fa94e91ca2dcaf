//! Backups whose names have their time, of which only the newest are kept.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::cli::output::utc::utc;
use crate::core::storage::{BackupHeader, BackupReader};

/// What follows the prefix in a name. A `0` stands for any digit.
const PATTERN: &[u8] = b"-00000000T000000Z.backup";

/// The name of the backup that was made at this time, such as `PREFIX-20270301T030002Z.backup`.
pub(super) fn name(prefix: &Path, unix_milliseconds: u64) -> PathBuf {
    let time =
        utc(unix_milliseconds).replace(" UTC", "Z").replace(' ', "T").replace(['-', ':'], "");
    let mut name = prefix.as_os_str().to_owned();
    name.push(format!("-{time}.backup"));
    name.into()
}

/// Removes the oldest files of the series that `newest` belongs to, until `keep` are left. It never removes `newest`, even if
/// a clock has given others a later time. If another run has removed `newest`, it removes nothing.
///
/// Only backups of the cluster in `header` count, and only up to its sequence: a cluster that has accepted a loss would
/// otherwise replace the only ones that have the jobs. Returns how many files of the series it has left alone for that.
///
/// # Errors
/// An I/O error.
pub(super) fn prune(newest: &Path, keep: usize, header: &BackupHeader) -> io::Result<usize> {
    let own = newest.file_name().unwrap_or_default();
    let folder = newest.parent().filter(|it| !it.as_os_str().is_empty());
    let folder = folder.unwrap_or_else(|| Path::new("."));
    // Two runs at once would remove each other's file. NFS locks no folder: there the next check leaves only a short race.
    let _turn = fs::File::open(folder).and_then(|folder| folder.lock().map(|()| folder));
    if !newest.try_exists()? {
        return Ok(0);
    }
    let mut others = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        let is_other = name != own && prefix_of(&name).is_some_and(|it| Some(it) == prefix_of(own));
        if is_other && entry.file_type()?.is_file() {
            others.push(entry.path());
        }
    }
    others.sort();
    let is_earlier = |(_, it): (_, BackupHeader)| {
        it.cluster_id != 0 && it.cluster_id == header.cluster_id && it.sequence <= header.sequence
    };
    let (earlier, spared): (Vec<_>, Vec<_>) =
        others.iter().rev().partition(|file| BackupReader::open(file).is_ok_and(is_earlier));
    earlier.into_iter().skip(keep.saturating_sub(1)).try_for_each(fs::remove_file)?;
    Ok(spared.len())
}

/// None if the name belongs to no series.
fn prefix_of(name: &OsStr) -> Option<&[u8]> {
    let (prefix, rest) = name.as_bytes().split_at(name.len().checked_sub(PATTERN.len())?);
    let fits = |(byte, like): (&u8, &u8)| byte == like || *like == b'0' && byte.is_ascii_digit();
    rest.iter().zip(PATTERN).all(fits).then_some(prefix)
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::thread;

    use super::*;
    use crate::core::storage::BackupWriter;
    use crate::model::types::{Level, ReplicaId};

    fn header() -> BackupHeader {
        BackupHeader {
            cluster: "jobs".to_owned(),
            cluster_id: 7,
            guard: None,
            replica: ReplicaId(0),
            unix_milliseconds: 1,
            sequence: 100,
            queues: 0,
            items: 0,
        }
    }

    fn write(file: &Path, header: &BackupHeader) {
        let file = fs::File::create(file).unwrap();
        BackupWriter::begin(file, header, Level::HIGHEST).unwrap().end().unwrap();
    }

    #[test]
    fn only_earlier_backups_of_the_same_cluster_are_removed_or_counted() {
        let directory = tempfile::tempdir().unwrap();
        let file = |day: u64| name(&directory.path().join("jobs"), day * 86_400_000);
        let headers = [
            header(),
            header(),
            BackupHeader { cluster_id: 8, sequence: 5, ..header() },
            BackupHeader { cluster_id: 0, ..header() },
            BackupHeader { cluster_id: 0, sequence: 5, ..header() },
            BackupHeader { sequence: 101, ..header() },
        ];
        (0..).zip(&headers).for_each(|(day, header)| write(&file(day), header));
        fs::write(file(6), "not a backup").unwrap();
        write(&file(7), &header());
        assert_eq!(prune(&file(7), 2, &header()).unwrap(), 5);
        assert_eq!(Vec::from_iter((0..8).filter(|day| !file(*day).exists())), [0]);
        // While an upgrade is held, nothing tells a cluster's own backups.
        assert_eq!(prune(&file(3), 1, &headers[3]).unwrap(), 6);
    }

    #[test]
    fn only_the_oldest_files_of_the_series_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let prefix = directory.path().join("jobs");
        let series = [1, 2, 3, 4].map(|day| name(&prefix, day * 86_400_000 + 61_000));
        assert!(series[0].ends_with("jobs-19700102T000101Z.backup"), "{:?}", series[0]);
        let strangers = [
            "jobs",
            "jobs-monday.backup",
            "jobs-1970010xT000101Z.backup",
            "jobs-19700101T000101Z.backup.gz",
            "jobs-eu-19700101T000101Z.backup",
            "old-jobs-19700101T000101Z.backup",
        ]
        .map(|name| directory.path().join(name));
        series.iter().chain(&strangers).for_each(|file| write(file, &header()));
        let left = || series.each_ref().map(|file| file.exists());

        prune(&series[3], 3, &header()).unwrap();
        assert_eq!(left(), [false, true, true, true]);
        // A clock was put back.
        prune(&series[1], 2, &header()).unwrap();
        assert_eq!(left(), [false, true, false, true]);
        prune(&series[1], 1, &header()).unwrap();
        assert_eq!(left(), [false, true, false, false]);
        // A slower run has lost its file to the one before.
        prune(&series[3], 1, &header()).unwrap();
        assert_eq!(left(), [false, true, false, false]);
        assert!(strangers.iter().all(|file| file.exists()));
    }

    #[test]
    fn two_runs_at_once_leave_one_backup() {
        let directory = tempfile::tempdir().unwrap();
        let files = [1, 2].map(|day| name(&directory.path().join("jobs"), day * 86_400_000));
        let start = Barrier::new(files.len());
        for round in 0..2_000 {
            files.iter().for_each(|file| write(file, &header()));
            thread::scope(|scope| {
                for file in &files {
                    scope.spawn(|| {
                        start.wait();
                        prune(file, 1, &header()).unwrap();
                    });
                }
            });
            assert_eq!(files.iter().filter(|file| file.exists()).count(), 1, "round {round}");
        }
    }
}
