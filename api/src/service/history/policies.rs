//! Versioning policies determine which file versions are kept. Administrators can create, update
//! and delete custom policies, and preview how much space one would free.
//!
//! Invariants: clients refer to a policy by its immutable Uuid and never see its internal record
//! id. A preview changes nothing.

use std::collections::BTreeMap;

use skep_metadata::state::policy::Rules;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, DeletePolicy, PartlyDropped, PruneAnswer, PruneQuery, PutPolicy, Query,
    VersioningPolicyRecord, answer, cluster_command, command, query,
};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::lookup::{datasource_named, policy_named};
use crate::service::{Service, id_bytes, is_outdated};

/// The effect that a policy would have if it were applied to a datasource now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PrunePreview {
    /// The number of files scanned.
    pub files: u64,
    /// The number of versions that would be pruned.
    pub versions: u64,
    /// The total size of those versions.
    pub bytes: u64,
    /// The size of the contents that would become unreferenced.
    pub bytes_freed: u64,
    /// The stamp at which the oldest remaining version was made, not counting current versions.
    pub oldest_kept: Option<u64>,
    /// The number of files with an old version that is too recent to be pruned.
    pub files_protected: u64,
}

/// Sums the pages of a preview. A content is freed only if all versions that reference it are
/// pruned, and those may be on different pages.
#[derive(Debug, Default)]
struct PreviewTally {
    preview: PrunePreview,
    partly: BTreeMap<u64, u64>,
}

impl PreviewTally {
    fn add(&mut self, page: &PruneAnswer) {
        self.preview.files += page.files;
        self.preview.versions += page.versions;
        self.preview.bytes += page.bytes;
        self.preview.bytes_freed += page.bytes_freed;
        self.preview.files_protected += page.files_protected;
        let oldest = (page.oldest_kept != 0).then_some(page.oldest_kept);
        self.preview.oldest_kept = self.preview.oldest_kept.into_iter().chain(oldest).min();
        for PartlyDropped { content, dropped, references, bytes } in &page.partly {
            let all = self.partly.entry(*content).or_default();
            *all += dropped;
            if all == references {
                self.preview.bytes_freed += bytes;
                self.partly.remove(content);
            }
        }
    }
}

impl Service {
    /// Lists the policies, built-in ones first.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn policies(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
    ) -> Result<Vec<VersioningPolicyRecord>, Failure> {
        Ok(view.policies()?)
    }

    /// Creates a policy, or updates the one with the same Uuid and reapplies it to the datasources
    /// that use it. Returns true if the policy is new.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] naming the invalid field, [`ErrorCode::Forbidden`] for a built-in
    /// policy; [`ErrorCode::Unknown`].
    pub async fn put_policy(
        &self,
        proof: Authorized<Administer, Cluster>,
        policy: VersioningPolicyRecord,
        context: &RequestContext,
    ) -> Result<bool, Failure> {
        check_rules(&policy)?;
        loop {
            let view = self.metadata().system(context.deadline()).await?;
            let (id, changed_at_was) = match policy_named(&view, &policy.uuid) {
                Ok(existing) => (existing.id, existing.changed_at),
                Err(failure) if failure.code == ErrorCode::NotFound => {
                    (id_bytes(self.draw_id()), 0)
                }
                Err(failure) => return Err(failure),
            };
            let record = VersioningPolicyRecord { id, built_in: false, ..policy.clone() };
            let what = cluster_command::What::PutPolicy(PutPolicy {
                policy: Some(record),
                changed_at_was,
            });
            let done = self.propose_cluster(&proof, what, context).await.map(|done| done.created);
            if !is_outdated(&done, context) {
                return done;
            }
        }
    }

    /// Deletes an unused policy.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::NotEmpty`] naming a datasource that uses it;
    /// [`ErrorCode::Forbidden`] for a built-in policy.
    pub async fn delete_policy(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        uuid: &str,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let delete = DeletePolicy { policy: policy_named(view, uuid)?.id };
        self.propose_cluster(&proof, cluster_command::What::DeletePolicy(delete), context)
            .await
            .map(|_done| ())
    }

    /// Counts what a policy would prune from a datasource now.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] naming the invalid field, [`ErrorCode::NotFound`] for an unknown
    /// datasource; [`ErrorCode::Unavailable`].
    pub async fn preview_policy(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        policy: VersioningPolicyRecord,
        datasource: &str,
        context: &RequestContext,
    ) -> Result<PrunePreview, Failure> {
        check_rules(&policy)?;
        let mut parts = view.parts_of(DatasourceId(datasource_named(view, datasource)?.id))?;
        let at = self.now_micros();
        let mut question = PruneQuery {
            policy: Some(policy),
            limit: limits::PREVIEW_FILES,
            at,
            ..PruneQuery::default()
        };
        let mut tally = PreviewTally::default();
        while let Some(part) = parts.last() {
            let group = GroupId(part.id);
            let asked = Query { what: Some(query::What::Prune(question.clone())), reach: None };
            let answer =
                self.metadata().query(group, asked, context.continued().deadline()).await?;
            let Some(answer::What::Prune(page)) = answer.what else {
                return Err(Failure::new(
                    ErrorCode::Internal,
                    format!(
                        "{datasource}: the metadata query returned an unexpected type of answer"
                    ),
                ));
            };
            tally.add(&page);
            if page.cursor.is_empty() {
                parts.pop();
            }
            question.after = page.cursor;
        }
        Ok(tally.preview)
    }

    /// Proposes a cluster command to the system group.
    pub(crate) async fn propose_cluster(
        &self,
        proof: &Authorized<Administer, Cluster>,
        what: cluster_command::What,
        context: &RequestContext,
    ) -> Result<skep_metadata::wire::meta::v1::Done, Failure> {
        let what = command::What::Cluster(ClusterCommand { what: Some(what) });
        self.propose(proof, GroupId::SYSTEM, what, context).await.map(|proposed| proposed.done)
    }
}

/// Maps a datasource's policy id to the policy's Uuid. Returns an empty string if it has no policy.
pub(crate) fn uuid_of_policy(view: &SystemView, policy: &[u8]) -> Result<String, Failure> {
    match RecordId::try_from(policy) {
        Ok(id) => Ok(view.policy(id)?.map(|policy| policy.uuid).unwrap_or_default()),
        Err(_none) => Ok(String::new()),
    }
}

fn check_rules(policy: &VersioningPolicyRecord) -> Result<(), Failure> {
    Rules::of(policy)
        .map(|_rules| ())
        .map_err(|fault| Failure::new(ErrorCode::BadRequest, fault.to_string()))
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{PartlyDropped, PruneAnswer};

    use super::PreviewTally;

    #[test]
    fn the_oldest_remaining_version_is_that_of_all_pages() {
        let mut tally = PreviewTally::default();
        for oldest_kept in [0, 7, 5, 0, 9] {
            tally.add(&PruneAnswer { oldest_kept, ..PruneAnswer::default() });
        }
        assert_eq!(tally.preview.oldest_kept, Some(5));
    }

    #[test]
    fn a_content_counts_as_freed_once_its_last_version_is_pruned() {
        let partly =
            |content, dropped| PartlyDropped { content, dropped, references: 3, bytes: 10 };
        let page = |partly: Vec<PartlyDropped>| PruneAnswer {
            files: 1,
            versions: 2,
            bytes: 20,
            bytes_freed: 1,
            partly,
            ..PruneAnswer::default()
        };
        let mut tally = PreviewTally::default();
        tally.add(&page(vec![partly(1, 2), partly(2, 1)]));
        assert_eq!(tally.preview.bytes_freed, 1);
        tally.add(&page(vec![partly(1, 1), partly(2, 1)]));
        assert_eq!(
            (tally.preview.bytes_freed, tally.preview.versions, tally.preview.files),
            (12, 4, 2)
        );
    }
}
