//! Makes full replicas write snapshots, and measures what callers notice of that.

use std::fs;
use std::path::Path;

use super::super::backlog::jobs::Jobs;
use super::super::backlog::site::Site;
use super::small_queues::{Seen, SmallQueues};

/// Long jobs make the log grow with few calls, and take no more of the memory for queues than short ones.
const LONG: usize = 20_000;
const BATCH: usize = 10;
/// A snapshot is due once the log has four segments, or the size of the last snapshot. This is far more than four segments.
const OVERDUE: u64 = 1 << 30;

/// Uses small queues until each replica has begun and finished a snapshot.
pub(super) async fn watch(site: &mut Site) -> Seen {
    let small = SmallQueues::begin(site);
    let filler = Jobs::new(site.calls(), "filler", LONG);
    let mut written = 0;
    // Snapshot N replaces the segments before N. So one with a higher number than all segments has not begun yet.
    let segments = site.cluster.all().into_iter().map(|index| newest(site.data(index), "log-"));
    for (index, segment) in Vec::from_iter(segments).into_iter().enumerate() {
        while newest(site.data(index), "snapshot-") <= segment {
            site.must_run(index);
            let most = OVERDUE + 2 * site.caps[index];
            assert!(written < most, "a replica made no snapshot during {written} bytes of jobs");
            filler.pass(BATCH).await.expect("a small queue was refused");
            written += (BATCH * LONG) as u64;
        }
    }
    small.end()
}

/// The highest number among the finished files whose names begin so; 0 if there is none.
pub(crate) fn newest(folder: &Path, prefix: &str) -> u64 {
    let number = |file: fs::DirEntry| file.file_name().to_str()?.strip_prefix(prefix)?.parse().ok();
    fs::read_dir(folder).unwrap().flatten().filter_map(number).max().unwrap_or(0)
}
