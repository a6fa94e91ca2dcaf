//! The entries of a flow as the cluster has them: the latest ones in the checkpoint, and the others in the archive.

use std::collections::HashMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::entry::{Call, Entry};
use crate::client::worker::results::LONGEST;
use crate::client::{Job, Release};
use crate::net::proto::SaveRequest;

/// The entries of a longer checkpoint move to the archive.
const SHORT: usize = 16 << 10;
const FORMAT: u32 = 1;

#[derive(Deserialize, Default)]
struct Checkpoint {
    flow: u32,
    log: Vec<Entry>,
    /// How 0.6.0 stored the steps that it took back.
    #[serde(default)]
    kept: Vec<Entry>,
}

#[derive(Default)]
pub(super) struct Store {
    /// Without those that were taken back.
    pub(super) entries: Vec<Entry>,
    /// The values of the steps and sends that were taken back.
    pub(super) kept: HashMap<Call, Value>,
    /// The checkpoint's entries, as JSON. An unfinished entry is always the last of them.
    lines: Vec<String>,
    has_archive: bool,
}

impl Store {
    /// None for another format.
    pub(super) fn decode(checkpoint: &[u8], archive: &[u8]) -> Option<Self> {
        let Checkpoint { mut log, kept, .. } = match checkpoint {
            [] => Checkpoint::default(),
            _ => serde_json::from_slice(checkpoint)
                .ok()
                .filter(|it: &Checkpoint| it.flow == FORMAT)?,
        };
        let has_archive = log.first().is_some_and(|it| it.call.kind == "archive");
        if has_archive == archive.is_empty() {
            return None;
        }
        let mut store = Self { has_archive, ..Self::default() };
        for entry in serde_json::Deserializer::from_slice(archive).into_iter() {
            store.apply(entry.ok()?);
        }
        let again = (!kept.is_empty()).then(|| Entry::new("again", "", 0));
        kept.into_iter()
            .chain(again)
            .chain(log.drain(usize::from(has_archive)..))
            .for_each(|it| store.push(it));
        Some(store)
    }

    fn apply(&mut self, entry: Entry) {
        if entry.call.kind != "again" {
            return self.entries.push(entry);
        }
        let length = usize::deserialize(entry.value).unwrap_or(usize::MAX).min(self.entries.len());
        let steps = self.entries.drain(length..).filter(|it| it.call.is_step());
        self.kept.extend(steps.map(|it| (it.call, it.value)));
    }

    /// Appends an entry, which the next checkpoint has.
    pub(super) fn push(&mut self, entry: Entry) {
        self.lines.push(entry.line());
        self.apply(entry);
    }

    /// Keeps only so many entries.
    pub(super) fn take_back(&mut self, length: usize) {
        if !self.has_archive {
            // A worker of 0.6.0 stops here. It would otherwise act on the entries that no longer count.
            self.lines.insert(0, Entry::new("again", "", 0).line());
        }
        self.push(Entry::new("again", "", length));
    }

    /// Changes the last entry, which must be in the checkpoint.
    pub(super) fn replace_last(&mut self, entry: &Entry) {
        self.entries.pop();
        self.lines.pop();
        self.push(entry.clone());
    }

    fn is_unfinished(&self) -> bool {
        self.entries.last().is_some_and(|it| !it.is_finished())
    }

    /// Gives the save that must come before that of this entry, if the checkpoint would grow too long.
    pub(super) fn make_room(&mut self, entry: &Entry) -> Option<SaveRequest> {
        let earlier = self.lines.len().saturating_sub(self.is_unfinished().into());
        let length: usize = self.lines[..earlier].iter().map(|it| it.len() + 1).sum();
        // Any checkpoint makes the cluster forget a timeout, so the next one must have it.
        (earlier > 0 && !entry.timed_out && length + entry.line().len() > SHORT)
            .then(|| self.archive(earlier, SaveRequest::default()))
    }

    /// Adds this entry to a request, after [`Self::make_room`]. It takes the place of an unfinished one. None if it is too long.
    pub(super) fn add(&mut self, entry: &Entry, request: SaveRequest) -> Option<SaveRequest> {
        if self.is_unfinished() {
            self.replace_last(entry)
        } else {
            self.push(entry.clone())
        }
        let is_long = self.lines.last().is_some_and(|it| it.len() > SHORT);
        if is_long && entry.is_finished() && request.children.is_empty() {
            return Some(self.archive(self.lines.len(), request));
        }
        let checkpoint = Some(self.encode()).filter(|it| it.len() <= LONGEST)?;
        Some(SaveRequest { checkpoint: Some(checkpoint), ..request })
    }

    fn archive(&mut self, lines: usize, request: SaveRequest) -> SaveRequest {
        let archive: String = self.lines.drain(..lines).map(|it| it + "\n").collect();
        self.has_archive = true;
        SaveRequest { archive: archive.into(), checkpoint: Some(self.encode()), ..request }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let marker = self.has_archive.then_some(r#"{"call":"archive","name":""}"#);
        let log = Vec::from_iter(marker.into_iter().chain(self.lines.iter().map(String::as_str)));
        format!(r#"{{"flow":{FORMAT},"log":[{}]}}"#, log.join(",")).into()
    }
}

impl Job {
    /// For a failure handler: what the dead job's [step](crate::Flow::step) of this name has returned. None if it has not saved
    /// that step, though the step may have begun.
    ///
    /// ```
    /// # async fn refund(charge: &str) {}
    /// # async fn handle(job: ftqueue::Job) -> Result<(), ftqueue::Release> {
    /// if let Some(charge) = job.failure_step::<String>("charge")? {
    ///     refund(&charge).await;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The attempt has failed if the value is no `T`, or the checkpoint is not that of a flow. The steps of a long flow can be
    /// read only inside a job of a [`Worker`](crate::Worker), which fetches them first.
    pub fn failure_step<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Release> {
        let unfit = |why: &str| {
            Release::failed(format!("cannot read step '{name:.100}' of the dead job: {why}"))
        };
        let archive = self.failure_archive().and_then(|(_, it)| it.get());
        let store = Store::decode(self.failure_checkpoint(), archive.map_or(&[], Vec::as_slice))
            .ok_or_else(|| unfit("its checkpoint has another format, or lacks its archive"))?;
        let call = Call::new("step", name);
        let saved = store.entries.iter().find(|it| it.call == call).map(|it| &it.value);
        let value = saved.or_else(|| store.kept.get(&call));
        value.map(|it| T::deserialize(it).map_err(|error| unfit(&error.to_string()))).transpose()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// What the cluster has, and the length of its longest checkpoint.
    #[derive(Default)]
    struct Cluster(Vec<u8>, Vec<u8>, usize);

    impl Cluster {
        fn save(&mut self, store: &mut Store, entry: &Entry) {
            let first = store.make_room(entry);
            for request in first.into_iter().chain(store.add(entry, SaveRequest::default())) {
                self.0 = request.checkpoint.unwrap();
                self.1.extend(request.archive);
                self.2 = self.2.max(self.0.len());
            }
        }

        fn read(&self) -> Store {
            Store::decode(&self.0, &self.1).unwrap()
        }
    }

    fn lines(store: &Store) -> Vec<String> {
        store.entries.iter().map(Entry::line).collect()
    }

    #[test]
    fn the_checkpoint_stays_short_and_each_entry_is_stored_once() {
        let (mut cluster, mut store) = (Cluster::default(), Store::default());
        for size in (0..600).map(|n| [10, 900, 40_000][n % 101 % 50 % 3]) {
            let mut wait = Entry::new("wait", "go", ());
            cluster.save(&mut store, &wait);
            (wait.value, wait.sender) = ("x".repeat(size).into(), Some(String::new()));
            cluster.save(&mut store, &wait);
        }
        assert_eq!((store.entries.len(), lines(&store)), (600, lines(&cluster.read())));
        assert!(cluster.2 < SHORT + 100, "{}", cluster.2);
        assert!(Store::decode(&cluster.0, b"").is_none());
    }

    #[test]
    fn steps_that_were_taken_back_keep_their_values_in_either_form() {
        let step = |name| json!({ "call": "step", "name": name, "value": name });
        let old =
            json!({ "flow": 1, "code": "v1", "log": [step("a"), step("b")], "kept": [step("c")] });
        let mut store = Store::decode(old.to_string().as_bytes(), b"").unwrap();
        store.take_back(1);
        let mut cluster = Cluster::default();
        cluster.save(&mut store, &Entry::new("step", "d", "x".repeat(SHORT)));
        let store = cluster.read();
        assert_eq!(Vec::from_iter(store.entries.iter().map(|it| &it.call.name)), ["a", "d"]);
        assert_eq!(["b", "c"].map(|name| &store.kept[&Call::new("step", name)]), ["b", "c"]);
    }
}
