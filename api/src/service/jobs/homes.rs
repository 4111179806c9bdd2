//! The jobs that move a user's home or restore its past.

mod freed_paths;
pub(super) mod home_move;
pub(in crate::service) mod home_past;
pub(super) mod home_route;
