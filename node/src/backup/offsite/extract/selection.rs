//! Resolves the path of an extraction, which begins with a workspace or a datasource.

use std::path::{Path, PathBuf};

use skep_metadata::keys::{ByIdKey, CurrentKey};
use skep_metadata::state::{name, read};
use skep_metadata::store::{ReadState, StateError};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::CurrentRecord;
use skep_placement::ids::{EntryId, GroupId};

use super::home_names::HomeNames;
use crate::backup::offsite::plain_file::{child_path, require};

/// A path in a datasource, and the folder that it is written to.
pub(super) struct SelectedTree {
    /// The group that has `base`, and then its parts. Each may hold a share of the tree.
    pub(super) groups: Vec<GroupId>,
    base: EntryId,
    pub(super) names: Vec<String>,
    pub(super) to: PathBuf,
}

/// Returns the trees that a path stands for. The empty path stands for all datasources.
pub(super) fn select(
    system: &SystemView,
    path: &str,
    to: &Path,
) -> Result<Vec<SelectedTree>, StateError> {
    let datasources = system.datasources()?;
    let tree = |datasource: u64, base: EntryId, names: &[String], to: PathBuf| {
        let parts = datasources.iter().filter(|it| it.parent == datasource).map(|it| it.id);
        let groups = std::iter::once(datasource).chain(parts).map(GroupId).collect();
        SelectedTree { groups, base, names: names.to_vec(), to }
    };
    let names: Vec<String> = path.split('/').filter(|it| !it.is_empty()).map(From::from).collect();
    let wholes = datasources.iter().filter(|it| it.parent == 0);
    let Some((first, rest)) = names.split_first() else {
        let trees = wholes.map(|it| tree(it.id, EntryId::ROOT, &[], child_path(to, &it.name)));
        return Ok(trees.collect());
    };
    let Some(workspace) = system.workspace_by_slug(first)? else {
        let named = wholes.filter(|it| it.name == *first);
        return Ok(named.map(|it| tree(it.id, EntryId::ROOT, rest, to.to_owned())).collect());
    };
    let mut trees = Vec::new();
    for root in &workspace.roots {
        let (names, to) = match rest.split_first() {
            _ if workspace.roots.len() == 1 => (rest, to.to_owned()),
            None if root.is_file => (rest, to.to_owned()),
            None => (rest, child_path(to, &root.name)),
            Some((name, below)) if *name == root.name => (below, to.to_owned()),
            Some(_) => continue,
        };
        trees.push(tree(root.datasource, entry_id(&root.entry)?, names, to));
    }
    Ok(trees)
}

/// Returns the names with which a path can begin, apart from shares.
pub(super) fn tops(system: &SystemView) -> Result<Vec<String>, StateError> {
    let workspaces = system.workspaces()?.into_iter().filter(|it| it.owner.is_empty());
    let datasources = system.datasources()?.into_iter().filter(|it| it.parent == 0);
    Ok(workspaces.map(|it| it.slug).chain(datasources.map(|it| it.name)).collect())
}

impl SelectedTree {
    /// Makes the names start at the root, which is the only entry that all parts have in common.
    pub(super) fn make_absolute(&mut self, state: &dyn ReadState) -> Result<(), StateError> {
        let mut names = names_of(state, self.base)?;
        names.append(&mut self.names);
        self.names = names;
        self.base = EntryId::ROOT;
        Ok(())
    }

    /// Returns the entry at the top of the tree, if the group has it.
    pub(super) fn find(
        &self,
        state: &dyn ReadState,
        homes: &HomeNames,
    ) -> Result<Option<CurrentRecord>, StateError> {
        let mut found = CurrentRecord { entry: self.base.0.to_vec().into(), ..Default::default() };
        for name in &self.names {
            let parent = entry_id(&found.entry)?;
            let get = |name: &str| read::get(state, &CurrentKey::new(parent, name));
            let home = homes.stored(parent, name).unwrap_or(name);
            let candidates = [get(name)?, get(&name::composed(name))?, get(home)?];
            let Some(member) = candidates.into_iter().flatten().next() else { return Ok(None) };
            found = member;
        }
        Ok(Some(found))
    }
}

/// Returns the names that lead from the root to an entry.
pub(super) fn names_of(
    state: &dyn ReadState,
    mut entry: EntryId,
) -> Result<Vec<String>, StateError> {
    let mut names = Vec::new();
    while entry != EntryId::ROOT {
        let record = require(state, &ByIdKey { entry })?;
        entry = entry_id(&record.parent)?;
        names.insert(0, record.name);
    }
    Ok(names)
}

pub(super) fn entry_id(bytes: &[u8]) -> Result<EntryId, StateError> {
    EntryId::try_from(bytes).map_err(|_length| StateError::corrupt("an entry id"))
}
