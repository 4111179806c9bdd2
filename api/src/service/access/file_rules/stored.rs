//! Finds the files from which stored rules withhold reading.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{self, gate, hiding};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    EntryRights, GrantRecord, LocateAnswer, LocateManyQuery, Query, answer, query,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use crate::service::required;

/// A file of a restricted lineage.
pub(super) struct RuledFile {
    pub(super) datasource: DatasourceId,
    pub(super) id: Bytes,
    pub(super) found: LocateAnswer,
}

/// Returns one id of each restricted lineage, in ascending order.
pub(super) fn restricted_lineages(view: &SystemView) -> Result<Vec<Bytes>, Failure> {
    let mut entries = rights::restrictions(view)?.entries;
    entries.sort_unstable();
    entries.dedup_by(|one, other| lineage::are_related(one, other));
    Ok(entries)
}

/// Returns the files that a datasource has of some lineages, which must be in ascending order.
pub(super) async fn files_in(
    metadata: &Metadata,
    datasource: DatasourceId,
    mut lineages: &[Bytes],
    deadline: Instant,
) -> Result<Vec<RuledFile>, Failure> {
    let mut files = Vec::new();
    while !lineages.is_empty() {
        let file_lineages: Vec<Bytes> = lineages.iter().take(PAGE_MAX).cloned().collect();
        let mut done = file_lineages.len();
        let asked = LocateManyQuery { file_lineages, ..LocateManyQuery::default() };
        let question = Query { what: Some(query::What::LocateMany(asked)), reach: None };
        let page = match metadata.query(datasource.into(), question, deadline).await?.what {
            Some(answer::What::LocateMany(page)) => page.found,
            _ => return required(None, "files"),
        };
        let is_full = page.len() >= PAGE_MAX;
        for found in page {
            let id = found.entry.as_ref().map(|it| it.entry.clone()).unwrap_or_default();
            files.push(RuledFile { datasource, id, found });
        }
        if let Some(last) = files.last().filter(|_| is_full) {
            done = lineages.partition_point(|it| lineage::of(it) <= lineage::of(&last.id));
        }
        lineages = lineages.get(done.max(1)..).unwrap_or_default();
    }
    Ok(files)
}

/// The entries from which each rule of the security policies withholds reading, by the uuid of its
/// group and its position there.
pub(super) struct HidingPolicies(BTreeMap<(String, usize), Vec<EntryId>>);

impl HidingPolicies {
    pub(super) fn of(view: &SystemView) -> Result<Self, Failure> {
        let mut rules = BTreeMap::new();
        for group in view.policy_groups()? {
            for (position, rule) in group.rules.iter().enumerate() {
                let hidden = gate::entries_hidden_by(&group, rule);
                if !hidden.is_empty() {
                    rules.insert((group.uuid.clone(), position), hidden);
                }
            }
        }
        Ok(Self(rules))
    }
}

impl RuledFile {
    /// Returns true if a grant withholds reading from the file, but not from its folder.
    pub(super) fn is_hidden_alone_by(&self, grant: &GrantRecord) -> bool {
        let closing = || grant.at.iter().filter(|row| hiding::hides(grant, row));
        // A row further down can override one that still gives a right.
        let covers_folder = |row: &EntryRights| match row.rights {
            0 => self.lies_below(&row.entry),
            _ => self.found.ancestors.last() == Some(&row.entry),
        };
        closing().any(|row| lineage::are_related(&row.entry, &self.id))
            && !closing().any(covers_folder)
    }

    /// Returns the groups with a rule that withholds reading from the file, but not from its
    /// folder, each with the position of that rule.
    pub(super) fn policies(&self, all: &HidingPolicies) -> Vec<(String, usize)> {
        let alone = all.0.iter().filter(|(_, hidden)| {
            hidden.iter().any(|entry| lineage::are_related(&entry.0, &self.id))
                && !hidden.iter().any(|entry| self.lies_below(&entry.0))
        });
        alone.map(|(rule, _)| rule.clone()).collect()
    }

    /// Returns true if any rule withholds reading from the file, but not from its folder.
    pub(super) fn is_hidden_alone(
        &self,
        view: &SystemView,
        policies: &HidingPolicies,
    ) -> Result<bool, Failure> {
        Ok(!self.policies(policies).is_empty()
            || hiding::grants_naming(view, &self.id)?.iter().any(|it| self.is_hidden_alone_by(it)))
    }

    fn lies_below(&self, folder: &[u8]) -> bool {
        // The top has the same id in every datasource.
        folder != EntryId::ROOT.0.as_slice()
            && self.found.ancestors.iter().any(|above| lineage::are_related(above, folder))
    }
}
