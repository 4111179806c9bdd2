//! The bounds on what an HTTP/2 connection can hold: heads, streams and unsent bytes.

pub(super) mod header_blocks;
pub(super) mod header_guard;
pub(super) mod queue_tables;
mod refused_body;
pub(super) mod stream_budget;
pub(super) mod unread_bytes;
pub(super) mod unsent_heads;
pub(super) mod unsent_pieces;
