//! Seals: only holders of the cluster's secret can read or make a datagram, and each datagram is accepted once.
//!
//! ```text
//! version 1 | key id 1 | cluster id 8 | sender 1 | incarnation 8 | counter 8 | ciphertext | tag 16
//! '----------------------- 27 bytes, authenticated -----------------------'
//! ```
//!
//! A sender numbers its datagrams 1, 2, 3 … (the counter). AES-256-GCM is an AEAD in the sense of RFC 5116: it is
//! secure as long as no nonce is used twice under one key, and a key seals far fewer than 2^32 datagrams. Both hold
//! without randomness:
//!
//! * The key comes from the cluster's secret by HKDF-SHA256 (RFC 5869), whose info names sender, incarnation and counter /
//!   2^22. Different infos give independent keys, so no two senders share one, nor two incarnations of one sender, and one
//!   key seals at most 2^22 datagrams. The cluster's id is in the salt: clusters that were given the same secret by mistake
//!   share no key either.
//! * The nonce is the counter, which never repeats within an incarnation; and an incarnation never repeats, because
//!   it rises (durably, before anything is sent) with every start. **Two running replicas with one id, or a replica
//!   put back to an old copy of its disk whose clock also went back, would break this**: the rule for incarnations
//!   (docs/internals/protocol.md, D1) is a rule of secrecy, too.
//!
//! The receiver accepts each counter once (see [`Window`]), and remembers the highest incarnation of each sender. It trusts
//! nothing until the tag is verified: forged datagrams move no window, raise no incarnation, and neither add a key to the
//! cache nor evict one. Each of them costs one key derivation for each secret.
//!
//! While the cluster's secret is replaced there are two: the first seals, and both are tried for opening. Counters and
//! windows continue across the change, so no nonce repeats and no datagram counts twice, even if an old secret comes back.
//!
//! Two replicas may have been given one id. So a later incarnation from another address counts only once the current one is
//! gone. Addresses are compared but never trusted: anybody can forge a source address.
//!
//! A seal leaves two guarantees to the view. It does not prove that a datagram is fresh to a receiver that has just started:
//! its window is empty, so recorded datagrams can be replayed to it until the first one from the peer's current incarnation
//! arrives. And it does not prove that a datagram was meant for this receiver: one sealed datagram can be sent to all. Nor
//! does a seal hide who sends how much to whom.

mod window;

use std::cmp::Ordering;
use std::net::IpAddr;

use bytes::{Bytes, BytesMut};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::{digest, hkdf};

use window::{Seen, Window};

use super::dropped::{Dropped, Rival};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::{Incarnation, MAX_SLOTS, Member, ReplicaId};

/// The version of the datagram format.
const VERSION: u8 = 8;
/// The version byte of a notice (see `notice.rs`).
pub(super) const NOTICE: u8 = 0x86;

const PREFIX_LEN: usize = 1 + 1 + 8 + 1 + 8 + 8;
pub(super) const TAG_LEN: usize = 16;

/// How many bytes a seal adds.
pub(super) const SEAL_LEN: usize = PREFIX_LEN + TAG_LEN;

/// The largest datagram: what UDP over IPv4 can carry.
pub const MAX_DATAGRAM: usize = 65_507;

/// A new key each 2^22 datagrams: below the 2^23 packets that QUIC allows a key of this AEAD (RFC 9001, section
/// 6.6) and the 2^32 of NIST SP 800-38D.
const KEY_SHIFT: u32 = 22;

/// Which cluster: datagrams of others are dropped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClusterId(pub u64);

impl ClusterId {
    /// The id of the cluster of this name: the first eight bytes of the name's SHA-256.
    pub fn from_name(name: &str) -> Self {
        let hash = digest::digest(&digest::SHA256, name.as_bytes());
        let first = hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        Self(u64::from_le_bytes(*first))
    }
}

/// What all replicas of a cluster share. Cheap to clone.
#[derive(Clone)]
pub struct ClusterKey {
    key_id: u8,
    cluster: ClusterId,
    root: hkdf::Prk,
    /// The root of a second secret, which is used only for opening.
    second: Option<hkdf::Prk>,
}

impl ClusterKey {
    /// The key of a cluster from its secret: at least 32 random bytes (HKDF does not make a weak password strong). `key_id`
    /// tells the secrets of one cluster apart when they are changed.
    pub fn new(key_id: u8, secret: &[u8], cluster: ClusterId) -> Self {
        Self { key_id, cluster, root: root_of(secret, cluster), second: None }
    }

    /// The same key, which also opens what was sealed with another secret.
    #[must_use]
    pub fn also_opening(self, secret: &[u8]) -> Self {
        Self { second: Some(root_of(secret, self.cluster)), ..self }
    }

    /// The key under which `sender` seals the datagrams with these counters.
    fn derive(&self, sender: ReplicaId, incarnation: Incarnation, key_number: u64) -> LessSafeKey {
        derive(&self.root, sender, incarnation, key_number)
    }

    /// Tries each secret. Returns the body, and the key that opened it.
    fn decrypt(
        &self,
        fields: &Prefix,
        prefix: &[u8],
        sealed: &[u8],
    ) -> Result<(Bytes, LessSafeKey), Dropped> {
        let with = |root| {
            let key = derive(root, fields.sender, fields.incarnation, fields.key_number());
            decrypt(&key, fields, prefix, sealed, &mut BytesMut::new()).map(|body| (body, key))
        };
        with(&self.root).or_else(|dropped| self.second.as_ref().map_or(Err(dropped), with))
    }
}

fn root_of(secret: &[u8], cluster: ClusterId) -> hkdf::Prk {
    let mut salt = b"ftqueue datagram".to_vec();
    salt.extend_from_slice(&cluster.0.to_le_bytes());
    hkdf::Salt::new(hkdf::HKDF_SHA256, &salt).extract(secret)
}

fn derive(
    root: &hkdf::Prk,
    sender: ReplicaId,
    incarnation: Incarnation,
    key_number: u64,
) -> LessSafeKey {
    let mut info = Vec::with_capacity(17);
    let mut writer = Writer::new(&mut info);
    writer.u8(sender.0);
    writer.u64(incarnation.0);
    writer.u64(key_number);
    let info = [info.as_slice()];
    let key = root.expand(&info, &AES_256_GCM).expect("a key is shorter than 255 hashes");
    LessSafeKey::new(UnboundKey::from(key))
}

/// The unencrypted head of a datagram.
#[derive(Clone, Copy)]
struct Prefix {
    version: u8,
    key_id: u8,
    cluster: ClusterId,
    sender: ReplicaId,
    incarnation: Incarnation,
    counter: u64,
}

impl Prefix {
    fn encode(&self, out: &mut Vec<u8>) {
        let mut writer = Writer::new(out);
        writer.u8(self.version);
        writer.u8(self.key_id);
        writer.u64(self.cluster.0);
        writer.u8(self.sender.0);
        writer.u64(self.incarnation.0);
        writer.u64(self.counter);
    }

    fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        Ok(Self {
            version: reader.u8()?,
            key_id: reader.u8()?,
            cluster: ClusterId(reader.u64()?),
            sender: ReplicaId(reader.u8()?),
            incarnation: Incarnation(reader.u64()?),
            counter: reader.u64()?,
        })
    }

    fn key_number(&self) -> u64 {
        self.counter >> KEY_SHIFT
    }

    fn nonce(&self) -> Nonce {
        let mut nonce = [0; NONCE_LEN];
        if let Some(low) = nonce.last_chunk_mut() {
            *low = self.counter.to_be_bytes();
        }
        Nonce::assume_unique_for_key(nonce)
    }
}

/// Seals the datagrams of one incarnation of a replica.
pub struct Sealer {
    cluster_key: ClusterKey,
    /// The prefix of the last datagram.
    prefix: Prefix,
    /// The key of the last datagram, or of the first.
    key: LessSafeKey,
}

impl Sealer {
    /// The sealer of `sender` in this incarnation. **At most one may ever be made for a sender and an incarnation**: two
    /// would use one nonce twice.
    pub fn new(cluster_key: &ClusterKey, sender: ReplicaId, incarnation: Incarnation) -> Self {
        Self {
            cluster_key: cluster_key.clone(),
            prefix: Prefix {
                version: VERSION,
                key_id: cluster_key.key_id,
                cluster: cluster_key.cluster,
                sender,
                incarnation,
                counter: 0,
            },
            key: cluster_key.derive(sender, incarnation, 0),
        }
    }

    /// Seals further datagrams with another key of the same cluster and key id.
    pub(crate) fn rekey(&mut self, cluster_key: &ClusterKey) {
        self.cluster_key = cluster_key.clone();
        self.key = cluster_key.derive(self.sender(), self.incarnation(), self.prefix.key_number());
    }

    /// Whose datagrams it seals.
    pub fn sender(&self) -> ReplicaId {
        self.prefix.sender
    }

    /// The sender's incarnation.
    pub fn incarnation(&self) -> Incarnation {
        self.prefix.incarnation
    }

    /// How many datagrams it has sealed.
    pub fn sealed(&self) -> u64 {
        self.prefix.counter
    }

    /// Seals a body. The datagram is `SEAL_LEN` bytes longer.
    pub fn seal(&mut self, body: &[u8]) -> Bytes {
        let mut datagram = Vec::with_capacity(body.len() + SEAL_LEN);
        self.begin(&mut datagram);
        datagram.extend_from_slice(body);
        self.finish(&mut datagram, 0);
        Bytes::from(datagram)
    }

    /// Appends the beginning of the next datagram. Its body follows, and then exactly one [`Self::finish`]: a second one
    /// would use the nonce again.
    pub(super) fn begin(&mut self, out: &mut Vec<u8>) {
        let previous = self.prefix.key_number();
        self.prefix.counter += 1;
        let Prefix { sender, incarnation, .. } = self.prefix;
        if self.prefix.key_number() != previous {
            self.key = self.cluster_key.derive(sender, incarnation, self.prefix.key_number());
        }

        self.prefix.encode(out);
    }

    /// Seals the datagram that was begun at `start`, in place.
    pub(super) fn finish(&self, out: &mut Vec<u8>, start: usize) {
        let (prefix, body) = out.split_at_mut(start).1.split_at_mut(PREFIX_LEN);
        let tag = self
            .key
            .seal_in_place_separate_tag(self.prefix.nonce(), Aad::from(&*prefix), body)
            .expect("a body is shorter than 2^36 bytes");
        out.extend_from_slice(tag.as_ref());
    }

    /// Seals the body of a notice.
    pub(super) fn seal_notice(&mut self, body: &[u8]) -> Bytes {
        let version = std::mem::replace(&mut self.prefix.version, NOTICE);
        let notice = self.seal(body);
        self.prefix.version = version;
        notice
    }
}

/// The contents of an authentic datagram.
#[derive(Debug)]
pub struct Opened {
    /// Who sealed it.
    pub sender: ReplicaId,
    /// The sender's incarnation.
    pub incarnation: Incarnation,
    /// What was sealed.
    pub body: Bytes,
}

/// Opens the datagrams of all other replicas. Its size is fixed.
pub struct Opener {
    cluster_key: ClusterKey,
    own: ReplicaId,
    /// Ids are below this, except in notices.
    replicas: usize,
    /// By replica; none before its first authentic datagram.
    peers: Vec<Option<Peer>>,
    /// The memory of the last body, which is used again once that is dropped.
    buffer: BytesMut,
    /// For the planted bug: replayed datagrams are accepted.
    #[cfg(feature = "planted-bugs")]
    pub accept_replays: bool,
}

/// The contents of an authentic notice.
pub(super) struct OpenedNotice {
    pub(super) sender: ReplicaId,
    pub(super) incarnation: Incarnation,
    /// Which of its sender's datagrams it is.
    pub(super) number: u64,
    pub(super) body: Bytes,
}

/// What is known of a sender, all of it from authentic datagrams.
struct Peer {
    /// The highest incarnation seen.
    incarnation: Incarnation,
    /// Where its last datagram came from.
    address: IpAddr,
    /// What was seen of this incarnation.
    window: Window,
    /// The same for its notices about paths. The parts of a datagram have later counters than the datagram, and must not
    /// push it out of `window`.
    notices: Window,
    /// The last used keys of this incarnation, with key number n at index n % 2. The window spans fewer counters than a key
    /// does, so at most two adjacent keys are needed at a time.
    keys: [Option<KeptKey>; 2],
}

struct KeptKey {
    number: u64,
    key: LessSafeKey,
}

impl Opener {
    /// The opener of replica `own` among `replicas`.
    pub fn new(cluster_key: &ClusterKey, own: ReplicaId, replicas: usize) -> Self {
        let peers = std::iter::repeat_with(|| None).take(MAX_SLOTS).collect();
        Self {
            cluster_key: cluster_key.clone(),
            own,
            replicas,
            peers,
            buffer: BytesMut::new(),
            #[cfg(feature = "planted-bugs")]
            accept_replays: false,
        }
    }

    /// Opens further datagrams with this key, and with no earlier one.
    pub(crate) fn rekey(&mut self, cluster_key: &ClusterKey) {
        self.cluster_key = cluster_key.clone();
        self.peers.iter_mut().flatten().for_each(|peer| peer.keys = [None, None]);
    }

    /// Datagrams that have this id or a higher one are dropped.
    pub fn replicas(&self) -> usize {
        self.replicas
    }

    /// Changes that, to at most [`MAX_SLOTS`].
    pub(crate) fn set_replicas(&mut self, replicas: usize) {
        self.replicas = replicas;
    }

    /// The present incarnation of a sender and where it is; none before its first authentic datagram.
    pub fn present(&self, sender: ReplicaId) -> Option<(Incarnation, IpAddr)> {
        let peer = self.peers.get(sender.index())?.as_ref()?;
        Some((peer.incarnation, peer.address))
    }

    /// Opens a datagram, at most once. `from` is its source address. `is_there` says whether the current incarnation of a
    /// sender is certainly still running.
    ///
    /// # Errors
    /// Why it must be dropped. Nothing has changed then.
    pub fn open(
        &mut self,
        datagram: &[u8],
        from: IpAddr,
        is_there: impl Fn(ReplicaId) -> bool,
    ) -> Result<Opened, Dropped> {
        let (prefix, sealed) = split(datagram).map_err(Dropped::Malformed)?;
        let fields = Prefix::decode(prefix).map_err(Dropped::Malformed)?;
        self.check_address(&fields, VERSION, self.replicas)?;
        let peer = self.peers.get_mut(fields.sender.index()).ok_or(Dropped::UnknownSender)?;
        if let Some(peer) = peer {
            match peer.check_unseen(&fields) {
                #[cfg(feature = "planted-bugs")]
                Err(Dropped::Replayed) if self.accept_replays => {}
                judged => judged?,
            }
        }

        let kept = peer.as_ref().and_then(|peer| peer.key(&fields));
        let (body, new_key) =
            match kept.map(|key| decrypt(key, &fields, prefix, sealed, &mut self.buffer)) {
                Some(Ok(body)) => (body, None),
                Some(Err(dropped)) if self.cluster_key.second.is_none() => return Err(dropped),
                // The sender may have changed to the other secret.
                Some(Err(_)) | None => {
                    let (body, key) = self.cluster_key.decrypt(&fields, prefix, sealed)?;
                    (body, Some(key))
                }
            };

        // The tag is verified: from here on the datagram is authentic, and can change what is known about its sender.
        let Prefix { sender, incarnation, counter, .. } = fields;
        if let Some(present) = peer.as_ref().filter(|peer| peer.incarnation < incarnation) {
            // A later generation is no rival: the cluster gave it the slot.
            let is_same_generation = present.incarnation.generation() == incarnation.generation();
            if is_same_generation && present.address != from && is_there(sender) {
                return Err(Dropped::IdInUse(Rival { id: sender, incarnation, number: counter }));
            }
            *peer = None;
        }
        let peer = peer.get_or_insert_with(|| Peer::new(incarnation, from));
        peer.address = from;
        peer.window.record(counter);
        if let Some(key) = new_key {
            peer.keep_key(&fields, key);
        }
        Ok(Opened { sender, incarnation, body })
    }

    /// Opens a notice. That changes nothing that is known about its sender, so a replayed notice opens again.
    pub(super) fn open_notice(&self, datagram: &[u8]) -> Result<OpenedNotice, Dropped> {
        let (prefix, sealed) = split(datagram).map_err(Dropped::Malformed)?;
        let fields = Prefix::decode(prefix).map_err(Dropped::Malformed)?;
        self.check_address(&fields, NOTICE, MAX_SLOTS)?;
        let Prefix { sender, incarnation, counter: number, .. } = fields;
        let (body, _) = self.cluster_key.decrypt(&fields, prefix, sealed)?;
        Ok(OpenedNotice { sender, incarnation, number, body })
    }

    /// Accepts an opened notice with this counter once, and only from the current incarnation of its sender. Returns whether
    /// it is accepted, which it is not before the first ordinary datagram of that incarnation.
    ///
    /// # Errors
    /// When it came before, or is from an earlier incarnation.
    pub(crate) fn take_notice_once(
        &mut self,
        sender: Member,
        counter: u64,
    ) -> Result<bool, Dropped> {
        let Some(Some(peer)) = self.peers.get_mut(sender.id.index()) else {
            return Ok(false);
        };
        match (sender.incarnation.cmp(&peer.incarnation), peer.notices.look_up(counter)) {
            (Ordering::Less, _) => Err(Dropped::OldIncarnation),
            (Ordering::Greater, _) => Ok(false),
            (Ordering::Equal, Seen::Before) => Err(Dropped::Replayed),
            (Ordering::Equal, Seen::Unknown) => Err(Dropped::Late),
            (Ordering::Equal, Seen::Never) => {
                peer.notices.record(counter);
                Ok(true)
            }
        }
    }

    /// Checks that the prefix, which is not authenticated yet, has this version and names another replica of this
    /// cluster.
    fn check_address(&self, prefix: &Prefix, version: u8, replicas: usize) -> Result<(), Dropped> {
        if prefix.version != version {
            Err(Dropped::UnknownVersion)
        } else if prefix.cluster != self.cluster_key.cluster {
            Err(Dropped::ForeignCluster)
        } else if prefix.key_id != self.cluster_key.key_id {
            Err(Dropped::UnknownKey)
        } else if prefix.sender.index() >= replicas {
            Err(Dropped::UnknownSender)
        } else if prefix.sender == self.own {
            Err(Dropped::OwnSender)
        } else {
            Ok(())
        }
    }
}

impl Peer {
    fn new(incarnation: Incarnation, address: IpAddr) -> Self {
        Self {
            incarnation,
            address,
            window: Window::new(),
            notices: Window::new(),
            keys: [None, None],
        }
    }

    /// Rejects a datagram that is replayed, too late, or from an old incarnation.
    fn check_unseen(&self, prefix: &Prefix) -> Result<(), Dropped> {
        match prefix.incarnation.cmp(&self.incarnation) {
            Ordering::Less => Err(Dropped::OldIncarnation),
            Ordering::Greater => Ok(()),
            Ordering::Equal => match self.window.look_up(prefix.counter) {
                Seen::Never => Ok(()),
                Seen::Before => Err(Dropped::Replayed),
                Seen::Unknown => Err(Dropped::Late),
            },
        }
    }

    /// The kept key of a datagram, if it is there.
    fn key(&self, prefix: &Prefix) -> Option<&LessSafeKey> {
        let [even, odd] = &self.keys;
        let kept = if prefix.key_number().is_multiple_of(2) { even } else { odd };
        kept.as_ref()
            .filter(|kept| {
                self.incarnation == prefix.incarnation && kept.number == prefix.key_number()
            })
            .map(|kept| &kept.key)
    }

    /// Keeps the key of an authentic datagram of this incarnation.
    fn keep_key(&mut self, prefix: &Prefix, key: LessSafeKey) {
        let [even, odd] = &mut self.keys;
        let cached = if prefix.key_number().is_multiple_of(2) { even } else { odd };
        *cached = Some(KeptKey { number: prefix.key_number(), key });
    }
}

/// A datagram as prefix and the sealed rest.
fn split(datagram: &[u8]) -> Result<(&[u8], &[u8]), Malformed> {
    if datagram.len() > MAX_DATAGRAM {
        return Err(Malformed("longer than any datagram"));
    }
    match datagram.split_at_checked(PREFIX_LEN) {
        Some((prefix, sealed)) if sealed.len() >= TAG_LEN => Ok((prefix, sealed)),
        _ => Err(Malformed("shorter than a seal")),
    }
}

fn decrypt(
    key: &LessSafeKey,
    fields: &Prefix,
    prefix: &[u8],
    sealed: &[u8],
    buffer: &mut BytesMut,
) -> Result<Bytes, Dropped> {
    buffer.extend_from_slice(sealed);
    let mut body = buffer.split();
    key.open_in_place(fields.nonce(), Aad::from(prefix), &mut body).map_err(|_| Dropped::BadTag)?;
    body.truncate(body.len() - TAG_LEN);
    Ok(body.freeze())
}

#[cfg(test)]
mod tests;
