//! The calls of `Monitor` that the commands make. They are not ordered, so their sequence is 0.

use super::{Ask, CallError, Client};

impl Client {
    /// What the first replica that answers says.
    pub(crate) async fn read<A: Ask>(&self, request: A) -> Result<A::Answer, CallError> {
        Ok(self.call(request).await.typed(Some)?.answer)
    }
}
