//! The paths of commands and queries from a gateway to a replica.
//!
//! A write starts in [`propose`], is numbered by [`sessions`], and reaches a remote leader through
//! [`forward`]. A read starts in [`read`] and waits for a [`read_id`]. [`gateway_calls`] serves
//! both for other nodes.

mod brief_state;
pub(crate) mod command_metrics;
pub(crate) mod early_read;
pub(crate) mod forward;
pub(crate) mod forwarder;
pub(crate) mod gateway_calls;
mod level_gate;
mod propose;
pub(crate) mod queue_room;
pub(crate) mod read;
pub(crate) mod read_id;
pub(crate) mod read_id_fetcher;
pub(crate) mod read_rounds;
mod remote_query;
pub(crate) mod remote_reads;
pub(crate) mod sessions;
pub(crate) mod standing;
mod without_log;
