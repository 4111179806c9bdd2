//! The account that the current request, socket or job works for.
//!
//! Invariant: every budget, queue and limit for signed-in callers is keyed by this account, never
//! by the user or link, so that nobody gets more resources by creating links or external users.
//! `App::caller_for` names the account, and [`skep_admission::fair_share`] measures and paces its
//! work.

use bytes::Bytes;
use skep_admission::fair_share;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

/// Names the account of the current request, unless it has too many requests in flight.
pub(crate) async fn admit(account: RecordId) -> Result<(), Failure> {
    fair_share::admit(account).map_err(|refusal| Failure {
        is_over_share: true,
        ..Failure::new(ErrorCode::TooBusy, refusal.to_string())
    })?;
    fair_share::wait_for_turn().await;
    Ok(())
}

/// Returns the account's id. Operators and the cluster's own work share the default id.
pub(crate) fn id() -> RecordId {
    fair_share::current_account().unwrap_or_default()
}

/// Returns the account's id as bytes, which are empty for operators and the cluster's own work.
pub(crate) fn bytes() -> Bytes {
    fair_share::current_account().map(|id| Bytes::copy_from_slice(&id.0)).unwrap_or_default()
}

/// Runs work on one of the account's blocking threads.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let crashed = |_panic| Failure::new(ErrorCode::Internal, "the work ended unexpectedly");
    fair_share::run_blocking(work).await.map_err(crashed)?
}
