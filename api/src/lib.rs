//! Skep's client-facing layer: REST, WebDAV, the web page and the event socket, on top of use cases
//! that do not depend on HTTP.
//!
//! A request passes through these steps:
//!
//! 1. [`server`] accepts the connection and routes the request to a front end, such as [`rest`],
//!    [`dav`] or [`web`].
//! 2. [`app`] authenticates it, which yields an [`app::Caller`].
//! 3. The front end asks the caller for an [`auth::rights::Authorized`] proof.
//! 4. A use case in [`service`] consumes the proof. It queries or changes the metadata, and
//!    transfers file contents through the node.
//! 5. The front end renders the result or the [`error_code::Failure`].
//!
//! Invariant: nothing is read or changed without a proof, and a proof comes only from a decision
//! against a linearizable view of the system group.
//!
//! [`ports`] defines what this crate needs from the node that runs it. [`limits`] lists its bounds.

mod account;
pub mod app;
mod archive;
pub mod auth;
pub mod budget;
mod byte_cache;
mod client_address;
pub mod client_connection;
pub mod convert;
pub mod dav;
pub(crate) mod download;
pub mod drain_estimate;
pub mod error_code;
mod form_upload;
pub mod growth;
pub mod health;
mod language;
pub mod limits;
pub mod metrics;
pub mod openapi;
pub mod page;
pub mod peer_requests;
pub mod ports;
pub mod protocols;
mod public;
mod qr;
pub mod refusals;
pub mod request_conditions;
pub mod request_context;
mod request_facts;
pub mod rest;
pub mod search;
pub mod server;
pub mod service;
mod sign_in;
pub mod slots;
mod thumbnails;
mod time_shares;
pub mod tolerance;
pub mod transfer_retry;
mod turns;
mod upload_buffers;
pub mod web;
pub(crate) mod ws;
