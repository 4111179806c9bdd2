//! Turns a body into durable shards, and owns them until a commit refers to them.

pub(super) mod chunk_store;
pub(super) mod content_writer;
pub(super) mod device_room;
pub(super) mod durability_check;
pub mod encoded;
pub(super) mod file_hashes;
pub(super) mod horizons;
pub(super) mod instance_ids;
pub mod md5_check;
pub(super) mod md5_lanes;
pub(super) mod open_upload;
pub(super) mod owned_instances;
pub(super) mod unnamed_content;
pub(super) mod upload_check;
