//! The number by which Nextcloud's apps name a file: `oc:fileid`.
//!
//! It is the start of the entry's lineage, so it survives saves, restores and all moves.

use std::fmt;
use std::str::FromStr;

use skep_ports::error_code::Failure;

use super::SyncFolder;
use crate::app::Caller;
use crate::request::quirks::Quirk;
use crate::service::paths::by_id::by_prefix::place_of_prefix;
use crate::service::paths::by_id::preference::Preference;
use crate::service::paths::place::Place;

/// The first 48 bits of an id, which fit into a number of JavaScript.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileId([u8; 6]);

impl FileId {
    /// The id of the list of workspaces. It is not 0, which could pass for a missing id.
    pub(crate) const WORKSPACES: Self = Self([0, 0, 0, 0, 0, 1]);

    /// Returns true if a sync folder shows these ids to the caller. Other programs may have stored
    /// the hashed numbers of 0.1, and so they keep them. The apps know a file by its `oc:id`.
    pub(crate) fn is_shown(caller: &Caller, folder: &SyncFolder) -> bool {
        folder.has_home() || Quirk::LastingFileIds.applies(&caller.context().facts)
    }

    /// Takes the id of an entry or, for the top of a workspace, that of the workspace.
    pub(crate) fn of(id: &[u8]) -> Self {
        Self(id.first_chunk().copied().unwrap_or_default())
    }

    pub(crate) fn number(self) -> u64 {
        self.0.iter().fold(0, |number, byte| (number << 8) | u64::from(*byte))
    }

    /// Finds the entry. One that the caller may not read is not found.
    pub(crate) async fn find(
        self,
        caller: &Caller,
        preference: Preference<'_>,
    ) -> Result<Place, Failure> {
        let found = Box::pin(place_of_prefix(caller, &self.0, preference)).await?;
        found.ok_or_else(|| Failure::not_found(&format!("the file {self}")))
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.number(), f)
    }
}

impl FromStr for FileId {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        match text.parse().map(u64::to_be_bytes) {
            Ok([0, 0, bytes @ ..]) => Ok(Self(bytes)),
            _ => Err(Failure::not_found("the file with this id")),
        }
    }
}
