//! The two things that a leader needs beyond a quorum: an accurate clock and free disk space.
//!
//! [`clock_monitor`] and [`full_leader`] watch them, and [`hand_over`] when one is missing.
//! [`spread`] evens out the number of groups that each node leads.

pub(crate) mod clock_monitor;
pub(crate) mod clocks;
pub(crate) mod cluster_time;
pub(crate) mod full_leader;
pub(crate) mod hand_over;
pub(crate) mod pulse;
pub(crate) mod recent_writes;
pub(crate) mod space;
pub(crate) mod spread;
