//! Recovery of a group that has permanently lost its quorum.
//!
//! `recover` collects a `survey` from every node, [`crate::recovery`] chooses the best replica, and
//! [`seed`] turns it into a new single-member group. For the system group, the other nodes then
//! record their `adoption` of the new generation.

pub(crate) mod adoption;
pub mod from_backup;
pub(crate) mod order;
mod recover;
pub mod seed;
pub mod stored_states;
pub(crate) mod survey;
