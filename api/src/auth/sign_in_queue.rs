//! Serializes password checks per address, so that concurrent guesses are counted one by one and no
//! client waits behind another address.

use std::net::IpAddr;

use skep_admission::fair_queue::{FairQueue, Turn};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;

/// Waits until the request reaches the front of its address's queue.
///
/// # Errors
/// [`ErrorCode::TooManyAttempts`] if the queue is full.
pub(crate) async fn turn(queues: &FairQueue<IpAddr>, address: IpAddr) -> Result<Turn, Failure> {
    queues.wait_unless_full(address, limits::SIGN_INS_WAITING).await.ok_or_else(|| {
        let why = "too many sign-ins from your address are in progress; try again in a moment";
        Failure::new(ErrorCode::TooManyAttempts, why).retry_after(limits::SIGN_IN_RETRY)
    })
}
