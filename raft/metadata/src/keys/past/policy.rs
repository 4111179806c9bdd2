//! `policy/id`: custom versioning policies.

use skep_placement::ids::RecordId;

use crate::keys::state_key;
use crate::wire::meta::v1::VersioningPolicyRecord;

state_key!(
    /// The key of a versioning policy record.
    PolicyKey {
        /// The id of the policy.
        policy: RecordId,
    } in Meta, Policy holds VersioningPolicyRecord
);
