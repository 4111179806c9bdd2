//! The messages of the admin service, generated from `node/cluster/proto/skep/admin`.

#![expect(
    missing_docs,
    unused_qualifications,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    clippy::missing_errors_doc,
    clippy::too_many_lines,
    reason = "generated; documented in the proto file"
)]
tonic::include_proto!("skep.admin.v1");
