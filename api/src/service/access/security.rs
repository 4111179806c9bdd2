//! Stores and deletes security policies. Every proposal checks that the change does not lock out
//! its author, so that check is repeated whenever rights have changed in the meantime.

pub(crate) mod dry_run;

use skep_metadata::wire::meta::v1::{
    DeletePolicyGroup, IdentityCommand, PolicyGroupRecord, PutPolicyGroup, command,
    identity_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::Service;

impl Service {
    /// Stores a checked group, unless the stored one has changed since `group.changed_at`.
    pub(crate) async fn put_policy_group(
        &self,
        proof: Authorized<Administer, Cluster>,
        group: PolicyGroupRecord,
        context: &RequestContext,
    ) -> Result<PolicyGroupRecord, Failure> {
        let group = PolicyGroupRecord { owner: proof.actor().user, ..group };
        let put = PutPolicyGroup { changed_at_was: group.changed_at, group: Some(group.clone()) };
        let what = Some(identity_command::What::PutPolicyGroup(put));
        let what = command::What::Identity(IdentityCommand { what });
        let proposed = self.propose(&proof, GroupId::SYSTEM, what, context).await;
        let proposed = proposed.map_err(|failure| match failure.code {
            ErrorCode::AlreadyExists => Failure::new(
                failure.code,
                "this policy group exists already; fetch it again, and change that copy",
            ),
            _ => failure,
        })?;
        Ok(PolicyGroupRecord { changed_at: proposed.done.number, ..group })
    }

    /// Deletes a policy group, or restores a default one.
    ///
    /// # Errors
    /// There is no such group, or the caller would be locked out without it.
    pub async fn delete_policy_group(
        &self,
        proof: Authorized<Administer, Cluster>,
        uuid: &str,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let delete = DeletePolicyGroup { uuid: uuid.to_owned() };
        let what = Some(identity_command::What::DeletePolicyGroup(delete));
        let what = command::What::Identity(IdentityCommand { what });
        self.propose(&proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }
}
