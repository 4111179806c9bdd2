//! Overload control: decides who may use a node's threads, memory and connections, and when.

pub mod budget;
pub mod client_connection;
pub mod fair_share;
pub mod limits;
pub mod log_allowance;
pub mod metrics;
pub mod slots;
pub mod time_shares;
pub mod turns;
