//! Resolves what a client names (a path, an id or an instant) to a place in a datasource.

pub(crate) mod all_homes;
pub(crate) mod by_id;
pub(super) mod home;
pub mod instant;
mod merged_parts;
pub(crate) mod name;
pub(crate) mod natural_order;
pub mod place;
pub(super) mod top_level;
pub mod user_path;
