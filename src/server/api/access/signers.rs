//! The gate for SQS requests, which name their caller by an access key and prove it by a signature.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::denial::Denial;
use super::gate::{Gate, Pass};
use crate::server::api::transport::origin::Origin;
use crate::server::callers::{AccessKey, Caller};

impl Gate {
    /// The owner of an access key. The key is public, so this does not prove who calls.
    ///
    /// # Errors
    /// If the callers file does not list the key. A certificate or `[anonymous]` never makes up for that.
    pub(in crate::server::api) fn owner_of(&self, key: &AccessKey) -> Result<Arc<Caller>, Denial> {
        let owner = self.callers.as_ref().and_then(|it| it.get().by_access_key(key).cloned());
        owner.ok_or_else(|| Denial::AccessKeyUnknown { key: key.clone() })
    }

    /// Admits the owner of an access key, if the request `is_signed_by` the secret key from either line of the SQS key file.
    ///
    /// # Errors
    /// If it is not, or the access key was revoked while the body arrived.
    pub(in crate::server::api) fn admit_signer(
        &self,
        origin: &Origin,
        key: &AccessKey,
        is_signed_by: impl Fn(&str) -> bool,
    ) -> Result<Pass, Denial> {
        let caller = self.owner_of(key)?;
        let mut lines = self.sqs_keys.iter().flat_map(|keys| keys.get().clone());
        let Some(line) = lines.position(|line| is_signed_by(&line.secret_of(key))) else {
            let why = "the signature does not match; check the secret key, and that no proxy changes Host, the path or the body";
            return Err(Denial::SignatureInvalid { key: key.clone(), why: why.to_owned() });
        };
        if line > 0 {
            self.second_sqs_key_calls.fetch_add(1, Relaxed);
        }
        Ok(self.pass(origin, Some(caller)))
    }
}
