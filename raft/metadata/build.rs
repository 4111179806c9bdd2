//! Compiles the protocol buffers without `protoc`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let files = [
        "proto/skep/meta/v1/values.proto",
        "proto/skep/meta/v1/scanning.proto",
        "proto/skep/meta/v1/records.proto",
        "proto/skep/meta/v1/backup.proto",
        "proto/skep/meta/v1/system.proto",
        "proto/skep/meta/v1/rights.proto",
        "proto/skep/meta/v1/people.proto",
        "proto/skep/meta/v1/sharing.proto",
        "proto/skep/meta/v1/sign_in.proto",
        "proto/skep/meta/v1/connector.proto",
        "proto/skep/meta/v1/security.proto",
        "proto/skep/meta/v1/chat.proto",
        "proto/skep/meta/v1/retention.proto",
        "proto/skep/meta/v1/expiry.proto",
        "proto/skep/meta/v1/hold.proto",
        "proto/skep/meta/v1/bucket.proto",
        "proto/skep/meta/v1/scrub.proto",
        "proto/skep/meta/v1/operator.proto",
        "proto/skep/meta/v1/restore.proto",
        "proto/skep/meta/v1/undo.proto",
        "proto/skep/meta/v1/webhook.proto",
        "proto/skep/meta/v1/moves.proto",
        "proto/skep/meta/v1/office.proto",
        "proto/skep/meta/v1/multipart.proto",
        "proto/skep/meta/v1/transfer.proto",
        "proto/skep/meta/v1/parts.proto",
        "proto/skep/meta/v1/command.proto",
        "proto/skep/meta/v1/query.proto",
        "proto/skep/meta/v1/outcome.proto",
    ];
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::compile(files, ["proto"])?;
    prost_build::Config::new()
        .bytes(["."])
        .btree_map(["."])
        .message_attribute(".skep.meta.v1.Credential", "#[derive(PartialOrd, Ord)]")
        .boxed(".skep.meta.v1.ByIdRecord.handed_to")
        .boxed(".skep.meta.v1.ClusterRecord.backup")
        .boxed(".skep.meta.v1.ClusterRecord.copy_closing")
        .boxed(".skep.meta.v1.ContentAnswer.verdict")
        .boxed(".skep.meta.v1.ContentRecord.verdict")
        .boxed(".skep.meta.v1.Entry.expiry")
        .boxed(".skep.meta.v1.Precondition.parents_pin")
        .boxed(".skep.meta.v1.Precondition.path_pin")
        .boxed(".skep.meta.v1.PutFile.carried")
        .boxed(".skep.meta.v1.PutFile.editor")
        .boxed(".skep.meta.v1.PutFile.verdict")
        .boxed(".skep.meta.v1.Reach.past")
        .boxed(".skep.meta.v1.UndoPage.readers")
        .boxed(".skep.meta.v1.UserRecord.connected")
        .boxed(".skep.meta.v1.UserRecord.invitation")
        .boxed(".skep.meta.v1.VersionProperties.hold")
        .boxed(".skep.meta.v1.VersionRecord.ended_in")
        .boxed(".skep.meta.v1.WorkspaceRecord.public_reading")
        .compile_fds(descriptors)?;
    Ok(())
}
