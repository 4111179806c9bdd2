//! The audit log as administrators and auditors use it: its settings, searches, counts and exports.
//!
//! Each Raft group stores its own audit records (*lines*), so every query goes to all groups.

mod allowance;
pub(crate) mod archive;
pub(crate) mod export;
mod items;
pub(crate) mod names;
pub(crate) mod queue;
pub(crate) mod reader;
pub(crate) mod reads;
pub(crate) mod refused_item;
pub(crate) mod syntax;

use bytes::Bytes;
use skep_metadata::state::rights::Resource;
use skep_metadata::wire::meta::v1::{
    AuditPage, AuditQuery, AuditRecord, AuditSearch, AuditSettings, IdentityCommand, Origin, Query,
    answer, command, identity_command, query,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Service, id_bytes, required};
use crate::auth::duties::Oversight;
use crate::auth::rights::{Action, Administer, Authorized, Cluster, ReadAccount, Subject};
use crate::limits;
use crate::request::context::RequestContext;
use crate::request::facts::for_the_record;

/// The proof that the caller is an administrator or an auditor.
pub(crate) type OversightProof = Authorized<ReadAccount, Oversight>;

/// The log index and sequence number of an audit line. Zeros stand for the start of a search.
type LinePosition = (u64, u32);

/// The number of matching lines in each bucket of a search.
pub(crate) struct AuditCounts {
    pub(crate) counts: Vec<u64>,
    /// False if older lines were left unread.
    pub(crate) is_complete: bool,
}

/// Keeps an auditor from reading or guessing a secret that somebody has sent as a login.
fn as_permitted(proof: &OversightProof, search: AuditSearch) -> AuditSearch {
    AuditSearch { hides_unknown_logins: !proof.is_by_administrator(), ..search }
}

impl Service {
    /// Sets how long the audit log is kept, and which kinds of read it records.
    pub(crate) async fn put_audit_settings(
        &self,
        proof: Authorized<Administer, Cluster>,
        settings: AuditSettings,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = Some(identity_command::What::PutAuditSettings(settings));
        let what = command::What::Identity(IdentityCommand { what });
        self.propose(&proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }

    /// Counts the matching lines in each of the search's buckets.
    pub(crate) async fn count_audit(
        &self,
        proof: OversightProof,
        search: &AuditSearch,
        context: &RequestContext,
    ) -> Result<AuditCounts, Failure> {
        let search = &as_permitted(&proof, search.clone());
        let mut counts = vec![0; search.bucket_starts.len()];
        let groups = self.audit_groups(context).await?;
        let mut open: Vec<_> = groups.into_iter().map(|group| (group, (0, 0))).collect();
        let mut lines_read = 0;
        while !open.is_empty() && lines_read < limits::AUDIT_LINES_COUNTED {
            for (group, position) in std::mem::take(&mut open) {
                let (page, _index) = self.audit_page(group, search, position, context).await?;
                let progress = required(page.progress, "progress")?;
                counts.iter_mut().zip(progress.counts).for_each(|(sum, count)| *sum += count);
                lines_read += progress.lines_read;
                open.extend(page.more.then_some((group, (progress.index, progress.sub))));
            }
        }
        Ok(AuditCounts { counts, is_complete: open.is_empty() })
    }

    async fn audit_groups(&self, context: &RequestContext) -> Result<Vec<GroupId>, Failure> {
        let datasources =
            self.metadata().system(context.deadline()).await?.serving_datasources()?;
        let groups = datasources.iter().map(|datasource| GroupId(datasource.id));
        Ok(groups.chain([GroupId::SYSTEM]).collect())
    }

    /// Continues a search in one group. Also returns the log index that the answer was read at.
    async fn audit_page(
        &self,
        group: GroupId,
        search: &AuditSearch,
        (after_index, after_sub): LinePosition,
        context: &RequestContext,
    ) -> Result<(AuditPage, u64), Failure> {
        let search = Some(AuditSearch { follows_lineage: true, ..search.clone() });
        let limit = limits::AUDIT_LINES_PER_QUERY;
        let what = Some(query::What::Audit(AuditQuery { search, after_index, after_sub, limit }));
        let question = Query { what, ..Query::default() };
        let answer = self.metadata().query(group, question, context.continued().deadline()).await?;
        match answer.what {
            Some(answer::What::Audit(page)) => Ok((page, answer.index)),
            _ => Err(Failure::new(ErrorCode::Internal, "a group returned no audit lines")),
        }
    }

    /// Returns the circumstances of a request for its audit lines.
    pub(super) fn origin<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        context: &RequestContext,
    ) -> Origin {
        let workspace = match proof.subject().resource() {
            Resource::Workspace(workspace) | Resource::Root { workspace, .. } => {
                id_bytes(workspace.0)
            }
            _ => Bytes::new(),
        };
        Origin {
            facts: Some(for_the_record(&proof.who().facts().request, self.metadata().level())),
            workspace,
            profile: context.profile().to_owned(),
            node: self.metadata().node().0,
        }
    }

    /// Builds the audit line for an action that involved no Raft command, such as a read.
    pub(super) fn audit_line<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        action: &str,
        context: &RequestContext,
    ) -> AuditRecord {
        AuditRecord {
            actor: Some(proof.actor()),
            from: context.remote.to_string(),
            request_id: context.request_id.to_string(),
            action: action.to_owned(),
            outcome: "done".to_owned(),
            rights_index: proof.index(),
            origin: Some(self.origin(proof, context)),
            ..AuditRecord::default()
        }
    }
}
