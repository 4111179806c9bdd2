//! The process's allocator, which also counts how much memory each request holds.
//!
//! This crate only measures. The limit and its enforcement are in `skep_admission::fair_share`.

mod allocator;
mod in_place;
mod large_blocks;
mod tally;
mod trimming;

pub use allocator::{Allocator, has_run_out, keep_no_reserve, tune};
pub use in_place::boxed;
pub use tally::{Tally, ThreadGrowth, uncounted};
pub use trimming::keep_at_most;
