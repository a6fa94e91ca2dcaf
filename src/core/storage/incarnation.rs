//! The replica's incarnation number. No two incarnations can have the same number: it is part of message names, and of the
//! keys that seal datagrams.

use std::fmt::Write as _;
use std::io;

use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom as _, SystemRandom};

use super::directory::DataDirectory;
use super::disk::Disk as _;
use super::error::Error;
use super::foreign::refuse_foreign;
use super::log::{SEGMENT_LENGTH, Storage};
use super::names::{name_of, segment_of, snapshot_of};
use super::segment::{SEGMENT_HEADER_LEN, SegmentHeader};
use super::version::{FORMAT_BEFORE, is_read, of_other_format};
use crate::core::messages::entry::Record;
use crate::model::types::{Incarnation, ReplicaId};

/// The file's name.
const FILE: &str = "incarnation";
/// The most numbers that are skipped when the next incarnation is chosen at random.
const MOST_SKIPPED: u64 = 1 << 20;
/// The clock is capped at this, in milliseconds since 1970: the year 2248. That leaves numbers for further incarnations in
/// the generation.
const LATEST: u64 = 1 << 43;
/// What the first line begins with; the oldest format that a program must know follows.
const TITLE: &str = "ftqueue incarnation ";
/// The limit on the file's size, in bytes. Even with the longest cluster name, the file is far smaller.
const LIMIT: u64 = 4_096;

/// Whose directory it is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Owner {
    /// The cluster's name: one line.
    pub cluster: String,
    /// The replica.
    pub replica: ReplicaId,
}

impl Owner {
    /// A hash of it, which the log's files carry.
    pub(crate) fn hash(&self) -> u64 {
        let digest = digest(&SHA256, format!("{}\n{}", self.replica.0, self.cluster).as_bytes());
        digest.as_ref().iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
    }
}

impl DataDirectory {
    /// The last incarnation that this directory has seen, or 0 if none. Creates the log of a new directory.
    ///
    /// # Errors
    /// [`Error::Foreign`] if the directory has another owner or format, [`Error::Damaged`] if it lacks a file that every
    /// incarnation leaves, [`Error::Failed`].
    pub(crate) fn last_incarnation(&self, owner: &Owner) -> Result<Incarnation, Error> {
        // Only this file names the directory's owner. The log's files have only a hash of it.
        let known = self.read_owner();
        if let Ok(Some((stored, _))) = &known
            && stored != owner
        {
            return Err(self.of_another(stored, owner));
        }
        refuse_foreign(&self.folder(), owner.hash())?;
        let damaged =
            |detail: &str| Error::Damaged { path: self.path_of(FILE), detail: detail.to_owned() };
        let Some((_, last)) = known? else {
            // The log is created before this file. So if this file exists, a log exists too, or was lost.
            let (_, found) =
                Storage::open(self.folder(), owner.hash(), SEGMENT_LENGTH, &mut |_: Record| {})?;
            if found.records > 0 || found.snapshot.is_some() {
                return Err(damaged("it is missing, though there is a log"));
            }
            return Ok(Incarnation(0));
        };
        self.refuse_without_beginning()?;
        Ok(last)
    }

    /// The error for a directory whose owner is not the expected one.
    pub(crate) fn of_another(&self, stored: &Owner, taken_for: &Owner) -> Error {
        let detail = format!(
            "the data directory belongs to replica {} of cluster '{}', not to replica {} of '{}'. \
             Start it with the --id and --cluster-name of its first start, or of its restore. If those were a mistake, and it has never served, use an empty one",
            stored.replica.0, stored.cluster, taken_for.replica.0, taken_for.cluster
        );
        Error::Foreign { path: self.path_of(FILE), detail }
    }

    /// Fails if a replica has run here, but the beginning of its log is missing. Every incarnation leaves one, so what looks
    /// like a new log is a lost one.
    ///
    /// # Errors
    /// [`Error::Damaged`], [`Error::Failed`].
    pub(super) fn refuse_without_beginning(&self) -> Result<(), Error> {
        if !self.path_of(FILE).exists() {
            return Ok(());
        }
        let folder = self.folder();
        let failed = |source| {
            let path = folder.path("");
            Error::Failed { doing: "reading", path, source }
        };
        let names = folder.list().map_err(failed)?;
        let first = name_of(1);
        let lost = |what: &str| {
            let detail = format!("{what}, though the replica has lived before");
            Err(Error::Damaged { path: self.path_of(&first), detail })
        };
        if !names.iter().any(|name| segment_of(name).is_some()) {
            return lost("it is missing");
        }
        // The first header is durable before the first incarnation begins. A crash can leave only later segments half
        // created.
        let counts = !names.iter().any(|name| snapshot_of(name).is_some());
        let header = folder.read_at(&first, 0, SEGMENT_HEADER_LEN);
        if counts && header.is_ok_and(|header| SegmentHeader::decode(&header).is_err()) {
            return lost("its header cannot be read");
        }
        Ok(())
    }

    /// The directory's owner, and the last incarnation that it has seen.
    ///
    /// # Errors
    /// [`Error::Damaged`] if the file is missing or damaged, [`Error::Foreign`] if the directory has another format,
    /// [`Error::Failed`].
    pub(crate) fn owner_and_last_incarnation(&self) -> Result<(Owner, Incarnation), Error> {
        let missing = || {
            let detail = "it is missing".to_owned();
            Error::Damaged { path: self.path_of(FILE), detail }
        };
        self.read_owner()?.ok_or_else(missing)
    }

    /// The same; none if there is no such file.
    fn read_owner(&self) -> Result<Option<(Owner, Incarnation)>, Error> {
        let Some(bytes) = self.read(FILE, LIMIT)? else {
            return Ok(None);
        };
        let path = self.path_of(FILE);
        parse(&bytes).map(Some).map_err(|unusable| match unusable {
            Unusable::Damaged(why) => Error::Damaged { path, detail: why.to_owned() },
            Unusable::OfFormat(other) => of_other_format(&path, &other),
        })
    }

    /// Begins a new incarnation, in the generation of the last one. It is above the last one and, if the clock is right, not
    /// below those that a lost disk had seen. It is durable before this returns.
    ///
    /// If the clock gives no higher number, for example because it was once ahead, the next one is chosen at random.
    /// Otherwise restoring a copy of this file would repeat an incarnation, and the other replicas would mistake it for the
    /// one that they know.
    ///
    /// # Errors
    /// [`Error::Damaged`] if the generation has no further incarnation, [`Error::Failed`].
    pub(crate) fn begin_incarnation(
        &self,
        owner: &Owner,
        last: Incarnation,
        unix_milliseconds: u64,
    ) -> Result<Incarnation, Error> {
        let next = last.0.checked_add(1 + random_below(MOST_SKIPPED)?);
        let next = next.filter(|next| Incarnation(*next).generation() == last.generation());
        let next = next.ok_or_else(|| Error::Damaged {
            path: self.path_of(FILE),
            detail: "its number has no next one".to_owned(),
        })?;
        let by_clock = Incarnation::first_of(last.generation()).0 + unix_milliseconds.min(LATEST);
        let incarnation = Incarnation(if by_clock > last.0 { by_clock } else { next });
        self.replace_sector(FILE, print(owner, incarnation).as_bytes())?;
        Ok(incarnation)
    }
}

/// Whether this is the name of the incarnation file, or of its temporary replacement.
pub(super) fn is_of_incarnation(name: &str) -> bool {
    name.strip_suffix(".new").unwrap_or(name) == FILE
}

fn random_below(most: u64) -> Result<u64, Error> {
    let mut bytes = [0; 8];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| Error::Failed {
        doing: "taking random numbers for",
        path: FILE.into(),
        source: io::Error::other("the system gives none"),
    })?;
    Ok(u64::from_le_bytes(bytes) % most)
}

fn print(owner: &Owner, incarnation: Incarnation) -> String {
    let text = format!(
        "{TITLE}{FORMAT_BEFORE}\ncluster {}\nreplica {}\nincarnation {}\n",
        owner.cluster, owner.replica.0, incarnation.0
    );
    let checksum = checksum(&text);
    format!("{text}sha256 {checksum}\n")
}

/// Why the file cannot be used.
enum Unusable {
    Damaged(&'static str),
    /// It is intact, but has another format.
    OfFormat(String),
}

fn parse(bytes: &[u8]) -> Result<(Owner, Incarnation), Unusable> {
    let body = whole(bytes).map_err(Unusable::Damaged)?;
    let title = body.lines().next().unwrap_or_default();
    match title.strip_prefix(TITLE) {
        Some(format) if format.parse().is_ok_and(is_read) => {}
        Some(other) => return Err(Unusable::OfFormat(other.to_owned())),
        None => return Err(Unusable::Damaged("its first line is not its title")),
    }
    owner_and_incarnation(body).map_err(Unusable::Damaged)
}

/// Verifies the checksum, and returns the text before it.
fn whole(bytes: &[u8]) -> Result<&str, &'static str> {
    let text = str::from_utf8(bytes).map_err(|_| "it is not text")?;
    let end = text.rfind("\nsha256 ").ok_or("it has no checksum")?;
    let (body, last) = text.split_at(end + 1);
    let matches = last.strip_prefix("sha256 ") == Some(format!("{}\n", checksum(body)).as_str());
    if matches { Ok(body) } else { Err("its checksum does not match") }
}

fn owner_and_incarnation(body: &str) -> Result<(Owner, Incarnation), &'static str> {
    let mut lines = body.lines().skip(1);
    let mut value = |key: &str| lines.next()?.strip_prefix(key)?.strip_prefix(' ');
    let cluster = value("cluster").ok_or("its second line is not the cluster")?.to_owned();
    let replica = value("replica").and_then(|id| id.parse().ok()).ok_or("its replica is no id")?;
    let incarnation = value("incarnation")
        .and_then(|number| number.parse().ok())
        .ok_or("its incarnation is no number")?;
    Ok((Owner { cluster, replica: ReplicaId(replica) }, Incarnation(incarnation)))
}

fn checksum(text: &str) -> String {
    digest(&SHA256, text.as_bytes()).as_ref().iter().fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").expect("a string takes all");
        hex
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::core::messages::entry::Record;
    use crate::core::storage::{Append, distrust};
    use crate::model::types::ViewNumber;

    fn begin(directory: &DataDirectory, owner: &Owner, now: u64) -> Result<Incarnation, Error> {
        directory.begin_incarnation(owner, directory.last_incarnation(owner)?, now)
    }

    fn owner() -> Owner {
        Owner { cluster: "sha256 of queues".to_owned(), replica: ReplicaId(2) }
    }

    #[test]
    fn incarnations_rise_whatever_the_clock_says() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        let next = |now| begin(&directory, &owner(), now).unwrap().0;
        let mut last = next(0);
        assert!(last > 0);
        for time in [1 << 21, 1 << 21, 10, 1 << 40] {
            let incarnation = next(time);
            assert!(
                if time > last { incarnation == time } else { incarnation > last },
                "{incarnation} after {last}"
            );
            last = incarnation;
        }
    }

    #[test]
    fn a_restored_copy_of_the_file_leads_to_another_incarnation() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        // The clock was ahead once.
        begin(&directory, &owner(), 1 << 50).unwrap();
        let path = temporary.path().join(FILE);
        let copy = fs::read(&path).unwrap();
        let incarnations: Vec<_> = (0..4)
            .map(|_| {
                fs::write(&path, &copy).unwrap();
                begin(&directory, &owner(), 1 << 40).unwrap()
            })
            .collect();
        // All four are alike once in 10^18 runs.
        assert!(
            incarnations.iter().any(|incarnation| *incarnation != incarnations[0]),
            "{incarnations:?}"
        );
    }

    #[test]
    fn any_changed_byte_is_found() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        begin(&directory, &owner(), 7).unwrap();
        let path = temporary.path().join(FILE);
        let good = fs::read(&path).unwrap();
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            fs::write(&path, &bad).unwrap();
            let error = begin(&directory, &owner(), 7).unwrap_err();
            assert!(matches!(error, Error::Damaged { .. }), "byte {at}: {error}");
            fs::write(&path, &good[..at]).unwrap();
            let error = begin(&directory, &owner(), 7).unwrap_err();
            assert!(matches!(error, Error::Damaged { .. }), "cut at {at}: {error}");
        }
        fs::write(&path, [good.as_slice(), b"x"].concat()).unwrap();
        std::assert_matches!(begin(&directory, &owner(), 7), Err(Error::Damaged { .. }));
        fs::write(&path, &good).unwrap();
        assert!(begin(&directory, &owner(), 7).unwrap() > Incarnation(7));
    }

    #[test]
    fn one_without_the_other_is_damage() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        begin(&directory, &owner(), 7).unwrap();
        let log = temporary.path().join(name_of(1));
        let empty = fs::read(&log).unwrap();
        fs::remove_file(&log).unwrap();
        let error = begin(&directory, &owner(), 7).unwrap_err();
        assert!(matches!(&error, Error::Damaged { path, .. } if *path == log), "{error}");

        for length in [0, 1, empty.len() - 1] {
            fs::write(&log, &empty[..length]).unwrap();
            let error = begin(&directory, &owner(), 7).unwrap_err();
            assert!(matches!(&error, Error::Damaged { path, .. } if *path == log), "{error}");
            assert_eq!(fs::read(&log).unwrap(), &empty[..length]);
        }

        // A start can crash before it writes the incarnation file, but then the log has no records.
        fs::remove_file(temporary.path().join(FILE)).unwrap();
        fs::write(&log, &empty).unwrap();
        assert_eq!(begin(&directory, &owner(), 7).unwrap(), Incarnation(7));
        let opened =
            Storage::open(directory.folder(), owner().hash(), SEGMENT_LENGTH, &mut |_: Record| {});
        let (mut storage, _) = opened.unwrap();
        let view = ViewNumber { round: 1, proposer: ReplicaId(2) };
        assert_eq!(storage.append(&[Record::Promise(view)]).unwrap(), Append::Written);
        assert_eq!(storage.sync().unwrap(), Append::Written);
        fs::remove_file(temporary.path().join(FILE)).unwrap();
        let error = begin(&directory, &owner(), 7).unwrap_err();
        assert!(matches!(error, Error::Damaged { .. }), "{error}");
    }

    #[test]
    fn the_last_number_has_no_next() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        for last in [Incarnation::first_of(1).0 - 1, u64::MAX] {
            let next = directory.begin_incarnation(&owner(), Incarnation(last), 7);
            std::assert_matches!(next, Err(Error::Damaged { .. }));
        }
    }

    #[test]
    fn a_generation_lasts_whatever_the_clock_says() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        assert_eq!(begin(&directory, &owner(), u64::MAX).unwrap().generation(), 0);
        let first =
            directory.begin_incarnation(&owner(), Incarnation::first_of(3), 1 << 40).unwrap();
        assert_eq!((first.generation(), first.within_generation()), (3, 1 << 40));
        for now in [0, 1 << 41, u64::MAX, 0] {
            assert_eq!(begin(&directory, &owner(), now).unwrap().generation(), 3);
        }
    }

    /// The files state their format, and a directory with another format is left unchanged.
    #[test]
    fn a_directory_of_another_format_is_refused() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        begin(&directory, &owner(), 7).unwrap();
        let path = temporary.path().join(FILE);
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("ftqueue incarnation 3\n"), "{text}");
        let log = fs::read(temporary.path().join(name_of(1))).unwrap();
        assert_eq!(&log[..8], b"FTQLOG\0\x03");

        let body = text.rsplit_once("sha256").unwrap().0.replace("incarnation 3", "incarnation 1");
        let of_before = format!("{body}sha256 {}\n", checksum(&body));
        fs::write(&path, &of_before).unwrap();
        let error = begin(&directory, &owner(), 7).unwrap_err();
        let refused = "has format 1, of another version of FTQueue; this one has format 8";
        assert!(matches!(error, Error::Foreign { .. }), "{error}");
        assert!(error.to_string().ends_with(refused), "{error}");
        assert_eq!(fs::read_to_string(&path).unwrap(), of_before);

        // The log states its format too, whatever happened to the incarnation file, unless the log itself is damaged.
        fs::remove_file(&path).unwrap();
        let file = temporary.path().join(name_of(1));
        let mut bytes = log.clone();
        bytes[7] = 1;
        fs::write(&file, &bytes).unwrap();
        let error = begin(&directory, &owner(), 7).unwrap_err();
        assert!(matches!(error, Error::Damaged { .. }), "{error}");
        let check = digest(&SHA256, &bytes[..40]);
        bytes[40..56].copy_from_slice(&check.as_ref()[..16]);
        fs::write(&file, &bytes).unwrap();
        let error = begin(&directory, &owner(), 7).unwrap_err();
        assert!(matches!(error, Error::Foreign { .. }), "{error}");
        assert!(error.to_string().ends_with(refused), "{error}");
        for other in [text.as_str(), "damaged", ""] {
            fs::write(&path, other).unwrap();
            let error = begin(&directory, &owner(), 7).unwrap_err();
            assert!(matches!(error, Error::Foreign { .. }), "{error}");
            assert_eq!(fs::read_to_string(&path).unwrap(), other);
        }
        distrust(&mut directory.folder()).unwrap();
        let opened =
            Storage::open(directory.folder(), owner().hash(), SEGMENT_LENGTH, &mut |_: Record| {});
        std::assert_matches!(opened, Err(Error::Foreign { .. }));
        assert_eq!(fs::read(&file).unwrap(), bytes);
    }

    #[test]
    fn a_directory_belongs_to_one_replica_of_one_cluster() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(temporary.path()).unwrap();
        begin(&directory, &owner(), 7).unwrap();
        for other in [
            Owner { replica: ReplicaId(1), ..owner() },
            Owner { cluster: "another".to_owned(), ..owner() },
        ] {
            let error = begin(&directory, &other, 7).unwrap_err();
            assert!(matches!(error, Error::Foreign { .. }), "{error}");
            assert!(error.to_string().contains("belongs to replica 2 of cluster"), "{error}");
        }

        // The log names its owner too, whatever happened to the incarnation file.
        let (path, log) = (temporary.path().join(FILE), temporary.path().join(name_of(1)));
        let (incarnation, whole) = (fs::read(&path).unwrap(), fs::read(&log).unwrap());
        let other = Owner { replica: ReplicaId(1), ..owner() };
        let damaged = &incarnation[..incarnation.len() - 1];
        fs::write(&path, damaged).unwrap();
        let error = begin(&directory, &other, 7).unwrap_err();
        assert!(matches!(error, Error::Foreign { .. }), "{error}");
        std::assert_matches!(begin(&directory, &owner(), 7), Err(Error::Damaged { .. }));
        fs::remove_file(&path).unwrap();
        distrust(&mut directory.folder()).unwrap();
        let error = begin(&directory, &other, 7).unwrap_err();
        assert!(matches!(error, Error::Foreign { .. }), "{error}");
        assert_eq!(fs::read(&log).unwrap(), whole);
    }
}
