//! What a pushed item holds.

use bytes::Bytes;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::limits::{MAX_BODY, MAX_HEADER_BYTES, MAX_HEADER_LENGTHS, MAX_HEADERS, MAX_PAYLOAD};
use super::tables::ItemOptions;
use super::task::{TaskHash, TaskMark, name_in};
use crate::model::codec::{MAX_VARINT_LEN, Malformed, Reader, Writer};
use crate::model::operation::integer;
use crate::model::operation::options::{Options as _, longest};
use crate::model::types::{Level, Stub};

/// An item's push time, options, headers and body, in one piece of memory that never changes. Cheap to clone.
///
/// ```text
/// push time | how many headers | tagged options, if any | key, value of each: length, bytes | body, to the end
/// push time | 32               | tagged options, if any | stub | the body, zigzag, if it is an integer
/// push time | 33               | the same | hash of its task 3
/// ```
///
/// The last two forms are what the state keeps of a long content. No operation has them.
#[derive(Clone)]
pub struct Content(Memory);

/// Either variant takes 16 bytes in a queue's list of items.
#[derive(Clone)]
enum Memory {
    Own(Arc<[u8]>),
    /// A long content stays in the buffer in which it came: that saves a copy.
    Shared(Arc<Bytes>),
}

/// From this length on, in bytes, a copy costs more than sharing.
const WORTH_SHARING: usize = 8 << 10;

/// The longest content, in bytes.
pub(crate) const MAX_CONTENT: usize =
    16 + MAX_HEADER_LENGTHS + longest(ItemOptions::ROWS) + MAX_PAYLOAD;

/// The bit in the number of headers that says that options follow.
const HAS_OPTIONS: usize = 0x40;
/// Replaces that number if a stub follows instead of headers and body.
const STUB: usize = 0x20;
/// The same for a job with a task, from level 4 on.
const TASK_STUB: usize = 0x21;

/// The only header that a result can have.
const SOURCE: &str = "queue";
/// The header by which a parent asks for a child's result.
pub(crate) const LABEL: &str = "ftqueue-child";

const _: () = assert!(MAX_HEADERS < STUB && MAX_CONTENT <= Stub::LONGEST as usize);

impl Content {
    /// The content of an item that was pushed at `push_time`, in milliseconds since 1970, or 0 if that is unknown. Headers
    /// are sorted by key.
    ///
    /// # Panics
    /// If headers or body exceed their limits, or a key comes twice. The caller must have checked that.
    pub fn new(push_time: u64, headers: Vec<(&str, &str)>, body: &[u8]) -> Self {
        Self::with_options(push_time, &ItemOptions::default(), headers, body)
    }

    /// A checkpoint or a result: it has no time and no headers.
    ///
    /// # Panics
    /// As [`Self::new`].
    pub fn of_body(body: &[u8]) -> Self {
        Self::new(0, Vec::new(), body)
    }

    /// A result that remembers the queue of the child that gave it.
    pub(crate) fn with_source(&self, queue: &str) -> Self {
        Self::new(0, vec![(SOURCE, queue)], self.body())
    }

    /// The number under which its parent has asked for its result. None for a sibling, and if it has a stub.
    pub(crate) fn label(&self) -> Option<u64> {
        self.headers().into_iter().find(|(name, _)| *name == LABEL)?.1.parse().ok()
    }

    /// What a skipped child of this queue leaves among its parent's results: its key, and its label as the body.
    pub(crate) fn stand_in(&self, queue: &str, label: u64) -> Self {
        let ItemOptions { key, key_scope, .. } = self.options();
        let options = ItemOptions { key, key_scope, ..ItemOptions::default() };
        Self::with_options(0, &options, vec![(SOURCE, queue)], label.to_string().as_bytes())
    }

    /// The queue of a result or a stand-in. None if it has a stub, or needs no permission besides that on its parent's queue.
    pub(crate) fn source(&self) -> Option<&str> {
        self.headers().into_iter().find(|(key, _)| *key == SOURCE).map(|(_, queue)| queue)
    }

    /// As [`Self::new`], with options.
    ///
    /// # Panics
    /// As [`Self::new`], and if an option is outside its range.
    pub fn with_options(
        push_time: u64,
        options: &ItemOptions,
        mut headers: Vec<(&str, &str)>,
        body: &[u8],
    ) -> Self {
        headers.sort_unstable();
        let texts = [&options.group, &options.key, &options.topic, &options.key_scope]
            .into_iter()
            .flatten()
            .map(|text| text.len());
        let mut bytes = Vec::with_capacity(
            32 + texts.sum::<usize>()
                + headers.iter().map(|(key, value)| key.len() + value.len() + 4).sum::<usize>()
                + body.len(),
        );
        let mut writer = Writer::new(&mut bytes);
        write_head(push_time, headers.len(), options, &mut writer);
        for text in headers.iter().flat_map(|(key, value)| [key, value]) {
            writer.count(text.len());
            writer.bytes(text.as_bytes());
        }
        writer.bytes(body);
        Self::share(bytes.into()).expect("an item's content is within its limits")
    }

    /// The content that has these bytes.
    ///
    /// # Errors
    /// If they are malformed, or exceed an item's limits.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, Malformed> {
        Self::check(bytes).map(|()| Self::own(bytes))
    }

    /// As [`Self::read`], but a long content keeps the whole buffer of `bytes` alive instead of copying them.
    pub(crate) fn share(bytes: Bytes) -> Result<Self, Malformed> {
        if bytes.len() < WORTH_SHARING {
            return Self::read(&bytes);
        }
        Self::check(&bytes).map(|()| Self(Memory::Shared(Arc::new(bytes))))
    }

    /// The content whose [`Self::bytes`] these are. They are not checked again.
    pub(crate) fn own(bytes: &[u8]) -> Self {
        Self(Memory::Own(bytes.into()))
    }

    fn check(bytes: &[u8]) -> Result<(), Malformed> {
        let mut reader = Reader::new(bytes);
        let count = checked_head(&mut reader)?;
        if count > MAX_HEADERS {
            return Err(Malformed("an item has too many headers"));
        }
        let (mut last, mut total) = (None, 0);
        for _ in 0..count {
            let (key, value) = (text(&mut reader)?, text(&mut reader)?);
            if last.is_some_and(|last| last >= key) {
                return Err(Malformed("an item's headers are not in the order of their keys"));
            }
            last = Some(key);
            total += key.len() + value.len();
        }
        if total + reader.remaining() > MAX_PAYLOAD || reader.remaining() > MAX_BODY {
            return Err(Malformed("an item is too long"));
        }
        Ok(())
    }

    /// As [`Self::read`], but it can also be a stub.
    pub(crate) fn read_kept(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let form @ (STUB | TASK_STUB) = checked_head(&mut reader)? else {
            return Self::read(bytes);
        };
        let mut reader = after_stub(reader, form)?;
        if !reader.is_empty() {
            reader.zigzag()?;
        }
        if reader.is_empty() { Ok(Self::own(bytes)) } else { Err(Malformed("bytes follow a stub")) }
    }

    /// Its push time and options, with `stub` and `task` instead of headers and body. It still knows its [`Self::integer`].
    pub(crate) fn reduced_to(&self, stub: Stub, task: Option<TaskHash>) -> Self {
        let options = self.tagged_options().unwrap_or_default();
        let mut bytes = Vec::with_capacity(32 + options.len());
        let mut writer = Writer::new(&mut bytes);
        writer.varint(self.push_time());
        let form = if task.is_some() { TASK_STUB } else { STUB };
        writer.count(if options.is_empty() { form } else { form | HAS_OPTIONS });
        writer.bytes(options);
        stub.encode(&mut writer);
        self.integer().into_iter().for_each(|body| writer.zigzag(body));
        task.into_iter().for_each(|hash| writer.bytes(&hash.bytes()));
        Self::own(&bytes)
    }

    /// The same without options, and with another task. Of a stub, only the hash of the task changes.
    #[cfg(feature = "server")]
    pub(crate) fn for_task(&self, task: &str) -> Self {
        let (push_time, mut headers, body) = self.parts();
        if let Some(stub) = self.stub() {
            let hash = TaskHash::of(task.as_bytes());
            return Self::new(push_time, headers, body).reduced_to(stub, Some(hash));
        }
        headers.retain(|(key, _)| *key != "task");
        headers.insert(0, ("task", task));
        let mut room = MAX_PAYLOAD - body.len();
        // A content that is at its limits gives up other headers for the longer name.
        headers.retain(|(key, value)| {
            room.checked_sub(key.len() + value.len()).map(|left| room = left).is_some()
        });
        headers.truncate(MAX_HEADERS);
        Self::new(push_time, headers, body)
    }

    /// Its body, if that is an integer.
    pub(crate) fn integer(&self) -> Option<i64> {
        let mut reader = Reader::new(self.bytes());
        match head(&mut reader).ok()? {
            form @ STUB.. => after_stub(reader, form).ok()?.zigzag().ok(),
            _ => integer(self.body()),
        }
    }

    /// The name of its task, in UTF-8. Empty if it has none, or has a stub.
    pub fn task(&self) -> &[u8] {
        if let Some(TaskMark::Name(name)) = self.task_mark() { name } else { &[] }
    }

    /// What it says of its task. A stub of release 0.4.0 says nothing.
    pub(crate) fn task_mark(&self) -> Option<TaskMark<'_>> {
        let mut reader = Reader::new(self.bytes());
        match head(&mut reader).ok()? {
            STUB => None,
            TASK_STUB => Some(TaskMark::Hash(TaskHash::from_bytes(*self.bytes().last_chunk()?))),
            headers => name_in(reader, headers).map(TaskMark::Name),
        }
    }

    /// Its stub, if it has one instead of headers and body.
    pub fn stub(&self) -> Option<Stub> {
        Self::stub_in(self.bytes())
    }

    /// The same for the [`Self::bytes`] of a content.
    pub(crate) fn stub_in(bytes: &[u8]) -> Option<Stub> {
        let mut reader = Reader::new(bytes);
        reader.skip_varint().ok()?;
        // Most have none, and this byte shows that before the options are read.
        reader.clone().u8().ok().filter(|form| usize::from(*form) & STUB != 0)?;
        count_and(&mut reader, skip_options).ok()?;
        Stub::decode(&mut reader).ok()
    }

    /// How many bytes it had when it was pushed.
    pub(crate) fn full_len(&self) -> usize {
        self.stub().map_or_else(|| self.bytes().len(), |stub| stub.length as usize)
    }

    /// All of it, without a copy.
    pub fn shared(&self) -> Bytes {
        match &self.0 {
            Memory::Own(bytes) => Bytes::from_owner(Arc::clone(bytes)),
            Memory::Shared(bytes) => Bytes::clone(bytes),
        }
    }

    /// All of it.
    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        match &self.0 {
            Memory::Own(bytes) => bytes,
            Memory::Shared(bytes) => bytes,
        }
    }

    /// How many bytes it has.
    pub(crate) fn len(&self) -> usize {
        self.bytes().len()
    }

    /// When it was pushed, in milliseconds since 1970, by the clock of the replica that was called; 0 where that is not
    /// known.
    pub fn push_time(&self) -> u64 {
        Reader::new(self.bytes()).varint().expect("a content was read before")
    }

    /// The options that it was pushed with.
    pub fn options(&self) -> ItemOptions {
        self.read_options(ItemOptions::decode_tagged).unwrap_or_default()
    }

    /// The same without group, key and topic, which is much cheaper.
    pub(crate) fn numeric_options(&self) -> ItemOptions {
        self.read_options(ItemOptions::decode_numbers).unwrap_or_default()
    }

    /// The bytes of its options, if it has any.
    fn tagged_options(&self) -> Option<&[u8]> {
        self.read_options(|reader| {
            let mut all = reader.clone();
            ItemOptions::skip_tagged(reader)?;
            all.take(all.remaining() - reader.remaining())
        })
    }

    /// None if it is plain.
    #[inline]
    fn read_options<'a, T>(
        &'a self,
        read: impl FnOnce(&mut Reader<'a>) -> Result<T, Malformed>,
    ) -> Option<T> {
        let (count, rest) = self.without_time().split_first()?;
        let has_options = usize::from(*count) & HAS_OPTIONS != 0;
        has_options.then(|| read(&mut Reader::new(rest)).expect("a content was read before"))
    }

    /// The level that its push needs.
    pub(crate) fn level(&self) -> Level {
        let of_options = self.read_options(ItemOptions::skip_tagged).unwrap_or(Level::V0_2);
        if self.has_long_headers() { of_options.max(Level::V0_4) } else { of_options }
    }

    /// Whether its headers have more than [`MAX_HEADER_BYTES`].
    fn has_long_headers(&self) -> bool {
        let bytes = |(key, value): (&str, &str)| key.len() + value.len();
        self.len() > MAX_HEADER_BYTES
            && self.headers().into_iter().map(bytes).sum::<usize>() > MAX_HEADER_BYTES
    }

    /// Since when it waits for a worker, in milliseconds since 1970: its push, or its due time if that is later.
    pub(crate) fn waits_since(&self) -> u64 {
        let push_time = self.push_time();
        self.numeric_options().due(push_time).unwrap_or(0).max(push_time)
    }

    /// Whether it was pushed without options.
    pub fn is_plain(&self) -> bool {
        self.without_time().first().is_none_or(|byte| usize::from(*byte) & HAS_OPTIONS == 0)
    }

    /// The same with another push time, from which its delay and its time to live count.
    pub fn pushed_at(&self, push_time: u64) -> Self {
        let mut bytes = Vec::with_capacity(self.len() + MAX_VARINT_LEN);
        let mut writer = Writer::new(&mut bytes);
        writer.varint(push_time);
        writer.bytes(self.without_time());
        Self::own(&bytes)
    }

    /// The same without `key_scope` and the options that came after it. None if it has none of those.
    pub(crate) fn without_scope_and_age(&self) -> Option<Self> {
        self.read_options(ItemOptions::skip_tagged).filter(|level| *level >= Level::V0_6)?;
        let (push_time, headers, body) = self.parts();
        let (keep_key, key_window, on_failure) = (None, None, None);
        let options = ItemOptions { keep_key, key_window, on_failure, ..self.options() };
        let options = ItemOptions { key_scope: None, max_age: None, max_delay: None, ..options };
        Some(Self::with_options(push_time, &options, headers, body))
    }

    /// How many bytes its body and headers had when it was pushed, with the lengths of the headers.
    pub fn payload_len(&self) -> usize {
        self.lengths().1
    }

    /// Its stub and [`Self::payload_len`], in one pass.
    pub(crate) fn lengths(&self) -> (Option<Stub>, usize) {
        let mut reader = Reader::new(self.bytes());
        let count = head(&mut reader).expect("a content was read before");
        let rest = reader.remaining();
        let stub = (count >= STUB).then(|| Stub::decode(&mut reader).ok()).flatten();
        (stub, stub.map_or(rest, |stub| (stub.length as usize).saturating_sub(self.len() - rest)))
    }

    /// The headers, in the order of their keys; none if it has a stub.
    pub fn headers(&self) -> Vec<(&str, &str)> {
        self.parts().1
    }

    /// The body; empty if it has a stub.
    pub fn body(&self) -> &[u8] {
        self.parts().2
    }

    /// The body, without a copy.
    pub(crate) fn shared_body(&self) -> Bytes {
        self.shared().slice_ref(self.body())
    }

    /// What follows the push time: two pushes of the same items differ in nothing else.
    pub(crate) fn without_time(&self) -> &[u8] {
        let mut reader = Reader::new(self.bytes());
        let length = reader.skip_varint().map_or(0, |()| reader.remaining());
        self.bytes().split_at(self.bytes().len() - length).1
    }

    fn parts(&self) -> (u64, Vec<(&str, &str)>, &[u8]) {
        let mut reader = Reader::new(self.bytes());
        let parts = (|| {
            let (push_time, count) = (self.push_time(), head(&mut reader)?);
            if count >= STUB {
                return Ok((push_time, Vec::new(), &[][..]));
            }
            let mut headers = Vec::with_capacity(count);
            for _ in 0..count {
                headers.push((text(&mut reader)?, text(&mut reader)?));
            }
            let body = reader.take(reader.remaining())?;
            Ok::<_, Malformed>((push_time, headers, body))
        })();
        parts.expect("a content was read before")
    }
}

impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.bytes() == other.bytes()
    }
}

impl Eq for Content {}

impl Hash for Content {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.bytes().hash(state);
    }
}

const _: () = assert!(size_of::<Content>() <= 16);

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (push_time, headers, body) = self.parts();
        if let Some(stub) = self.stub() {
            return write!(f, "Content({stub:?}, at {push_time})");
        }
        let body = String::from_utf8_lossy(body);
        write!(f, "Content({body:.40?}, {headers:?}, at {push_time})")
    }
}

fn write_head(push_time: u64, count: usize, options: &ItemOptions, writer: &mut Writer<'_>) {
    writer.varint(push_time);
    if options.needs_tags() {
        writer.count(count | HAS_OPTIONS);
        options.encode_tagged(writer);
    } else {
        writer.count(count);
    }
}

/// Skips a stub. What is left has the integer, if there is one.
fn after_stub(mut reader: Reader<'_>, form: usize) -> Result<Reader<'_>, Malformed> {
    Stub::decode(&mut reader)?;
    let length = reader.remaining().checked_sub(if form == TASK_STUB { 3 } else { 0 });
    reader.take(length.ok_or(Malformed("a stub lacks its task"))?).map(Reader::new)
}

/// Checks the push time and the options. Gives the number of headers.
fn checked_head(reader: &mut Reader<'_>) -> Result<usize, Malformed> {
    reader.varint()?;
    count_and(reader, |reader| ItemOptions::visit_tagged(reader, |_, _| Ok(())).map(drop))
}

/// The same for a content that was checked before.
#[inline]
fn head(reader: &mut Reader<'_>) -> Result<usize, Malformed> {
    reader.skip_varint()?;
    count_and(reader, skip_options)
}

#[inline]
fn skip_options(reader: &mut Reader<'_>) -> Result<(), Malformed> {
    ItemOptions::skip_tagged(reader).map(drop)
}

#[inline]
fn count_and(
    reader: &mut Reader<'_>,
    options: impl FnOnce(&mut Reader<'_>) -> Result<(), Malformed>,
) -> Result<usize, Malformed> {
    let byte = usize::from(reader.u8()?);
    if byte & HAS_OPTIONS != 0 {
        options(reader)?;
    }
    Ok(byte & !HAS_OPTIONS)
}

fn text<'a>(reader: &mut Reader<'a>) -> Result<&'a str, Malformed> {
    let length = reader.count(MAX_PAYLOAD)?;
    str::from_utf8(reader.take(length)?).map_err(|_| Malformed("a header is not UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn what_goes_in_comes_out() {
        let content = Content::new(7, vec![("trace", "é"), ("kind", "")], b"\0body");
        assert_eq!(content.push_time(), 7);
        assert_eq!(content.headers(), [("kind", ""), ("trace", "é")]);
        assert_eq!(content.body(), b"\0body");
        assert_eq!(Content::read(content.bytes()), Ok(content.clone()));
        let later = Content::new(1 << 40, vec![("kind", ""), ("trace", "é")], b"\0body");
        assert_eq!(later.without_time(), content.without_time());
        assert_ne!(later, content);
    }

    #[test]
    fn a_stub_is_kept_but_cannot_be_pushed() {
        let content = Content::new(7, vec![("kind", "")], &[1; 500]);
        let stub = Stub { number: 9, length: 508, check: u64::MAX };
        let reduced = content.reduced_to(stub, None);
        assert_eq!((content.stub(), reduced.stub()), (None, Some(stub)));
        assert_eq!((reduced.push_time(), reduced.full_len()), (7, content.len()));
        assert_eq!(Content::read_kept(reduced.bytes()), Ok(reduced.clone()));
        assert!(Content::read(reduced.bytes()).is_err());
        let mut random = Random::new(2);
        for _ in 0..20_000 {
            if let Ok(read) = Content::read_kept(&random.mutated(reduced.bytes())) {
                let task = match read.task_mark() {
                    Some(TaskMark::Hash(hash)) => Some(hash),
                    _ => None,
                };
                assert!(read.stub().is_none_or(|stub| read.reduced_to(stub, task) == read));
            }
        }
    }

    #[test]
    fn what_is_too_long_or_out_of_order_is_malformed() {
        let read = |headers: &[(&str, &str)], body: usize| {
            let mut bytes = Vec::new();
            let mut writer = Writer::new(&mut bytes);
            writer.varint(0);
            writer.count(headers.len());
            for text in headers.iter().flat_map(|(key, value)| [key, value]) {
                writer.count(text.len());
                writer.bytes(text.as_bytes());
            }
            writer.bytes(&vec![0; body]);
            Content::read(&bytes)
        };
        let long = "v".repeat(MAX_HEADER_BYTES - 1);
        assert!(read(&[("a", &long)], MAX_BODY).is_ok_and(|content| content.len() <= MAX_CONTENT));
        assert!(read(&[("ab", &long)], MAX_BODY).is_err());
        assert_eq!(read(&[("a", &long)], 9).unwrap().level(), Level::V0_2);
        assert_eq!(read(&[("ab", &long)], 0).unwrap().level(), Level::V0_4);
        let longest = "v".repeat(MAX_PAYLOAD - 1);
        assert!(read(&[("a", &longest)], 0).is_ok_and(|content| content.len() <= MAX_CONTENT));
        assert!(read(&[("a", &longest)], 1).is_err());
        assert!(read(&[], MAX_BODY + 1).is_err());
        assert!(read(&[("b", ""), ("a", "")], 0).is_err());
        assert!(read(&[("a", ""), ("a", "")], 0).is_err());
    }

    #[test]
    fn junk_is_malformed_or_has_all_its_parts() {
        let mut random = Random::new(1);
        let content = Content::new(1 << 30, vec![("one", "1"), ("two", "22")], b"body");
        for _ in 0..20_000 {
            if let Ok(read) = Content::read(&random.mutated(content.bytes())) {
                let (time, options) = (read.push_time(), read.options());
                assert_eq!(
                    Content::with_options(time, &options, read.headers(), read.body()),
                    read
                );
            }
        }
    }
}
