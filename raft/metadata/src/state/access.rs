//! The rules for access, as the group that stores the entries enforces it.

pub(crate) mod path_pin;
pub(crate) mod reach;
pub(crate) mod root;
