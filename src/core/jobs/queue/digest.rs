//! A hash that is the same on every machine and in every version of the program's libraries.

use twox_hash::XxHash3_64;

use crate::model::types::Level;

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

    /// Adds bytes that can be many. From [`Level::V0_3`] on they go through XXH3, which is several times as fast.
    pub(super) fn add_long(&mut self, bytes: &[u8], level: Level) {
        if level >= Level::V0_3 {
            self.add(XxHash3_64::oneshot(bytes))
        } else {
            self.add_bytes(bytes)
        }
    }

    /// The hash.
    pub(super) fn finish(self) -> u64 {
        self.0
    }
}
