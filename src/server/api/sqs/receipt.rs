//! Receipt handles: a queue's id, an item's id, its lease and a checksum, in hexadecimal digits.
//!
//! The checksum keeps a damaged handle from deleting another message. It is no secret: the caller's rights decide.

use twox_hash::XxHash3_64;

use crate::model::text::{hex, unhex};

/// One hand-out of an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Receipt {
    pub item: u64,
    pub lease: u64,
}

/// What tells a queue from all others: its id, and its time of creation. Another cluster can have the same id.
pub(super) type Issuer = (u64, u64);

impl Receipt {
    pub(super) fn handle(self, issuer: Issuer) -> String {
        hex(self.words(issuer).as_flattened())
    }

    /// None if the handle is malformed, or of another queue.
    pub(super) fn read(handle: &str, issuer: Issuer) -> Option<Self> {
        let digits: &[u8; 64] = handle.as_bytes().try_into().ok()?;
        let bytes: [u8; 32] = unhex(digits)?;
        let (words, _) = bytes.as_chunks();
        let receipt =
            Self { item: u64::from_be_bytes(words[1]), lease: u64::from_be_bytes(words[2]) };
        (receipt.words(issuer) == words).then_some(receipt)
    }

    fn words(self, (queue, created): Issuer) -> [[u8; 8]; 4] {
        let mut words = [queue, self.item, self.lease, created].map(u64::to_be_bytes);
        words[3] = XxHash3_64::oneshot(words.as_flattened()).to_be_bytes();
        words
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn a_handle_is_read_back_and_no_other_text_is() {
        let mut random = Random::new(1);
        for _ in 0..2_000 {
            let [item, lease, queue, created] = [(); 4].map(|()| random.of_any_length(63));
            let (receipt, issuer) = (Receipt { item, lease }, (queue, created));
            let handle = receipt.handle(issuer);
            assert_eq!(Receipt::read(&handle, issuer), Some(receipt));
            assert_eq!(Receipt::read(&handle, (queue + 1, created)), None);
            assert_eq!(Receipt::read(&handle, (queue, created + 1)), None);
            let length = random.index(70);
            for junk in [random.mutated(handle.as_bytes()), random.bytes(length)] {
                let read = Receipt::read(&String::from_utf8_lossy(&junk), issuer);
                assert_eq!(read.is_some(), junk.eq_ignore_ascii_case(handle.as_bytes()));
            }
        }
    }
}
