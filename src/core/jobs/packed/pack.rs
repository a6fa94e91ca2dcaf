//! How keys and values become bytes. The bytes of two values compare as the values do, and neither begins with the other.
//!
//! They never leave the memory, so they can change with any release.

use std::ops::Deref;
use std::sync::Arc;

/// Enough bytes for the longest key or value, a group with its slots, and for the surplus of a number's write.
const LONGEST: usize = 160;

/// The first bytes of a key or an entry. They decide most comparisons.
pub(super) type Head = [u8; 16];

/// Bytes on the stack. Zeros follow them.
pub(crate) struct Buffer {
    bytes: [u8; LONGEST],
    len: usize,
}

impl Buffer {
    #[inline]
    pub(super) fn head(&self) -> Head {
        *self.bytes.first_chunk().expect("it is longer")
    }

    #[inline]
    fn push(&mut self, byte: u8) {
        self.bytes[self.len] = byte;
        self.len += 1;
    }

    /// Appends these bytes, each with `step` added.
    fn extend(&mut self, bytes: &[u8], step: i8) {
        let end = self.len + bytes.len();
        for (to, byte) in self.bytes[self.len..end].iter_mut().zip(bytes) {
            *to = byte.wrapping_add_signed(step);
        }
        self.len = end;
    }
}

impl Deref for Buffer {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

/// What a [`super::Table`] can hold.
pub(crate) trait Pack: Sized {
    fn pack(&self, buffer: &mut Buffer);

    /// Takes a value from the front of bytes that [`Self::pack`] made.
    fn unpack(bytes: &mut &[u8]) -> Self;
}

/// # Panics
/// If the value takes more than 152 bytes.
#[inline]
pub(crate) fn packed(value: &impl Pack) -> Buffer {
    let mut buffer = Buffer { bytes: [0; LONGEST], len: 0 };
    value.pack(&mut buffer);
    buffer
}

/// The value at the front of these bytes.
pub(crate) fn unpacked<T: Pack>(mut bytes: &[u8]) -> T {
    T::unpack(&mut bytes)
}

/// The key of an entry, and the bytes of its value.
pub(crate) fn split_key<K: Pack>(mut entry: &[u8]) -> (K, &[u8]) {
    (K::unpack(&mut entry), entry)
}

#[inline]
fn take<'a>(bytes: &mut &'a [u8], length: usize) -> &'a [u8] {
    bytes.split_off(..length).expect("it was packed")
}

/// Its length, and then its bytes without leading zeros.
impl Pack for u64 {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        let length = 8 - self.leading_zeros() as usize / 8;
        buffer.push(length as u8);
        // One write of all eight bytes is quicker than a loop. What follows overwrites the surplus.
        let bytes = self.checked_shl(64 - 8 * length as u32).unwrap_or(0).to_be_bytes();
        buffer.bytes[buffer.len..][..8].copy_from_slice(&bytes);
        buffer.len += length;
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        let length = u8::unpack(bytes).into();
        take(bytes, length).iter().fold(0, |number, byte| number << 8 | Self::from(*byte))
    }
}

impl Pack for u32 {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        u64::from(*self).pack(buffer);
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        u64::unpack(bytes) as Self
    }
}

impl Pack for u8 {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        buffer.push(*self);
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        take(bytes, 1)[0]
    }
}

impl Pack for i8 {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        buffer.push(self.cast_unsigned() ^ 0x80);
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        (u8::unpack(bytes) ^ 0x80).cast_signed()
    }
}

impl Pack for bool {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        buffer.push((*self).into());
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        u8::unpack(bytes) != 0
    }
}

/// UTF-8 has no byte 255. So each byte can be raised by one, which leaves 0 for the end.
impl Pack for Arc<str> {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        buffer.extend(self.as_bytes(), 1);
        buffer.push(0);
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        let mut text = packed(&());
        let length = bytes.iter().take_while(|byte| **byte != 0).count();
        text.extend(&take(bytes, length + 1)[..length], -1);
        str::from_utf8(&text).expect("it was packed").into()
    }
}

impl<T: Pack> Pack for Option<T> {
    #[inline]
    fn pack(&self, buffer: &mut Buffer) {
        self.is_some().pack(buffer);
        self.iter().for_each(|value| value.pack(buffer));
    }

    #[inline]
    fn unpack(bytes: &mut &[u8]) -> Self {
        bool::unpack(bytes).then(|| T::unpack(bytes))
    }
}

impl Pack for () {
    fn pack(&self, _: &mut Buffer) {}

    fn unpack(_: &mut &[u8]) -> Self {}
}

macro_rules! tuple {
    ($($name:ident $index:tt),+) => {
        impl<$($name: Pack),+> Pack for ($($name,)+) {
            #[inline]
            fn pack(&self, buffer: &mut Buffer) {
                $(self.$index.pack(buffer);)+
            }

            #[inline]
            fn unpack(bytes: &mut &[u8]) -> Self {
                ($($name::unpack(bytes),)+)
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);
tuple!(A 0, B 1, C 2, D 3);
