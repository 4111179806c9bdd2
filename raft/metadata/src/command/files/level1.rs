//! Rules that only level 1 applies. They stay unchanged, so that its logs replay to the same rows.

mod overwrite;

pub(in crate::command) use overwrite::can_keep_share;
