//! Overload control: decides who may use a node's threads, memory and connections, and when.
//!
//! One account or address cannot stop a node or lock others out. Floods from many are the task of
//! a proxy. [`Limit`] names every limit, and there are four mechanisms:
//!
//! - [`fair_share::Meter`] measures the time and memory that work takes.
//! - [`budget::Budget`] bounds the units that are held at once.
//! - [`fair_queue::FairQueue`] decides who goes next.
//! - [`rate::Rate`] bounds how much happens in a period.
//!
//! A new limit is a row of [`Limit`] and an instance of one of these.

pub mod budget;
pub mod client_connection;
pub mod fair_queue;
pub mod fair_share;
mod limit;
pub mod limits;
pub mod log_allowance;
pub mod metrics;
pub mod out_of_line;
pub mod rate;
pub mod receive_buffer;
pub mod slots;
pub mod time_shares;

pub use limit::{Limit, LimitKind};
pub use skep_heap::boxed;
