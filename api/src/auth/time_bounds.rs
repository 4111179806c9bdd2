//! Tests the dates of tokens and links when clocks and stamps disagree.
//!
//! Invariant: doubt closes. A start is compared with the earliest time that may be right, and an
//! end with the latest. That time is never stored, so a refused token works again afterwards.

use std::sync::Arc;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{UserRecord, WorkspaceRecord};
use skep_ports::Clock;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Metadata;

use super::authenticator::{SignedIn, by_token_hash};
use crate::service::Service;

pub(crate) const DAY_MICROS: u64 = 86_400_000_000;

/// Returns a clock that keeps up with the stamps by which tokens are dated.
pub(crate) fn stamp_clock(clock: Arc<dyn Clock>, metadata: Metadata) -> Arc<dyn Clock> {
    Arc::new(move || clock.now_micros().max(metadata.next_system_stamp()))
}

/// Returns the latest time that may be right.
pub(crate) fn latest(service: &Service, view: &SystemView) -> Result<u64, Failure> {
    let stamp = view.stamp()?.max(service.metadata().next_system_stamp());
    let doubtful = service.metadata().doubtful_time_max().unwrap_or(0);
    Ok(service.now_micros().max(stamp).max(doubtful))
}

/// Returns true if a link has certainly begun, and has certainly not ended.
pub(crate) fn is_in_period(
    service: &Service,
    view: &SystemView,
    link: &WorkspaceRecord,
) -> Result<bool, Failure> {
    let has_begun = link.access_start <= service.now_micros();
    Ok(has_begun && !(1..=latest(service, view)?).contains(&link.access_end))
}

/// Refuses a token that has expired by a clock that may yet prove right.
pub(crate) fn check_token(
    service: &Service,
    view: &SystemView,
    who: &SignedIn,
) -> Result<(), Failure> {
    if let Some(hash) = who.token_hash()
        && let Some(doubtful) = service.metadata().doubtful_time_max()
    {
        by_token_hash(view, hash, doubtful)?;
    }
    Ok(())
}

/// Refuses the tokens of a user whose connector is gone, or has not confirmed them for too long.
pub(crate) fn check_confirmed(
    view: &SystemView,
    user: &UserRecord,
    now_micros: u64,
) -> Result<(), Failure> {
    let Some(link) = &user.connected else { return Ok(()) };
    let silent_days = now_micros.saturating_sub(link.checked_at) / DAY_MICROS;
    let why = match view.connector(&link.connector)?.map(|record| u64::from(record.token_days)) {
        Some(days) if days == 0 || silent_days < days => return Ok(()),
        Some(_) => "sign in on the web page, and your tokens and keys will work again",
        None => "the connector of this account was deleted; ask an administrator",
    };
    Err(Failure::new(ErrorCode::Unauthorized, why))
}
