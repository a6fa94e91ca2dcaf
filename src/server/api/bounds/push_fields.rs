//! Counts the fields of a long push, commit, save or `Declare` while it arrives.
//!
//! Its length does not bound what decoding costs: 1 MiB holds half a million empty items, which become 38 MB before anybody
//! looks at their number or at the caller's rights. prost has no such limit, so this follows the tags and lengths itself.

use crate::model::operation::work::limits::{MAX_HEADERS, MAX_ITEMS};
use crate::server::api::errors::{Failure, Unread};
use crate::server::api::request::Violation;

/// Twice as many as a valid push can have: each item with its body, options and headers.
const MAX_FIELDS: usize = 2 * MAX_ITEMS * (9 + MAX_HEADERS);
/// The most entries of a `Declare`, in all its lists.
pub(in crate::server::api) const MAX_DECLARED: usize = 20_000;
/// The tag of `PushRequest.items`, `PublishRequest.items`, `CommitRequest.pushes` and `Batch.items`: field 2, with a length.
const ITEMS: u64 = 2 << 3 | 2;
/// The tag of `CommitRequest.acks`, packed.
const ACKS: u64 = 1 << 3 | 2;
/// The tag of `SaveRequest.children`.
const CHILDREN: u64 = 5 << 3 | 2;

/// How far a push was read.
#[derive(Default)]
pub(in crate::server::api) struct PushFields {
    /// The tag and the name of the field with its batches, if it has one.
    batches: Option<(u64, &'static str)>,
    /// Only the outer fields of a `Declare` count.
    is_declare: bool,
    fields: usize,
    /// Positions in the message: of the next frame, of the next byte that matters, and of the ends of the last batch and item.
    arrived: u64,
    next: u64,
    batch_ends: u64,
    item_ends: u64,
    /// The varint that is being read, and how many of its bits have come.
    varint: (u64, u32),
    /// The tag before it, unless it is a tag itself.
    tag: Option<u64>,
}

impl PushFields {
    /// The default is for a push.
    pub(in crate::server::api) fn of_commit() -> Self {
        Self { batches: Some((ITEMS, "pushes")), ..Self::default() }
    }

    pub(in crate::server::api) fn of_save() -> Self {
        Self { batches: Some((CHILDREN, "children")), ..Self::default() }
    }

    pub(in crate::server::api) fn of_declare() -> Self {
        Self { is_declare: true, ..Self::default() }
    }

    /// Takes the next bytes of the message. Bodies are skipped, not read.
    ///
    /// # Errors
    /// If there are too many fields, or they cannot be followed.
    pub(in crate::server::api) fn read(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let begin = self.arrived;
        self.arrived += bytes.len() as u64;
        while let Some(byte) = usize::try_from(self.next - begin).ok().and_then(|at| bytes.get(at))
        {
            self.next += 1;
            let (low, bits) = std::mem::take(&mut self.varint);
            let value = low | u64::from(byte & 0x7f).checked_shl(bits).ok_or_else(malformed)?;
            if byte & 0x80 == 0 {
                self.take(value)?;
            } else {
                self.varint = (value, bits + 7);
            }
        }
        Ok(())
    }

    fn take(&mut self, varint: u64) -> Result<(), Failure> {
        let end = self.next.saturating_add(varint);
        let is_outside_batches = self.batches.is_some() && self.next > self.batch_ends;
        match self.tag.take() {
            Some(tag) if self.is_declare && tag & 7 == 2 => self.next = end,
            // Each byte can be a lease.
            Some(ACKS) if is_outside_batches => {
                self.next = end;
                return self.count(usize::try_from(varint).unwrap_or(usize::MAX));
            }
            // The fields inside a batch or an item count too.
            tag if is_outside_batches && tag == self.batches.map(|it| it.0) => {
                self.batch_ends = end
            }
            Some(ITEMS) if !is_outside_batches && self.next > self.item_ends => {
                self.item_ends = end
            }
            Some(tag) if tag & 7 == 2 => self.next = end,
            Some(_) => {}
            None => return self.begin_field(varint),
        }
        Ok(())
    }

    fn count(&mut self, fields: usize) -> Result<(), Failure> {
        self.fields = self.fields.saturating_add(fields);
        // The request has a few single fields too.
        if self.is_declare && self.fields > MAX_DECLARED + 10 {
            return Err(too_many_declared());
        }
        if !self.is_declare && self.fields > MAX_FIELDS {
            let allowed =
                format!("may have 1 to {MAX_ITEMS} items, with up to {MAX_HEADERS} headers each");
            return Err(Failure::Invalid(vec![Violation::OutOfRange {
                field: self.batches.map_or("items", |(_, name)| name).into(),
                allowed,
            }]));
        }
        Ok(())
    }

    fn begin_field(&mut self, tag: u64) -> Result<(), Failure> {
        self.count(1)?;
        // Protobuf's wire types: a varint or a length, 64 bits, 32 bits. proto3 has no others.
        match tag & 7 {
            0 | 2 => self.tag = Some(tag),
            1 => self.next += 8,
            5 => self.next += 4,
            _ => return Err(malformed()),
        }
        Ok(())
    }
}

/// The refusal of a `Declare` with more than [`MAX_DECLARED`] entries.
pub(in crate::server::api) fn too_many_declared() -> Failure {
    let allowed = format!(
        "may have up to {MAX_DECLARED} entries with queues, subscriptions, tasks and serves: store schedules that are data by SetSchedule"
    );
    Failure::Invalid(vec![Violation::OutOfRange { field: "schedules".into(), allowed }])
}

fn malformed() -> Failure {
    Failure::Unread(Unread::Malformed { said: "a tag or length is invalid".to_owned() })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::net::proto::{Batch, CommitRequest, NewItem, PushRequest};
    use crate::test_tools::Random;

    fn counted(bytes: &[u8], frame: usize) -> Option<usize> {
        let mut push = PushFields::default();
        bytes.chunks(frame).try_for_each(|frame| push.read(frame)).ok().map(|()| push.fields)
    }

    fn fields(push: &PushRequest) -> usize {
        let of_item = |item: &NewItem| 1 + usize::from(!item.body.is_empty()) + item.headers.len();
        push.items.iter().map(of_item).sum()
    }

    #[test]
    fn it_counts_all_that_prost_decodes_however_the_bytes_are_cut_or_changed() {
        let mut random = Random::new(1);
        for _ in 0..3_000 {
            let mut push = PushRequest::default();
            for _ in 0..random.index(6) {
                // One at most: the order of a map would differ from run to run.
                let headers = (0..random.index(2)).map(|_| Default::default()).collect();
                let length = [0, 1, 3, 200][random.index(4)];
                push.items.push(NewItem {
                    body: random.bytes(length).into(),
                    headers,
                    ..NewItem::default()
                });
            }
            let (bytes, frame) = (push.encode_to_vec(), 1 + random.index(20));
            assert_eq!(counted(&bytes, frame), Some(fields(&push)));
            let changed = random.mutated(&bytes);
            if let (Some(count), Ok(push)) =
                (counted(&changed, frame), PushRequest::decode(&*changed))
            {
                assert!(count >= fields(&push), "{changed:?}");
            }
        }
    }

    #[test]
    fn the_fullest_push_passes_and_floods_do_not() {
        for (items, headers, passes) in
            [(MAX_ITEMS, MAX_HEADERS, true), (9_000, 0, false), (1, 9_000, false)]
        {
            let headers = (0..headers).map(|key| (key.to_string(), "value".to_owned())).collect();
            let items =
                vec![NewItem { body: vec![1].into(), headers, ..NewItem::default() }; items];
            let push = PushRequest { items, ..PushRequest::default() };
            assert_eq!(counted(&push.encode_to_vec(), 1_000).is_some(), passes);
            let children = vec![Batch { items: push.items.clone(), ..Batch::default() }];
            let save =
                crate::net::proto::SaveRequest { version: 1, children, ..Default::default() };
            assert_eq!(PushFields::of_save().read(&save.encode_to_vec()).is_ok(), passes);
            assert_eq!(commit_passes(vec![u64::MAX; 100], push.items), passes);
        }
        assert!(!commit_passes(vec![1; 9_000], Vec::new()));
    }

    fn commit_passes(acks: Vec<u64>, items: Vec<NewItem>) -> bool {
        let commit = CommitRequest {
            acks,
            pushes: vec![Batch { queue: "q".into(), items, ..Batch::default() }],
            request: None,
            ..Default::default()
        };
        let mut fields = PushFields::of_commit();
        commit.encode_to_vec().chunks(1_000).all(|frame| fields.read(frame).is_ok())
    }
}
