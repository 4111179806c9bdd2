//! The one calculation that lays out a pool. From the devices, their weights and their zones, it
//! gives the [`Scheme`] ([`choose`]), the device sets ([`next_sets`]) and the [`Room`]. The
//! placement worker applies it, and the status, the forecasts and `skep plan` report it.
//!
//! The state machine never calls it, so it may change from release to release. It only says where
//! chunks belong: their records alone say where they are.
//!
//! Invariant: the calculation is at rest on its own result. An outage or a return changes neither
//! the scheme nor the place of any other device.

mod capacity;
mod choice;
mod scheme;
mod sets;
mod table;
mod usage;

pub use capacity::{Bottleneck, Room, placeable_bytes, room};
pub use choice::{Choice, PoolState, Veto, VetoReason, choose, due_scheme};
pub use scheme::{Scheme, UNNAMED_ZONE, ZONES_MIN, named_zones};
pub use sets::next_sets;
pub use usage::{Contents, Disk, Fill, Usage};
