//! `namespace/name`: the definitions of metadata namespaces, and what is kept of removed ones.

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::NamespaceRecord;

state_key!(
    /// The key of a namespace record.
    NamespaceKey {
        /// The name of the namespace.
        name: TrailingName,
    } in Meta, Namespace holds NamespaceRecord
);

state_key!(
    /// The key of a removed namespace, from level 5. Its record has only the last policies.
    RemovedNamespaceKey {
        /// The name of the namespace.
        name: TrailingName,
    } in Meta, RemovedNamespace holds NamespaceRecord
);
