//! `scrub`: the progress of checking a group's replicas and shards.

use crate::keys::state_key;
use crate::wire::meta::v1::ScrubRecord;

state_key!(
    /// The key of a group's only scrub record.
    ScrubKey {} in Meta, Scrub holds ScrubRecord
);
