//! Lets a download outlast a short outage of the metadata. It has sent its status already, so it
//! cannot ask its client to try again.

use tokio::time::{Instant, sleep};

use crate::error_code::{ErrorCode, Failure};
use crate::limits;

/// The retries of one read of the metadata.
#[derive(Debug, Default)]
pub struct TransferRetry {
    first_failed_at: Option<Instant>,
}

impl TransferRetry {
    /// Waits until the read that has failed should be repeated.
    ///
    /// # Errors
    /// Returns `failure` unless it is [`ErrorCode::Unavailable`], and once the read has kept
    /// failing for [`limits::TRANSFER_METADATA_WAIT`].
    pub async fn wait_after(&mut self, failure: Failure) -> Result<(), Failure> {
        let failing_for = self.first_failed_at.get_or_insert_with(Instant::now).elapsed();
        if failure.code != ErrorCode::Unavailable || failing_for >= limits::TRANSFER_METADATA_WAIT {
            return Err(failure);
        }
        sleep(limits::TRANSFER_RETRY_PAUSE).await;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{ErrorCode, Failure, Instant, TransferRetry, limits};

    #[tokio::test]
    async fn only_an_outage_is_retried_and_not_forever() {
        let (mut retry, failure) = (TransferRetry::default(), |code| Failure::new(code, "why"));
        assert!(retry.wait_after(failure(ErrorCode::Unavailable)).await.is_ok());
        assert!(retry.wait_after(failure(ErrorCode::Forbidden)).await.is_err());
        retry.first_failed_at = Some(Instant::now() - limits::TRANSFER_METADATA_WAIT);
        assert!(retry.wait_after(failure(ErrorCode::Unavailable)).await.is_err());
    }
}
