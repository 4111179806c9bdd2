//! Finds out who has sent a request.

pub(super) mod sign_in;
mod signature_v2;
pub(super) mod signature_v4;
