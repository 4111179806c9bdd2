//! Compiles the protocol buffers without `protoc`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let files = ["proto/skep/join/v1/join.proto", "proto/skep/admin/v1/admin.proto"];
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::compile(files, ["proto"])?;
    let mut builder = tonic_prost_build::configure().bytes(".").btree_map(".");
    // The command line prints these as JSON, so scripts rely on the names of their fields.
    for name in ["Datasource", "Policy", "Workspace", "WorkspaceGrant"] {
        builder =
            builder.type_attribute(format!(".skep.admin.v1.{name}"), "#[derive(serde::Serialize)]");
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}
