//! A group with a bucket in `top/b`, and the commands that S3 sends to it.

use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use skep_metadata::level::Level;
use skep_metadata::state::{object_id, policy};
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    self as meta, Done, EntryKind, EntryPath, KeysQuery, ObjectVersion, Rejection, RemoveKey,
    answer, content_command, key_command, new_content, query, set_root_rules,
};

use crate::group::{Group, entry_id, id, path, put_of};

pub(super) struct Bucket {
    pub(super) group: Group,
    root: Bytes,
}

impl Bucket {
    pub(super) fn new() -> Self {
        Self::at(Level::THREE)
    }

    pub(super) fn at(level: Level) -> Self {
        let mut group = Group::datasource_at(level);
        group.mkdir("top").unwrap();
        let root = group.id();
        let create = meta::CreateFolder {
            path: path("top/b"),
            entry: root.clone(),
            root_of: Some(meta::RootOf { workspace: id(1), slug: "b".to_owned() }),
            ..Default::default()
        };
        group.tree(What::CreateFolder(create)).unwrap();
        Self { group, root }
    }

    pub(super) fn enable(&mut self) {
        self.set_rule(set_root_rules::Part::Versioned(true)).unwrap();
    }

    pub(super) fn set_rule(&mut self, part: set_root_rules::Part) -> Result<Done, Rejection> {
        let set = meta::SetRootRules { root: self.root.clone(), part: Some(part) };
        self.change(key_command::What::SetRules(set))
    }

    pub(super) fn path(&self, key: &str) -> Option<EntryPath> {
        Some(EntryPath::new(self.root.clone(), path(key)?.names))
    }

    pub(super) fn change(&mut self, what: key_command::What) -> Result<Done, Rejection> {
        self.group.tree(What::Key(meta::KeyCommand { what: Some(what) }))
    }

    /// Returns the id of the new version. A folder's key gets the text as its note.
    pub(super) fn put(&mut self, key: &str, text: &str) -> Result<u64, Rejection> {
        let [entry, version, parents @ ..] =
            [0, 1, 2, 3].map(|it| entry_id(self.group.index * 4 + it));
        let parents = parents.to_vec();
        let path = self.path(key);
        let done = if key.ends_with('/') {
            let create =
                meta::CreateFolder { path, entry, existing_ok: true, ..Default::default() };
            let note_json = text.to_owned();
            let put = meta::PutFolderKey { create: Some(create), note_json, ..Default::default() };
            self.change(key_command::What::PutFolder(put))
        } else {
            let content = new_content::From::Inlined(text.to_owned().into());
            let file = put_of("", entry, version, text.len() as u64, content);
            let put =
                meta::PutFile { path, recursive: true, implicit_parents: true, parents, ..file };
            self.group.tree(What::PutFile(put))
        };
        Ok(done?.entry.unwrap().object_id.unwrap_or(object_id::NULL))
    }

    pub(super) fn removal(&self, key: &str, object_id: Option<u64>) -> RemoveKey {
        let asked =
            meta::LocateManyQuery { paths: Vec::from_iter(self.path(key)), ..Default::default() };
        let answer::What::LocateMany(mut located) =
            self.group.query(query::What::LocateMany(asked))
        else {
            panic!("the answer has the wrong type")
        };
        let removable = located.found.remove(0).ancestors;
        RemoveKey {
            delete: Some(meta::DeleteEntry { path: self.path(key), ..Default::default() }),
            kind: if key.ends_with('/') { EntryKind::Folder } else { EntryKind::File }.into(),
            seen_parent: removable.last().cloned().unwrap_or_default(),
            removable,
            object_id,
            restricted: Some(meta::Restrictions::default()),
            ..Default::default()
        }
    }

    /// Deletes a version, or else writes a marker. Returns its id.
    pub(super) fn remove(&mut self, key: &str, id: Option<u64>) -> Result<u64, Rejection> {
        Ok(self.change(key_command::What::Remove(self.removal(key, id)))?.object.unwrap().id)
    }

    pub(super) fn release(&self) -> meta::ReleaseRoot {
        meta::ReleaseRoot { entry: self.root.clone(), workspace: id(1), was_made: true }
    }

    pub(super) fn remove_root(&mut self) -> Result<Done, Rejection> {
        self.change(key_command::What::RemoveRoot(self.release()))
    }

    pub(super) fn read(&self, key: &str, id: Option<u64>) -> Option<String> {
        let path = self.path(key);
        let asked = if key.ends_with('/') {
            query::What::Object(meta::ObjectQuery { path, is_folder: true, id })
        } else {
            let version =
                id.map(|id| object_id::to_version(id).0.to_vec()).unwrap_or_default().into();
            query::What::Content(meta::ContentQuery { path, version, ..Default::default() })
        };
        match self.group.query(asked) {
            answer::What::Content(found) => String::from_utf8(found.inlined.to_vec()).ok(),
            answer::What::Object(found) => Some(found.note_json).filter(|it| !it.is_empty()),
            _ => None,
        }
    }

    fn versions(&self, wanted: KeysQuery) -> query::What {
        query::What::Keys(KeysQuery { root: self.path(""), with_versions: true, ..wanted })
    }

    /// Reads all pages of a listing.
    pub(super) fn list(
        &self,
        prefix: &str,
        delimiter: &str,
        limit: u32,
    ) -> Vec<(String, Option<ObjectVersion>)> {
        let mut rows: Vec<(String, Option<ObjectVersion>)> = Vec::new();
        for _ in 0..100 {
            let (after, last) = rows.last().cloned().unwrap_or_default();
            let wanted = KeysQuery {
                prefix: prefix.to_owned(),
                delimiter: delimiter.to_owned(),
                after,
                after_id: last.unwrap_or_default().id,
                limit,
                ..Default::default()
            };
            let answer::What::Keys(page) = self.group.query(self.versions(wanted)) else { break };
            rows.extend(page.keys.into_iter().map(|listed| (listed.key, listed.object)));
            if !page.more {
                break;
            }
        }
        rows
    }

    pub(super) fn rows_read(&self, wanted: KeysQuery) -> usize {
        let state = Counted { state: self.group.store.snapshot(), rows: AtomicUsize::new(0) };
        let asked = meta::Query { what: Some(self.versions(wanted)), reach: None };
        skep_metadata::query::answer(&state, self.group.kind, &asked).unwrap();
        state.rows.into_inner()
    }

    /// Purges all that can be, and lets the history and the harshest policy take the rest.
    pub(super) fn forget_the_past(&mut self) {
        let group = &mut self.group;
        let files = (group.index.saturating_sub(8)..group.index).map(|it| entry_id(it * 4));
        let purge = meta::PurgeFiles { files: files.collect(), hidden_until: 0 };
        group.content(content_command::What::PurgeFiles(purge)).unwrap();
        group.clock += 60_000_000;
        let limit = 1_000;
        let policy =
            Some(meta::VersioningPolicyRecord { keep_all_seconds: 1, ..policy::current_only() });
        for step in [
            What::PruneHistory(meta::PruneHistory { retention_seconds: 1, limit }),
            What::ReapEntries(meta::ReapEntries { policy: policy.clone(), limit }),
            What::PruneVersions(meta::PruneVersions { policy, limit, files_max: 0 }),
        ] {
            while !group.tree(step.clone()).unwrap().cursor.is_empty() {}
        }
    }
}

/// A snapshot that counts the rows which are read from it.
struct Counted {
    state: Box<dyn ReadState>,
    rows: AtomicUsize,
}

impl ReadState for Counted {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.rows.fetch_add(1, Ordering::Relaxed);
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        Box::new(self.state.scan(family, start, end, direction).inspect(|_| {
            self.rows.fetch_add(1, Ordering::Relaxed);
        }))
    }
}
