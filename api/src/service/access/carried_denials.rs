//! Extends denials to the entries that take the place of denied ones.
//!
//! A denial names an entry by id, and a restore or a move to another datasource creates new ids.
//!
//! Invariant: the new entry is denied before it becomes visible. If the operation then fails, the
//! extra denial names an entry that does not exist.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::state::rights::DENIALS;
use skep_metadata::wire::meta::v1::{
    Actor, EntryRights, GrantId, GrantRecord, IdentityCommand, PutGrants, command, identity_command,
};
use skep_placement::ids::{DatasourceId, GroupId};

use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request_context::RequestContext;
use crate::service::{Service, command_of, is_outdated};

/// Entries, and the new entries that take their place.
#[derive(Debug)]
pub(in crate::service) struct Successors {
    pub(in crate::service) from: DatasourceId,
    pub(in crate::service) to: DatasourceId,
    /// The new id for each old id.
    pub(in crate::service) ids: BTreeMap<Bytes, Bytes>,
}

impl Successors {
    /// Describes entries that stay in their datasource.
    pub(in crate::service) fn within(
        datasource: DatasourceId,
        ids: BTreeMap<Bytes, Bytes>,
    ) -> Self {
        Self { from: datasource, to: datasource, ids }
    }

    /// Returns the rows that a role's denials still lack.
    fn missing_in(&self, denials: &GrantRecord) -> Vec<EntryRights> {
        let old = denials.at.iter().filter(|row| row.datasource == self.from.0);
        old.filter_map(|row| self.ids.get(&row.entry).cloned())
            .map(|entry| EntryRights { datasource: self.to.0, entry, rights: 0 })
            .filter(|row| !denials.at.contains(row))
            .collect()
    }
}

impl Service {
    /// Denies each successor to all roles to which its predecessor is denied.
    pub(in crate::service) async fn carry_denials(
        &self,
        successors: &Successors,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let context = context.aside().once().continued();
        loop {
            let carried = self.try_carry_denials(successors, &context).await;
            if !is_outdated(&carried, &context) {
                return carried;
            }
        }
    }

    async fn try_carry_denials(
        &self,
        successors: &Successors,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let mut change = PutGrants::default();
        for mut denials in self.metadata().system(context.deadline()).await?.grants_on(DENIALS)? {
            let missing = successors.missing_in(&denials);
            if missing.is_empty() {
                continue;
            }
            denials.at.extend(missing);
            if denials.at.len() > limits::CARRIED_DENIALS {
                let why = "it contains entries that are closed to a role with too many denials; \
                           ask an administrator to remove some";
                return Err(Failure::new(ErrorCode::Forbidden, why));
            }
            change.unchanged.push(GrantId {
                role: denials.user.clone(),
                workspace: denials.workspace.clone(),
                granted_at_was: denials.granted_at,
            });
            change.put.push(denials);
        }
        if !change.put.is_empty() {
            let what = IdentityCommand { what: Some(identity_command::What::PutGrants(change)) };
            let command = command_of(Actor::default(), 0, command::What::Identity(what), context);
            self.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await?;
        }
        Ok(())
    }
}
