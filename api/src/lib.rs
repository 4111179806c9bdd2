//! Skep's client-facing layer: REST, WebDAV, the web page and the event socket, on top of use cases
//! that do not depend on HTTP.
//!
//! A request passes through these steps:
//!
//! 1. [`server`] accepts the connection and routes the request to a front end, such as [`rest`],
//!    [`dav`] or [`pages`].
//! 2. [`app`] authenticates it, which yields an [`app::Caller`].
//! 3. The front end asks the caller for an [`auth::rights::Authorized`] proof.
//! 4. A use case in [`service`] consumes the proof. It queries or changes the metadata, and
//!    transfers file contents through the node.
//! 5. The front end renders the result or the [`skep_ports::error_code::Failure`].
//!
//! Invariant: nothing is read or changed without a proof, and a proof comes only from a decision
//! against a linearizable view of the system group.
//!
//! [`skep_ports`] and [`node_port`] define what this crate needs from the node that runs it.
//! [`limits`] lists its bounds.

pub mod app;
pub mod auth;
mod byte_cache;
mod connectors;
pub mod converter;
pub mod dav;
mod exchange;
pub mod limits;
pub mod metrics;
pub mod node_port;
mod office;
mod outside_http;
mod outside_tls;
pub mod pages;
mod qr;
pub mod request;
pub mod rest;
mod s3;
mod scanning;
pub mod search;
pub mod server;
pub mod service;
mod spreading;
mod sync;
mod thumbnails;
mod undo;
mod webhooks;
mod wopi;

pub use self::office::health::watch_editor;
