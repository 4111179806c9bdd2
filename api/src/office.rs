//! Lets people edit documents in an office suite that runs elsewhere. `wopi` has the editor's HTTP.
//!
//! Invariants:
//! - No call of the editor depends on a node's memory, so any node serves it.
//! - The editor can do only what the person who opened the file may do now, and only to that file.
//!   The one exception is the copy of a refused last save in that person's home.
//! - Only opening a document waits for the editor.

pub(crate) mod blank;
pub(crate) mod discovery;
pub(crate) mod document;
pub(crate) mod health;
mod limits;
pub(crate) mod opening;
pub(crate) mod read_only;
pub(crate) mod settings;
pub(crate) mod unsaved;
