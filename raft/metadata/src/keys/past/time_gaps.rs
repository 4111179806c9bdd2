//! `time-gaps`: the spans of stamps that add to no age.

use crate::keys::state_key;
use crate::wire::meta::v1::TimeGaps;

state_key!(
    /// The key of the group's downtimes and clock jumps (see `state::ages`).
    TimeGapsKey {} in Meta, TimeGaps holds TimeGaps
);
