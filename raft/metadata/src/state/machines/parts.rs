//! The parts of a spread datasource, and how many it should have.
//!
//! A *space* is a folder at the top of a datasource: a home or a bucket. A *part* is a Raft group
//! that holds some of the spaces. Its record is that of a datasource, and names a parent. The
//! parent is its own first part.

use skep_placement::ids::{DatasourceId, EntryId};

use crate::keys::{DatasourceKey, GroupKey, NodeKey, WorkspaceByRootKey, WorkspaceKey};
use crate::level::Level;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{DatasourceRecord, NodeState, WorkspaceRecord, WorkspaceRoot};

impl DatasourceRecord {
    /// Returns the id of the datasource that clients know.
    #[must_use]
    pub fn whole(&self) -> DatasourceId {
        DatasourceId(if self.parent == 0 { self.id } else { self.parent })
    }

    /// Returns true if the parts of the datasource share a quota.
    #[must_use]
    pub fn has_divided_quota(&self) -> bool {
        self.is_spread && (self.quota_bytes != 0 || self.quota_entries != 0)
    }
}

impl WorkspaceRoot {
    /// Returns true for the top of a datasource, which all its parts have in common.
    #[must_use]
    pub fn is_top(&self) -> bool {
        self.entry == EntryId::ROOT.0.as_slice()
    }
}

/// Returns the records of all datasources and parts that satisfy `wanted`, ordered by id.
pub(crate) fn matching(
    state: &dyn ReadState,
    wanted: impl Fn(&DatasourceRecord) -> bool,
) -> Result<Vec<DatasourceRecord>, StateError> {
    let mut found = Vec::new();
    for row in read::rows::<DatasourceKey>(state, &[], Direction::Forward) {
        found.extend(Some(row?.1).filter(&wanted));
    }
    Ok(found)
}

/// Returns the datasource to which a part belongs.
pub(crate) fn whole_of(
    state: &dyn ReadState,
    datasource: DatasourceId,
) -> Result<DatasourceId, StateError> {
    Ok(read::get(state, &DatasourceKey { datasource })?.map_or(datasource, |it| it.whole()))
}

/// Makes the roots of a workspace name whole datasources, so that they can be compared.
pub(crate) fn hide(
    state: &dyn ReadState,
    workspace: &mut WorkspaceRecord,
) -> Result<(), StateError> {
    for root in &mut workspace.roots {
        root.datasource = whole_of(state, DatasourceId(root.datasource))?.0;
    }
    Ok(())
}

/// Returns true if each user has a folder at the top of a datasource.
pub(crate) fn has_homes(state: &dyn ReadState, whole: DatasourceId) -> Result<bool, StateError> {
    for row in
        read::rows::<WorkspaceByRootKey>(state, &[&EntryId::ROOT, &whole], Direction::Forward)
    {
        let workspace = read::expect(state, &WorkspaceKey { workspace: row?.0.workspace })?;
        if workspace.roots.iter().any(|root| root.folder_per_user) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the number of parts that should be added to a datasource now.
pub(crate) fn missing(
    state: &dyn ReadState,
    level: Level,
    whole: DatasourceId,
) -> Result<usize, StateError> {
    let parts = matching(state, |part| part.is_spread && part.whole() == whole)?;
    if parts.is_empty() {
        return Ok(0);
    }
    let mut nodes = 0_usize;
    for row in read::rows::<NodeKey>(state, &[], Direction::Forward) {
        nodes += usize::from(row?.1.state() == NodeState::Active);
    }
    let wanted = if level >= Level::FIVE { nodes.div_ceil(limits::NODES_PER_PART) } else { nodes };
    let mut missing = wanted.max(limits::PARTS_MIN).saturating_sub(parts.len());
    // Users often arrive all at once. For buckets, one empty part in reserve is enough.
    if !has_homes(state, whole)? {
        missing = missing.min(usize::from(parts.iter().all(|part| part.spaces > 0)));
    }
    let missing = missing.max(usize::from(parts.iter().all(|part| part.is_full)));
    let groups_max = (nodes as u64 * limits::GROUPS_PER_NODE_MAX).min(limits::GROUPS_MAX);
    let room = groups_max.saturating_sub(read::count::<GroupKey>(state, &[])?);
    Ok(missing.min(usize::try_from(room).unwrap_or(usize::MAX)))
}
