//! Finds jobs in a backup file. As in a replica, the state is in memory, and long bodies stay on disk.

use std::fs::File;
use std::io::{self, BufReader};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use crate::cli::output::progress::Progress;
use crate::core::jobs::queue::{Limits, Lookup, Queues};
use crate::core::storage::{BackupHeader, BackupReader, Error};
use crate::model::operation::Name;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::{Content, Item, QueueSummary};
use crate::model::types::Stub;
use crate::net::proto;
use crate::server::api::offline;

/// A backup whose checksums are right.
pub(super) struct Backup {
    pub(super) header: BackupHeader,
    queues: Queues,
    path: PathBuf,
    file: File,
    /// The number of each long body, rising, and where it begins in the file.
    offsets: Vec<(u64, u64)>,
}

impl Backup {
    /// Reads the whole file once. So damage is found before the first job is written.
    pub(super) fn read(path: &Path) -> Result<Self, Error> {
        let failed = |source| Error::Failed { doing: "opening", path: path.to_owned(), source };
        if path == Path::new("-") || !path.metadata().map_err(failed)?.is_file() {
            return Err(failed(io::Error::other(
                "it must be a regular file, because it is read twice",
            )));
        }
        let (file, progress) = (File::open(path).map_err(failed)?, Progress::new("reading", false));
        progress.expect(file.metadata().map_err(failed)?.len());
        let (mut reader, header) =
            BackupReader::begin(BufReader::new(progress.reader(&file)), path)?;
        let (mut queues, mut offsets) = (Queues::new(Limits::DEFAULT), Vec::new());
        while let Some(part) = reader.part()? {
            queues.read_part(&part).map_err(|malformed| reader.bad(malformed.0))?;
            // A body reaches to the end of its part.
            let stubs = queues.bodies().all_loose().map(|(stub, _)| stub);
            offsets
                .extend(stubs.map(|stub| (stub.number, reader.bytes() - u64::from(stub.length))));
            queues.bodies_mut().drop_loose_beyond(0);
        }
        queues.parts_end().map_err(|malformed| reader.bad(malformed.0))?;
        drop(reader);
        offsets.sort_unstable();
        Ok(Self { header, queues, path: path.to_owned(), file, offsets })
    }

    pub(super) fn queue(&self, name: &str) -> Option<QueueSummary> {
        self.queues.summary(name)
    }

    pub(super) fn place(&self, queue: &Name, id: u64) -> proto::GroupPlace {
        let (behind, turn) = self.queues.place_in_group(queue, id);
        proto::GroupPlace { behind, turn }
    }

    /// How many jobs of a queue have an id that is wanted.
    pub(super) fn count(&self, queue: &Name, is_wanted: impl Fn(u64) -> bool) -> u64 {
        let all = Filter::default();
        self.slices(queue, &all, false).flatten().filter(|item| is_wanted(item.id)).count() as u64
    }

    /// Those of them that match a filter, by id, in pages with about 1 MiB of bodies at most.
    pub(super) fn find(
        &self,
        queue: &Name,
        filter: &Filter,
        is_wanted: impl Fn(u64) -> bool,
    ) -> impl Iterator<Item = Result<Vec<proto::Item>, Error>> {
        self.slices(queue, filter, true).map(move |slice| {
            let mut page = Vec::new();
            for mut item in slice.into_iter().filter(|item| is_wanted(item.id)) {
                if let Some(stub) = item.content.stub()
                    && let Some(content) = self.body(stub)?
                {
                    item.content = content;
                }
                if filter.allows_content(&item.content) {
                    self.add_checkpoint(queue, &mut item)?;
                    let parent = self.parent_of(&item);
                    page.push(proto::Item { parent, ..offline::item(item) });
                }
            }
            Ok(page)
        })
    }

    fn parent_of(&self, item: &Item) -> Option<proto::JobId> {
        let link = item.flow.as_ref()?.parent?;
        let Lookup::Queue(name) = self.queues.look_up_id(link.queue) else { return None };
        Some(proto::JobId { queue: name.to_string(), id: link.id })
    }

    fn add_checkpoint(&self, queue: &Name, item: &mut Item) -> Result<(), Error> {
        let Some(saved) = item.flow.as_mut().and_then(|flow| flow.saved.as_mut()) else {
            return Ok(());
        };
        if let Some(whole) = self.queues.whole_item(queue, item.id).and_then(|it| it.flow?.saved) {
            *saved = whole;
        }
        if let Some(stub) = saved.checkpoint.as_ref().and_then(Content::stub)
            && let Some(content) = self.body(stub)?
        {
            saved.checkpoint = Some(content);
        }
        Ok(())
    }

    fn slices(
        &self,
        queue: &Name,
        filter: &Filter,
        with_bodies: bool,
    ) -> impl Iterator<Item = Vec<Item>> {
        let mut after = Some(0);
        std::iter::from_fn(move || {
            let slice;
            (slice, after) = self.queues.find_items(queue, filter, after?, with_bodies)?;
            Some(slice)
        })
    }

    /// None if no replica had it when the backup was made.
    fn body(&self, stub: Stub) -> Result<Option<Content>, Error> {
        let Ok(at) = self.offsets.binary_search_by_key(&stub.number, |(number, _)| *number) else {
            return Ok(None);
        };
        let failed = |source| Error::Failed { doing: "reading", path: self.path.clone(), source };
        let mut bytes = vec![0; stub.length as usize];
        self.file.read_exact_at(&mut bytes, self.offsets[at].1).map_err(failed)?;
        let content = stub.matches(&bytes).then(|| Content::share(bytes.into()).ok()).flatten();
        content.map(Some).ok_or_else(|| failed(io::Error::other("it has changed meanwhile")))
    }
}
