//! The front ends for browsers: the web page, and the pages that work without JavaScript.

mod formats;
pub(crate) mod language;
pub(crate) mod organisation;
pub mod page;
pub(crate) mod public;
mod reader_frame;
pub(crate) mod sign_in;
pub mod web;
