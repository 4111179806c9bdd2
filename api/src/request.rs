//! The facts, the context and the body of one request, whichever protocol it uses.

pub(crate) mod account;
pub(crate) mod app_call;
pub(crate) mod body;
pub(crate) mod client_address;
pub mod conditions;
pub mod context;
pub(crate) mod cookies;
pub(crate) mod dav_address;
pub(crate) mod facts;
pub(crate) mod field_names;
pub(crate) mod headers;
pub(crate) mod quirks;
pub(crate) mod read_ids;
pub(crate) mod sync_request;
pub(crate) mod upload_buffers;
pub(crate) mod xml_piece;
