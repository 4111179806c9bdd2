//! Reads everything below a folder, for checks that must also see what is hidden from the caller.
//! The entries must not reach a user.

use bytes::Bytes;
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{Entry, EntryPath, WalkEntry, WalkQuery, answer, query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;

use super::tree::is_folder;
use crate::app::Caller;
use crate::service::Service;

/// A walk in which parents come before their members. Its pages are not of one instant, so bind the
/// change that relies on it to the ETag that the folder had before.
pub(in crate::service) struct Subtree {
    datasource: DatasourceId,
    folder: Bytes,
    /// The path of the last entry that was read, or `None` at the end.
    after: Option<Vec<String>>,
}

/// Public: its callers only decide whether a change may be proposed.
impl Subtree {
    pub(in crate::service) fn of(datasource: DatasourceId, top: &Entry) -> Self {
        Self { datasource, folder: top.entry.clone(), after: is_folder(top).then(Vec::new) }
    }

    /// Returns the next entries, or `None` at the end.
    pub(in crate::service) async fn next_page(
        &mut self,
        service: &Service,
    ) -> Result<Option<Vec<WalkEntry>>, Failure> {
        let Some(after) = self.after.take() else { return Ok(None) };
        let path = Some(EntryPath::new(self.folder.clone(), Vec::new()));
        let walk = query::What::Walk(WalkQuery { path, after, ..WalkQuery::default() });
        let found = service.query_as_cluster(self.datasource, walk).await?;
        let Some(answer::What::Walk(page)) = found.what else {
            return Err(Failure::not_found("the folder"));
        };
        self.after = page.entries.last().filter(|_| page.more).map(|last| last.names.clone());
        Ok(Some(page.entries))
    }
}

/// Returns true if a restriction for anybody names an entry, or one below it.
pub(crate) async fn has_restrictions(
    caller: &Caller,
    datasource: DatasourceId,
    top: &Entry,
) -> Result<bool, Failure> {
    let view = caller.view();
    if !rights::has_restricted_entries(view)? {
        return Ok(false);
    }
    let mut subtree = Subtree::of(datasource, top);
    while let Some(page) = subtree.next_page(caller.service()).await? {
        let ids: Vec<Bytes> = page.into_iter().filter_map(|it| Some(it.entry?.entry)).collect();
        if rights::restricts_any(view, &ids)? {
            return Ok(true);
        }
    }
    Ok(rights::is_restricted(view, &top.entry)?)
}
