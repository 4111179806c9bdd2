//! Compiles the protocol buffers without `protoc`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=proto");
    println!("cargo::rerun-if-changed=metadata/proto");
    let files = ["proto/skep/raft/v1/raft.proto"];
    let descriptors = protox::compile(files, ["proto", "metadata/proto"])?;
    tonic_prost_build::configure()
        .bytes(".")
        .btree_map(".")
        .extern_path(".skep.meta.v1", "::skep_metadata::wire::meta::v1")
        .compile_fds(descriptors)?;
    Ok(())
}
