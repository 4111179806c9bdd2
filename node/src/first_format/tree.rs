//! Converts a datasource's tree: names personal folders by user id, and adds the marks of workspace
//! roots, the heights of folders and the origins of recycled entries.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::keys::{
    ByIdKey, ChangeKey, CurrentKey, EntryMetaKey, GoneKey, HistoryKey, RecycledKey, RootWithinKey,
    SumsKey, TrailingName, UserKey, WorkspaceKey,
};
use skep_metadata::store::{ReadState, StateError};
use skep_metadata::wire::meta::v1::{EntryKind, FolderSums, MarkedRoot};
use skep_placement::ids::{DatasourceId, EntryId};

use super::rows::{NewRows, all};

/// The note with the path that a recycled entry had in its workspace.
const RECYCLE_NOTE: &str = "pydio:recycle_restore";

/// The new names of personal folders, which format 1 named by login.
#[derive(Default)]
struct Homes {
    parents: BTreeSet<Bytes>,
    by_login: BTreeMap<String, String>,
}

impl Homes {
    fn of(datasource: DatasourceId, system: &dyn ReadState) -> Result<Self, StateError> {
        let mut homes = Self::default();
        for row in all::<WorkspaceKey>(system) {
            let roots = row?.1.roots.into_iter().filter(|root| root.datasource == datasource.0);
            homes.parents.extend(roots.filter(|it| it.folder_per_user).map(|root| root.entry));
        }
        for row in all::<UserKey>(system) {
            let (key, user) = row?;
            homes.by_login.insert(user.login, key.user.to_string());
        }
        Ok(homes)
    }

    fn rename(&self, parent: &[u8], name: &mut String) {
        if let Some(new) = self.by_login.get(name).filter(|_| self.parents.contains(parent)) {
            name.clone_from(new);
        }
    }
}

/// Converts the tree, and completes the records of its workspaces in `system`.
pub(super) fn convert(
    datasource: DatasourceId,
    old: &dyn ReadState,
    new: &NewRows,
    system: &NewRows,
) -> Result<(), StateError> {
    let homes = Homes::of(datasource, system.snapshot().as_ref())?;
    new.rewrite::<CurrentKey>(old, |key, _| homes.rename(&key.parent.0, &mut key.name.0))?;
    new.rewrite::<HistoryKey>(old, |key, _| homes.rename(&key.parent.0, &mut key.name.0))?;
    new.rewrite::<GoneKey>(old, |key, _| homes.rename(&key.parent.0, &mut key.name.0))?;
    new.rewrite::<ByIdKey>(old, |_, entry| homes.rename(&entry.parent, &mut entry.name))?;
    new.rewrite::<ChangeKey>(old, |_, change| {
        for place in change.from.iter_mut().chain(&mut change.to) {
            homes.rename(&place.parent, &mut place.name);
        }
    })?;
    for row in all::<ByIdKey>(old) {
        let (key, entry) = row?;
        if entry.kind() == EntryKind::Folder {
            for (height, folder) in (1..).zip(Ancestry::of(new, key.entry)?.above.iter().rev()) {
                change_sums(new, *folder, |sums| sums.height = sums.height.max(height))?;
            }
        }
    }
    for row in all::<RecycledKey>(old) {
        add_origin(new, &homes, row?.0.entry)?;
    }
    mark_roots(datasource, new, system)
}

fn mark_roots(datasource: DatasourceId, new: &NewRows, system: &NewRows) -> Result<(), StateError> {
    let before = system.snapshot();
    for row in all::<WorkspaceKey>(before.as_ref()) {
        let (key, mut record) = row?;
        let mark = MarkedRoot { slug: record.slug.clone(), marked_at: record.created_at };
        for listed in record.roots.iter_mut().filter(|root| root.datasource == datasource.0) {
            let root = entry_id(&listed.entry)?;
            let above = Ancestry::of(new, root)?.above;
            // Format 1 allowed the deletion of a root.
            if *above.first().unwrap_or(&root) != EntryId::ROOT {
                continue;
            }
            listed.above = above.iter().map(|folder| Bytes::copy_from_slice(&folder.0)).collect();
            for folder in above.into_iter().chain([root]) {
                new.put(&RootWithinKey { folder, root, workspace: key.workspace }, &mark)?;
            }
        }
        system.put(&key, &record)?;
    }
    Ok(())
}

/// Derives a recycled entry's origin from its note, as far as those folders still exist.
fn add_origin(new: &NewRows, homes: &Homes, entry: EntryId) -> Result<(), StateError> {
    let above = Ancestry::of(new, entry)?.above;
    let (Some(mut record), [.., root, _bin]) = (new.get(&ByIdKey { entry })?, &above[..]) else {
        return Ok(());
    };
    record.deleted_at = record.recycled_at;
    let key = EntryMetaKey { entry, namespace: TrailingName(RECYCLE_NOTE.to_owned()) };
    if let Some(mut note) = new.get(&key)?
        && let Ok(path) = serde_json::from_str::<String>(&note.json)
        && let Some((slug, below)) = path.split_once('/')
    {
        let mut names: Vec<String> = below.split('/').map(str::to_owned).collect();
        let (mut parent, last) = (*root, names.len() - 1);
        for (depth, name) in names.iter_mut().enumerate() {
            homes.rename(&parent.0, name);
            let folder = new.get(&CurrentKey::new(parent, name))?;
            let folder = folder.filter(|it| depth < last && it.kind() == EntryKind::Folder);
            let Some(folder) = folder else { break };
            parent = entry_id(&folder.entry)?;
            record.recycled_from.push(folder.entry);
        }
        let below = names.join("/");
        record.recycled_as = format!("{}/{below}", Ancestry::of(new, *root)?.path);
        note.json = serde_json::Value::from(format!("{slug}/{below}")).to_string();
        new.put(&key, &note)?;
    }
    for folder in above {
        change_sums(new, folder, |sums| sums.may_hold_recycled = true)?;
    }
    new.put(&ByIdKey { entry }, &record)
}

/// The way from the top of an entry's tree to the entry. A deleted entry is the top of its own.
#[derive(Default)]
struct Ancestry {
    above: Vec<EntryId>,
    path: String,
}

impl Ancestry {
    fn of(rows: &NewRows, mut entry: EntryId) -> Result<Self, StateError> {
        let mut found = Self::default();
        while let Some(record) = rows.get(&ByIdKey { entry })?
            && record.unlinked_at == 0
            && !record.parent.is_empty()
        {
            entry = entry_id(&record.parent)?;
            found.above.insert(0, entry);
            found.path.insert_str(0, &format!("/{}", record.name));
        }
        Ok(found)
    }
}

fn change_sums(
    rows: &NewRows,
    folder: EntryId,
    change: impl FnOnce(&mut FolderSums),
) -> Result<(), StateError> {
    let Some(mut sums) = rows.get(&SumsKey { folder })? else { return Ok(()) };
    change(&mut sums);
    rows.put(&SumsKey { folder }, &sums)
}

pub(super) fn entry_id(bytes: &[u8]) -> Result<EntryId, StateError> {
    EntryId::try_from(bytes).map_err(|_length| StateError::corrupt("an entry id"))
}
