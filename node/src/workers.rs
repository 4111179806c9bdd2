//! A node's background workers. Each runs until it is cancelled and is joined at shutdown.

pub mod collect;
pub mod damage;
pub mod exposure;
pub mod placement;
pub mod repair;
mod repair_order;
pub mod sweep;
