//! A leader's needs beyond a quorum: an accurate clock, free disk space, a log that syncs, and a
//! port that the others can call.
//!
//! [`clock_monitor`], [`full_leader`] and [`fitness`] watch these, and begin a [`resignation`] when
//! one is missing.
//! [`spread`] evens out the number of groups that each node leads.

pub(crate) mod clock_monitor;
pub(crate) mod clocks;
pub(crate) mod cluster_time;
pub(crate) mod fitness;
pub(crate) mod full_leader;
pub(crate) mod hand_over;
pub(crate) mod pulse;
pub(crate) mod recent_writes;
mod resignation;
pub(crate) mod space;
pub(crate) mod spread;
