//! Tests that rights hold for deleted, replaced and restored entries.

mod banned_past;
mod bins;
mod closed_names;
mod consent;
mod deleted;
mod heirs;
mod hidden_versions;
mod lasting;
mod lineage;
mod moved_folders;
mod named_like_bins;
mod recreated;
mod returning;
mod reused_names;
mod stand_ins;
mod undeleting;
pub(crate) mod undoing;
mod undoing_own_files;
