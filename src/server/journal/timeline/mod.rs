//! What operators did to queues. It is short, so it is all in memory, and its file is replaced as a whole. The events of a
//! large purge therefore cannot push out the line that says who did it.
//!
//! ```text
//! timeline  a frame for each line:  rank | QueueAction, as protobuf
//! ```

mod lines;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use std::{fs, mem};

use prost::Message as _;

use self::lines::Lines;
pub(crate) use self::lines::{Line, Rank};
use super::frame::{frame, frames};
use super::segment::{create, read};
use super::{Settings, locked};
use crate::core::jobs::queue::{Action, Queues};
use crate::model::operation::Name;
use crate::model::operation::work::job_event::{Position, QueueTag, Stamp};
use crate::net::proto::QueueAction;

const FILE: &str = "timeline";
const NEW_FILE: &str = "timeline.new";
/// No more than this is read of the file, in bytes. Only a damaged one is longer.
const LONGEST: u64 = 8 << 20;
/// The least time between two writes, in milliseconds. After a crash, the log gives the last actions again.
const PAUSE: u64 = 1_000;

pub(crate) struct Timeline {
    folder: PathBuf,
    keep: Duration,
    /// Whether a file in the folder is that of another cluster.
    is_new: bool,
    /// The only lock that the replication thread takes.
    waiting: Mutex<Vec<(Action, Stamp)>>,
    lines: OnceLock<Mutex<Lines>>,
    /// When the file was last written. The writer holds it, so readers never wait for a write.
    written: Mutex<u64>,
}

impl Timeline {
    pub(super) fn new(folder: PathBuf, settings: &Settings) -> Self {
        let (waiting, lines, written) = Default::default();
        Self {
            folder,
            keep: settings.retention.time,
            is_new: settings.is_new,
            waiting,
            lines,
            written,
        }
    }

    /// Takes an action. It never waits for the disk.
    pub(crate) fn add(&self, action: Action, stamp: Stamp) {
        let mut waiting = locked(&self.waiting);
        waiting.push((action, stamp));
        Action::thin_out(&mut waiting, |(action, _)| action);
    }

    /// The lines of the queues that are `wanted`, newest first. Can block.
    pub(crate) fn list(&self, now: u64, wanted: impl Fn(&str) -> bool) -> Vec<Line> {
        self.current(now).all.iter().rev().filter(|it| wanted(&it.action.queue)).cloned().collect()
    }

    /// The queues that were deleted in the round of `end`. An accepted loss can have undone earlier deletions. Can block.
    pub(super) fn deleted(&self, now: u64, end: Position) -> BTreeSet<QueueTag> {
        let (lines, mut deleted) = (self.current(now), BTreeSet::new());
        let start = Position { entry: 0, index: 0, ..end }.to_string();
        let actions = lines.all.iter().map(|it| &it.action);
        for action in actions.filter(|it| it.kind == "deleted" && it.last_position >= start) {
            deleted.insert(Queues::tag_of_deleted(action.queue_id, &Name::from(&*action.queue)));
        }
        deleted
    }

    /// Takes in what waits, and writes the file if that is due. Blocks.
    pub(super) fn tend(&self, now: u64) {
        drop(self.current(now));
        if now.abs_diff(*locked(&self.written)) >= PAUSE {
            self.save(now);
        }
    }

    /// Writes the file if a line has changed. After a failure, the next call tries again. Blocks.
    pub(crate) fn save(&self, now: u64) {
        let (mut written, mut lines) = (locked(&self.written), self.current(now));
        if mem::take(&mut lines.has_changed) {
            let bytes: Vec<u8> = lines.all.iter().flat_map(encoded).collect();
            drop(lines);
            *written = now;
            if self.write(&bytes).is_err() {
                self.current(now).has_changed = true;
            }
        }
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let new = self.folder.join(NEW_FILE);
        fs::create_dir_all(&self.folder)?;
        create(&new)?.write_all(bytes)?;
        fs::rename(new, self.folder.join(FILE))
    }

    fn current(&self, now: u64) -> MutexGuard<'_, Lines> {
        let mut lines = locked(self.lines.get_or_init(|| Mutex::new(self.load())));
        let waiting = mem::take(&mut *locked(&self.waiting));
        waiting
            .into_iter()
            .for_each(|(action, stamp)| lines.add(action.is_routine(), message(action, stamp)));
        lines.forget(now.saturating_sub(u64::try_from(self.keep.as_millis()).unwrap_or(u64::MAX)));
        lines
    }

    fn load(&self) -> Lines {
        let file = read(&self.folder.join(FILE), LONGEST);
        match self.is_new {
            true => Lines { has_changed: !file.is_empty(), ..Lines::default() },
            false => Lines { all: frames(&file).map_while(decoded).collect(), has_changed: false },
        }
    }
}

fn encoded(line: &Line) -> Vec<u8> {
    frame(line.action.encoded_len(), |writer| {
        writer.u8(line.rank as u8);
        writer.bytes(&line.action.encode_to_vec());
    })
}

fn decoded(content: &[u8]) -> Option<Line> {
    let (rank, action) = content.split_first()?;
    let rank = *[Rank::Routine, Rank::Change, Rank::Loss].get(usize::from(*rank))?;
    Some(Line { rank, action: QueueAction::decode(action).ok()? })
}

fn message(action: Action, stamp: Stamp) -> QueueAction {
    let loss = action.is_loss();
    let Action { position, kind, queue, queue_id, count, detail, ids, actor, .. } = action;
    let (time_ms, late) = actor.as_ref().map_or((stamp.time, stamp.is_late), |it| (it.time, false));
    let (caller, address) = actor.map(|it| (it.caller, it.address)).unwrap_or_default();
    QueueAction {
        kind: kind.to_owned(),
        queue,
        queue_id,
        count,
        detail,
        caller,
        address,
        time_ms,
        late,
        sequence: position.entry,
        first_position: position.to_string(),
        last_position: position.to_string(),
        first_id: ids.start,
        next_id: ids.end,
        loss,
    }
}
