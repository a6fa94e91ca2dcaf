//! Polling with a timeout.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::error::Result;

/// Waits up to so many seconds for a condition. `what` completes "waited 10 s for".
pub(crate) async fn wait_for(
    what: &str,
    seconds: u64,
    mut holds: impl AsyncFnMut() -> Result<bool>,
) -> Result {
    let waiting = async {
        while !holds().await? {
            sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    };
    let ended = timeout(Duration::from_secs(seconds), waiting).await;
    ended.map_err(|_| format!("waited {seconds} s for {what}"))?
}
