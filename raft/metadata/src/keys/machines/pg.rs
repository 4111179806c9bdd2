//! `pg/pool/index`: the device set of a placement group.

use skep_placement::ids::PoolId;

use crate::keys::state_key;
use crate::wire::meta::v1::PgRecord;

state_key!(
    /// The key of a placement group record.
    PgKey {
        /// The id of the pool.
        pool: PoolId,
        /// The placement group's index within the pool.
        index: u32,
    } in Meta, Pg holds PgRecord
);
