//! All callers, and how each is recognised.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::access_key::AccessKey;
use super::caller::Caller;
use super::token::TokenHash;

/// The content of a callers file.
#[derive(Default, Debug)]
pub(crate) struct Roster {
    /// The callers with credentials, by name.
    pub named: Vec<Arc<Caller>>,
    /// What calls without credentials may do. None if they are refused.
    pub anonymous: Option<Arc<Caller>>,
    /// The first 16 digits of the file's SHA-256.
    pub hash: String,
    /// Indexes into `named`, by [`TokenHash::key`].
    pub(super) tokens: HashMap<u64, (TokenHash, usize)>,
    /// Indexes into `named`, by a URI or a DNS name in lower case.
    pub(super) certificates: HashMap<Box<str>, usize>,
    /// Indexes into `named`.
    pub(super) access_keys: BTreeMap<AccessKey, usize>,
}

impl Roster {
    /// What this file says of a caller of an earlier one.
    pub(crate) fn successor(&self, caller: &Caller) -> Option<&Arc<Caller>> {
        let Some(name) = caller.own_name() else { return self.anonymous.as_ref() };
        self.named.iter().find(|it| it.is(name))
    }

    /// The owner of a token.
    pub(crate) fn by_token(&self, hash: &TokenHash) -> Option<&Arc<Caller>> {
        let (known, index) = self.tokens.get(&hash.key())?;
        self.named.get(*index).filter(|_| known.is(hash))
    }

    /// The owner of an access key. The key is public, so only a signature shows that a call is the owner's.
    pub(crate) fn by_access_key(&self, key: &AccessKey) -> Option<&Arc<Caller>> {
        self.named.get(*self.access_keys.get(key)?)
    }

    /// The owner of a verified certificate with these names.
    ///
    /// # Errors
    /// If the names belong to several callers: their order must not decide about rights.
    pub(crate) fn by_certificate(
        &self,
        names: &[Box<str>],
    ) -> Result<Option<&Arc<Caller>>, &'static str> {
        let mut indexes = names.iter().filter_map(|name| self.certificates.get(name));
        let Some(first) = indexes.next() else { return Ok(None) };
        if indexes.any(|other| other != first) {
            return Err("it names more than one caller");
        }
        Ok(self.named.get(*first))
    }
}
