//! The summary of a backup that commands print.

use std::path::PathBuf;

use serde_json::{Value, json};

use crate::cli::flags::arguments::is_stream;
use crate::cli::output::utc::utc;
use crate::core::storage::BackupHeader;

/// A backup that was read from beginning to end.
pub(crate) struct Summary {
    /// Where it is, or `-`.
    pub(crate) file: PathBuf,
    /// Which state it holds.
    pub(crate) header: BackupHeader,
    /// Its length.
    pub(crate) bytes: u64,
    /// The checksum that identifies it.
    pub(crate) check: [u8; 16],
}

impl Summary {
    /// The checksum as the text and the JSON show it.
    pub(crate) fn check_in_hex(&self) -> String {
        format!("{:032x}", u128::from_be_bytes(self.check))
    }

    /// None for a backup from before clusters had ids.
    fn cluster_id(&self) -> Option<String> {
        (self.header.cluster_id != 0).then(|| format!("{:016x}", self.header.cluster_id))
    }

    /// Lines for people.
    pub(crate) fn text(&self) -> String {
        let BackupHeader { cluster, replica, unix_milliseconds, sequence, queues, items, .. } =
            &self.header;
        let file =
            if is_stream(&self.file) { "(stream)".into() } else { self.file.to_string_lossy() };
        let id = self.cluster_id().map(|id| format!(" ({id})")).unwrap_or_default();
        format!(
            "backup   {file} of {} bytes, check {}\nmade     by replica {} of cluster {cluster}{id}, at {}\n\
             holds    queues {queues}, jobs {items}, through operation {sequence}",
            self.bytes,
            self.check_in_hex(),
            replica.0,
            utc(*unix_milliseconds),
        )
    }

    /// The same for machines.
    pub(crate) fn object(&self) -> Value {
        let BackupHeader { cluster, replica, unix_milliseconds, sequence, queues, items, .. } =
            &self.header;
        json!({
            "file": self.file.to_string_lossy(),
            "bytes": self.bytes,
            "check": self.check_in_hex(),
            "cluster": cluster,
            "cluster_id": self.cluster_id(),
            "replica": replica.0,
            "unix_ms": unix_milliseconds,
            "sequence": sequence,
            "queues": queues,
            "items": items,
        })
    }
}
