//! Lists the folders of buckets from the trees, and so also finds those without a workspace.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{EntryPath, ListQuery, Query, answer, query};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use super::buckets::DATASOURCE;
use crate::limits;
use crate::service::files::tree::{entry_id, is_folder};
use crate::service::id_bytes;

/// A folder that was made for a bucket.
pub(in crate::service) struct BucketFolder {
    pub(in crate::service) part: DatasourceId,
    pub(in crate::service) entry: EntryId,
    /// The folder's name, `BUCKET.UUID`.
    pub(in crate::service) name: String,
    pub(in crate::service) bucket: String,
    /// The size of its files and noncurrent versions.
    pub(in crate::service) bytes: u64,
}

/// Returns the parts of the datasource of buckets.
pub(in crate::service) fn parts(view: &SystemView) -> Result<Vec<DatasourceId>, Failure> {
    let Some(record) = view.datasource_by_name(DATASOURCE)? else { return Ok(Vec::new()) };
    Ok(view.parts_of(record.whole())?.iter().map(|part| DatasourceId(part.id)).collect())
}

/// Returns the folders in a part at the stamp `at` or, for 0, now. It ignores all rights.
pub(in crate::service) async fn in_part(
    metadata: &Metadata,
    part: DatasourceId,
    at: u64,
    deadline: Instant,
) -> Result<Vec<BucketFolder>, Failure> {
    let mut found = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next.take() {
        let path = Some(EntryPath::new(id_bytes(EntryId::ROOT.0), Vec::new()));
        let list =
            ListQuery { path, after, at, limit: limits::PAGE_ENTRIES, ..ListQuery::default() };
        let asked = Query { what: Some(query::What::List(list)), reach: None };
        let listed = metadata.query(part.into(), asked, deadline).await?.what;
        let Some(answer::What::List(page)) = listed else { break };
        next = page.entries.last().filter(|_| page.more).map(|last| last.name.clone());
        for member in &page.entries {
            if let Some((bucket, suffix)) = member.name.rsplit_once('.')
                && suffix.parse::<EntryId>().is_ok()
                && is_folder(member)
            {
                found.push(BucketFolder {
                    part,
                    entry: entry_id(member),
                    name: member.name.clone(),
                    bucket: bucket.to_owned(),
                    bytes: member.sums.unwrap_or_default().for_quota().bytes,
                });
            }
        }
    }
    Ok(found)
}
