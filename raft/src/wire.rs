//! The messages and gRPC service generated from `raft/proto`, by package and version.

#![expect(
    missing_docs,
    unused_qualifications,
    clippy::all,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    clippy::missing_errors_doc,
    clippy::too_many_lines,
    reason = "generated code, documented in the proto files"
)]

/// Calls between nodes.
pub mod raft {
    /// Version 1 of the package.
    pub mod v1 {
        tonic::include_proto!("skep.raft.v1");
    }
}
