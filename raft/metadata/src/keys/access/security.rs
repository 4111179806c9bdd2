//! `policy-group/uuid`: security policies. Also their digest, and the settings of the audit log.

use bytes::Bytes;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::{AuditArchive, AuditSettings, PolicyGroupRecord};

state_key!(
    /// The key of a stored policy group.
    PolicyGroupKey {
        /// The uuid of the group.
        uuid: TrailingName,
    } in Meta, PolicyGroup holds PolicyGroupRecord
);
state_key!(
    /// A hash of all changes ever made to policy groups. States with the same digest have the same
    /// rules, so gateways compile them once per digest.
    PolicyDigestKey {} in Meta, PolicyDigest holds Bytes
);
state_key!(
    /// The settings of the audit log, for the whole cluster.
    AuditSettingsKey {} in Meta, AuditSettings holds AuditSettings
);
state_key!(
    /// The archive of the audit log, for the whole cluster.
    AuditArchiveKey {} in Meta, AuditArchive holds AuditArchive
);
