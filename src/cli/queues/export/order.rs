//! Jobs are found by id, but a job can stand later in its group than its id says. Its line is held back until its place comes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, BufWriter, Seek as _, Write};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};

/// Beyond so many bytes, the held lines go to a file.
const IN_MEMORY: usize = 8 << 20;

/// The id that a job stands behind, its turn there, and its own id.
pub(super) type Key = [u64; 3];

/// The lines that wait for their places.
#[derive(Default)]
pub(super) struct Held {
    lines: BTreeMap<Key, String>,
    bytes: usize,
    /// Sorted runs of lines. Each line has its key and its length before it.
    file: Option<File>,
    /// The next line of each run: where it is, and where the run ends.
    runs: BTreeMap<Key, (Range<u64>, u64)>,
}

impl Held {
    pub(super) fn add(&mut self, key: Key, line: String) -> io::Result<()> {
        self.bytes += line.len();
        self.lines.insert(key, line);
        if self.bytes <= IN_MEMORY {
            return Ok(());
        }
        self.spill().map_err(|error| {
            io::Error::other(format!("cannot write a temporary file, see TMPDIR: {error}"))
        })
    }

    /// Writes the lines that stand behind ids up to this one, in their order.
    pub(super) fn release(&mut self, through: u64, out: &mut impl Write) -> io::Result<()> {
        loop {
            let firsts = self.lines.keys().next().into_iter().chain(self.runs.keys().next());
            let Some(&key) = firsts.min().filter(|key| key[0] <= through) else { return Ok(()) };
            if let Some(line) = self.lines.remove(&key) {
                self.bytes -= line.len();
                out.write_all(line.as_bytes())?;
            } else if let Some(((at, end), file)) = self.runs.remove(&key).zip(self.file.as_ref()) {
                let mut line = vec![0; (at.end - at.start) as usize];
                file.read_exact_at(&mut line, at.start)?;
                out.write_all(&line)?;
                self.add_run(at.end..end)?;
            }
        }
    }

    fn spill(&mut self) -> io::Result<()> {
        let mut file = BufWriter::new(self.file.take().map_or_else(nameless_file, Ok)?);
        let start = file.stream_position()?;
        for ([behind, turn, id], line) in std::mem::take(&mut self.lines) {
            let head = [behind, turn, id, line.len() as u64].map(u64::to_le_bytes);
            file.write_all(head.as_flattened())?;
            file.write_all(line.as_bytes())?;
        }
        let end = file.stream_position()?;
        (self.file, self.bytes) = (Some(file.into_inner()?), 0);
        self.add_run(start..end)
    }

    fn add_run(&mut self, run: Range<u64>) -> io::Result<()> {
        let Some(file) = self.file.as_ref().filter(|_| !run.is_empty()) else { return Ok(()) };
        let mut head = [[0_u8; 8]; 4];
        file.read_exact_at(head.as_flattened_mut(), run.start)?;
        let [key @ .., length] = head.map(u64::from_le_bytes);
        let start = run.start + size_of_val(&head) as u64;
        self.runs.insert(key, (start..start + length, run.end));
        Ok(())
    }
}

/// No other user can read it, and it ends with the process.
fn nameless_file() -> io::Result<File> {
    let name = format!("ftqueue-export-{:x}", RandomState::new().hash_one(0));
    let path = std::env::temp_dir().join(name);
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
    fs::remove_file(path).map(|()| file)
}
