//! Decides which commands a node still takes after the files of its log have vanished. They will be
//! forgotten when the process ends, so only those pass that reading and a backup need.

use skep_metadata::wire::meta::v1::{Command, IdentityCommand, command, identity_command};

/// The reason that a refused client is given.
pub(super) const REFUSAL: &str = "the leader's log is gone, so it serves only reads and backups";

pub(super) fn admits(command: &Command) -> bool {
    use command::What;
    use identity_command::What as Identity;
    matches!(
        command.what,
        Some(
            What::OpenSession(_)
                | What::CloseSessions(_)
                | What::Cluster(_)
                | What::Identity(IdentityCommand {
                    what: Some(
                        Identity::PutToken(_)
                            | Identity::ExtendToken(_)
                            | Identity::DeleteToken(_)
                            | Identity::SignIn(_)
                    )
                })
        )
    )
}
