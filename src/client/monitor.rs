//! The calls that only the commands make: those of `Monitor`, and `SetQuota`.

use super::{Ask, CallError, Client};

impl Client {
    /// What the first replica that answers says.
    pub(crate) async fn read<A: Ask>(&self, request: A) -> Result<A::Answer, CallError> {
        Ok(self.call(request).await.typed(Some)?.answer)
    }
}
