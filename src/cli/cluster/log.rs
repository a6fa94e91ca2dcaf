//! Follows the replicas' logs for the person who watches the cluster.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

/// How much of a log is read at a time, in bytes.
const MOST: u64 = 1 << 20;

/// A replica's log, followed while it is written.
pub(super) struct Log {
    file: File,
    /// The last line, as far as it has come.
    unfinished: Vec<u8>,
}

impl Log {
    /// Follows a log from its current end. What is before that belongs to an earlier run.
    ///
    /// # Errors
    /// When it can neither be read nor made.
    pub(super) fn follow(path: &Path) -> io::Result<Self> {
        let mut file = File::options().create(true).append(true).read(true).open(path)?;
        file.seek(SeekFrom::End(0))?;
        Ok(Self { file, unfinished: Vec::new() })
    }

    /// The lines that have come since the last time.
    pub(super) fn news(&mut self) -> Vec<String> {
        // Best effort: the output is only for people.
        (&mut self.file).take(MOST).read_to_end(&mut self.unfinished).ok();
        let end =
            self.unfinished.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        let whole: Vec<u8> = self.unfinished.drain(..end).collect();
        String::from_utf8_lossy(&whole).lines().map(str::to_owned).collect()
    }
}

/// The part of a line that matters to somebody who tries out the cluster: warnings, errors, and output that is not a log
/// line, such as a process's last message.
pub(super) fn matters(line: &str) -> Option<&str> {
    let mut rest = line.splitn(2, ' ');
    let (time, rest) = (rest.next()?, rest.next().unwrap_or_default().trim_start());
    let is_time = time.starts_with(|first: char| first.is_ascii_digit()) && time.ends_with('Z');
    match is_time {
        true if ["INFO ", "DEBUG ", "TRACE "].iter().any(|level| rest.starts_with(level)) => None,
        true => Some(rest),
        false => Some(line),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn lines_are_told_once_and_whole() {
        let mut written = tempfile::NamedTempFile::new().unwrap();
        writeln!(written, "of an earlier run").unwrap();
        let mut log = Log::follow(written.path()).unwrap();
        assert_eq!(log.news(), [""; 0]);
        write!(written, "one\ntwo\nthr").unwrap();
        assert_eq!(log.news(), ["one", "two"]);
        writeln!(written, "ee").unwrap();
        assert_eq!(log.news(), ["three"]);
    }

    #[test]
    fn warnings_and_last_words_matter() {
        let time = "2026-07-01T12:30:05.000123Z";
        assert_eq!(matters(&format!("{time}  INFO serving calls")), None);
        assert_eq!(matters(&format!("{time} DEBUG status")), None);
        assert_eq!(matters(&format!("{time}  WARN disk full")), Some("WARN disk full"));
        assert_eq!(matters(&format!("{time} ERROR damage")), Some("ERROR damage"));
        assert_eq!(matters("error: no room"), Some("error: no room"));
        assert_eq!(matters("thread 'x' panicked at"), Some("thread 'x' panicked at"));
    }
}
