//! `pool/id`: the profile and placement group count of each pool.

use skep_placement::ids::PoolId;

use crate::keys::state_key;
use crate::wire::meta::v1::PoolRecord;

state_key!(
    /// The key of a pool record.
    PoolKey {
        /// The id of the pool.
        pool: PoolId,
    } in Meta, Pool holds PoolRecord
);
