//! Writes a folder or a file of a backup as plain files, without a cluster.

mod home_names;
mod kept_versions;
mod selection;

use std::fs;
use std::path::{Path, PathBuf};

use futures_util::TryStreamExt;
use futures_util::future::try_join_all;
use serde::Serialize;
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_metadata::keys::{CurrentKey, VersionKey};
use skep_metadata::state::read;
use skep_metadata::store::{Changes, Direction, Family, ReadState, StateStore};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{CurrentRecord, EntryKind, VersionRecord};
use skep_placement::ids::{ContentId, EntryId, GroupId};

use self::home_names::HomeNames;
use self::selection::{SelectedTree, entry_id};
use super::catalog::Catalog;
use super::errors::OffsiteError;
use super::limits::EXTRACTED_FILES_MAX;
use super::manifest::BackupManifest;
use super::plain_file::{PlainFile, child_path};
use super::work_meter::WorkMeter;
use crate::backup::restore::remove_folder;

/// The scratch database of the one group that is loaded.
const GROUP_DATABASE: &str = "group";

/// The source and the options of an extraction.
pub(crate) struct Extraction<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) manifest: &'a BackupManifest,
    pub(crate) meter: &'a WorkMeter,
    pub(crate) with_versions: bool,
}

/// The result of an extraction.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ExtractedFiles {
    pub(crate) files: u64,
    pub(crate) bytes: u64,
    /// The files that were not written, because the target lacks a chunk.
    pub(crate) unreadable: Vec<String>,
    #[serde(skip)]
    queue: Vec<PlainFile>,
}

impl Extraction<'_> {
    /// Writes the file at `path`, or the members of the folder, into the empty folder `to`.
    pub(crate) async fn run(&self, path: &str, to: &Path) -> Result<ExtractedFiles, OffsiteError> {
        let mut present = fs::read_dir(to).into_iter().flatten().flatten();
        if present.any(|entry| entry.file_name() != "lost+found") {
            return Err(OffsiteError::NotEmpty(to.to_owned()));
        }
        self.meter.begin("extracting", 0);
        let system = SystemView::new(self.load(GroupId::SYSTEM).await?);
        let (trees, known) = (selection::select(&system, path, to)?, selection::tops(&system)?);
        let homes = HomeNames::read(&system)?;
        drop(system);
        if trees.is_empty() {
            return Err(OffsiteError::NoSuchPath { path: path.to_owned(), known });
        }
        let (mut done, mut is_found) = (ExtractedFiles::default(), false);
        for mut tree in trees {
            for group in std::mem::take(&mut tree.groups) {
                let state = self.load(group).await?;
                tree.make_absolute(state.as_ref())?;
                is_found |= self.write_tree(state.as_ref(), &tree, &homes, &mut done).await?;
                if self.with_versions {
                    is_found |=
                        kept_versions::write(self, state.as_ref(), &tree, &mut done).await?;
                }
            }
        }
        if !is_found {
            return Err(OffsiteError::NoSuchFile(path.to_owned()));
        }
        let synced = fs::File::open(to).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
        synced.map_err(FileError::at("sync", to))?;
        done.bytes = self.meter.step().done_bytes;
        Ok(done)
    }

    /// Loads the rows of a group in place of the previous one, whose state must have been dropped.
    async fn load(&self, group: GroupId) -> Result<Box<dyn ReadState>, OffsiteError> {
        remove_folder(&self.catalog.scratch.join(GROUP_DATABASE))?;
        let store = self.catalog.scratch.database(GROUP_DATABASE)?;
        let listed = self.manifest.groups.iter().find(|listed| listed.id == group.0);
        let mut pages = self.catalog.pages(&listed.ok_or(OffsiteError::MissingPage)?.pages);
        while let Some(page) = pages.try_next().await? {
            let family = *Family::ALL.get(page.family as usize).ok_or(OffsiteError::MissingPage)?;
            let mut changes = Changes::new();
            page.rows.into_iter().for_each(|row| changes.put(family, row.key, row.value));
            store.commit(changes)?;
        }
        Ok(store.snapshot())
    }

    /// Returns false if this group does not have the tree.
    async fn write_tree(
        &self,
        state: &dyn ReadState,
        tree: &SelectedTree,
        homes: &HomeNames,
        done: &mut ExtractedFiles,
    ) -> Result<bool, OffsiteError> {
        let Some(top) = tree.find(state, homes)? else { return Ok(false) };
        durable_file::create_folder(&tree.to)?;
        let open = |folder: EntryId, path: PathBuf| {
            (read::rows::<CurrentKey>(state, &[&folder], Direction::Forward), path)
        };
        let mut folders = Vec::new();
        match tree.names.last().filter(|_| top.kind() == EntryKind::File) {
            Some(name) => self.queue(state, &top, &tree.to, name, done)?,
            None => folders.push(open(entry_id(&top.entry)?, tree.to.clone())),
        }
        while let Some((mut members, folder)) = folders.pop() {
            let Some((key, member)) = members.next().transpose()? else { continue };
            folders.push((members, folder.clone()));
            if member.kind() == EntryKind::File {
                self.queue(state, &member, &folder, &key.name.0, done)?;
            } else {
                let path = child_path(&folder, homes.shown(key.parent, &key.name.0));
                fs::create_dir_all(&path).map_err(FileError::at("create", &path))?;
                folders.push(open(entry_id(&member.entry)?, path));
            }
            if done.queue.len() >= EXTRACTED_FILES_MAX {
                self.write_queue(state, done).await?;
            }
        }
        self.write_queue(state, done).await.map(|()| true)
    }

    fn queue(
        &self,
        state: &dyn ReadState,
        file: &CurrentRecord,
        folder: &Path,
        name: &str,
        done: &mut ExtractedFiles,
    ) -> Result<(), OffsiteError> {
        for row in read::rows::<VersionKey>(state, &[&entry_id(&file.entry)?], Direction::Forward) {
            let (_, version) = row?;
            let (name, mtime_micros) = if version.number == file.version_number {
                (name.to_owned(), file.mtime)
            } else if self.with_versions && is_older_version(&version) {
                (format!("{name}.~{}~", version.number), version.mtime)
            } else {
                continue;
            };
            let (path, content) = (child_path(folder, &name), ContentId(version.content));
            done.queue.push(PlainFile { path, content, mtime_micros });
        }
        Ok(())
    }

    async fn write_queue(
        &self,
        state: &dyn ReadState,
        done: &mut ExtractedFiles,
    ) -> Result<(), OffsiteError> {
        for files in std::mem::take(&mut done.queue).chunks(EXTRACTED_FILES_MAX) {
            let writes = files.iter().map(|file| file.write(state, self.catalog, self.meter));
            for (file, is_written) in files.iter().zip(try_join_all(writes).await?) {
                match is_written {
                    true => done.files += 1,
                    false => done.unreadable.push(file.path.display().to_string()),
                }
            }
        }
        tokio::task::yield_now().await;
        Ok(())
    }
}

/// Returns true if a row that is not current counts among a file's versions.
fn is_older_version(version: &VersionRecord) -> bool {
    !version.is_placeholder && version.hidden_at == 0
}
