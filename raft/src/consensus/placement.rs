//! The placement of groups' replicas on nodes. (Chunks are placed by `skep_placement`.)
//!
//! On the system group's leader, the [`reconciler`] executes the [`plan`] and asks each group's
//! leader to change its [`membership`]. On every node, [`groups`] starts and removes replicas to
//! match the [`directory`].

mod balance;
pub(crate) mod directory;
pub(crate) mod first_voters;
pub(crate) mod groups;
mod leader_survey;
pub(crate) mod load;
pub(crate) mod membership;
pub(crate) mod plan;
pub(crate) mod reconciler;
mod steps;
pub(crate) mod system_placement;
pub(crate) mod voter_count;
