//! `namespace/name`: the definitions of metadata namespaces.

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::NamespaceRecord;

state_key!(
    /// The key of a namespace record.
    NamespaceKey {
        /// The name of the namespace.
        name: TrailingName,
    } in Meta, Namespace holds NamespaceRecord
);
