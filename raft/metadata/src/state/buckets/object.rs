//! The keys of a versioned bucket. The tree has only a key's current version. Its other versions
//! and its delete markers are *kept* in rows of their own, in the order of S3's listing.
//!
//! Invariants:
//! - A kept version has its own reference on its content. So no versioning policy, end of the
//!   history or purge can take it: they see only the rows that it has left in the tree.
//! - A key's latest version is in the tree, or is a marker.
//! - At most one version or marker of a key is called `null`: the one with the id 0, or the one
//!   that its [`NullVersionKey`] names.

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use crate::keys::{
    ByIdKey, CurrentKey, Descending, EntryMetaKey, KeptKey, NullVersionKey, TerminatedName,
    VersionKey,
};
use crate::state::access::reach::{Sight, Trail};
use crate::state::buckets::root_rules;
use crate::state::files::path::{self, Located};
use crate::state::files::tree;
use crate::state::rights::bits;
use crate::state::{implicit, object_id, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    BinRole, CurrentRecord, EntryKind, EntryPath, KeptVersion, ObjectVersion, VersionRecord,
};

/// A key in a versioned root.
#[derive(Clone, Debug)]
pub(crate) struct ObjectName {
    pub(crate) root: EntryId,
    /// It ends in a slash for a folder.
    pub(crate) key: String,
}

/// A version or marker that the caller may see.
pub(crate) struct FoundVersion {
    pub(crate) id: u64,
    /// Its row or, for the current version, the row that it would have.
    pub(crate) kept: KeptVersion,
    /// Its entry, if it is the current version.
    pub(crate) current: Option<Located>,
    pub(crate) trail: Trail,
}

impl KeptVersion {
    pub(crate) fn is_marker(&self) -> bool {
        self.version.is_none()
    }

    /// Returns the version if it has a content, which markers and folders lack.
    pub(crate) fn file(&self) -> Option<&VersionRecord> {
        self.version.as_ref().filter(|version| version.number != 0)
    }

    /// Returns the entry that had the version last.
    pub(crate) fn entry(&self) -> EntryId {
        let last = self.entries.last().and_then(|id| EntryId::try_from(id.as_ref()).ok());
        last.unwrap_or_default()
    }

    pub(crate) fn shown(&self, id: u64) -> ObjectVersion {
        let is_latest = self.superseded_at == 0;
        ObjectVersion { id, is_marker: self.is_marker(), is_latest, is_null: self.is_null }
    }
}

/// Returns true if the caller sees the kept versions of a root. A share shows only the tree.
pub(crate) fn shows_versions(sight: &Sight<'_>, root: EntryId) -> Result<bool, StateError> {
    let is_share = sight.reach.is_some_and(|it| !it.share_root.is_empty() || it.since != 0);
    Ok(!is_share && root_rules::is_versioned(sight.state, root)?)
}

impl ObjectName {
    /// Returns the key that a path stands for, if the path is valid and begins at a versioned root.
    pub(crate) fn of(
        sight: &Sight<'_>,
        path: Option<&EntryPath>,
        is_folder: bool,
    ) -> Result<Option<Self>, StateError> {
        let Ok((start, names)) = path::checked(path) else { return Ok(None) };
        let root = start.entry;
        if names.is_empty() || !shows_versions(sight, root)? {
            return Ok(None);
        }
        Ok(Some(Self { root, key: names.join("/") + if is_folder { "/" } else { "" } }))
    }

    pub(crate) fn is_folder(&self) -> bool {
        self.key.ends_with('/')
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.key.split_terminator('/')
    }

    pub(crate) fn kept(&self, id: u64) -> KeptKey {
        KeptKey { root: self.root, key: TerminatedName(self.key.clone()), id: Descending(id) }
    }

    pub(crate) fn null_row(&self) -> NullVersionKey {
        NullVersionKey { root: self.root, key: TerminatedName(self.key.clone()) }
    }

    /// Returns the id under which a version is stored. It differs only for a later `null`.
    pub(crate) fn stored_id(&self, state: &dyn ReadState, id: u64) -> Result<u64, StateError> {
        if id != object_id::NULL {
            return Ok(id);
        }
        Ok(read::get(state, &self.null_row())?.unwrap_or(id))
    }

    pub(crate) fn newest_kept(
        &self,
        state: &dyn ReadState,
    ) -> Result<Option<(KeptKey, KeptVersion)>, StateError> {
        let key = TerminatedName(self.key.clone());
        read::rows::<KeptKey>(state, &[&self.root, &key], Direction::Forward).next().transpose()
    }

    /// Follows the key's exact names as far as they exist outside a recycle bin. Returns the last
    /// entry, and the number of names that lead to it.
    pub(crate) fn deepest(&self, state: &dyn ReadState) -> Result<(Located, usize), StateError> {
        let mut here = self.locate_root(state)?;
        let mut depth = 0;
        for name in self.names() {
            let found = read::get(state, &CurrentKey::new(here.entry, name))?;
            let Some(current) = found.filter(|it| !it.is_bin(name)) else { break };
            here.chain.push(here.entry);
            here = Located::linked(here.entry, name, current, here.chain)?;
            depth += 1;
        }
        Ok((here, depth))
    }

    pub(crate) fn locate_root(&self, state: &dyn ReadState) -> Result<Located, StateError> {
        let gone = || StateError::corrupt(format!("the versioned root {} is gone", self.root));
        path::locate(state, self.root)?.ok_or_else(gone)
    }

    /// Returns the ids from below the root down to an entry.
    pub(crate) fn entries_to(&self, located: &Located) -> Vec<bytes::Bytes> {
        let chain = located.chain_with_self().into_iter();
        chain.skip_while(|id| *id != self.root).skip(1).map(tree::bytes_of).collect()
    }

    /// Returns the entry of the current version, regardless of the caller's rights.
    pub(crate) fn current(&self, state: &dyn ReadState) -> Result<Option<Located>, StateError> {
        let (found, depth) = self.deepest(state)?;
        let is_key = depth == self.names().count()
            && found.is_folder() == self.is_folder()
            && implicit::is_key(state, &found.current)?;
        Ok(is_key.then_some(found))
    }

    /// Builds the row that keeps the current version.
    pub(crate) fn row_of(
        &self,
        state: &dyn ReadState,
        current: &Located,
    ) -> Result<KeptVersion, StateError> {
        let entry = current.entry;
        let by_id = read::expect(state, &ByIdKey { entry })?;
        let mut version = if current.is_folder() {
            let created_at = by_id.created_at.max(current.current.object_id);
            VersionRecord { created_at, ..VersionRecord::default() }
        } else {
            let number = Descending(current.current.version_number);
            read::expect(state, &VersionKey { entry, number })?
        };
        version.mtime = current.current.mtime;
        let mut notes = BTreeMap::new();
        if !by_id.unnoted {
            for row in read::rows::<EntryMetaKey>(state, &[&entry], Direction::Forward) {
                let (key, note) = row?;
                notes.insert(key.namespace.0, note.json);
            }
        }
        let entries = self.entries_to(current);
        let is_null = current.current.is_null;
        Ok(KeptVersion { version: Some(version), superseded_at: 0, entries, notes, is_null })
    }

    /// Describes a version or marker as if it were in the tree.
    pub(crate) fn record_of(&self, id: u64, kept: &KeptVersion) -> CurrentRecord {
        let marker = VersionRecord { mtime: id, ..VersionRecord::default() };
        let version = kept.version.as_ref().unwrap_or(&marker);
        let kind = if self.is_folder() { EntryKind::Folder } else { EntryKind::File };
        CurrentRecord {
            kind: kind.into(),
            bin_role: BinRole::Ordinary.into(),
            object_id: id,
            is_null: kept.is_null,
            ..tree::current_of(kept.entry(), version, version.created_at)
        }
    }

    /// Finds a version or marker by its id, or else the latest one.
    pub(crate) fn find(
        &self,
        sight: &Sight<'_>,
        id: Option<u64>,
    ) -> Result<Option<FoundVersion>, StateError> {
        let state = sight.state;
        let is_wanted = |it: &Located| id.is_none_or(|id| id == it.current.object_id);
        let found = if let Some(current) = self.current(state)?.filter(is_wanted) {
            FoundVersion {
                id: current.current.object_id,
                kept: self.row_of(state, &current)?,
                trail: sight.trail(&current)?,
                current: Some(current),
            }
        } else {
            let row = match id {
                Some(id) => read::get(state, &self.kept(id))?.map(|kept| (id, kept)),
                None => self.newest_kept(state)?.map(|(key, kept)| (key.id.0, kept)),
            };
            let Some((id, kept)) = row else { return Ok(None) };
            FoundVersion { id, trail: sight.kept_trail(self, id, &kept)?, kept, current: None }
        };
        Ok(found.trail.allows(bits::READ).then_some(found))
    }
}
