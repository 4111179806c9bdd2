//! Keys without parts, for values that exist once per group.

use bytes::Bytes;

use super::{KeyKind, state_key};
use crate::wire::meta::v1::{ClosedDevicesRecord, DatasourceLimits, FeedPosition, GroupTotals};

/// Returns the key in the `Meta` family under which the consensus layer stores the applied log id
/// and the membership, in its own encoding.
#[must_use]
pub fn applied() -> Bytes {
    const KEY: [u8; 1] = [KeyKind::Applied.number()];
    Bytes::from_static(&KEY)
}

state_key!(
    /// The index of the last applied log entry that contained commands.
    AppliedIndexKey {} in Meta, AppliedIndex holds u64
);
state_key!(
    /// The last stamp assigned.
    StampKey {} in Meta, Stamp holds u64
);
state_key!(
    /// A running 32-bit checksum of all changes ever applied to the state.
    ChecksumKey {} in Meta, Checksum holds u64
);
state_key!(
    /// The group's totals: counts of entries, bytes, chunks and so on.
    TotalsKey {} in Meta, Totals holds GroupTotals
);
state_key!(
    /// The collection horizon. Instances whose write started before it are rejected.
    HorizonKey {} in Meta, Horizon holds u64
);
state_key!(
    /// The log index of the newest system group state used to authorize a command in this group.
    RightsIndexKey {} in Meta, RightsIndex holds u64
);
state_key!(
    /// The index of the last log entry that changed access rights. Only the system group has it.
    RightsRevisionKey {} in Meta, RightsRevision holds u64
);
state_key!(
    /// The version of the state's storage format, which gives the group's level.
    FormatKey {} in Meta, Format holds u64
);
state_key!(
    /// The history horizon: the earliest stamp that can still be read.
    HistoryHorizonKey {} in Meta, HistoryHorizon holds u64
);
state_key!(
    /// The limits that apply to the whole datasource.
    LimitsKey {} in Meta, Limits holds DatasourceLimits
);
state_key!(
    /// The position of the last change dropped from the feed.
    FeedBeginKey {} in Meta, FeedBegin holds FeedPosition
);
state_key!(
    /// The devices on which the datasource records no further shards.
    ClosedDevicesKey {} in Meta, ClosedDevices holds ClosedDevicesRecord
);
