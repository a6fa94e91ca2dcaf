//! A hash that is the same on every machine and in every version of the program's libraries.

use twox_hash::XxHash3_64;

/// FNV-1a over 64-bit words, with a shift after each so that high bits reach the low ones. Each step is a bijection:
/// two inputs of one length that differ in a single word never collide. Not for use against an adversary.
#[derive(Debug)]
pub(super) struct Digest(u64);

const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0000_0100_0000_01b3;

impl Digest {
    /// The hash of nothing.
    pub(super) fn new() -> Self {
        Self(OFFSET_BASIS)
    }

    /// Adds a word.
    pub(super) fn add(&mut self, word: u64) {
        let mixed = (self.0 ^ word).wrapping_mul(PRIME);
        self.0 = mixed ^ (mixed >> 32);
    }

    /// Adds bytes, and how many they are.
    pub(super) fn add_bytes(&mut self, bytes: &[u8]) {
        self.add(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks::<8>();
        words.iter().for_each(|word| self.add(u64::from_le_bytes(*word)));
        self.add(rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
    }

    /// Adds bytes that can be many. They go through XXH3, which is several times as fast.
    pub(super) fn add_hash_of(&mut self, bytes: &[u8]) {
        self.add(XxHash3_64::oneshot(bytes));
    }

    /// The hash.
    pub(super) fn finish(self) -> u64 {
        self.0
    }
}

/// The number under which handlers are listed: by their job's queue and id, or by its key and 0.
pub(super) fn listed_as(text: &str, id: u64) -> u64 {
    let mut hash = Digest::new();
    hash.add_bytes(text.as_bytes());
    hash.add(id);
    hash.finish()
}
