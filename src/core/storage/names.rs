//! The names of the log's files.

/// Marks that acks run ahead of the disk, so that a crash can lose acked writes.
pub(super) const AHEAD: &str = "acks-ahead-of-disk";

/// Marks the other files as untrusted, until a new log has recorded the loss.
pub const DISTRUSTED: &str = "not-to-be-trusted";

/// The files that say that a directory was served with `--callers`, or only with `--tls-client-ca`.
pub(crate) const SERVED_WITH_CALLERS: &str = "served-with-callers";
pub(crate) const SERVED_WITH_CLIENT_CA: &str = "served-with-client-ca";
/// Both, the stronger first. A backup has the place of one.
pub(super) const GUARDS: [&str; 2] = [SERVED_WITH_CALLERS, SERVED_WITH_CLIENT_CA];

/// Says that the replica can make a new cluster.
pub(super) const NEW_CLUSTER: &str = "new-cluster";

/// The suffix of a file that is still being written.
pub(super) const UNFINISHED: &str = ".new";

/// A segment's file.
pub(super) fn name_of(segment: u64) -> String {
    format!("log-{segment:020}")
}

/// The segment number in a file name, if it names a segment.
pub(super) fn segment_of(name: &str) -> Option<u64> {
    let number = name.strip_prefix("log-")?.parse().ok().filter(|number| *number > 0)?;
    (name_of(number) == name).then_some(number)
}

/// The file name of a snapshot.
pub(super) fn snapshot_name(segment: u64) -> String {
    format!("snapshot-{segment:020}")
}

/// The segment number in a file name, if it names a snapshot.
pub(super) fn snapshot_of(name: &str) -> Option<u64> {
    let number = name.strip_prefix("snapshot-")?.parse().ok().filter(|number| *number > 0)?;
    (snapshot_name(number) == name).then_some(number)
}

/// The newest snapshot among these files.
pub(super) fn newest(names: &[String]) -> Option<u64> {
    names.iter().filter_map(|name| snapshot_of(name)).max()
}

/// Whether a file is a snapshot's, finished or not.
pub(super) fn is_snapshots(name: &str) -> bool {
    snapshot_of(name).is_some() || is_unfinished(name)
}

/// Whether a file is a snapshot that was not written to its end.
pub(super) fn is_unfinished(name: &str) -> bool {
    name.strip_suffix(UNFINISHED).is_some_and(|name| snapshot_of(name).is_some())
}

/// Whether the snapshot before segment `first` replaces a file, or the file is an unfinished snapshot.
pub(super) fn is_superseded(name: &str, first: u64) -> bool {
    let number = segment_of(name).or_else(|| snapshot_of(name));
    number.is_some_and(|number| number < first) || is_unfinished(name)
}

/// Whether a file is a part of what a replica's storage holds.
pub(super) fn is_of_log(name: &str) -> bool {
    segment_of(name).is_some() || is_snapshots(name) || name == AHEAD
}
