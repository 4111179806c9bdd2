//! Lets the steps of a batch look up their common folder once.

use std::rc::Rc;

use super::Transaction;
use crate::state::files::path::{Located, PathStart};

/// A cache of the folder that the previous batch step wrote to. The next step usually writes to the
/// same one.
///
/// Invariant: the cache is enabled only during steps that do not move or delete entries or write
/// notes.
#[derive(Default)]
pub(super) enum FolderCache {
    /// Caching is off, because the current step could invalidate the folder.
    #[default]
    Disabled,
    /// Caching is on, but no folder has been looked up yet.
    Empty,
    /// The cached folder and its path.
    Cached { base: PathStart, names: Vec<String>, folder: Rc<Located> },
}

impl Transaction<'_> {
    /// Enables the folder cache. Until it is disabled, the caller may only create entries and
    /// versions.
    pub(crate) fn enable_folder_cache(&mut self) {
        if !self.is_folder_cache_enabled() {
            self.folder_cache = FolderCache::Empty;
        }
    }

    /// Disables and clears the folder cache, which makes any change safe again.
    pub(crate) fn disable_folder_cache(&mut self) {
        self.folder_cache = FolderCache::Disabled;
    }

    pub(crate) fn is_folder_cache_enabled(&self) -> bool {
        !matches!(self.folder_cache, FolderCache::Disabled)
    }

    /// Returns the folder at a path, if it is cached.
    pub(crate) fn cached_folder(&self, base: PathStart, names: &[String]) -> Option<Rc<Located>> {
        match &self.folder_cache {
            FolderCache::Cached { base: of, names: known, folder }
                if *of == base && known == names =>
            {
                Some(Rc::clone(folder))
            }
            FolderCache::Cached { .. } | FolderCache::Empty | FolderCache::Disabled => None,
        }
    }

    /// Caches a resolved folder, if the cache is enabled.
    pub(crate) fn cache_folder(&mut self, base: PathStart, names: &[String], folder: &Rc<Located>) {
        if self.is_folder_cache_enabled() {
            self.folder_cache =
                FolderCache::Cached { base, names: names.to_vec(), folder: Rc::clone(folder) };
        }
    }
}
