//! A disk that loses what was not synced, as nastily as a real one may: each 512-byte sector keeps any version that it had
//! since it last became durable, a file any length, and names that were made or removed may be undone. A sync that fails
//! leaves pages that look clean and are not on the disk.

mod file;

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::rc::Rc;

use ftqueue::testing::{DISTRUSTED, Disk, PlantedBug};

use self::file::{File, SECTOR};
use crate::random::Random;

/// The folders of a data directory, besides that of the log.
const BODIES: &str = "bodies/";
const COPY: &str = "copy/";

/// A folder on a disk, shared by the storage that uses it and the world that breaks it. All folders share the space, and fail and
/// crash together.
#[derive(Clone, Default, Debug)]
pub(crate) struct SimDisk {
    state: Rc<RefCell<State>>,
    /// What the paths of its files begin with; nothing for the folder of the log.
    folder: &'static str,
    /// A planted bug: what the user of the folder forgets to do.
    forgets: Option<PlantedBug>,
}

#[derive(Clone, Default, Debug)]
struct State {
    /// By path.
    files: BTreeMap<String, File>,
    /// The names that survive a crash for sure.
    names: BTreeSet<String>,
    /// Files that were removed, until that is durable.
    removed: BTreeMap<String, File>,
    /// The capacity in bytes; none for unlimited.
    capacity: Option<u64>,
    /// Whether a write to a full disk succeeds and only the next sync fails, as with NFS.
    full_at_sync: bool,
    /// After this many further operations, all fail; none for never.
    fails_in: Option<u64>,
    /// The next write that is not empty is misdirected. This chooses where it lands, among the files that exist then.
    misdirects: Option<Random>,
    /// Whether a write was misdirected since the last query.
    misdirected: bool,
}

impl SimDisk {
    /// A disk whose user forgets to make something durable.
    pub(crate) fn with(planted: Option<PlantedBug>) -> Self {
        Self { forgets: planted, ..Self::default() }
    }

    /// The folder of the body files.
    pub(crate) fn bodies(&self) -> Self {
        let forgets = self.forgets.filter(|bug| {
            matches!(bug, PlantedBug::BodiesNotSynced | PlantedBug::BodyNameNotSynced)
        });
        Self { folder: BODIES, forgets, ..self.clone() }
    }

    /// The same, as merges use it.
    pub(crate) fn bodies_to_merge(&self) -> Self {
        match self.forgets {
            Some(PlantedBug::DeleteBeforeMerged | PlantedBug::NoMerge) => {
                Self { folder: BODIES, ..self.clone() }
            }
            _ => self.bodies(),
        }
    }

    /// The folder of what is copied from another replica.
    pub(crate) fn copied(&self) -> Self {
        Self { folder: COPY, forgets: None, ..self.clone() }
    }

    /// What is on it now, to be put back later.
    pub(crate) fn copy(&self) -> Self {
        let state = self.state.borrow();
        let files = state.files.iter();
        let files = files.map(|(path, file)| (path.clone(), File::of(file.present.clone())));
        let copy = State { full_at_sync: state.full_at_sync, ..State::of(files.collect()) };
        Self { state: Rc::new(RefCell::new(copy)), ..self.clone() }
    }

    /// Another disk, with only what would survive any crash.
    pub(crate) fn durable(&self) -> Self {
        let state = self.state.borrow();
        let named = state.files.iter().filter(|(path, _)| state.names.contains(*path));
        let files = named.map(|(path, file)| (path.clone(), file.durable())).collect();
        Self { state: Rc::new(RefCell::new(State::of(files))), forgets: None, ..self.clone() }
    }

    /// Its size and free space, in bytes; none if it is unlimited.
    pub(crate) fn room(&self) -> Option<(u64, u64)> {
        let state = self.state.borrow();
        state.capacity.zip(state.room().map(|room| room as u64))
    }

    /// The bytes of the folder's files.
    pub(crate) fn used(&self) -> u64 {
        let state = self.state.borrow();
        let files = state.files.iter().filter(|(path, _)| self.has(path));
        files.map(|(_, file)| file.present.len() as u64).sum()
    }

    /// Removes the folder's files.
    pub(crate) fn clear(&self) {
        self.state.borrow_mut().files.retain(|path, _| !self.has(path));
    }

    /// Whether a path is in this folder.
    fn has(&self, path: &str) -> bool {
        if self.folder.is_empty() { is_of_log(path) } else { path.starts_with(self.folder) }
    }

    fn path_of<'a>(&self, name: &'a str) -> Cow<'a, str> {
        if self.folder.is_empty() { name.into() } else { [self.folder, name].concat().into() }
    }

    /// Cuts the power. Returns whether anything was lost.
    pub(crate) fn crash(&self, random: &mut Random) -> bool {
        let mut state = self.state.borrow_mut();
        let state = &mut *state;
        let mut lost = false;
        for (name, file) in std::mem::take(&mut state.removed) {
            if random.per_mille(500) {
                state.files.entry(name).or_insert(file);
            }
        }
        let names = state.names.clone();
        state.files.retain(|name, _| names.contains(name) || random.per_mille(500));
        for file in state.files.values_mut() {
            lost |= file.crash(random);
        }
        state.names = state.files.keys().cloned().collect();
        state.fails_in = None;
        lost
    }

    /// Misdirects the next write to the log. It overwrites other data, and nothing arrives where the bytes belong.
    pub(crate) fn misdirect(&self, random: Random) {
        self.state.borrow_mut().misdirects = Some(random);
    }

    /// Whether the next write will be misdirected.
    pub(crate) fn misdirects(&self) -> bool {
        self.state.borrow().misdirects.is_some()
    }

    /// Whether a write was misdirected since the last query.
    pub(crate) fn has_misdirected(&self) -> bool {
        std::mem::take(&mut self.state.borrow_mut().misdirected)
    }

    /// All writes go where they belong from now on.
    pub(crate) fn aim_well(&self) {
        self.state.borrow_mut().misdirects = None;
    }

    /// A sector in the folder cannot be read any more.
    pub(crate) fn lose_a_sector(&self, random: &mut Random) {
        let mut state = self.state.borrow_mut();
        let files = state.files.iter_mut().filter(|(path, _)| self.has(path));
        let mut files: Vec<_> =
            files.map(|(_, file)| file).filter(|file| !file.present.is_empty()).collect();
        if files.is_empty() {
            return;
        }
        let which = random.below(files.len() as u64) as usize;
        let sectors = files[which].present.len().div_ceil(SECTOR);
        files[which].unreadable.insert(random.below(sectors as u64) as usize);
    }

    /// A file in the folder loses its end.
    pub(crate) fn cut_a_file(&self, random: &mut Random) {
        let mut state = self.state.borrow_mut();
        let mut files: Vec<_> = state.files.iter_mut().filter(|(path, _)| self.has(path)).collect();
        let which = random.below(files.len().max(1) as u64) as usize;
        if let Some((_, file)) = files.get_mut(which) {
            file.present.truncate(random.below(file.present.len() as u64 + 1) as usize);
        }
    }

    /// Sets the space in bytes, or makes it unlimited.
    pub(crate) fn limit(&self, capacity: Option<u64>) {
        let mut state = self.state.borrow_mut();
        let used = state.used();
        state.capacity = capacity.map(|free| used + free);
    }

    /// Sets whether syncs or writes report a full disk.
    pub(crate) fn find_out_at_sync(&self, late: bool) {
        self.state.borrow_mut().full_at_sync = late;
    }

    /// After this many further operations, everything that changes the disk fails.
    pub(crate) fn fail_after(&self, operations: u64) {
        self.state.borrow_mut().fails_in = Some(operations);
    }

    /// It works again, though the power did not go.
    pub(crate) fn work(&self) {
        self.state.borrow_mut().fails_in = None;
    }

    /// Flips a bit in the folder. Returns the file's path and the position.
    pub(crate) fn flip(&self, random: &mut Random) -> Option<(String, usize)> {
        let mut state = self.state.borrow_mut();
        let names: Vec<_> = state.files.keys().filter(|path| self.has(path)).cloned().collect();
        if names.is_empty() {
            return None;
        }
        let name = names[random.below(names.len() as u64) as usize].clone();
        let file = state.files.get_mut(&name)?;
        if file.present.is_empty() {
            return None;
        }
        let place = random.below(file.present.len() as u64) as usize;
        file.present[place] ^= 1 << random.below(8);
        Some((name, place))
    }

    /// Zeroes a sector. Returns whether that changed it.
    pub(crate) fn zero(&self, name: &str, sector: usize) -> bool {
        let mut state = self.state.borrow_mut();
        let file = state.files.get_mut(name).expect("a file");
        let to = ((sector + 1) * SECTOR).min(file.present.len());
        let part = file.present.get_mut(sector * SECTOR..to).unwrap_or_default();
        let had = part.iter().any(|byte| *byte != 0);
        part.fill(0);
        had
    }
}

fn is_of_log(path: &str) -> bool {
    !path.starts_with(BODIES) && !path.starts_with(COPY)
}

impl State {
    /// With these files, and their names durable.
    fn of(files: BTreeMap<String, File>) -> Self {
        Self { names: files.keys().cloned().collect(), files, ..Self::default() }
    }

    fn operation(&mut self) -> io::Result<()> {
        match &mut self.fails_in {
            Some(0) => Err(io::Error::other("the disk fails")),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn file(&mut self, name: &str) -> io::Result<&mut File> {
        self.files.get_mut(name).ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))
    }

    /// If the next write must be misdirected, writes these bytes over a part of some file from the start of a sector, or nowhere.
    /// Returns whether it did.
    fn elsewhere(&mut self, bytes: &[u8]) -> bool {
        let Some(mut random) = self.misdirects.take().filter(|_| !bytes.is_empty()) else {
            return false;
        };
        self.misdirected = true;
        let mut files: Vec<_> = self.files.iter_mut().filter(|(path, _)| is_of_log(path)).collect();
        let (_, file) = files.swap_remove(random.below(files.len() as u64) as usize);
        let sectors = file.present.len() / SECTOR;
        if sectors > 0 && random.per_mille(500) {
            let at = random.below(sectors as u64) as usize * SECTOR;
            let end = (at + bytes.len()).min(file.present.len());
            file.present[at..end].copy_from_slice(&bytes[..end - at]);
        }
        true
    }

    fn room(&self) -> Option<usize> {
        self.capacity.map(|capacity| capacity.saturating_sub(self.used()) as usize)
    }

    fn used(&self) -> u64 {
        self.files.values().map(|file| file.present.len() as u64).sum()
    }
}

impl Disk for SimDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        let state = self.state.borrow();
        let paths = state.files.keys().filter(|path| self.has(path));
        Ok(paths.map(|path| path[self.folder.len()..].to_owned()).collect())
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.state.borrow_mut().file(&self.path_of(name))?.read(0, usize::MAX)
    }

    fn read_at(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.state
            .borrow_mut()
            .file(&self.path_of(name))?
            .read(offset as usize, offset as usize + length)
    }

    fn length(&self, name: &str) -> io::Result<u64> {
        Ok(self.state.borrow_mut().file(&self.path_of(name))?.present.len() as u64)
    }

    fn create(&mut self, name: &str) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        state.operation()?;
        if self.forgets == Some(PlantedBug::DistrustNotMarked) && name == DISTRUSTED {
            return Ok(());
        }
        if state.room() == Some(0)
            || self.forgets == Some(PlantedBug::NoMerge) && self.folder == BODIES
        {
            return Err(io::Error::from(io::ErrorKind::StorageFull));
        }
        let known = state.files.insert(self.path_of(name).into(), File::default());
        assert!(known.is_none(), "{name} is created again");
        Ok(())
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        state.operation()?;
        let room = state.room().filter(|_| !state.full_at_sync);
        let elsewhere = self.folder.is_empty() && state.elsewhere(bytes);
        let file = state.file(&self.path_of(name))?;
        let offset = offset as usize;
        assert!(offset <= file.present.len(), "{name} is written with a hole");
        let grows = (offset + bytes.len()).saturating_sub(file.present.len());
        // A write that does not fit may leave a part of it.
        let fits = room.is_none_or(|room| grows <= room);
        let written = if fits { bytes } else { &bytes[..bytes.len() / 2] };
        let end = offset + written.len();
        file.note(offset, end);
        file.present.resize(end.max(file.present.len()), 0);
        if elsewhere {
            return Ok(());
        }
        file.present[offset..end].copy_from_slice(written);
        if fits { Ok(()) } else { Err(io::Error::from(io::ErrorKind::StorageFull)) }
    }

    fn truncate(&mut self, name: &str, length: u64) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        state.operation()?;
        let file = state.file(&self.path_of(name))?;
        file.note(length as usize, file.present.len());
        file.present.truncate(length as usize);
        Ok(())
    }

    fn sync(&mut self, name: &str) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        let works = state.operation();
        if self.forgets == Some(PlantedBug::SnapshotNotSynced) && name.starts_with("snapshot") {
            return works;
        }
        if self.forgets == Some(PlantedBug::BodiesNotSynced) && self.folder == BODIES {
            return works;
        }
        let overfull = state.capacity.is_some_and(|capacity| state.used() > capacity);
        let file = state.file(&self.path_of(name))?;
        if works.is_ok() && overfull {
            file.dropped();
            return Err(io::Error::from(io::ErrorKind::StorageFull));
        }
        match works {
            Ok(()) => file.synced(),
            Err(_) => file.dirty.clear(),
        }
        works
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        state.operation()?;
        if self.forgets == Some(PlantedBug::DistrustNotMarked) && name == DISTRUSTED {
            return Ok(());
        }
        let file = state
            .files
            .remove(&*self.path_of(name))
            .ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        state.removed.insert(self.path_of(name).into(), file);
        Ok(())
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        state.operation()?;
        let file = state.files.remove(&*self.path_of(from)).ok_or(io::ErrorKind::NotFound)?;
        // A crash may leave either name, or both, or, where the first one was not durable, none.
        state.removed.insert(self.path_of(from).into(), file.clone());
        let known = state.files.insert(self.path_of(to).into(), file);
        assert!(known.is_none(), "{to} is there already");
        Ok(())
    }

    fn sync_names(&mut self) -> io::Result<()> {
        let mut state = self.state.borrow_mut();
        state.operation()?;
        let snapshot = state.files.keys().any(|name| name.starts_with("snapshot"));
        if self.forgets == Some(PlantedBug::SnapshotNameNotSynced) && snapshot {
            return Ok(());
        }
        let forgets_bodies = matches!(
            self.forgets,
            Some(PlantedBug::BodyNameNotSynced | PlantedBug::DeleteBeforeMerged)
        );
        if forgets_bodies && self.folder == BODIES {
            return Ok(());
        }
        let State { files, names, removed, .. } = &mut *state;
        names.retain(|path| !self.has(path) || files.contains_key(path));
        for path in files.keys().filter(|path| self.has(path)) {
            if !names.contains(path) {
                names.insert(path.clone());
            }
        }
        removed.retain(|path, _| !self.has(path));
        Ok(())
    }

    fn path(&self, name: &str) -> PathBuf {
        PathBuf::from(&*self.path_of(name))
    }
}
