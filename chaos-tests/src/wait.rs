//! Polls a condition with a time limit. Tests use this instead of sleeping.

use std::time::{Duration, Instant};

/// The time between two polls.
pub const INTERVAL: Duration = Duration::from_millis(100);

/// Polls until the condition returns `Ok`.
///
/// # Panics
/// If `limit` expires. The message contains `what` and the condition's last error.
pub async fn wait_for<T, F>(what: &str, limit: Duration, condition: F) -> T
where
    F: AsyncFnMut() -> Result<T, String>,
{
    try_wait_for(what, limit, condition).await.unwrap_or_else(|why| panic!("{why}"))
}

/// Polls until the condition returns `Ok`.
///
/// # Errors
/// Fails if `limit` expires, with `what` and the condition's last error.
pub async fn try_wait_for<T, F>(what: &str, limit: Duration, mut condition: F) -> Result<T, String>
where
    F: AsyncFnMut() -> Result<T, String>,
{
    let started = Instant::now();
    loop {
        match condition().await {
            Ok(value) => return Ok(value),
            Err(why) if started.elapsed() > limit => {
                return Err(format!("waited {limit:?} for {what}: {why}"));
            }
            Err(_not_yet) => tokio::time::sleep(INTERVAL).await,
        }
    }
}
