//! The protocol for joining a cluster: a single-use token that pins the cluster's certificate
//! authority (CA), the client on the joining node, and the service on existing nodes.
//!
//! Invariants:
//! - The joining node sends its request only to nodes whose certificates the pinned CA signed.
//! - The cluster reveals its secrets only to the holder of an unused token or of the join secret.
//! - Retrying an interrupted join with the same token and key yields the same node id.

pub mod client;
pub mod lost_key;
pub mod roll_call;
pub mod secret;
pub mod service;
pub mod token;

pub use token::JoinToken;

/// Messages generated from `node/cluster/proto/skep/join`.
pub mod wire {
    #![expect(
        missing_docs,
        unused_qualifications,
        clippy::allow_attributes,
        clippy::allow_attributes_without_reason,
        clippy::missing_errors_doc,
        clippy::too_many_lines,
        reason = "generated; documented in the proto file"
    )]
    tonic::include_proto!("skep.join.v1");
}
